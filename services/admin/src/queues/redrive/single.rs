//! Reads, retries or discards one dead letter. A retry is a redrive of that letter, which moves no other.

use std::fmt;
use std::slice;
use std::str::FromStr;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use weir_client::Admin;
use weir_private::settlement::{MAX_UNFINISHED, Settled, Settlement};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::{Header, Record};

use super::{Options, Portion, Redrive, Way};
use crate::failure::Failed;
use crate::queues::dead_letters::{self, LETTER_ISOLATION, LetterError, Owner};
use crate::queues::later::Standing;
use crate::queues::letter::Letter;
use crate::queues::reader::Reader;
use crate::topics::lookup::partitions_of;

/// Most offsets that are searched for a later letter.
const MAX_LATER_OFFSETS: i64 = 1000;

/// The place of a letter in its dead-letter topic. It is written `OFFSET` in partition 0, and else `PARTITION:OFFSET`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The index of the partition.
    pub partition: i32,
    /// The offset.
    pub offset: i64,
}

impl FromStr for Place {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (partition, offset) = text.split_once(':').unwrap_or(("0", text));
        match (partition.parse::<i32>(), offset.parse::<i64>()) {
            (Ok(partition @ 0..), Ok(offset @ 0..)) if offset < i64::MAX => Ok(Self { partition, offset }),
            _ => Err("write the letter's offset in the dead-letter topic, or PARTITION:OFFSET"),
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.partition != 0 {
            write!(f, "{}:", self.partition)?;
        }
        write!(f, "{}", self.offset)
    }
}

/// The state of a letter. A record that fails again gets a new letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LetterState {
    /// The next redrive takes it.
    Dead,
    /// It was retried alone.
    Retried,
    /// It was discarded.
    Discarded,
    /// One of those two, or a redrive or a purge has passed it. A bookmark does not tell these apart.
    Settled,
}

impl LetterState {
    /// The words for it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Dead => "dead",
            Self::Retried => "retried",
            Self::Discarded => "discarded",
            Self::Settled => "settled",
        }
    }
}

/// Another value for a letter's record. The key stays, because order, compaction and erasures depend on it.
#[derive(Clone, Debug)]
pub struct Correction {
    /// The value.
    pub value: Bytes,
    /// A header that described the old value, and is removed.
    pub stale_header: Option<String>,
}

impl Correction {
    /// Changes the value and the headers of a record.
    pub fn apply(&self, value: &mut Option<Bytes>, headers: &mut Vec<Header>) {
        *value = Some(self.value.clone());
        headers.retain(|(name, _)| self.stale_header.as_ref().is_none_or(|stale| name != stale.as_str()));
    }
}

/// The choices of a retry.
#[derive(Clone, Debug, Default)]
pub struct Retry {
    /// Without one, the record is sent as it was.
    pub correction: Option<Correction>,
    /// Whether it is sent although its key has a later record, or may have one.
    pub includes_superseded: bool,
    /// Whether a new record is appended without a transaction.
    pub at_least_once: bool,
}

/// The retry of a letter, before it changes anything.
pub struct PlannedRetry<'a> {
    redrive: Redrive<'a>,
    portion: Portion,
    /// The partition of the letter's record.
    pub target: TopicPartition,
}

impl PlannedRetry<'_> {
    /// Whether the topic gets a new record, and not only the queue its original.
    pub fn appends(&self) -> bool {
        self.portion.appends_to().is_some()
    }

    /// Sends the record, and settles its letter.
    pub async fn send(mut self) -> Result<(), SingleError> {
        let outcome = Box::pin(self.redrive.send(self.portion)).await;
        self.redrive.finish().await;
        match (outcome, self.redrive.report.sent) {
            (Ok(()), 0) => Err(SingleError::Settled),
            (Ok(()), _) => Ok(()),
            (Err(error), 0) => Err(error.into()),
            (Err(error), _) => Err(SingleError::Unmarked(error)),
        }
    }
}

/// Why a letter is not retried or discarded.
#[derive(Debug, thiserror::Error)]
pub enum SingleError {
    /// Its offset has no committed record.
    #[error("the dead-letter topic has no record there; it may have expired")]
    Absent,
    /// The record lacks the headers of a letter.
    #[error("the record is no dead letter")]
    NoLetter,
    /// It is settled.
    #[error("the letter was retried, skipped, purged or discarded already")]
    Settled,
    /// The leader cannot mark it.
    #[error("single letters can be marked only by brokers of Weir; redrive them all")]
    Unsupported,
    /// Its record cannot be found, and why.
    #[error("{0}")]
    Unsendable(String),
    /// It could take its key back in time.
    #[error(
        "its key has a later record, or retention hides whether it has; discard it, or add an option, as in \
         `weir dead-letter retry {place} --topic {topic} --include-superseded`"
    )]
    Superseded {
        /// The dead-letter topic.
        topic: String,
        /// The letter's place there.
        place: Place,
    },
    /// The record is sent, and the mark is missing.
    #[error("the record was sent, and the next redrive or retry will mark its letter: {0}")]
    Unmarked(LetterError),
    /// A request has failed.
    #[error(transparent)]
    Letters(#[from] LetterError),
}

impl From<Failed> for SingleError {
    fn from(failed: Failed) -> Self {
        Self::Letters(failed.into())
    }
}

/// A record of a dead-letter topic.
#[derive(Debug)]
pub struct Single<'a> {
    /// That topic.
    pub topic: &'a str,
    /// Its place there.
    pub place: Place,
    /// The whole record.
    pub record: Record,
    max_batch_bytes: Option<usize>,
}

impl<'a> Single<'a> {
    /// Reads it. A batch that unpacks to more than `max_batch_bytes` is an error.
    pub async fn read(
        admin: &Admin,
        topic: &'a str,
        place: Place,
        max_batch_bytes: Option<usize>,
    ) -> Result<Self, SingleError> {
        let partition = TopicPartition::new(topic, place.partition);
        if !partitions_of(admin, topic).await?.contains(&partition) {
            return Err(SingleError::Absent);
        }
        let kept = dead_letters::kept(admin, slice::from_ref(&partition), LETTER_ISOLATION).await;
        let kept = kept.map_err(LetterError::from)?.remove(&partition);
        kept.filter(|it| it.contains(&place.offset)).ok_or(SingleError::Absent)?;
        let mut reader = Reader::new(admin, LETTER_ISOLATION, max_batch_bytes);
        let record = reader.first_in(&partition, place.offset..place.offset + 1).await?.ok_or(SingleError::Absent)?;
        Ok(Self { topic, place, record: record.clone(), max_batch_bytes })
    }

    /// Finds the way back of the letter's record.
    pub async fn plan_retry<'b>(
        &'b self,
        admin: &'b Admin,
        owner: Owner<'b>,
        retry: &Retry,
    ) -> Result<PlannedRetry<'b>, SingleError> {
        let letter = Letter::of(&self.record).filter(|it| owner.has(it)).ok_or(SingleError::NoLetter)?;
        let origin = letter.origin().ok_or_else(|| SingleError::Unsendable("its headers name no record".to_owned()))?;
        let target = origin.partition.clone();
        let mut redrive = self.open(admin, owner, retry.at_least_once).await?;
        let may_revive = redrive.revives() && retry.correction.is_none();
        let mut way = redrive.way(&letter, &self.record, origin, may_revive).await?.map_err(SingleError::Unsendable)?;
        if let Some(screen) = redrive.screen.as_mut().filter(|_| !retry.includes_superseded)
            && screen.standing(&self.partition(), &self.record, self.place.offset + 1).await? != Standing::Current
        {
            return Err(SingleError::Superseded { topic: self.topic.to_owned(), place: self.place });
        }
        if let (Some(correction), Way::Append(outgoing)) = (&retry.correction, &mut way) {
            correction.apply(&mut outgoing.record.value, &mut outgoing.record.headers);
        }
        Ok(PlannedRetry {
            redrive,
            target,
            portion: Portion { partition: self.partition(), end: None, ways: vec![way] },
        })
    }

    /// Marks the letter, so that no redrive sends it.
    pub async fn discard(&self, admin: &Admin, owner: Owner<'_>) -> Result<(), SingleError> {
        let mut marker = self.open(admin, owner, false).await?.marker;
        match marker.settle(&self.partition(), &Settlement::Discard(self.place.offset)).await? {
            Some(Settled::Done) => Ok(()),
            Some(Settled::Repeated(_)) => Err(SingleError::Settled),
            Some(Settled::Full) => Err(LetterError::Full.into()),
            None => Err(SingleError::Unsupported),
        }
    }

    /// A run for this letter, which must be dead.
    async fn open<'b>(
        &'b self,
        admin: &'b Admin,
        owner: Owner<'b>,
        at_least_once: bool,
    ) -> Result<Redrive<'b>, SingleError> {
        let options = Options { max_batch_bytes: self.max_batch_bytes, at_least_once, ..Options::default() };
        let redrive = Box::pin(Redrive::new(admin, self.topic, owner, options)).await?;
        let partition = self.partition();
        let earlier = redrive.unread.get(&partition).map_or(0..0, |unread| unread.start..self.place.offset);
        if redrive.settled.is_settled(&partition, self.place.offset) {
            Err(SingleError::Settled)
        } else if !redrive.is_weir {
            Err(SingleError::Unsupported)
        } else if redrive.settled.unsettled_in(&partition, earlier) >= MAX_UNFINISHED as i64 {
            // The bookmark would refuse the mark after the record was sent.
            Err(LetterError::Full.into())
        } else {
            Ok(redrive)
        }
    }

    /// Finds a later record among the newest of the letter's partition.
    pub async fn find_later(
        &self,
        admin: &Admin,
        is_wanted: &(dyn Fn(&Record) -> bool + Sync),
    ) -> Result<Option<Record>, LetterError> {
        let partition = self.partition();
        let mut kept = dead_letters::kept(admin, slice::from_ref(&partition), LETTER_ISOLATION).await?;
        let kept = kept.remove(&partition).unwrap_or_default();
        let mut next = kept.start.max(self.place.offset + 1).max(kept.end - MAX_LATER_OFFSETS);
        let mut reader = Reader::new(admin, LETTER_ISOLATION, self.max_batch_bytes);
        while let Some(record) = reader.first_in(&partition, next..kept.end).await? {
            if is_wanted(record) {
                return Ok(Some(record.clone()));
            }
            next = record.offset + 1;
        }
        Ok(None)
    }

    fn partition(&self) -> TopicPartition {
        TopicPartition::new(self.topic, self.place.partition)
    }
}
