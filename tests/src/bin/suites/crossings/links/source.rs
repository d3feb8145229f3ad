//! The cluster that the links copy: one node, and a slow writer of plain, keyed and transactional records.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::bucket::{Partition, RECORD_TEXT};
use weir_tests::cluster::{Cluster, Node};
use weir_tests::keyed_load::{Reading, Replica};
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::{PATIENCE, try_until};

use super::{FAR_LEDGER, FAR_PLAIN, FAR_SPARE, FAR_TABLE, LASTING, PARTITIONS, read_whole};
use crate::crossings::site::held;
use crate::crossings::stage::require;

const SETTINGS: [&str; 4] = [
    "broker.session.timeout.ms=4000",
    "log.cleaner.backoff.ms=200",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
];
/// Configs of every topic. Tombstones outlast every pause of a link, and segments roll as those of the tiered topics do.
const CONFIGS: [(&str, &str); 3] =
    [("delete.retention.ms", "86400000"), ("max.compaction.lag.ms", "3000"), ("segment.ms", "1500")];
/// Time between two steps of the writer.
const PACE: Duration = Duration::from_millis(200);
/// Longer than a cluster's life.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(900);
const KEYS: u32 = 8;
const INDEXES: [i32; PARTITIONS as usize] = [0, 1];

/// The running source.
pub(crate) struct Source {
    pub(crate) address: String,
    /// Held during every write, and while the node is away. It is locked before `node`.
    writer: Arc<Mutex<Writer>>,
    pub(crate) node: Mutex<Node>,
}

struct Writer {
    address: String,
    random: StdRng,
    /// `None` after an error.
    clients: Option<(Wire, Transactional)>,
    is_resting: bool,
}

impl Source {
    /// Starts the node below `dir`, creates the topics of the lasting links, and begins to write.
    pub(crate) fn start(dir: &Path, seed: u64) -> io::Result<Source> {
        let node = Cluster::start(dir, 1, &SETTINGS.map(str::to_owned))?.into_nodes().remove(0);
        let (address, random) = (node.options().bootstrap(), StdRng::seed_from_u64(seed));
        let writer = Writer { address: address.clone(), random, clients: None, is_resting: false };
        let source = Source { address, writer: Arc::new(Mutex::new(writer)), node: Mutex::new(node) };
        LASTING.iter().flat_map(|link| link.topics).try_for_each(|topic| source.create(topic))?;
        let writer = Arc::downgrade(&source.writer);
        thread::spawn(move || {
            while let Some(writer) = writer.upgrade() {
                if let Some(mut writer) = Some(held(&writer)).filter(|writer| !writer.is_resting) {
                    // The checks find a topic that does not grow.
                    let _ = writer.step();
                }
                thread::sleep(PACE);
            }
        });
        Ok(source)
    }

    pub(crate) fn create(&self, topic: &str) -> io::Result<()> {
        let _writer = held(&self.writer);
        let policy = ("cleanup.policy", if topic == FAR_TABLE { "compact" } else { "delete" });
        let configs = &[&CONFIGS[..], &[policy]].concat();
        let mut wire = Wire::connect(&self.address)?;
        wire.create_topics(&[NewTopic { name: topic.to_owned(), partitions: PARTITIONS.cast_unsigned(), configs }])?;
        wire.wait_for_leaders(topic, PARTITIONS.cast_unsigned())
    }

    /// Kills the node, and starts it again after `meanwhile`.
    pub(crate) fn restart(&self, meanwhile: impl FnOnce()) -> io::Result<()> {
        let (_writer, mut node) = (held(&self.writer), held(&self.node));
        node.kill()?;
        meanwhile();
        node.start(PATIENCE).map(drop)
    }

    /// Stops the writer after one more step, and aborts its open transaction.
    pub(crate) fn rest(&self) -> io::Result<()> {
        let mut writer = held(&self.writer);
        writer.is_resting = true;
        try_until(PATIENCE, || writer.step())?;
        writer.clients = None;
        producer(&self.address, FAR_LEDGER).map(drop)
    }

    /// Ends the rest.
    pub(crate) fn go_on(&self) {
        held(&self.writer).is_resting = false;
    }

    /// Gives each partition of a topic a plain record, a committed one and an aborted one.
    pub(crate) fn fill(&self, topic: &str) -> io::Result<()> {
        let _writer = held(&self.writer);
        for index in INDEXES {
            Partition::new(&self.address, topic, index).append(&batch("plain", false)?)?;
        }
        let mut producer = producer(&self.address, topic)?;
        [true, false].into_iter().try_for_each(|commits| {
            producer.write(&INDEXES, RECORD_TEXT.as_bytes())?;
            end(&mut producer, commits)
        })
    }

    /// Gives each partition of a topic one record of a transaction that stays open.
    pub(crate) fn leave_open(&self, topic: &str) -> io::Result<()> {
        let _writer = held(&self.writer);
        producer(&self.address, topic)?.write(&INDEXES, RECORD_TEXT.as_bytes())
    }

    /// Reads a partition up to its last stable offset.
    pub(crate) fn read(&self, topic: &str, partition: i32) -> io::Result<Reading> {
        read_whole(&Replica { topic, partition, address: self.address.clone(), leader: self.address.clone() })
    }

    /// Reads each partition of a topic that is not written to, once its last markers are there.
    pub(crate) fn read_at_rest(&self, topic: &str) -> io::Result<Vec<Reading>> {
        let read = |index| {
            let end = Partition::new(&self.address, topic, index).list(-1)?.offset;
            let reading = self.read(topic, index)?;
            require(reading.end == end, || format!("{topic}-{index} has a transaction open at the source"))?;
            Ok(reading)
        };
        INDEXES.into_iter().map(|index| try_until(PATIENCE, || read(index))).collect()
    }
}

impl Writer {
    /// Writes a record to each partition. A transaction lasts for a few steps.
    fn step(&mut self) -> io::Result<()> {
        let connect = || Ok::<_, io::Error>((Wire::connect(&self.address)?, producer(&self.address, FAR_LEDGER)?));
        let (mut wire, mut producer) = self.clients.take().map_or_else(connect, Ok)?;
        for topic in [FAR_PLAIN, FAR_TABLE, FAR_SPARE] {
            for index in INDEXES {
                let records = batch(&self.random.random_range(0..KEYS).to_string(), self.random.random_ratio(1, 4))?;
                let code = wire.produce(topic, index, records)?.error_code;
                require(code == 0, || format!("the source answers a write to {topic} with error {code}"))?;
            }
        }
        producer.write(&INDEXES, RECORD_TEXT.as_bytes())?;
        if self.random.random() {
            end(&mut producer, self.random.random_ratio(2, 3))?;
        }
        self.clients = Some((wire, producer));
        Ok(())
    }
}

/// A batch of one record.
pub(crate) fn batch(key: &str, is_tombstone: bool) -> io::Result<Bytes> {
    let (mut batch, value) = (BatchBuilder::new(Codec::None), (!is_tombstone).then_some(RECORD_TEXT.as_bytes()));
    batch.append(now_ms(), Some(key.as_bytes()), value, &[]).map_err(io::Error::other)?;
    Ok(batch.build().map_err(io::Error::other)?.freeze())
}

/// The transactional producer of a topic. Its start aborts the transaction of the one before it.
fn producer(address: &str, topic: &str) -> io::Result<Transactional> {
    Transactional::start(address, topic, topic, Protocol::TWO, TRANSACTION_TIMEOUT)
}

fn end(producer: &mut Transactional, commits: bool) -> io::Result<()> {
    let code = producer.end(commits)?;
    require(code.is_none(), || format!("the source answers EndTxn with {}", code.name()))
}
