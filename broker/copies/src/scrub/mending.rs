//! A segment that may be damaged, and the attempts to mend it. A segment is mended whole or not at all.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use weir_broker::partition::Partition;
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;
use weir_storage::log::{DamagedSegment, Log, Reading, SoundCopy};
use weir_storage::manager::usable_bytes;

use super::reports::{SegmentReport, Unmended};
use super::sources::{self, OtherCopy};
use super::{Place, Scrub, time_of};

/// The rate at which a damaged segment is read and rewritten, in bytes per second. Readers may be waiting for it.
const MENDING_RATE: u64 = 64 << 20;

/// The most bytes of a segment that are fetched again. They lie in memory, and a disk that loses more has failed.
const MAX_COPY_BYTES: usize = 128 << 20;

/// The first and the longest delay before another attempt.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(600);

/// The longest wait for the checkpoints of the segment's directory, and the interval of the looks at them.
const CHECKPOINT_PATIENCE: Duration = Duration::from_secs(10);
const CHECKPOINT_LOOK: Duration = Duration::from_millis(20);

pub(super) struct Case {
    reading: Reading,
    /// The damage, so that another attempt need not read the segment again.
    found: Option<DamagedSegment>,
    /// The time of the next attempt.
    pub(super) due: Instant,
    backoff: Backoff,
    /// Set once an attempt has confirmed the damage and failed.
    pub(super) unmended: Option<Unmended>,
}

pub(super) enum Outcome {
    /// The segment has no damage, or is gone.
    Sound,
    Mended(SegmentReport),
    /// Another attempt is due later.
    Open,
}

impl Case {
    pub(super) fn new(reading: Reading) -> Self {
        let backoff = Backoff::new(FIRST_DELAY, MAX_DELAY);
        Self { reading, found: None, due: Instant::now(), backoff, unmended: None }
    }

    pub(super) async fn attempt(&mut self, scrub: &Scrub, (key, offset): Place) -> Outcome {
        let Some(partition) = scrub.partition(key) else { return Outcome::Sound };
        let Some(log) = scrub.log(&partition) else { return self.postpone() };
        let known = self.found.take().filter(|found| log.is_as_examined(found));
        let examine = || log.examine(offset, self.reading, &|bytes| pace(scrub, bytes));
        let found = match known.map_or_else(examine, |found| Ok(Some(found))) {
            Ok(Some(found)) => found,
            Ok(None) => return Outcome::Sound,
            Err(error) => {
                tracing::debug!(partition = %log.topic_partition(), %error, "a segment could not be examined");
                return self.postpone();
            }
        };
        let segment = SegmentReport::new(&log, &found);
        let unmended = match fetch_copies(scrub, &partition, &log, &found).await {
            Ok(copies) => match replace(scrub, &log, &found, &copies).await {
                Ok(()) => return Outcome::Mended(segment),
                // The damage may have grown, so the next attempt reads the segment again.
                Err(reason) => Unmended { segment, has_copy: true, reason },
            },
            Err(reason) => {
                self.found = Some(found);
                Unmended { segment, has_copy: false, reason }
            }
        };
        self.unmended = Some(unmended);
        self.postpone()
    }

    fn postpone(&mut self) -> Outcome {
        self.due = Instant::now() + self.backoff.next_pause();
        Outcome::Open
    }
}

/// A copy for each damage, from the first source that has one. The error tells what each source lacks.
async fn fetch_copies(
    scrub: &Scrub,
    partition: &Partition,
    log: &Log,
    found: &DamagedSegment,
) -> Result<Vec<SoundCopy>, String> {
    let (mut sources, mut copies, mut room) = (sources::of(scrub, partition), Vec::new(), MAX_COPY_BYTES);
    for damage in &found.damages {
        let (begin, mut refusals) = (|| log.begin_copy(damage, room).map_err(|error| error.to_string()), Vec::new());
        // Deleted records need no source.
        let mut copy = begin()?.finish(false).ok();
        for source in &mut sources {
            if copy.is_none() {
                let fetched = fetch(source, scrub, partition, begin()?).await;
                copy = fetched.map_err(|reason| refusals.push(format!("{source}: {reason}"))).ok();
            }
        }
        let Some(copy) = copy else {
            return Err(if refusals.is_empty() { "there is no other copy".to_owned() } else { refusals.join("; ") });
        };
        room -= copy.size_bytes();
        copies.push(copy);
    }
    Ok(copies)
}

async fn fetch(
    source: &mut OtherCopy,
    scrub: &Scrub,
    partition: &Partition,
    mut copy: SoundCopy,
) -> Result<SoundCopy, String> {
    while let Some(from) = copy.wanted() {
        copy.add(&source.read(scrub, partition, from).await?).map_err(|error| error.to_string())?;
    }
    copy.finish(source.is_in_sync(partition)).map_err(|error| error.to_string())
}

async fn replace(scrub: &Scrub, log: &Log, found: &DamagedSegment, copies: &[SoundCopy]) -> Result<(), String> {
    let (context, needed_bytes) = (log.context(), 2 * u64::from(found.size_bytes));
    if context.is_full() || usable_bytes(context.path()).is_ok_and(|free_bytes| free_bytes < needed_bytes) {
        return Err("the disk has no room for a new segment".to_owned());
    }
    log.prepare_mending(found, now_ms()).map_err(|error| error.to_string())?;
    scrub.logs.checkpoint_soon(log);
    let deadline = Instant::now() + CHECKPOINT_PATIENCE;
    while !log.can_mend(found) {
        if Instant::now() >= deadline || scrub.is_stopped() {
            return Err("the segment has records that are not committed, or of an open transaction".to_owned());
        }
        sleep(CHECKPOINT_LOOK).await;
    }
    log.mend_segment(found, copies, now_ms(), &|bytes| pace(scrub, bytes)).map_err(|error| error.to_string())?;
    // The cleaner may have given the segment up. This fails for a log that is not compacted.
    let _ = scrub.logs.clean_soon(log.topic_partition());
    Ok(())
}

/// Counts bytes that were read, and waits for as long as they take. The thread has no other task.
fn pace(scrub: &Scrub, bytes: u64) -> bool {
    scrub.figures.disk_bytes.fetch_add(bytes, Ordering::Relaxed);
    std::thread::sleep(time_of(bytes, MENDING_RATE));
    !scrub.is_stopped()
}
