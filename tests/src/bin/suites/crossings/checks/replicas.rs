//! Every replica of a keyed topic that is in sync, and so may lead at any moment, agrees with the model.

use std::io;

use weir_tests::keyed_load::{Finding, KeyedLoad, Rule};
use weir_tests::verdict::Verdict;
use weir_wait::{PATIENCE, try_until};

use crate::crossings::stage::{Stage, require};

pub(super) fn check(stage: &Stage, verdict: &mut Verdict) {
    let (mut findings, mut unread) = (Vec::new(), Vec::new());
    for load in &stage.keyed {
        let topic = load.topic();
        let partitions = try_until(PATIENCE, || stage.watch.partitions(topic));
        let partitions = partitions.inspect_err(|error| unread.push(format!("{topic}: {error}"))).unwrap_or_default();
        for partition in partitions.iter().map(|state| state.partition) {
            let end = load.model().acknowledged_end(partition);
            // Once the rule is broken, the other partitions only add evidence.
            let patience = if unread.is_empty() { PATIENCE } else { PATIENCE / 10 };
            if let Err(error) = try_until(patience, || judge_all(stage, load, partition, end, &mut findings)) {
                unread.push(format!("{topic}-{partition}: {error}"));
            }
        }
    }
    verdict.check("every replica in sync can be read up to the last acknowledged record", &unread);
    for rule in Rule::ALL {
        let broken = findings.iter().filter(|finding| finding.rule == rule).map(|finding| finding.evidence.clone());
        verdict.check(rule.text(), &broken.collect::<Vec<_>>());
    }
}

/// Judges the replicas in sync, and adds to `findings`. Fails if one agrees with the model so far, and ends before `end`.
fn judge_all(stage: &Stage, load: &KeyedLoad, partition: i32, end: i64, findings: &mut Vec<Finding>) -> io::Result<()> {
    let (topic, state) = (load.topic(), stage.partition(load.topic(), partition)?);
    require(state.leader >= 0, || "it has no leader".to_owned())?;
    for &broker in &state.in_sync {
        let (reading, found) = load.judge(&stage.replica(topic, &state, broker)?)?;
        if !found.is_empty() {
            let place = |Finding { rule, evidence }| Finding {
                rule,
                evidence: format!("{topic}-{partition} on broker {broker}: {evidence}"),
            };
            findings.extend(found.into_iter().map(place));
            return Ok(());
        }
        require(reading.end >= end, || format!("broker {broker} is stable up to {}, not {end}", reading.end))?;
    }
    Ok(())
}
