//! Tests of real nodes and clusters, in one executable, because each executable is compiled and linked anew.

mod bad_surroundings;
mod cluster_admin;
mod cluster_tls;
mod committed_offsets;
mod compaction;
mod controller_nodes;
mod delete_records;
mod fetch_min_bytes;
mod foreign_directories;
mod frozen_disk;
mod full_data_disk;
mod full_disk;
mod internal_topics;
mod large_batches;
mod limits;
mod log_dirs;
mod logins;
mod metadata_quorum;
mod metrics;
mod moves;
mod produce_refusals;
mod provisioners;
mod slow_peers;
mod start_errors;
mod tls;
mod transactions;
