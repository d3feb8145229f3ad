//! Every acknowledgement waits for an fsync: throughput, and the latency of single records. A lone Weir node does that by
//! default, and Apache Kafka with `flush.messages=1`. Weir is also compared with its bare disk.

use std::fs::File;
use std::io::{self, Write};
use std::thread;
use std::time::{Instant, SystemTime};

use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_wait::{matching, try_until};

use super::Bench;
use crate::latencies::Latencies;
use crate::load::{self, IDEMPOTENT_IN_FLIGHT, PARTITIONS, PATIENCE, VALUE_BYTES, Work};
use crate::report::{Measured, Sheet};
use crate::subject::Subject;

const BATCH_BYTES: u32 = 16 << 10;
/// The run writes a tenth of the bytes that are written without fsync: disks are slower than page caches.
const SHARE: u64 = 10;
const RECORDS_PER_SECOND: u64 = 200;
/// Acknowledgements, and as many bare calls of `fdatasync`, in one round.
const SINGLE_RECORDS: usize = 1_000;
/// Size of the writes that measure the disk: that of the pipelined producer's batches.
const PIECE_BYTES: usize = 1_000_000;

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let is_weir = measured == Measured::Weir;
    let mut subject =
        if is_weir { Subject::start_flushing(bench.work_dir)? } else { Subject::start(measured, bench.work_dir, &[])? };
    let configs: &[_] = if is_weir { &[] } else { &[("flush.messages", "1")] };
    let repeat = if is_weir { bench.options.repeat() } else { 1 };
    for round in 0..repeat {
        if is_weir {
            single_records(bench, &subject, round, sheet)?;
            for (producers, key) in [(1, "fsync.lone.rate"), (4, "fsync.lone.4.rate")] {
                let bytes = bench.options.throughput_bytes() / 2;
                sheet.add(key, Measured::Loop, sequential_rate(bench, bytes)?);
                sheet.add(key, measured, pipelined_rate(&mut subject, round, producers, bytes)?);
            }
        }
        for (partitions, key) in [(PARTITIONS, "fsync.4.rate"), (100, "fsync.100.rate")] {
            let topic = format!("durable-{partitions}-{round}");
            subject.create_topic(&topic, partitions, configs)?;
            let bytes = bench.options.throughput_bytes() / SHARE;
            let work = Work::Produce { topic, partitions, batch_bytes: BATCH_BYTES, bytes };
            sheet.add(key, measured, load::run(&subject.load(work))?.megabytes_per_second());
        }
        let topic = format!("durable-paced-{round}");
        subject.create_topic(&topic, PARTITIONS, configs)?;
        let work = Work::Paced {
            topic,
            partitions: PARTITIONS,
            records_per_second: RECORDS_PER_SECOND,
            seconds: bench.options.seconds(),
            consumed: false,
        };
        if let Some(latency) = load::run(&subject.load(work))?.acknowledgement {
            sheet.add("fsync.ack.p50", measured, latency.p50);
            sheet.add("fsync.ack.p99", measured, latency.p99);
        }
    }
    subject.discard()
}

/// Sends one record at a time. A bare append and `fdatasync` of the same bytes follows each, so that both meet the same disk.
fn single_records(bench: &Bench<'_>, subject: &Subject, round: usize, sheet: &mut Sheet) -> io::Result<()> {
    let topic = format!("single-{round}");
    subject.create_topic(&topic, 1, &[])?;
    let mut batch = BatchBuilder::new(Codec::None);
    let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    batch.append(now_ms, None, Some(&[7; VALUE_BYTES]), &[]).map_err(io::Error::other)?;
    let batch = batch.build().map_err(io::Error::other)?.freeze();
    let mut wire = subject.wire()?;
    let mut produce = || matching(wire.produce(&topic, 0, batch.clone())?, |answer| answer.error_code == 0);
    // A new partition may ask for a retry.
    try_until(PATIENCE, &mut produce)?;
    let mut file = tempfile::NamedTempFile::new_in(bench.work_dir)?;
    let mut acknowledgements = Latencies::new()?;
    let mut syncs = Latencies::new()?;
    for _ in 0..SINGLE_RECORDS {
        let began = Instant::now();
        produce()?;
        acknowledgements.record(began.elapsed());
        let began = Instant::now();
        file.write_all(&batch)?;
        file.as_file().sync_data()?;
        syncs.record(began.elapsed());
    }
    sheet.add("fsync.lone.p50", Measured::Loop, syncs.percentiles().p50);
    sheet.add("fsync.lone.p50", Measured::Weir, acknowledgements.percentiles().p50);
    Ok(())
}

/// Megabytes a second at which one thread appends to a file that it syncs at the end.
fn sequential_rate(bench: &Bench<'_>, bytes: u64) -> io::Result<f64> {
    let mut file: File = tempfile::tempfile_in(bench.work_dir)?;
    let piece = vec![7; PIECE_BYTES];
    let pieces = bytes.div_ceil(PIECE_BYTES as u64);
    let began = Instant::now();
    (0..pieces).try_for_each(|_| file.write_all(&piece))?;
    file.sync_data()?;
    Ok((pieces * PIECE_BYTES as u64) as f64 / 1e6 / began.elapsed().as_secs_f64())
}

/// Megabytes a second of producers that each write their share of `bytes` to a partition of their own. The time includes
/// the start of their processes.
fn pipelined_rate(subject: &mut Subject, round: usize, producers: u64, bytes: u64) -> io::Result<f64> {
    let mut loads = Vec::new();
    for producer in 0..producers {
        let topic = format!("pipelined-{round}-{producers}-{producer}");
        subject.create_topic(&topic, 1, &[])?;
        loads.push(subject.load(Work::Pipelined { topic, in_flight: IDEMPOTENT_IN_FLIGHT, bytes: bytes / producers }));
    }
    let began = Instant::now();
    let written: io::Result<u64> = thread::scope(|scope| {
        let runs: Vec<_> = loads.iter().map(|load| scope.spawn(|| load::run(load))).collect();
        runs.into_iter()
            .map(|run| Ok(run.join().map_err(|_| io::Error::other("a producer has panicked"))??.bytes))
            .sum()
    });
    Ok(written? as f64 / 1e6 / began.elapsed().as_secs_f64())
}
