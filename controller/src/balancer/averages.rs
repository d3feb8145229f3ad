//! The load of each partition, averaged over the reports of its leaders.

use std::collections::BTreeMap;

use weir_protocol::ids::{PartitionIndex, TopicId};

use crate::autoscale::{MAX_SIZE_BYTES, Reports};
use crate::image::MetadataImage;

/// The load of one partition.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Average {
    pub(super) write_bytes_per_s: u64,
    pub(super) read_bytes_per_s: u64,
    /// The size that was reported last.
    pub(super) size_bytes: u64,
}

/// Averages over the present window and the one before. Unlike an exponential average, they forget any burst completely.
#[derive(Debug, Default)]
pub(super) struct Averages {
    partitions: BTreeMap<(TopicId, PartitionIndex), Sums>,
    samples: Sum,
}

#[derive(Debug, Default)]
struct Sums {
    written: Sum,
    read: Sum,
    size_bytes: u64,
}

#[derive(Debug, Default)]
struct Sum {
    earlier: f64,
    present: f64,
}

impl Sum {
    fn begin_window(&mut self) {
        self.earlier = std::mem::take(&mut self.present);
    }

    fn total(&self) -> f64 {
        self.earlier + self.present
    }
}

impl Averages {
    /// Takes a sample. A window has `window` samples.
    pub(super) fn on_sample(&mut self, image: &MetadataImage, reports: &Reports, window: i64) {
        if self.samples.present >= window as f64 {
            self.samples.begin_window();
            self.partitions.retain(|(topic, _), sums| {
                sums.written.begin_window();
                sums.read.begin_window();
                image.topic(*topic).is_some()
            });
        }
        self.samples.present += 1.0;
        for reported in reports.values().flat_map(|load| &load.partitions) {
            let Some(topic) = image.topic_id(&reported.partition.topic) else { continue };
            let sums = self.partitions.entry((topic, reported.partition.partition)).or_default();
            sums.written.present += reported.in_bytes_per_s as f64;
            sums.read.present += reported.out_bytes_per_s as f64;
            sums.size_bytes = reported.size_bytes.min(MAX_SIZE_BYTES);
        }
    }

    /// Whether they cover a whole window.
    pub(super) fn are_settled(&self) -> bool {
        self.samples.earlier > 0.0
    }

    pub(super) fn of(&self, partition: (TopicId, PartitionIndex)) -> Average {
        self.partitions.get(&partition).map_or_else(Average::default, |sums| Average {
            write_bytes_per_s: (sums.written.total() / self.samples.total()) as u64,
            read_bytes_per_s: (sums.read.total() / self.samples.total()) as u64,
            size_bytes: sums.size_bytes,
        })
    }
}
