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
use super::relay::queries::at_leaders;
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

/// A row: key, kind of node that answers, handler, and what the handler authorises. A `Leader` is a broker, to which a
/// stand-in forwards the request.
macro_rules! api {
    ($key:ident, Leader, $($handler:ident)::+, $authorises:tt) => {
        api!($key, Broker, |call, request, _frame| at_leaders(call, request, super::$($handler)::+), $authorises)
    };
    ($key:ident, $node:ident, $($handler:ident)::+, $authorises:tt) => {
        api!($key, $node, |call, request, _frame| super::$($handler)::+(call, request), $authorises)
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
    api!(Produce, Broker, |call, request, frame| super::records::produce::handle(call, request, frame),
        [Write on TransactionalId | Topic]),
    api!(Fetch, Broker, records::fetch::handle, [ClusterAction on Cluster, Read on Topic]),
    api!(ListOffsets, Leader, records::list_offsets::handle, [Describe on Topic]),
    api!(Metadata, Broker, topics::metadata::handle, [Describe on Topic | Cluster, Create on Cluster | Topic]),
    api!(OffsetCommit, Broker, consumers::offset_commit::handle, [Read on Group | Topic]),
    api!(OffsetFetch, Broker, consumers::offset_fetch::handle, [Describe on Group | Topic]),
    api!(FindCoordinator, Broker, consumers::find_coordinator::handle, [Describe on Group | TransactionalId]),
    api!(JoinGroup, Broker, consumers::groups::join_group, [Read on Group]),
    api!(Heartbeat, Broker, consumers::groups::heartbeat, [Read on Group]),
    api!(LeaveGroup, Broker, consumers::groups::leave_group, [Read on Group]),
    api!(SyncGroup, Broker, consumers::groups::sync_group, [Read on Group]),
    api!(DescribeGroups, Broker, consumers::groups::describe_groups, [Describe on Group]),
    api!(ListGroups, Broker, consumers::groups::list_groups, [Describe on Cluster | Group]),
    api!(SaslHandshake, AnyNode, security::sasl::handshake, []),
    api!(ApiVersions, AnyNode, cluster::api_versions::handle, []),
    api!(CreateTopics, AnyNode, topics::create_topics::handle, [Create on Cluster | Topic, DescribeConfigs on Topic]),
    api!(DeleteTopics, AnyNode, topics::delete_topics::handle, [Delete on Cluster | Topic, Describe on Topic]),
    api!(DeleteRecords, Leader, records::delete_records::handle, [Delete on Topic]),
    api!(InitProducerId, Broker, producers::init_producer_id::handle,
        [Write on TransactionalId | Topic, IdempotentWrite on Cluster]),
    api!(OffsetForLeaderEpoch, Leader, records::offset_for_leader_epoch::handle,
        [ClusterAction on Cluster, Describe on Topic]),
    api!(AddPartitionsToTxn, Broker, producers::transactions::add_partitions,
        [Write on TransactionalId | Topic, ClusterAction on Cluster]),
    api!(AddOffsetsToTxn, Broker, producers::transactions::add_offsets, [Write on TransactionalId, Read on Group]),
    api!(EndTxn, Broker, producers::transactions::end, [Write on TransactionalId]),
    api!(WriteTxnMarkers, Leader, producers::write_txn_markers::handle,
        [Alter on Cluster, ClusterAction on Cluster, Write on Topic]),
    api!(TxnOffsetCommit, Broker, producers::txn_offset_commit::handle,
        [Write on TransactionalId, Read on Group | Topic]),
    api!(DescribeAcls, AnyNode, security::acls::describe, [Describe on Cluster]),
    api!(CreateAcls, AnyNode, security::acls::create, [Alter on Cluster]),
    api!(DeleteAcls, AnyNode, security::acls::delete, [Alter on Cluster]),
    api!(DescribeConfigs, AnyNode, settings::describe_configs::handle, [DescribeConfigs on Cluster | Topic | Group]),
    api!(AlterConfigs, AnyNode, settings::alter_configs::replace, [AlterConfigs on Cluster | Topic | Group]),
    api!(AlterReplicaLogDirs, Broker, topics::alter_replica_log_dirs::handle, [Alter on Cluster]),
    api!(DescribeLogDirs, Broker, topics::describe_log_dirs::handle, [Describe on Cluster]),
    api!(SaslAuthenticate, AnyNode, security::sasl::authenticate, []),
    api!(CreatePartitions, AnyNode, topics::create_partitions::handle, [Alter on Topic]),
    api!(CreateDelegationToken, AnyNode, security::delegation_tokens::create, [CreateTokens on User]),
    api!(RenewDelegationToken, AnyNode, security::delegation_tokens::renew, []),
    api!(ExpireDelegationToken, AnyNode, security::delegation_tokens::expire, []),
    api!(DescribeDelegationToken, AnyNode, security::delegation_tokens::describe,
        [Describe on DelegationToken, DescribeTokens on User]),
    api!(DeleteGroups, Broker, consumers::groups::delete_groups, [Delete on Group]),
    api!(ElectLeaders, AnyNode, topics::elect_leaders::handle, [Alter on Cluster]),
    api!(IncrementalAlterConfigs, AnyNode, settings::alter_configs::change, [AlterConfigs on Cluster | Topic | Group]),
    api!(AlterPartitionReassignments, AnyNode, topics::alter_partition_reassignments::handle, [Alter on Cluster]),
    api!(ListPartitionReassignments, AnyNode, topics::list_partition_reassignments::handle, [Describe on Cluster]),
    api!(OffsetDelete, Broker, consumers::offset_delete::handle, [Delete on Group, Read on Topic]),
    api!(DescribeClientQuotas, Broker, settings::client_quotas::describe, [DescribeConfigs on Cluster]),
    api!(AlterClientQuotas, AnyNode, settings::client_quotas::alter, [AlterConfigs on Cluster]),
    api!(DescribeUserScramCredentials, AnyNode, security::scram_credentials::describe,
        [Describe on Cluster, ClusterAction on Cluster]),
    api!(AlterUserScramCredentials, AnyNode, security::scram_credentials::alter, [Alter on Cluster]),
    api!(DescribeQuorum, AnyNode, cluster::describe_quorum::handle, [Describe on Cluster]),
    api!(UpdateFeatures, AnyNode, cluster::update_features::handle, [Alter on Cluster]),
    api!(DescribeCluster, AnyNode, cluster::describe_cluster::handle, [Describe on Cluster, Alter on Cluster]),
    api!(DescribeProducers, Leader, producers::describe_producers::handle, [Read on Topic]),
    api!(UnregisterBroker, AnyNode, cluster::unregister_broker::handle, [Alter on Cluster]),
    api!(DescribeTransactions, Broker, producers::describe_transactions::describe,
        [Describe on TransactionalId | Topic]),
    api!(ListTransactions, Broker, producers::describe_transactions::list, [Describe on TransactionalId]),
    api!(ConsumerGroupHeartbeat, Broker, consumers::consumer_groups::heartbeat, [Read on Group, Describe on Topic]),
    api!(ConsumerGroupDescribe, Broker, consumers::consumer_groups::describe, [Describe on Group | Topic]),
    api!(GetTelemetrySubscriptions, Broker, cluster::telemetry::subscriptions, []),
    api!(PushTelemetry, Broker, cluster::telemetry::push, []),
    api!(ListConfigResources, Broker, settings::list_config_resources::handle, [DescribeConfigs on Cluster]),
    api!(DescribeTopicPartitions, Broker, topics::describe_topic_partitions::handle, [Describe on Topic]),
    api!(ShareGroupHeartbeat, Broker, queues::share_groups::heartbeat, [Read on Group, Describe on Topic]),
    api!(ShareGroupDescribe, Broker, queues::share_groups::describe, [Describe on Group | Topic]),
    api!(ShareFetch, Broker, queues::share_fetch::handle, [Read on Group | Topic]),
    api!(ShareAcknowledge, Broker, queues::share_acknowledge::handle, [Read on Group | Topic]),
    api!(AddRaftVoter, AnyNode, cluster::raft_voters::add, [Alter on Cluster]),
    api!(RemoveRaftVoter, AnyNode, cluster::raft_voters::remove, [Alter on Cluster]),
    api!(StreamsGroupHeartbeat, Broker, consumers::streams_groups::heartbeat,
        [Read on Group, Describe on Topic, Create on Cluster | Topic]),
    api!(StreamsGroupDescribe, Broker, consumers::streams_groups::describe, [Describe on Group | Topic]),
    api!(DescribeShareGroupOffsets, Broker, queues::describe_share_offsets::handle,
        [Describe on Group | Topic, ClusterAction on Cluster]),
    api!(AlterShareGroupOffsets, Broker, queues::share_offsets::alter, [Read on Group | Topic, ClusterAction on Cluster]),
    api!(DeleteShareGroupOffsets, Broker, queues::share_offsets::delete, [Delete on Group, Read on Topic]),
    api!(StreamsGroupTopologyDescriptionUpdate, Broker, consumers::streams_groups::update_description, [Read on Group]),
    api!(UnregisterController, AnyNode, cluster::unregister_controller::handle, [Alter on Cluster]),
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
    ($key:ident, $($handler:ident)::+, [$($operation:ident on $($resource:ident)|+),*]) => {
        PrivateRow {
            key: PrivateApi::$key,
            authorises: &[$($((Operation::$operation, ResourceType::$resource)),+),*],
            handler: super::$($handler)::+,
        }
    };
}

/// The APIs of Weir's own on the listeners of brokers. They are never advertised.
static PRIVATE_TABLE: &[PrivateRow] = &[
    private_api!(Accounts, security::accounts::handle, [Describe on Cluster, Alter on Cluster]),
    private_api!(Autoscale, cluster::autoscale::handle, [Describe on Cluster]),
    private_api!(Balancer, cluster::balancer::describe, [Describe on Cluster]),
    private_api!(Unpin, cluster::balancer::unpin, [Alter on Cluster]),
    private_api!(BucketUsage, copies::bucket_usage::handle, [Describe on Cluster]),
    private_api!(Usage, cluster::usage::handle, [DescribeConfigs on Cluster]),
    private_api!(Groups, consumers::group_lags::handle, [Describe on Group, Describe on Topic]),
    private_api!(Rebalances, consumers::rebalances::handle, [Describe on Group, Describe on Topic]),
    private_api!(History, cluster::history::handle, [Describe on Cluster, Describe on Topic, Describe on Group]),
    private_api!(ActFor, security::act_for::handle, [ClusterAction on Cluster]),
    private_api!(Backup, copies::backup::handle, [ClusterAction on Cluster]),
    private_api!(ShareState, queues::share_state::handle, [ClusterAction on Cluster]),
    private_api!(Topics, topics::topic_figures::handle, [Describe on Topic | Cluster]),
    private_api!(Cost, cluster::cost::handle, [Describe on Cluster | Topic]),
    private_api!(Clients, cluster::clients::handle, [Describe on Cluster | Topic]),
    private_api!(
        Refusals,
        security::refusals::handle,
        [Describe on Cluster | Topic | Group | TransactionalId, Alter on Cluster]
    ),
    private_api!(LostRecords, copies::lost_records::handle, [Alter on Cluster, Delete on Topic]),
    private_api!(Search, records::search::handle, [Read on Topic]),
    private_api!(FindRegistry, cluster::find_registry::handle, []),
    private_api!(SignIn, security::sign_in::handle, [ClusterAction on Cluster, Alter on Cluster]),
    private_api!(
        Deliveries,
        copies::deliveries::handle,
        [Describe on Cluster | Topic, Alter on Cluster, Read on Topic]
    ),
    private_api!(Links, copies::links::handle, [DescribeConfigs on Cluster, Alter on Cluster]),
    private_api!(
        TopicRestore,
        copies::topic_restore::handle,
        [Alter on Cluster, Create on Cluster | Topic, Read on Topic, Describe on Topic | Group]
    ),
    private_api!(Backups, copies::backups::handle, [DescribeConfigs on Cluster, Alter on Cluster]),
    private_api!(RelayLoad, relay::receiving::load, [ClusterAction on Cluster]),
    private_api!(Forwarded, relay::receiving::forwarded, []),
    private_api!(RouteChange, relay::receiving::route_change, [ClusterAction on Cluster]),
    private_api!(LinkStep, copies::links::handle_step, [ClusterAction on Cluster]),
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
