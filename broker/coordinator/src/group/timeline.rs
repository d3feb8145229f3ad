//! The last rebalances of the groups of one shard. It is soft state: the next coordinator begins with none.
//!
//! A rebalance lasts from its first cause until the group has settled, so members that start together make one entry.
//! Only a group's latest rebalance can be running. All shards together keep [`MAX_TOTAL_BYTES`].

use crate::clock::Now;

/// Most memory of the timelines of a broker, even if it has every shard.
const MAX_TOTAL_BYTES: usize = 1_000_000;
/// Most memory of one timeline, which also keeps its searches short.
const MAX_SHARD_BYTES: usize = 64_000;
/// The allocator's cost of one allocation.
const ALLOCATION_BYTES: usize = 16;
const MAX_REBALANCES_PER_GROUP: usize = 20;
const MAX_CAUSES: usize = 4;
const MAX_SHIFTS: usize = 8;
const MAX_NAMED_PARTITIONS: usize = 8;
/// Most bytes of a text that a client has chosen. Java's client cuts its reasons there too.
const MAX_TEXT_BYTES: usize = 255;

/// The way of a group from one settled assignment to the next.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Rebalance {
    /// Its start.
    pub began: Now,
    /// The time until the group had settled; `None` while it runs.
    pub took_ms: Option<u64>,
    /// The change that began it, and the last ones that came while it ran.
    pub causes: Vec<NotedCause>,
    /// The number of causes that are left out.
    pub more_causes: usize,
    /// The changes of the members' assignments.
    pub shifts: Shifts,
}

/// A change that needs a rebalance.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct NotedCause {
    /// The member that made it, if one did.
    pub member: Option<Box<str>>,
    /// The change in words, which follow the member's name if there is one.
    pub event: &'static str,
    /// The client's own words (KIP-800).
    pub reason: Option<Box<str>>,
}

/// The first changes of assignments, and the number of the others.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Shifts {
    /// The first ones.
    pub listed: Vec<Shift>,
    /// The number of the others.
    pub more: usize,
}

/// Partitions of one topic that a member has got or lost.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Shift {
    /// The member's name.
    pub member: Box<str>,
    /// Whether it has got them.
    pub is_gain: bool,
    /// The topic; in a streams group, the subtopology.
    pub source: Box<str>,
    /// Whether they are the tasks of a streams group.
    pub is_task: bool,
    /// The first of the partitions.
    pub partitions: Box<[i32]>,
    /// The number of all.
    pub count: usize,
}

/// A partition or a task, by name.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub struct NamedUnit<'a> {
    pub(crate) source: &'a str,
    pub(crate) is_task: bool,
    pub(crate) partition: i32,
}

impl NotedCause {
    pub(crate) fn new(member: Option<&str>, event: &'static str, reason: Option<&str>) -> Self {
        Self { member: member.map(cut), event, reason: reason.filter(|reason| !reason.is_empty()).map(cut) }
    }
}

impl Shifts {
    /// Notes units that a member has got or lost. The units of one source follow each other.
    pub(crate) fn note<'a>(&mut self, member: &str, is_gain: bool, units: impl Iterator<Item = NamedUnit<'a>>) {
        let units: Vec<_> = units.collect();
        for run in units.chunk_by(|one, next| one.source == next.source) {
            self.push(|| Shift {
                member: cut(member),
                is_gain,
                source: cut(run[0].source),
                is_task: run[0].is_task,
                partitions: run.iter().take(MAX_NAMED_PARTITIONS).map(|unit| unit.partition).collect(),
                count: run.len(),
            });
        }
    }

    fn push(&mut self, shift: impl FnOnce() -> Shift) {
        if self.listed.len() < MAX_SHIFTS {
            self.listed.reserve_exact(1);
            self.listed.push(shift());
        } else {
            self.more += 1;
        }
    }
}

/// The rebalances of a shard's groups, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Timeline {
    entries: Vec<Entry>,
    max_bytes: usize,
}

#[derive(Debug)]
struct Entry {
    group: Box<str>,
    /// Whether the group has a later rebalance.
    is_superseded: bool,
    rebalance: Rebalance,
}

impl Timeline {
    /// The timeline of one of so many shards.
    pub(crate) fn one_of(shards: usize) -> Self {
        Self { entries: Vec::new(), max_bytes: (MAX_TOTAL_BYTES / shards.max(1)).min(MAX_SHARD_BYTES) }
    }

    /// Begins a rebalance, or adds a cause to the one that runs.
    pub(crate) fn on_cause(&mut self, now: Now, group: &str, cause: NotedCause) {
        if let Some(running) = self.running(group) {
            if running.causes.len() == MAX_CAUSES {
                running.causes.remove(1);
                running.more_causes += 1;
            }
            running.causes.push(cause);
        } else {
            self.begin(group, Rebalance { began: now, causes: vec![cause], ..Rebalance::default() });
        }
        self.make_room();
    }

    /// Adds to the rebalance that runs, if one does.
    pub(crate) fn on_shifts(&mut self, group: &str, shifts: Shifts) {
        let Some(running) = self.running(group).filter(|_| !shifts.listed.is_empty()) else { return };
        running.shifts.more += shifts.more;
        shifts.listed.into_iter().for_each(|shift| running.shifts.push(|| shift));
        self.make_room();
    }

    /// Ends the rebalance that runs, if one does.
    pub(crate) fn on_settled(&mut self, now: Now, group: &str) {
        if let Some(running) = self.running(group) {
            running.took_ms = Some(now.monotonic_ms.abs_diff(running.began.monotonic_ms));
        }
    }

    pub(crate) fn forget(&mut self, group: &str) {
        self.entries.retain(|entry| *entry.group != *group);
    }

    /// The rebalances of a group, newest first.
    pub(crate) fn of(&self, group: &str) -> impl Iterator<Item = &Rebalance> {
        self.entries.iter().rev().filter(move |entry| *entry.group == *group).map(|entry| &entry.rebalance)
    }

    fn latest(&mut self, group: &str) -> Option<&mut Entry> {
        self.entries.iter_mut().rfind(|entry| *entry.group == *group)
    }

    fn running(&mut self, group: &str) -> Option<&mut Rebalance> {
        self.latest(group).map(|entry| &mut entry.rebalance).filter(|rebalance| rebalance.took_ms.is_none())
    }

    fn begin(&mut self, group: &str, rebalance: Rebalance) {
        // A group with a huge name would push all others out.
        if group.len() > self.max_bytes / 4 {
            return;
        }
        if let Some(latest) = self.latest(group) {
            latest.is_superseded = true;
        }
        if self.of(group).count() == MAX_REBALANCES_PER_GROUP
            && let Some(oldest) = self.entries.iter().position(|entry| *entry.group == *group)
        {
            self.entries.remove(oldest);
        }
        self.entries.reserve_exact(1);
        self.entries.push(Entry { group: group.into(), is_superseded: false, rebalance });
    }

    /// Drops the oldest entries. The latest of each group go last, so that a restless group does not erase the others.
    fn make_room(&mut self) {
        while self.size_bytes() > self.max_bytes {
            self.entries.remove(self.entries.iter().position(|entry| entry.is_superseded).unwrap_or(0));
            self.entries.shrink_to_fit();
        }
    }

    fn size_bytes(&self) -> usize {
        self.entries.iter().map(Entry::size_bytes).sum()
    }
}

impl Entry {
    fn size_bytes(&self) -> usize {
        let (causes, shifts) = (&self.rebalance.causes, &self.rebalance.shifts.listed);
        let own = [self.group.len(), causes.capacity() * size_of::<NotedCause>(), size_of_val(shifts.as_slice())];
        let of_causes = causes.iter().flat_map(|it| [&it.member, &it.reason]).flatten().map(|text| text.len());
        let of_shifts = shifts.iter().flat_map(|it| [it.member.len(), it.source.len(), size_of_val(&*it.partitions)]);
        let allocations = own.into_iter().chain(of_causes).chain(of_shifts);
        size_of::<Self>() + allocations.map(|bytes| bytes + ALLOCATION_BYTES).sum::<usize>()
    }
}

fn cut(text: &str) -> Box<str> {
    text[..text.floor_char_boundary(MAX_TEXT_BYTES)].into()
}
