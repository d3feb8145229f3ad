//! Moves of a replica to another log directory. They are sent as requests: a command would arrive after the move.

use std::io;
use std::time::Duration;

use kafka_protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use kafka_protocol::messages::{AlterReplicaLogDirsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use rand::RngExt;
use rand::rngs::StdRng;

use weir_tests::wire::Wire;
use weir_wait::try_until;

use super::last_step::{AFTER_RENAME, BEFORE_RENAME, cross};
use super::{Effect, Outcome, cleaning, deletion, effect, linger, move_replicas, one_of, trim};
use crate::crossings::loads::{SCRATCH, STREAM, TABLE, WINDOW};
use crate::crossings::site::Site;
use crate::crossings::stage::{Drawn, Stage, require};

const ALTER_REPLICA_LOG_DIRS: i16 = 1;
const ANSWER_PATIENCE: Duration = Duration::from_secs(10);
/// How long a move may take before it counts as missed: another operation may have taken it back.
const MOVE_PATIENCE: Duration = Duration::from_secs(5);

/// A replica, and the directory that it is to move to.
pub(super) struct Move<'a> {
    stage: &'a Stage,
    site: &'a Site,
    partition: Drawn,
    from: usize,
    to: usize,
}

impl<'a> Move<'a> {
    /// Draws a replica on `site`, of a topic for which `fits` holds.
    pub(super) fn draw(
        stage: &'a Stage,
        site: &'a Site,
        random: &mut StdRng,
        fits: impl Fn(&str) -> bool,
    ) -> io::Result<Option<Move<'a>>> {
        let is_here = |topic: &str, partition| fits(topic) && site.directory_of(topic, partition).is_some();
        let drawn = stage.any_partition(random, |topic, state| is_here(topic, state.partition))?;
        Ok(drawn.and_then(|partition| {
            let (from, count) = (site.directory_of(&partition.topic, partition.state.partition)?, site.log_dirs.len());
            Some(Move { stage, site, partition, from, to: (from + random.random_range(1..count)) % count })
        }))
    }

    /// Asks for the move. Returns whether the broker accepted it.
    pub(super) fn begin(&self) -> bool {
        self.ask(self.to)
    }

    fn ask(&self, directory: usize) -> bool {
        let path = self.site.log_dirs[directory].display().to_string();
        self.stage.journal.note(format!("{} is to move to {path}", self.partition.name()));
        let topic = AlterReplicaLogDirTopic::default()
            .with_name(TopicName(StrBytes::from_string(self.partition.topic.clone())))
            .with_partitions(vec![self.partition.state.partition]);
        let directory = AlterReplicaLogDir::default().with_path(StrBytes::from_string(path)).with_topics(vec![topic]);
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![directory]);
        let wire = Wire::connect_within(&self.site.address, ANSWER_PATIENCE);
        let answer = wire.and_then(|mut wire| wire.call(&request, ALTER_REPLICA_LOG_DIRS));
        answer.is_ok_and(|answer| answer.results.iter().flat_map(|it| &it.partitions).all(|it| it.error_code == 0))
    }

    fn arrives(&self) -> bool {
        let place = || self.site.directory_of(&self.partition.topic, self.partition.state.partition);
        try_until(MOVE_PATIENCE, || require(place() == Some(self.to), String::new)).is_ok()
    }
}

/// Moves a replica, and asks for the same again while it moves.
pub(super) fn repeated(stage: &Stage, random: &mut StdRng) -> Outcome {
    let Some(it) = Move::draw(stage, stage.any_site(random), random, |_| true)? else { return Ok(Effect::Missed) };
    let is_begun = it.begin();
    linger(random, 30);
    effect(is_begun && it.begin() && it.arrives())
}

/// Takes a move back at any moment.
pub(super) fn taken_back(stage: &Stage, random: &mut StdRng) -> Outcome {
    let Some(it) = Move::draw(stage, stage.any_site(random), random, |_| true)? else { return Ok(Effect::Missed) };
    let is_begun = it.begin();
    linger(random, 30);
    effect(is_begun && it.ask(it.from))
}

pub(super) fn taken_back_before_rename(stage: &Stage, random: &mut StdRng) -> Outcome {
    taken_back_at(stage, random, BEFORE_RENAME)
}

pub(super) fn taken_back_after_rename(stage: &Stage, random: &mut StdRng) -> Outcome {
    taken_back_at(stage, random, AFTER_RENAME)
}

fn taken_back_at(stage: &Stage, random: &mut StdRng, point: &str) -> Outcome {
    // The deletion of the topic would wipe out the evidence.
    let drawn = Move::draw(stage, stage.any_site(random), random, |topic| topic != SCRATCH.name)?;
    let Some(it) = drawn else { return Ok(Effect::Missed) };
    cross(stage, it.site, point, || Ok(it.begin()), || effect(it.ask(it.from)))
}

/// Gives a move a third directory as its target, in its last step.
pub(super) fn redirected(stage: &Stage, random: &mut StdRng) -> Outcome {
    let site = stage.sites.iter().find(|site| site.log_dirs.len() > 2).ok_or("no node has three directories")?;
    let Some(it) = Move::draw(stage, site, random, |_| true)? else { return Ok(Effect::Missed) };
    let third = (0..site.log_dirs.len()).find(|index| ![it.from, it.to].contains(index)).ok_or("no third directory")?;
    cross(stage, site, one_of(random, [BEFORE_RENAME, AFTER_RENAME]), || Ok(it.begin()), || effect(it.ask(third)))
}

/// Deletes, trims, cleans or reassigns a partition in the last step of its move.
pub(super) fn overtaken(stage: &Stage, random: &mut StdRng) -> Outcome {
    let (topic, point) =
        (one_of(random, [SCRATCH, STREAM, TABLE, WINDOW]).name, one_of(random, [BEFORE_RENAME, AFTER_RENAME]));
    let drawn = Move::draw(stage, stage.any_site(random), random, |name| name == topic)?;
    let Some(it) = drawn else { return Ok(Effect::Missed) };
    let second = || {
        if topic == SCRATCH.name {
            deletion::recreate(stage, random)
        } else if topic == TABLE.name {
            cleaning::force(stage, topic)
        } else if topic == WINDOW.name && stage.sites.len() > 1 {
            effect(move_replicas::take_away(stage, &it.partition, it.site.id)?)
        } else {
            trim::partition(stage, random, topic, it.partition.state.partition)
        }
    };
    cross(stage, it.site, point, || Ok(it.begin()), second)
}
