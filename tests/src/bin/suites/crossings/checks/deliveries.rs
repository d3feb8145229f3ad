//! The lasting deliveries bring each record of the plain topic, and go on in a restored cluster.
//!
//! The verified load proves that the topic has each acknowledged record. A delivery that stops leaves an error in a log.

use std::io;

use serde_json::Value;

use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::process::output_of;
use weir_tests::verdict::Verdict;
use weir_tests::web::Web;
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use super::{health, violations};
use crate::crossings::deliveries::{Record, Target, rules};
use crate::crossings::loads::PLAIN;
use crate::crossings::stage::{Stage, require};

/// Judges the deliveries after the load has ended, and pauses them for the last backup. Returns the topic's records.
pub(crate) fn at_end(stage: &Stage, verdict: &mut Verdict) -> Result<Vec<Record>, AnyError> {
    let (bootstrap, catalog) = (stage.bootstrap(), stage.registry.any_node());
    let written = try_until(PATIENCE, || PLAIN.load(stage.bootstrap()).read_everything().map_err(io::Error::other))?;
    // A command that gave up during a round may have been carried out after the one that took it back. A delivery that
    // seems to run gets no command, which would hide that it is stuck.
    let listed = statuses(&bootstrap)?;
    for (target, name) in Target::ALL.map(|target| (target, target.lasting())) {
        match listed.iter().find(|delivery| delivery["name"] == name) {
            None if target == Target::Table => stage.insist(&stage.destinations.create(target, name))?,
            Some(delivery) if delivery["status"] == "paused" => stage.insist(&format!("delivery resume {name}"))?,
            _ => {}
        }
    }
    judge(stage, catalog, &written, verdict);
    for name in listed.iter().filter_map(|delivery| delivery["name"].as_str()) {
        if Target::ALL.iter().all(|target| target.lasting() != name) {
            stage.insist(&format!("delivery delete {name} --if-exists --yes"))?;
        }
    }
    command_all(&bootstrap, "pause")?;
    Ok(written)
}

/// Resumes the deliveries in a cluster that was restored from the stage's bucket, and writes to each partition.
pub(crate) fn after_restore(stage: &Stage, restored: &Cluster, mut written: Vec<Record>, verdict: &mut Verdict) {
    let write = |partition| {
        let offset = try_until(PATIENCE, || {
            let mut wire = Wire::connect(&restored.watch().leader_address(PLAIN.name, partition)?)?;
            health::probe(&mut wire, partition)
        });
        offset.map(|offset| written.push(((partition, offset), health::PROBE)))
    };
    let resumed = (0..PLAIN.partitions).try_for_each(write).and_then(|()| command_all(&restored.bootstrap(), "resume"));
    verdict.check("a restored cluster resumes its deliveries", &violations(resumed));
    judge(stage, &restored.nodes()[0].web(), &written, verdict);
}

fn judge(stage: &Stage, catalog: &Web, written: &[Record], verdict: &mut Verdict) {
    for target in Target::ALL {
        let mut delivered = Vec::new();
        let complete = try_until(PATIENCE, || {
            delivered = stage.destinations.read(target, target.lasting(), catalog)?;
            let missing = rules::missing(target, &delivered, written);
            require(missing.is_empty(), || format!("{}, and {} more", missing[0], missing.len() - 1))
        });
        println!("crossings: {target:?}: {} records delivered, of {}", delivered.len(), written.len());
        verdict.check("a delivery brings every record", &violations(complete));
        verdict
            .check("a record is stored once, and reaches an endpoint in order", &rules::disorder(target, &delivered));
    }
}

fn statuses(bootstrap: &str) -> io::Result<Vec<Value>> {
    Ok(serde_json::from_str(&insist(bootstrap, "delivery list -o json")?)?)
}

fn command_all(bootstrap: &str, verb: &str) -> io::Result<()> {
    Target::ALL
        .iter()
        .try_for_each(|target| insist(bootstrap, &format!("delivery {verb} {}", target.lasting())).map(drop))
}

fn insist(bootstrap: &str, line: &str) -> io::Result<String> {
    try_until(PATIENCE, || output_of(&mut weir::command(bootstrap, line)))
}
