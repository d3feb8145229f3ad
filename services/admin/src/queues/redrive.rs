//! Has the records of dead letters delivered again.
//!
//! ```text
//!                                   ┌─► revive the originals in the queue ──┐
//! read letters behind the bookmark ─┤                                       ├─► move the bookmark
//!                                   └─► append new records (`append`) ──────┘
//! ```
//!
//! A queue's letter is revived if its original is still there. The queue ignores a letter that it has revived before, so runs
//! may overlap or be interrupted. Any other letter is appended, after a `Screen` if it is a topic's.
//!
//! A run ends where the dead-letter topic ended at its start, so records that die again wait for the next. No letter is deleted.

mod append;
mod report;
pub mod single;

use std::collections::BTreeMap;
use std::ops::Range;

use futures_util::future::try_join_all;
use weir_client::{Admin, Isolation};
use weir_private::settlement::{MAX_REVIVED_LETTERS, Revival, RevivedLetter, Settled, Settlement, key_hash};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;

use super::bookmark::{Bookmark, Marker};
use super::dead_letters::{self, LETTER_ISOLATION, LetterError, MAX_TOPIC_BYTES, Owner, Ranges, Unsettled};
use super::later::Standing;
use super::letter::{self, Letter, Origin};
use super::reader::Reader;
use super::screen::Screen;
use super::share_offsets::share_offsets;
use super::{copies, settlement};
use crate::brokers;
use crate::failure::Failed;
use crate::topics::lookup::partitions_of;
use append::{Appender, Outgoing};
pub use report::Report;

/// The size at which a portion ends.
pub const PORTION_BYTES: usize = 8 << 20;
/// Most records in one transaction.
const MAX_APPENDED: usize = 1_000;

/// The bounds and the choices of a run.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Most letters that are sent.
    pub max_letters: Option<usize>,
    /// Bounds the memory: batches are fetched one by one, and one that unpacks to more ends the run.
    pub max_batch_bytes: Option<usize>,
    /// Whether the letters are only counted.
    pub dry_run: bool,
    /// Whether records are appended without a transaction.
    pub at_least_once: bool,
    /// Whether a topic also gets the letters whose key has a later record, or may have one.
    pub includes_superseded: bool,
    /// The deliveries that use the dead-letter topic, each with the time of its creation. The run ends at one of their letters.
    pub deliveries: BTreeMap<String, i64>,
}

/// The way back of a letter's record.
enum Way {
    Revive(TopicPartition, RevivedLetter),
    Append(Outgoing),
}

/// Letters that are read, and not sent yet.
pub struct Portion {
    partition: TopicPartition,
    /// The offset after them. `None` for a single letter, which leaves earlier ones as they are.
    end: Option<i64>,
    ways: Vec<Way>,
}

/// One run.
pub struct Redrive<'a> {
    admin: &'a Admin,
    owner: Owner<'a>,
    options: Options,
    /// Whether the brokers can revive records and mark single letters.
    is_weir: bool,
    marker: Marker<'a>,
    appender: Appender<'a>,
    /// The bookmark as it was last read.
    settled: Bookmark,
    /// The offsets in the owner's partitions. A letter can name any topic, and only these are written to.
    sources: Ranges,
    /// The offsets of the dead-letter topic that are still to be read; no range is empty.
    unread: Ranges,
    letters: Reader,
    originals: Reader,
    screen: Option<Screen<'a>>,
    report: Report,
}

impl Way {
    /// The offset of the letter.
    fn offset(&self) -> i64 {
        match self {
            Self::Revive(_, letter) => letter.offset,
            Self::Append(letter) => letter.offset,
        }
    }

    fn appended(&self) -> Option<&Outgoing> {
        if let Self::Append(letter) = self { Some(letter) } else { None }
    }
}

impl Portion {
    /// A topic that gets new records from it.
    pub fn appends_to(&self) -> Option<&str> {
        self.ways.iter().find_map(Way::appended).map(|letter| &*letter.target.topic)
    }
}

impl<'a> Redrive<'a> {
    /// A run over the letters of `owner` in `topic`. Fails if they follow a link's source.
    pub async fn new(
        admin: &'a Admin,
        topic: &'a str,
        owner: Owner<'a>,
        options: Options,
    ) -> Result<Self, LetterError> {
        let (name, decisive, partitions, screen) = match owner {
            Owner::Queue(queue) => (queue, topic, share_offsets(admin, queue).await?.into_keys().collect(), None),
            // The target may be promoted before its dead-letter topic.
            Owner::Topic(target) => {
                let screen = Screen::new(admin, target, options.max_batch_bytes).await?;
                (target, target, partitions_of(admin, target).await?, Some(screen))
            }
        };
        let of_letters = partitions_of(admin, topic).await?;
        let Unsettled { ranges: mut unread, bookmark: mut settled } =
            dead_letters::letters(admin, owner, &of_letters).await?;
        let mut marker = Marker::new(admin, owner.bookmark_group());
        for (partition, offsets) in unread.iter().filter(|(partition, _)| settled.start(partition).is_none()) {
            marker.unbegun.insert(partition.clone(), offsets.start);
        }
        let indexes = of_letters.iter().map(|it| it.partition.get()).collect();
        let mut appender = Appender::new(admin, topic, indexes, owner, options.at_least_once);
        if !options.dry_run {
            copies::refuse(admin, format!("send or discard dead letters of {owner}"), &[decisive]).await?;
            match appender.settle_receipts(&mut marker).await {
                Ok(true) => settled = Bookmark::read(admin, &marker.group).await?,
                Ok(false) | Err(LetterError::NoTransaction(_)) => {}
                Err(error) => return Err(error),
            }
        }
        unread.retain(|_, offsets| !offsets.is_empty());
        let is_weir = brokers::is_weir(admin.client()).await;
        Ok(Self {
            admin,
            owner,
            is_weir: is_weir.map_err(|error| Failed::new("describe the cluster", error))?,
            marker,
            appender,
            settled,
            sources: dead_letters::kept(admin, &partitions, Isolation::ReadUncommitted).await?,
            unread,
            letters: Reader::new(admin, LETTER_ISOLATION, options.max_batch_bytes),
            originals: Reader::new(admin, Isolation::ReadUncommitted, options.max_batch_bytes),
            screen,
            report: Report::new(name, options.dry_run),
            options,
        })
    }

    /// The outcome so far.
    pub fn report(&self) -> &Report {
        &self.report
    }

    /// Reads the next letters, and calls `remark` for each that cannot be sent. `None` once all are read, or enough are sent.
    pub async fn next_portion(
        &mut self,
        mut remark: impl FnMut(String) + Send,
    ) -> Result<Option<Portion>, LetterError> {
        let wanted = self.options.max_letters.map_or(usize::MAX, |max| max.saturating_sub(self.report.sent));
        let Some((partition, mut offsets)) = self.unread.pop_first().filter(|_| wanted > 0) else { return Ok(None) };
        let letters = self.read(&partition, &mut offsets, wanted.min(MAX_REVIVED_LETTERS)).await?;
        let mut ways = Vec::new();
        for (found, way) in letters.iter().zip(self.ways(&letters).await?) {
            let standing = match &way {
                Ok(_) => self.screen(&partition, found, offsets.end).await?,
                Err(_) => Some(Standing::Current),
            };
            let cause = match (way, standing) {
                (Ok(way), Some(Standing::Current)) => {
                    ways.push(way);
                    continue;
                }
                (Ok(_), Some(Standing::Superseded)) => {
                    self.report.superseded += 1;
                    continue;
                }
                (Ok(_), None) => {
                    self.report.repeated += 1;
                    continue;
                }
                (Ok(_), Some(Standing::Unknown)) => "retention hides whether its key has a later record".to_owned(),
                (Err(cause), _) => cause,
            };
            self.report.unsendable += 1;
            remark(format!("the dead letter at offset {} of {partition} is skipped: {cause}", found.offset));
        }
        let end = Some(offsets.start);
        if !offsets.is_empty() {
            self.unread.insert(partition.clone(), offsets);
        }
        Ok(Some(Portion { partition, end, ways }))
    }

    /// Sends a portion, and settles its letters. After an error, the run is over.
    pub async fn send(&mut self, Portion { partition, end, mut ways }: Portion) -> Result<(), LetterError> {
        if self.options.dry_run {
            ways.iter().for_each(|way| self.report.add(way));
            return Ok(());
        }
        if let Some(start) = self.marker.unbegun.get(&partition).copied().or(self.settled.start(&partition))
            && self.report.sent == 0
        {
            // This proves the right to move the bookmark, without which each run would send the same letters.
            self.marker.move_to(&partition, start).await?;
        }
        if ways.iter().any(|way| way.appended().is_some()) && self.appender.take_over(&mut self.marker).await? {
            self.settled = Bookmark::read(self.admin, &self.marker.group).await?;
            ways.retain(|way| !self.settled.is_settled(&partition, way.offset()));
        }
        for run in ways.chunk_by(|one, next| one.appended().is_some() == next.appended().is_some()) {
            let appended = Vec::from_iter(run.iter().filter_map(Way::appended));
            if appended.is_empty() {
                self.revive(&partition, end.is_some(), run).await?;
            }
            for letters in appended.chunks(MAX_APPENDED) {
                let on_sent = |letter: &Outgoing| self.report.add_appended(letter);
                let place = (&partition, end.is_some());
                // Boxed, to keep the futures of the callers small.
                Box::pin(self.appender.append(&mut self.marker, place, letters, on_sent)).await?;
            }
        }
        match (end, &ways[..]) {
            (Some(end), _) => self.marker.move_to(&partition, end).await?,
            (None, [Way::Revive(_, it)]) => {
                drop(self.marker.settle(&partition, &Settlement::Discard(it.offset)).await?)
            }
            (None, _) => {}
        }
        Ok(())
    }

    /// Tidies up after the last portion. A failure leaves only what the next run does anyway.
    pub async fn finish(&mut self) {
        // At Kafka a late request of another run can move the bookmark back, and only a receipt tells that.
        if self.is_weir {
            let _ = self.appender.finish().await;
        }
    }

    async fn revive(&mut self, partition: &TopicPartition, is_sweep: bool, ways: &[Way]) -> Result<(), LetterError> {
        let (Owner::Queue(queue) | Owner::Topic(queue)) = self.owner;
        let topic_id = dead_letters::topic_id(self.admin, &partition.topic);
        let log = key_hash(format!("{topic_id} {partition}").as_bytes()).get();
        let mut revivals = BTreeMap::new();
        for way in ways {
            let Way::Revive(target, letter) = way else { continue };
            revivals.entry(target).or_insert(Revival { log, is_sweep, letters: Vec::new() }).letters.push(*letter);
        }
        let client = self.admin.client();
        let requests = Vec::from_iter(revivals.into_iter().map(|(target, revival)| async move {
            let count = revival.letters.len();
            match settlement::settle(client, queue, target, &Settlement::Revive(revival)).await {
                Ok(Some(Settled::Done)) => Ok((target, count, 0)),
                Ok(Some(Settled::Repeated(letters))) => Ok((target, count, letters.len().min(count))),
                Ok(Some(Settled::Full) | None) => Err(LetterError::Full),
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    Err(LetterError::Shortened(target.clone()))
                }
                Err(error) => {
                    Err(Failed::new(format!("give queue {queue} its records in {target} again"), error).into())
                }
            }
        }));
        for (target, count, repeated) in try_join_all(requests).await? {
            self.report.add_revived(target, count - repeated);
            self.report.redriven_before += repeated;
        }
        Ok(())
    }

    /// Takes a portion off `offsets`, and returns copies of the owner's unsettled letters in it.
    async fn read(
        &mut self,
        partition: &TopicPartition,
        offsets: &mut Range<i64>,
        wanted: usize,
    ) -> Result<Vec<Record>, LetterError> {
        let mut letters = Vec::new();
        let mut bytes = 0;
        let revives = self.revives();
        for _ in 0..MAX_REVIVED_LETTERS {
            if letters.len() >= wanted || bytes >= PORTION_BYTES {
                break;
            }
            let Some(found) = self.letters.first_in(partition, offsets.clone()).await? else {
                offsets.start = offsets.end;
                break;
            };
            match Letter::of(found).filter(|letter| self.owner.has(letter)) {
                None => self.report.foreign += 1,
                Some(_) if self.settled.is_settled(partition, found.offset) => {}
                Some(letter) => {
                    let is_alive =
                        |name: &&str| self.options.deliveries.get(*name).is_some_and(|ms| *ms <= found.timestamp);
                    if let Some(delivery) = letter.signature().and(letter.delivery()).filter(is_alive) {
                        if letters.is_empty() {
                            return Err(LetterError::OfDelivery {
                                offset: found.offset,
                                delivery: delivery.to_owned(),
                            });
                        }
                        break;
                    }
                    // A letter without a copy may stand for a large record.
                    let is_small = letter.has_copy() || revives;
                    bytes += if is_small { letter::size_bytes(found) } else { PORTION_BYTES / 8 };
                    letters.push(letter::detached(found));
                }
            }
            offsets.start = found.offset + 1;
        }
        Ok(letters)
    }

    fn revives(&self) -> bool {
        self.is_weir && matches!(self.owner, Owner::Queue(_))
    }

    /// The way of each letter, or the reason why it has none.
    async fn ways(&mut self, letters: &[Record]) -> Result<Vec<Result<Way, String>>, LetterError> {
        let mut ways = Vec::from_iter(letters.iter().map(|_| None));
        let mut origins = Vec::new();
        for (index, found) in letters.iter().enumerate() {
            let Some(letter) = Letter::of(found) else { continue };
            origins.extend(letter.origin().map(|Origin { partition, offset }| (partition, offset, index, letter)));
        }
        // The originals of each partition are read in one pass.
        origins.sort_unstable_by(|one, other| (&one.0, one.1).cmp(&(&other.0, other.1)));
        for (partition, offset, index, letter) in origins {
            ways[index] = Some(self.way(&letter, &letters[index], Origin { partition, offset }, self.revives()).await?);
        }
        Ok(ways.into_iter().map(|way| way.unwrap_or_else(|| Err("its headers name no record".to_owned()))).collect())
    }

    async fn way(
        &mut self,
        letter: &Letter<'_>,
        found: &Record,
        Origin { partition: target, offset }: Origin,
        may_revive: bool,
    ) -> Result<Result<Way, String>, LetterError> {
        let Some(kept) = self.sources.get(&target) else {
            let Owner::Queue(_) = self.owner else { return Ok(Err(format!("there is no partition {target}"))) };
            check_visible(self.admin, &target.topic).await?;
            if self.sources.is_empty() {
                return Err(LetterError::NoTopic);
            }
            return Ok(Err(format!("the queue does not read {target}")));
        };
        if letter.is_encrypted() {
            return Ok(Err(format!("it is encrypted by a delivery; its record is at offset {offset} of {target}")));
        }
        let mut there = None;
        if may_revive || !letter.has_copy() {
            let wanted = offset.max(kept.start)..offset.saturating_add(1).min(kept.end);
            there = self.originals.first_in(&target, wanted).await?;
        }
        let record = match there.filter(|record| letter.stands_for(record)) {
            Some(original) if may_revive => {
                let key = original.key.as_deref().map(key_hash);
                let revived = RevivedLetter { offset: found.offset, written_ms: found.timestamp, record: offset, key };
                return Ok(Ok(Way::Revive(target, revived)));
            }
            Some(original) => original,
            None if letter.has_copy() => found,
            None if there.is_some() => {
                return Ok(Err(format!("it has no copy, and {target} has another record at offset {offset} now")));
            }
            None => return Ok(Err(format!("it has no copy, and {target} no longer has offset {offset}"))),
        };
        Ok(Ok(Way::Append(Outgoing { offset: found.offset, target, record: letter.revived(record) })))
    }

    /// The standing of a letter's key; `None` if the letter repeats an earlier one.
    async fn screen(
        &mut self,
        partition: &TopicPartition,
        found: &Record,
        end: i64,
    ) -> Result<Option<Standing>, LetterError> {
        let Some(screen) = &mut self.screen else { return Ok(Some(Standing::Current)) };
        if !screen.remember(found) {
            return Ok(None);
        }
        if self.options.includes_superseded {
            return Ok(Some(Standing::Current));
        }
        self.report.is_unchecked |= screen.is_compacted.is_none() && found.key.is_some();
        screen.standing(partition, found, end).await.map(Some)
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
