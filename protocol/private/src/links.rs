//! The commands and questions about links, and their answers. Any broker takes them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_protocol::link::{LinkSettings, LinkSettingsChange};
use weir_protocol::sasl::Secret;

use crate::Question;
use crate::numbers::PrivateApi;

/// A command or a question.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum LinkRequest {
    /// Describes every link as it was last seen, without its partitions.
    List,
    /// Describes one link.
    Describe {
        /// The link.
        name: String,
    },
    /// Creates a link, and describes it.
    Create {
        /// The link.
        name: String,
        /// The client's `Access` to the source, as JSON.
        access: Secret,
        /// Its settings.
        settings: LinkSettings,
        /// Whether to describe what it would do, and change nothing.
        dry_run: bool,
    },
    /// Changes a link's settings.
    Alter {
        /// The link.
        name: String,
        /// Another way to the same source.
        access: Option<Secret>,
        /// The settings that change.
        settings: LinkSettingsChange,
    },
    /// Takes the next step of a promotion. The caller repeats it until the answer is no longer [`LinkAnswer::Waiting`].
    Promote(Promote),
    /// Lets stopped partitions go on: drops the records that the source lacks, and skips those that it has deleted. A
    /// named topic that was promoted and then deleted is copied again.
    Resync {
        /// The link.
        name: String,
        /// The topics; all if there is none.
        topics: Vec<String>,
    },
    /// Ends a failover drill: promoted topics drop what was written since, and follow the source again.
    Rewind {
        /// The link.
        name: String,
        /// The topics; the whole link if there is none.
        topics: Vec<String>,
        /// The answer to an earlier request. Nothing is changed without it, nor if the losses differ by now.
        accepted: Option<DrillLosses>,
    },
    /// Deletes a link.
    Delete {
        /// The link.
        name: String,
        /// Whether its topics that are not promoted are deleted too. Otherwise there must be none.
        with_topics: bool,
    },
}

impl LinkRequest {
    /// Whether it changes nothing, and has no broker dial an address of the caller's.
    pub fn is_question(&self) -> bool {
        matches!(self, Self::List | Self::Describe { .. })
    }
}

/// A step of a promotion.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Promote {
    /// The link.
    pub name: String,
    /// The topics; all if there is none.
    pub topics: Vec<String>,
    /// Whether to promote the copy as it is.
    pub force: bool,
    /// The time for which the source must have taken no record.
    pub quiet_ms: u64,
    /// The time since the answer to the first step. A record that the source has taken since ends the promotion.
    pub waited_ms: u64,
    /// Whether a step that would abort transactions answers [`LinkAnswer::OpenTransactions`] instead.
    #[serde(default)]
    pub stops_at_transactions: bool,
}

/// The first offset of the oldest open transaction, by partition.
pub type OpenTransactions = BTreeMap<String, i64>;

impl Question for LinkRequest {
    const API: PrivateApi = PrivateApi::Links;
    type Answer = LinkAnswer;
}

/// The answer to a [`LinkRequest`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum LinkAnswer {
    /// The links that were asked for.
    Links(Vec<LinkDescription>),
    /// A promotion cannot end yet.
    Waiting {
        /// The offsets that are still to be copied.
        lag: u64,
        /// The reason, in words.
        reason: String,
    },
    /// Nothing was changed: the next step of the promotion aborts these transactions.
    OpenTransactions(OpenTransactions),
    /// The topics take writes.
    Promoted(Promotion),
    /// The losses of a rewind.
    Rewind(DrillLosses),
    /// The change was made, to these topics or partitions.
    Done(Vec<String>),
}

/// A link, as the broker that drives it knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkDescription {
    /// Its name.
    pub name: String,
    /// The source's addresses, and the kind of login.
    pub source: String,
    /// The source's cluster id.
    pub source_cluster_id: String,
    /// Its settings.
    pub settings: LinkSettings,
    /// Its state in one word.
    pub state: LinkState,
    /// The time since the source last answered; `None` if it has not since this broker began to drive the link.
    pub last_contact_ms: Option<u64>,
    /// The age of these facts; `None` until this broker has ended its first look at the source.
    pub age_ms: Option<u64>,
    /// Whether the request's own look at the source has not ended in time, so that the facts are older than the request.
    pub is_stale: bool,
    /// The offsets that are still to be copied, as far as they are known.
    pub lag: u64,
    /// Its topics, by name.
    pub topics: Vec<LinkedTopic>,
    /// The number of groups whose offsets are copied.
    pub groups: usize,
    /// The number of the source's ACLs that are copied.
    pub acls: usize,
    /// The number of the source's quotas that are copied.
    pub quotas: usize,
    /// The number of the source's users that are copied with their passwords.
    pub users: usize,
    /// The number of the source's share groups that are copied.
    pub queues: usize,
    /// The number of the source's deliveries that are paused copies here.
    pub deliveries: usize,
    /// The reasons why the copy is stopped, waits or is incomplete.
    pub problems: Vec<Remark>,
    /// The things that do not come along.
    pub left_behind: Vec<Remark>,
    /// The transactions that a promotion would abort now.
    pub open_transactions: OpenTransactions,
    /// The topics that were promoted and then deleted here, and that a resync would copy again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deleted_topics: Vec<String>,
}

/// The state of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LinkState {
    /// It copies.
    #[default]
    Copying,
    /// An operator has paused it.
    Paused,
    /// The source does not answer.
    Unreachable,
    /// Some partitions are stopped, or another problem needs an operator.
    Troubled,
    /// All its topics are promoted.
    Promoted,
}

impl LinkState {
    /// Every state.
    pub const ALL: [Self; 5] = [Self::Copying, Self::Paused, Self::Unreachable, Self::Troubled, Self::Promoted];

    /// The word for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Copying => "copying",
            Self::Paused => "paused",
            Self::Unreachable => "unreachable",
            Self::Troubled => "troubled",
            Self::Promoted => "promoted",
        }
    }
}

/// A topic of a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedTopic {
    /// Its name, in both clusters.
    pub name: String,
    /// Its state.
    pub state: CopyState,
    /// The number of its partitions.
    pub partition_count: usize,
    /// The offsets that are still to be copied, as far as they are known.
    pub lag: u64,
    /// Whether `lag` counts every partition.
    pub is_lag_complete: bool,
    /// Its partitions, by index; none once it is promoted.
    pub partitions: Vec<LinkedPartition>,
}

/// A partition of a link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedPartition {
    /// Its index.
    pub partition: i32,
    /// Its state.
    pub state: CopyState,
    /// The high watermark here, if the leader has told it.
    pub end: Option<i64>,
    /// The high watermark at the source, when it was last seen.
    pub source_end: Option<i64>,
    /// The offsets between both, without those that the source has deleted.
    pub lag: Option<u64>,
    /// The records that a resync would drop here: the first and the last offset of each range.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub resync_drops: Vec<(i64, i64)>,
    /// Whether it is stopped by records that a resync cannot drop.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub refuses_resync: bool,
}

/// The state of a partition, or of a topic's worst partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CopyState {
    /// It is copied.
    Copying,
    /// Its link is paused.
    Paused,
    /// It goes on by itself once the cause has passed.
    Waiting,
    /// It goes on only after a decision of an operator.
    Stopped,
    /// Its copy has ended, and it takes writes soon.
    Promoting,
    /// It takes writes.
    Promoted,
}

impl CopyState {
    /// The word for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Copying => "copying",
            Self::Paused => "paused",
            Self::Waiting => "waiting",
            Self::Stopped => "stopped",
            Self::Promoting => "promoting",
            Self::Promoted => "promoted",
        }
    }
}

/// A fact that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remark {
    /// The thing that it is about, such as `partition orders-3` or `user alice`.
    pub subject: String,
    /// The fact, without a capital letter and without a full stop.
    pub reason: String,
    /// The command or the step that helps, in the same form.
    pub next: String,
}

impl Remark {
    /// A remark of these three parts.
    pub fn new(subject: impl Into<String>, reason: impl Into<String>, next: impl Into<String>) -> Self {
        Self { subject: subject.into(), reason: reason.into(), next: next.into() }
    }
}

/// The outcome of a promotion.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promotion {
    /// The topics that take writes now.
    pub topics: Vec<String>,
    /// The number of transactions that were open and are aborted, counted once for each partition.
    pub aborted_transactions: u64,
    /// The offsets that the source was last seen to have, and the copy lacks: the first and the last, by partition.
    pub missing: BTreeMap<String, (i64, i64)>,
    /// Further things that may be missing, or that the operator should know.
    pub remarks: Vec<Remark>,
    /// The transactions that were aborted.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub aborted_from: OpenTransactions,
    /// The things that the link has not copied, as its description names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_behind: Vec<Remark>,
}

/// The things that the end of a failover drill drops.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DrillLosses {
    /// The topics that become read-only copies again.
    pub topics: Vec<String>,
    /// The records since the promotion: the first and the last offset, by partition.
    pub records: BTreeMap<String, (i64, i64)>,
    /// The groups whose progress in those topics gives way to the source's.
    pub groups: Vec<String>,
    /// The ACLs, passwords and quotas since the promotion, in words.
    pub access: Vec<String>,
    /// The things that are not rewound.
    pub staying: Vec<Remark>,
    /// The partitions of rewound topics that may still have a drill's records, and drop them by themselves.
    pub pending: Vec<String>,
    /// The partitions that have stopped, and keep the drill's records until an operator decides.
    pub stopped: Vec<String>,
}

impl DrillLosses {
    /// Whether both drop the same. A link copies further groups all the time.
    pub fn is_same_loss(&self, other: &Self) -> bool {
        (&self.topics, &self.records, &self.access) == (&other.topics, &other.records, &other.access)
    }
}
