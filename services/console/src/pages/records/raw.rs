//! A key or a value as a file. It comes by a Fetch: in the JSON of a search, a large one would take thrice its memory.

use weir_admin::records::payload::Part;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::{RecordError, RecordViews, batch, batches};
use weir_services::pool::Purpose;
use weir_services::rest;
use weir_services::threads::compute;
use weir_services::web::{self, Response};

use super::export::attachment;
use super::reading::Address;
use crate::problem::Problem;
use crate::visit::Visit;

/// The most bytes that the record's batch may decompress to.
const MAX_BATCH_BYTES: usize = 64 << 20;

pub(super) async fn download(visit: &Visit, address: Address<'_>, part: Part) -> Result<Response, Problem> {
    let Address { topic, partition, offset } = address;
    // The size comes first, so that the record is charged before it arrives.
    let found = address.read(visit, 0).await?;
    if part.of(&found.record).is_none() {
        return Err(Problem::not_found(format_args!("The {part} of this record is null.")));
    }
    let _charge = visit.memory.charge(found.key_bytes + found.value_bytes)?;
    let lease = visit.node.pool.lease(&*visit.caller, Purpose::Read).await?;
    let fetched = rest::batch_at(lease.client(), &TopicPartition::new(topic, partition), offset, &visit.memory).await?;
    let unreadable = |cause| Problem::coded(None, format_args!("The record cannot be read: {cause}."));
    let bytes = compute(move || extract(&fetched, offset, part)).await.map_err(unreadable)?;
    let bytes = bytes.ok_or_else(|| Problem::coded(None, "A quota or the bucket delays the record: try again."))?;
    let response = web::whole("application/octet-stream", visit.memory.hold(bytes)?);
    Ok(attachment(response, &format!("{topic}-{partition}-{offset}-{part}.bin")))
}

fn extract(fetched: &[u8], offset: i64, part: Part) -> Result<Option<Vec<u8>>, RecordError> {
    let Some((header, whole)) = batches(fetched).next().transpose()? else { return Ok(None) };
    batch::verify_crc(whole)?;
    let records = batch::decompressed_records(&header, whole, MAX_BATCH_BYTES)?;
    let record = RecordViews::new(&header, &records).map_while(Result::ok).find(|it| it.offset(&header) == offset);
    Ok(record.and_then(|it| if part == Part::Key { it.key } else { it.value }).map(<[u8]>::to_vec))
}
