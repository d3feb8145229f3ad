//! One file for each API, which decodes, acts and replies.
//!
//! [`Apis`] is the network's handler. Administration APIs need no broker (`Call<Administration>`), and are answered on
//! controller listeners too. A request's ordered stage runs in `Handler::dispatch`. A request that has to wait (a fetch
//! for records, a change for its commit) continues as a future, and the network keeps the answers in order.
//!
//! `table` has a row for each API. One without a row is not advertised, and a request for it closes the connection, as
//! in Kafka. A handler asks [`Call`] whether the client may do what it asks for, at the point where Kafka asks.
//!
//! # Invariants
//!
//! - A handler compiles only in its own request's row of `table`. It authorises only the operations that the row lists,
//!   and a denial reveals neither topic nor group.
//! - Clients never write to an internal topic.

mod accounts;
mod acls;
mod act_for;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod api_versions;
#[cfg(test)]
mod authorisation_tests;
mod autoscale;
mod backup;
mod backups;
mod bucket_usage;
mod call;
mod client_quotas;
mod clients;
mod connection_state;
mod consumer_groups;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_records;
mod delete_topics;
mod deliveries;
mod describe_cluster;
mod describe_configs;
mod describe_log_dirs;
mod describe_producers;
mod describe_quorum;
mod describe_share_offsets;
mod describe_topic_partitions;
mod describe_transactions;
mod dispatch;
mod elect_leaders;
mod fetch;
mod find_coordinator;
mod group_lags;
mod groups;
mod history;
mod init_producer_id;
mod leaders;
mod limiting;
mod links;
mod list_config_resources;
mod list_offsets;
mod list_partition_reassignments;
mod log_cleaning;
mod lost_records;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod operations;
mod private_call;
mod produce;
mod produce_in_transaction;
mod produced_batch;
mod raft_voters;
mod rebalances;
mod refusals;
mod sasl;
mod scram_credentials;
mod search;
mod share_acknowledge;
mod share_call;
mod share_fetch;
mod share_groups;
mod share_offsets;
mod share_state;
mod sign_in;
mod streams_groups;
mod table;
mod telemetry;
mod throttling;
mod topic_figures;
mod topic_restore;
mod topics;
mod transactions;
mod txn_offset_commit;
mod unregister_broker;
mod unregister_controller;
mod update_features;
mod usage;
mod wire;
mod write_txn_markers;

pub use call::Call;
pub use connection_state::{ClientSoftware, ConnectionState};
pub use dispatch::Apis;
pub(crate) use dispatch::ControllerApis;
pub use table::ListenerKind;
