//! `weir queue redrive`: writes the records of a queue's dead letters to their partitions again.
//!
//! ```text
//! read letters behind the bookmark ──► write their records ──► move the bookmark
//! ```
//!
//! The bookmark moves only after the records are written, so a run that is killed loses none, and the next one repeats at
//! most one portion. A run ends where the dead-letter topic ended at its start, so records that die again wait for the next.
//! No letter is deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::pin::pin;
use std::slice;
use std::sync::Arc;

use clap::Args;
use serde::Serialize;
use weir_client::{Admin, CommittedOffsets, ConfigResource, NewRecord, Producer, ProducerConfig};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::letter::{self, Origin};
use super::reader::Reader;
use super::{dead_letters, lookup};
use crate::admin::setting::settings;
use crate::admin::share_offsets::share_offsets;
use crate::admin::topic_lookup;
use crate::connection::candidates;
use crate::error::{CommandError, Failure, refusal};
use crate::input::help::examples;
use crate::input::patience::Patience;
use crate::output::finding::counted;
use crate::output::{self, Format};
use crate::process::interrupted::{end_by, signalled};
use weir_admin::text::shell::quoted;

/// Limits of a portion: the letters between two moves of the bookmark.
const PORTION_LETTERS: usize = 1000;
const PORTION_BYTES: usize = 8 << 20;

/// Send a queue's dead letters back to the topics that they came from. Other groups that read those topics get the records
/// again too.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir queue redrive jobs --dry-run", "weir queue redrive jobs"])]
pub(super) struct Arguments {
    /// The queue.
    #[arg(add = candidates::queues())]
    name: String,
    /// Send at most this many.
    #[arg(long, short = 'n', value_name = "N", alias = "limit", value_parser = clap::value_parser!(u64).range(1..))]
    max: Option<u64>,
    /// Only count what would be sent.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    pub(super) patience: Patience,
}

#[derive(Debug, thiserror::Error)]
enum RedriveError {
    #[error("queue {0} has no dead-letter topic")]
    NoTopic(String),
    #[error("{} could not be sent", counted(*.count, "dead letter"))]
    Unsendable { count: usize, topic: String },
}

impl Failure for RedriveError {
    fn hint(&self) -> Option<String> {
        Some(match self {
            Self::NoTopic(name) => {
                format!("`weir queue create {} --dead-letter-topic TOPIC` gives it one", quoted(name))
            }
            Self::Unsendable { topic, .. } => {
                format!(
                    "`weir consume {} --from earliest -e -o json` shows all letters; none is deleted",
                    quoted(topic)
                )
            }
        })
    }
}

/// The output of `-o json`.
#[derive(Debug, Default, Serialize)]
struct Report {
    name: String,
    dry_run: bool,
    /// Records that were written, or would be.
    sent: usize,
    /// The topics of these records.
    topics: BTreeSet<String>,
    /// Letters of this queue that were passed over, because their records cannot be found.
    unsendable: usize,
    /// Records in the dead-letter topic that are no letters of this queue.
    foreign: usize,
}

struct Redrive<'a> {
    admin: &'a Admin,
    producer: Producer,
    /// For records whose batch was too large: their first producer may have sent them alone, or compressed.
    compressing: Producer,
    /// The offsets in the partitions that the group reads. A letter can name any topic, and only these are written to.
    sources: BTreeMap<TopicPartition, Range<i64>>,
    letters: Reader,
    originals: Reader,
    left: usize,
    report: Report,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    lookup::existing(admin, name).await?;
    let settings = settings(admin, &ConfigResource::Group(name.clone())).await?;
    let topic = dead_letters::topic_in(&settings).ok_or_else(|| RedriveError::NoTopic(name.clone()))?;
    let partitions = topic_lookup::partitions(admin, topic, &[]).await.map_err(|error| match error {
        CommandError::Client { .. } => error,
        missing => missing.with_hint(Some(format!("`weir queue create {}` makes it anew", quoted(name)))),
    })?;
    let letters = dead_letters::letters(admin, name, &partitions).await?;
    let mut redrive = Redrive::new(admin, arguments).await?;
    let (mut outcome, mut ended_by) = (Ok(()), None);
    for (partition, mut offsets) in letters {
        while !offsets.is_empty() && redrive.left > 0 && outcome.is_ok() && ended_by.is_none() {
            let mut portion = pin!(redrive.send_portion(&partition, &mut offsets));
            // A signal ends the run after this portion, and a second one at once.
            (ended_by, outcome) = tokio::select! {
                biased;
                signal = signalled() => (Some(signal), portion.await),
                sent = &mut portion => (None, sent),
            };
        }
    }
    let report = redrive.report;
    report.print(format)?;
    if let Some(signal) = ended_by {
        end_by(signal);
    }
    let unsendable = RedriveError::Unsendable { count: report.unsendable, topic: topic.to_owned() };
    CommandError::both(outcome, if report.unsendable == 0 { Ok(()) } else { Err(unsendable.into()) })
}

impl<'a> Redrive<'a> {
    async fn new(admin: &'a Admin, arguments: &Arguments) -> Result<Self, CommandError> {
        let partitions: Vec<_> = share_offsets(admin, &arguments.name).await?.into_keys().collect();
        let config = |codec| ProducerConfig { codec, create_topics: false, ..ProducerConfig::default() };
        Ok(Self {
            admin,
            producer: Producer::new(admin.client().clone(), config(Codec::None)),
            compressing: Producer::new(admin.client().clone(), config(Codec::Zstd)),
            sources: dead_letters::kept(admin, &partitions).await?,
            letters: Reader::new(admin),
            originals: Reader::new(admin),
            left: arguments.max.map_or(usize::MAX, |max| usize::try_from(max).unwrap_or(usize::MAX)),
            report: Report { name: arguments.name.clone(), dry_run: arguments.dry_run, ..Report::default() },
        })
    }

    /// Sends the first letters at `offsets`, and takes them off that range.
    async fn send_portion(&mut self, partition: &TopicPartition, offsets: &mut Range<i64>) -> Result<(), CommandError> {
        if !self.report.dry_run && self.report.sent == 0 {
            // Without the right to move the bookmark, each run would send the same letters.
            self.move_bookmark(partition, offsets.start).await?;
        }
        let (mut by_topic, mut count, mut bytes) = (BTreeMap::<Arc<str>, Vec<NewRecord>>::new(), 0, 0);
        while count < PORTION_LETTERS.min(self.left) && bytes < PORTION_BYTES {
            let Some(found) = self.letters.first_in(partition, offsets.clone()).await? else {
                offsets.start = offsets.end;
                break;
            };
            offsets.start = found.offset + 1;
            if let Some((origin, record)) = self.record_of(partition, found).await? {
                (count, bytes) = (count + 1, bytes + letter::size_bytes(&record));
                let record = NewRecord { partition: Some(origin.partition), ..letter::revived(record) };
                by_topic.entry(origin.topic).or_default().push(record);
            }
        }
        for (topic, records) in by_topic {
            if !self.report.dry_run {
                self.write(&topic, &records).await?;
            }
            (self.left, self.report.sent) = (self.left - records.len(), self.report.sent + records.len());
            self.report.topics.insert(topic.to_string());
        }
        if self.report.dry_run { Ok(()) } else { self.move_bookmark(partition, offsets.start).await }
    }

    /// The record that a letter stands for, and its partition. Counts a letter that has none.
    async fn record_of(
        &mut self,
        partition: &TopicPartition,
        found: Record,
    ) -> Result<Option<(TopicPartition, Record)>, CommandError> {
        if !letter::is_of(&found, &self.report.name) {
            self.report.foreign += 1;
            return Ok(None);
        }
        let cause = match letter::origin(&found) {
            None => "its headers name no record".to_owned(),
            Some(Origin { partition: source, offset }) => match self.sources.get(&source) {
                None => format!("the queue does not read {source}"),
                Some(_) if letter::has_copy(&found) => return Ok(Some((source, letter::detached(&found)))),
                Some(kept) => {
                    let wanted = offset.max(kept.start)..offset.saturating_add(1).min(kept.end);
                    if let Some(record) = self.originals.first_in(&source, wanted).await? {
                        return Ok(Some((source, letter::detached(&record))));
                    }
                    format!("it has no copy, and {source} no longer has offset {offset}")
                }
            },
        };
        self.report.unsendable += 1;
        output::remark(&format!("the letter at offset {} of {partition} is passed over: {cause}", found.offset));
        Ok(None)
    }

    async fn write(&mut self, topic: &str, records: &[NewRecord]) -> Result<(), CommandError> {
        for (record, mut outcome) in records.iter().zip(self.producer.send(topic, records).await) {
            let code = outcome.as_ref().err().and_then(|error| error.code());
            if matches!(code, Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge)) {
                outcome = self.compressing.send(topic, slice::from_ref(record)).await.remove(0);
            }
            outcome.map_err(|error| {
                CommandError::client(format!("write to topic {topic}"), refusal::of_producer(&error, topic))
            })?;
        }
        Ok(())
    }

    async fn move_bookmark(&self, partition: &TopicPartition, offset: i64) -> Result<(), CommandError> {
        let offsets = CommittedOffsets::from([(partition.clone(), offset)]);
        dead_letters::move_bookmark(self.admin, &self.report.name, &offsets).await
    }
}

impl Report {
    fn print(&self, format: Format) -> Result<(), CommandError> {
        let topics = self.topics.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        let verb = if self.dry_run { "would send" } else { "sent" };
        match format {
            Format::Json => output::print_json(self)?,
            Format::Table if self.sent == 0 => {
                output::print(&format!("{verb} no dead letters of queue {}", self.name))?
            }
            Format::Table => output::print(&format!("{verb} {} back to {topics}", counted(self.sent, "dead letter")))?,
        }
        if self.sent > 0 {
            output::remark(&format!("every other group that reads {topics} gets these records again too"));
        }
        Ok(())
    }
}
