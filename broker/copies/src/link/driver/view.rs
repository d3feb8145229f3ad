//! The driver's knowledge after a round. A round that fails keeps what the earlier ones knew about the source.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ahash::AHashMap;
use tokio::time::Instant;
use weir_broker::partition::PartitionKey;
use weir_controller::image::Topic;
use weir_private::links::{OpenTransactions, Remark};
use weir_protocol::ids::{Offset, PartitionIndex};

use super::access::Extras;
use super::groups::Groups;
use super::late_writes::LateRange;
use super::standby::Standby;
use crate::link::steps::Report;

/// The knowledge after a round.
#[derive(Clone, Debug, Default)]
pub(super) struct View {
    /// The start of the round; `None` before the first has ended.
    pub(super) began: Option<Instant>,
    /// The time of the source's last answer.
    pub(super) contact: Option<Instant>,
    /// The reason why the source gave none in this round.
    pub(super) unreached: Option<String>,
    /// Whether the source is a cluster of Weir; `None` until it has told.
    pub(super) is_source_weir: Option<bool>,
    /// The link's topics at the source.
    pub(super) topics: BTreeMap<Arc<str>, SourceEnds>,
    /// The partitions whose leaders here have answered, after the source has.
    pub(super) copies: AHashMap<PartitionKey, Report>,
    /// The chosen topics that are not copied as they should be.
    pub(super) topic_problems: Vec<(Arc<str>, Remark)>,
    pub(super) left_behind: Vec<Remark>,
    /// Whether a pattern of `--topics` matches no topic.
    pub(super) has_idle_pattern: bool,
    /// The source's open transactions. Only a preview has them, in place of the leaders' reports.
    pub(super) open_at_source: OpenTransactions,
    /// The promoted topics that the source has taken records for since.
    pub(super) written_after_promotion: BTreeMap<Arc<str>, Vec<LateRange>>,
    /// Whether there may be such a topic. The offsets of groups may then stand for results that never came here.
    pub(super) has_grown_since_promotion: bool,
    pub(super) groups: Groups,
    pub(super) extras: Extras,
    pub(super) standby: Standby,
    /// The time since which the copy has in no round reached the source's ends.
    pub(super) behind_since: Option<Instant>,
}

/// A topic's logs at the source.
#[derive(Clone, Debug)]
pub(super) struct SourceEnds {
    /// By index; `None` for one that has never been seen.
    pub(super) partitions: Vec<Option<Extent>>,
    /// Whether all of them were seen in this round.
    pub(super) is_current: bool,
    /// The time at which these ends were first seen.
    pub(super) since: Instant,
    /// The time from then to the start of the last look.
    pub(super) quiet_for: Duration,
    /// Whether others were seen before them.
    pub(super) has_moved: bool,
}

/// A log at the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Extent {
    pub(super) start: Offset,
    /// The last stable offset, which was read before the end.
    pub(super) stable: Offset,
    /// The high watermark.
    pub(super) end: Offset,
}

impl SourceEnds {
    /// The ends after a look that has `seen` these between `began` and `now`, if the `earlier` ones are known.
    pub(super) fn after(earlier: Option<&Self>, seen: Vec<Option<Extent>>, began: Instant, now: Instant) -> Self {
        let is_current = seen.iter().all(Option::is_some);
        let before = |index: usize| earlier.and_then(|earlier| *earlier.partitions.get(index)?);
        let changes = || seen.iter().enumerate().filter_map(|(index, seen)| Some((before(index), seen.as_ref()?.end)));
        let is_moved = changes().any(|(before, end)| before.is_some_and(|before| before.end != end));
        let is_new = changes().any(|(before, _)| before.is_none());
        let (since, has_moved) = match earlier {
            Some(earlier) if !is_moved && !is_new => (earlier.since, earlier.has_moved),
            _ => (now, is_moved),
        };
        let partitions = seen.iter().enumerate().map(|(index, seen)| seen.or_else(|| before(index))).collect();
        Self { partitions, is_current, since, quiet_for: began - since, has_moved }
    }

    /// Whether the source was seen to take a record within the last `time`.
    pub(super) fn has_moved_within(&self, time: Duration, now: Instant) -> bool {
        self.has_moved && now - self.since < time
    }
}

/// One partition, on both sides.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pair<'a> {
    pub(super) source: Option<Extent>,
    pub(super) copy: Option<&'a Report>,
}

impl View {
    pub(super) fn pair(&self, topic: &str, key: PartitionKey) -> Pair<'_> {
        Pair { source: self.extent(topic, key.1), copy: self.copies.get(&key) }
    }

    /// The transactions that are open in the copies of `topics`.
    pub(super) fn open_transactions<'a>(&self, topics: impl Iterator<Item = &'a Arc<Topic>>) -> OpenTransactions {
        let mut open = OpenTransactions::new();
        for topic in topics {
            for (index, _) in topic.partitions() {
                if let Some(first) = self.copies.get(&(topic.id, index)).and_then(|copy| copy.oldest_open) {
                    open.insert(format!("{}-{index}", topic.name), first.get());
                }
            }
        }
        open
    }

    pub(super) fn extent(&self, topic: &str, index: PartitionIndex) -> Option<Extent> {
        *self.topics.get(topic)?.partitions.get(usize::try_from(index.get()).ok()?)?
    }
}

impl Pair<'_> {
    /// The high watermark here.
    pub(super) fn end(&self) -> Option<Offset> {
        self.copy?.end
    }

    /// The source's high watermark, by the driver's look or else by the leader's last fetch.
    pub(super) fn source_end(&self) -> Option<Offset> {
        self.source.map(|it| it.end).or_else(|| self.copy?.standing.source_end)
    }

    /// The highest end that either has seen.
    pub(super) fn furthest_source_end(&self) -> Option<Offset> {
        self.source.map(|it| it.end).max(self.copy.and_then(|copy| copy.standing.source_end))
    }

    pub(super) fn lag(&self) -> Option<u64> {
        let from = self.end()?.max(self.source.map_or(Offset(0), |it| it.start));
        let older = self.lacking_before_start().map_or(0, |lacking| (lacking.end - lacking.start).unsigned_abs());
        Some(u64::try_from(self.source_end()? - from).unwrap_or(0).saturating_add(older))
    }

    /// The source's records before the start of the copy, unless the leader has found that a trim explains them.
    pub(super) fn lacking_before_start(&self) -> Option<Range<Offset>> {
        let (source, copy) = self.source.zip(self.copy.filter(|copy| !copy.standing.is_verified))?;
        Some(source.start..copy.start?.min(source.end)).filter(|lacking| !lacking.is_empty())
    }

    /// The records that the source has got back before the start of a copy that goes on.
    pub(super) fn back_at_source(&self) -> Option<Range<Offset>> {
        Some(self.copy?.standing.earlier_start?..self.copy?.start?).filter(|lacking| !lacking.is_empty())
    }

    /// Whether the copy has reached the source's first record, or the place of it.
    pub(super) fn has_begun(&self) -> bool {
        self.source.zip(self.end()).is_some_and(|(source, end)| end >= source.start)
    }

    /// Whether the copy is known to be the source's log up to the end that the driver saw.
    pub(super) fn is_whole(&self) -> bool {
        let is_verified = self.copy.is_some_and(|copy| copy.standing.is_verified);
        is_verified && self.source.zip(self.end()).is_some_and(|(source, end)| end >= source.end)
    }

    /// The first offset of a transaction that has ended at the source, and whose marker the whole copy lacks.
    pub(super) fn lost_marker(&self) -> Option<Offset> {
        let (source, open) = self.source.zip(self.copy?.oldest_open)?;
        (self.is_whole() && open.max(source.start) < source.stable).then_some(open)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_is_quiet_from_the_first_sight_of_all_its_present_ends() {
        let (start, mut last) = (Instant::now(), None);
        let mut look = |second, ends: &[Option<i64>]| {
            let extent = |end| Extent { start: Offset(0), stable: Offset(end), end: Offset(end) };
            let (seen, now) = (ends.iter().map(|end| end.map(extent)).collect(), start + Duration::from_secs(second));
            let ends = last.insert(SourceEnds::after(last.clone().as_ref(), seen, now, now));
            (ends.quiet_for.as_secs(), ends.has_moved, ends.is_current)
        };
        assert_eq!(look(1, &[Some(5), None]), (0, false, false));
        assert_eq!(look(2, &[Some(5), Some(7)]), (0, false, true));
        assert_eq!(look(3, &[None, Some(7)]), (1, false, false));
        assert_eq!(look(4, &[Some(6), Some(7)]), (0, true, true));
        assert_eq!(look(5, &[Some(6), Some(7)]), (1, true, true));
    }
}
