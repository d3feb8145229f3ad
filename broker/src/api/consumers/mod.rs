//! The APIs of consumer groups and streams groups, and of their committed offsets.

pub(super) mod consumer_groups;
pub(super) mod find_coordinator;
mod former_offsets;
pub(super) mod groups;
pub(super) mod offset_commit;
pub(super) mod offset_delete;
pub(super) mod offset_fetch;
pub(super) mod streams_groups;
