//! A dead-letter topic, and the bookmark that tells how far it was redriven.
//!
//! The bookmark is the start offset of a share group without members, `NAME.redrive`. Unlike a committed offset, it never
//! expires, and goes with its topic.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use weir_client::{Admin, Isolation};
use weir_private::groups::BOOKMARK_SUFFIX;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::letter::Letter;
use super::reader::Reader;
use super::share_offsets::share_offsets;
use crate::failure::Failed;
use crate::log_position::{self, LogPosition, PositionError};
use crate::setting::Setting;

/// The group's key that names the topic (KIP-1191).
pub const TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";
/// The isolation at which letters are read. Spring may write a letter in a transaction that is then aborted.
pub(super) const LETTER_ISOLATION: Isolation = Isolation::ReadCommitted;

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
    /// The offsets of a topic are not known.
    #[error(transparent)]
    Position(#[from] PositionError),
    /// A request has failed.
    #[error(transparent)]
    Failed(#[from] Failed),
}

impl Owner<'_> {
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
            Self::Topic(topic) => format!("{topic}.topic{BOOKMARK_SUFFIX}"),
        }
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
    settings.iter().find(|it| it.name == TOPIC_KEY)?.value.as_deref().filter(|topic| !topic.is_empty())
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

/// The offsets behind the bookmark of `owner` in these partitions of a dead-letter topic.
pub async fn letters(admin: &Admin, owner: Owner<'_>, partitions: &[TopicPartition]) -> Result<Ranges, PositionError> {
    let bookmarks = share_offsets(admin, &owner.bookmark_group()).await?;
    let mut letters = kept(admin, partitions, LETTER_ISOLATION).await?;
    for (partition, offsets) in &mut letters {
        if let Some(bookmark) = bookmarks.get(partition).and_then(|it| it.start_offset) {
            offsets.start = bookmark.clamp(offsets.start, offsets.end);
        }
    }
    Ok(letters)
}

/// The number of the owner's letters in `ranges`. It reads them all, because others may share the topic.
pub async fn count_own(admin: &Admin, owner: Owner<'_>, ranges: &Ranges) -> Result<usize, LetterError> {
    let mut reader = Reader::new(admin, LETTER_ISOLATION, None);
    let mut own = 0;
    for (partition, offsets) in ranges {
        let mut next = offsets.start;
        while let Some(record) = reader.first_in(partition, next..offsets.end).await? {
            next = record.offset + 1;
            own += usize::from(Letter::of(&record).is_some_and(|letter| owner.has(&letter)));
        }
    }
    Ok(own)
}

/// The number of offsets in all ranges.
pub fn count(ranges: &Ranges) -> i64 {
    ranges.values().map(|offsets| offsets.end - offsets.start).sum()
}
