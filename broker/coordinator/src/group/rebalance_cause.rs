//! The change that began a rebalance, for the log, the timeline and for `weir group describe`.

use std::fmt;

use super::ids::MemberId;

/// Most characters of a member's id in a cause: the client chooses the id.
const MAX_ID_CHARS: usize = 200;

/// The change that began a rebalance. `Display` gives it as a clause.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) enum RebalanceCause {
    Joined(MemberId),
    /// A member of a classic group has sent JoinGroup again.
    Rejoined(MemberId),
    Resubscribed(MemberId),
    ChangedAssignor(MemberId),
    Left(MemberId),
    Silent(MemberId),
    TooSlow(MemberId),
    TopicsChanged,
    SettingsChanged,
    PatternMatches,
    IncompleteTargets,
    Converted,
    OverCapacity,
    NotStored,
}

impl RebalanceCause {
    /// The member that made the change, if one did, and the change in words.
    pub(crate) fn parts(&self) -> (Option<&MemberId>, &'static str) {
        match self {
            Self::Joined(member) => (Some(member), "joined"),
            Self::Rejoined(member) => (Some(member), "joined again"),
            Self::Resubscribed(member) => (Some(member), "changed its subscription"),
            Self::ChangedAssignor(member) => (Some(member), "requested another assignor"),
            Self::Left(member) => (Some(member), "left"),
            Self::Silent(member) => (Some(member), "exceeded its session timeout"),
            Self::TooSlow(member) => (Some(member), "did not follow a rebalance within its rebalance timeout"),
            Self::TopicsChanged => (None, "a subscribed topic was created, deleted or given partitions"),
            Self::SettingsChanged => (None, "the settings of the assignor have changed"),
            Self::PatternMatches => (None, "a regular expression matches other topics"),
            Self::IncompleteTargets => (None, "the stored assignment was incomplete"),
            Self::Converted => (None, "the group changed its protocol during a rebalance"),
            Self::OverCapacity => (None, "the group is larger than group.max.size"),
            Self::NotStored => (None, "the last assignment could not be stored"),
        }
    }
}

impl fmt::Display for RebalanceCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.parts() {
            (Some(member), event) => write!(f, "member {:.MAX_ID_CHARS$} {event}", member.as_str()),
            (None, event) => f.write_str(event),
        }
    }
}
