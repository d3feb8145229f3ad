//! Compares every replica at Weir with its leader at the source, after the promotion and before the first write.
//!
//! A copy has the source's log start, and the source's batches byte for byte. Only markers may follow them, of the
//! transactions that the promotion has aborted. Where both clusters compact, each removes other records and rewrites
//! batches, so these must be equal instead: a record that both have, the origin of a batch that both have, and each
//! key's last value.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use weir_client::visible;
use weir_protocol::records::{BatchHeader, Record, batches};
use weir_tests::keyed_load::Replica;
use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_tests::wire::{FETCH, Wire, fetch_request};
use weir_wait::try_until;

use super::loads::{COMPACTED, ONCE_COMPACTED};
use super::site::Site;
use super::{NODES, PATIENCE};

const FETCH_BYTES: i32 = 1 << 20;

/// One replica, as it was fetched.
#[derive(Default)]
struct Log {
    start: i64,
    end: i64,
    /// The batches by their last offset, which compaction does not change.
    batches: BTreeMap<i64, (BatchHeader, Vec<u8>)>,
    /// The committed records by offset; only of a compacted topic.
    records: BTreeMap<i64, Record>,
}

pub(super) fn check(kafka: &Site, weir: &Site, verdict: &mut Verdict) -> Result<(), AnyError> {
    let (partitions, copied) = (kafka.partitions()?, weir.partitions()?);
    let lonely: Vec<String> = partitions.symmetric_difference(&copied).map(|it| format!("{it:?}")).collect();
    verdict.check("both clusters have the same partitions", &lonely);
    let (mut unequal, mut unequal_compacted) = (Vec::new(), Vec::new());
    let (mut compared, mut markers, mut thinned) = (0, 0, 0);
    for (topic, partition) in partitions.intersection(&copied) {
        let is_compacted = topic == COMPACTED || topic.ends_with("-changelog");
        let source = try_until(PATIENCE, || Log::read(&kafka.leader(topic, *partition)?, is_compacted, 0))?;
        for index in 0..NODES {
            let copy =
                try_until(PATIENCE, || Log::read(&weir.replica(topic, *partition, index)?, is_compacted, source.end))?;
            let placed = |difference| format!("{topic}-{partition} at node {}: {difference}", index + 1);
            if is_compacted {
                unequal_compacted.extend(differences_after_compaction(&source, &copy).into_iter().map(placed));
            } else {
                unequal.extend(differences(&source, &copy).into_iter().map(placed));
            }
        }
        if !is_compacted {
            compared += source.batches.len();
            markers += source.batches.values().filter(|(header, _)| header.is_control()).count();
        }
        if topic == ONCE_COMPACTED {
            thinned += source.end - source.batches.values().map(|(it, _)| i64::from(it.records_count)).sum::<i64>();
        }
    }
    println!("migration:         {compared} batches compared, with {markers} markers and {thinned} offsets in gaps");
    verdict.check("every batch is equal", &unequal);
    verdict.check("a topic that both clusters compact has the same content", &unequal_compacted);
    verdict.holds("the compared batches have markers and gaps", markers > 0 && thinned > 0, || "see above".to_owned());
    Ok(())
}

impl Log {
    /// Reads a replica to its high watermark. Fails while that is below `least_end`. A compacted topic must have no
    /// open transaction.
    fn read(replica: &Replica<'_>, is_compacted: bool, least_end: i64) -> io::Result<Log> {
        let (Replica { topic, partition, address, .. }, offsets) = (replica, replica.offsets()?);
        let mut log = Log { start: offsets.log_start_offset, end: offsets.high_watermark, ..Log::default() };
        if log.end < least_end {
            return Err(io::Error::other(format!("{replica:?} ends at {}, and its source at {least_end}", log.end)));
        }
        let (mut wire, mut offset) = (Wire::connect(address)?, log.start);
        while offset < log.end {
            let request =
                fetch_request(topic, *partition, offset, FETCH_BYTES).with_isolation_level(is_compacted.into());
            let mut answer = wire.call(&request, FETCH)?;
            let answer = answer.responses.pop().and_then(|mut topic| topic.partitions.pop());
            let answer = answer.filter(|it| it.error_code == 0).unwrap_or_default();
            let (bytes, from) = (answer.records.unwrap_or_default(), offset);
            for (header, batch) in batches(&bytes).map_while(Result::ok) {
                offset = header.next_offset();
                log.batches.insert(header.last_offset(), (header, batch.to_vec()));
            }
            if offset == from {
                return Err(io::Error::other(format!("{replica:?} gives nothing at offset {offset} of {}", log.end)));
            }
            if is_compacted {
                let aborted = answer.aborted_transactions.unwrap_or_default();
                let found = visible(&bytes, from, Some(&aborted), usize::MAX).map_err(io::Error::other)?;
                log.records.extend(found.records.into_iter().map(|record| (record.offset, record)));
            }
        }
        Ok(log)
    }

    /// The last record of each key that is not deleted.
    fn values(&self) -> BTreeMap<&Option<Bytes>, &Record> {
        let mut last: BTreeMap<_, _> = self.records.values().map(|record| (&record.key, record)).collect();
        last.retain(|_, record| record.value.is_some());
        last
    }
}

fn differences(source: &Log, copy: &Log) -> Vec<String> {
    let mut found = Vec::new();
    if source.start != copy.start {
        found.push(format!("the log starts at {}, and its source at {}", copy.start, source.start));
    }
    for (offset, original) in &source.batches {
        let copied = copy.batches.get(offset);
        if copied.is_none_or(|copied| copied.1 != original.1) {
            found.push(format!("{:?} is {:?}", original.0, copied.map(|copied| &copied.0)));
        }
    }
    let added = copy.batches.iter().filter(|(offset, _)| !source.batches.contains_key(*offset));
    let foreign = added.filter(|(offset, (header, _))| **offset < source.end || !header.is_control());
    found.extend(foreign.map(|(_, (header, _))| format!("the source lacks {header:?}")));
    found
}

fn differences_after_compaction(source: &Log, copy: &Log) -> Vec<String> {
    let mut found = Vec::new();
    if source.end != copy.end {
        found.push(format!("the log ends at {}, and its source at {}", copy.end, source.end));
    }
    let origin = |it: &BatchHeader| {
        (it.base_offset, it.partition_leader_epoch, it.producer_id, it.producer_epoch, it.base_sequence)
    };
    for (offset, (original, _)) in &source.batches {
        if let Some((copied, _)) = copy.batches.get(offset).filter(|(copied, _)| origin(copied) != origin(original)) {
            found.push(format!("{original:?} is {copied:?}"));
        }
    }
    for (offset, original) in &source.records {
        if let Some(copied) = copy.records.get(offset).filter(|copied| *copied != original) {
            found.push(format!("{original:?} is {copied:?}"));
        }
    }
    let (originals, copies) = (source.values(), copy.values());
    let keys = originals.keys().chain(copies.keys().filter(|key| !originals.contains_key(*key)));
    let values = keys.map(|key| (originals.get(key), copies.get(key))).filter(|(original, copied)| original != copied);
    found.extend(values.map(|(original, copied)| format!("a key's last value {original:?} is {copied:?}")));
    found
}
