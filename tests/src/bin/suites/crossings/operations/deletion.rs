//! Deletes a topic and creates it again, while its writers go on.

use std::io;
use std::time::Duration;

use rand::rngs::StdRng;
use uuid::Uuid;

use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use super::last_step::{BEFORE_DELETION, cross};
use super::{Effect, Outcome, effect, linger};
use crate::crossings::loads::{KEYED_CONFIGS, SCRATCH};
use crate::crossings::stage::{Stage, require};

const ANSWER_PATIENCE: Duration = Duration::from_secs(5);

pub(super) fn recreate(stage: &Stage, random: &mut StdRng) -> Outcome {
    replace(stage, |delete, _| {
        let is_deleted = stage.attempt(delete)?;
        linger(random, 300);
        effect(is_deleted)
    })
}

/// Creates the new topic while a broker is in the last step of deleting the old one.
pub(super) fn recreate_before_rename(stage: &Stage, random: &mut StdRng) -> Outcome {
    let drawn = stage.any_partition(random, |topic, state| topic == SCRATCH.name && state.leader >= 0)?;
    let Some(partition) = drawn else { return Ok(Effect::Missed) };
    let site = stage.site(partition.state.leader)?;
    replace(stage, |delete, create| {
        cross(stage, site, BEFORE_DELETION, || stage.attempt(delete), || effect(stage.attempt(create)?))
    })
}

/// Calls `begin` with the commands that delete and create the topic, and then completes whatever it has left undone.
fn replace(stage: &Stage, begin: impl FnOnce(&str, &str) -> Outcome) -> Outcome {
    let Ok(_turn) = stage.deletion.try_lock() else { return Ok(Effect::Missed) };
    let (topic, load) = (SCRATCH.name, stage.keyed(SCRATCH.name));
    let old = try_until(PATIENCE, || common_id(stage))?.ok_or("the topic is gone by itself")?;
    let partitions = try_until(PATIENCE, || stage.watch.partitions(topic))?.len();
    let delete = format!("topic delete {topic} --if-exists --yes");
    let mut create = format!("topic create {topic} -p {partitions} -r {}", SCRATCH.replicas.min(stage.sites.len()));
    let configs = KEYED_CONFIGS.into_iter().chain([("cleanup.policy", SCRATCH.policy)]);
    create.extend(configs.map(|(key, value)| format!(" -c {key}={value}")));

    load.model().begin_deletion();
    let effect = begin(&delete, &create)?;
    // Until the last broker knows the new topic, a record may be acknowledged in the old one.
    try_until(PATIENCE, || {
        let next = match common_id(stage)? {
            None => &create,
            Some(id) if id == old => &delete,
            Some(_) => return Ok(()),
        };
        stage.attempt(next)?;
        Err(io::Error::other(format!("`weir {next}` has no effect")))
    })?;
    load.model().end_deletion();
    Ok(effect)
}

/// The id of the topic, or `None` if there is no such topic. Fails unless all brokers agree.
fn common_id(stage: &Stage) -> io::Result<Option<Uuid>> {
    let id_at = |address: &String| {
        let mut wire = Wire::connect_within(address, ANSWER_PATIENCE)?;
        let exists =
            wire.metadata()?.topics.iter().any(|it| it.name.as_ref().is_some_and(|it| it.as_str() == SCRATCH.name));
        exists.then(|| wire.topic_id(SCRATCH.name)).transpose()
    };
    let ids = stage.addresses()?.iter().map(id_at).collect::<io::Result<Vec<_>>>()?;
    require(ids.iter().all(|id| *id == ids[0]), || format!("the brokers know the topic as {ids:?}"))?;
    Ok(ids[0])
}
