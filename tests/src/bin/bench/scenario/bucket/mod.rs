//! Scenarios with a bucket. Those that measure requests use SeaweedFS behind the tests' proxy, the others a directory.
//! `zones` has a store in memory.

pub(super) mod beside_backup;
pub(super) mod many_parts;
mod memory_store;
pub(super) mod new_replica;
pub(super) mod old_records;
pub(super) mod produce;
pub(super) mod restore;
pub(super) mod slow_partitions;
pub(super) mod space;
pub(super) mod topic_restore;
pub(super) mod zones;

use std::io;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use kafka_protocol::messages::produce_request::PartitionProduceData;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::bucket::{Partition, Proxy, SeaweedFs, s3_settings};
use weir_tests::wire::{PRODUCE, Wire, produce_request};

use super::Bench;
use crate::report::Measured;
use crate::subject::Subject;

const TIERED: (&str, &str) = ("remote.storage.enable", "true");
/// Configs of a topic whose records leave the disk as soon as they are uploaded.
const ONLY_IN_BUCKET: [(&str, &str); 3] = [TIERED, ("local.retention.ms", "1"), ("segment.bytes", "134217728")];
/// Settings under which a measurement of a few seconds sees several uploads.
const OFTEN: [&str; 3] =
    ["bucket.upload.interval.ms=2000", "log.retention.check.interval.ms=1000", "log.segment.delete.delay.ms=0"];
/// The setting of a scenario whose figures leave out the backups of ordinary topics.
const NO_COPIES: &str = "bucket.backup.all.topics=false";
const BATCH_BYTES: u32 = 64 << 10;
const RECORDS_PER_SECOND: u64 = 1000;
const POLL: Duration = Duration::from_millis(200);
const PATIENCE: Duration = Duration::from_secs(600);

/// SeaweedFS and the proxy in front of it.
struct Store {
    proxy: Proxy,
    _server: SeaweedFs,
    _dir: TempDir,
}

impl Store {
    fn start(bench: &Bench<'_>) -> io::Result<Store> {
        let dir = TempDir::with_prefix_in("store-", bench.work_dir)?;
        let server = SeaweedFs::start(dir.path())?;
        Ok(Store { proxy: Proxy::start(server.address())?, _server: server, _dir: dir })
    }

    /// Starts a broker that uses this store, with more settings.
    fn start_broker(&self, bench: &Bench<'_>, more: &[&str]) -> io::Result<Subject> {
        let settings = s3_settings(self.proxy.address(), "bench");
        let settings: Vec<&str> = settings.iter().map(String::as_str).chain(more.iter().copied()).collect();
        Subject::start(Measured::Weir, bench.work_dir, &settings)
    }
}

/// [`OFTEN`], and a directory below `dir` as the bucket.
fn directory_settings(dir: &Path) -> Vec<String> {
    OFTEN.into_iter().map(str::to_owned).chain([format!("bucket.url={}", dir.join("bucket").display())]).collect()
}

/// Waits until the partitions of a topic are uploaded. It asks seldom, because the answers cost the broker CPU time.
fn wait_until_uploaded(bootstrap: &str, topic: &str, partitions: impl IntoIterator<Item = u32>) -> io::Result<()> {
    let deadline = Instant::now() + PATIENCE;
    for partition in partitions.into_iter().map(|index| Partition::new(bootstrap, topic, index.cast_signed())) {
        while !partition.tiers().is_ok_and(|tiers| tiers.uploaded_end == tiers.end) {
            if Instant::now() > deadline {
                return Err(io::Error::other(format!("{topic} is not uploaded after {PATIENCE:?}")));
            }
            thread::sleep(POLL);
        }
    }
    Ok(())
}

/// Writes a record of 100 bytes to each of these partitions, in one request.
fn write_to_each(wire: &mut Wire, topic: &str, partitions: impl IntoIterator<Item = u32>) -> io::Result<()> {
    let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(now_ms, None, Some(&[b'.'; 100]), &[]).map_err(io::Error::other)?;
    let batch = batch.build().map_err(io::Error::other)?.freeze();
    let mut request = produce_request(topic, 0, batch.clone());
    let of =
        |index: u32| PartitionProduceData::default().with_index(index.cast_signed()).with_records(Some(batch.clone()));
    request.topic_data[0].partition_data = partitions.into_iter().map(of).collect();
    let answer = wire.call(&request, PRODUCE)?;
    let refused = answer.responses.iter().flat_map(|topic| &topic.partition_responses).find(|it| it.error_code != 0);
    refused.map_or(Ok(()), |it| Err(io::Error::other(format!("{topic}-{}: error {}", it.index, it.error_code))))
}
