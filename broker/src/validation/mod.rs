//! Has produced records checked against their schemas. Knows a [`Validator`], and no registry.
//!
//! 1. The log shows each record to the validator's screen, in the walk that every append makes. Most batches end here.
//! 2. If the screen does not pass a record, the log holds the batch back. The validator judges a copy on its own threads,
//!    while the producer's connection waits.
//! 3. The append is made again, with that judgement.
//!
//! Rules that only count are applied to a copy after the append, so that no producer waits for them. `figures` counts.

mod figures;

use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use tokio::sync::Semaphore;
use weir_client::validator::{Case, Findings, NoVerdict, Rule, Validator};
use weir_config::validation::SchemaRules;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::Screen;
use weir_storage::log::{AppendError, RefusedRecord, RefusedRecords};

use crate::partition::{Appended, Partition, PartitionError};
pub use figures::Figures;
pub(crate) use figures::Outcome;

/// The most memory for batches that wait to be counted. Further batches stay unchecked.
const MAX_UNCOUNTED_BYTES: usize = 32 << 20;
/// The memory of such a batch beside its bytes: its tasks and rules.
const CASE_OVERHEAD_BYTES: usize = 4 << 10;

/// The result of judging a batch that was held back.
pub(crate) type Judgement = Result<Findings, NoVerdict>;

/// The validation of one broker.
pub struct Validation {
    validator: OnceLock<Arc<dyn Validator>>,
    uncounted_bytes: Arc<Semaphore>,
    pub figures: Arc<Figures>,
}

impl Default for Validation {
    /// Without a validator, producers of topics with enforced rules are told to retry.
    fn default() -> Self {
        let uncounted_bytes = Arc::new(Semaphore::new(MAX_UNCOUNTED_BYTES));
        Self { validator: OnceLock::new(), uncounted_bytes, figures: Arc::default() }
    }
}

impl Validation {
    /// Sets the validator, unless there is one.
    pub fn install(&self, validator: Arc<dyn Validator>) {
        self.validator.get_or_init(|| validator);
    }

    /// Calls `append` under `rules`. Without a `judgement`, the batch may be [held back](PartitionError::is_held_back).
    pub(crate) fn append(
        &self,
        partition: &Partition,
        rules: &SchemaRules,
        judgement: Option<Judgement>,
        batch: &mut [u8],
        append: impl FnOnce(&mut [u8], Option<&mut Screen<'_>>) -> Result<Appended, PartitionError>,
    ) -> Result<Appended, PartitionError> {
        let topic = &partition.topic().name;
        let appended = match (&judgement, self.validator.get()) {
            _ if rules.enforced.is_empty() => append(batch, None),
            (None, Some(validator)) => append(batch, Some(&mut *validator.screen(topic, &rules.enforced))),
            (Some(Ok(findings)), _) if findings.named.is_empty() => append(batch, None),
            // This writes nothing. It succeeds if the log has the batch from another attempt.
            _ => append(batch, Some(&mut |_| false)),
        };
        let appended = appended.map_err(|error| match judgement {
            Some(judgement) if error.is_held_back() => partition.refuse(self.refusal(topic, judgement)),
            _ => error,
        })?;
        if !rules.counted.is_empty() && !appended.info.duplicate {
            self.count(topic, &rules.counted, batch, appended.info.record_count);
        }
        Ok(appended)
    }

    /// Judges a batch that was held back.
    pub(crate) async fn judge(&self, partition: &Partition, batch: &[u8]) -> Judgement {
        let validator = self.validator.get().ok_or_else(|| NoVerdict("the broker is starting".to_owned()))?;
        let topic = partition.topic();
        let (rules, batch) = (topic.config.load().schema_rules.enforced.clone(), Bytes::copy_from_slice(batch));
        validator.judge(Case { topic: topic.name.clone(), rules, batch, is_awaited: true }).await
    }

    fn refusal(&self, topic: &Arc<str>, judgement: Judgement) -> PartitionError {
        match judgement {
            Ok(findings) => {
                self.figures.add(topic, Outcome::Refused, &findings);
                let count = (findings.bad_ids + findings.bad_payloads) as usize;
                let named =
                    findings.named.into_iter().map(|(batch_index, reason)| RefusedRecord { batch_index, reason });
                let refused = RefusedRecords { named: named.collect(), count, for_timestamp: false };
                AppendError::RefusedRecords(Box::new(refused)).into()
            }
            Err(cause) => {
                self.figures.undecided_batches.fetch_add(1, Ordering::Relaxed);
                // Every client retries after this code, and knows that nothing was written.
                let message = format!("The records cannot be checked against their schemas now: {cause}");
                PartitionError::new(ErrorCode::NotEnoughReplicas, message)
            }
        }
    }

    /// Counts the invalid ones among the `records` of an appended batch, in the background.
    fn count(&self, topic: &Arc<str>, rules: &[Rule], batch: &[u8], records: u64) {
        let room = self.uncounted_bytes.clone().try_acquire_many_owned((batch.len() + CASE_OVERHEAD_BYTES) as u32);
        let (Some(validator), Ok(room)) = (self.validator.get(), room) else {
            return self.figures.add_unchecked(records);
        };
        let (topic, batch, figures) = (topic.clone(), Bytes::copy_from_slice(batch), self.figures.clone());
        let judgement = validator.judge(Case { topic: topic.clone(), rules: rules.to_vec(), batch, is_awaited: false });
        tokio::spawn(async move {
            match judgement.await {
                Ok(findings) => figures.add(&topic, Outcome::Written, &findings),
                Err(_) => figures.add_unchecked(records),
            }
            drop(room);
        });
    }
}
