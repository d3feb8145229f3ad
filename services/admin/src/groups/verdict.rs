//! Decides whether a group is stuck, slow or healthy, for `weir group`, `weir health` and the console. Pure.
//!
//! A broker sees only commits, and a consumer that commits rarely looks like one that hangs. So a group is called stuck only with
//! evidence: it commits the same offset again, or has waited far longer than it usually takes. Without that it *may* be stuck.

use std::time::Duration;

use serde::Serialize;
use weir_private::groups::{Group, LONG_MS, Missed, PartitionProgress, Pending, TopicLag};
use weir_protocol::own_topics::DELIVERY_GROUP_PREFIX;

use super::omitted;
use crate::finding::counted;
use crate::text::quantity::rough_duration;

/// A wait is unusual from this multiple of the group's pace.
const UNUSUAL: u64 = 3;

/// The condition of a group, from the least urgent to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// It is up to date, or less than a minute behind.
    Healthy,
    /// The facts do not suffice.
    Unknown,
    /// Records wait, and nothing shows that the group cannot keep up.
    Behind,
    /// Records wait, and the group neither has members nor commits.
    Stopped,
    /// Its members are getting their partitions.
    Rebalancing,
    /// Its offset moves, but stays over a minute behind.
    Slow,
    /// It waits for something other than its members, such as an open transaction.
    Blocked,
    /// An offset is missing or does not move, which may have a harmless cause.
    MaybeStuck,
    /// An offset does not move although records wait, and the member should have committed.
    Stuck,
    /// Records were deleted before it had committed past them.
    MissedRecords,
}

/// The partition that has decided a verdict.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Place {
    /// The topic's name.
    pub topic: String,
    /// The partition's index.
    pub partition: i32,
    /// The committed offset, if there is one.
    pub offset: Option<i64>,
}

/// The condition of a group, with its reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct GroupVerdict {
    /// The condition.
    pub level: Level,
    /// The reason in words.
    pub reason: String,
    /// The partition that the reason names.
    pub place: Option<Place>,
    /// The time for which the group has been stuck there, or by which it is behind.
    pub duration_ms: Option<u64>,
}

impl Level {
    /// Its name for people.
    pub fn name(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Unknown => "unknown",
            Self::Behind => "behind",
            Self::Stopped => "stopped",
            Self::Rebalancing => "rebalancing",
            Self::Slow => "slow",
            Self::Blocked => "blocked",
            Self::MaybeStuck => "maybe stuck",
            Self::Stuck => "stuck",
            Self::MissedRecords => "missed records",
        }
    }
}

impl GroupVerdict {
    /// The verdict on a group. Queues and deliveries have none: they have checks of their own.
    pub fn of(group: &Group) -> Option<Self> {
        Self::within(group, None)
    }

    /// The same if the user has said that the group's members commit within `patience`.
    pub fn within(group: &Group, patience: Option<Duration>) -> Option<Self> {
        if group.is_queue() || group.name.starts_with(DELIVERY_GROUP_PREFIX) {
            return None;
        }
        if let Some(verdict) = of_missed(group) {
            return Some(verdict);
        }
        let worst = of_worst_partition(group, patience);
        // A consumer that keeps restarting is stuck between its runs too. Only for such a group does a wait go on meanwhile.
        let has_waited = worst.as_ref().is_some_and(|it| it.level >= Level::MaybeStuck && it.duration_ms > Some(0));
        if has_waited && group.records().is_some() {
            return worst;
        }
        if let Some(verdict) = of_state(&group.state) {
            return Some(verdict);
        }
        let Some(records) = group.records() else {
            if let Some(reason) = group.topics.iter().find_map(doubt) {
                return Some(Self::new(Level::Unknown, reason));
            }
            let reason = if group.silent_ms.is_some() {
                "The lag is not known: no leader has answered, or you may not describe the group's topics."
            } else {
                "The lag is not known until the group commits an offset."
            };
            return Some(Self::new(Level::Unknown, reason));
        };
        if group.members == 0 && records > 0 {
            return Some(without_members(group, records));
        }
        Some(worst.unwrap_or_else(|| without_finding(group, records)))
    }

    fn new(level: Level, reason: impl Into<String>) -> Self {
        Self { level, reason: reason.into(), place: None, duration_ms: None }
    }
}

/// A topic that the members have left does not count.
fn of_missed(group: &Group) -> Option<GroupVerdict> {
    let all = || group.topics.iter().filter(|it| !it.is_unsubscribed).filter_map(|it| Some((&it.topic, it.missed?)));
    let (topic, Missed { partition, committed, start, .. }) = all().next()?;
    let offsets = all().map(|(_, missed)| missed.offsets).fold(0, u64::saturating_add);
    let reason = format!(
        "The group has missed up to {offsets} records: it is at offset {committed} in {topic}-{partition}, whose records \
         before {start} are deleted. A consumer that starts there follows auto.offset.reset."
    );
    let place = Place { topic: topic.clone(), partition, offset: Some(committed) };
    Some(GroupVerdict { place: Some(place), ..GroupVerdict::new(Level::MissedRecords, reason) })
}

fn of_worst_partition(group: &Group, patience: Option<Duration>) -> Option<GroupVerdict> {
    let patience_ms = patience.map(|it| u64::try_from(it.as_millis()).unwrap_or(u64::MAX));
    let partitions = group.topics.iter().flat_map(|lag| lag.progress.iter().map(move |it| (&lag.topic, it)));
    let found = partitions.filter_map(|(topic, it)| of_partition(topic, it, group.members > 0, patience_ms));
    // Of equal verdicts, the first one counts.
    let worst = found.rev().max_by_key(|it| (it.level, it.duration_ms))?;
    Some(beside_backlog(worst, group, patience_ms.unwrap_or(LONG_MS).min(LONG_MS)))
}

fn of_state(state: &str) -> Option<GroupVerdict> {
    match state {
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            Some(GroupVerdict::new(Level::Rebalancing, "The group is rebalancing."))
        }
        "NotReady" => Some(GroupVerdict::new(
            Level::Blocked,
            "The group is blocked: a topic of its topology is missing, or has the wrong partitions.",
        )),
        _ => None,
    }
}

/// A consumer works off one partition's fetched records before it turns to the next. So an offset that does not move proves nothing
/// while the group makes progress with a backlog elsewhere. With several members, that backlog may be another's.
fn beside_backlog(verdict: GroupVerdict, group: &Group, long_ms: u64) -> GroupVerdict {
    let Some(place) = verdict.place.as_ref().filter(|_| verdict.level >= Level::MaybeStuck) else { return verdict };
    let is_backlog = |it: &PartitionProgress| {
        let least_ms = it.pace_ms.unwrap_or(0).saturating_mul(UNUSUAL).max(long_ms / 2);
        it.pending == Pending::Records
            && it.waited_ms < long_ms
            && it.behind_ms.saturating_sub(it.waited_ms) >= least_ms
    };
    let busy = group.topics.iter().find_map(|lag| Some((&lag.topic, lag.progress.iter().find(|it| is_backlog(it))?)));
    let Some((topic, busy)) = busy else { return verdict };
    let facts = format!(
        "works on a backlog in {topic}-{}, and makes no progress in {}-{}",
        busy.partition, place.topic, place.partition
    );
    if group.members <= 1 {
        let reason = format!("The group is slow: its member {facts}.");
        return GroupVerdict { level: Level::Slow, reason, duration_ms: group.age_ms(), ..verdict };
    }
    let reason = format!("The group {facts}. The member there is stuck, or busy with its other partitions.");
    GroupVerdict { level: Level::MaybeStuck, reason, ..verdict }
}

fn without_members(group: &Group, records: u64) -> GroupVerdict {
    let left = format!("The group has no members, and {}.", lag_in_words(group, records));
    // The coordinator reports the progress at committed offsets for a minute after the last member has left.
    let is_just_left = group.topics.iter().flat_map(|lag| &lag.progress).any(|it| it.offset.is_some());
    // Consumers that assign their own partitions commit without being members.
    let is_silent = group.silent_ms >= Some(LONG_MS);
    let level = if is_silent && !is_just_left { Level::Stopped } else { Level::Behind };
    let last_commit = group.silent_ms.map(|ms| format!(" Its last commit was {} ago.", span(ms))).unwrap_or_default();
    let last_member = if is_silent && is_just_left { " A member left less than a minute ago." } else { "" };
    let verdict = GroupVerdict::new(level, left + &last_commit + last_member);
    GroupVerdict { duration_ms: group.age_ms(), ..verdict }
}

/// Lag counts offsets. Those of deleted records and of transaction markers are nothing to read.
fn lag_in_words(group: &Group, offsets: u64) -> String {
    let bound = if omitted::in_group(group) { "at least " } else { "" };
    format!("a lag of {bound}{}", counted(offsets as usize, "offset"))
}

/// The verdict if no partition gives cause for one.
fn without_finding(group: &Group, records: u64) -> GroupVerdict {
    if !group.is_tracked {
        let lag = match group.age_ms() {
            _ if records == 0 => "has no lag".to_owned(),
            Some(age_ms) => format!("is {} behind", span(age_ms)),
            None => format!("has {}", lag_in_words(group, records)),
        };
        let reason = format!("The group {lag} where it has committed. Its coordinator does not track its progress.");
        return GroupVerdict { duration_ms: group.age_ms(), ..GroupVerdict::new(Level::Unknown, reason) };
    }
    if let Some(left) = group.topics.iter().find(|it| it.is_unsubscribed && it.records > Some(0)) {
        let reason = format!(
            "No member subscribes to {}, where the group has lag. If it has left that topic, \
             `weir group delete-offsets` removes its offsets there.",
            left.topic
        );
        return GroupVerdict::new(Level::Behind, reason);
    }
    if group.has_hidden_topics {
        let reason = "The whole lag is not known: the group has also read topics that you may not describe.";
        return GroupVerdict::new(Level::Unknown, reason);
    }
    if let Some(reason) = group.topics.iter().find_map(doubt) {
        return GroupVerdict::new(Level::Unknown, reason);
    }
    let scope = if omitted::in_group(group) { " where it has committed" } else { "" };
    let reason = match group.age_ms() {
        _ if records == 0 => format!("The group is up to date{scope}."),
        Some(age_ms) if age_ms < LONG_MS => format!("The group is {} behind{scope}.", span(age_ms)),
        Some(_) => {
            "The group keeps up. Its oldest lag is aborted records, which read_committed consumers skip.".to_owned()
        }
        None => format!("The group keeps up, with {}.", lag_in_words(group, records)),
    };
    GroupVerdict::new(Level::Healthy, reason)
}

/// The reason for which a small lag in a topic proves nothing.
fn doubt(lag: &TopicLag) -> Option<String> {
    if let Some(partition) = lag.unanswered {
        return Some(format!("The lag is incomplete: {}-{partition} has no leader that answers.", lag.topic));
    }
    let partition = lag.beyond_end?;
    Some(format!("The lag is not known: the group's offset is beyond the end of {}-{partition}.", lag.topic))
}

/// The verdict if the group had only this partition; `None` if that would be healthy.
fn of_partition(
    topic: &str,
    it: &PartitionProgress,
    has_members: bool,
    patience_ms: Option<u64>,
) -> Option<GroupVerdict> {
    let name = format!("{topic}-{}", it.partition);
    let found = match it.pending {
        Pending::NoLeader => None,
        Pending::Transaction if it.offset.is_some() || it.waited_ms >= LONG_MS => {
            let blocked_ms = it.waited_ms.max(it.age_ms.unwrap_or(0));
            let reason =
                format!("The group waits for an open transaction in {name}, unless it reads uncommitted records.");
            (blocked_ms >= LONG_MS).then_some((Level::Blocked, reason, None))
        }
        Pending::Records if it.waited_ms >= patience_ms.unwrap_or(LONG_MS).min(LONG_MS) => {
            Some(unmoved(&name, it, patience_ms))
        }
        _ if it.offset.is_none() => uncommitted(&name, it, has_members),
        Pending::Nothing => None,
        _ => late(&name, it),
    };
    let (level, reason, duration_ms) = found?;
    let place = Place { topic: topic.to_owned(), partition: it.partition, offset: it.offset };
    Some(GroupVerdict { level, reason, place: Some(place), duration_ms })
}

/// A level, its reason and its duration.
type Found = (Level, String, Option<u64>);

/// Records have long waited at the same offset.
fn unmoved(name: &str, it: &PartitionProgress, patience_ms: Option<u64>) -> Found {
    let place = match it.offset {
        Some(offset) => format!("at offset {offset} of {name}"),
        None => format!("in {name}, where it has no committed offset,"),
    };
    let waited = span(it.waited_ms);
    let is_overdue = it.waited_ms >= LONG_MS
        && it.pace_ms.map_or(it.is_recommitted, |pace_ms| it.waited_ms >= pace_ms.saturating_mul(UNUSUAL));
    if is_overdue || patience_ms.is_some_and(|patience_ms| it.waited_ms >= patience_ms) {
        let sign =
            if it.is_recommitted { "its member commits the same offset again and again" } else { "records wait there" };
        return (Level::Stuck, format!("The group has been stuck {place} for {waited}: {sign}."), Some(it.waited_ms));
    }
    let (level, cause) = match it.pace_ms {
        Some(pace_ms) if it.waited_ms <= pace_ms => {
            (Level::Behind, format!("Its earlier commits there were up to {} apart.", span(pace_ms)))
        }
        _ => (Level::MaybeStuck, "Its member is stuck, or commits less often than that.".to_owned()),
    };
    (level, format!("The group has been {place} for {waited}, while records wait. {cause}"), Some(it.waited_ms))
}

/// The partition has no committed offset. A consumer that began at the end has none either, until it gets a record.
fn uncommitted(name: &str, it: &PartitionProgress, has_members: bool) -> Option<Found> {
    let age_ms = it.age_ms?;
    let fact = format!("The group has no offset in {name}, whose oldest record is {} old.", span(age_ms));
    if !has_members {
        return Some((Level::Unknown, format!("{fact} A consumer that starts there follows auto.offset.reset."), None));
    }
    let reason = format!("{fact} Its member is stuck at the first record, began at the end, or has not committed yet.");
    (age_ms >= LONG_MS).then_some((Level::MaybeStuck, reason, None))
}

/// Records wait, and the offset has moved lately or has not been observed for long.
fn late(name: &str, it: &PartitionProgress) -> Option<Found> {
    if it.age_ms.is_some_and(|age_ms| age_ms < LONG_MS) {
        return None;
    }
    if it.behind_ms >= it.pace_ms.unwrap_or(0).saturating_mul(UNUSUAL).max(LONG_MS) {
        let behind_ms = it.age_ms.unwrap_or(it.behind_ms);
        let reason = format!("The group is slow: its offset moves in {name}, but is {} behind.", span(behind_ms));
        return Some((Level::Slow, reason, Some(behind_ms)));
    }
    let reason = match it.age_ms {
        Some(age_ms) => format!("The group is behind in {name}: its next record is {} old.", span(age_ms)),
        None => format!("The group has lag in {name}, whose age is not known."),
    };
    Some((Level::Behind, reason, it.age_ms))
}

fn span(ms: u64) -> String {
    rough_duration(Duration::from_millis(ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records have waited at offset 20 for so many seconds.
    fn waiting(seconds: u64) -> PartitionProgress {
        let ms = seconds * 1000;
        let (offset, pending) = (Some(20), Pending::Records);
        PartitionProgress { offset, pending, age_ms: Some(ms), waited_ms: ms, behind_ms: ms, ..Default::default() }
    }

    fn group(progress: PartitionProgress) -> Group {
        let topic = "t".to_owned();
        let lag = TopicLag {
            topic,
            records: Some(3),
            age_ms: progress.age_ms,
            progress: vec![progress],
            unanswered: (progress.pending == Pending::NoLeader).then_some(progress.partition),
            ..Default::default()
        };
        Group { state: "Stable".to_owned(), members: 1, topics: vec![lag], is_tracked: true, ..Group::default() }
    }

    fn level(progress: PartitionProgress) -> Level {
        GroupVerdict::of(&group(progress)).unwrap().level
    }

    #[test]
    fn a_group_is_stuck_only_with_evidence() {
        assert_eq!([level(waiting(59)), level(waiting(9000))], [Level::Healthy, Level::MaybeStuck]);
        let verdict = GroupVerdict::of(&group(PartitionProgress { is_recommitted: true, ..waiting(420) })).unwrap();
        assert!(verdict.reason.starts_with("The group has been stuck at offset 20 of t-0 for 7m"), "{verdict:?}");
        assert_eq!(level(PartitionProgress { pace_ms: Some(5_000), ..waiting(60) }), Level::Stuck);
    }

    #[test]
    fn a_consumer_that_commits_rarely_gets_three_times_its_pace() {
        let levels =
            [290, 400, 900].map(|seconds| level(PartitionProgress { pace_ms: Some(300_000), ..waiting(seconds) }));
        assert_eq!(levels, [Level::Behind, Level::MaybeStuck, Level::Stuck]);
    }

    #[test]
    fn a_partition_that_waits_behind_the_backlog_of_another_is_not_stuck() {
        let mut group = group(PartitionProgress { is_recommitted: true, ..waiting(420) });
        group.topics[0].progress.push(PartitionProgress { partition: 1, waited_ms: 0, ..waiting(420) });
        assert_eq!(GroupVerdict::of(&group).unwrap().level, Level::Slow);
        assert_eq!(GroupVerdict::of(&Group { members: 2, ..group }).unwrap().level, Level::MaybeStuck);
    }

    #[test]
    fn the_users_patience_replaces_the_evidence() {
        let within =
            |seconds| GroupVerdict::within(&group(waiting(10)), Some(Duration::from_secs(seconds))).unwrap().level;
        assert_eq!([within(10), within(11)], [Level::Stuck, Level::Healthy]);
    }

    #[test]
    fn an_old_timestamp_alone_makes_no_group_slow() {
        assert_eq!(level(PartitionProgress { age_ms: Some(7_200_000), ..waiting(0) }), Level::Behind);
        assert_eq!(level(PartitionProgress { waited_ms: 0, ..waiting(60) }), Level::Slow);
    }

    #[test]
    fn transactions_and_leaders_are_not_blamed_on_the_member() {
        let pending = [Pending::Nothing, Pending::Transaction, Pending::NoLeader];
        let levels = pending.map(|pending| level(PartitionProgress { pending, is_recommitted: true, ..waiting(900) }));
        assert_eq!(levels, [Level::Healthy, Level::Blocked, Level::Unknown]);
    }

    #[test]
    fn a_partition_without_a_leader_or_an_offset_beyond_the_end_is_not_healthy() {
        for members in [0, 1] {
            for (unanswered, beyond_end) in [(Some(1), None), (None, Some(1))] {
                let lag = TopicLag { records: Some(0), unanswered, beyond_end, ..TopicLag::default() };
                let group = Group { members, topics: vec![lag], ..group(waiting(0)) };
                assert_eq!(GroupVerdict::of(&group).unwrap().level, Level::Unknown);
                assert!(omitted::in_group(&group));
            }
        }
    }

    #[test]
    fn missed_records_outrank_every_other_verdict_unless_the_members_have_left_their_topic() {
        let mut group = group(PartitionProgress { is_recommitted: true, ..waiting(420) });
        group.topics[0].missed = Some(Missed { offsets: 960, partition: 0, committed: 20, start: 980 });
        let verdict = GroupVerdict::of(&group).unwrap();
        assert_eq!(verdict.level, Level::MissedRecords);
        assert!(verdict.reason.starts_with("The group has missed up to 960 records: it is at offset 20 in t-0,"));
        group.topics[0].is_unsubscribed = true;
        assert_ne!(GroupVerdict::of(&group).unwrap().level, Level::MissedRecords);
    }

    #[test]
    fn an_untracked_group_is_never_called_healthy() {
        let mut group = Group { is_tracked: false, ..group(waiting(1)) };
        group.topics[0].progress.clear();
        assert_eq!(GroupVerdict::of(&group).unwrap().level, Level::Unknown);
    }
}
