//! The settings of a link, and the origin of its topics. A link copies topics of another cluster, its source.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::ids::TopicId;

/// The operator's choices for a link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkSettings {
    /// Regular expressions for the whole names of the topics to copy; all topics if there is none.
    pub topics: Vec<String>,
    /// The same for topics that are left out.
    pub exclude_topics: Vec<String>,
    /// The same for groups whose offsets are left out.
    pub exclude_groups: Vec<String>,
    /// The kinds of things that are not copied.
    #[serde(flatten, with = "without")]
    pub without: BTreeSet<Extra>,
    /// The most bytes per second that all brokers together fetch.
    pub throttle: Option<u64>,
    /// Whether it takes over the topics of this cluster that the source has copied and promoted.
    pub reverse: bool,
    /// Whether it copies nothing for now.
    pub paused: bool,
}

impl LinkSettings {
    /// Whether the link copies this kind of thing.
    pub fn copies(&self, extra: Extra) -> bool {
        !self.without.contains(&extra)
    }
}

/// A change of [`LinkSettings`]. A field without a value stays, so two changes at the same time do not undo each other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LinkSettingsChange {
    /// See [`LinkSettings::topics`].
    pub topics: Option<Vec<String>>,
    /// See [`LinkSettings::exclude_topics`].
    pub exclude_topics: Option<Vec<String>>,
    /// See [`LinkSettings::exclude_groups`].
    pub exclude_groups: Option<Vec<String>>,
    /// See [`LinkSettings::without`].
    #[serde(flatten, with = "without::change")]
    pub without: Option<BTreeSet<Extra>>,
    /// See [`LinkSettings::throttle`]; 0 removes the limit.
    pub throttle: Option<u64>,
    /// See [`LinkSettings::reverse`].
    pub reverse: Option<bool>,
    /// See [`LinkSettings::paused`].
    pub paused: Option<bool>,
}

impl LinkSettingsChange {
    /// The settings after this change.
    pub fn applied_to(&self, before: &LinkSettings) -> LinkSettings {
        let (change, before) = (self.clone(), before.clone());
        LinkSettings {
            topics: change.topics.unwrap_or(before.topics),
            exclude_topics: change.exclude_topics.unwrap_or(before.exclude_topics),
            exclude_groups: change.exclude_groups.unwrap_or(before.exclude_groups),
            without: change.without.unwrap_or(before.without),
            throttle: change.throttle.or(before.throttle).filter(|bytes| *bytes > 0),
            reverse: change.reverse.unwrap_or(before.reverse),
            paused: change.paused.unwrap_or(before.paused),
        }
    }
}

/// A kind of thing that a link copies beside records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Extra {
    /// The committed offsets of groups.
    Groups,
    /// ACLs.
    Acls,
    /// Client quotas.
    Quotas,
    /// The topic of the schema registry.
    Schemas,
    /// Users with their passwords.
    Users,
    /// Share groups with their settings and progress.
    Queues,
    /// Deliveries.
    Deliveries,
}

impl Extra {
    /// Every kind.
    pub const ALL: [Self; 7] =
        [Self::Groups, Self::Acls, Self::Quotas, Self::Schemas, Self::Users, Self::Queues, Self::Deliveries];

    /// The word for it on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Groups => "groups",
            Self::Acls => "acls",
            Self::Quotas => "quotas",
            Self::Schemas => "schemas",
            Self::Users => "users",
            Self::Queues => "queues",
            Self::Deliveries => "deliveries",
        }
    }
}

/// A set of kinds as the two fields of JSON in which it is stored.
mod without {
    use super::*;

    #[derive(Default, Serialize, Deserialize)]
    #[serde(default)]
    struct Fields {
        without: Option<BTreeSet<Extra>>,
        #[serde(skip_serializing_if = "BTreeSet::is_empty")]
        also_without: BTreeSet<Extra>,
    }

    pub(super) fn serialize<S: Serializer>(kinds: &BTreeSet<Extra>, to: S) -> Result<S::Ok, S::Error> {
        change::serialize(&Some(kinds.clone()), to)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeSet<Extra>, D::Error> {
        change::deserialize(from).map(Option::unwrap_or_default)
    }

    pub(super) mod change {
        use super::*;

        pub(in crate::link) fn serialize<S: Serializer>(
            kinds: &Option<BTreeSet<Extra>>,
            to: S,
        ) -> Result<S::Ok, S::Error> {
            let mut without = kinds.clone();
            let also_without = without.as_mut().map(|kinds| kinds.split_off(&Extra::Users)).unwrap_or_default();
            Fields { without, also_without }.serialize(to)
        }

        pub(in crate::link) fn deserialize<'de, D: Deserializer<'de>>(
            from: D,
        ) -> Result<Option<BTreeSet<Extra>>, D::Error> {
            let Fields { without, also_without } = Fields::deserialize(from)?;
            Ok(without.map(|kinds| &kinds | &also_without))
        }
    }
}

/// The origin of a copied topic, by which another link finds a circle, or the way back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provenance {
    /// The ids of the clusters that its records pass through, the link's source first.
    pub clusters: Vec<String>,
    /// The topic's id at that source.
    pub source_topic_id: TopicId,
    /// Whether it has been promoted, and takes writes.
    pub is_promoted: bool,
}
