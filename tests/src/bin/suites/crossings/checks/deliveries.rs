//! The lasting deliveries bring each record of their topics, and go on in a restored cluster.
//!
//! The verified load proves that the topic has each acknowledged record. A delivery that stops leaves an error in a log.

use std::io;

use serde_json::Value;

use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::bucket::Partition;
use weir_tests::cluster::Cluster;
use weir_tests::load::AnyError;
use weir_tests::process::output_of;
use weir_tests::verdict::Verdict;
use weir_tests::web::Web;
use weir_tests::weir;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use super::{health, violations};
use crate::crossings::deliveries::{MIRROR, RELAY, Record, Target, reading, rules};
use crate::crossings::loads::{CHANGES, PLAIN, RELAYED};
use crate::crossings::stage::Stage;

/// Judges the deliveries after the load has ended, and pauses them for the last backup. Returns the topic's records.
pub(crate) fn at_end(stage: &Stage, verdict: &mut Verdict) -> Result<Vec<Record>, AnyError> {
    let (bootstrap, catalog) = (stage.bootstrap(), stage.registry.any_node());
    let written = try_until(PATIENCE, || PLAIN.load(stage.bootstrap()).read_everything().map_err(io::Error::other))?;
    // A command that gave up during a round may have been carried out after the one that took it back. A delivery that
    // seems to run gets no command, which would hide that it is stuck.
    let listed = statuses(&bootstrap)?;
    for name in lasting() {
        match listed.iter().find(|delivery| delivery["name"] == name) {
            None if name == Target::Table.lasting() => stage.insist(&stage.destinations.create(Target::Table, name))?,
            Some(delivery) if delivery["status"] == "paused" => stage.insist(&format!("delivery resume {name}"))?,
            _ => {}
        }
    }
    judge(stage, catalog, &written, verdict);
    judge_keyed(&bootstrap, catalog, verdict);
    for name in listed.iter().filter_map(|delivery| delivery["name"].as_str()) {
        if lasting().all(|it| it != name) {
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
    let bootstrap = restored.bootstrap();
    let resumed = (0..PLAIN.partitions).try_for_each(write).and_then(|()| change_all_keys(&bootstrap));
    let resumed = resumed.and_then(|()| command_all(&bootstrap, "resume"));
    verdict.check("a restored cluster resumes its deliveries", &violations(resumed));
    judge(stage, &restored.nodes()[0].web(), &written, verdict);
    judge_keyed(&bootstrap, &restored.nodes()[0].web(), verdict);
}

/// Gives a new value to every second key of the mirror, and deletes the others.
fn change_all_keys(bootstrap: &str) -> io::Result<()> {
    for index in 0..CHANGES.partitions {
        let partition = Partition::new(bootstrap, CHANGES.name, index);
        let committed = try_until(PATIENCE, || partition.read())?;
        let timestamp_ms = committed.last().map_or(0, |record| record.timestamp);
        let mut batch = BatchBuilder::new(Codec::None);
        for (row, is_kept) in rules::current(index, &committed).iter().zip([true, false].into_iter().cycle()) {
            let headers = [("number".into(), Some("restored".into()))];
            let value = is_kept.then_some(&b"new"[..]);
            batch.append(timestamp_ms, Some(row.key.as_bytes()), value, &headers).map_err(io::Error::other)?;
        }
        if batch.records_count() > 0 {
            partition.append(&batch.build().map_err(io::Error::other)?.freeze())?;
        }
    }
    Ok(())
}

fn judge(stage: &Stage, catalog: &Web, written: &[Record], verdict: &mut Verdict) {
    for target in Target::ALL {
        let mut delivered = Vec::new();
        let complete = try_until(PATIENCE, || {
            delivered = stage.destinations.read(target, target.lasting(), catalog)?;
            rules::none_of(&rules::missing(target, &delivered, written))
        });
        println!("crossings: {target:?}: {} records delivered, of {}", delivered.len(), written.len());
        verdict.check("a delivery brings every record", &violations(complete));
        verdict
            .check("a record is stored once, and reaches an endpoint in order", &rules::disorder(target, &delivered));
    }
}

/// The model of the keyed load proves that the topic has its committed records.
fn judge_keyed(bootstrap: &str, catalog: &Web, verdict: &mut Verdict) {
    let read = |topic, index| Partition::new(bootstrap, topic, index).read();
    let mirrored = try_until(PATIENCE, || {
        let mut expected = Vec::new();
        for index in 0..CHANGES.partitions {
            expected.extend(rules::current(index, &read(CHANGES.name, index)?));
        }
        let rows = reading::entries(catalog, MIRROR).map_err(io::Error::other)?;
        rules::none_of(&rules::differences(&rows, &expected))
            .inspect(|()| println!("crossings: {MIRROR}: {} keys mirrored", rows.len()))
    });
    verdict.check("a mirror has the last committed value of each key", &violations(mirrored));
    let relayed = (0..CHANGES.partitions).try_for_each(|index| {
        try_until(PATIENCE, || {
            rules::none_of(&rules::divergence(&read(RELAYED.name, index)?, &read(CHANGES.name, index)?))
        })
    });
    verdict.check("a target topic has each committed record once, in order", &violations(relayed));
}

fn lasting() -> impl Iterator<Item = &'static str> {
    Target::ALL.map(Target::lasting).into_iter().chain([MIRROR, RELAY])
}

fn statuses(bootstrap: &str) -> io::Result<Vec<Value>> {
    Ok(serde_json::from_str(&insist(bootstrap, "delivery list -o json")?)?)
}

fn command_all(bootstrap: &str, verb: &str) -> io::Result<()> {
    lasting().try_for_each(|name| insist(bootstrap, &format!("delivery {verb} {name}")).map(drop))
}

fn insist(bootstrap: &str, line: &str) -> io::Result<String> {
    try_until(PATIENCE, || output_of(&mut weir::command(bootstrap, line)))
}
