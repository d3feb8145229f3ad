//! All lanes of a job. They take turns in the order in which they became due, and a lane that pauses holds no turn. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use weir_protocol::ordered::Ordered;

use super::{Lane, Task};
use crate::position::Positions;
use crate::settings::CallSettings;

struct Slot {
    lane: Lane,
    /// Its entry in `deadlines`.
    deadline: Option<Instant>,
}

pub(in crate::push) struct Schedule {
    slots: BTreeMap<i32, Slot>,
    deadlines: BTreeSet<(Instant, i32)>,
    size_bytes: usize,
}

impl Schedule {
    pub(in crate::push) fn new(positions: &Positions, settings: &CallSettings) -> Self {
        let slot = |partition, start| Slot { lane: Lane::new(partition, start, settings.clone()), deadline: None };
        let slots = positions.iter().map(|(&partition, &start)| (partition, slot(partition, start))).into_map();
        Self { slots, deadlines: BTreeSet::new(), size_bytes: 0 }
    }

    /// The memory of all lanes.
    pub(in crate::push) fn size_bytes(&self) -> usize {
        self.size_bytes
    }

    pub(in crate::push) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|&(deadline, _)| deadline)
    }

    /// Gives access to a lane, and keeps its turn and the sum of memory up to date.
    pub(in crate::push) fn update<T>(
        &mut self,
        now: Instant,
        partition: i32,
        change: impl FnOnce(&mut Lane) -> T,
    ) -> T {
        let Slot { lane, deadline } = self.slots.get_mut(&partition).expect("the job has this partition");
        self.size_bytes -= lane.size_bytes;
        let result = change(lane);
        self.size_bytes += lane.size_bytes;
        if let Some(old) = *deadline {
            self.deadlines.remove(&(old, partition));
        }
        // A lane that is due keeps its place when more records arrive.
        *deadline = lane.next_deadline(deadline.map_or(now, |old| old.min(now)));
        self.deadlines.extend(deadline.map(|new| (new, partition)));
        result
    }

    /// Begins the task that has been due longest.
    pub(in crate::push) fn next_task(&mut self, now: Instant, now_ms: i64) -> Option<(i32, Task)> {
        let &(_, partition) = self.deadlines.first().filter(|(deadline, _)| *deadline <= now)?;
        Some((partition, self.update(now, partition, |lane| lane.on_deadline(now, now_ms))))
    }

    /// Keeps windows and stuck lanes from holding the memory that other lanes need. Returns the positions from which
    /// partitions must be read again.
    pub(in crate::push) fn on_shortage(&mut self, now: Instant, budget_bytes: usize) -> Positions {
        let fair_bytes = budget_bytes / 2 / self.slots.len().max(1);
        let large = self.slots.iter().filter(|(_, slot)| slot.lane.size_bytes > fair_bytes);
        let large: Vec<_> = large.map(|(&partition, _)| partition).collect();
        let relieve = |index| Some((index, self.update(now, index, |lane| lane.on_shortage(now, fair_bytes))?));
        large.into_iter().filter_map(relieve).into_map()
    }
}
