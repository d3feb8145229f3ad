//! The places where an input's uncommitted letters may be, under `job/ID/letters/journal/INPUT/`.
//!
//! A run enters a place before it writes there. The next run reads the dead-letter topic from that place on, and only if
//! the input's position has not passed the letters. So a start normally reads nothing, however long that topic is.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::ids::TopicId;

use crate::halt::Halt;
use crate::job::{Definition, Job, Offsets};

/// Most writes that a journal tells apart. Further ones extend the last.
const MAX_WRITES: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Journal {
    /// The run that has made the last entry.
    pub(super) run: Uuid,
    round: u32,
    /// The dead-letter topic.
    pub(crate) topic_id: TopicId,
    writes: Vec<Write>,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Write {
    /// A partition of the dead-letter topic, and its end before the write.
    pub(super) partition: i32,
    pub(super) from: i64,
    /// The position of the last record that has a letter there.
    pub(super) through: i64,
}

impl Journal {
    pub(super) fn key(definition: &Definition, input: i32) -> String {
        definition.key(&format!("letters/journal/{input}/"))
    }

    /// The journals of the job's inputs, as far as this node knows.
    pub(crate) fn of_inputs(job: &Job) -> Result<BTreeMap<i32, Self>, Halt> {
        let load = |&input| job.node.state.get(&Self::key(&job.definition, input)).map(|it| Some((input, it?)));
        job.inputs.iter().map(load).filter_map(Result::transpose).collect()
    }

    /// Adds `write`, and forgets the letters before the `committed` position.
    pub(super) fn enter(&mut self, round: u32, topic_id: TopicId, committed: i64, write: Write) {
        let is_same = (self.round, self.topic_id) == (round, topic_id);
        self.writes.retain(|earlier| is_same && earlier.through >= committed);
        self.round = round;
        self.topic_id = topic_id;
        let is_full = self.writes.len() >= MAX_WRITES;
        match self.writes.last_mut().filter(|last| is_full && last.partition == write.partition) {
            Some(last) => last.through = last.through.max(write.through),
            None => self.writes.push(write),
        }
    }

    /// Lowers `starts` to the offsets in the dead-letter topic that precede all letters from `position` on.
    pub(crate) fn locate(&self, position: i64, starts: &mut Offsets) {
        for write in self.writes.iter().filter(|write| write.through >= position) {
            starts.entry(write.partition).and_modify(|from| *from = write.from.min(*from)).or_insert(write.from);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(journal: &Journal, position: i64) -> Option<i64> {
        let mut starts = Offsets::new();
        journal.locate(position, &mut starts);
        starts.remove(&0)
    }

    #[test]
    fn a_journal_stays_short_and_covers_every_uncommitted_letter() {
        for lag in [0, 2, 50] {
            let mut journal = Journal::default();
            for offset in 0..1000 {
                let committed = (offset - lag).max(0);
                journal.enter(0, TopicId::nil(), committed, Write { partition: 0, from: offset, through: offset });
                assert!(journal.writes.len() <= MAX_WRITES);
                assert!((committed - lag..=committed).contains(&start(&journal, committed).unwrap()));
            }
            assert_eq!(start(&journal, 1000), None);
        }
    }

    #[test]
    fn a_new_round_or_topic_empties_it() {
        for (round, topic_id) in [(1, TopicId::nil()), (0, TopicId::max())] {
            let mut journal = Journal::default();
            journal.enter(0, TopicId::nil(), 0, Write { partition: 0, from: 3, through: 9 });
            journal.enter(round, topic_id, 0, Write { partition: 0, from: 7, through: 1 });
            assert_eq!([0, 2].map(|position| start(&journal, position)), [Some(7), None]);
        }
    }
}
