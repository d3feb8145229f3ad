//! The findings of the scrub, in words for the log and for `weir health`.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_broker::process::troubles::Troubles;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::{Offset, TopicPartition};
use weir_storage::log::{Damage, DamagedSegment, Log};

const SEGMENTS_TROUBLE: &str = "scrub of the disks";

/// The most segments that a trouble names.
const MAX_NAMED: usize = 4;

/// Time for which `weir health` tells of a mended segment.
const MENDED_SHOWN: Duration = Duration::from_secs(24 * 3600);

/// A damaged segment.
pub(super) struct SegmentReport {
    partition: TopicPartition,
    directory: PathBuf,
    base_offset: Offset,
    first: Damage,
    places: usize,
}

impl SegmentReport {
    pub(super) fn new(log: &Log, found: &DamagedSegment) -> Self {
        Self {
            partition: log.topic_partition().clone(),
            directory: log.context().path().to_owned(),
            base_offset: found.base_offset(),
            first: found.damages[0].clone(),
            places: found.damages.len(),
        }
    }
}

impl fmt::Display for SegmentReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { partition, directory, base_offset, first: Damage { positions, offsets, reason }, places } = self;
        let (directory, offsets, byte) = (directory.display(), span(partition, offsets), positions.start);
        write!(f, "{offsets} in {directory} (segment {base_offset}, byte {byte}: {reason}")?;
        if *places > 1 { write!(f, "; {places} places in all)") } else { f.write_str(")") }
    }
}

/// A segment that is still damaged.
pub(super) struct Unmended {
    pub(super) segment: SegmentReport,
    /// Whether a sound copy was found, and could not be put in place.
    pub(super) has_copy: bool,
    pub(super) reason: String,
}

pub(super) fn unmended_segments(troubles: &Troubles, unmended: &[&Unmended]) {
    if unmended.is_empty() {
        return troubles.clear(SEGMENTS_TROUBLE);
    }
    let named = unmended.iter().map(|it| format!("{}, not repaired because {}", it.segment, it.reason));
    let next = if unmended.iter().all(|it| it.has_copy) {
        "remove that cause; the broker retries by itself"
    } else {
        "start the other replicas if they are down; the broker retries by itself. If an intact replica is rejected, \
         move the partition off this broker and back. Without an intact replica, restore the segment from a backup, or \
         discard the records: by `weir topic trim --purge`, or as docs/guides/recover.md describes"
    };
    let trouble = Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("records on disk are damaged: {}", first_of(named)),
        effect: "Consumers, new replicas, compaction and uploads cannot get past them here. Nothing was removed."
            .to_owned(),
        next: next.to_owned(),
    };
    troubles.raise(SEGMENTS_TROUBLE, trouble);
}

/// The segment that was mended last, and the time.
pub(super) struct Mended(Arc<Mutex<Option<(SegmentReport, Instant)>>>);

impl Mended {
    pub(super) fn new(troubles: &Troubles) -> Self {
        let last = Arc::new(Mutex::new(None::<(SegmentReport, Instant)>));
        let watched = last.clone();
        troubles.watch(move || {
            let last = watched.lock();
            let (segment, _) = last.as_ref().filter(|(_, at)| at.elapsed() < MENDED_SHOWN)?;
            Some(Trouble {
                facts: Facts::default(),
                severity: Severity::Note,
                what: format!("damaged records were fetched again, most recently {segment}"),
                effect: "Nothing was lost, but the disk or the memory may be failing.".to_owned(),
                next: "look for their errors in the kernel's log, and replace a disk that has more of them".to_owned(),
            })
        });
        Self(last)
    }

    pub(super) fn note(&self, segment: SegmentReport) {
        tracing::warn!("damaged records were fetched again: {segment}");
        *self.0.lock() = Some((segment, Instant::now()));
    }
}

fn span(partition: &TopicPartition, offsets: &Range<Offset>) -> String {
    format!("offsets {} to {} of {partition}", offsets.start, offsets.end + -1)
}

fn first_of(all: impl ExactSizeIterator<Item = String>) -> String {
    let more = all.len().saturating_sub(MAX_NAMED);
    let named = all.take(MAX_NAMED).collect::<Vec<_>>().join("; ");
    if more > 0 { format!("{named}; and {more} more") } else { named }
}
