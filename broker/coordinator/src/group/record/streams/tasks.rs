//! The tasks that a member is to get, and those that it has.
//!
//! ```text
//! target:  tasks  tags
//! current: epoch i32  previous_epoch i32  state i8  assigned tasks  revoking tasks  tags
//! tasks:   for each role: [subtopology string  partitions [i32]  tags: { 0: assignment_epochs [i32] }]
//! ```
//!
//! Only a current assignment has epochs. Kafka writes them for active tasks alone, and skips them for the others.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

use crate::group::record::consumer::{TAG_ASSIGNMENT_EPOCHS, read_epochs};
use crate::group::record::epochs::Value;
use crate::group::record::{CurrentAssignment, MemberState};

/// The work that a member does for a task.
#[derive(Clone, Copy, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub enum Role {
    /// It processes the records.
    Active,
    /// It keeps a copy of the state.
    Standby,
    /// It catches up with the state, to become active. The assignor gives this role to no member.
    Warmup,
}

/// One partition of a subtopology, in one role.
#[derive(Clone, Debug, Eq, Hash, Ord, PartialEq, PartialOrd)]
pub struct Task {
    /// The role.
    pub role: Role,
    /// The subtopology's id.
    pub subtopology: StrBytes,
    /// The partition of its input topics.
    pub partition: i32,
}

/// A set of tasks.
pub type Tasks = BTreeSet<Task>;

impl Role {
    /// All roles, in the order of records and messages.
    pub const ALL: [Self; 3] = [Self::Active, Self::Standby, Self::Warmup];
}

impl Task {
    /// The same task in another role.
    pub fn in_role(&self, role: Role) -> Self {
        Self { role, ..self.clone() }
    }

    /// The partitions of the sorted tasks in one role, by subtopology.
    pub fn by_subtopology<'a>(tasks: impl IntoIterator<Item = &'a Self>, role: Role) -> Vec<(StrBytes, Vec<i32>)> {
        let mut subtopologies: Vec<(StrBytes, Vec<i32>)> = Vec::new();
        for task in tasks.into_iter().filter(|task| task.role == role) {
            match subtopologies.last_mut() {
                Some((last, partitions)) if *last == task.subtopology => partitions.push(task.partition),
                _ => subtopologies.push((task.subtopology.clone(), vec![task.partition])),
            }
        }
        subtopologies
    }
}

impl Value for Tasks {
    const NAME: &'static str = "StreamsGroupTargetAssignmentMemberValue";

    fn put(&self, out: &mut Writer) {
        put_tasks(out, self.iter(), |_| None);
        out.no_tags();
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let tasks = read_tasks(reader, 0)?.into_keys().into_set();
        reader.skip_tags().map(|()| tasks)
    }
}

impl Value for CurrentAssignment<Task> {
    const NAME: &'static str = "StreamsGroupCurrentMemberAssignmentValue";

    fn put(&self, out: &mut Writer) {
        out.i32(self.epoch);
        out.i32(self.previous_epoch);
        // Streams groups count their states from 1.
        out.i8(self.state as i8 + 1);
        for held in [&self.assigned, &self.revoking] {
            put_tasks(out, held.keys(), |task| held.get(task).copied());
        }
        out.no_tags();
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, ReadError> {
        let (epoch, previous_epoch) = (reader.i32()?, reader.i32()?);
        let state = MemberState::numbered(reader.i8()?.wrapping_sub(1));
        let (assigned, revoking) = (read_tasks(reader, epoch.max(0))?, read_tasks(reader, epoch.max(0))?);
        reader.skip_tags().map(|()| Self { epoch, previous_epoch, state, assigned, revoking })
    }
}

fn put_tasks<'a>(
    out: &mut Writer,
    tasks: impl Iterator<Item = &'a Task> + Clone,
    since: impl Fn(&Task) -> Option<i32>,
) {
    for role in Role::ALL {
        out.array(Task::by_subtopology(tasks.clone(), role), |out, (subtopology, partitions)| {
            out.string(&subtopology);
            out.array(partitions.iter().copied(), Writer::i32);
            let since = |partition| since(&Task { role, subtopology: subtopology.clone(), partition });
            let epochs: Option<Vec<i32>> = partitions.into_iter().map(since).collect();
            out.tags().with(TAG_ASSIGNMENT_EPOCHS, epochs, |out, epochs| out.array(epochs, Writer::i32));
        });
    }
}

fn read_tasks(reader: &mut Reader<'_>, default_epoch: i32) -> Result<BTreeMap<Task, i32>, ReadError> {
    let mut held = BTreeMap::new();
    for role in Role::ALL {
        reader.array_or_empty(|reader| {
            let subtopology = reader.str_bytes("TaskIds.subtopologyId")?;
            let task = |partition| Task { role, subtopology: subtopology.clone(), partition };
            held.extend(read_epochs(reader, default_epoch)?.map(|(partition, epoch)| (task(partition), epoch)));
            Ok(())
        })?;
    }
    Ok(held)
}
