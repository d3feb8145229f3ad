//! The leader epochs of a log that was closed without a file of them, as a line of the directory's checkpoint.
//!
//! A start reads such epochs from the batches. No CRC covers that field of a batch, so the line is the second copy by
//! which reads and the scrub notice its corruption. The log is complete without the line.
//!
//! ```text
//! orders 7 5f0c12ab 0:0 3:40     topic, partition, checksum, and each epoch with its start offset
//! ```
//!
//! The checksum is a CRC-32C of the epochs, and of the log's topic id, partition, offsets, size and first timestamp. So a
//! line is ignored if it is corrupt, and also if the folder was replaced or truncated.

use weir_protocol::ids::{LeaderEpoch, Offset, TopicPartition};

use super::Log;
use super::state::State;
use crate::checkpoint::CheckpointEntry;
use crate::leader_epoch_cache::EpochEntry;

/// One line of [`crate::checkpoint::OMITTED_EPOCHS_FILE`].
#[derive(Debug)]
pub(crate) struct OmittedEpochs {
    pub(crate) partition: TopicPartition,
    checksum: u32,
    epochs: Vec<EpochEntry>,
}

impl CheckpointEntry for OmittedEpochs {
    fn format(&self, line: &mut String) {
        let TopicPartition { topic, partition } = &self.partition;
        let head = format!("{topic} {partition} {:08x}", self.checksum);
        line.push_str(&head);
        line.extend(self.epochs.iter().map(|entry| format!(" {}:{}", entry.epoch, entry.start_offset)));
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        let partition = TopicPartition::new(words.next()?, words.next()?.parse::<i32>().ok()?);
        let checksum = u32::from_str_radix(words.next()?, 16).ok()?;
        let entry = |word: &str| {
            let (epoch, offset) = word.split_once(':')?;
            Some(EpochEntry { epoch: LeaderEpoch(epoch.parse().ok()?), start_offset: Offset(offset.parse().ok()?) })
        };
        Some(Self { partition, checksum, epochs: words.map(entry).collect::<Option<_>>()? })
    }
}

impl Log {
    /// The epochs of a closed log, unless its folder has them.
    pub(crate) fn omitted_epochs(&self) -> Option<OmittedEpochs> {
        let state = self.state.lock();
        let epochs = state.epochs.entries();
        (!state.epochs.has_file() && !epochs.is_empty()).then(|| OmittedEpochs {
            partition: self.topic_partition.clone(),
            checksum: self.checksum_of(epochs, &state),
            epochs: epochs.to_vec(),
        })
    }

    /// Replaces the epochs that a start has read from the batches, if `omitted` belongs to these batches.
    pub(crate) fn restore_epochs(&self, omitted: &OmittedEpochs) {
        let mut state = self.state.lock();
        let differs = !state.epochs.has_file() && state.epochs.entries() != omitted.epochs;
        if differs && omitted.checksum == self.checksum_of(&omitted.epochs, &state) {
            state.epochs.clear();
            for entry in &omitted.epochs {
                state.epochs.assign(entry.epoch, entry.start_offset);
            }
            self.publish_checked(&state);
        }
    }

    fn checksum_of(&self, epochs: &[EpochEntry], state: &State) -> u32 {
        let log = [
            i64::from(self.topic_partition.partition.0),
            state.log_start.0,
            state.log_end.0,
            i64::from(state.active.size),
            state.active.first_timestamp(),
        ];
        let epochs = epochs.iter().flat_map(|entry| [i64::from(entry.epoch.0), entry.start_offset.0]);
        let topic = crc32c::crc32c(self.topic_id.as_bytes());
        log.into_iter().chain(epochs).fold(topic, |crc, number| crc32c::crc32c_append(crc, &number.to_be_bytes()))
    }
}
