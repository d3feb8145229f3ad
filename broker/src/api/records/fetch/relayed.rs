//! The read of a partition for a follower in the relay's lane.

use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;

use super::read_partitions::{NoResult, PartitionResult};
use crate::durability::tiering::ReadRequest;
use crate::partition::Partition;
use crate::relay::decide::{Direct, Plan, Wanted};
use crate::relay::{Hop, Relay};

/// Asks the relay, and has `read_log` make the usual read with its checks, of those records alone that go directly.
#[inline(never)]
pub(super) fn read(
    relay: &Arc<Relay>,
    partition: &Partition,
    image: &MetadataImage,
    (follower, can_download): (BrokerId, bool),
    request: ReadRequest,
    read_log: impl FnOnce(ReadRequest) -> Result<PartitionResult, NoResult>,
) -> Result<PartitionResult, NoResult> {
    let wanted = Wanted { from: request.from, max_bytes: request.max_bytes as usize, min_one: request.min_one };
    let plan = if can_download {
        relay.plan(partition, image, (follower, request.believed), wanted)
    } else {
        Plan::Direct { until: None, reason: Direct::Failed }
    };
    let (upper, direct) = match plan {
        Plan::Direct { until, reason } => (until.unwrap_or(request.upper), Some(reason)),
        Plan::Wait | Plan::Pieces(_) => (request.from, None),
    };
    let result = match (read_log(ReadRequest { upper, ..request })?, plan) {
        (PartitionResult::Read(partition, read), Plan::Pieces(pieces)) => {
            PartitionResult::Relayed(partition, read, pieces)
        }
        (result, _) => result,
    };
    if result.records_bytes() > 0 {
        relay.count(Hop::Follower, direct, result.records_bytes());
    }
    Ok(result)
}
