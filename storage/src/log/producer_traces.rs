//! The batches and markers that compaction keeps, so that a replay of the log finds each known producer.
//!
//! A client may retry any of its last five batches, so their headers stay. Otherwise a retry after a restart is refused as
//! out of order, and the Java producer writes its records again. Kafka keeps only the last header.
//!
//! A truncation may remove everything from the high watermark on. So a producer's last *committed* batch stays too,
//! however many follow it.

use std::collections::HashSet;

use weir_protocol::ids::{Offset, ProducerEpoch, ProducerId};
use weir_protocol::records::batch::BatchHeader;

use super::{Log, ReadError};
use crate::producer_state::{ProducerStateEntry, read_snapshot};

/// Traces of the known producers in the log.
#[derive(Debug, Default)]
pub(crate) struct ProducerTraces {
    /// The last offsets of the batches that stay, ascending.
    batches: Vec<Offset>,
    /// The producers whose last entry is a marker, with its epoch. It fences earlier incarnations.
    markers: HashSet<(ProducerId, ProducerEpoch)>,
    /// The producers whose last committed entry is unknown, so that any entry may be it.
    uncertain: HashSet<ProducerId>,
}

impl ProducerTraces {
    /// Whether this data batch may be one of the last of its producer.
    pub(crate) fn has_batch(&self, header: &BatchHeader) -> bool {
        self.batches.binary_search(&Offset(header.last_offset())).is_ok()
            || self.uncertain.contains(&ProducerId(header.producer_id))
    }

    /// Whether its producer may be known by this marker alone.
    pub(crate) fn has_marker(&self, header: &BatchHeader) -> bool {
        let id = ProducerId(header.producer_id);
        self.markers.contains(&(id, ProducerEpoch(header.producer_epoch))) || self.uncertain.contains(&id)
    }

    fn add(&mut self, producer: &ProducerStateEntry) {
        self.batches.extend(producer.batches().iter().map(|batch| batch.last_offset));
        if producer.last_batch().is_none() {
            self.markers.insert((producer.producer_id(), producer.producer_epoch()));
        }
    }
}

impl Log {
    /// The traces of the known producers below `end`, which is the base offset of a segment. Fails while the disk does not
    /// answer.
    pub(crate) fn producer_traces(&self, end: Offset) -> Result<ProducerTraces, ReadError> {
        let mut state = self.lock_to_read()?;
        // After a restart only the last batch of each producer is known. The others are searched for while they are still
        // there, so that a repeat of them is recognised.
        self.recall_batches(&mut state);
        let (mut traces, committed) = (ProducerTraces::default(), state.high_watermark);
        for producer in state.producers.producers() {
            if committed >= state.log_end || producer.batches().first().is_some_and(|it| it.last_offset < committed) {
                traces.add(producer);
            } else {
                traces.uncertain.insert(producer.producer_id());
            }
        }
        // A producer's state holds only five batches of one epoch. A snapshot knows what came before them.
        let snapshot = state.producers.snapshot_offsets().iter().rfind(|offset| (end..=committed).contains(offset));
        let snapshot = snapshot.filter(|_| !traces.uncertain.is_empty()).map(|offset| (state.dir.clone(), *offset));
        drop(state);
        if let Some(earlier) = snapshot.and_then(|(dir, offset)| read_snapshot(&dir, offset).ok()) {
            let uncertain = std::mem::take(&mut traces.uncertain);
            for producer in earlier.iter().filter(|producer| uncertain.contains(&producer.producer_id())) {
                traces.add(producer);
            }
        }
        traces.batches.sort_unstable();
        Ok(traces)
    }
}
