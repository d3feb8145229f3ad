//! The APIs that write, read and delete the records of partitions.

mod by_partition;
pub(super) mod delete_records;
pub(super) mod fetch;
pub(super) mod list_offsets;
pub(super) mod offset_for_leader_epoch;
pub(super) mod produce;
pub(super) mod produce_in_transaction;
mod produced_batch;
pub(super) mod search;
