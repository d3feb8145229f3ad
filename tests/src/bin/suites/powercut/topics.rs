//! Topics that come and go: created, given a record, deleted, created again under the same name.
//!
//! An answer of the broker is a promise; a topic whose request is not answered is not checked.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::producer::{BaseRecord, ThreadedProducer};
use tokio::runtime::Runtime;
use weir_tests::ledger::Ledger;

use crate::powercut::AnyError;
use crate::powercut::load::{Acknowledgements, Worker, client, first_sequence, producer_without_retries};
use crate::powercut::promises::{Promises, Topic, value_of};

/// The writer of the records in these topics.
const WRITER: u64 = 200;
/// The most partitions of such a topic.
const PARTITIONS_MAX: i32 = 3;
/// How long an answer may take: longer than a cut.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Creates and deletes topics.
pub(crate) struct Topics {
    admin: AdminClient<DefaultClientContext>,
    runtime: Runtime,
}

impl Topics {
    pub(crate) fn new(bootstrap: &str) -> Result<Self, AnyError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        Ok(Self { admin: client(bootstrap).create()?, runtime })
    }

    /// Creates a topic; returns whether the broker acknowledged that.
    pub(crate) fn create(&self, name: &str, partitions: i32, configs: &[(&str, &str)]) -> bool {
        let mut topic = NewTopic::new(name, partitions, TopicReplication::Fixed(1));
        for (key, value) in configs {
            topic = topic.set(key, value);
        }
        let outcome = self.runtime.block_on(self.admin.create_topics([&topic], &options()));
        outcome.is_ok_and(|topics| topics.iter().all(Result::is_ok))
    }

    fn delete(&self, name: &str) -> bool {
        let outcome = self.runtime.block_on(self.admin.delete_topics(&[name], &options()));
        outcome.is_ok_and(|topics| topics.iter().all(Result::is_ok))
    }
}

fn options() -> AdminOptions {
    AdminOptions::new().request_timeout(Some(REQUEST_TIMEOUT)).operation_timeout(Some(REQUEST_TIMEOUT))
}

/// Creates and deletes topics until told to stop. Each step holds `pause`; the suite takes it while it compares
/// promises with topics.
pub(crate) fn spawn_maker(
    bootstrap: &str,
    promises: &Arc<Promises>,
    running: Arc<AtomicBool>,
    pause: Arc<Mutex<()>>,
    seed: u64,
) -> Result<Worker, AnyError> {
    let topics = Topics::new(bootstrap)?;
    let producer = producer_without_retries(bootstrap, "all", promises)?;
    let mut maker = Maker {
        topics,
        producer,
        promises: Arc::clone(promises),
        random: StdRng::seed_from_u64(seed ^ WRITER),
        made: 0,
    };
    Ok(thread::spawn(move || {
        while running.load(Ordering::Relaxed) {
            let paused = pause.lock().unwrap_or_else(PoisonError::into_inner);
            maker.step();
            drop(paused);
            // Gives other threads the chance to take `pause`.
            thread::sleep(Duration::from_millis(1));
        }
        Ok(maker.made)
    }))
}

struct Maker {
    topics: Topics,
    producer: ThreadedProducer<Acknowledgements>,
    promises: Arc<Promises>,
    random: StdRng,
    made: u64,
}

impl Maker {
    fn step(&mut self) {
        if self.random.random_ratio(2, 5)
            && let Some(name) = self.one_with_a_record()
        {
            self.delete(&name);
            if self.random.random_ratio(2, 3) {
                self.make(&name);
            }
            return;
        }
        let name = format!("made-{}", self.made);
        self.make(&name);
    }

    /// A topic whose one record is acknowledged, so that no record is under way.
    fn one_with_a_record(&mut self) -> Option<String> {
        let known = self.promises.known();
        let ready =
            known.topics.iter().filter(|(name, topic)| name.starts_with("made-") && topic.ledger.acknowledged() == 1);
        ready.map(|(name, _)| name.clone()).choose(&mut self.random)
    }

    fn make(&mut self, name: &str) {
        let partitions = self.random.random_range(1..=PARTITIONS_MAX);
        let sequence = first_sequence(WRITER) + self.made;
        self.made += 1;
        // From here on the topic may exist, whether or not the request succeeds, so it no longer counts as deleted.
        self.promises.known().deleted.retain(|deleted| deleted != name);
        if !self.topics.create(name, partitions, &[]) {
            return;
        }
        let topic = Topic { partitions, durable: true, ledger: Ledger::default() };
        self.promises.note(|known| drop(known.topics.insert(name.to_owned(), topic)));
        let value = value_of(sequence);
        let record = BaseRecord::<(), [u8], Box<u64>>::with_opaque_to(name, Box::new(sequence));
        let partition = self.random.random_range(0..partitions);
        // Refused if the client does not know the partitions of the new topic yet; the topic then has no record.
        let _ = self.producer.send(record.partition(partition).payload(&value));
    }

    fn delete(&mut self, name: &str) {
        self.promises.known().topics.remove(name);
        if self.topics.delete(name) {
            self.promises.note(|known| known.deleted.push(name.to_owned()));
        }
    }
}
