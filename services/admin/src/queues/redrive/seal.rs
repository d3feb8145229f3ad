//! Fences the producer of a shipment in its targets, and finds out which of its records they have.
//!
//! A leader counts the records by the producer's last sequence. It lacks that after `producer.id.expiration.ms`, and for
//! batches that a link has copied. The log is searched then. A record counts as unwritten only if its producer is fenced, and
//! the search has seen every offset at which it could be.

use std::slice;
use std::time::Duration;

use bytes::Bytes;
use weir_client::{Admin, Client, ClientError, FetchBounds, FetchPosition, Isolation};
use weir_private::numbers::SEAL_TAG;
use weir_private::settlement::{Parcel, Shipment};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use weir_protocol::messages::{ApiKey, StrBytes, TopicName, WriteTxnMarkersRequest};
use weir_protocol::records::{NO_PRODUCER_EPOCH, batches};

use crate::failure::Failed;
use crate::queues::dead_letters::{self, LetterError};
use crate::queues::doubt::Cause;
use crate::queues::settlement::at_leader;
use crate::topics::lookup;

/// The limits of a search. A parcel's records follow its `from` closely.
const MAX_FETCHES: usize = 256;
const FETCH_BYTES: i32 = 1 << 20;
const FETCH_WAIT: Duration = Duration::from_millis(500);

/// The fate of a shipment's letters, by their offsets. The records of all others are not written, and never will be.
#[derive(Default)]
pub(super) struct Fates {
    pub(super) written: Vec<i64>,
    pub(super) in_doubt: Vec<i64>,
    /// The cause of the first doubt.
    pub(super) cause: Option<Cause>,
}

/// Seals each target of the shipment.
pub(super) async fn fates(admin: &Admin, shipment: &Shipment) -> Result<Fates, LetterError> {
    let client = admin.client();
    let mut fates = Fates::default();
    for parcel in &shipment.parcels {
        let target = &parcel.target;
        let topic = lookup::find(admin, &target.topic).await.map_err(|error| failed(target, error))?;
        if !topic.is_some_and(|topic| topic.partitions.contains_key(&target.partition)) {
            continue;
        }
        let sealed = at_leader(client, target, |leader| seal(client, leader, target, shipment.id)).await;
        let (count, cause) = match sealed.map_err(|error| failed(target, error))? {
            Some(count @ 1..) => (count, None),
            sealed => search(admin, shipment.id, parcel, sealed.is_some()).await?,
        };
        let (written, rest) = parcel.letters.split_at(count.min(parcel.letters.len()));
        fates.written.extend(written);
        if let Some(cause) = cause.filter(|_| !rest.is_empty()) {
            fates.in_doubt.extend(rest);
            fates.cause.get_or_insert(cause);
        }
    }
    fates.in_doubt.sort_unstable();
    Ok(fates)
}

/// Returns the number of the producer's records that the leader knows of. `None` if the answer confirms no seal.
async fn seal(
    client: &Client,
    leader: BrokerId,
    target: &TopicPartition,
    id: i64,
) -> Result<Option<usize>, ClientError> {
    let topic = WritableTxnMarkerTopic::default()
        .with_name(TopicName(StrBytes::from_string(target.topic.to_string())))
        .with_partition_indexes(vec![target.partition.get()]);
    // A broker that ignores the tag refuses this epoch, and changes nothing.
    let marker = WritableTxnMarker::default().with_producer_id(id.into()).with_producer_epoch(NO_PRODUCER_EPOCH);
    let request = WriteTxnMarkersRequest::default()
        .with_markers(vec![marker.with_topics(vec![topic])])
        .with_unknown_tagged_field(SEAL_TAG, Bytes::new());
    let response = client.ask_broker(leader, &request).await?;
    let Some(&count) = response.unknown_tagged_fields.get(&SEAL_TAG).and_then(|field| field.first_chunk()) else {
        return Ok(None);
    };
    let code = response
        .markers
        .iter()
        .flat_map(|it| &it.topics)
        .flat_map(|it| &it.partitions)
        .next()
        .map_or(0, |it| it.error_code);
    check(client, leader, ApiKey::WriteTxnMarkers, target, code).await?;
    Ok(Some(u16::from_be_bytes(count).into()))
}

/// Counts a parcel's records by the headers of batches. Also returns the reason why there may be more, if any.
async fn search(
    admin: &Admin,
    id: i64,
    parcel: &Parcel,
    is_sealed: bool,
) -> Result<(usize, Option<Cause>), LetterError> {
    let client = admin.client();
    let target = &parcel.target;
    let mut kept = dead_letters::kept(admin, slice::from_ref(target), Isolation::ReadUncommitted).await?;
    let kept = kept.remove(target).unwrap_or_default();
    let mut offset = parcel.from.max(kept.start);
    // The last offset has the seal, or follows it.
    let end = kept.end - i64::from(is_sealed);
    let mut has_gap = !(kept.start..=end).contains(&parcel.from);
    let mut count = 0;
    for _ in 0..MAX_FETCHES {
        if offset >= end || count >= parcel.letters.len() {
            break;
        }
        let bytes = match at_leader(client, target, |leader| fetch(client, leader, target, offset)).await {
            Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
                return Ok((count, Some(Cause::Unreadable(target.clone()))));
            }
            fetched => fetched.map_err(|error| failed(target, error))?,
        };
        for (header, _) in batches(&bytes).map_while(Result::ok) {
            has_gap |= header.base_offset > offset;
            offset = header.next_offset();
            if header.producer_id == id && !header.is_control() {
                // Its sequence also counts the records in earlier gaps.
                has_gap = false;
                count = usize::try_from(header.base_sequence.saturating_add(header.last_offset_delta))
                    .map_or(0, |last| last + 1);
            }
        }
    }
    let cause = if !is_sealed {
        Some(Cause::Unfenced)
    } else if has_gap {
        Some(Cause::Removed(target.clone()))
    } else {
        (offset < end).then(|| Cause::TooLong(target.clone()))
    };
    Ok((count, cause))
}

async fn fetch(client: &Client, leader: BrokerId, target: &TopicPartition, offset: i64) -> Result<Bytes, ClientError> {
    let topic_id = client.metadata().topics.get(&target.topic).and_then(|topic| topic.id).unwrap_or_default();
    let position = FetchPosition { partition: target.partition.get(), leader_epoch: -1, offset, last_epoch: None };
    let bounds = FetchBounds::of_partition(Isolation::ReadUncommitted, FETCH_WAIT, FETCH_BYTES);
    let mut fetched = client.fetch_batches(leader, topic_id, &[position], bounds).await?;
    let data = fetched.partitions.pop();
    check(client, leader, ApiKey::Fetch, target, data.as_ref().map_or(fetched.error_code, |it| it.error_code)).await?;
    Ok(data.and_then(|it| it.records).unwrap_or_default())
}

async fn check(
    client: &Client,
    leader: BrokerId,
    api: ApiKey,
    target: &TopicPartition,
    code: i16,
) -> Result<(), ClientError> {
    let code = ErrorCode::from_code(code);
    if code.is_none() {
        return Ok(());
    }
    let address = client.connection(leader).await?.address().clone();
    Err(ClientError::Refused { address, api, subject: target.to_string(), code, message: None })
}

fn failed(target: &TopicPartition, error: ClientError) -> Failed {
    Failed::new(format!("find out what an interrupted redrive or retry has written to {target}"), error)
}
