//! Writes the records of dead letters to their partitions again.
//!
//! ```text
//! read letters behind the bookmark ──► send and mark them (`courier`) ──► move the bookmark
//! ```
//!
//! A run ends where the dead-letter topic ended at its start, so records that die again wait for the next. No letter is
//! deleted. The letters of a topic pass a `Screen` first.

mod claim;
mod courier;
mod seal;
pub mod single;
mod writer;

use std::collections::BTreeSet;
use std::ops::Range;

use serde::Serialize;
use weir_client::{Admin, Isolation};
use weir_private::settlement::MAX_SHIPMENT_LETTERS;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::bookmark::Bookmark;
use super::dead_letters::{self, LETTER_ISOLATION, LetterError, MAX_TOPIC_BYTES, Owner, Ranges, Unsettled};
use super::doubt::Decision;
use super::later::Standing;
use super::letter::{self, Letter, Origin};
use super::reader::Reader;
use super::screen::Screen;
use super::share_offsets::share_offsets;
use crate::failure::Failed;
use crate::finding::counted;
use crate::text::shell::quoted;
use crate::topics::lookup::partitions_of;
use courier::Courier;
use writer::Outgoing;

/// Most offsets between the letters of a portion. The bookmark needs an entry for each, also where compaction left no record.
const PORTION_OFFSETS: i64 = 100_000;
/// The size at which a portion ends.
pub const PORTION_BYTES: usize = 8 << 20;

/// The bounds of a run.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Most letters that are sent.
    pub max_letters: usize,
    /// Bounds the memory: batches are fetched one by one, and one that unpacks to more ends the run.
    pub max_batch_bytes: Option<usize>,
    /// Whether the letters are only counted.
    pub dry_run: bool,
}

/// The outcome of a run so far.
#[derive(Debug, Default, Serialize)]
pub struct Report {
    /// The name of the letters' owner.
    pub name: String,
    /// Whether nothing is written.
    pub dry_run: bool,
    /// Records that were written, or would be.
    pub sent: usize,
    /// The topics of these records.
    pub topics: BTreeSet<String>,
    /// Letters of this owner that were passed over, because their records cannot be found.
    pub unsendable: usize,
    /// Records in the dead-letter topic that are no letters of this owner.
    pub foreign: usize,
    /// Letters that were skipped, because an earlier one stands for the same record.
    #[serde(skip_serializing_if = "is_zero")]
    pub repeated: usize,
    /// Letters that were skipped, because their key has a later record.
    #[serde(skip_serializing_if = "is_zero")]
    pub superseded: usize,
    /// Letters that were skipped, because their delivery no longer knows whether they were discarded.
    #[serde(skip_serializing_if = "is_zero")]
    pub forgotten: usize,
    /// The delivery that has written the last letter, if one has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub delivery: Option<String>,
    /// The letters in doubt that were discarded, in words.
    #[serde(skip)]
    discarded: Option<String>,
    /// Whether keys were not checked, because the user may not see if the topic is compacted.
    #[serde(skip)]
    is_unchecked: bool,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Report {
    fn add(&mut self, sent: &Outgoing) {
        self.sent += 1;
        self.topics.insert(sent.target.topic.to_string());
    }

    /// Lines about the letters that were skipped or not checked, and about a better command.
    pub fn remarks(&self) -> Vec<String> {
        let skipped = |count, cause| (count > 0).then(|| format!("skipped {} {cause}", counted(count, "dead letter")));
        let unchecked =
            format!("keys were not checked for later records, which needs DescribeConfigs on {}", self.name);
        let better = |name: &String| {
            let command = format!("weir delivery redrive {}", quoted(name));
            format!(
                "`{command}` sends a delivery's dead letters to its target alone; using both commands sends them twice"
            )
        };
        let remarks = [
            skipped(self.repeated, "whose record an earlier one stands for"),
            skipped(self.superseded, "whose key has a later record"),
            skipped(self.forgotten, "that a delivery has redriven or discarded long ago"),
            self.discarded.as_ref().map(|letters| format!("discarded {letters}, which were in doubt")),
            self.is_unchecked.then_some(unchecked),
            self.delivery.as_ref().map(better),
        ];
        remarks.into_iter().flatten().collect()
    }
}

/// A delivery's reason to keep one of its letters from a redrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LeftOut {
    /// It was retried or discarded.
    Marked,
    /// It may have had a mark that has made room for later ones.
    Forgotten,
}

/// A test of a record in the dead-letter topic.
type LetterTest = Box<dyn Fn(&Record) -> Option<LeftOut> + Send + Sync>;

/// One run.
pub struct Redrive<'a> {
    admin: &'a Admin,
    owner: Owner<'a>,
    /// `None` in a dry run.
    courier: Option<Courier<'a>>,
    /// The bookmark at the start. It only saves work: the courier sends no letter that is settled since.
    settled: Bookmark,
    /// The offsets in the owner's partitions. A letter can name any topic, and only these are written to.
    sources: Ranges,
    /// The offsets of the dead-letter topic that are still to be read; no range is empty.
    unread: Ranges,
    letters: Reader,
    originals: Reader,
    screen: Option<Screen<'a>>,
    checks_keys: bool,
    left_out: LetterTest,
    max_letters: usize,
    report: Report,
}

impl<'a> Redrive<'a> {
    /// A run over the letters of `owner` in `topic`.
    pub async fn new(admin: &'a Admin, topic: &str, owner: Owner<'a>, limits: Limits) -> Result<Self, LetterError> {
        let letters = dead_letters::letters(admin, owner, &partitions_of(admin, topic).await?).await?;
        let courier = if limits.dry_run { None } else { Some(Courier::new(admin, topic, owner, &letters).await?) };
        let Unsettled { ranges: mut unread, bookmark: settled } = letters;
        unread.retain(|_, offsets| !offsets.is_empty());
        let (name, partitions) = match owner {
            Owner::Queue(queue) => (queue, share_offsets(admin, queue).await?.into_keys().collect()),
            Owner::Topic(topic) => (topic, partitions_of(admin, topic).await?),
        };
        let screen = match owner {
            Owner::Queue(_) => None,
            Owner::Topic(topic) => Some(Screen::new(admin, topic, limits.max_batch_bytes).await?),
        };
        Ok(Self {
            admin,
            owner,
            courier,
            settled,
            sources: dead_letters::kept(admin, &partitions, Isolation::ReadUncommitted).await?,
            unread,
            letters: Reader::new(admin, LETTER_ISOLATION, limits.max_batch_bytes),
            originals: Reader::new(admin, Isolation::ReadUncommitted, limits.max_batch_bytes),
            screen,
            checks_keys: true,
            left_out: Box::new(|_| None),
            max_letters: limits.max_letters,
            report: Report { name: name.to_owned(), dry_run: limits.dry_run, ..Report::default() },
        })
    }

    /// Also sends the letters whose key has a later record, or may have one.
    pub fn include_superseded(&mut self) {
        self.checks_keys = false;
    }

    /// Decides about the first letters in doubt that the run meets. Without a decision, they end the run.
    pub fn decide(&mut self, decision: Option<Decision>) {
        if let Some(courier) = &mut self.courier {
            courier.decision = decision;
        }
    }

    /// Leaves out the letters that are settled by other means than the bookmark.
    pub fn leave_out(&mut self, test: impl Fn(&Record) -> Option<LeftOut> + Send + Sync + 'static) {
        self.left_out = Box::new(test);
    }

    /// Whether all letters are read, or enough are sent.
    pub fn is_done(&self) -> bool {
        self.unread.is_empty() || self.report.sent >= self.max_letters
    }

    /// The outcome so far.
    pub fn report(&self) -> &Report {
        &self.report
    }

    /// The warning that letters can be sent twice, once the run has begun to send without a claim.
    pub fn warning(&self) -> Option<String> {
        self.courier.as_ref()?.warning()
    }

    /// Sends the next letters, and calls `remark` for each that it skips, and with warnings. After an error, the run is over.
    pub async fn send_portion(&mut self, mut remark: impl FnMut(String)) -> Result<(), LetterError> {
        let Some((partition, mut offsets)) = self.unread.pop_first() else { return Ok(()) };
        let letters = self.read_portion(&partition, &mut offsets, &mut remark).await?;
        if let Some(courier) = &mut self.courier {
            if let Some(first) = letters.first() {
                // This also proves the right to move the bookmark, without which each run would send the same letters.
                Box::pin(courier.move_to(&partition, first.offset)).await?;
            }
            // Boxed, to keep the futures of the callers small.
            let unshipped = Box::pin(courier.send(&partition, letters, |letter| self.report.add(letter))).await?;
            if !unshipped.is_empty() {
                Box::pin(courier.send_claimed(&partition, unshipped, |letter| self.report.add(letter), remark)).await?;
            }
            self.report.discarded.clone_from(&courier.discarded);
            Box::pin(courier.move_to(&partition, offsets.start)).await?;
        } else {
            letters.iter().for_each(|letter| self.report.add(letter));
        }
        if !offsets.is_empty() {
            self.unread.insert(partition, offsets);
        }
        Ok(())
    }

    /// Takes a portion off `offsets`, and returns its letters that are to be sent.
    async fn read_portion(
        &mut self,
        partition: &TopicPartition,
        offsets: &mut Range<i64>,
        mut remark: impl FnMut(String),
    ) -> Result<Vec<Outgoing>, LetterError> {
        let mut letters = Vec::<Outgoing>::new();
        let mut bytes = 0;
        for _ in 0..MAX_SHIPMENT_LETTERS {
            if self.report.sent + letters.len() >= self.max_letters || bytes >= PORTION_BYTES {
                break;
            }
            let end = letters.first().map_or(offsets.end, |first| offsets.end.min(first.offset + PORTION_OFFSETS));
            let Some(found) = self.letters.first_in(partition, offsets.start..end).await? else {
                offsets.start = end;
                break;
            };
            offsets.start = found.offset + 1;
            let Some(letter) = Letter::of(&found).filter(|letter| self.owner.has(letter)) else {
                self.report.foreign += 1;
                continue;
            };
            if self.settled.is_settled(partition, found.offset) {
                continue;
            }
            if let Some(reason) = (self.left_out)(&found) {
                self.report.forgotten += usize::from(reason == LeftOut::Forgotten);
                continue;
            }
            let record = match self.record_of(&letter, &found).await? {
                Ok(record) => match self.screen(partition, &letter, &found, offsets.end).await? {
                    Some(Standing::Current) => Ok(record),
                    Some(Standing::Unknown) => Err("retention hides whether its key has a later record".to_owned()),
                    Some(Standing::Superseded) => {
                        self.report.superseded += 1;
                        continue;
                    }
                    None => {
                        self.report.repeated += 1;
                        continue;
                    }
                },
                Err(cause) => Err(cause),
            };
            match record {
                Ok((target, record)) => {
                    bytes += letter::size_bytes(&record);
                    letters.push(Outgoing { offset: found.offset, target, record: letter.revived(&record) });
                }
                Err(cause) => {
                    self.report.unsendable += 1;
                    remark(format!("the dead letter at offset {} of {partition} is skipped: {cause}", found.offset));
                }
            }
        }
        Ok(letters)
    }

    /// The standing of a letter's key; `None` if the letter repeats an earlier one.
    async fn screen(
        &mut self,
        partition: &TopicPartition,
        letter: &Letter<'_>,
        found: &Record,
        end: i64,
    ) -> Result<Option<Standing>, LetterError> {
        let Some(screen) = &mut self.screen else { return Ok(Some(Standing::Current)) };
        // Any producer can write the header, and its text is shown.
        let is_name = |name: &&str| name.len() < 256 && name.bytes().all(|byte| byte.is_ascii_graphic());
        if let Some(name) = letter.delivery().filter(is_name) {
            self.report.delivery = Some(name.to_owned());
        }
        let left_out = &self.left_out;
        if screen.is_repeated(partition, found, &|record| left_out(record).is_some()).await? {
            return Ok(None);
        }
        if !self.checks_keys {
            return Ok(Some(Standing::Current));
        }
        self.report.is_unchecked |= screen.is_compacted.is_none() && letter.delivery().is_none() && found.key.is_some();
        screen.standing(partition, found, end).await.map(Some)
    }

    /// The record that a letter stands for, and its partition; or the reason why it has none.
    async fn record_of(
        &mut self,
        letter: &Letter<'_>,
        found: &Record,
    ) -> Result<Result<(TopicPartition, Record), String>, LetterError> {
        let Some(Origin { partition: source, offset }) = letter.origin() else {
            return Ok(Err("its headers name no record".to_owned()));
        };
        Ok(match (self.sources.get(&source), self.owner) {
            (None, Owner::Queue(_)) => {
                check_visible(self.admin, &source.topic).await?;
                Err(format!("the queue does not read {source}"))
            }
            (None, Owner::Topic(_)) => Err(format!("there is no partition {source}")),
            (Some(_), _) if letter.has_copy() => Ok((source, found.clone())),
            (Some(kept), _) => {
                let wanted = offset.max(kept.start)..offset.saturating_add(1).min(kept.end);
                match self.originals.first_in(&source, wanted).await? {
                    Some(record) if letter.stands_for(&record) => Ok((source, record)),
                    Some(_) => Err(format!("it has no copy, and {source} has another record at offset {offset} now")),
                    None => Err(format!("it has no copy, and {source} no longer has offset {offset}")),
                }
            }
        })
    }
}

/// Fails if the user may not describe `topic`. The queue may read it unseen, and its letters must not be skipped for good.
async fn check_visible(admin: &Admin, topic: &str) -> Result<(), Failed> {
    if topic.len() > MAX_TOPIC_BYTES {
        return Ok(());
    }
    let failed = |error| Failed::new(format!("find topic {}, which a dead letter names", topic.escape_debug()), error);
    match admin.describe_topics(&[topic]).await.map_err(failed)?.pop() {
        Some((_, Err(error))) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => Err(failed(error)),
        _ => Ok(()),
    }
}
