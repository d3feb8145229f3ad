//! Writes dead letters with the owner's rights, at least once. `letter` has their form.
//!
//! A target sends its letters before its position passes them. No letter is given up: the delivery waits instead.

mod letter;

use std::slice;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::time::timeout;
use weir_client::{Admin, ClientError, NewRecord, NewTopic, Producer, ProducerConfig};
use weir_protocol::backoff::Backoff;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;

pub(crate) use self::letter::{Letter, detached};
use crate::halt::Halt;
use crate::job::{Counts, Job};

/// The largest record that a delivery reads, uncompressed. A new topic of letters takes it.
pub(crate) const MAX_RECORD_BYTES: usize = 64 << 20;
/// Room for the headers of a letter, and for the smaller letters in its batch.
const SPARE_BYTES: usize = 1 << 20;
/// Most letters that are encoded at once.
const PORTION_LETTERS: usize = 1000;
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// The writer of one job's letters.
pub(crate) struct Letters {
    job: Arc<Job>,
    /// Taken out during a write: after one that was dropped, its sequence numbers are of no use.
    producer: Mutex<Option<Producer>>,
}

impl Letters {
    pub(crate) fn new(job: &Arc<Job>) -> Self {
        Self { job: job.clone(), producer: Mutex::default() }
    }

    /// Writes `letters` to all in-sync replicas, and counts them. Fails only if the job ends before that.
    ///
    /// It waits here and not in a new run, which would repeat the letters that were written.
    pub(crate) async fn send(&self, letters: &[Letter]) -> Result<(), Halt> {
        let (job, definition) = (&self.job, &self.job.definition);
        for portion in letters.chunks(PORTION_LETTERS) {
            let mut unsent = portion.iter().map(|it| it.to_record(&definition.name, &definition.topic)).collect();
            let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
            while let Err(error) = self.write(&mut unsent).await {
                job.trouble(portion[0].partition, Some(self.explain(&error)));
                if timeout(backoff.next_pause(), job.ending()).await.is_ok() {
                    return Err(self.explain(&error));
                }
            }
            if !backoff.last_pause().is_zero() {
                job.trouble(portion[0].partition, None);
            }
            job.count(Counts { dead_letters: portion.len() as u64, ..Counts::default() });
        }
        Ok(())
    }

    /// Makes one attempt, and removes the records that were written.
    async fn write(&self, unsent: &mut Vec<NewRecord>) -> Result<(), Arc<ClientError>> {
        let topic = &self.job.settings.dead_letters;
        let mut kept = self.producer.lock().await;
        if kept.is_none() {
            self.ensure_topic().await?;
        }
        let mut producer = kept.take().unwrap_or_else(|| self.new_producer(Codec::None));
        let mut outcomes = producer.send(topic, unsent).await;
        // The record's own producer may have sent it alone, or compressed.
        let mut compressing = self.new_producer(Codec::Zstd);
        for (record, outcome) in unsent.iter().zip(&mut outcomes) {
            if outcome.as_ref().is_err_and(|error| is_too_large(error)) {
                *outcome = compressing.send(topic, slice::from_ref(record)).await.remove(0);
            }
        }
        let mut failed = outcomes.iter().map(Result::is_err);
        unsent.retain(|_| failed.next() == Some(true));
        outcomes.into_iter().try_for_each(|outcome| outcome.map(drop))?;
        *kept = Some(producer);
        Ok(())
    }

    fn new_producer(&self, codec: Codec) -> Producer {
        Producer::new(
            self.job.client.clone(),
            ProducerConfig { codec, create_topics: false, ..ProducerConfig::default() },
        )
    }

    async fn ensure_topic(&self) -> Result<(), ClientError> {
        let (client, topic) = (&self.job.client, &self.job.settings.dead_letters);
        client.invalidate(topic);
        match client.metadata_of(topic).await {
            Err(error) if error.is_unknown_topic() => {}
            known => return known.map(drop),
        }
        let configs = [
            ("cleanup.policy", "delete".to_owned()),
            ("max.message.bytes", (MAX_RECORD_BYTES + SPARE_BYTES).to_string()),
        ];
        match self.create_topic(configs.map(|(key, value)| (key.to_owned(), value)).into()).await {
            // A cluster with limits refuses that size for every topic.
            Err(error) if matches!(error.code(), Some(ErrorCode::PolicyViolation | ErrorCode::InvalidConfig)) => {
                self.create_topic(Vec::new()).await
            }
            created => created,
        }
    }

    async fn create_topic(&self, configs: Vec<(String, String)>) -> Result<(), ClientError> {
        let name = self.job.settings.dead_letters.clone();
        let topic = NewTopic { name, partitions: Some(1), replication_factor: None, configs, assignments: Vec::new() };
        match Admin::new(self.job.client.clone()).create_topics(&[topic], false).await?.pop() {
            Some((_, Err(error))) if error.code() != Some(ErrorCode::TopicAlreadyExists) => Err(error),
            _ => Ok(()),
        }
    }

    fn explain(&self, error: &ClientError) -> Halt {
        let (topic, owner) = (&self.job.settings.dead_letters, self.job.caller.name());
        let next = match error.code() {
            Some(ErrorCode::TopicAuthorizationFailed) => format!("allow {owner} to create and write {topic}"),
            _ if is_too_large(error) => format!("raise max.message.bytes and segment.bytes of {topic}"),
            _ => "see `weir health`".to_owned(),
        };
        let other = format!("weir delivery alter {} --dead-letters TOPIC", self.job.definition.name);
        Halt::wait(
            format!("a dead letter cannot be written to {topic}: {error}"),
            format!("{next}, or name another topic with `{other}`"),
        )
    }
}

fn is_too_large(error: &ClientError) -> bool {
    matches!(error.code(), Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge))
}
