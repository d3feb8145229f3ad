//! Makes batches, each with numbers that no other has.

use std::sync::Arc;

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_protocol::compression::Codec;
use weir_protocol::ids::ProducerId;

use super::batch::{Batch, Content, Key, Sequence};

/// Number of keys: so few that each is written again and again, and more than a cleaner takes without memory.
const KEYS: Key = 30;
const MAX_RECORDS: usize = 4;
/// One record of this many is a tombstone.
const RECORDS_PER_TOMBSTONE: u32 = 4;

#[derive(Default)]
pub(super) struct Maker {
    last_number: u64,
    last_producer: i64,
}

impl Maker {
    fn number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// The id of a new producer.
    pub(super) fn producer(&mut self) -> ProducerId {
        self.last_producer += 1;
        ProducerId(self.last_producer)
    }

    /// A few random records.
    pub(super) fn records(
        &mut self,
        producer: Option<Sequence>,
        is_transactional: bool,
        now_ms: i64,
        random: &mut SmallRng,
    ) -> Arc<Batch> {
        let count = random.random_range(1..=MAX_RECORDS);
        let records = (0..count).map(|_| {
            let is_tombstone = random.random_range(0..RECORDS_PER_TOMBSTONE) == 0;
            (random.random_range(0..KEYS), (!is_tombstone).then(|| self.number()))
        });
        let content = Content::Records { records: records.collect(), is_transactional };
        let codec = if random.random_range(0..2) == 0 { Codec::None } else { Codec::Zstd };
        Arc::new(Batch { number: self.number(), producer, content, created_ms: now_ms, codec })
    }

    /// The end of a producer's transaction.
    pub(super) fn marker(&mut self, producer: ProducerId, is_committed: bool, now_ms: i64) -> Arc<Batch> {
        let producer = Some(Sequence { producer, first: -1 });
        let content = Content::Marker { is_committed };
        Arc::new(Batch { number: self.number(), producer, content, created_ms: now_ms, codec: Codec::None })
    }
}
