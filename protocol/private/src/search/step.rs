//! One bounded step of a search at one leader. A broker keeps nothing between steps, so any leader can take the next.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::TopicId;
use weir_protocol::records::NO_TIMESTAMP;

use super::{Filter, Found};
use crate::numbers::PrivateApi;
use crate::{Question, Refused};

/// The most partitions that one step looks at.
pub const MAX_SPANS: usize = 4096;
/// The most memory for the matches of one step, apart from one record of a span with [`Span::min_one`].
pub const MAX_ANSWER_BYTES: usize = 2 << 20;

/// The order in which a partition is searched.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Direction {
    /// By ascending offset.
    #[default]
    OldestFirst,
    /// By descending offset.
    NewestFirst,
}

/// A point in a log. One outside the log stands for its nearer end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Bound {
    /// The log start offset.
    Start,
    /// The end of the readable records.
    End,
    /// This offset.
    Offset(i64),
    /// The first record of this time or later, in milliseconds since 1970; the end if there is none.
    Time(i64),
    /// This many offsets before the end.
    BeforeEnd(i64),
}

/// A range of timestamps. They may be in any order in a log, so no range of offsets can stand for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    /// The lower bound, inclusive.
    pub from_ms: Option<i64>,
    /// The upper bound, exclusive.
    pub until_ms: Option<i64>,
}

impl Times {
    /// Whether a record with this timestamp may be in the range. One without a timestamp may be in any.
    #[inline]
    pub fn admits(&self, timestamp_ms: i64) -> bool {
        timestamp_ms == NO_TIMESTAMP
            || self.from_ms.is_none_or(|from_ms| from_ms <= timestamp_ms)
                && self.until_ms.is_none_or(|until_ms| timestamp_ms < until_ms)
    }
}

/// The question. It needs Read on the topic.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Step {
    /// The topic's name.
    pub topic: String,
    /// Its id, so that a search does not run on into a new topic of that name.
    pub topic_id: TopicId,
    /// The client id, for quotas. The header of a private request has none.
    pub client_id: String,
    /// The conditions.
    pub filter: Filter,
    /// The timestamps of the matches.
    #[serde(default)]
    pub times: Times,
    /// The order.
    pub direction: Direction,
    /// Whether records of open and aborted transactions count too.
    pub uncommitted: bool,
    /// The size to which a key, a value, and all headers of a record together are each cut.
    pub cut_bytes: Option<u32>,
    /// The most memory for matches, by [`Found::memory_bytes`].
    pub max_bytes: usize,
    /// The partitions, the most urgent first. The step may end before it has reached all.
    pub spans: Vec<Span>,
}

/// The part of one partition that is still to be searched.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Span {
    /// The partition's index.
    pub partition: i32,
    /// The lower bound, inclusive.
    pub from: Bound,
    /// The upper bound, exclusive.
    pub until: Bound,
    /// The most matches. With 0, the leader only resolves the bounds.
    pub max_matches: usize,
    /// Whether the first match is sent whatever its size.
    pub min_one: bool,
}

/// The answer.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct StepAnswer {
    /// The partitions that the step has reached, by index.
    pub partitions: Vec<(i32, Result<Scanned, Refused>)>,
    /// The time for which a quota allows no step. If there is one, nothing was searched.
    pub throttle_time_ms: u32,
    /// See [`Matcher::unseen_fields`](super::Matcher::unseen_fields).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unseen_fields: Option<Vec<String>>,
    /// See [`Matcher::incomparable`](super::Matcher::incomparable).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incomparable: Vec<String>,
    /// Always set. Without it, a client in a rolling upgrade would distrust [`Scanned::unstable`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reports_unstable: bool,
}

/// The work of one step in one partition.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Scanned {
    /// The offsets of the span that the log has.
    pub offsets: Range<i64>,
    /// The part of them that is left for later steps.
    pub remaining: Range<i64>,
    /// All matches in the other part, in the order of the search.
    pub matches: Vec<Found>,
    /// The timestamp that the scan has reached: that of the next match, if it had no room.
    pub reached_ms: Option<i64>,
    /// The stored size of the batches that were looked at.
    pub read_bytes: u64,
    /// Offsets in batches that are damaged, or too large to decompress.
    pub unreadable: u64,
    /// Records that did not match as bytes, and whose key or value names a schema that does not decode it.
    pub undecoded: u64,
    /// Whether the next records are on their way from the bucket.
    pub awaits_bucket: bool,
    /// The offsets that an open transaction hides from this step: from the last stable offset to the high watermark.
    #[serde(default, skip_serializing_if = "Range::is_empty")]
    pub unstable: Range<i64>,
}

impl Question for Step {
    const API: PrivateApi = PrivateApi::Search;
    type Answer = StepAnswer;
}
