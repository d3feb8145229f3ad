//! The places where an input's uncommitted letters may be, under `job/ID/letters/journal/INPUT/`.
//!
//! A run enters a place before it writes there. The next run reads the dead-letter topic from that place on, and only if
//! the input's position has not passed the letters. So a start normally reads nothing, however long that topic is.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::ids::TopicId;

use super::promises::Promises;
use crate::halt::Halt;
use crate::job::{Definition, Job, Offsets, Progress, Void};
use crate::position::Positions;
use crate::state::{State, Transaction};

const PREFIX: &str = "letters/journal/";
/// Followed by the name of a former dead-letter topic.
const ABANDONED_PREFIX: &str = "letters/abandoned/";
/// Most writes that a journal tells apart. Further ones extend the last.
const MAX_WRITES: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Journal {
    /// The run that has made the last entry.
    pub(super) run: Uuid,
    /// The number of all entries so far.
    #[serde(default)]
    pub(super) entries: u64,
    round: u32,
    /// The dead-letter topic.
    pub(crate) topic_id: TopicId,
    writes: Vec<Write>,
    /// Empty unless the target is files or a topic.
    #[serde(default)]
    pub(super) promises: Promises,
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
        definition.key(&format!("{PREFIX}{input}/"))
    }

    /// The journals of the job's inputs, as far as this node knows.
    pub(crate) fn of_inputs(job: &Job) -> Result<BTreeMap<i32, Self>, Halt> {
        let load = |&input| job.node.state.get(&Self::key(&job.definition, input)).map(|it| Some((input, it?)));
        job.inputs.iter().map(load).filter_map(Result::transpose).collect()
    }

    /// All journals of a delivery, by input.
    pub(super) fn all(transaction: &Transaction<'_>, definition: &Definition) -> Result<Vec<(i32, Self)>, Halt> {
        Ok(by_input(transaction.scan(&definition.key(PREFIX))?).collect())
    }

    /// Notes a change of the dead-letter topic, and returns whether it is safe. Letters bind only in the present topic. So
    /// files or a topic may have got the records of the uncommitted letters in a former one.
    pub(crate) fn change_topic(
        transaction: &mut Transaction<'_>,
        old: &Definition,
        new_topic: &str,
    ) -> Result<bool, Halt> {
        let key = |topic: &str| old.key(&format!("{ABANDONED_PREFIX}{topic}"));
        if old.dead_letters == new_topic {
            return Ok(true);
        }
        if Self::all(transaction, old)?.iter().any(|(_, journal)| journal.promises.is_open()) {
            transaction.put(key(&old.dead_letters), &true);
        }
        Ok(transaction.get::<IgnoredAny>(&key(new_topic))?.is_none())
    }

    /// Confirms the letters before `positions`, in the update that stores these for a commit of `round`.
    pub(crate) fn confirm(
        transaction: &mut Transaction<'_>,
        definition: &Definition,
        round: u32,
        positions: &Positions,
    ) -> Result<(), Halt> {
        for (input, before) in Self::all(transaction, definition)? {
            let Some(position) = positions.get(&input).filter(|_| before.promises.is_open()) else { continue };
            let mut journal = before.clone();
            if round == definition.round {
                let committed = Progress::read(transaction, definition)?.position(input).offset;
                journal.promises.lapse(round_of(input, round), committed);
            }
            journal.promises.confirm(round_of(input, round), position.offset);
            if journal != before {
                transaction.put(Self::key(definition, input), &journal);
            }
        }
        Ok(())
    }

    /// The void letters of each partition that has any. The `committed` positions must have been read before this call.
    pub(crate) fn void(
        state: &State,
        definition: &Definition,
        committed: &Offsets,
    ) -> Result<BTreeMap<i32, Vec<Void>>, Halt> {
        let of_partitions = by_input(state.scan(&definition.key(PREFIX))?).filter(|(input, _)| *input >= 0);
        let void = of_partitions.map(|(partition, Self { mut promises, .. })| {
            promises.lapse(definition.round, committed.get(&partition).copied().unwrap_or(0));
            (partition, promises.into_void())
        });
        Ok(void.filter(|(_, void)| !void.is_empty()).collect())
    }

    /// The positions from `from` on whose letters a run has announced, and may not have written.
    pub(crate) fn announced(&self, input: i32, round: u32, from: i64) -> impl Iterator<Item = i64> {
        self.promises.announced(round_of(input, round), from)
    }

    /// Adds `write`, and forgets the letters before the `committed` position.
    pub(super) fn enter(&mut self, round: u32, topic_id: TopicId, committed: i64, write: Write) {
        let is_same = (self.round, self.topic_id) == (round, topic_id);
        self.writes.retain(|earlier| is_same && earlier.through >= committed);
        self.entries += 1;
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

/// The round that counts for the letters of `input`. A redrive goes on after a new start.
pub(super) fn round_of(input: i32, round: u32) -> u32 {
    if input < 0 { 0 } else { round }
}

fn by_input(stored: Vec<(String, Journal)>) -> impl Iterator<Item = (i32, Journal)> {
    stored.into_iter().filter_map(|(key, journal)| Some((key.rsplit('/').nth(1)?.parse().ok()?, journal)))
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
