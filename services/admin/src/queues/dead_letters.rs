//! A dead-letter topic, the owners of its letters, and the offsets that an owner has not settled.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use weir_client::{Admin, Isolation};
use weir_private::groups::{BOOKMARK_SUFFIX, TOPIC_BOOKMARK_SUFFIX};
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::bookmark::Bookmark;
use super::copies::CopyError;
use super::letter::Letter;
use crate::failure::Failed;
use crate::log_position::{self, LogPosition, PositionError};
use crate::setting::{self, Setting};

/// The group's key that names the topic (KIP-1191).
pub const TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";
/// The isolation at which letters are read. Spring may write a letter in a transaction that is then aborted.
pub(super) const LETTER_ISOLATION: Isolation = Isolation::ReadCommitted;

/// The longest name of a topic.
pub const MAX_TOPIC_BYTES: usize = 249;

/// Offsets in each partition.
pub type Ranges = BTreeMap<TopicPartition, Range<i64>>;

/// Selects some of the letters in a topic. Each owner has a bookmark of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner<'a> {
    /// The letters that brokers have written for this queue.
    Queue(&'a str),
    /// The letters that Spring or Connect has written for records of this topic.
    Topic(&'a str),
}

/// Why letters cannot be read or sent.
#[derive(Debug, thiserror::Error)]
pub enum LetterError {
    /// The partition no longer reaches an offset that it had.
    #[error("{0} has become shorter while it was read; its topic may have been created again")]
    Shortened(TopicPartition),
    /// The queue's topic is deleted, or was created again.
    #[error("the queue reads no topic; run `weir queue create` for it again")]
    NoTopic,
    /// The user lacks a right to the transaction.
    #[error(
        "records are appended in a transaction, which needs Write on the transactional id {0}, and Read on the group of that name"
    )]
    NoTransaction(String),
    /// Another command has fenced this one.
    #[error("another redrive or retry has taken over; it goes on where this one has stopped")]
    TakenOver,
    /// The letter at this place is a delivery's.
    #[error(
        "the dead letter at offset {offset} belongs to delivery {delivery}: `weir delivery redrive {delivery}` sends it to its target alone"
    )]
    OfDelivery {
        /// Its offset.
        offset: i64,
        /// The delivery's name.
        delivery: String,
    },
    /// A share partition has no room for the change.
    #[error(
        "a partition can have two million unfinished records or unsettled letters; work off, redrive or purge earlier ones first"
    )]
    Full,
    /// The letters follow a link's source.
    #[error(transparent)]
    Copy(#[from] CopyError),
    /// The offsets of a topic are not known.
    #[error(transparent)]
    Position(#[from] PositionError),
    /// A request has failed.
    #[error(transparent)]
    Failed(#[from] Failed),
}

impl<'a> Owner<'a> {
    /// The owner that a letter's headers name.
    pub fn of(letter: &Letter<'a>) -> Option<Self> {
        letter.queue().map(Self::Queue).or(letter.topic().filter(|it| it.len() <= MAX_TOPIC_BYTES).map(Self::Topic))
    }

    /// Whether the letter is one of its own.
    pub fn has(self, letter: &Letter<'_>) -> bool {
        match self {
            Self::Queue(queue) => letter.queue() == Some(queue),
            Self::Topic(topic) => letter.queue().is_none() && letter.topic() == Some(topic),
        }
    }

    /// The group that holds its bookmark. A group has offsets for each dead-letter topic.
    pub fn bookmark_group(self) -> String {
        match self {
            Self::Queue(queue) => format!("{queue}{BOOKMARK_SUFFIX}"),
            Self::Topic(topic) => format!("{topic}{TOPIC_BOOKMARK_SUFFIX}"),
        }
    }

    /// The transactional id of its appends, and the consumer group that holds their receipts.
    pub fn receipt_group(self) -> String {
        format!("{}.transaction", self.bookmark_group())
    }
}

impl fmt::Display for Owner<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Queue(queue) => write!(f, "queue {queue}"),
            Self::Topic(topic) => write!(f, "topic {topic}"),
        }
    }
}

/// The dead-letter topic in a group's settings.
pub fn topic_in(settings: &[Setting]) -> Option<&str> {
    setting::value(settings, TOPIC_KEY).filter(|topic| !topic.is_empty())
}

/// The id of a topic whose partitions were looked up.
pub(super) fn topic_id(admin: &Admin, topic: &str) -> TopicId {
    admin.client().metadata().topics.get(topic).and_then(|topic| topic.id).unwrap_or_default()
}

/// The offsets that these partitions have.
pub(super) async fn kept(
    admin: &Admin,
    partitions: &[TopicPartition],
    isolation: Isolation,
) -> Result<Ranges, PositionError> {
    let find = |position| log_position::resolve(admin.client(), partitions, position, isolation);
    let (starts, ends) = (find(LogPosition::Earliest).await?, find(LogPosition::Latest).await?);
    let range = |(partition, end): (TopicPartition, i64)| {
        let start = starts.get(&partition).copied().unwrap_or(0);
        (partition, start.min(end)..end)
    };
    Ok(ends.into_iter().map(range).into_map())
}

/// The part of a dead-letter topic that an owner has not settled.
#[derive(Debug)]
pub struct Unsettled {
    /// The offsets from the bookmark's start on. Single letters among them may be settled.
    pub ranges: Ranges,
    /// The owner's bookmark.
    pub bookmark: Bookmark,
}

/// Asks for the unsettled part of these partitions.
pub async fn letters(
    admin: &Admin,
    owner: Owner<'_>,
    partitions: &[TopicPartition],
) -> Result<Unsettled, PositionError> {
    let bookmark = Bookmark::read(admin, &owner.bookmark_group()).await?;
    let mut ranges = kept(admin, partitions, LETTER_ISOLATION).await?;
    for (partition, offsets) in &mut ranges {
        if let Some(start) = bookmark.start(partition) {
            offsets.start = start.clamp(offsets.start, offsets.end);
        }
    }
    Ok(Unsettled { ranges, bookmark })
}
