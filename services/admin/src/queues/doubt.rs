//! Dead letters whose records may or may not be written. Only the user decides about them.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use weir_protocol::ids::TopicPartition;

/// The user's decision about a [`Doubt`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decision {
    /// The letters are dead again. Their records may arrive twice.
    Send,
    /// The letters are settled. Their records may never arrive.
    Discard,
}

impl FromStr for Decision {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "send" => Ok(Self::Send),
            "discard" => Ok(Self::Discard),
            _ => Err("write send or discard"),
        }
    }
}

/// The reason why a command cannot tell whether records are written.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum Cause {
    #[error("these brokers can neither stop that command nor count its records")]
    Unfenced,
    #[error("the search for their records in {0} needs Read on the topic")]
    Unreadable(TopicPartition),
    #[error("{0} no longer has all offsets at which their records could be")]
    Removed(TopicPartition),
    #[error("the search for their records has reached its limit before the end of {0}")]
    TooLong(TopicPartition),
}

/// Letters of one partition that another command may have sent.
#[derive(Debug)]
pub struct Doubt {
    pub(super) partition: TopicPartition,
    /// Ascending, and none is empty.
    pub(super) offsets: Vec<Range<i64>>,
    pub(super) cause: Cause,
}

impl Doubt {
    /// A doubt about these ascending `letters`.
    pub(super) fn new(partition: &TopicPartition, letters: &[i64], cause: Cause) -> Self {
        let offsets = letters.chunk_by(|a, b| a + 1 == *b).map(|run| run[0]..run[run.len() - 1] + 1).collect();
        Self { partition: partition.clone(), offsets, cause }
    }

    /// Names the letters.
    pub(super) fn letters(&self) -> String {
        let text = |it: &Range<i64>| match it.end - 1 {
            last if last == it.start => last.to_string(),
            last => format!("{} to {last}", it.start),
        };
        format!(
            "the dead letters of {} at {}",
            self.partition,
            Vec::from_iter(self.offsets.iter().map(text)).join(", ")
        )
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an unfinished redrive or retry may have sent {}: {}", self.letters(), self.cause)
    }
}
