//! One consumer reads a partition from a store that takes 50 ms longer for each request. Live traffic runs alone, beside
//! that consumer, and while the store is away.

use std::io;
use std::time::Duration;

use weir_tests::bucket::{Fault, Partition, Verb};
use weir_tests::usage;

use super::{BATCH_BYTES, OFTEN, ONLY_IN_BUCKET, Store, TIERED, wait_until_uploaded};
use crate::load::{self, VALUE_BYTES, Work};
use crate::loops::ranged_gets;
use crate::memory;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::scenario::beside::Live;

const TOPIC: &str = "old";
const SLOW: Fault = Fault::Delay(Duration::from_millis(50));
/// The default of `bucket.cache.bytes`.
const CACHE_BYTES: u64 = 256 << 20;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let store = Store::start(bench)?;
    let bytes = bench.options.throughput_bytes() / VALUE_BYTES as u64 * VALUE_BYTES as u64;
    // With a cache that holds the whole partition, only the first pass would read from the store.
    let cache_bytes = CACHE_BYTES.min(bytes / 2);
    let mut subject =
        store.start_broker(bench, &[&OFTEN[..], &[&format!("bucket.cache.bytes={cache_bytes}")]].concat())?;
    subject.create_topic(TOPIC, 1, &ONLY_IN_BUCKET)?;
    load::run(&subject.load(Work::Produce {
        topic: TOPIC.to_owned(),
        partitions: 1,
        batch_bytes: BATCH_BYTES,
        bytes,
    }))?;
    wait_until_uploaded(&subject.bootstrap(), TOPIC, [0])?;
    Partition::new(&subject.bootstrap(), TOPIC, 0).wait_until_only_in_bucket()?;
    let mut objects = store.proxy.requests();
    objects.retain(|request| request.verb == Verb::Put && request.target.contains("/data/"));

    sheet.add("old.cache", measured, cache_bytes as f64 / 1e6);
    let consume = Work::Consume { topic: TOPIC.to_owned(), partitions: 1, bytes, passes: 1 };
    let mut live = Live::new(bench, &mut subject, &[TIERED])?;
    for _ in 0..bench.options.repeat() {
        store.proxy.always(SLOW);
        sheet.add("old.rate", Measured::Loop, ranged_gets::run(store.proxy.address(), &objects)?);
        // A new process has an empty cache.
        subject = subject.stop()?.1.start()?;
        live.restarted(&mut subject);
        memory::make_ready(cache_bytes);
        let (before, reader) = (subject.resident_bytes()?, subject.load(consume.clone()));
        sheet.add("old.rate", measured, load::run(&reader)?.megabytes_per_second());
        sheet.add("old.memory", measured, (usage::peak_resident_bytes(subject.pid())? - before) / 1e6);

        sheet.add("old.none.p99", measured, live.p99_alone()?);
        sheet.add("old.beside.p99", measured, live.p99_beside(|_| load::run(&reader).map(drop))?);
        store.proxy.always(Fault::Silence);
        sheet.add("old.away.p99", measured, live.p99()?);
    }
    store.proxy.heal();
    subject.discard()
}
