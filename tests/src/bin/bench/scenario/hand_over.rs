//! Three nodes with 1,000 busy partitions, whose leaders change by plan: the longest pause of writes to a partition.
//!
//! The producer sends each leader one request with a record for each of its partitions, as Java's does, and begins the next round
//! when all are acknowledged. It retries at once, so a round's time has no client's back-off in it. librdkafka would send a
//! request for each partition, and measure its own queue.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use bytes::Bytes;
use weir_protocol::compression::Codec;
use weir_protocol::messages::ProduceRequest;
use weir_protocol::messages::produce_request::PartitionProduceData;
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::{Cluster, Watch};
use weir_tests::load::Load;
use weir_tests::wire::{PRODUCE, Wire, decode, produce_request};

use super::Bench;
use super::cluster::start;
use crate::report::{Measured, Sheet};

const TOPIC: &str = "hand-over";
const PARTITIONS: i32 = 1_000;
const QUICK_PARTITIONS: i32 = 30;
/// Small, so that no round waits for the disk that the nodes share.
const VALUE_BYTES: usize = 100;
/// Time for which rounds are watched at rest, and after a change.
const WATCH: Duration = Duration::from_millis(500);
const PATIENCE: Duration = Duration::from_secs(60);
const FIGURES: [&str; 3] = ["hand-over.rest", "hand-over.stop", "hand-over.election"];

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let dir = tempfile::Builder::new().prefix("hand-over-").tempdir_in(bench.work_dir)?;
    let mut cluster = start(dir.path(), measured)?;
    let partitions = if bench.options.quick { QUICK_PARTITIONS } else { PARTITIONS };
    let topic = TOPIC.to_owned();
    let load =
        Load { bootstrap: cluster.bootstrap(), topic, partitions, producer: Vec::new(), pace: None, settle: PATIENCE };
    load.create_topic(cluster.len() as i32, &[]).map_err(io::Error::other)?;
    cluster.watch().wait_until_whole(TOPIC, PATIENCE)?;
    let mut producer = Producer::new(cluster.watch())?;
    // The first round creates the files.
    producer.round()?;
    let goes_on = AtomicBool::new(true);
    let longest_us = AtomicU64::new(0);
    let pauses = thread::scope(|scope| {
        let rounds = scope.spawn(|| -> io::Result<()> {
            while goes_on.load(Ordering::Relaxed) {
                let began = Instant::now();
                producer.round()?;
                longest_us.fetch_max(began.elapsed().as_micros() as u64, Ordering::Relaxed);
            }
            Ok(())
        });
        let pauses = change_leaders(&mut cluster, &longest_us);
        goes_on.store(false, Ordering::Relaxed);
        rounds.join().map_err(|_| io::Error::other("the producer has panicked"))??;
        pauses
    })?;
    for (key, pause_ms) in FIGURES.into_iter().zip(pauses) {
        sheet.add(key, measured, pause_ms);
    }
    sheet.add("hand-over.violations", measured, producer.misplaced as f64);
    Ok(())
}

/// Stops each node, and gives it its partitions back. Returns the longest round for each of [`FIGURES`], in milliseconds.
fn change_leaders(cluster: &mut Cluster, longest_us: &AtomicU64) -> io::Result<[f64; 3]> {
    let longest_since_last_call_ms = || {
        thread::sleep(WATCH);
        longest_us.swap(0, Ordering::Relaxed) as f64 / 1e3
    };
    let mut longest_ms = [0.0_f64; 3];
    for node in 0..cluster.len() {
        longest_since_last_call_ms();
        let at_rest = longest_since_last_call_ms();
        cluster.node(node).stop()?;
        let in_stop = longest_since_last_call_ms();
        cluster.node(node).start(PATIENCE)?;
        cluster.watch().wait_until_whole(TOPIC, PATIENCE)?;
        longest_since_last_call_ms();
        cluster.watch().return_leaders(TOPIC, PATIENCE)?;
        let in_election = longest_since_last_call_ms();
        println!("  node {node}: {at_rest:.0} ms at rest, {in_stop:.0} in its stop, {in_election:.0} in the election");
        for (longest, pause) in longest_ms.iter_mut().zip([at_rest, in_stop, in_election]) {
            *longest = longest.max(pause);
        }
    }
    Ok(longest_ms)
}

/// A producer with `acks=all` and without idempotence.
struct Producer {
    watch: Watch,
    batch: Bytes,
    addresses: BTreeMap<i32, String>,
    wires: BTreeMap<i32, Wire>,
    /// The leader of each partition.
    leaders: BTreeMap<i32, i32>,
    /// The number of finished rounds, which is the offset that the next record must get.
    rounds: i64,
    /// Records that got another offset, because an earlier one was lost or doubled.
    misplaced: u64,
}

impl Producer {
    fn new(watch: Watch) -> io::Result<Self> {
        let mut batch = BatchBuilder::new(Codec::None);
        let now_ms = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        batch.append(now_ms, None, Some(&[7; VALUE_BYTES]), &[]).map_err(io::Error::other)?;
        Ok(Self {
            batch: batch.build().map_err(io::Error::other)?.freeze(),
            addresses: watch.brokers()?,
            wires: BTreeMap::new(),
            leaders: leaders(&watch)?,
            watch,
            rounds: 0,
            misplaced: 0,
        })
    }

    /// Writes one record to each partition.
    fn round(&mut self) -> io::Result<()> {
        let deadline = Instant::now() + PATIENCE;
        let mut unwritten: Vec<i32> = self.leaders.keys().copied().collect();
        while !unwritten.is_empty() {
            if Instant::now() > deadline {
                return Err(io::Error::other(format!("{} partitions take no write", unwritten.len())));
            }
            let mut by_leader = BTreeMap::<i32, Vec<i32>>::new();
            for partition in unwritten.drain(..) {
                by_leader.entry(self.leaders[&partition]).or_default().push(partition);
            }
            let sent: Vec<_> = by_leader.iter().map(|(leader, partitions)| self.send(*leader, partitions)).collect();
            let mut has_lost_a_leader = false;
            for ((leader, partitions), sent) in by_leader.into_iter().zip(sent) {
                if sent.and_then(|()| self.receive(leader, &mut unwritten)).is_err() {
                    self.wires.remove(&leader);
                    unwritten.extend(partitions);
                    has_lost_a_leader = true;
                }
            }
            if has_lost_a_leader {
                self.leaders = leaders(&self.watch)?;
            }
        }
        self.rounds += 1;
        Ok(())
    }

    fn send(&mut self, leader: i32, partitions: &[i32]) -> io::Result<()> {
        let mut request = produce_request(TOPIC, 0, Bytes::new());
        let data =
            |index: &i32| PartitionProduceData::default().with_index(*index).with_records(Some(self.batch.clone()));
        request.topic_data[0].partition_data = partitions.iter().map(data).collect();
        let address = self.addresses.get(&leader).ok_or_else(|| io::Error::other("a partition has no leader"))?;
        let wire = match self.wires.entry(leader) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Wire::connect(address)?),
        };
        wire.send(&request, PRODUCE).map(drop)
    }

    /// Reads a leader's answer, and adds the partitions that it has rejected to `unwritten`.
    fn receive(&mut self, leader: i32, unwritten: &mut Vec<i32>) -> io::Result<()> {
        let wire = self.wires.get_mut(&leader).ok_or(io::ErrorKind::NotConnected)?;
        let (_, response) = decode::<ProduceRequest>(wire.read_answer()?, PRODUCE)?;
        for answer in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
            if answer.error_code == 0 {
                self.misplaced += u64::from(answer.base_offset != self.rounds);
                continue;
            }
            unwritten.push(answer.index);
            if answer.current_leader.leader_id.0 >= 0 {
                self.leaders.insert(answer.index, answer.current_leader.leader_id.0);
            }
        }
        Ok(())
    }
}

fn leaders(watch: &Watch) -> io::Result<BTreeMap<i32, i32>> {
    Ok(watch.partitions(TOPIC)?.into_iter().map(|state| (state.partition, state.leader)).collect())
}
