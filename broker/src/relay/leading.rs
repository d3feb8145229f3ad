//! The leader's side of the relay: the shell around [`Ledger`].
//!
//! The fetches of followers deposit the batches, so a plain append does nothing for the relay. A fetch that must wait
//! needs no wake-up: it reads every few milliseconds while its partition has uncommitted records.

use std::ops::Range;
use std::sync::Arc;

use ahash::AHashMap;
use bytes::Bytes;
use parking_lot::Mutex;
use weir_controller::image::MetadataImage;
use weir_protocol::crc::crc32c;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};
use weir_protocol::records::batch::{self, BatchHeader};
use weir_storage::log::{Log, ReadUpperBound};

use super::decide::{Direct, Ledger, Location, Plan, Wanted};
use super::pieces::{Extent, Piece};
use super::{Deposit, DepositOrigin, Relay};
use crate::partition::{Appended, Partition, PartitionError, PartitionKey};

/// The most bytes of a run, unless one batch is larger.
const MAX_RUN_BYTES: u32 = 1 << 20;
/// The most runs that one read of a partition deposits, because it holds a network thread.
const MAX_RUNS_PER_READ: usize = 4;

/// The ledgers by partition, leader epoch, and generation of the log. A truncation begins a new generation.
#[derive(Default)]
pub(super) struct Leaderships(Mutex<AHashMap<(PartitionKey, LeaderEpoch, u32), Used>>);

struct Used {
    at_ms: i64,
    leadership: Arc<Mutex<Leadership>>,
}

struct Leadership {
    ledger: Ledger<Place>,
    /// For each running append of an uploaded batch, the log end before it. Its batch must not be taken for a gap.
    appending: Vec<Offset>,
}

enum Place {
    Deposited(Deposit),
    Known(Location),
}

impl Leaderships {
    /// Drops the ledgers that were last used before this time.
    pub(super) fn expire(&self, before_ms: i64) {
        self.0.lock().retain(|_, used| used.at_ms >= before_ms);
    }
}

impl Relay {
    /// Decides the answer to a follower in the relay's lane. The caller must then check that this broker still leads in
    /// `epoch`, as every read does.
    pub(crate) fn plan(
        self: &Arc<Self>,
        partition: &Partition,
        image: &MetadataImage,
        (follower, epoch): (BrokerId, LeaderEpoch),
        wanted: Wanted,
    ) -> Plan {
        let direct = Plan::Direct { until: None, reason: Direct::Behind };
        let registration = partition.registration();
        let (Ok(epoch), Ok(log)) = (partition.check_leadership(epoch), partition.log()) else { return direct };
        // A hand-over waits for the followers, so they get the records by the shortest way.
        if !registration.isr.contains(&follower) || partition.is_in_hand_over() {
            return direct;
        }
        let log_end = log.log_end_offset();
        if wanted.from >= log_end {
            return Plan::Wait;
        }
        let leadership = self.leadership(partition, epoch, &log);
        for _ in 0..MAX_RUNS_PER_READ {
            let Some(gap) = leadership.lock().next_gap(wanted.from..log_end) else { break };
            let Some(run) = Run::read(&log, &gap) else { return direct };
            leadership.lock().ledger.insert(self.now_ms(), gap.start..run.end, || {
                // The end of a transaction does not wait for an upload of its markers.
                let deposit = if run.has_records {
                    self.deposit(DepositOrigin::Log, self.readers(image, &registration), run.batches)
                } else {
                    Err(Direct::Small)
                };
                deposit.map_or_else(|reason| Place::Known(Location::Direct(reason)), Place::Deposited)
            });
        }
        leadership.lock().ledger.plan(self.now_ms(), wanted, |place| match place {
            Place::Deposited(deposit) => deposit.location(),
            Place::Known(location) => location.clone(),
        })
    }

    /// Has `append` write a forwarded or staged batch, and notes its way to the followers. A batch that the
    /// log has compressed again gets no note, and is uploaded like any other.
    pub(crate) fn append_uploaded(
        &self,
        partition: &Partition,
        way: Result<Extent, Direct>,
        batch: &mut [u8],
        append: impl FnOnce(&mut [u8]) -> Result<Appended, PartitionError>,
    ) -> Result<Appended, PartitionError> {
        let sent = batch.first_chunk::<{ BatchHeader::LEN }>().copied();
        let (Ok(epoch), Ok(log), Some(sent)) = (partition.check_leadership(LeaderEpoch::NONE), partition.log(), sent)
        else {
            return append(batch);
        };
        let leadership = self.leadership(partition, epoch, &log);
        let log_end = log.log_end_offset();
        leadership.lock().appending.push(log_end);
        let outcome = append(batch);
        let appended = outcome.as_ref().ok().filter(|it| !it.info.duplicate && it.leader_epoch == epoch);
        let run = appended.and_then(|appended| {
            let offsets = appended.info.first_offset..appended.required_offset;
            let origin = match way {
                Ok(extent) => extent,
                Err(reason) => return Some((offsets, Location::Direct(reason))),
            };
            let is_stored_as_is = partition.batch_header(offsets.start)? == BatchHeader::parse(batch).ok()?;
            is_stored_as_is.then(|| (offsets, Location::Stored(with_final_header(origin, &sent, batch))))
        });
        let mut leadership = leadership.lock();
        if let Some((offsets, location)) = run {
            leadership.ledger.insert(self.now_ms(), offsets, || Place::Known(location));
        }
        let noted = leadership.appending.iter().position(|it| *it == log_end);
        debug_assert!(noted.is_some(), "an append is noted while it runs");
        if let Some(at) = noted {
            leadership.appending.swap_remove(at);
        }
        outcome
    }

    fn leadership(&self, partition: &Partition, epoch: LeaderEpoch, log: &Log) -> Arc<Mutex<Leadership>> {
        let key = (partition.key(), epoch, log.generation());
        let leadership = {
            let mut all = self.leaderships.0.lock();
            let used = all.entry(key).or_insert_with(|| {
                let leadership = Leadership { ledger: Ledger::new(self.patience_ms()), appending: Vec::new() };
                Used { at_ms: 0, leadership: Arc::new(Mutex::new(leadership)) }
            });
            used.at_ms = self.now_ms();
            used.leadership.clone()
        };
        leadership.lock().ledger.on_committed(log.high_watermark());
        leadership
    }
}

impl Leadership {
    fn next_gap(&mut self, offsets: Range<Offset>) -> Option<Range<Offset>> {
        let end = self.appending.iter().copied().fold(offsets.end, Offset::min);
        self.ledger.next_gap(offsets.start..end)
    }
}

/// Describes an appended `batch` that is in the bucket at `origin` with the header `sent`.
fn with_final_header(origin: Extent, sent: &[u8], batch: &[u8]) -> Piece {
    debug_assert!(batch.len() <= origin.length as usize, "the extent has the whole batch");
    let changed = sent.iter().zip(batch).rposition(|(sent, stored)| sent != stored).map_or(0, |last| last + 1);
    let (head, rest) = batch.split_at(changed);
    let extent =
        Extent { start: origin.start + changed as u32, length: rest.len() as u32, crc: crc32c(rest), ..origin };
    Piece { literal: Bytes::copy_from_slice(head), extent: Some(extent) }
}

/// Whole batches from the start of a gap.
struct Run {
    batches: Bytes,
    end: Offset,
    /// Whether it has more than markers.
    has_records: bool,
}

impl Run {
    fn read(log: &Log, gap: &Range<Offset>) -> Option<Self> {
        let bytes = log.read(gap.start, MAX_RUN_BYTES, ReadUpperBound(gap.end), true).ok()?.slice?.to_bytes().ok()?;
        let mut rest = &bytes[..];
        let mut end = gap.start;
        let mut has_records = false;
        while let Ok((header, _, after)) = batch::split_first(rest)
            && header.base_offset == end.get()
            && header.next_offset() <= gap.end.get()
        {
            end = Offset(header.next_offset());
            has_records |= !header.is_control();
            rest = after;
        }
        (end > gap.start).then(|| Self { batches: bytes.slice(..bytes.len() - rest.len()), end, has_records })
    }
}
