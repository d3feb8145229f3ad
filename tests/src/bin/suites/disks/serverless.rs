//! Small disks that run full in serverless mode: retention gives way where a topic allows it, and a scale-in loses nothing.

use std::path::Path;
use std::time::{Duration, Instant};

use weir_controller::autoscale::Status;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::disk::SmallDisk;
use weir_tests::load::{AnyError, Load};
use weir_tests::ports;
use weir_tests::scaling::Scaling;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire};

use crate::disks::{RECOVERY, SETTLE};

const DISK_BYTES: u64 = 256 << 20;
/// Free space at which such a disk takes neither writes nor copies.
const FULL_BYTES: u64 = 2 << 20;
const VALUE_BYTES: usize = 500_000;
const KAFKA_STORAGE_ERROR: i16 = 56;
const FLOOR: &str = "serverless.brokers.min";
const MOVE_RATE: &str = "serverless.move.bytes.per.second";

pub(crate) fn run(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    shortened_retention(&dir.join("retention"), verdict)?;
    full_during_scale_in(&dir.join("staying"), "data", verdict)?;
    full_during_scale_in(&dir.join("leaving"), "added", verdict)
}

/// One node whose metadata log has room. A small disk is mounted at `small`: `data` for the node's own logs, or `added`
/// for the brokers that it adds.
fn start(dir: &Path, small: &str, settings: &[&str]) -> Result<(SmallDisk, Weir, Scaling), AnyError> {
    let disk = SmallDisk::mount(dir.join(small), DISK_BYTES)?;
    let mut options = WeirOptions::new(dir)?;
    // The node takes the next port for its controller.
    options.port = ports::free_run(2)?;
    options.settings = Scaling::settings(dir);
    options.settings.push(format!("metadata.log.dir={}", dir.join("metadata").display()));
    options.settings.extend(settings.iter().map(|setting| (*setting).to_owned()));
    let weir = Weir::start(options)?;
    let scaling = Scaling::new(&weir.bootstrap(), dir);
    Ok((disk, weir, scaling))
}

/// Writes a large record to partition 0, and returns the error code.
fn write(wire: &mut Wire, topic: &str) -> Result<i16, AnyError> {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(weir_protocol::clock::now_ms(), None, Some(&vec![7; VALUE_BYTES]), &[])?;
    Ok(wire.produce(topic, 0, batch.build()?.freeze())?.error_code)
}

fn tells(status: &Status, words: &str) -> bool {
    status.problems.iter().any(|problem| problem.contains(words))
}

/// Producers fill the disk. The settings of segments and of retention's checks are the defaults.
fn shortened_retention(dir: &Path, verdict: &mut Verdict) -> Result<(), AnyError> {
    let settings = ["serverless.brokers.max=1", "serverless.limit.partition.bytes.in=-1"];
    let (_disk, weir, scaling) = start(dir, "data", &settings)?;
    let mut wire = Wire::connect(&weir.bootstrap())?;
    let topic = |name: &str, configs| NewTopic { name: name.to_owned(), partitions: 1, configs };
    wire.create_topics(&[topic("kept", &[]), topic("yielding", &[("serverless.retention.min.ms", "1000")])])?;
    wire.wait_for_leaders("", 2)?;
    let mut code = write(&mut wire, "kept")?;
    while code == 0 {
        code = write(&mut wire, "yielding")?;
    }
    let full = Instant::now();
    verdict.holds("a full disk refuses with a retriable error", code == KAFKA_STORAGE_ERROR, || code.to_string());
    scaling.wait_for(RECOVERY, |status| tells(status, "it keeps only serverless.retention.min.ms"))?;
    scaling.wait_for(RECOVERY, |_| write(&mut wire, "kept").is_ok_and(|code| code == 0))?;
    println!("disks: shortened retention has made room {:.1?} after the disk was full", full.elapsed());
    let codes = [wire.fetch("kept", 0, 0, 1)?.error_code, wire.fetch("yielding", 0, 0, 1)?.error_code];
    verdict.holds("only the topic that allows it has lost records", codes[0] == 0 && codes[1] != 0, || {
        format!("{codes:?}")
    });
    Ok(weir.stop().map(drop)?)
}

/// Two brokers become one under a verified load with one replica. A disk is filled while the moves are under way.
fn full_during_scale_in(dir: &Path, small: &str, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (disk, weir, scaling) = start(dir, small, &["serverless.scale.in.after.ms=1000"])?;
    scaling.set(FLOOR, 2)?;
    scaling.wait_for(RECOVERY, |status| status.brokers.iter().filter(|it| it.in_service).count() == 2)?;
    let (bootstrap, topic, pace) = (weir.bootstrap(), "orders".to_owned(), Some(Duration::from_millis(1)));
    let load = Load { bootstrap, topic, partitions: 6, producer: Vec::new(), pace, settle: SETTLE };
    load.create_topic(1, &[])?;
    let running = VerifiedLoad::begin(load)?;
    // The copies cannot keep up with the load.
    scaling.set(MOVE_RATE, 10_000)?;
    scaling.wait_for(RECOVERY, |status| status.brokers.iter().all(|it| it.stored_bytes > Some(1 << 20)))?;
    scaling.set(FLOOR, 1)?;
    scaling.wait_for(RECOVERY, |status| status.moving_partitions > 0)?;

    disk.fill_to(FULL_BYTES);
    let status = scaling.wait_for(RECOVERY, |status| tells(status, "is full"))?;
    println!("disks: {small} is full during a scale-in: {:?}", status.problems);
    scaling.set(MOVE_RATE, 100_000_000)?;
    if small == "data" {
        scaling.wait_for(RECOVERY, |status| tells(status, "broker 5000 stays") && status.moving_partitions == 0)?;
        verdict.holds("a broker stays while no other has room", scaling.pids().len() == 1, String::new);
        disk.free();
    }
    let began = Instant::now();
    scaling.wait_for_size(RECOVERY, |brokers| brokers == 1)?;
    println!("disks: the scale-in has ended {:.1?} later", began.elapsed());
    running.end(verdict)?;
    Ok(weir.stop().map(drop)?)
}
