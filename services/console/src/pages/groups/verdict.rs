//! Tells in a sentence whether a group keeps up, and if not, why. Pure. The first rule that applies gives the sentence.

use std::collections::BTreeMap;

use weir_client::{GroupMember, TransactionDescription};
use weir_private::groups::{Group, PartitionLag};
use weir_private::rebalances::Timeline;
use weir_protocol::ids::TopicPartition;

use super::cells::{self, short_id};
use crate::ui::{Tone, figures};

/// The time from which a wait is worth a warning. Consumers commit every 5 s by default.
const LONG_MS: i64 = 60_000;
/// A group is restless with so many rebalances in so long.
const RESTLESS: (usize, i64) = (6, 600_000);

/// A partition that has a committed offset or a reader.
pub(super) struct Row<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) lag: Option<PartitionLag>,
    pub(super) reader: Option<&'a GroupMember>,
}

impl Row<'_> {
    pub(super) fn records(&self) -> Option<u64> {
        self.lag?.records
    }

    pub(super) fn age_ms(&self) -> Option<u64> {
        self.lag?.age_ms
    }

    fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }
}

pub(super) struct Facts<'a> {
    pub(super) group: &'a Group,
    pub(super) rows: &'a [Row<'a>],
    pub(super) timeline: &'a Timeline,
    /// The transaction at whose first record the group stands.
    pub(super) holder: Option<&'a TransactionDescription>,
    /// The log start offsets of the partitions with lag.
    pub(super) starts: BTreeMap<TopicPartition, i64>,
    pub(super) now_ms: i64,
}

/// The page that tells more.
pub(super) enum Next<'a> {
    Rebalances,
    Transaction(&'a str),
    Record(&'a str, PartitionLag),
}

type Verdict<'a> = (Tone, String, Option<Next<'a>>);

impl<'a> Facts<'a> {
    pub(super) fn verdict(&self) -> Verdict<'a> {
        let rules = [
            Self::rebalancing,
            Self::leaderless,
            Self::outside_the_log,
            Self::without_lag,
            Self::held_up,
            Self::abandoned,
            Self::restless,
            Self::late,
        ];
        let age = cells::span(self.group.age_ms());
        let behind = || (Tone::Plain, format!("The group is {age} behind."), None);
        rules.iter().find_map(|rule| rule(self)).unwrap_or_else(behind)
    }

    fn rebalancing(&self) -> Option<Verdict<'a>> {
        let step = match self.group.state.as_str() {
            "PreparingRebalance" => "join again, which a consumer does at its next poll",
            "CompletingRebalance" => "send the assignment",
            "Assigning" | "Reconciling" => "follow the new assignment",
            "NotReady" => {
                let sentence = "The group is stalled: a topic of its topology is missing, or has the wrong partitions.";
                return Some((Tone::Bad, sentence.to_owned(), None));
            }
            _ => return None,
        };
        let running = self.timeline.rebalances.first().filter(|it| it.took_ms.is_none());
        let since = running.map(|it| format!(" for {}", figures::span(self.age_ms(it.began_ms)))).unwrap_or_default();
        let awaited = self.timeline.awaited.as_deref().map(|id| format!(" It waits for {} to {step}.", short_id(id)));
        let sentence = format!("The group has been rebalancing{since}.{}", awaited.unwrap_or_default());
        Some((Tone::Warning, sentence, Some(Next::Rebalances)))
    }

    fn leaderless(&self) -> Option<Verdict<'a>> {
        // The leader of a partition that was never used has no log to ask.
        let row = self.rows.iter().find(|row| row.lag.is_some_and(|lag| lag.end.is_none() && lag.offset > 0))?;
        Some((Tone::Warning, format!("The lag is incomplete: {} has no leader that answers.", row.name()), None))
    }

    fn outside_the_log(&self) -> Option<Verdict<'a>> {
        self.rows.iter().find_map(|row| {
            let PartitionLag { offset, end, .. } = row.lag?;
            let log = match (self.starts.get(&TopicPartition::new(row.topic, row.partition)), end) {
                (Some(&start), _) if offset < start => format!("whose records before {start} are deleted"),
                // A reader may be ahead of the last end that a leader has told.
                (_, Some(end)) if offset > end && row.reader.is_none() => format!("which ends at {end}"),
                _ => return None,
            };
            let sentence = format!(
                "The group is at offset {offset} in {}, {log}. A consumer that starts there follows auto.offset.reset.",
                row.name()
            );
            Some((Tone::Warning, sentence, None))
        })
    }

    fn without_lag(&self) -> Option<Verdict<'a>> {
        match self.group.records() {
            None => Some((Tone::Plain, "The lag is not known until the group commits an offset.".to_owned(), None)),
            Some(0) if let Some(row) = self.rows.iter().find(|row| row.lag.is_none()) => {
                let sentence = format!("The group has no lag where it has committed, but no offset in {}.", row.name());
                Some((Tone::Plain, sentence, None))
            }
            Some(0) => Some((Tone::Good, "The group is up to date.".to_owned(), None)),
            Some(_) => None,
        }
    }

    fn held_up(&self) -> Option<Verdict<'a>> {
        let holder = self.holder.filter(|_| self.group.members > 0)?;
        let (id, open_ms) = (&holder.id, self.age_ms(holder.started_ms?));
        let sentence =
            format!("The group waits for the transaction {id}, which has been open for {}.", figures::span(open_ms));
        Some((if open_ms < LONG_MS { Tone::Plain } else { Tone::Warning }, sentence, Some(Next::Transaction(id))))
    }

    fn abandoned(&self) -> Option<Verdict<'a>> {
        if self.group.members > 0 {
            return None;
        }
        let left = figures::counted(self.group.records()?, "record");
        // Consumers that choose their own partitions commit without being members.
        Some(match self.silence_ms() {
            Some(_) => {
                (Tone::Warning, format!("The group is stalled: it has no members, and {left} left to read."), None)
            }
            None => (Tone::Plain, format!("The group has no members, and {left} left to read."), None),
        })
    }

    fn restless(&self) -> Option<Verdict<'a>> {
        let (most, within_ms) = RESTLESS;
        let count = self.timeline.rebalances.iter().filter(|it| self.age_ms(it.began_ms) < within_ms).count();
        let sentence = format!("The group loses time to rebalances: {count} in the last {}.", figures::span(within_ms));
        (count >= most).then_some((Tone::Warning, sentence, Some(Next::Rebalances)))
    }

    fn late(&self) -> Option<Verdict<'a>> {
        let behind = self.rows.iter().filter(|row| row.records() > Some(0));
        let row = behind.max_by_key(|row| row.age_ms())?;
        let Some(age_ms) = row.age_ms() else {
            let left = figures::counted(self.group.records()?, "record");
            return Some((Tone::Plain, format!("The group has {left} left to read, whose age is not known."), None));
        };
        let (name, age) = (row.name(), cells::span(Some(age_ms)));
        let sentence = match (row.reader, self.silence_ms()) {
            _ if age_ms < LONG_MS.unsigned_abs() => return None,
            (None, _) if self.rows.iter().any(|row| row.reader.is_some()) => {
                format!("No member reads {name}, whose next record is {age} old. The group may have left that topic.")
            }
            (_, Some(silence_ms)) => format!(
                "The group is stalled: its members are connected, but have committed nothing for {}. They may be stuck \
                 at the next record of {name}.",
                figures::span(silence_ms)
            ),
            (Some(reader), None) => {
                format!("The group is {age} behind in {name}, which {} reads.", cells::member_name(reader))
            }
            (None, None) => format!("The group is {age} behind in {name}."),
        };
        Some((Tone::Warning, sentence, Some(Next::Record(row.topic, row.lag?))))
    }

    /// The time since the last commit, if it is long.
    fn silence_ms(&self) -> Option<i64> {
        Some(self.age_ms(self.timeline.last_commit_ms?)).filter(|ms| *ms >= LONG_MS)
    }

    fn age_ms(&self, time_ms: i64) -> i64 {
        self.now_ms.saturating_sub(time_ms)
    }
}

#[cfg(test)]
mod tests {
    use weir_private::groups::TopicLag;
    use weir_private::rebalances::Rebalance;

    use super::*;

    /// The sentence at minute 5 about a group with three records left.
    fn sentence(state: &str, age_ms: u64, timeline: &Timeline) -> String {
        let (records, members) = (Some(3), usize::from(state != "Empty"));
        let topics = vec![TopicLag { records, age_ms: Some(age_ms), ..TopicLag::default() }];
        let group = Group { state: state.to_owned(), members, topics, ..Group::default() };
        let lag = PartitionLag { partition: 0, offset: 2, end: Some(5), records, age_ms: Some(age_ms) };
        let rows = [Row { topic: "t", partition: 0, lag: Some(lag), reader: None }];
        Facts { group: &group, rows: &rows, timeline, holder: None, starts: BTreeMap::new(), now_ms: 300_000 }
            .verdict()
            .1
    }

    #[test]
    fn a_group_stands_still_only_if_its_records_and_its_last_commit_are_both_old() {
        let [silent, busy] = [0, 299_000].map(|ms| Timeline { last_commit_ms: Some(ms), ..Timeline::default() });
        assert_eq!(sentence("Stable", 1_000, &silent), "The group is 1s behind.");
        assert_eq!(sentence("Stable", 120_000, &busy), "The group is 2m behind in t-0.");
        assert!(sentence("Stable", 120_000, &silent).contains("have committed nothing for 5m"));
        assert!(sentence("Empty", 120_000, &silent).contains("is stalled: it has no members"));
    }

    #[test]
    fn a_rebalance_names_the_member_that_it_waits_for_and_many_are_a_cause_of_their_own() {
        let awaited = Some("app-8f14e45f-ceea-467f-a0e6-6c1b3f1d2a77".to_owned());
        let timeline = Timeline { rebalances: vec![Rebalance::default(); 6], awaited, last_commit_ms: None };
        assert!(
            sentence("PreparingRebalance", 0, &timeline).contains("for 5m. It waits for app-8f14e45f to join again")
        );
        assert!(sentence("Stable", 0, &timeline).contains("6 in the last 10m"));
    }
}
