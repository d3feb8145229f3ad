//! Operations on links and on their source.

use std::io;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use weir_tests::bucket::Partition;
use weir_tests::load::AnyError;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use super::queues::kill_midway;
use super::{Effect, Outcome, effect, linger, one_of};
use crate::crossings::links::promoted::{PROMOTED, Promoted};
use crate::crossings::links::source::batch;
use crate::crossings::links::{
    FAR_LEDGER, FAR_PLAIN, FAR_SPARE, FAR_TABLE, Link, PARTITIONS, SPARE, STANDBY, read_replicas, rules,
};
use crate::crossings::site::held;
use crate::crossings::stage::{Stage, require};

/// How long a copy may be unreadable before its reading counts as missed.
const READ_PATIENCE: Duration = Duration::from_secs(3);

pub(super) fn pause(stage: &Stage, random: &mut StdRng) -> Outcome {
    for_a_while(stage, random, &format!("link pause {}", STANDBY.name), &format!("link resume {}", STANDBY.name))
}

/// Lets the link copy more slowly than the source grows.
pub(super) fn throttle(stage: &Stage, random: &mut StdRng) -> Outcome {
    let [slow, free] = ["1KiB", "none"].map(|rate| format!("link alter {} --throttle {rate}", STANDBY.name));
    for_a_while(stage, random, &slow, &free)
}

fn for_a_while(stage: &Stage, random: &mut StdRng, change: &str, back: &str) -> Outcome {
    let is_changed = stage.attempt(change)?;
    linger(random, 2_500);
    kill_midway(stage, random, back)?;
    stage.insist(back)?;
    effect(is_changed)
}

/// Deletes a link with its copy. The next one copies the topic anew.
pub(super) fn recreate(stage: &Stage, random: &mut StdRng) -> Outcome {
    let delete = format!("link delete {} --with-topics --if-exists --yes", SPARE.name);
    kill_midway(stage, random, &delete)?;
    let is_deleted = stage.attempt(&delete)?;
    linger(random, 1_000);
    kill_midway(stage, random, &SPARE.create(stage))?;
    SPARE.establish(stage)?;
    effect(is_deleted)
}

pub(super) fn kill_source(stage: &Stage, random: &mut StdRng) -> Outcome {
    stage.journal.note("kill -9 of the source");
    stage.source.restart(|| linger(random, 1_000))?;
    Ok(Effect::Taken)
}

/// Checks that a copy refuses a write and is a prefix of its source, and that no topic is stopped.
pub(super) fn read(stage: &Stage, random: &mut StdRng) -> Outcome {
    let topic = one_of(random, [FAR_PLAIN, FAR_TABLE, FAR_LEDGER, FAR_SPARE]);
    let index = random.random_range(0..PARTITIONS);
    let write = || {
        let mut wire = Wire::connect_within(&stage.watch.leader_address(topic, index)?, READ_PATIENCE)?;
        wire.produce(topic, index, batch("here", false)?)
    };
    require(!write().is_ok_and(|answer| answer.error_code == 0), || format!("{topic}-{index} takes a write"))?;

    if let Ok(link) = (if topic == FAR_SPARE { SPARE } else { STANDBY }).describe(&stage.bootstrap()) {
        let is_stopped = link["topics"].as_array().into_iter().flatten().any(|topic| topic["state"] == "stopped");
        require(!is_stopped, || format!("a copy is stopped: {}", link["problems"]))?;
    }

    let Ok(copies) = try_until(READ_PATIENCE, || read_replicas(&stage.watch, topic, index, 1)) else {
        return Ok(Effect::Missed);
    };
    let source = try_until(PATIENCE, || stage.source.read(topic, index))?;
    for (name, copy) in copies {
        let same = match topic {
            FAR_TABLE => rules::same_where_kept(&copy, &source),
            _ => rules::same_below(copy.end, &copy, &source),
        };
        same.map_err(|error| io::Error::other(format!("{name}: {error}")))?;
    }
    Ok(Effect::Taken)
}

/// Moves a new topic over with a link of its own. The first such topic stays for the cluster's life.
pub(super) fn promote(stage: &Stage, random: &mut StdRng) -> Outcome {
    let name = link_new_topic(stage, random)?;
    let source = &stage.source;
    let promoted = Promoted { topic: name.clone(), sources: source.read_at_rest(&name)? };
    source.leave_open(&name)?;

    let promote =
        format!("link promote {name} --quiet-for 200ms{}", one_of(random, [String::new(), format!(" {name}")]));
    let interrupted = stage.launch(&promote)?;
    linger(random, 800);
    drop(interrupted);
    stage.insist(&promote)?;
    let delete = format!("link delete {name} --if-exists --yes");
    kill_midway(stage, random, &delete)?;
    promoted.check(&stage.bootstrap())?;
    stage.insist(&delete)?;

    if held(&stage.promoted).get_or_insert(promoted).topic != name {
        stage.insist(&format!("topic delete {name} --if-exists --yes"))?;
    }
    Ok(Effect::Taken)
}

/// Runs a failover drill with a new topic: both clusters write after the promotion, and the rewind makes the copy equal its
/// source again.
pub(super) fn rewind(stage: &Stage, random: &mut StdRng) -> Outcome {
    let name = link_new_topic(stage, random)?;
    let source = &stage.source;
    source.leave_open(&name)?;
    stage.insist(&format!("link promote {name} --quiet-for 200ms"))?;
    for index in 0..PARTITIONS {
        Partition::new(&stage.bootstrap(), &name, index).append(&batch("drill", false)?)?;
    }
    source.fill(&name)?;
    // The drill's records may reach the bucket.
    linger(random, 2_000);

    let rewind = format!("link rewind {name} --yes --timeout 10s");
    let interrupted = stage.launch(&rewind)?;
    linger(random, 800);
    drop(interrupted);
    stage.insist(&rewind)?;
    for (index, theirs) in (0..).zip(source.read_at_rest(&name)?) {
        // A follower drops the drill's records after its leader.
        try_until(PATIENCE, || {
            read_replicas(&stage.watch, &name, index, theirs.end)?.iter().try_for_each(|(replica, copy)| {
                let is_whole = copy.log_start == 0 && copy.end == theirs.end;
                require(is_whole, || format!("{replica} has {}..{} of 0..{}", copy.log_start, copy.end, theirs.end))?;
                rules::same_below(copy.end, copy, &theirs)
                    .map_err(|error| io::Error::other(format!("{replica}: {error}")))
            })
        })?;
    }
    stage.insist(&format!("link delete {name} --with-topics --if-exists --yes"))?;
    Ok(Effect::Taken)
}

/// Creates a topic at the source, and a link of the same name that copies it. Returns the name.
fn link_new_topic(stage: &Stage, random: &mut StdRng) -> Result<String, AnyError> {
    let name = format!("{PROMOTED}{}", random.random::<u32>());
    let link = Link { name: &name, topics: &[&name] };
    stage.source.create(&name)?;
    stage.source.fill(&name)?;
    kill_midway(stage, random, &link.create(stage))?;
    link.establish(stage)?;
    stage.tiering.iter().try_for_each(|tiering| tiering.switch_on(&stage.bootstrap(), [name.as_str()]))?;
    stage.source.fill(&name)?;
    Ok(name)
}
