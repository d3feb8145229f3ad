//! The chaos suite: one broker killed again and again under the load of an idempotent producer, a reader, a consumer
//! that commits, an administrator and a queue. Every acknowledged record must be there, once, in order, at its
//! acknowledged offset, and the queue must keep its promises.
//!
//! Half of the kills hit a plain broker. The others hit an encrypted one with a bucket, which is restored in the end.
//!
//! `chaos [KILLS] [SEED]`: KILLS defaults to the number that CI runs. The seed decides when the broker is killed, and
//! the settings of broker and topic.

mod commits;
mod plan;
mod topics;

use std::env;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rdkafka::producer::Producer;
use tempfile::TempDir;

use weir_tests::bucket::{Storage, Tiering};
use weir_tests::gaps::Gaps;
use weir_tests::ledger::Ledger;
use weir_tests::load::{AnyError, Load};
use weir_tests::process::complaints;
use weir_tests::queue_load::{self, QueueLoad};
use weir_tests::verdict::Verdict;
use weir_tests::weir::{Weir, WeirOptions};

use plan::Plan;

const KILLS: u32 = 60;
const TOPIC: &str = "chaos";
const PARTITIONS: i32 = 6;
/// How long a broker lives before it is killed, at most.
const LIFE_MAX_MS: u64 = 400;
/// Time between two records for a broker with a bucket.
const TIERED_PACE: Duration = Duration::from_micros(200);
/// How long the last flush and the last read may take.
const SETTLE: Duration = Duration::from_secs(120);
/// Texts in the broker's log that report a fault.
const COMPLAINTS: [&str; 3] = ["panicked", "goes offline", " ERROR "];

pub(crate) fn main(mut arguments: env::Args) -> Result<ExitCode, AnyError> {
    let kills: u32 = arguments.next().map_or(Ok(KILLS), |text| text.parse())?;
    let seed = weir_tests::seed::choose(arguments.next())?;
    let mut random = StdRng::seed_from_u64(seed);
    println!("chaos: {kills} kills, seed {seed}");
    let mut verdict = Verdict::new("chaos");
    for storage in [Storage::Plain, Storage::Bucket] {
        run(storage, kills.div_ceil(2), &mut random, &mut verdict)?;
    }
    Ok(verdict.finish())
}

fn run(storage: Storage, kills: u32, random: &mut StdRng, verdict: &mut Verdict) -> Result<(), AnyError> {
    let plan = Plan::draw(storage, random);
    println!("chaos: {storage:?}: {plan}");
    let dir = TempDir::new()?;
    let tiering = storage.tiering(dir.path())?;
    let log_dirs: Vec<PathBuf> = (0..plan.log_dirs).map(|index| dir.path().join(format!("data-{index}"))).collect();
    let mut weir = Weir::start(options(dir.path(), &log_dirs, tiering.as_ref())?)?;
    let bootstrap = weir.bootstrap();
    let load = Load {
        bootstrap: bootstrap.clone(),
        topic: TOPIC.to_owned(),
        partitions: PARTITIONS,
        producer: vec![("compression.codec", plan.codec.to_owned())],
        // The restored records are all read once more.
        pace: tiering.as_ref().map(|_| TIERED_PACE),
        settle: SETTLE,
    };
    load.create_topic(1, &plan.topic)?;
    let queue = QueueLoad::begin(&bootstrap, 1, random.random(), SETTLE)?;
    tiering
        .iter()
        .try_for_each(|tiering| tiering.switch_on(&bootstrap, queue_load::TOPICS.into_iter().chain([TOPIC])))?;

    let ledger = Arc::new(Mutex::new(Ledger::default()));
    let producer = load.producer(Arc::clone(&ledger), Arc::new(Gaps::new(PARTITIONS)))?;
    let running = Arc::new(AtomicBool::new(true));
    let sender = load.spawn_sender(Arc::clone(&producer), Arc::clone(&running));
    let reader = load.spawn_reader(Arc::clone(&ledger), Arc::clone(&running))?;
    let committer = commits::spawn(&bootstrap, Arc::clone(&running))?;
    let administrator = topics::spawn(&bootstrap, Arc::clone(&running))?;

    let mut slowest = Duration::ZERO;
    for _ in 0..kills {
        thread::sleep(Duration::from_millis(random.random_range(0..LIFE_MAX_MS)));
        let options = weir.kill()?;
        weir = Weir::start(options)?;
        slowest = slowest.max(weir.ready_after());
    }
    running.store(false, Ordering::Relaxed);
    queue.wind_down();
    let sent = sender.join().map_err(|_| "the sender died")??;
    producer.flush(SETTLE)?;
    reader.join().map_err(|_| "the reader died")??;
    let commits = committer.join().map_err(|_| "the committer died")??;
    let topics = administrator.join().map_err(|_| "the administrator died")??;
    let everything = load.read_everything()?;
    let refused = producer.context().refused.load(Ordering::Relaxed);
    let unplaced = producer.context().unplaced.load(Ordering::Relaxed);
    drop(producer);

    let ledger = Arc::into_inner(ledger).ok_or("the ledger is still held")?;
    let ledger = ledger.into_inner().unwrap_or_else(PoisonError::into_inner);
    let acknowledged = u64::try_from(ledger.acknowledged())? + unplaced;
    println!(
        "chaos: {sent} sent, {acknowledged} acknowledged, {} read, {} commits and {} changes of topics acknowledged, slowest start {slowest:?}",
        everything.len(),
        commits.acknowledged,
        topics.acknowledged
    );
    let violations: Vec<String> = ledger.settle(everything).iter().map(|broken| format!("{broken:?}")).collect();
    verdict.check("what was acknowledged is there, once, in order, at its offset", &violations);
    // The producer never gives up and the broker runs, so every record must have been acknowledged.
    let incomplete = refused > 0 || acknowledged != sent || sent == 0;
    let incomplete = incomplete.then(|| format!("{refused} refused, {acknowledged} of {sent} acknowledged"));
    verdict.check("every record is acknowledged in the end", incomplete.as_slice());
    verdict.check("a committed offset is the last acknowledged, or one tried after it", &commits.broken);
    verdict.check("a topic that was made is there, and one that was deleted is not", &topics.verify(&bootstrap)?);
    queue.end(verdict)?;
    verdict.check("a broker has nothing to complain of", &complaints("the broker", weir.process().log(), &COMPLAINTS)?);
    if verdict.is_broken() {
        println!("chaos: the broker said last:\n{}", weir.process().log_tail(40));
    }
    tiering.map_or(Ok(()), |tiering| tiering.lose_and_restore(&bootstrap, || weir.kill().map(|_| log_dirs), 1, verdict))
}

fn options(dir: &Path, log_dirs: &[PathBuf], tiering: Option<&Tiering>) -> Result<WeirOptions, AnyError> {
    let log_dirs: Vec<String> = log_dirs.iter().map(|dir| dir.display().to_string()).collect();
    let mut options = WeirOptions::new(dir)?.with_setting(&format!("log.dirs={}", log_dirs.join(",")));
    options.settings.extend(queue_load::SETTINGS.map(str::to_owned));
    options.settings.extend(tiering.into_iter().flat_map(Tiering::settings));
    Ok(options)
}
