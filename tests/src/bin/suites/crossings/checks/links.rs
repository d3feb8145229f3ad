//! The lasting links reach the end of their source, also in a restored cluster, and a promoted topic keeps its records.

use std::io;

use serde_json::Value;

use weir_tests::bucket::Partition;
use weir_tests::cluster::{Cluster, Watch};
use weir_tests::keyed_load::Reading;
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use super::violations;
use crate::crossings::links::promoted::PROMOTED;
use crate::crossings::links::source::batch;
use crate::crossings::links::{FAR_PLAIN, FAR_SPARE, FAR_TABLE, LASTING, SPARE, STANDBY, ask, read_replicas, rules};
use crate::crossings::site::held;
use crate::crossings::stage::{Stage, require};

/// The copies that a restore may bring back empty.
const NOT_TIERED: [&str; 2] = [FAR_PLAIN, FAR_SPARE];

pub(super) fn check(stage: &Stage, verdict: &mut Verdict) {
    verdict.check("the changes of links can be taken back", &violations(tidy(stage)));
    judge(stage, &stage.bootstrap(), &[], verdict);
    stage.source.go_on();
}

/// Lets the source rest and the copies reach its end, for the last backup.
pub(crate) fn at_end(stage: &Stage, verdict: &mut Verdict) {
    judge(stage, &stage.bootstrap(), &[], verdict);
}

/// The links of a cluster that was restored from the stage's bucket go on without a command, and can be promoted.
pub(crate) fn after_restore(stage: &Stage, restored: &Cluster, verdict: &mut Verdict) {
    let bootstrap = &restored.bootstrap();
    judge(stage, bootstrap, &NOT_TIERED, verdict);
    let promote = format!("link promote {} --quiet-for 200ms", STANDBY.name);
    let promoted = try_until(PATIENCE, || ask(bootstrap, &promote)).and_then(|_| {
        for topic in STANDBY.topics {
            compare(stage, bootstrap, topic, NOT_TIERED.contains(topic))?;
            Partition::new(bootstrap, topic, 0).append(&batch("here", false)?)?;
        }
        Ok(())
    });
    verdict.check("the copies of a restored cluster are promoted whole, and take writes", &violations(promoted));
}

/// A command that was killed or gave up may have been carried out after the one that took it back. A link that seems to
/// copy gets no command, which would hide that it is stuck.
fn tidy(stage: &Stage) -> io::Result<()> {
    let listed = try_until(PATIENCE, || ask(&stage.bootstrap(), "link list"))?;
    let listed = listed.as_array().map_or(&[][..], Vec::as_slice);
    for link in listed {
        let (name, settings) = (link["name"].as_str().unwrap_or_default(), &link["settings"]);
        if name.starts_with(PROMOTED) {
            stage.insist(&format!("link delete {name} --with-topics --if-exists --yes"))?;
        }
        if settings["paused"] == true {
            stage.insist(&format!("link resume {name}"))?;
        }
        if !settings["throttle"].is_null() {
            stage.insist(&format!("link alter {name} --throttle none"))?;
        }
    }
    let kept = held(&stage.promoted).as_ref().map(|promoted| promoted.topic.clone());
    for (topic, _) in try_until(PATIENCE, || stage.watch.all_partitions())? {
        if topic.starts_with(PROMOTED) && Some(&topic) != kept.as_ref() {
            stage.insist(&format!("topic delete {topic} --if-exists --yes"))?;
        }
    }
    if listed.iter().any(|link| link["name"] == SPARE.name) { Ok(()) } else { SPARE.establish(stage) }
}

/// Has the source take a few more records and rest, and judges the cluster at `bootstrap`.
fn judge(stage: &Stage, bootstrap: &str, emptied: &[&str], verdict: &mut Verdict) {
    let mut topics = LASTING.iter().flat_map(|link| link.topics);
    let compare = |topic: &&str| compare(stage, bootstrap, topic, emptied.contains(topic));
    let copied = stage.source.rest().and_then(|()| topics.try_for_each(compare));
    verdict.check("a copy reaches the end of its source, with the same batches", &violations(copied));

    let is_well = |name: &str, link: Value| {
        require(link["state"] == "copying" && link["lag"] == 0, || format!("{name} is described as {link}"))
    };
    let described =
        LASTING.iter().try_for_each(|link| try_until(PATIENCE, || is_well(link.name, link.describe(bootstrap)?)));
    verdict.check("a link has no problem and no lag without a cause", &violations(described));

    let kept = held(&stage.promoted).as_ref().map_or(Ok(()), |promoted| promoted.check(bootstrap));
    verdict.check("a promoted topic has every record of its source, and takes writes", &violations(kept));
}

/// Compares every replica of a topic with the source, which rests.
fn compare(stage: &Stage, bootstrap: &str, topic: &str, may_start_late: bool) -> io::Result<()> {
    let watch = Watch::of(bootstrap);
    for (index, source) in (0..).zip(stage.source.read_at_rest(topic)?) {
        let judge = |copy: &Reading| {
            let is_whole = (may_start_late || copy.log_start == 0) && copy.end == source.end;
            require(is_whole, || format!("it has {}..{} of 0..{}", copy.log_start, copy.end, source.end))?;
            if topic == FAR_TABLE {
                rules::same_table(copy, &source)
            } else {
                rules::same_below(copy.end, copy, &source)
            }
        };
        for (name, copy) in try_until(PATIENCE, || read_replicas(&watch, topic, index, source.end))? {
            judge(&copy).map_err(|error| io::Error::other(format!("{name}: {error}")))?;
        }
    }
    Ok(())
}
