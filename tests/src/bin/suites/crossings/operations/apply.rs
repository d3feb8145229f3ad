//! Applies a set of topics of its own, and prunes them. A topic that the set has only adopted must stay.

use std::collections::BTreeSet;
use std::{fs, io};

use rand::RngExt;
use rand::rngs::StdRng;

use weir_wait::{PATIENCE, try_until};

use super::{Outcome, effect, linger};
use crate::crossings::stage::{SHORT_LIVED, Stage, require};

pub(super) fn pruned(stage: &Stage, random: &mut StdRng) -> Outcome {
    apply_and_prune(stage, random.random(), |_| Ok(()))
}

/// Each run is first killed at a random moment.
pub(super) fn interrupted(stage: &Stage, random: &mut StdRng) -> Outcome {
    apply_and_prune(stage, random.random(), |line| {
        let _running = stage.launch(line)?;
        linger(random, 300);
        Ok(())
    })
}

fn apply_and_prune(stage: &Stage, number: u32, mut before_run: impl FnMut(&str) -> io::Result<()>) -> Outcome {
    let set = format!("{SHORT_LIVED}{number}");
    let [kept, adopted, dropped] = ["kept", "adopted", "dropped"].map(|role| format!("{set}-{role}"));
    let replicas = stage.sites.len().min(3);
    let file = tempfile::NamedTempFile::new()?;
    let line = format!("apply {} --prune --yes", file.path().display());
    let entry = |name| format!("- {{name: {name}, replicationFactor: {replicas}, settings: {{retention.ms: 9d}}}}\n");

    stage.insist(&format!("topic create {adopted} -r {replicas} --if-not-exists"))?;
    fs::write(&file, format!("set: {set}\ntopics:\n{}", [&kept, &adopted, &dropped].map(entry).concat()))?;
    before_run(&line)?;
    stage.insist(&line)?;
    until_exactly(stage, &set, &[&kept, &adopted, &dropped])?;

    fs::write(&file, format!("set: {set}\ntopics:\n{}", entry(&kept)))?;
    // The plan must account for the topic. It stays if the answer to its creation was lost.
    let plan = stage.insist_and_read(&format!("apply {}", file.path().display()))?;
    let is_owned = plan.contains(&format!("only with --prune: topic {dropped}"));
    require(is_owned || plan.contains(&format!("topic {dropped} is no longer declared")), || {
        format!("{dropped} is not in: {plan}")
    })?;
    before_run(&line)?;
    stage.insist(&line)?;
    let staying = Vec::from_iter([&kept, &adopted].into_iter().chain((!is_owned).then_some(&dropped)));
    until_exactly(stage, &set, &staying)?;

    staying.iter().try_for_each(|topic| stage.insist(&format!("topic delete {topic} --if-exists --yes")))?;
    effect(is_owned)
}

fn until_exactly(stage: &Stage, set: &str, expected: &[&String]) -> io::Result<()> {
    try_until(PATIENCE, || {
        let topics = stage.watch.all_partitions()?.into_iter().map(|(topic, _)| topic);
        let found = BTreeSet::from_iter(topics.filter(|topic| topic.starts_with(&format!("{set}-"))));
        require(found.len() == expected.len() && expected.iter().all(|it| found.contains(*it)), || {
            format!("the set has {found:?}, not {expected:?}")
        })
    })
}
