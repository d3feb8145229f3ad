//! The APIs that this broker implements, one row each.
//!
//! An API is added with a file of its own and a row here. The row names the listeners that offer it, its handler, and
//! the operations that the handler authorises, which are those of Kafka's `KafkaApis` and `ControllerApis`. A handler
//! does not compile in the row of another request. The versions are those of [`weir_protocol::api`].

use weir_private::numbers::PrivateApi;
use weir_protocol::api::{self, ApiKey, ApiVersions};
use weir_protocol::messages::RequestKind;

use super::call::Call;
use super::private_call::PrivateCall;
use crate::cluster::administration::Administration;
use crate::net::{Dispatch, Frame};
use crate::security::{Operation, ResourceType};

/// The kinds of listener, by their clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerKind {
    /// Clients and brokers.
    Broker,
    /// Controllers, brokers, and administration tools that are given the addresses of controllers (KIP-919).
    Controller,
}

/// A row of the table.
pub(super) struct Api {
    pub(super) key: ApiKey,
    /// The operations that the handler authorises, each with the types of its resources.
    authorises: &'static [(Operation, &'static [ResourceType])],
    pub(super) handler: ApiHandler,
}

/// Answers the requests of one API. The frame is for Produce, which writes into the batches that lie in it.
#[derive(Clone, Copy)]
pub(super) enum ApiHandler {
    /// Needs a broker; offered on the listeners of brokers alone.
    Broker(fn(Call, RequestKind, Frame) -> Dispatch),
    /// Needs no broker; offered on controller listeners too.
    AnyNode(fn(Call<Administration>, RequestKind, Frame) -> Dispatch),
}

/// A row: key, kind of node that answers, handler, and what the handler authorises.
macro_rules! api {
    ($key:ident, $node:ident, $file:ident::$handler:ident, $authorises:tt) => {
        api!($key, $node, |call, request, _frame| super::$file::$handler(call, request), $authorises)
    };
    (
        $key:ident, $node:ident, |$call:ident, $request:ident, $frame:ident| $answer:expr,
        [$($operation:ident on $($resource:ident)|+),*]
    ) => {
        Api {
            key: ApiKey::$key,
            authorises: &[$((Operation::$operation, &[$(ResourceType::$resource),+])),*],
            handler: ApiHandler::$node(|$call, $request, $frame| match $request {
                RequestKind::$key($request) => $answer,
                _ => misdecoded(ApiKey::$key),
            }),
        }
    };
}

/// By key, which is also the order in which ApiVersions lists them.
pub(super) static TABLE: &[Api] = &[
    api!(Produce, Broker, |call, request, frame| super::produce::handle(call, request, frame),
        [Write on TransactionalId | Topic]),
    api!(Fetch, Broker, fetch::handle, [ClusterAction on Cluster, Read on Topic]),
    api!(ListOffsets, Broker, list_offsets::handle, [Describe on Topic]),
    api!(Metadata, Broker, metadata::handle, [Describe on Topic | Cluster, Create on Cluster | Topic]),
    api!(OffsetCommit, Broker, offset_commit::handle, [Read on Group | Topic]),
    api!(OffsetFetch, Broker, offset_fetch::handle, [Describe on Group | Topic]),
    api!(FindCoordinator, Broker, find_coordinator::handle, [Describe on Group | TransactionalId]),
    api!(JoinGroup, Broker, groups::join_group, [Read on Group]),
    api!(Heartbeat, Broker, groups::heartbeat, [Read on Group]),
    api!(LeaveGroup, Broker, groups::leave_group, [Read on Group]),
    api!(SyncGroup, Broker, groups::sync_group, [Read on Group]),
    api!(DescribeGroups, Broker, groups::describe_groups, [Describe on Group]),
    api!(ListGroups, Broker, groups::list_groups, [Describe on Cluster | Group]),
    api!(SaslHandshake, AnyNode, sasl::handshake, []),
    api!(ApiVersions, AnyNode, api_versions::handle, []),
    api!(CreateTopics, AnyNode, create_topics::handle, [Create on Cluster | Topic, DescribeConfigs on Topic]),
    api!(DeleteTopics, AnyNode, delete_topics::handle, [Delete on Cluster | Topic, Describe on Topic]),
    api!(DeleteRecords, Broker, delete_records::handle, [Delete on Topic]),
    api!(InitProducerId, Broker, init_producer_id::handle,
        [Write on TransactionalId | Topic, IdempotentWrite on Cluster]),
    api!(OffsetForLeaderEpoch, Broker, offset_for_leader_epoch::handle, [ClusterAction on Cluster, Describe on Topic]),
    api!(AddPartitionsToTxn, Broker, transactions::add_partitions,
        [Write on TransactionalId | Topic, ClusterAction on Cluster]),
    api!(AddOffsetsToTxn, Broker, transactions::add_offsets, [Write on TransactionalId, Read on Group]),
    api!(EndTxn, Broker, transactions::end, [Write on TransactionalId]),
    api!(WriteTxnMarkers, Broker, write_txn_markers::handle, [Alter on Cluster, ClusterAction on Cluster]),
    api!(TxnOffsetCommit, Broker, txn_offset_commit::handle, [Write on TransactionalId, Read on Group | Topic]),
    api!(DescribeAcls, AnyNode, acls::describe, [Describe on Cluster]),
    api!(CreateAcls, AnyNode, acls::create, [Alter on Cluster]),
    api!(DeleteAcls, AnyNode, acls::delete, [Alter on Cluster]),
    api!(DescribeConfigs, AnyNode, describe_configs::handle, [DescribeConfigs on Cluster | Topic | Group]),
    api!(AlterConfigs, AnyNode, alter_configs::replace, [AlterConfigs on Cluster | Topic | Group]),
    api!(AlterReplicaLogDirs, Broker, alter_replica_log_dirs::handle, [Alter on Cluster]),
    api!(DescribeLogDirs, Broker, describe_log_dirs::handle, [Describe on Cluster]),
    api!(SaslAuthenticate, AnyNode, sasl::authenticate, []),
    api!(CreatePartitions, AnyNode, create_partitions::handle, [Alter on Topic]),
    api!(CreateDelegationToken, AnyNode, delegation_tokens::create, [CreateTokens on User]),
    api!(RenewDelegationToken, AnyNode, delegation_tokens::renew, []),
    api!(ExpireDelegationToken, AnyNode, delegation_tokens::expire, []),
    api!(DescribeDelegationToken, AnyNode, delegation_tokens::describe,
        [Describe on DelegationToken, DescribeTokens on User]),
    api!(DeleteGroups, Broker, groups::delete_groups, [Delete on Group]),
    api!(ElectLeaders, AnyNode, elect_leaders::handle, [Alter on Cluster]),
    api!(IncrementalAlterConfigs, AnyNode, alter_configs::change, [AlterConfigs on Cluster | Topic | Group]),
    api!(AlterPartitionReassignments, AnyNode, alter_partition_reassignments::handle, [Alter on Cluster]),
    api!(ListPartitionReassignments, AnyNode, list_partition_reassignments::handle, [Describe on Cluster]),
    api!(OffsetDelete, Broker, offset_delete::handle, [Delete on Group, Read on Topic]),
    api!(DescribeClientQuotas, Broker, client_quotas::describe, [DescribeConfigs on Cluster]),
    api!(AlterClientQuotas, AnyNode, client_quotas::alter, [AlterConfigs on Cluster]),
    api!(DescribeUserScramCredentials, AnyNode, scram_credentials::describe, [Describe on Cluster]),
    api!(AlterUserScramCredentials, AnyNode, scram_credentials::alter, [Alter on Cluster]),
    api!(DescribeQuorum, AnyNode, describe_quorum::handle, [Describe on Cluster]),
    api!(UpdateFeatures, AnyNode, update_features::handle, [Alter on Cluster]),
    api!(DescribeCluster, AnyNode, describe_cluster::handle, [Describe on Cluster, Alter on Cluster]),
    api!(DescribeProducers, Broker, describe_producers::handle, [Read on Topic]),
    api!(UnregisterBroker, AnyNode, unregister_broker::handle, [Alter on Cluster]),
    api!(DescribeTransactions, Broker, describe_transactions::describe, [Describe on TransactionalId | Topic]),
    api!(ListTransactions, Broker, describe_transactions::list, [Describe on TransactionalId]),
    api!(ConsumerGroupHeartbeat, Broker, consumer_groups::heartbeat, [Read on Group, Describe on Topic]),
    api!(ConsumerGroupDescribe, Broker, consumer_groups::describe, [Describe on Group | Topic]),
    api!(GetTelemetrySubscriptions, Broker, telemetry::subscriptions, []),
    api!(PushTelemetry, Broker, telemetry::push, []),
    api!(ListConfigResources, Broker, list_config_resources::handle, [DescribeConfigs on Cluster]),
    api!(DescribeTopicPartitions, Broker, describe_topic_partitions::handle, [Describe on Topic]),
    api!(ShareGroupHeartbeat, Broker, share_groups::heartbeat, [Read on Group, Describe on Topic]),
    api!(ShareGroupDescribe, Broker, share_groups::describe, [Describe on Group | Topic]),
    api!(ShareFetch, Broker, share_fetch::handle, [Read on Group | Topic]),
    api!(ShareAcknowledge, Broker, share_acknowledge::handle, [Read on Group | Topic]),
    api!(AddRaftVoter, AnyNode, raft_voters::add, [Alter on Cluster]),
    api!(RemoveRaftVoter, AnyNode, raft_voters::remove, [Alter on Cluster]),
    api!(StreamsGroupHeartbeat, Broker, streams_groups::heartbeat,
        [Read on Group, Describe on Topic, Create on Cluster | Topic]),
    api!(StreamsGroupDescribe, Broker, streams_groups::describe, [Describe on Group | Topic]),
    api!(DescribeShareGroupOffsets, Broker, describe_share_offsets::handle,
        [Describe on Group | Topic, ClusterAction on Cluster]),
    api!(AlterShareGroupOffsets, Broker, share_offsets::alter, [Read on Group | Topic]),
    api!(DeleteShareGroupOffsets, Broker, share_offsets::delete, [Delete on Group, Read on Topic]),
    api!(StreamsGroupTopologyDescriptionUpdate, Broker, streams_groups::update_description, [Read on Group]),
    api!(UnregisterController, AnyNode, unregister_controller::handle, [Alter on Cluster]),
];

/// A row for an API of Weir's own.
pub(super) struct PrivateRow {
    key: PrivateApi,
    /// The operations that the handler authorises, each with the type of its resource.
    pub(super) authorises: &'static [(Operation, ResourceType)],
    pub(super) handler: fn(PrivateCall) -> Dispatch,
}

impl PrivateRow {
    /// Whether a connection's later requests wait for the answer. A few bytes ask for much work and memory here, and a
    /// quota is charged only afterwards.
    pub(super) fn runs_alone(&self) -> bool {
        matches!(
            self.key,
            PrivateApi::TopicRestore
                | PrivateApi::Clients
                | PrivateApi::Groups
                | PrivateApi::Search
                | PrivateApi::Topics
        )
    }
}

macro_rules! private_api {
    ($key:ident, $file:ident::$handler:ident, [$($operation:ident on $($resource:ident)|+),*]) => {
        PrivateRow {
            key: PrivateApi::$key,
            authorises: &[$($((Operation::$operation, ResourceType::$resource)),+),*],
            handler: super::$file::$handler,
        }
    };
}

/// The APIs of Weir's own on the listeners of brokers. They are never advertised.
static PRIVATE_TABLE: &[PrivateRow] = &[
    private_api!(Accounts, accounts::handle, [Describe on Cluster, Alter on Cluster]),
    private_api!(Autoscale, autoscale::handle, [Describe on Cluster]),
    private_api!(BucketUsage, bucket_usage::handle, [Describe on Cluster]),
    private_api!(Usage, usage::handle, [DescribeConfigs on Cluster]),
    private_api!(Groups, group_lags::handle, [Describe on Group, Describe on Topic]),
    private_api!(Rebalances, rebalances::handle, [Describe on Group, Describe on Topic]),
    private_api!(History, history::handle, [Describe on Cluster, Describe on Topic, Describe on Group]),
    private_api!(ActFor, act_for::handle, [ClusterAction on Cluster]),
    private_api!(Backup, backup::handle, [ClusterAction on Cluster]),
    private_api!(ShareState, share_state::handle, [ClusterAction on Cluster]),
    private_api!(Topics, topic_figures::handle, [Describe on Topic | Cluster]),
    private_api!(Clients, clients::handle, [Describe on Cluster | Topic]),
    private_api!(Refusals, refusals::handle, [Describe on Cluster | Topic | Group | TransactionalId, Alter on Cluster]),
    private_api!(LostRecords, lost_records::handle, [Alter on Cluster, Delete on Topic]),
    private_api!(Search, search::handle, [Read on Topic]),
    private_api!(SignIn, sign_in::handle, [ClusterAction on Cluster, Alter on Cluster]),
    private_api!(Deliveries, deliveries::handle, [Describe on Cluster | Topic, Alter on Cluster, Read on Topic]),
    private_api!(Links, links::handle, [DescribeConfigs on Cluster, Alter on Cluster]),
    private_api!(
        TopicRestore,
        topic_restore::handle,
        [Alter on Cluster, Create on Cluster | Topic, Read on Topic, Describe on Topic | Group]
    ),
    private_api!(Backups, backups::handle, [DescribeConfigs on Cluster, Alter on Cluster]),
    private_api!(LinkStep, links::handle_step, [ClusterAction on Cluster]),
];

/// Closes the connection of a request that the codec crate has decoded as another API's.
fn misdecoded(key: ApiKey) -> Dispatch {
    tracing::error!(?key, "a request was decoded as another API's; the connection is closed");
    Dispatch::Close
}

impl Api {
    fn is_offered(&self, on: ListenerKind) -> bool {
        match self.handler {
            ApiHandler::Broker(_) => on == ListenerKind::Broker,
            ApiHandler::AnyNode(_) => true,
        }
    }

    /// Every operation that the handler authorises, with the type of the resource.
    pub(super) fn authorised(&self) -> impl Iterator<Item = (Operation, ResourceType)> {
        self.authorises.iter().flat_map(|&(operation, resources)| resources.iter().map(move |&it| (operation, it)))
    }
}

/// The row of `key`.
pub(super) fn find(key: ApiKey) -> Option<&'static Api> {
    TABLE.iter().find(|api| api.key == key)
}

/// The row of a private API.
pub(super) fn find_private(key: PrivateApi) -> Option<&'static PrivateRow> {
    PRIVATE_TABLE.iter().find(|row| row.key == key)
}

/// The versions to advertise on this kind of listener.
pub(super) fn advertised(on: ListenerKind) -> impl Iterator<Item = ApiVersions> {
    TABLE.iter().filter(move |api| api.is_offered(on)).map(|api| api::versions(api.key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_api_has_one_row_in_the_order_of_the_keys() {
        assert!(TABLE.is_sorted_by(|one, next| (one.key as i16) < next.key as i16));
    }

    #[test]
    fn a_controller_listener_offers_what_administers_and_no_data() {
        let is_built = |key, on| find(key).is_some_and(|api| api.is_offered(on));
        for administers in
            [ApiKey::ApiVersions, ApiKey::CreateTopics, ApiKey::DescribeCluster, ApiKey::UnregisterBroker]
        {
            assert!(is_built(administers, ListenerKind::Controller), "{administers:?}");
        }
        for of_brokers in [ApiKey::Fetch, ApiKey::Produce, ApiKey::Metadata, ApiKey::JoinGroup, ApiKey::DescribeLogDirs]
        {
            assert!(is_built(of_brokers, ListenerKind::Broker), "{of_brokers:?}");
            assert!(!is_built(of_brokers, ListenerKind::Controller), "{of_brokers:?}");
        }
    }
}
