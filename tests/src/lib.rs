//! Tests that cross crates: real clients, clusters, faults, benchmarks.
//!
//! Owns the harness that starts brokers as processes (`weir` itself and Apache Kafka as the reference), the comparison
//! of a client's outcomes at both, and certificates for tests. It never links the broker: the tests run its binary.

pub mod apache_kafka;
pub mod authority;
pub mod bad_batches;
pub mod bucket;
pub mod certificates;
pub mod cleaned;
pub mod clients;
pub mod cluster;
pub mod disk;
pub mod gaps;
pub mod group_load;
pub mod handles;
pub mod hold_points;
pub mod keyed_load;
pub mod ledger;
pub mod load;
pub mod member;
pub mod network;
pub mod paths;
pub mod ports;
mod power;
pub mod process;
pub mod queue_load;
pub mod readiness;
pub mod registrations;
pub mod relay;
pub mod scaling;
pub mod seed;
pub mod services;
pub mod tls_client;
pub mod tls_traffic;
pub mod transactional;
pub mod transactions;
pub mod usage;
pub mod verdict;
pub mod verifiable;
pub mod verified_load;
pub mod web;
pub mod weir;
pub mod wire;
