//! Fetch on a broker whose relay runs. It is that of [`crate::api::records::fetch`], with another read of each partition.

use std::sync::Arc;

use weir_private::numbers::RELAY_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, Offset};
use weir_protocol::messages::FetchRequest;

use crate::api::call::Call;
use crate::api::records::fetch::read_partitions::{
    NoResult, PartitionRead, PartitionResult, Reference, failed, read_partition,
};
use crate::api::records::fetch::{FIRST_VERSION_WITH_RACK, FetchParams, Requester, serve};
use crate::durability::tiering::ReadRequest;
use crate::metering::zones::ClientZone;
use crate::net::Dispatch;
use crate::partition::{Partition, Reader};
use crate::relay::Hop;
use crate::relay::decide::{Direct, Plan, Wanted};
use crate::relay::pieces::{self, Piece};

#[inline(never)]
pub(in crate::api) fn handle(call: Call, request: FetchRequest) -> Dispatch {
    let mut params = FetchParams::new(&call, &request);
    if let Reader::Consumer { takes_followers, .. } = &mut params.reader {
        // Metadata may have sent the consumer to a stand-in.
        *takes_followers = *takes_followers || matches!(call.client_zone(&call.image()), ClientZone::Known(_));
        params.read_partition = read_for_consumer;
    } else if let Some(can_download) = request.unknown_tagged_fields.get(&RELAY_TAG) {
        params.read_partition = match can_download[..] {
            [1] => |read, partition| read_for_follower(read, partition, true),
            _ => |read, partition| read_for_follower(read, partition, false),
        };
    }
    serve(call, request, params)
}

/// The read for a follower in the relay's lane. The log is read as usual, with all checks, but only as far as its records go
/// directly.
fn read_for_follower(
    read: &PartitionRead<'_>,
    partition: Arc<Partition>,
    can_download: bool,
) -> Result<PartitionResult, NoResult> {
    let PartitionRead { call, image, params, request, is_first, .. } = *read;
    let relay = call.node.relay.get().filter(|_| partition.is_relayed());
    let (Some(relay), &Requester::Follower { broker, .. }) = (relay, &params.requester) else {
        return read_partition(read, partition);
    };
    if let Some(diverging) = read.note_progress(&partition)? {
        return Ok(diverging);
    }
    if is_first {
        partition.on_delayed_fetch(broker);
    }
    let wanted = Wanted { from: request.from, max_bytes: request.max_bytes as usize, min_one: request.min_one };
    let plan = if can_download {
        relay.plan(&partition, image, (broker, request.believed), wanted)
    } else {
        Plan::Direct { until: None, reason: Direct::Failed }
    };
    let (upper, direct) = match plan {
        Plan::Direct { until, reason } => (until.unwrap_or(request.upper), Some(reason)),
        Plan::Wait | Plan::Pieces(_) => (request.from, None),
    };
    let result = match (read.read_log(partition, ReadRequest { upper, ..request })?, plan) {
        (PartitionResult::Read(partition, read), Plan::Pieces(pieces)) => {
            let records_bytes = pieces.iter().map(Piece::size_bytes).sum();
            let reference = Reference { tag: RELAY_TAG, message: pieces::encode(&pieces), records_bytes };
            PartitionResult::ByReference(partition, read, reference)
        }
        (result, _) => result,
    };
    if result.records_bytes() > 0 {
        relay.count(Hop::Follower, direct, result.records_bytes());
    }
    Ok(result)
}

/// The read for a consumer, which may take this broker for the leader because it stands in, or did so.
fn read_for_consumer(read: &PartitionRead<'_>, partition: Arc<Partition>) -> Result<PartitionResult, NoResult> {
    let PartitionRead { call, image, params, wanted, request, .. } = *read;
    if let Requester::Consumer { rack } = &params.requester
        && let Some(leader) = call.stood_in_for(image, &partition, rack, wanted.fetch_offset)
    {
        return as_leader_says(call, leader, &partition, wanted.fetch_offset);
    }
    if let Some(elsewhere) = read.closer_replica(&partition)? {
        return Ok(elsewhere);
    }
    let Some(leader) = call.stands_in_for(image, &partition.topic().name, partition.index()) else {
        return read.read_log(partition, request);
    };
    match read.read_log(partition.clone(), request) {
        Err(NoResult::Failed(failure)) if failure.error.code == ErrorCode::OffsetOutOfRange => {
            as_leader_says(call, leader, &partition, wanted.fetch_offset)
        }
        outcome => outcome,
    }
}

/// The answer of a former stand-in, or of one that lacks the offset. If the leader has the offset, the consumer is sent
/// there (KIP-392). That also moves a librdkafka that no Metadata answer moves any more.
#[cold]
fn as_leader_says(
    call: &Call,
    leader: BrokerId,
    partition: &Partition,
    offset: Offset,
) -> Result<PartitionResult, NoResult> {
    match call.ask_leader(leader, partition, offset) {
        Some(answer) if answer.error_code == ErrorCode::OffsetOutOfRange.code() => {
            Err(failed(ErrorCode::OffsetOutOfRange).into())
        }
        Some(answer) if answer.error_code == 0 && call.version() >= FIRST_VERSION_WITH_RACK => {
            Ok(PartitionResult::Elsewhere {
                replica: leader,
                high_watermark: Offset(answer.high_watermark),
                last_stable_offset: Offset(answer.last_stable_offset),
                log_start_offset: Offset(answer.log_start_offset),
            })
        }
        _ => Err(failed(ErrorCode::NotLeaderOrFollower).into()),
    }
}
