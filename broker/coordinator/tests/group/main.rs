//! The group coordinator: one module per transition of the pure core, with virtual time; then the shell, and a model
//! against which random operations are checked.

mod cluster;
mod commit_offsets;
mod compacted;
mod consumer;
mod cut_off;
mod delete;
mod describe_and_list;
mod expiry;
mod fake_broker;
mod fetch_offsets;
mod foreign_records;
mod golden;
mod harness;
mod heartbeat;
mod join;
mod leave;
mod loading;
mod model;
mod rebalance;
mod refusals;
mod reloading;
mod share;
mod shell;
mod static_members;
mod streams;
mod sync;
mod timeline;
