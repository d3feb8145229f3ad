//! Undo: the time until a large deleted topic serves again, and its cost for a load with ordinary retention.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use serde::Deserialize;
use tempfile::TempDir;
use weir_tests::bucket::Partition;
use weir_tests::process::output_of;
use weir_tests::weir;
use weir_wait::try_until;

use super::{Bench, cluster};
use crate::load::shapes::Traffic;
use crate::load::{self, PARTITIONS, PATIENCE, VALUE_BYTES, Work};
use crate::memory;
use crate::report::{Measured, Sheet};
use crate::subject::Subject;

const TOPIC: &str = "orders";
const BATCH_BYTES: u32 = 64 << 10;
/// The machine's disk may be fuller than three quarters.
const KEEP_HIDDEN: &str = "undo.max.disk.percent=100";
const RECORDS_PER_SECOND: u64 = 10_000;
/// With these settings and configs, the size of the topic is steady after a second or two.
const OFTEN: [&str; 2] = [KEEP_HIDDEN, "log.retention.check.interval.ms=200"];
const SHORT: [(&str, &str); 3] =
    [("retention.ms", "1000"), ("segment.bytes", "1048576"), ("file.delete.delay.ms", "0")];
const SAMPLE_INTERVAL: Duration = Duration::from_millis(30);

/// A change in the output of `weir undo`.
#[derive(Deserialize)]
struct Listed {
    id: u64,
    records: u64,
}

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    steady_load(bench, measured, sheet)?;
    large_topic(bench, measured, sheet)
}

/// The topic is deleted right after its last write, while the most bytes are unflushed. So there is one repetition.
fn large_topic(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = TempDir::with_prefix_in("undo-", bench.work_dir)?;
    let cluster = cluster::start_with(dir.path(), measured, &[KEEP_HIDDEN])?;
    let bootstrap = cluster.bootstrap();
    let run = |line: &str| output_of(&mut weir::command(&bootstrap, line));
    let bytes = bench.options.undo_bytes();
    let produce = |topic| Work::Produce { topic, partitions: PARTITIONS, batch_bytes: BATCH_BYTES, bytes };
    cluster::run(&cluster, TOPIC.to_owned(), produce)?;
    let partitions =
        Vec::from_iter((0..PARTITIONS).map(|index| Partition::new(&bootstrap, TOPIC, index.cast_signed())));
    let ends = partitions.iter().map(|it| it.list(-1).map(|end| end.offset)).collect::<io::Result<Vec<_>>>()?;

    run(&format!("topic delete {TOPIC} --yes"))?;
    let written = bytes / VALUE_BYTES as u64;
    let id = try_until(PATIENCE, || {
        let is_in = |dir: &Path| (0..PARTITIONS).any(|index| dir.join(format!("{TOPIC}-{index}")).exists());
        if cluster.data_dirs().iter().any(|dir| is_in(dir)) {
            return Err(io::Error::other("a broker has not hidden its replicas"));
        }
        let listed: Vec<Listed> = serde_json::from_str(&run("undo -o json")?)?;
        let whole = listed.iter().find(|change| change.records == written);
        whole.map(|change| change.id).ok_or_else(|| io::Error::other("records are missing: the disk may lack room"))
    })?;

    let started = Instant::now();
    run(&format!("undo {id}"))?;
    for (partition, end) in partitions.iter().zip(ends) {
        partition.poll(0, 1)?;
        partition.poll(end - 1, 1)?;
    }
    sheet.add("undo.seconds", measured, started.elapsed().as_secs_f64());
    cluster.watch().wait_until_whole(TOPIC, PATIENCE)?;
    sheet.add("undo.whole.seconds", measured, started.elapsed().as_secs_f64());
    sheet.note(format!("The topic whose deletion is undone has {} MB, and three replicas.", bytes / 1_000_000));
    Ok(())
}

/// A broker whose deletions are final takes turns with one that has the default.
fn steady_load(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut off = Subject::start(measured, bench.work_dir, &[&OFTEN[..], &["undo.retention.ms=0"]].concat())?;
    let mut on = Subject::start(measured, bench.work_dir, &OFTEN)?;
    warm_up(&mut off)?;
    warm_up(&mut on)?;
    let traffic = Traffic::DEFAULT.paced(RECORDS_PER_SECOND, bench.options.seconds());
    for _ in 0..bench.options.repeat() {
        for (name, subject) in [("off", &mut off), ("on", &mut on)] {
            memory::make_ready(traffic.records * VALUE_BYTES as u64);
            let work = subject.load(Work::Traffic { topic: TOPIC.to_owned(), traffic });
            let mut sizes = Vec::new();
            let run = thread::scope(|scope| {
                let running = scope.spawn(|| load::run(&work));
                while !running.is_finished() {
                    thread::sleep(SAMPLE_INTERVAL);
                    sizes.push(used_bytes(&subject.data_dir()) as f64);
                }
                running.join().expect("a load does not panic")
            })?;
            let steady = &sizes[sizes.len() / 2..];
            sheet.add(&format!("undo.{name}.disk"), measured, steady.iter().sum::<f64>() / steady.len() as f64 / 1e6);
            sheet.add(&format!("undo.{name}.cpu"), measured, run.percent_of_a_core());
        }
    }
    off.discard().and(on.discard())
}

/// Creates the topic, and waits until its first records have expired. A new broker checks no retention for half a minute.
fn warm_up(subject: &mut Subject) -> io::Result<()> {
    subject.create_topic(TOPIC, PARTITIONS, &SHORT)?;
    let traffic = Traffic::DEFAULT.paced(RECORDS_PER_SECOND, 1);
    load::run(&subject.load(Work::Traffic { topic: TOPIC.to_owned(), traffic }))?;
    let first = Partition::new(&subject.bootstrap(), TOPIC, 0);
    try_until(PATIENCE, || if first.list(-2)?.offset > 0 { Ok(()) } else { Err(io::Error::other("no record expires")) })
}

/// The space that the folders of a log directory take, hidden or not. Files that vanish meanwhile count as empty.
fn used_bytes(data_dir: &Path) -> u64 {
    const BLOCK_BYTES: u64 = 512;
    let folders = fs::read_dir(data_dir).into_iter().flatten().flatten();
    let files = folders.flat_map(|folder| fs::read_dir(folder.path()).into_iter().flatten().flatten());
    files.filter_map(|file| file.metadata().ok()).map(|file| file.blocks() * BLOCK_BYTES).sum()
}
