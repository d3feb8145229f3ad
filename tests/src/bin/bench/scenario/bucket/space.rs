//! The size of the bucket with a busy topic beside one that is kept for ever, and the GETs of a replay of slow partitions.

use std::io;
use std::thread;
use std::time::{Duration, Instant};

use weir_tests::bucket::{Partition, Verb};

use super::{BATCH_BYTES, ONLY_IN_BUCKET, POLL, Store, TIERED, wait_until_uploaded, write_to_each};
use crate::load::{self, VALUE_BYTES, Work};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;

const BUSY: &str = "busy";
const SLOW: &str = "slow";
const SLOW_PARTITIONS: u32 = 50;
const UPLOADS: u32 = 30;
/// The records of each slow partition in each upload of the first measurement.
const RECORDS_OF_AN_UPLOAD: u32 = 10;
const BUSY_BYTES_OF_AN_UPLOAD: u64 = 1_000 * VALUE_BYTES as u64;
const SETTINGS: [&str; 4] = [
    "bucket.upload.interval.ms=400",
    "bucket.backup.retention.ms=0",
    "log.retention.check.interval.ms=200",
    "log.segment.delete.delay.ms=0",
];
/// Time without a change after which the size of the bucket counts as final. It spans several sweeps.
const STEADY: Duration = Duration::from_secs(15);

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    sheet.add("space.ratio", measured, stored_per_live(bench)?);
    sheet.add("space.gets", measured, gets_of_a_replay(bench)?);
    Ok(())
}

/// The stored bytes for each live one, after the records of the busy topic have expired.
fn stored_per_live(bench: &Bench<'_>) -> io::Result<f64> {
    let store = Store::start(bench)?;
    let mut subject = store.start_broker(bench, &[&SETTINGS[..], &["bucket.sweep.interval.ms=1000"]].concat())?;
    subject.create_topic(BUSY, 1, &[TIERED, ("retention.ms", "5000")])?;
    subject.create_topic(SLOW, SLOW_PARTITIONS, &[TIERED, ("retention.ms", "-1")])?;
    let mut wire = subject.wire()?;
    for _ in 0..UPLOADS {
        let (topic, bytes) = (BUSY.to_owned(), BUSY_BYTES_OF_AN_UPLOAD);
        (0..RECORDS_OF_AN_UPLOAD).try_for_each(|_| write_to_each(&mut wire, SLOW, 0..SLOW_PARTITIONS))?;
        load::run(&subject.load(Work::Produce { topic, partitions: 1, batch_bytes: BATCH_BYTES, bytes }))?;
        wait_until_uploaded(&subject.bootstrap(), SLOW, [0])?;
    }
    Partition::new(&subject.bootstrap(), BUSY, 0).wait_until("expired", |tiers| tiers.start == tiers.end)?;
    let mut stored = None;
    let mut since = Instant::now();
    while since.elapsed() < STEADY {
        thread::sleep(POLL);
        // The metric exists from the first sweep on.
        let now = subject.metric("weir_bucket_stored_bytes").ok();
        if now != stored {
            stored = now;
            since = Instant::now();
        }
    }
    let ratio = subject.metric("weir_bucket_stored_bytes")? / subject.metric("weir_bucket_live_bytes")?;
    subject.discard().map(|()| ratio)
}

/// The GETs of data and manifests for all records of the slow partitions, before any merge and with an empty cache.
fn gets_of_a_replay(bench: &Bench<'_>) -> io::Result<f64> {
    let store = Store::start(bench)?;
    let subject = store.start_broker(bench, &SETTINGS)?;
    subject.create_topic(SLOW, SLOW_PARTITIONS, &ONLY_IN_BUCKET)?;
    let mut wire = subject.wire()?;
    for _ in 0..UPLOADS {
        write_to_each(&mut wire, SLOW, 0..SLOW_PARTITIONS)?;
        wait_until_uploaded(&subject.bootstrap(), SLOW, 0..SLOW_PARTITIONS)?;
    }
    let all =
        |bootstrap: String| (0..SLOW_PARTITIONS).map(move |it| Partition::new(&bootstrap, SLOW, it.cast_signed()));
    all(subject.bootstrap()).try_for_each(|partition| partition.wait_until_only_in_bucket().map(drop))?;
    let subject = subject.stop()?.1.start()?;
    let earlier = store.proxy.requests().len();
    all(subject.bootstrap()).try_for_each(|partition| partition.read().map(drop))?;
    let is_of_log = |target: &str| target.contains("/data/") || target.contains("/manifests/");
    let gets =
        store.proxy.requests()[earlier..].iter().filter(|it| it.verb == Verb::Get && is_of_log(&it.target)).count();
    subject.discard().map(|()| gets as f64)
}
