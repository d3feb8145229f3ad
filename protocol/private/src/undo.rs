//! `weir undo`: the destructive changes of the last day, and the requests that take one back or make it final.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicId;

use crate::numbers::PrivateApi;
use crate::{Question, Refused};

/// The number of a change, from 1 on.
pub type ChangeId = u64;

/// The most changes in an answer.
pub const MAX_LISTED: usize = 1_000;

/// The client that has made a change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    /// Its principal. Empty for a broker's own change.
    pub user: String,
    /// Its client id.
    pub client_id: String,
}

/// A committed offset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupOffset {
    /// The topic.
    pub topic: String,
    /// The topic's id; nil if the commit had none.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
    /// The consumer's own text.
    pub metadata: String,
}

/// The name under which a deleted topic comes back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Placement {
    /// Its own, which must be free.
    #[default]
    AsBefore,
    /// This one.
    As(String),
    /// Its own. A topic that has it by now is deleted, which can be undone in turn.
    Replacing,
}

/// A request about the changes that can be undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UndoCommand {
    /// Lists the newest changes that the user may undo, or only this one.
    List {
        /// The number of the change.
        id: Option<ChangeId>,
        /// Only the changes of topics with this name.
        topic: Option<String>,
    },
    /// Takes a change back. For the offsets of a group, the caller commits them first.
    Revert(ChangeId, Placement),
    /// Makes a change final.
    Purge(ChangeId),
    /// Has the hidden records of a topic removed, whichever change hides them.
    PurgeRecords(String),
}

impl Question for UndoCommand {
    const API: PrivateApi = PrivateApi::Undo;
    type Answer = Changes;
}

/// The refusal of a command for a change that is not listed.
pub fn unknown(id: ChangeId) -> Refused {
    let message =
        format!("change {id} is undone or final, or another user's; `weir undo` lists those that can be undone");
    Refused::new(ErrorCode::ResourceNotFound, message)
}

/// The answer to every [`UndoCommand`]. Only a list has changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changes {
    /// The time for which a new change can be undone. 0 if it cannot.
    pub undo_ms: i64,
    /// The newest first.
    pub changes: Vec<Change>,
    /// The number of older changes beyond [`MAX_LISTED`].
    pub omitted: usize,
}

/// A change that can be undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    /// Its number.
    pub id: ChangeId,
    /// Its kind.
    pub kind: Kind,
    /// Its description, such as "deleted topic orders".
    pub what: String,
    /// The present name of the topic that it concerns, or the last one.
    pub topic: Option<String>,
    /// The client that made it.
    pub by: Actor,
    /// Its time.
    pub at_ms: i64,
    /// The time at which it becomes final.
    pub until_ms: i64,
    /// The number of hidden records that a broker in service, or the bucket, still has. Counted by their offsets.
    pub records: Option<u64>,
    /// The number of hidden records that none of them has any more, as far as that is known.
    pub removed_records: u64,
    /// The brokers with a replica that did not answer.
    pub silent_brokers: Vec<i32>,
}

/// The kind of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// A topic was deleted.
    Topic {
        /// Whether another topic has its name by now.
        is_name_taken: bool,
    },
    /// Records were deleted with DeleteRecords.
    Trim,
    /// A retention was shortened, or a topic became compacted.
    Retention {
        /// Whether the former settings had compaction.
        was_compacted: bool,
    },
    /// The clock of a lone broker jumped ahead.
    Clock,
    /// The offsets of a group were deleted or reset.
    Offsets {
        /// The group.
        group: String,
        /// The offsets as they were, in the topics that still exist. Only the answer about one change has them.
        offsets: Vec<GroupOffset>,
    },
    /// ACLs, users, access keys or quotas were deleted.
    Access,
}

/// A broker asks another for its clock, and for the offsets that it stores of some topics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AskStored {
    /// The topics, hidden or not.
    pub topics: Vec<TopicId>,
}

impl Question for AskStored {
    const API: PrivateApi = PrivateApi::Stored;
    type Answer = Stored;
}

/// The answer to [`AskStored`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    /// The broker's wall clock.
    pub now_ms: i64,
    /// One for each replica.
    pub logs: Vec<StoredLog>,
}

/// The committed records on the disk of one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredLog {
    /// The topic.
    pub topic_id: TopicId,
    /// The partition.
    pub partition: i32,
    /// Their offsets.
    pub offsets: Range<i64>,
}
