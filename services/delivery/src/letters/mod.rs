//! Writes dead letters with the owner's rights, one for a record.
//!
//! A target sends its letters before its position passes them. No letter is given up: the delivery waits instead. The next
//! run finds the letters whose commit has failed (`source/written`). A node that is frozen just before its write, or a lost
//! acknowledgement, can still leave a second copy, which a redrive drops.
//!
//! | file | owns |
//! |---|---|
//! | `letter`, `signer` | the form of a letter; its signature and encryption |
//! | `correction` | a letter's copy with another value |
//! | `journal` | the places of uncommitted letters |
//! | `promises` | for files and topics, the letters that bind before they are written, and those that are void |

mod correction;
mod journal;
mod letter;
mod promises;
mod signer;

use std::collections::BTreeMap;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use serde::de::IgnoredAny;
use tokio::sync::Mutex;
use tokio::time::timeout;
use uuid::Uuid;
pub(crate) use weir_admin::queues::letter::detached;
use weir_client::{Admin, ClientError, Isolation, NewRecord, NewTopic, OffsetSpec, Producer, ProducerConfig};
use weir_protocol::backoff::Backoff;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicId, TopicPartition};

pub(crate) use self::correction::write_corrected;
pub(crate) use self::journal::Journal;
use self::journal::{Write, round_of};
pub(crate) use self::letter::{Letter, Restored, restore};
pub(crate) use self::signer::{Signer, random};
use crate::halt::Halt;
use crate::job::{Definition, Fate, Job, Progress};
use crate::memory::MAX_RECORD_BYTES;
use crate::position::partition_of;
use crate::settings::Target;
use crate::state::Transaction;

/// Room for the headers of a letter, and for the smaller letters in its batch.
pub(crate) const SPARE_BYTES: usize = 1 << 20;
/// Most letters that are encoded at once.
const PORTION_LETTERS: usize = 1000;
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// The reason why an attempt has failed.
enum Setback {
    Write(Arc<ClientError>),
    State(Halt),
    /// The run is outdated, and must end.
    Fenced(Halt),
}

impl From<ClientError> for Setback {
    fn from(error: ClientError) -> Self {
        Self::Write(Arc::new(error))
    }
}

/// The writer of one run's letters.
pub(crate) struct Letters {
    job: Arc<Job>,
    run: Uuid,
    /// The journals at the start of the run. Any other one, unless it is the run's own, reveals another writer.
    inherited: BTreeMap<i32, Journal>,
    /// Taken out during a write: after one that was dropped, its sequence numbers are of no use.
    producer: Mutex<Option<Producer>>,
}

impl Letters {
    pub(crate) fn new(job: &Arc<Job>) -> Self {
        // A journal that cannot be read halts the source.
        let inherited = Journal::of_inputs(job).unwrap_or_default();
        Self { job: job.clone(), run: Uuid::new_v4(), inherited, producer: Mutex::default() }
    }

    /// Writes `letters` to all in-sync replicas. They are counted when a position passes them. Fails only if the job ends
    /// before that, or if another run has taken its place.
    pub(crate) async fn send(&self, letters: &[Letter]) -> Result<(), Halt> {
        self.send_while(letters, None).await
    }

    /// The same, but it also fails once the state lacks the key `claim`.
    pub(crate) async fn send_while(&self, letters: &[Letter], claim: Option<&str>) -> Result<(), Halt> {
        let job = &self.job;
        for portion in letters.chunks(PORTION_LETTERS) {
            let mut unsent = portion.iter().filter(|letter| !letter.is_written).collect();
            let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
            while let Err(setback) = self.write(&mut unsent, claim).await {
                let halt = match setback {
                    Setback::Write(error) => self.explain(&error),
                    Setback::State(halt) => halt,
                    Setback::Fenced(halt) => return Err(halt),
                };
                job.trouble(portion[0].input, Some(halt.clone()));
                if timeout(backoff.next_pause(), job.ending()).await.is_ok() {
                    return Err(halt);
                }
            }
            if !backoff.last_pause().is_zero() {
                job.trouble(portion[0].input, None);
            }
            portion.iter().for_each(|letter| job.note_fate(letter.input, letter.offset(), Fate::Rejected));
        }
        Ok(())
    }

    /// Whether no other run has announced a letter of this run's inputs since its start. Otherwise this run may hold a record
    /// that has a letter, and must not commit.
    pub(crate) fn is_sole_writer(&self, transaction: &Transaction<'_>) -> Result<bool, Halt> {
        let journals = Journal::all(transaction, &self.job.definition)?;
        Ok(!journals.iter().any(|(input, journal)| self.job.inputs.contains(input) && self.is_foreign(*input, journal)))
    }

    fn is_foreign(&self, input: i32, journal: &Journal) -> bool {
        journal.run != self.run && self.inherited.get(&input).is_none_or(|known| known.entries != journal.entries)
    }

    /// Makes one attempt, and removes the letters that were written.
    async fn write(&self, unsent: &mut Vec<&Letter>, claim: Option<&str>) -> Result<(), Setback> {
        if unsent.is_empty() {
            return Ok(());
        }
        let Job { definition, settings, .. } = &*self.job;
        let topic = &settings.dead_letters;
        let mut kept = self.producer.lock().await;
        if kept.is_none() {
            self.ensure_topic().await?;
        }
        let mut producer = kept.take().unwrap_or_else(|| self.new_producer(Codec::None));
        let (topic_id, writes) = self.place(unsent).await?;
        let signer = self.announce(topic_id, &writes, unsent, claim).await?;
        let record_of = |letter: &&Letter| NewRecord {
            partition: Some(PartitionIndex(writes[&letter.input].partition)),
            ..signer.sign(self.job.stamp(), letter.to_record(&definition.name, &definition.topic))
        };
        let records: Vec<_> = unsent.iter().map(record_of).collect();
        let mut outcomes = producer.send(topic, &records).await;
        // The record's own producer may have sent it alone, or compressed.
        let mut compressing = self.new_producer(Codec::Zstd);
        for (record, outcome) in records.iter().zip(&mut outcomes) {
            if outcome.as_ref().is_err_and(|error| is_too_large(error)) {
                *outcome = compressing.send(topic, slice::from_ref(record)).await.remove(0);
            }
        }
        let mut failed = outcomes.iter().map(Result::is_err);
        unsent.retain(|_| failed.next() == Some(true));
        outcomes.into_iter().try_for_each(|outcome| outcome.map(drop)).map_err(Setback::Write)?;
        *kept = Some(producer);
        Ok(())
    }

    /// Returns the id of the dead-letter topic, and the place there for the letters of each input.
    async fn place(&self, letters: &[&Letter]) -> Result<(TopicId, BTreeMap<i32, Write>), ClientError> {
        let Job { client, settings, .. } = &*self.job;
        let name = settings.dead_letters.as_str();
        let metadata = client.retry(|_| client.metadata_of(name)).await?;
        let topic = metadata.topics.get(name).filter(|topic| !topic.partitions.is_empty());
        let topic = topic.ok_or_else(|| ClientError::UnknownTopicOrPartition { subject: name.to_owned() })?;
        let mut writes = BTreeMap::new();
        for letter in letters {
            let partition = partition_of(letter.input) % topic.partitions.len() as i32;
            let write = writes.entry(letter.input).or_insert(Write { partition, from: 0, through: 0 });
            write.through = write.through.max(self.job.base() + letter.offset());
        }
        let place = |write: &Write| TopicPartition::new(name, write.partition);
        let wanted: BTreeMap<_, _> = writes.values().map(|write| (place(write), OffsetSpec::Latest)).collect();
        let ends = client.list_offsets(&Vec::from_iter(wanted), Isolation::ReadUncommitted).await?;
        for write in writes.values_mut() {
            write.from = ends.get(&place(write)).and_then(|end| end.offset).unwrap_or(0);
        }
        Ok((topic.id.unwrap_or_default(), writes))
    }

    /// Enters `writes` in the journals, unless another run has written letters of their inputs, or passed their records.
    async fn announce(
        &self,
        topic_id: TopicId,
        writes: &BTreeMap<i32, Write>,
        letters: &[&Letter],
        claim: Option<&str>,
    ) -> Result<Signer, Setback> {
        let job = &self.job;
        let known = job.positions();
        let overtaken = || Halt::wait("another node has delivered a partition meanwhile", "wait a moment");
        let mut owed = job.unwritten_letters.lock().clone();
        owed.extend(letters.iter().map(|letter| (letter.input, letter.offset())));
        let update = job.node.state.update(|transaction| {
            if let Err(halt) = job.confirm(transaction) {
                return Ok(Err(halt));
            }
            let current = transaction.get::<Definition>(&Definition::key_of(&job.definition.name))?;
            if current.is_some_and(|current| current.dead_letters != job.definition.dead_letters) {
                return Ok(Err(Halt::wait("its dead-letter topic has changed", "wait a moment")));
            }
            if let Some(claim) = claim
                && transaction.get::<IgnoredAny>(claim)?.is_none()
            {
                return Ok(Err(overtaken()));
            }
            let stored = Progress::read(transaction, &job.definition)?;
            let mut journals = Vec::new();
            for (input, write) in writes {
                let key = Journal::key(&job.definition, *input);
                let found = transaction.get::<Journal>(&key)?;
                let committed = stored.position(*input).offset;
                let is_foreign = found.as_ref().is_some_and(|found| self.is_foreign(*input, found));
                if is_foreign || known.get(input).is_some_and(|it| it.offset < committed) {
                    return Ok(Err(overtaken()));
                }
                let mut journal = found.unwrap_or_default();
                journal.run = self.run;
                let round = round_of(*input, job.definition.round);
                journal.enter(round, topic_id, committed, *write);
                if matches!(job.settings.target, Target::Files(_) | Target::Topic(_)) {
                    let owed = owed.range((*input, i64::MIN)..=(*input, i64::MAX));
                    journal.promises.announce(round, committed, owed.map(|(_, offset)| job.base() + offset).collect());
                }
                journals.push((key, journal));
            }
            journals.into_iter().for_each(|(key, journal)| transaction.put(key, &journal));
            Signer::ensure(transaction, &job.definition).map(Ok)
        });
        update.await.map_err(Setback::State)?.map_err(Setback::Fenced)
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
