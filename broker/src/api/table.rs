//! The APIs of clients and brokers, one row each. The crate `weir_node` has the rows of the administrative APIs, and passes
//! them in.
//!
//! An API is added with a file of its own and a row. The row names the listeners that offer it, its handler, and
//! the operations that the handler authorises, which are those of Kafka's `KafkaApis` and `ControllerApis`. A handler
//! does not compile in the row of another request. The versions are those of [`weir_protocol::api`].

use weir_private::numbers::PrivateApi;
use weir_protocol::api::{self, ApiKey, ApiVersions};
use weir_protocol::messages::{FetchRequest, ProduceRequest, RequestKind};

use super::call::Call;
use super::private_call::PrivateCall;
use super::relay::queries::at_leaders;
use super::{records, relay};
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
#[derive(Debug)]
pub struct Api {
    pub key: ApiKey,
    /// The operations that the handler authorises, each with the types of its resources.
    pub authorises: &'static [(Operation, &'static [ResourceType])],
    pub handler: ApiHandler,
}

/// Answers the requests of one API. The frame is for Produce, which writes into the batches that lie in it.
#[derive(Clone, Copy, Debug)]
pub enum ApiHandler {
    /// Needs a broker; offered on the listeners of brokers alone.
    Broker(fn(Call, RequestKind, Frame) -> Dispatch),
    /// Needs no broker; offered on controller listeners too.
    AnyNode(fn(Call<Administration>, RequestKind, Frame) -> Dispatch),
}

/// A row: key, kind of node that answers, handler, and what the handler authorises. A `Leader` is a broker, to which a
/// stand-in forwards the request.
///
/// The handler's path begins in the parent of the calling module, which imports the names that a row is made of.
#[macro_export]
macro_rules! api_row {
    ($key:ident, Leader, $($handler:ident)::+, $authorises:tt) => {
        $crate::api_row!($key, Broker, |call, request, _frame| at_leaders(call, request, super::$($handler)::+), $authorises)
    };
    ($key:ident, $node:ident, $($handler:ident)::+, $authorises:tt) => {
        $crate::api_row!($key, $node, |call, request, _frame| super::$($handler)::+(call, request), $authorises)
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

/// By key.
static TABLE: &[Api] = &[
    api_row!(Produce, Broker, |call, request, frame| records::produce::early::with_metadata(call, request, frame, produce),
        [Write on TransactionalId | Topic]),
    api_row!(Fetch, Broker, |call, request, _frame| fetch(call, request), [ClusterAction on Cluster, Read on Topic]),
    api_row!(ListOffsets, Leader, records::list_offsets::handle, [Describe on Topic]),
    api_row!(Metadata, Broker, topics::metadata::handle, [Describe on Topic | Cluster, Create on Cluster | Topic]),
    api_row!(OffsetCommit, Broker, consumers::offset_commit::handle, [Read on Group | Topic]),
    api_row!(OffsetFetch, Broker, consumers::offset_fetch::handle, [Describe on Group | Topic]),
    api_row!(FindCoordinator, Broker, consumers::find_coordinator::handle, [Describe on Group | TransactionalId]),
    api_row!(JoinGroup, Broker, consumers::groups::join_group, [Read on Group]),
    api_row!(Heartbeat, Broker, consumers::groups::heartbeat, [Read on Group]),
    api_row!(LeaveGroup, Broker, consumers::groups::leave_group, [Read on Group]),
    api_row!(SyncGroup, Broker, consumers::groups::sync_group, [Read on Group]),
    api_row!(DescribeGroups, Broker, consumers::groups::describe_groups, [Describe on Group]),
    api_row!(ListGroups, Broker, consumers::groups::list_groups, [Describe on Cluster | Group]),
    api_row!(SaslHandshake, AnyNode, security::sasl::handshake, []),
    api_row!(ApiVersions, AnyNode, cluster::api_versions::handle, []),
    api_row!(DeleteRecords, Leader, records::delete_records::handle, [Delete on Topic]),
    api_row!(InitProducerId, Broker, producers::init_producer_id::handle,
        [Write on TransactionalId | Topic, IdempotentWrite on Cluster]),
    api_row!(OffsetForLeaderEpoch, Leader, records::offset_for_leader_epoch::handle,
        [ClusterAction on Cluster, Describe on Topic]),
    api_row!(AddPartitionsToTxn, Broker, producers::transactions::add_partitions,
        [Write on TransactionalId | Topic, ClusterAction on Cluster]),
    api_row!(AddOffsetsToTxn, Broker, producers::transactions::add_offsets, [Write on TransactionalId, Read on Group]),
    api_row!(EndTxn, Broker, producers::transactions::end, [Write on TransactionalId]),
    api_row!(WriteTxnMarkers, Leader, producers::write_txn_markers::handle,
        [Alter on Cluster, ClusterAction on Cluster]),
    api_row!(TxnOffsetCommit, Broker, producers::txn_offset_commit::handle,
        [Write on TransactionalId, Read on Group | Topic]),
    api_row!(SaslAuthenticate, AnyNode, security::sasl::authenticate, []),
    api_row!(DeleteGroups, Broker, consumers::groups::delete_groups, [Delete on Group]),
    api_row!(OffsetDelete, Broker, consumers::offset_delete::handle, [Delete on Group, Read on Topic]),
    api_row!(DescribeProducers, Leader, producers::describe_producers::handle, [Read on Topic]),
    api_row!(DescribeTransactions, Broker, producers::describe_transactions::describe,
        [Describe on TransactionalId | Topic]),
    api_row!(ListTransactions, Broker, producers::describe_transactions::list, [Describe on TransactionalId]),
    api_row!(ConsumerGroupHeartbeat, Broker, consumers::consumer_groups::heartbeat, [Read on Group, Describe on Topic]),
    api_row!(ConsumerGroupDescribe, Broker, consumers::consumer_groups::describe, [Describe on Group | Topic]),
    api_row!(GetTelemetrySubscriptions, Broker, cluster::telemetry::subscriptions, []),
    api_row!(PushTelemetry, Broker, cluster::telemetry::push, []),
    api_row!(DescribeTopicPartitions, Broker, topics::describe_topic_partitions::handle, [Describe on Topic]),
    api_row!(ShareGroupHeartbeat, Broker, queues::share_groups::heartbeat, [Read on Group, Describe on Topic]),
    api_row!(ShareGroupDescribe, Broker, queues::share_groups::describe, [Describe on Group | Topic]),
    api_row!(ShareFetch, Broker, queues::share_fetch::handle, [Read on Group | Topic]),
    api_row!(ShareAcknowledge, Broker, queues::share_acknowledge::handle, [Read on Group | Topic]),
    api_row!(StreamsGroupHeartbeat, Broker, consumers::streams_groups::heartbeat,
        [Read on Group, Describe on Topic, Create on Cluster | Topic]),
    api_row!(StreamsGroupDescribe, Broker, consumers::streams_groups::describe, [Describe on Group | Topic]),
    api_row!(DescribeShareGroupOffsets, Broker, queues::describe_share_offsets::handle,
        [Describe on Group | Topic, ClusterAction on Cluster]),
    api_row!(AlterShareGroupOffsets, Broker, queues::share_offsets::alter, [Read on Group | Topic, ClusterAction on Cluster]),
    api_row!(DeleteShareGroupOffsets, Broker, queues::share_offsets::delete, [Delete on Group, Read on Topic]),
    api_row!(StreamsGroupTopologyDescriptionUpdate, Broker, consumers::streams_groups::update_description, [Read on Group]),
];

fn produce(call: Call, request: ProduceRequest, frame: Frame) -> Dispatch {
    match call.node.relay.get() {
        None => records::produce::handle(call, request, frame),
        Some(running) => relay::produce::handle(running.clone(), call, request, frame),
    }
}

fn fetch(call: Call, request: FetchRequest) -> Dispatch {
    match call.node.relay.get() {
        None => records::fetch::handle(call, request),
        Some(_) => relay::fetch::handle(call, request),
    }
}

/// A row for an API of Weir's own.
pub struct PrivateRow {
    /// The API.
    pub key: PrivateApi,
    /// The operations that the handler authorises, each with the type of its resource.
    pub authorises: &'static [(Operation, ResourceType)],
    /// Answers its requests.
    pub handler: Box<dyn Fn(PrivateCall) -> Dispatch + Send + Sync>,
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

/// A private row: key, handler, and what the handler authorises. A handler with a part in parentheses gets a clone of that
/// part with each call.
#[macro_export]
macro_rules! private_row {
    ($key:ident, $($handler:ident)::+, $authorises:tt) => {
        $crate::private_row!(@row $key, super::$($handler)::+, $authorises)
    };
    ($key:ident, $($handler:ident)::+($part:ident), $authorises:tt) => {{
        let part = $part.clone();
        $crate::private_row!(@row $key, move |call| super::$($handler)::+(call, part.clone()), $authorises)
    }};
    (@row $key:ident, $handler:expr, [$($operation:ident on $($resource:ident)|+),*]) => {
        PrivateRow {
            key: PrivateApi::$key,
            authorises: &[$($((Operation::$operation, ResourceType::$resource)),+),*],
            handler: Box::new($handler),
        }
    };
}

/// The APIs of Weir's own on the listeners of brokers. They are never advertised.
pub(super) fn private_table() -> Vec<PrivateRow> {
    vec![
        private_row!(ActFor, security::act_for::handle, [ClusterAction on Cluster]),
        private_row!(ShareState, queues::share_state::handle, [ClusterAction on Cluster]),
        private_row!(Search, records::search::handle, [Read on Topic]),
        private_row!(RelayLoad, relay::receiving::load, [ClusterAction on Cluster]),
        private_row!(Forwarded, relay::receiving::forwarded, []),
        private_row!(RouteChange, relay::receiving::route_change, [ClusterAction on Cluster]),
    ]
}

/// Closes the connection of a request that the codec crate has decoded as another API's.
pub fn misdecoded(key: ApiKey) -> Dispatch {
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
    pub fn authorised(&self) -> impl Iterator<Item = (Operation, ResourceType)> {
        self.authorises.iter().flat_map(|&(operation, resources)| resources.iter().map(move |&it| (operation, it)))
    }
}

/// The rows of this crate, and then the `administrative` ones.
pub fn rows(administrative: &'static [Api]) -> impl Iterator<Item = &'static Api> {
    TABLE.iter().chain(administrative)
}

/// The row of `key`.
pub(super) fn find(administrative: &'static [Api], key: ApiKey) -> Option<&'static Api> {
    rows(administrative).find(|api| api.key == key)
}

/// The versions to advertise on this kind of listener, by key.
pub fn advertised(administrative: &'static [Api], on: ListenerKind) -> Vec<ApiVersions> {
    let offered = rows(administrative).filter(|api| api.is_offered(on));
    let mut versions: Vec<_> = offered.map(|api| api::versions(api.key)).collect();
    versions.sort_by_key(|api| api.key as i16);
    versions
}
