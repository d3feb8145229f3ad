//! One node with the defaults of the mode, as the README starts it. Its topics have one replica, so a disk that is
//! released too soon loses records.

use std::path::Path;

use weir_tests::ledger::Place;
use weir_tests::load::{AnyError, Load};
use weir_tests::ports;
use weir_tests::process::complaints;
use weir_tests::scaling::Scaling;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::Wire;
use weir_wait::{matching, try_until};

use crate::serverless::{COMPLAINTS, PARTITIONS, SETTLE, begin_group, capacity_for, load};

pub(crate) fn run(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let mut options = WeirOptions::new(dir)?;
    // The node takes the next port for its controller.
    options.port = ports::free_run(2)?;
    options.settings = Scaling::settings(dir);
    options.settings.push(format!("serverless.broker.bytes.in={}", capacity_for(3, 1)));
    let settings = ["serverless.brokers.max=3", "serverless.sleep.after.ms=1500", "offsets.topic.num.partitions=6"];
    options.settings.extend(settings.map(str::to_owned));
    let weir = Weir::start(options)?;
    let (scaling, load) = (Scaling::new(&weir.bootstrap(), dir), load(&weir.bootstrap()));
    load.create_topic(-1, &[])?;
    let running = VerifiedLoad::begin(load.clone())?;
    let group = begin_group(&load, true)?;

    let status = scaling.wait_for_size(SETTLE, |brokers| brokers == 3)?;
    let is_explained =
        status.decisions.iter().any(|it| it.change.ends_with("3 brokers") && it.reason.contains("writes"));
    verdict.holds("growth is explained by the load", is_explained, || format!("{:?}", status.decisions));

    let options = weir.stop()?;
    let left = scaling.pids();
    verdict.holds("added brokers stop with their node", left.is_empty(), || format!("{left:?}"));
    let weir = Weir::start(options)?;
    scaling.wait_for_size(SETTLE, |brokers| brokers == 3)?;
    let options = weir.kill()?;
    verdict.holds("added brokers stop when their node is killed", have_ended(&scaling), || {
        format!("{:?}", scaling.pids())
    });
    let mut weir = Weir::start(options)?;
    scaling.wait_for_size(SETTLE, |brokers| brokers == 3)?;
    verdict.check("no added broker has anything to complain of", &scaling.complaints(&COMPLAINTS));

    let refusal = scaling.set("serverless.brokers.min", 4).err().map(|error| error.to_string()).unwrap_or_default();
    verdict
        .holds("a floor above the ceiling is refused", refusal.contains("above the ceiling of 3"), || refusal.clone());
    grow_topic(&scaling, &load, verdict)?;

    // The read at the end of the load comes while the cluster falls asleep; the next one finds what one broker has.
    group.end(verdict)?;
    running.end(verdict)?;
    let before = sorted_records(&load)?;
    let status = scaling.wait_for_size(SETTLE, |brokers| brokers == 1)?;
    verdict.holds("sleep is explained", status.reason.contains("no traffic"), || status.reason.clone());
    verdict.holds("the disks of removed brokers are released", scaling.folders().is_empty(), || {
        format!("{:?}", scaling.folders())
    });
    let after = sorted_records(&load)?;
    verdict.holds("a cluster at its floor has every record", before == after, || {
        format!("{} of {}", after.len(), before.len())
    });
    verdict.check("the node has nothing to complain of", &complaints("the node", weir.process().log(), &COMPLAINTS)?);
    Ok(())
}

fn have_ended(scaling: &Scaling) -> bool {
    try_until(SETTLE, || matching(scaling.pids(), |pids| pids.is_empty())).is_ok()
}

/// Lowers the capacity of a broker, which limits a partition too, to less than a partition's load. The topic grows as far
/// as it allows. So low a limit of partitions would have the producer write to them in turns, which takes minutes.
fn grow_topic(scaling: &Scaling, load: &Load, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (most, mut wire) = (PARTITIONS as usize + 2, Wire::connect(&load.bootstrap)?);
    wire.set_topic_config(&load.topic, "serverless.partitions.max", &most.to_string())?;
    scaling.set("serverless.broker.bytes.in", 8_000)?;
    let mut partitions = || {
        let topics = wire.metadata().map_or(Vec::new(), |metadata| metadata.topics);
        let topic = topics.iter().find(|topic| topic.name.as_ref().is_some_and(|name| name.as_str() == load.topic));
        topic.map_or(0, |topic| topic.partitions.len())
    };
    scaling.wait_for(SETTLE, |_| partitions() > PARTITIONS as usize)?;
    let grown = partitions();
    verdict.holds("a hot topic grows as far as it allows", grown == most, || format!("{grown} partitions"));
    Ok(())
}

fn sorted_records(load: &Load) -> Result<Vec<(Place, u64)>, AnyError> {
    let mut records = load.read_everything()?;
    records.sort_unstable();
    Ok(records)
}
