//! The APIs about the cluster as a whole: its nodes, quorum, features, load and clients.

pub(super) mod autoscale;
pub(super) mod balancer;
pub(super) mod clients;
pub(super) mod cost;
pub(super) mod describe_cluster;
pub(super) mod describe_quorum;
pub(super) mod find_registry;
pub(super) mod history;
pub(super) mod raft_voters;
pub(super) mod unregister_broker;
pub(super) mod unregister_controller;
pub(super) mod update_features;
pub(super) mod usage;
