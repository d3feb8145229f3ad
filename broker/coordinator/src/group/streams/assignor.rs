//! The assignor of streams groups (Kafka's `StickyTaskAssignor`).
//!
//! The members' numbers of active tasks differ by one at most, and so do their numbers of active tasks with state. Within
//! that, a task stays with its member, or else goes to a process that has its state. Standby tasks go to other processes, and
//! to other values of the group's tags if there are any.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

use crate::group::record::{Role, Task, Tasks};

/// Kafka's name of the assignor.
pub(crate) const NAME: &str = "sticky";

/// For tasks in their active role, the sum of the offsets of their changelogs.
pub(crate) type TaskOffsets = BTreeMap<Task, i64>;

/// A member.
#[derive(Debug)]
pub(crate) struct Candidate<'a> {
    pub(crate) process_id: &'a str,
    /// Its values of the tags by which standby tasks are spread.
    pub(crate) tags: Vec<Option<&'a StrBytes>>,
    pub(crate) previous: Option<&'a Tasks>,
    /// The state on its disk, as it has reported it.
    pub(crate) offsets: Option<&'a TaskOffsets>,
}

/// The target of each member. The tasks are given in their active role, and in order.
pub(crate) fn assign(members: &[Candidate<'_>], stateful: &[Task], stateless: &[Task], standbys: usize) -> Vec<Tasks> {
    if members.is_empty() {
        return Vec::new();
    }
    let mut plan = Plan::new(members);
    plan.place_active(stateful);
    plan.place_active(stateless);
    let standbys = standbys.min(plan.processes.len() - 1);
    let quota = (stateful.len() * (standbys + 1) + stateless.len()).div_ceil(members.len());
    // Members keep their standby tasks before new ones use up their room.
    for may_move in [false, true] {
        for task in stateful {
            while plan.holders[task].len() <= standbys && plan.place_standby(task, quota, may_move) {}
        }
    }
    plan.targets
}

/// An assignment under way. Members are known by their places.
struct Plan<'a> {
    members: &'a [Candidate<'a>],
    processes: BTreeMap<&'a str, Vec<usize>>,
    /// The members that have each task's state, the most current first.
    homes: BTreeMap<Task, Vec<usize>>,
    /// The members that have got each task, in any role.
    holders: BTreeMap<&'a Task, Vec<usize>>,
    targets: Vec<Tasks>,
}

impl<'a> Plan<'a> {
    fn new(members: &'a [Candidate<'a>]) -> Self {
        let (mut processes, mut states) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for (place, member) in members.iter().enumerate() {
            processes.entry(member.process_id).or_default().push(place);
            let previous = member.previous.into_iter().flatten();
            states.extend(previous.map(|task| (task.role as u8, Reverse(0), place, task.in_role(Role::Active))));
            // After a cold start, the state on the disks is all that tells where a task ran (KAFKA-20719).
            let on_disk = member.offsets.into_iter().flatten();
            states.extend(on_disk.map(|(task, offset)| (u8::MAX, Reverse(*offset), place, task.clone())));
        }
        states.sort_unstable();
        let mut homes = BTreeMap::<_, Vec<_>>::new();
        states.into_iter().for_each(|(_, _, member, task)| homes.entry(task).or_default().push(member));
        Self { members, processes, homes, holders: BTreeMap::new(), targets: vec![Tasks::new(); members.len()] }
    }

    fn homes_of(&self, task: &Task) -> &[usize] {
        self.homes.get(task).map_or(&[], Vec::as_slice)
    }

    fn give(&mut self, member: usize, task: &'a Task, role: Role) {
        self.targets[member].insert(task.in_role(role));
        self.holders.entry(task).or_default().push(member);
    }

    fn place_active(&mut self, tasks: &'a [Task]) {
        let all = self.holders.len() + tasks.len();
        let least = all / self.members.len();
        let mut extras = all % self.members.len() - self.targets.iter().filter(|it| it.len() > least).count();
        // A member that has too many loses the last partitions of each subtopology, and not one subtopology whole.
        let mut by_partition: Vec<&Task> = tasks.iter().collect();
        by_partition.sort_by_key(|task| task.partition);
        for may_move in [false, true] {
            for &task in &by_partition {
                let has_room = |member: &usize| self.targets[*member].len() < least + usize::from(extras > 0);
                if let Some(member) = self.near_state(task, may_move).find(has_room) {
                    extras -= usize::from(self.targets[member].len() == least);
                    self.give(member, task, Role::Active);
                }
            }
        }
        // Of members with equal loads, the first of every process comes before the second of any.
        let ranked = self.processes.values().flat_map(|members| members.iter().enumerate());
        let mut by_load = ranked.map(|(rank, member)| (self.targets[*member].len(), rank, *member)).into_set();
        for task in tasks {
            if !self.holders.contains_key(task)
                && let Some((load, rank, member)) = by_load.pop_first()
            {
                self.give(member, task, Role::Active);
                by_load.insert((load + 1, rank, member));
            }
        }
    }

    /// The members for a task that has none yet: its previous one, or if it may move, all in processes with its state.
    fn near_state(&self, task: &Task, may_move: bool) -> std::vec::IntoIter<usize> {
        let homes = self.homes_of(task).iter().filter(|_| !self.holders.contains_key(task));
        let members: Vec<usize> = if may_move {
            homes
                .flat_map(|home| [home].into_iter().chain(&self.processes[self.members[*home].process_id]))
                .copied()
                .collect()
        } else {
            homes.filter(|home| self.members[**home].previous.is_some_and(|it| it.contains(task))).copied().collect()
        };
        members.into_iter()
    }

    /// Places one more standby of the task, and returns whether it did. Unless it `may_move`, it goes only to its state.
    fn place_standby(&mut self, task: &'a Task, quota: usize, may_move: bool) -> bool {
        let holders = || self.holders[task].iter().map(|holder| &self.members[*holder]);
        let homes = self.homes_of(task);
        let ranked = self.members.iter().enumerate().filter_map(|(place, member)| {
            let tags = holders().flat_map(|holder| holder.tags.iter().zip(&member.tags));
            let load = self.targets[place].len();
            let moves = load >= quota || !homes.contains(&place);
            let is_apart = holders().all(|holder| holder.process_id != member.process_id);
            is_apart.then(|| (tags.filter(|(theirs, own)| theirs == own).count(), moves, load, place))
        });
        let Some((.., member)) = ranked.min().filter(|(_, moves, ..)| may_move || !moves) else { return false };
        self.give(member, task, Role::Standby);
        true
    }
}
