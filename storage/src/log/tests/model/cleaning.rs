//! Replacements of sealed segments, as a log cleaner makes them, whole or cut short.

use std::ops::Range;

use weir_protocol::ids::Offset;
use weir_protocol::records;
use weir_protocol::records::batch::{BatchHeader, batches};

use super::NOW;
use super::crashes::files;
use super::expected::ModelBatch;
use super::harness::Harness;
use super::operations::Cleaning;
use crate::faults::{Trouble, during};
use crate::log::tests::disk::crash_points;
use crate::log::{ReadUpperBound, ReplaceError, Shutdown};

/// The batches that are written for the segments in `offsets`, and all batches of the model afterwards.
struct Cleaned {
    offsets: Range<i64>,
    written: Vec<ModelBatch>,
    model: Vec<ModelBatch>,
}

impl Harness {
    pub(super) fn clean(&mut self, cleaning: Cleaning) {
        if let Some(cleaned) = self.cleaned(cleaning) {
            self.replace(&cleaned).unwrap();
            self.adopt(cleaned);
        }
    }

    /// Cleans during a shortage or a failure. Either all segments are replaced or none.
    pub(super) fn clean_in_trouble(&mut self, trouble: Trouble, cleaning: Cleaning) {
        let Some(cleaned) = self.cleaned(cleaning) else { return };
        let replaced = during(&[trouble], || self.replace(&cleaned));
        if self.context.is_offline() {
            self.replace_disk(&[]);
        }
        if self.holds(&cleaned.model) {
            self.adopt(cleaned);
        } else {
            assert!(replaced.is_err());
        }
    }

    pub(super) fn crash_while_cleaning(&mut self, cleaning: Cleaning, permille: u16, undone: u64) {
        // All segments can be replaced, and nothing but the replacement is at stake.
        self.flush();
        let Some(cleaned) = self.cleaned(cleaning) else { return };
        let dir = self.dir();
        let points = crash_points(&dir, || self.replace(&cleaned).unwrap());
        let point = &points[points.len() * usize::from(permille) / 1000];
        self.log.close_handles();
        let state = undone % point.states();
        point.restore(&dir, state);
        self.reopen(if state == 0 { Shutdown::SameBoot } else { Shutdown::Unclean });
        if self.holds(&cleaned.model) {
            self.adopt(cleaned);
        }
        self.flush();
        self.mark_durable();
    }

    /// The records that a cleaning leaves; `None` if no segment can be cleaned.
    fn cleaned(&self, cleaning: Cleaning) -> Option<Cleaned> {
        let segments = self.log.replaceable_segments().unwrap();
        let first = segments.len() * usize::from(cleaning.permille) / 1000;
        let run = segments[first..].chunks(usize::from(cleaning.segments)).next()?;
        let offsets = run[0].base_offset.0..run[run.len() - 1].end_offset.0;
        let (mut written, mut model) = (Vec::new(), Vec::new());
        let mut fates = cleaning.fates;
        let last = self.model.batches.iter().rfind(|batch| offsets.contains(&batch.header.base_offset));
        for batch in &self.model.batches {
            if !offsets.contains(&batch.header.base_offset) {
                model.push(batch.clone());
                continue;
            }
            let left = match fates & 3 {
                // The producer's sequence numbers go on after its last batch.
                0 if batch.header.has_producer_id() => Some(emptied(batch)),
                0 => None,
                1 => Some(emptied(batch)),
                _ => Some(batch.clone()),
            };
            fates = fates.rotate_right(2);
            let is_last = last.is_some_and(|last| last.header.base_offset == batch.header.base_offset);
            model.extend(left.clone().or_else(|| is_last.then(|| emptied(batch))));
            written.extend(left);
        }
        Some(Cleaned { offsets, written, model })
    }

    fn replace(&self, cleaned: &Cleaned) -> Result<(), ReplaceError> {
        let Range { start, end } = cleaned.offsets;
        let mut replacement = self.log.begin_replacement(Offset(start)..Offset(end), NOW)?;
        cleaned.written.iter().try_for_each(|batch| replacement.append(&batch.bytes))?;
        replacement.swap()
    }

    /// Whether the log has exactly these batches.
    fn holds(&self, expected: &[ModelBatch]) -> bool {
        // Only the size tells of the batches below the log start.
        let stored = expected.iter().filter(|batch| batch.header.base_offset >= self.log.first_segment_base_offset().0);
        if stored.map(|batch| batch.bytes.len() as u64).sum::<u64>() != self.log.size_bytes() {
            return false;
        }
        let mut expected = expected.iter().filter(|batch| batch.header.last_offset() >= self.model.log_start);
        let mut from = self.model.log_start;
        while from < self.model.log_end {
            let read = self.log.read(Offset(from), 1 << 20, ReadUpperBound::LOG_END, true).unwrap();
            let Some(slice) = read.slice else { break };
            for (header, bytes) in batches(&slice.to_bytes().unwrap()).map_while(Result::ok) {
                from = header.next_offset();
                if expected.next().is_none_or(|batch| batch.bytes != bytes) {
                    return false;
                }
            }
        }
        expected.next().is_none()
    }

    /// Notes that the segments were replaced, which is durable at once.
    fn adopt(&mut self, cleaned: Cleaned) {
        self.model.batches = cleaned.model;
        let first = format!("{:020}.", cleaned.offsets.start);
        let is_new = |name: &str| name.starts_with(&first) && !name.ends_with(".snapshot");
        let new = files(&self.dir()).into_iter();
        self.durable.extend(new.filter(|(path, _)| path.file_name().unwrap().to_str().is_some_and(is_new)));
    }
}

/// The batch without its records.
fn emptied(batch: &ModelBatch) -> ModelBatch {
    let bytes = records::emptied(&batch.header).to_vec();
    ModelBatch { header: BatchHeader::parse(&bytes).unwrap(), bytes, timestamps: Vec::new() }
}
