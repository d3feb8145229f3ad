//! Tells a partition's leader which of its open transactions a coordinator will end.
//!
//! Question and answer travel as JSON, in a tagged field of ListTransactions.

use std::collections::BTreeSet;

use ahash::AHashMap;
use serde::{Deserialize, Serialize};
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::StrBytes;

use super::{Effects, TransactionShard};
use crate::transaction::{Transaction, TransactionRecord};

/// The question of a leader of partitions.
#[derive(Debug, Deserialize, Serialize)]
pub struct Question {
    /// The transactions that have stayed open in its partitions.
    pub transactions: Vec<OpenTransaction>,
    /// Whether the leader will act on the answer. Each shard must then prove that it has not been replaced.
    pub is_final: bool,
}

/// A transaction as one of its partitions knows it.
#[derive(Debug, Deserialize, Serialize)]
pub struct OpenTransaction {
    /// The producer's id.
    pub producer_id: i64,
    /// The producer's epoch.
    pub epoch: i16,
    /// The partition's topic.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The epoch in which the asking broker leads the partition.
    pub leader_epoch: i32,
    /// A lower bound of its age.
    pub open_ms: i64,
}

/// The answer of one broker.
#[derive(Debug, Default, Deserialize, Serialize)]
pub struct Claims {
    /// The partitions of `__transaction_state` that were searched.
    pub shards: BTreeSet<i32>,
    /// The places in the question of the transactions that must be left alone.
    pub claimed: Vec<usize>,
}

/// A [`Question`], arranged for a search of all transactional ids.
pub struct Search<'a> {
    question: &'a Question,
    places_by_producer: AHashMap<i64, Vec<usize>>,
}

impl<'a> Search<'a> {
    /// Indexes the question by producer id.
    pub fn new(question: &'a Question) -> Self {
        let mut places_by_producer = AHashMap::<_, Vec<_>>::new();
        for (place, open) in question.transactions.iter().enumerate() {
            places_by_producer.entry(open.producer_id).or_default().push(place);
        }
        Self { question, places_by_producer }
    }
}

impl TransactionShard {
    /// The places of the transactions that this shard claims.
    pub fn claims(&self, search: &Search<'_>, effects: &mut Effects) -> Vec<usize> {
        if search.question.is_final {
            // It changes nothing, because no producer has the empty id. Only the present leader can replicate it.
            effects.records.push(TransactionRecord::State(StrBytes::default(), None));
        }
        let claimed = self.transactions().flat_map(|(_, known)| {
            let places = search.places_by_producer.get(&known.producer.id.get()).into_iter().flatten();
            places.copied().filter(|place| claims(known, &search.question.transactions[*place]))
        });
        claimed.collect()
    }
}

fn claims(known: &Transaction, open: &OpenTransaction) -> bool {
    let is_current = known.producer.epoch.get() <= open.epoch;
    let gets_marker = known.partitions.contains(&open.topic, PartitionIndex(open.partition))
        && (known.state.is_ending() || known.state.is_unfinished() && is_current);
    // A producer that is not fenced may still be at work in it.
    let has_time = is_current && open.open_ms < i64::from(known.timeout_ms);
    gets_marker || has_time
}
