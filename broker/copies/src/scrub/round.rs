//! A round through all partitions, in the order of their keys, and the file that carries it over a restart.
//!
//! The file is a hint. It is not flushed, and without it a new round begins.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use weir_broker::partition::PartitionKey;
use weir_protocol::ids::Offset;

/// The version of the file. One of another version is ignored.
const VERSION: u32 = 1;

/// The longest time between two writes of the file during a round: a restart repeats no more than this.
pub(super) const SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// Offsets of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Span {
    pub(super) partition: PartitionKey,
    pub(super) start: Offset,
    pub(super) end: Offset,
}

/// The state of the rounds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Round {
    version: u32,
    /// The time at which the last round began, in milliseconds since 1970.
    began_ms: Option<i64>,
    /// The rest of the present partition; `None` between rounds.
    rest: Option<Span>,
    /// The damage that is not mended. The next process looks at it first.
    pub(super) damaged: Vec<Span>,
    /// The partitions after the present one, the next one last; `None` until this process has listed them.
    #[serde(skip)]
    ahead: Option<Vec<PartitionKey>>,
}

impl Round {
    pub(super) fn load(path: Option<&Path>) -> Self {
        let stored = path.and_then(|path| serde_json::from_slice::<Self>(&fs::read(path).ok()?).ok());
        stored.filter(|round| round.version == VERSION).unwrap_or(Self { version: VERSION, ..Self::default() })
    }

    pub(super) fn save(&self, path: Option<&Path>) {
        let (Some(path), Ok(text)) = (path, serde_json::to_vec(self)) else { return };
        let new = path.with_extension("new");
        if let Err(error) = fs::write(&new, text).and_then(|()| fs::rename(&new, path)) {
            tracing::debug!(path = %path.display(), %error, "the scrub cannot record its progress");
        }
    }

    pub(super) fn is_under_way(&self) -> bool {
        self.rest.is_some()
    }

    /// The time until there is something to read. A clock that was set back delays a round by one interval at most.
    pub(super) fn due_in(&self, now_ms: i64, interval: Duration) -> Duration {
        let since = self.began_ms.filter(|_| !self.is_under_way()).map(|began_ms| now_ms.abs_diff(began_ms));
        since.map_or(Duration::ZERO, |since_ms| interval.saturating_sub(Duration::from_millis(since_ms)))
    }

    /// The offsets to read next. Begins a round if none is under way; `None` if that has no partition.
    pub(super) fn next(&mut self, now_ms: i64, partitions: impl FnOnce() -> Vec<PartitionKey>) -> Option<Span> {
        if self.ahead.is_none() || self.rest.is_none() {
            let mut ahead = partitions();
            ahead.retain(|partition| self.rest.is_none_or(|rest| *partition > rest.partition));
            ahead.sort_unstable_by(|one, other| other.cmp(one));
            self.ahead = Some(ahead);
        }
        if self.rest.is_none() {
            self.began_ms = Some(now_ms);
            self.pass_partition();
        }
        self.rest
    }

    /// Notes that the present partition was read up to `offset`, and now ends at `end`. A round leaves out what was added
    /// since it came to the partition, or a busy one would hold it up for ever.
    pub(super) fn advance(&mut self, offset: Offset, end: Offset) {
        match &mut self.rest {
            Some(rest) if offset < rest.end.min(end) => (rest.start, rest.end) = (offset, rest.end.min(end)),
            _ => self.pass_partition(),
        }
    }

    /// Goes on with the next partition, or ends the round.
    pub(super) fn pass_partition(&mut self) {
        let partition = self.ahead.as_mut().and_then(Vec::pop);
        self.rest = partition.map(|partition| Span { partition, start: Offset(0), end: Offset(i64::MAX) });
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::{PartitionIndex, TopicId};

    use super::*;

    const INTERVAL: Duration = Duration::from_secs(10);

    /// The partition's index and the offset to read next.
    fn next(round: &mut Round, now_ms: i64) -> Option<(i32, i64)> {
        let partitions = || [2, 0, 1].map(|index| (TopicId::from_u128(7), PartitionIndex(index))).to_vec();
        round.next(now_ms, partitions).map(|span| (span.partition.1.get(), span.start.get()))
    }

    #[test]
    fn a_round_ends_although_the_logs_grow_and_the_node_restarts_after_each_step() {
        let dir = tempfile::tempdir().unwrap();
        let (path, mut read) = (dir.path().join(".round"), Vec::new());
        for step in 0..6 {
            let mut round = Round::load(Some(&path));
            assert_eq!(round.due_in(1_000, INTERVAL), Duration::ZERO);
            let (partition, offset) = next(&mut round, 1_000 + step).unwrap();
            read.push((partition, offset));
            round.advance(Offset(offset + 100), Offset(offset + 150));
            round.save(Some(&path));
        }
        assert_eq!(read, [(0, 0), (0, 100), (1, 0), (1, 100), (2, 0), (2, 100)]);
        let mut round = Round::load(Some(&path));
        assert_eq!(round.due_in(5_000, INTERVAL), Duration::from_secs(6));
        assert_eq!(round.due_in(-100_000, INTERVAL), Duration::ZERO, "the clock was set back");
        assert_eq!(next(&mut round, 11_000), Some((0, 0)));
    }

    #[test]
    fn a_file_that_is_torn_or_of_another_version_begins_a_new_round() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(".round");
        for text in ["", "{\"vers", r#"{"version":2,"began_ms":5,"rest":null,"damaged":[]}"#] {
            fs::write(&path, text).unwrap();
            assert_eq!(Round::load(Some(&path)), Round::load(None), "{text}");
        }
    }
}
