//! The responses that a broker sends, and their `throttle_time_ms` (KIP-124, KIP-219).

use kafka_protocol::messages::*;
use kafka_protocol::protocol::{Encodable, HeaderVersion};

use crate::newer_versions::{DeleteGroupsResponse, DescribeLogDirsResponse, TxnOffsetCommitResponse};

/// A response to a client.
pub trait Answer: Encodable + HeaderVersion + Clone {
    /// Time for which the client should send nothing; 0 in a message without the field.
    fn throttle_time_ms(&self) -> i32 {
        0
    }

    /// Sets that time. Versions without the field are encoded without it.
    fn set_throttle_time_ms(&mut self, _throttle_time_ms: i32) {}
}

macro_rules! with_throttle_time {
    ($($message:ty,)*) => {$(
        impl Answer for $message {
            fn throttle_time_ms(&self) -> i32 {
                self.throttle_time_ms
            }

            fn set_throttle_time_ms(&mut self, throttle_time_ms: i32) {
                self.throttle_time_ms = throttle_time_ms;
            }
        }
    )*};
}

with_throttle_time! {
    ProduceResponse, FetchResponse, ListOffsetsResponse, MetadataResponse, OffsetCommitResponse,
    OffsetFetchResponse, FindCoordinatorResponse, JoinGroupResponse, HeartbeatResponse, LeaveGroupResponse,
    SyncGroupResponse, DescribeGroupsResponse, ListGroupsResponse, ApiVersionsResponse, CreateTopicsResponse,
    DeleteTopicsResponse, DeleteRecordsResponse, InitProducerIdResponse, OffsetForLeaderEpochResponse,
    AddPartitionsToTxnResponse, AddOffsetsToTxnResponse, EndTxnResponse,
    DescribeAclsResponse, CreateAclsResponse, DeleteAclsResponse, DescribeConfigsResponse, AlterConfigsResponse,
    AlterReplicaLogDirsResponse, CreatePartitionsResponse, CreateDelegationTokenResponse,
    RenewDelegationTokenResponse, ExpireDelegationTokenResponse, DescribeDelegationTokenResponse,
    DeleteGroupsResponse, ElectLeadersResponse, IncrementalAlterConfigsResponse,
    AlterPartitionReassignmentsResponse, ListPartitionReassignmentsResponse, OffsetDeleteResponse,
    DescribeClientQuotasResponse, AlterClientQuotasResponse, DescribeUserScramCredentialsResponse,
    AlterUserScramCredentialsResponse, UpdateFeaturesResponse, DescribeClusterResponse, DescribeProducersResponse,
    UnregisterBrokerResponse, DescribeTransactionsResponse, ListTransactionsResponse,
    ConsumerGroupHeartbeatResponse, ConsumerGroupDescribeResponse, ListConfigResourcesResponse,
    DescribeTopicPartitionsResponse, AddRaftVoterResponse, RemoveRaftVoterResponse, DescribeLogDirsResponse,
}

impl Answer for TxnOffsetCommitResponse {
    fn throttle_time_ms(&self) -> i32 {
        self.0.throttle_time_ms
    }

    fn set_throttle_time_ms(&mut self, throttle_time_ms: i32) {
        self.0.throttle_time_ms = throttle_time_ms;
    }
}

impl Answer for DescribeQuorumResponse {}
impl Answer for SaslAuthenticateResponse {}
impl Answer for SaslHandshakeResponse {}
impl Answer for WriteTxnMarkersResponse {}
