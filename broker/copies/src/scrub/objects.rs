//! The scrub of the bucket: follows the manifest of each partition that this broker leads, at
//! `scrub.bucket.bytes.per.second`. So it finds missing objects as well as changed ones.
//!
//! An object is read whole and once in a round, because the parts of slow partitions are too small for a request each. Of a
//! damaged object each part is read by itself, which tells the offsets that are lost.
//!
//! It writes nothing: `backup::lost` repairs and reports what it finds. Segments that still hold the lost offsets stay on this
//! broker's disk.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ahash::AHashMap;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use weir_broker::durability::tiering::{Tiering, is_of_object, on_disk};
use weir_broker::partition::{Partition, PartitionKey};
use weir_bucket::BucketError;
use weir_bucket::layout::{CHUNK_BYTES, Entry, Folder, HEADER_BYTES, contents_range};
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::ObjectId;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::ordered::Ordered;

use super::parts::{Parts, Unreadable};
use super::round::{Round, SAVE_INTERVAL, Span};
use super::{Scrub, Settings, time_of};

const FILE: &str = ".weir-scrub-bucket";

/// The bytes that a request counts as at least, because stores charge for requests.
const MIN_REQUEST_BYTES: u64 = 256 << 10;

/// The bytes that a part counts as for its share of a page.
const PART_BYTES: u64 = MIN_REQUEST_BYTES / weir_bucket::layout::PAGE_ENTRIES as u64;

/// The longest time between two looks at the known losses, and the delay after a failure of the store.
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);

/// The most objects whose state is remembered, at some 40 bytes each. Beyond that, some are read more than once.
const MAX_REMEMBERED: usize = 200_000;

/// The most losses that are kept track of. A later round finds the others again.
const MAX_LOSSES: usize = 10_000;

struct Objects {
    scrub: Arc<Scrub>,
    tiering: Arc<Tiering>,
    settings: watch::Receiver<Settings>,
    round: Round,
    saved: Instant,
    parts: Option<Parts>,
    /// Whether each object that this round has read is sound.
    verdicts: AHashMap<ObjectId, bool>,
    /// The offsets that cannot be read. Those that an earlier process has found have no error until the next look.
    losses: BTreeMap<Span, Option<BucketError>>,
}

pub(super) async fn run(scrub: Arc<Scrub>, tiering: Arc<Tiering>) {
    let path = scrub.path_of(FILE);
    let Some(round) = on_disk(move || Round::load(path.as_deref())).await else { return };
    let (losses, mut switch) = (round.damaged.iter().map(|span| (*span, None)).into_map(), scrub.settings.subscribe());
    let (settings, saved, verdicts) = (switch.clone(), Instant::now(), AHashMap::new());
    let mut objects = Objects { scrub, tiering, settings, round, saved, parts: None, verdicts, losses };
    loop {
        objects.publish();
        tokio::select! {
            biased;
            () = until(&mut switch, |settings| settings.bucket_rate == 0) => {}
            () = objects.work() => {}
        }
        (objects.parts, objects.losses) = (None, BTreeMap::new());
        objects.publish();
        until(&mut switch, |settings| settings.bucket_rate > 0).await;
    }
}

async fn until(settings: &mut watch::Receiver<Settings>, holds: fn(&Settings) -> bool) {
    // The sender outlives this task.
    let _ = settings.wait_for(holds).await;
}

impl Objects {
    async fn work(&mut self) {
        while timeout_at(self.scrub.first_round(), self.settings.changed()).await.is_ok() {}
        let mut recheck_at = Instant::now();
        loop {
            let interval = self.scrub.settings().interval;
            let (due_in, pause) = (self.round.due_in(now_ms(), interval), RECHECK_INTERVAL.min(interval));
            let outcome = if !self.losses.is_empty() && Instant::now() >= recheck_at {
                let outcome = self.recheck().await;
                recheck_at = Instant::now() + pause;
                outcome
            } else if due_in.is_zero() {
                self.step().await
            } else {
                let wait = if self.losses.is_empty() { due_in } else { due_in.min(pause) };
                let _ = timeout(wait, self.settings.changed()).await;
                Ok(())
            };
            // The store has reported its failure. The same part is read again.
            if outcome.is_err() {
                self.parts = None;
                sleep(pause).await;
            }
        }
    }

    /// Checks the round's next part.
    async fn step(&mut self) -> Result<(), BucketError> {
        let partitions = &self.scrub.partitions;
        let led = || partitions.all().iter().filter(|it| is_led(it)).map(|partition| partition.key()).collect();
        let span = self.round.next(now_ms(), led);
        match span.and_then(|span| Some((span, self.pointer(span.partition)?))) {
            Some((span, pointer)) => {
                let next = self.check_next(span.partition, pointer, span.start.max(pointer.start.offset)).await?;
                self.round.advance(next, pointer.end.offset);
            }
            None => self.round.pass_partition(),
        }
        let has_ended = !self.round.is_under_way();
        if has_ended {
            (self.parts, self.verdicts) = (None, AHashMap::new());
        }
        if has_ended || self.saved.elapsed() >= SAVE_INTERVAL {
            self.save().await;
        }
        self.scrub.figures.bucket_rounds.fetch_add(u64::from(has_ended), Ordering::Relaxed);
        Ok(())
    }

    /// Checks the part that holds `from`, and returns its end.
    async fn check_next(&mut self, key: PartitionKey, of: BucketPointer, from: Offset) -> Result<Offset, BucketError> {
        let end = match self.next_part(key, of, from).await {
            Ok(None) => return Ok(Offset(i64::MAX)),
            Ok(Some(part)) if self.is_sound(part.at.object).await? => {
                let span = Span { partition: key, start: part.start, end: part.end };
                if self.losses.remove(&span).is_some() {
                    self.publish();
                }
                return Ok(part.end);
            }
            Ok(Some(part)) => part.end,
            Err(unreadable) => as_loss(unreadable)?.offsets.end,
        };
        if let Some(lost) = self.find_loss(key, from).await? {
            self.note(key, lost);
            self.publish();
        }
        Ok(end)
    }

    async fn next_part(
        &mut self,
        key: PartitionKey,
        pointer: BucketPointer,
        from: Offset,
    ) -> Result<Option<Entry>, Unreadable> {
        let mut parts = match self.parts.take().filter(|parts| parts.partition == key) {
            Some(parts) => parts,
            None => {
                self.spend(MIN_REQUEST_BYTES).await;
                Parts::open(self.tiering.reads(), key, pointer).await?
            }
        };
        self.spend(PART_BYTES).await;
        let part = parts.next(self.tiering.reads(), from).await;
        self.parts = Some(parts);
        part
    }

    /// Whether all of a data object can be read.
    async fn is_sound(&mut self, object: ObjectId) -> Result<bool, BucketError> {
        if let Some(verdict) = self.verdicts.get(&object) {
            return Ok(*verdict);
        }
        let is_sound = match self.read_object(object).await {
            Ok(()) => true,
            Err(error) if is_of_object(&error) => {
                tracing::debug!(%error, "the scrub reads the parts of an object one by one");
                false
            }
            Err(error) => return Err(error),
        };
        if self.verdicts.len() == MAX_REMEMBERED {
            self.verdicts.clear();
        }
        self.verdicts.insert(object, is_sound);
        Ok(is_sound)
    }

    async fn read_object(&mut self, object: ObjectId) -> Result<(), BucketError> {
        self.spend(MIN_REQUEST_BYTES).await;
        let name = self.tiering.reads().name(Folder::Data, object);
        let header = self.tiering.reads().get_range(&name, 0..u64::from(HEADER_BYTES)).await?;
        let contents = contents_range(&header).map_err(|error| error.in_object(name))?;
        self.read(object, 0..contents.end).await
    }

    /// Reads positions of a data object, which verifies them.
    async fn read(&mut self, object: ObjectId, positions: Range<u64>) -> Result<(), BucketError> {
        let name = self.tiering.reads().name(Folder::Data, object);
        for start in positions.clone().step_by(CHUNK_BYTES as usize) {
            let end = positions.end.min(start + u64::from(CHUNK_BYTES));
            self.spend(MIN_REQUEST_BYTES.max(end - start)).await;
            self.tiering.reads().get_range(&name, start..end).await?;
            self.scrub.figures.bucket_bytes.fetch_add(end - start, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Reads the part that holds `offset` as a consumer would now: an older manifest may name what has expired since.
    async fn find_loss(&mut self, key: PartitionKey, offset: Offset) -> Result<Option<Unreadable>, BucketError> {
        self.spend(2 * MIN_REQUEST_BYTES).await;
        let Some(pointer) = self.pointer(key) else { return Ok(None) };
        let read = self.read_part(key, pointer, offset.max(pointer.start.offset)).await;
        let lost = read.err().map(as_loss).transpose()?;
        let is_needed = |lost: &Unreadable| self.pointer(key).is_some_and(|now| now.start.offset < lost.offsets.end);
        Ok(lost.filter(|lost| is_needed(lost) && !matches!(lost.error, BucketError::Newer { .. })))
    }

    async fn read_part(&mut self, key: PartitionKey, pointer: BucketPointer, from: Offset) -> Result<(), Unreadable> {
        let store = self.tiering.reads();
        let Some(part) = Parts::open(store, key, pointer).await?.next(store, from).await? else { return Ok(()) };
        let positions = part.at.range().start..part.index_extent().range().end;
        self.read(part.at.object, positions).await.map_err(|error| Unreadable { offsets: part.start..part.end, error })
    }

    /// Looks at the known losses again. Those of a partition wait for its first one, or for the next round.
    async fn recheck(&mut self) -> Result<(), BucketError> {
        let mut still_damaged = None;
        for (span, is_known) in self.losses.iter().map(|(span, error)| (*span, error.is_some())).collect::<Vec<_>>() {
            if is_known && still_damaged == Some(span.partition) {
                continue;
            }
            let lost = self.find_loss(span.partition, span.start).await?;
            self.losses.remove(&span);
            if let Some(lost) = lost {
                self.note(span.partition, lost);
                still_damaged = Some(span.partition);
            }
        }
        self.publish();
        self.save().await;
        Ok(())
    }

    fn note(&mut self, partition: PartitionKey, Unreadable { offsets, error }: Unreadable) {
        if self.losses.len() < MAX_LOSSES {
            self.losses.insert(Span { partition, start: offsets.start, end: offsets.end }, Some(error));
        }
    }

    /// Tells retention, the repair and the metrics of the losses.
    fn publish(&self) {
        let mut kept = AHashMap::<_, Vec<_>>::new();
        self.losses.keys().for_each(|span| kept.entry(span.partition).or_default().push(span.start..span.end));
        self.tiering.keep_on_disk(kept);
        self.losses.keys().for_each(|span| self.tiering.findings.suspect(span.partition, span.start..span.end));
        let names = self.losses.values().flatten().filter_map(|error| match error {
            BucketError::Missing { name } | BucketError::Damaged { name, .. } => Some(name),
            _ => None,
        });
        let objects = names.into_set().len();
        self.scrub.figures.damaged_objects.store(objects as u64, Ordering::Relaxed);
    }

    async fn save(&mut self) {
        self.round.damaged = self.losses.keys().copied().collect();
        let (round, path) = (self.round.clone(), self.scrub.path_of(FILE));
        // A disk that does not answer holds up the scrub alone.
        on_disk(move || round.save(path.as_deref())).await;
        self.saved = Instant::now();
    }

    /// The pointer of a partition, unless a restored cluster has taken the bucket over and deletes what it does not need.
    fn pointer(&self, key: PartitionKey) -> Option<BucketPointer> {
        let pointer = self.scrub.partition(key)?.tiered_pointer()?;
        (!pointer.is_empty() && !self.tiering.store.is_superseded()).then_some(pointer)
    }

    /// Waits for as long as `bytes` take. A change of the settings ends the wait.
    async fn spend(&mut self, bytes: u64) {
        let rate = self.settings.borrow_and_update().bucket_rate;
        let _ = timeout(time_of(bytes, rate.max(1)), self.settings.changed()).await;
    }
}

fn is_led(partition: &Partition) -> bool {
    partition.tiered_pointer().is_some() && partition.check_leadership(LeaderEpoch::NONE).is_ok()
}

/// Fails if the fault is the store's, and not that of an object.
fn as_loss(unreadable: Unreadable) -> Result<Unreadable, BucketError> {
    if is_of_object(&unreadable.error) { Ok(unreadable) } else { Err(unreadable.error) }
}
