//! Speed of compaction: CPU time of the cleaner's threads and wall time for a log of 1 KiB records, uncompressed and with zstd.

use std::io;
use std::time::Instant;

use weir_protocol::compression::Codec;
use weir_tests::usage;

use super::dirty_log::{DirtyLog, Shape};
use super::{LOOK_OFTEN, NO_UNDO, codec_floor};
use crate::load::VALUE_BYTES;
use crate::memory;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

/// Codecs, their names in topics, and the keys of their figures.
const CODECS: [(Codec, &str, &str, &str); 2] =
    [(Codec::None, "plain", "clean.cpu", "clean.rate"), (Codec::Zstd, "zstd", "clean.zstd.cpu", "clean.zstd.rate")];
/// A pass cleans a quarter of the bytes that `throughput` produces: Apache Kafka needs several seconds for it.
const SHARE: u64 = 4;
/// Names of the cleaners' threads: Weir's, and Apache Kafka's as older and as newer JVMs shorten it.
const THREADS: [&str; 3] = ["weir-clean-", "kafka-log-clean", "kafka-l..read-"];

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[LOOK_OFTEN, NO_UNDO])?;
    for (codec, name, cpu, rate) in CODECS {
        let keys = bench.options.throughput_bytes() / SHARE / VALUE_BYTES as u64 * 2 / 3;
        let shape = Shape { codec, value_bytes: VALUE_BYTES, keys };
        if measured == Measured::ApacheKafka {
            // Lets the JVM compile the cleaner.
            clean(&mut subject, &format!("warm-up-{name}"), shape)?;
        }
        for round in 0..bench.options.repeat() {
            let (cpu_seconds, seconds) = clean(&mut subject, &format!("{name}-{round}"), shape)?;
            sheet.add(cpu, measured, cpu_seconds * 1e9 / shape.bytes() as f64);
            sheet.add(rate, measured, shape.bytes() as f64 / 1e6 / seconds);
            if measured == Measured::Weir && codec != Codec::None {
                sheet.add(cpu, Measured::Loop, codec_floor::cpu_seconds(shape)? * 1e9 / shape.bytes() as f64);
            }
        }
    }
    subject.discard()
}

/// Writes a log and has it cleaned; returns the CPU-seconds of the cleaner's threads and the seconds that it took.
fn clean(subject: &mut Subject, topic: &str, shape: Shape) -> io::Result<(f64, f64)> {
    let log = DirtyLog::write(subject, topic, shape)?;
    memory::make_ready(shape.bytes());
    let (before, started) = (usage::thread_cpu_seconds(subject.pid(), &THREADS)?, Instant::now());
    log.release(subject)?;
    log.wait_until_clean(subject)?;
    let seconds = started.elapsed().as_secs_f64();
    match usage::thread_cpu_seconds(subject.pid(), &THREADS)? - before {
        used if used > 0.0 => Ok((used, seconds)),
        _ => Err(io::Error::other(format!("no thread of the broker is called {}", THREADS.join(" or ")))),
    }
}
