//! The kinds of group that `__consumer_offsets` can hold (Kafka's `Group.GroupType`).

/// The protocol of a group's members.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum GroupType {
    /// JoinGroup and SyncGroup: assignments are computed by the leading member.
    Classic,
    /// ConsumerGroupHeartbeat (KIP-848): assignments are computed by the coordinator.
    Consumer,
    /// ShareGroupHeartbeat (KIP-932): members share partitions, and acknowledge each record.
    Share,
    /// StreamsGroupHeartbeat (KIP-1071): members run the tasks of a topology.
    Streams,
}

impl GroupType {
    /// Kafka's name, as ListGroups prints it.
    pub fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }

    /// Whether a type filter of ListGroups names this type, in any case.
    pub fn is_named(self, filter: &str) -> bool {
        filter.trim().eq_ignore_ascii_case(self.name())
    }
}
