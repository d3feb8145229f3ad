//! Every number that Weir adds to Kafka's protocol: the keys of its APIs, and the tags of its fields (KIP-482).
//!
//! The numbers go over the wire and never change their meaning. Other brokers skip a field that they do not know.

/// The first key of the range.
pub const FIRST_KEY: i16 = 20_000;

/// The last key of the range.
pub const LAST_KEY: i16 = 20_099;

/// An API of Weir's own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(i16)]
pub enum PrivateApi {
    /// A call between members of the metadata quorum.
    PeerCall = 20_000,
    /// A change of the metadata, forwarded to the active controller.
    Submit = 20_001,
    /// A member without a controller listener answers the previous call, and takes the next one that is meant for it.
    TakeCall = 20_002,
    /// A question or change that concerns the metadata quorum, forwarded to the active controller.
    Quorum = 20_003,
    /// A question of a client about users: see [`crate::accounts`].
    Accounts = 20_004,
    /// A question about the scaling of the cluster: from a client, and from its broker to the active controller.
    Autoscale = 20_005,
    /// A question of a client about the present use of the limits: see [`crate::usage`].
    Usage = 20_006,
    /// A broker names the user for whom all further requests of its connection to another broker are made.
    ActFor = 20_007,
    /// The broker that drives a backup has another take a step of it.
    Backup = 20_008,
    /// The leader of a partition reads or writes a share group's state at the group's coordinator.
    ShareState = 20_009,
    /// The clients of one broker.
    Clients = 20_010,
    /// The last requests that one broker has refused.
    Refusals = 20_011,
    /// The traffic, lag and disks of one broker over the last hours.
    History = 20_012,
    /// The sizes and the traffic of topics at one broker.
    Topics = 20_013,
    /// The groups that one broker coordinates, with their lag.
    Groups = 20_014,
    /// The last rebalances of a group, from its coordinator.
    Rebalances = 20_015,
    /// One step of a search in the partitions that a broker leads.
    Search = 20_016,
    /// A link that signs its caller in to the console once.
    SignIn = 20_017,
    /// A command or a question about deliveries. The crate `delivery` has its bodies.
    Deliveries = 20_018,
    /// A command or a question about links.
    Links = 20_019,
    /// A broker has another take a step for a link.
    LinkStep = 20_020,
    /// A command or a question about backups, and the hold on deletions.
    Backups = 20_021,
    /// The restore of one topic from a backup.
    TopicRestore = 20_022,
    /// The check of a backup's objects, and the skipping of offsets that are lost.
    LostRecords = 20_023,
    /// The stored and the live bytes in the bucket.
    BucketUsage = 20_024,
    /// One broker's traffic between zones, and its requests to the bucket.
    Cost = 20_025,
    /// A broker has another download a section of one of the relay's objects.
    RelayLoad = 20_026,
    /// A client's request that a broker in its zone forwards to the leader. The answer is that of the request.
    Forwarded = 20_027,
    /// A broker waits for another before a client changes between a stand-in and a leader.
    RouteChange = 20_028,
    /// The state of the balancer.
    Balancer = 20_029,
    /// Lets the balancer move partitions that an operator has placed.
    Unpin = 20_030,
    /// The URL of a broker's schema registry.
    FindRegistry = 20_031,
    /// The changes that can be undone.
    Undo = 20_032,
    /// A broker asks another for its clock, and for the records that an undo would find there.
    Stored = 20_033,
}

impl PrivateApi {
    /// Every private API.
    pub const ALL: [Self; 34] = [
        Self::PeerCall,
        Self::Submit,
        Self::TakeCall,
        Self::Quorum,
        Self::Accounts,
        Self::Autoscale,
        Self::Usage,
        Self::ActFor,
        Self::Backup,
        Self::ShareState,
        Self::Clients,
        Self::Refusals,
        Self::History,
        Self::Topics,
        Self::Groups,
        Self::Rebalances,
        Self::Search,
        Self::SignIn,
        Self::Deliveries,
        Self::Links,
        Self::LinkStep,
        Self::Backups,
        Self::TopicRestore,
        Self::LostRecords,
        Self::BucketUsage,
        Self::Cost,
        Self::RelayLoad,
        Self::Forwarded,
        Self::RouteChange,
        Self::Balancer,
        Self::Unpin,
        Self::FindRegistry,
        Self::Undo,
        Self::Stored,
    ];

    /// The API with this key.
    pub fn from_key(key: i16) -> Option<Self> {
        Self::ALL.into_iter().find(|api| *api as i16 == key)
    }
}

/// Defines each tag, with the APIs that carry it. `Api.part` names the part of the message where two fields share a tag.
macro_rules! tags {
    ($($(#[$doc:meta])* $name:ident = $tag:literal in $($api:ident $(. $part:ident)?),+;)*) => {
        $($(#[$doc])* pub const $name: i32 = $tag;)*

        #[cfg(test)]
        const TAGS: &[(weir_protocol::api::ApiKey, &str, i32)] =
            &[$($((weir_protocol::api::ApiKey::$api, stringify!($($part)?), $name)),+),*];
    };
}

tags! {
    /// The incarnation id of the broker that gets the request. No API tells it to clients, so it shows that a node writes
    /// to [`USAGE_TOPIC`](weir_protocol::own_topics::USAGE_TOPIC).
    LEADER_INCARNATION_TAG = 10_000 in Produce;
    /// The offset, as an int64, at which the log must end for the batch to be appended. If it ends elsewhere, the answer is
    /// OFFSET_OUT_OF_RANGE. The request names its topic by id, and has [`CONDITIONAL_ACKS`].
    LOG_END_TAG = 10_001 in Produce;

    /// In the request of a follower that accepts records through the bucket: a boolean, false while its downloads fail. In
    /// a partition of the response: the pieces of the broker's relay, instead of records.
    RELAY_TAG = 10_000 in Fetch;
    /// In a partition of the response to a follower that lacks committed records: a time by which the records had arrived at
    /// the leader, in milliseconds, as an int64. Their retention counts from it.
    ARRIVAL_TAG = 10_001 in Fetch;

    /// Asks for the next record from an offset on: see [`crate::next_record`].
    NEXT_RECORD_TAG = 20_000 in ListOffsets;
    /// A [`BucketUsage`](crate::bucket_usage::BucketUsage) in a partition of the response. It comes with the last uploaded
    /// offset (-5).
    BUCKET_USAGE_TAG = 20_003 in ListOffsets;

    /// In a topic whose offsets are copied from another cluster: a time in milliseconds, as an int64. An offset that the
    /// group itself has committed since then stays, and the answer for that partition is UNKNOWN_MEMBER_ID.
    COPIED_OFFSETS_TAG = 10_000 in OffsetCommit;
    /// If the request has it, empty, each described group has it too, with the cause of its last rebalance in UTF-8.
    REBALANCE_CAUSE_TAG = 10_000 in DescribeGroups, ConsumerGroupDescribe, ShareGroupDescribe, StreamsGroupDescribe;

    /// If the request has it, empty, each described transaction has it too, with the client id and the host of its producer
    /// in UTF-8.
    TRANSACTION_CLIENT_TAG = 10_000 in DescribeTransactions;
    /// A partition's leader asks which of its open transactions the coordinators will end. The answer has the same field,
    /// and lists nothing.
    OPEN_TRANSACTIONS_TAG = 10_000 in ListTransactions;
    /// Empty, in a marker whose epoch is above that of its transaction's batches. It stands for `TransactionVersion` 2,
    /// which brokers that speak only v1 cannot read.
    RAISING_MARKER_TAG = 10_000 in WriteTxnMarkers.marker;
    /// In a topic, for markers that raise no epoch: one [`MarkerAttempt`](weir_protocol::marker_attempt::MarkerAttempt) for
    /// each partition, by ascending index.
    MARKER_ATTEMPT_TAG = 10_000 in WriteTxnMarkers.topic;
    // 10_001 in WriteTxnMarkers is retired.

    /// If the request has it, empty, each topic that a link has copied has it too, with its
    /// [`Provenance`](weir_protocol::link::Provenance) as JSON.
    PROVENANCE_TAG = 10_000 in DescribeConfigs;
    /// Empty: a link asks for the salts and keys of all users. The sender needs ClusterAction. The answer has the same field
    /// with JSON: the credentials, or the reason why this connection does not get them.
    CREDENTIALS_TAG = 10_000 in DescribeUserScramCredentials;
    /// Empty: a link asks through which clusters the users, ACLs or quotas have come. The answer has the same field with a
    /// JSON object: for the id of each cluster, the ids of those rights.
    ORIGINS_TAG = 10_001 in DescribeUserScramCredentials, DescribeAcls, DescribeClientQuotas;
    /// If the request has it, empty, the answer has it too, with 16 bytes for each of its ACLs or results: the ACL's id, or
    /// zeros if that is unknown. An ACL that is deleted and created again gets another id.
    ACL_ID_TAG = 10_002 in DescribeAcls, CreateAcls;

    /// Asks for a node's troubles: see [`crate::troubles`].
    TROUBLES_TAG = 10_000 in DescribeCluster;
    /// Under the rules of [`TROUBLES_TAG`]: the age of the newest complete backup in milliseconds, as an int64. The answer
    /// lacks it if the broker knows of no backup.
    BACKUP_AGE_TAG = 10_001 in DescribeCluster;

    /// Empty: Weir's planner has chosen the replicas, not an operator, so the partitions are not pinned.
    PLANNED_TAG = 10_000 in AlterPartitionReassignments;

    /// Asks for the state of compaction, or for a pass: see [`crate::log_cleaning`].
    LOG_CLEANING_TAG = 20_001 in DescribeLogDirs, AlterReplicaLogDirs;
    /// Asks for the time until a disk is full: see [`crate::disk_forecast`].
    FULL_IN_TAG = 20_002 in DescribeLogDirs;

    /// For consumers that keep no connection, such as those over HTTP: see [`Claim`](crate::share::Claim).
    DETACHED_TAG = 10_000 in ShareFetch, ShareAcknowledge;
    /// Empty, in a request that closes a session: no consumer has seen the records that the member still holds, so they
    /// lose no delivery.
    UNDELIVERED_TAG = 10_001 in ShareAcknowledge;
    /// A [`Settlement`](crate::settlement::Settlement) for the one partition of a request without a session. The answer has a
    /// [`Settled`](crate::settlement::Settled) in the same field.
    SETTLEMENT_TAG = 10_002 in ShareAcknowledge;
    /// Empty: the offsets are set even if the group has members.
    PURGE_TAG = 10_000 in AlterShareGroupOffsets;
    /// Empty: a partition in which the group has begun keeps its state.
    KEEP_STATE_TAG = 10_001 in AlterShareGroupOffsets;
    /// Empty: the offsets may erase the marks of a bookmark. In a rolling upgrade, a coordinator may refuse that without it.
    ERASE_MARKS_TAG = 10_002 in AlterShareGroupOffsets;
    /// If the request has it, empty, each partition with [`Finished`](crate::share::Finished) offsets has them in it.
    FINISHED_TAG = 10_001 in DescribeShareGroupOffsets;
    /// If the request has it, empty, each partition with a known lag has a [`Backlog`](crate::share::Backlog) in it.
    BACKLOG_TAG = 10_000 in DescribeShareGroupOffsets;
    /// Empty: a broker asks for start offsets without lags. The sender needs ClusterAction instead of Describe, so that no
    /// topic is hidden from it.
    START_OFFSETS_TAG = 20_001 in DescribeShareGroupOffsets;
    /// Empty, in the answer to [`START_OFFSETS_TAG`], in each partition with dead letters to write.
    DYING_TAG = 20_002 in DescribeShareGroupOffsets;
    /// Empty: a link asks for whole states instead of offsets. Each group of the answer has them in this field, in the form
    /// of the coordinator's `CopiedStates`. A link stores them with the same field in an AlterShareGroupOffsets without topics,
    /// which needs ClusterAction.
    SHARE_STATES_TAG = 20_004 in DescribeShareGroupOffsets, AlterShareGroupOffsets;
}

/// The `acks` of a request with [`LOG_END_TAG`], which stand for `all`. A broker that would skip the tag refuses this
/// value, and so never appends without the condition.
pub const CONDITIONAL_ACKS: i16 = -2;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_key_of_kafkas_is_private() {
        assert!(weir_protocol::api::all().all(|api| (api.key as i16) < FIRST_KEY));
        assert!(PrivateApi::ALL.iter().all(|api| (FIRST_KEY..=LAST_KEY).contains(&(*api as i16))));
    }

    #[test]
    fn the_keys_are_listed_once_each_and_without_a_gap() {
        for (key, api) in (FIRST_KEY..).zip(PrivateApi::ALL) {
            assert_eq!(api as i16, key);
        }
    }

    #[test]
    fn no_two_fields_of_a_message_share_a_tag() {
        for (index, (api, part, tag)) in TAGS.iter().enumerate() {
            for (other_api, other_part, other_tag) in &TAGS[..index] {
                let is_same_part = part == other_part || part.is_empty() || other_part.is_empty();
                assert!(!(api == other_api && is_same_part && tag == other_tag), "{api:?} has the tag {tag} twice");
            }
        }
    }
}
