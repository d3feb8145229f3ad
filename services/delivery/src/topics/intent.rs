//! The transactions whose outcome is not stored yet, under `job/ID/intent/`.
//!
//! A producer has its epoch before it stores an intent. So any run that reads the intent can fence that producer, after which
//! the outcome is final. Intents exclude each other by partition, so the receipt stays until its intent is settled.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::ids::TopicId;

use super::coordinators::Coordinators;
use crate::halt::Halt;
use crate::job::{Counts, Definition, Job, Progress};
use crate::letters::{Journal, Letters};
use crate::position::{Positions, partition_of};

const PREFIX: &str = "intent/";
const RECEIPT_VERSION: u32 = 1;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Intent {
    id: Uuid,
    transactional_id: String,
    round: u32,
    topic_id: TopicId,
    /// The partition whose offset carries the receipt, and all whose positions move. The former is the lowest.
    pub(super) partitions: BTreeSet<i32>,
    /// Empty in a producer's first transaction.
    pub(super) positions: Positions,
    /// The revision of the definition under which the receipt was found to be gone.
    lost_in: Option<u64>,
}

/// The proof that an intent's transaction has committed.
#[derive(Serialize, Deserialize)]
struct Receipt {
    version: u32,
    intent: Uuid,
    counts: Counts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Committed(Counts),
    Aborted,
    Unknown,
}

impl Intent {
    /// Stores the intent to move the job's positions to `positions`.
    pub(super) async fn begin(
        job: &Job,
        letters: &Letters,
        transactional_id: &str,
        positions: Positions,
    ) -> Result<Self, Halt> {
        let Definition { round, topic_id, .. } = job.definition;
        let moved = positions.keys().map(|&input| partition_of(input));
        let partitions = job.partitions.first().copied().into_iter().chain(moved).collect();
        let transactional_id = transactional_id.to_owned();
        let intent =
            Self { id: Uuid::new_v4(), transactional_id, round, topic_id, partitions, positions, lost_in: None };
        let known = job.positions();
        let update = job.node.state.update(|transaction| {
            job.confirm(transaction)?;
            let stored = Progress::read(transaction, &job.definition)?;
            let others = transaction.scan::<Self>(&job.definition.key(PREFIX))?;
            let is_passed = known.iter().any(|(&input, position)| position.offset < stored.position(input).offset);
            let is_taken = others.iter().any(|(_, other)| !other.partitions.is_disjoint(&intent.partitions));
            if is_passed || is_taken || !letters.is_sole_writer(transaction)? {
                return Err(Halt::wait("another node has delivered a partition meanwhile", "wait a moment"));
            }
            transaction.put(intent.key(job), &intent);
            Ok(())
        });
        update.await?;
        Ok(intent)
    }

    /// The text that its transaction commits.
    pub(super) fn receipt(&self, counts: Counts) -> String {
        let receipt = Receipt { version: RECEIPT_VERSION, intent: self.id, counts };
        serde_json::to_string(&receipt).expect("a receipt has only numbers and text")
    }

    /// Settles the intents that earlier runs have left in the job's partitions.
    pub(super) async fn recover(job: &Job, coordinators: &Coordinators<'_>) -> Result<(), Halt> {
        for (_, intent) in job.node.state.scan::<Self>(&job.definition.key(PREFIX))? {
            if intent.partitions.is_disjoint(&job.partitions) {
                continue;
            }
            coordinators.init(&intent.transactional_id).await?;
            let outcome = match intent.partitions.first() {
                _ if intent.positions.is_empty() => Outcome::Aborted,
                Some(&first) if intent.topic_id == job.definition.topic_id => {
                    intent.outcome(coordinators.receipt(first).await?.as_deref())
                }
                // The receipt was deleted with its topic. That matters only if the records were restored.
                _ if Some(intent.topic_id) == job.definition.former_topic_id => Outcome::Unknown,
                _ => Outcome::Aborted,
            };
            intent.settle(job, outcome).await?;
        }
        Ok(())
    }

    /// Removes the intent, and stores its positions and counts if it has committed. An unknown outcome stops the delivery once.
    pub(super) async fn settle(&self, job: &Job, outcome: Outcome) -> Result<(), Halt> {
        let Definition { name, round, revision, cut, .. } = &job.definition;
        let key = self.key(job);
        let mut news = Progress { round: *round, positions: self.positions.clone(), ..Progress::default() };
        if let Outcome::Committed(counts) = outcome {
            news.counts = counts;
            news.named = job.matches.take_before(&self.positions);
        }
        // A new start repeats no delivered record, except in a log that was truncated.
        news.positions.retain(|input, _| self.round == *round || !cut.contains(input));
        let update = job.node.state.update(|transaction| {
            job.confirm(transaction)?;
            let Some(mut stored) = transaction.get::<Self>(&key)? else { return Ok(None) };
            if outcome == Outcome::Unknown && *stored.lost_in.get_or_insert(*revision) >= *revision {
                transaction.put(&key, &stored);
                return Ok(Some(outcome));
            }
            transaction.delete(&key);
            if matches!(outcome, Outcome::Committed(_)) {
                Journal::confirm(transaction, &job.definition, self.round, &self.positions)?;
            }
            if matches!(outcome, Outcome::Committed(_)) && !news.positions.is_empty() {
                news.store(transaction, &job.definition)?;
                return Ok(Some(outcome));
            }
            Ok(None)
        });
        match update.await? {
            Some(Outcome::Unknown) => Err(Halt::stop(
                "the outcome of its last transaction is unknown, because the group offsets that tell it are gone",
                format!("`weir delivery resume {name}` writes that transaction's records again, and may repeat them"),
            )),
            Some(Outcome::Committed(counts)) => {
                news.positions.retain(|input, _| job.inputs.contains(input));
                if !news.positions.is_empty() {
                    job.advance_committed(&news.positions, counts);
                }
                Ok(())
            }
            Some(Outcome::Aborted) | None => Ok(()),
        }
    }

    /// The outcome by the latest receipt, once the producer is fenced.
    fn outcome(&self, receipt: Option<&str>) -> Outcome {
        match receipt.map(serde_json::from_str::<Receipt>) {
            Some(Ok(receipt)) if receipt.intent == self.id => Outcome::Committed(receipt.counts),
            Some(Ok(_)) => Outcome::Aborted,
            Some(Err(_)) | None => Outcome::Unknown,
        }
    }

    pub(super) fn key(&self, job: &Job) -> String {
        job.definition.key(&format!("{PREFIX}{}", self.id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn intent() -> Intent {
        Intent {
            id: Uuid::new_v4(),
            transactional_id: String::new(),
            round: 0,
            topic_id: TopicId::nil(),
            partitions: BTreeSet::new(),
            positions: Positions::new(),
            lost_in: None,
        }
    }

    #[test]
    fn only_an_earlier_receipt_proves_an_abort() {
        let own = intent();
        let counts = Counts { records: 7, ..Counts::default() };
        assert_eq!(own.outcome(Some(&own.receipt(counts))), Outcome::Committed(counts));
        assert_eq!(own.outcome(Some(&intent().receipt(counts))), Outcome::Aborted);
        assert_eq!([None, Some("")].map(|receipt| own.outcome(receipt)), [Outcome::Unknown; 2]);
    }
}
