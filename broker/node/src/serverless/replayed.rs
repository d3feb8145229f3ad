//! The cluster that `weir cluster autoscale simulate` and the benchmark replay a load on.

use weir_broker::durability::tiering::OBJECT_BYTES;
use weir_config::{Settings, key};
use weir_controller::autoscale::ReplayedCluster;

/// The shape of a replayed cluster, as far as no setting gives it.
#[derive(Clone, Copy, Debug)]
pub struct Shape {
    /// The partitions that share the load.
    pub partitions: usize,
    /// The replicas of each.
    pub replication_factor: usize,
    /// Seconds from a decision until a new broker serves.
    pub delay_s: u64,
    /// The age up to which records are kept, in seconds; `None` if they are in a bucket.
    pub retention_s: Option<u64>,
}

impl Shape {
    /// The cluster of this shape with these settings.
    pub fn with(self, settings: &Settings) -> ReplayedCluster {
        let Self { partitions, replication_factor, delay_s, retention_s } = self;
        let amount = |key| u64::try_from(settings.number(key)).unwrap_or(u64::MAX);
        // Leaders upload twice in an interval.
        let upload_s = amount(key!("bucket.upload.interval.ms")).div_ceil(2_000);
        ReplayedCluster {
            partitions,
            replication_factor,
            delay_s,
            in_limit: amount(key!("serverless.limit.cluster.bytes.in")),
            out_limit: amount(key!("serverless.limit.cluster.bytes.out")),
            move_bytes_per_s: amount(key!("serverless.move.bytes.per.second")),
            copied_s: retention_s.unwrap_or(upload_s),
            pending_bytes: if retention_s.is_some() { u64::MAX } else { OBJECT_BYTES.into() },
        }
    }
}
