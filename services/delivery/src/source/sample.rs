//! Tries masks and declared columns on the newest records of a topic, for `create` and `alter`, or on its first ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use weir_admin::queues::letter::Letter;
use weir_client::host::Caller;
use weir_client::{Client, ClientError, Consumer, ConsumerConfig, Isolation, OffsetSpec};
use weir_protocol::ids::TopicPartition;
use weir_table::change::Classifier;
use weir_table::entry::{BadRecord, Entry, Part};
use weir_table::mask::{Mask, Matches};
use weir_table::rows::Rows;

use super::decoder::{Decoder, Framers};
use crate::halt::Halt;
use crate::job::Node;
use crate::settings::{OPTIONAL_MASKS, Settings, Target};

const MAX_PARTITIONS: usize = 20;
pub(super) const MAX_RECORDS: usize = 1000;
const MAX_BYTES: usize = 8 << 20;
const POLL_WAIT: Duration = Duration::from_millis(100);

/// The outcome of a trial.
#[derive(Default)]
pub(crate) struct Sample {
    pub(crate) records: usize,
    /// The indexes of the paths that have matched any of them.
    pub(crate) matched: BTreeSet<usize>,
    /// The number of records that would become dead letters, and the cause for the first.
    pub(crate) failed: usize,
    pub(crate) failure: Option<BadRecord>,
}

/// The topic and the rights with which a sample is read.
pub(crate) struct Sampler<'a> {
    pub(crate) node: &'a Node,
    pub(crate) caller: &'a dyn Caller,
    pub(crate) client: &'a Client,
    pub(crate) topic: &'a str,
    pub(crate) takes_any_subject: bool,
}

impl Sampler<'_> {
    /// Adds the newest records to `rows`, and returns the paths of the fields that have had a value.
    pub(crate) async fn fields(
        &self,
        ends: &BTreeMap<i32, i64>,
        settings: &Settings,
        mut rows: Rows,
    ) -> Result<Vec<String>, Halt> {
        let entries = records_before(self.client, self.topic, ends, MAX_RECORDS).await?;
        let decoder = Decoder::new(self.topic, settings, self.takes_any_subject);
        let mut framers = decoder.framers(&*self.node.schemas, self.caller, &entries).await?;
        let mask = settings.mask.clone();
        let is_mirror = matches!(&settings.target, Target::Table(table) if table.is_mirror);
        let trial = move || {
            let mut classifier = Classifier::default();
            for mut entry in entries {
                if rows.size_bytes() < MAX_BYTES && framers.attach(&mut entry, &mask).is_ok() {
                    // A bad record has no fields.
                    if !is_mirror || classifier.classify(&mut entry).0.is_ok() {
                        let _ = rows.push_in(None, 0, &entry);
                    }
                }
            }
            rows.fits().into_keys().collect()
        };
        Ok(self.node.compute(trial).await)
    }

    /// `ends` are the last stable offsets. The caller bounds the time.
    pub(crate) async fn sample(&self, ends: &BTreeMap<i32, i64>, settings: &Settings) -> Result<Sample, Halt> {
        let entries = records_before(self.client, self.topic, ends, MAX_RECORDS).await?;
        let decoder = Decoder::new(self.topic, settings, self.takes_any_subject);
        let mut framers = decoder.framers(&*self.node.schemas, self.caller, &entries).await?;
        let mask = settings.mask.clone();
        Ok(self.node.compute(move || Sample::of(entries, &mut framers, &mask)).await)
    }
}

impl Sample {
    pub(super) fn of(entries: Vec<Entry>, framers: &mut Framers, mask: &Mask) -> Self {
        let mut sample = Self { records: entries.len(), ..Self::default() };
        let matches = Arc::new(Matches::default());
        for mut entry in entries {
            entry.matches = Some(matches.clone());
            // A part that cannot be masked matches nothing.
            let outcome = framers.attach(&mut entry, mask).and_then(|_| {
                let [key, value] = [Part::Key, Part::Value].map(|part| entry.bytes(part, mask));
                key.and(value).and(entry.headers(mask).map(drop))
            });
            if let Err(cause) = outcome {
                sample.failed += 1;
                sample.failure.get_or_insert(cause);
            }
        }
        Self { matched: matches.take_before(i64::MAX).into_keys().collect(), ..sample }
    }
}

/// The refusal of a mask that has matched none of `count` records, which are the topic's newest or first.
pub(crate) fn unmatched_mask(option: &str, path: &str, which: &str, count: usize) -> Halt {
    Halt::stop(
        format_args!(
            "--{option} {} matches none of the topic's {which} records ({count} checked), so a field with another path would be \
             delivered unmasked",
            path.escape_debug()
        ),
        format!("correct the path, or add --{OPTIONAL_MASKS} if the field is rare"),
    )
}

/// Whether one of the last records before these `ends` is the dead letter of a delivery. The caller bounds the time.
pub(crate) async fn ends_with_letters(
    client: &Client,
    topic: &str,
    ends: &BTreeMap<i32, i64>,
) -> Result<bool, ClientError> {
    let entries = records_before(client, topic, ends, MAX_PARTITIONS).await?;
    Ok(entries.iter().any(|entry| Letter::of(&entry.record).is_some_and(|letter| letter.delivery().is_some())))
}

/// Reads the records just before these `ends` of partitions. The caller bounds the time.
pub(super) async fn records_before(
    client: &Client,
    topic: &str,
    ends: &BTreeMap<i32, i64>,
    max_records: usize,
) -> Result<Vec<Entry>, ClientError> {
    let filled = ends.iter().filter(|(_, end)| **end > 0).take(MAX_PARTITIONS);
    let ends: BTreeMap<_, _> = filled.map(|(&index, &end)| (TopicPartition::new(topic, index), end)).collect();
    let each = (max_records / ends.len().max(1)) as i64;
    let config = ConsumerConfig {
        isolation: Isolation::ReadCommitted,
        max_bytes: MAX_BYTES as i32,
        max_wait: POLL_WAIT,
        reset: Some(OffsetSpec::Earliest),
        max_decompressed_bytes: 8 * MAX_BYTES,
        ..ConsumerConfig::default()
    };
    let mut consumer = Consumer::new(client, config);
    consumer.assign_offsets(ends.iter().map(|(partition, end)| (partition.clone(), (end - each).max(0))));
    let mut entries = Vec::new();
    let mut size_bytes = 0;
    while consumer.positions().iter().any(|(partition, offset)| *offset < ends[partition]) {
        for polled in consumer.poll(POLL_WAIT).await? {
            for record in &polled.records {
                if entries.len() == max_records || size_bytes > MAX_BYTES {
                    return Ok(entries);
                }
                size_bytes += entries.push_mut(Entry::new(record.clone(), polled.timestamp_type(record))).size_bytes();
            }
        }
    }
    Ok(entries)
}
