//! Reads the batches of a queue's partition into memory, from the disk or from the bucket, and tells the core what they hold.

use std::ops::Range;

use bytes::Bytes;
use weir_client::timestamp;
use weir_coordinator::share::{Batch, Content, Facts, KeyHash};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::Offset;
use weir_protocol::records::{Aborts, BatchHeader, RecordBuffer, RecordView, RecordViews, batches};
use weir_storage::access::Access;
use weir_storage::log::{AbortedTxn, MAX_DECOMPRESSED_BYTES};

use super::Queue;
use super::settings::QueueSettings;
use crate::durability::tiering::{FromBucket, ReadRequest, WholeLog, WholeRead};
use crate::net::read_slice;
use crate::partition::{Isolation, PartitionError, Reader};

/// The size of a number tells its unit, here as a power of ten of milliseconds: seconds from 2001 on, milliseconds,
/// microseconds and nanoseconds. A smaller number was probably meant as a duration, and .NET's ticks lie in the gap.
const UNITS: [(Range<f64>, i32); 4] = [(1e9..1e11, 3), (1e11..1e15, 0), (1e15..1e17, -3), (1e18..9e18, -6)];

/// The outcome of a read.
pub(super) enum Found {
    /// Batches, of which the first is whole, and the aborted transactions among them.
    Batches(Bytes, Vec<AbortedTxn>),
    /// No records yet.
    Nothing,
    /// The records are on their way from the bucket.
    Later,
    /// The offset lies before the log, which starts here.
    Before(Offset),
}

impl Queue {
    /// The log of its partition.
    pub(super) fn whole_log(&self) -> WholeLog<'_> {
        WholeLog::new(&self.partition, self.parts.tiering.as_ref())
    }
}

/// Reads about `max_bytes` from `from` on, and at least one batch.
pub(super) async fn read(
    queue: &Queue,
    isolation: Isolation,
    from: Offset,
    max_bytes: u32,
) -> Result<Found, PartitionError> {
    let log = queue.whole_log();
    let reader = Reader::Consumer { isolation, takes_followers: false };
    let failed = |error: &dyn std::fmt::Display| PartitionError::new(ErrorCode::KafkaStorageError, error);
    let request = ReadRequest::new(from, queue.leader_epoch, reader, max_bytes);
    let mut found = log.read(ReadRequest { access: Access::CachedOnly, ..request });
    if found.as_ref().is_err_and(|failure| failure.is_cold) {
        found = WholeLog::load(&queue.partition, request).await.and_then(|()| log.read(request));
    }
    match found.map_err(|failure| failure.error) {
        Ok(WholeRead::Disk(read)) => {
            let Some(slice) = read.slice else { return Ok(Found::Nothing) };
            let bytes = read_slice(slice.into()).await.map_err(|error| failed(&error))?;
            Ok(Found::Batches(bytes, read.aborted_transactions))
        }
        Ok(WholeRead::Bucket(read, FromBucket::Batches(batches))) if !batches.is_empty() => {
            log.on_sent(&batches);
            Ok(Found::Batches(batches, read.aborted_transactions))
        }
        Ok(WholeRead::Bucket(_, FromBucket::Batches(_) | FromBucket::Later)) => Ok(Found::Later),
        Ok(WholeRead::Bucket(_, FromBucket::Unreadable(error))) => Err(error),
        Err(error) => match error.code {
            ErrorCode::OffsetOutOfRange => {
                let start = log.offsets()?.start;
                // A share consumer chooses no offsets, and Java's throws at this code.
                if from < start { Ok(Found::Before(start)) } else { Err(failed(&error.code)) }
            }
            ErrorCode::FencedLeaderEpoch | ErrorCode::UnknownLeaderEpoch => Err(ErrorCode::NotLeaderOrFollower.into()),
            _ => Err(error),
        },
    }
}

/// Turns batches into the core's view of them.
pub(super) struct Inspection<'a> {
    pub(super) settings: &'a QueueSettings,
    /// The core knows the keys and times of the records below this offset.
    pub(super) known_end: Offset,
    pub(super) wall_ms: i64,
}

impl Inspection<'_> {
    /// The whole batches of `bytes`, and the position at which each ends.
    pub(super) fn batches(&self, bytes: &[u8], aborted: &[AbortedTxn]) -> (Vec<Batch>, Vec<usize>) {
        let mut aborts = Aborts::new(aborted.iter().map(|it| (it.producer_id.get(), it.first_offset.get())).collect());
        let (mut buffer, mut position) = (RecordBuffer::default(), 0);
        let inspect = |(header, batch): (BatchHeader, &[u8])| {
            let content = if aborts.hides(&header, batch).unwrap_or(true) {
                Content::Listed(Vec::new())
            } else {
                // A batch that cannot be read is delivered as it is: clients reject it.
                self.list(&header, batch, &mut buffer).map_or(Content::Plain, Content::Listed)
            };
            position += batch.len();
            (Batch { offsets: Offset(header.base_offset)..Offset(header.next_offset()), content }, position)
        };
        batches(bytes).map_while(Result::ok).map(inspect).unzip()
    }

    /// The records of a batch; `None` if the core needs only its offsets.
    fn list(&self, header: &BatchHeader, batch: &[u8], buffer: &mut RecordBuffer) -> Option<Vec<Facts>> {
        let has_gaps = header.records_count <= header.last_offset_delta;
        let QueueSettings { orders_by_key, not_before_header, delay_ms, .. } = self.settings;
        let needs_facts = *orders_by_key || not_before_header.is_some() || *delay_ms > 0;
        if !(has_gaps || needs_facts && header.next_offset() > self.known_end.get()) {
            return None;
        }
        let facts = |record: RecordView<'_>| Facts {
            offset: Offset(record.offset(header)),
            key: record.key.filter(|_| self.settings.orders_by_key).map(KeyHash::of),
            not_before_ms: self.not_before_ms(header, &record),
        };
        let records = buffer.unpack(header, batch, MAX_DECOMPRESSED_BYTES).ok()?;
        RecordViews::new(header, records).map(|record| record.ok().map(facts)).collect()
    }

    /// The time in the record's header, or else the end of the group's delay.
    fn not_before_ms(&self, header: &BatchHeader, record: &RecordView<'_>) -> i64 {
        let QueueSettings { not_before_header, delay_ms, max_delay_ms, .. } = self.settings;
        let named = |name: &String| record.headers().filter(|(key, _)| *key == name.as_bytes()).last()?.1;
        let due_ms = match not_before_header.as_ref().and_then(named).map(parse_time_ms) {
            Some(Some(due_ms)) => due_ms,
            Some(None) => return Facts::UNREADABLE_TIME,
            None if *delay_ms == 0 => 0,
            // A producer's clock may be ahead.
            None => record.timestamp(header).min(self.wall_ms).saturating_add(*delay_ms),
        };
        due_ms.min(self.wall_ms.saturating_add(*max_delay_ms)).max(0)
    }
}

/// A decimal number of [`UNITS`] since 1970, or a date or a time of ISO 8601. Without an offset it is in UTC.
fn parse_time_ms(value: &[u8]) -> Option<i64> {
    let text = str::from_utf8(value).ok()?.trim();
    // Java's `ZonedDateTime` names its zone after the offset: `+01:00[Europe/Paris]`.
    let text = text.split_once('[').map_or(text, |(time, _)| time);
    match text.parse::<f64>() {
        Ok(0.0) => Some(0),
        Ok(number) => {
            let (_, power) = UNITS.into_iter().find(|(numbers, _)| numbers.contains(&number))?;
            let factor = f64::from(10_i32.pow(power.unsigned_abs()));
            Some((if power < 0 { number / factor } else { number * factor }) as i64)
        }
        Err(_) => timestamp::parse(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_a_number_or_a_date_and_anything_else_is_none() {
        let in_utc = ["1700000000250", " 1700000000250\n", "2023-11-14T22:13:20.25Z", "2023-11-14 22:13:20.250"];
        let in_zones =
            ["2023-11-14T22:13:20.250+00:00", "2023-11-15T03:43:20.25+05:30", "2023-11-14T14:13:20.25-08:00"];
        for text in in_utc.into_iter().chain(in_zones) {
            assert_eq!(parse_time_ms(text.as_bytes()), Some(1_700_000_000_250), "{text}");
        }
        let short = ["2027-01-05T08:00Z", "2027-01-05T08:00", "2027-01-05T09:00:00+0100", "2027-01-05T09:00:00+01"];
        for text in short.into_iter().chain([
            "2027-01-05T09:00+01:00[Europe/Paris]",
            "1799136000000.5",
            "1.799136E12",
            "1799136000",
            "1799136000000123",
            "1799136000000123456",
            "2027-01-05T08:00:00,000123456+00:00",
        ]) {
            assert_eq!(parse_time_ms(text.as_bytes()), Some(1_799_136_000_000), "{text}");
        }
        assert_eq!(parse_time_ms(b"639347328000000000"), None, "ticks of .NET");
        for bad in [&b""[..], b"soon", b"\xff\xfe", b"99999999999999999999", b"NaN", b"2023-11-31", b"600", b"-1"] {
            assert_eq!(parse_time_ms(bad), None);
        }
    }
}
