//! Weir's own APIs about copies of records outside the cluster: the bucket, backups, links and deliveries.

pub(super) mod backup;
pub(super) mod backups;
pub(super) mod bucket_usage;
pub(super) mod deliveries;
pub(super) mod links;
pub(super) mod lost_records;
pub(super) mod origins;
pub(super) mod topic_restore;
