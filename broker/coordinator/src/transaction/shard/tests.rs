//! Each transition of the state machine. Every record goes through its bytes, and a shard can be loaded again from them.

mod add;
mod claim;
mod end;
mod init;
mod records;
mod timeout;

use weir_protocol::ids::PartitionIndex;

use super::*;
use crate::LogRecord;

const ID: &str = "payments";
const TIMEOUT_MS: i32 = 1_000;
const CONFIG: TransactionConfig =
    TransactionConfig { max_timeout_ms: 900_000, id_expiration_ms: 60_000, expiration_interval_ms: 10_000 };
const FENCED: Refusal = Refusal::Code(ErrorCode::ProducerFenced);
const INVALID_STATE: Refusal = Refusal::Code(ErrorCode::InvalidTxnState);
const UNKNOWN_PRODUCER: Refusal = Refusal::Code(ErrorCode::InvalidProducerIdMapping);

/// A shard with its log, its clock and its supply of producer ids.
struct World {
    shard: TransactionShard,
    log: Vec<TransactionRecord>,
    now: Now,
    next_id: i64,
}

impl World {
    /// A world in which producer 1 holds [`ID`] in epoch 0.
    fn started() -> (World, Producer) {
        let now = Now { monotonic_ms: 0, wall_ms: 1_000_000 };
        let mut world = World { shard: TransactionShard::new(CONFIG, 0), log: Vec::new(), now, next_id: 1 };
        world.fail_over();
        let producer = world.init(None).unwrap();
        (world, producer)
    }

    /// A world in which producer 1 has an open transaction in `epoch`.
    fn open_in(epoch: i16) -> (World, Producer) {
        let (mut world, _) = World::started();
        let producer = Producer::new(1, epoch);
        let transaction = Transaction { producer, ..world.transaction().clone() };
        let record = TransactionRecord::State(StrBytes::from_static_str(ID), Some(transaction));
        world.run(|_, _, effects| effects.records.push(record));
        world.add(producer, &[0]).unwrap();
        (world, producer)
    }

    fn run<R>(&mut self, operation: impl FnOnce(&mut TransactionShard, Now, &mut Effects) -> R) -> R {
        let mut effects = Effects::for_log(1_000);
        let value = operation(&mut self.shard, self.now, &mut effects);
        for record in effects.records {
            let (key, value) = (record.encode_key(), record.encode_value());
            let size = key.iter().chain(&value).map(|bytes| bytes.len()).sum::<usize>();
            assert!(size <= record.size_bound_bytes());
            assert_eq!(TransactionRecord::decode(key, value).as_ref(), Ok(&record));
            self.log.push(record.clone());
            self.shard.replay(Offset(0), None, record);
        }
        value
    }

    /// Repeats an operation that asks for a producer id with one.
    fn run_with_id<R>(
        &mut self,
        operation: impl Fn(&mut TransactionShard, Now, Option<ProducerId>, &mut Effects) -> Result<R, Refusal>,
    ) -> Result<R, Refusal> {
        match self.run(|shard, now, effects| operation(shard, now, None, effects)) {
            Err(Refusal::NeedsProducerId) => {
                let id = ProducerId(self.next_id);
                self.next_id += 1;
                self.run(|shard, now, effects| operation(shard, now, Some(id), effects))
            }
            other => other,
        }
    }

    fn fail_over(&mut self) {
        self.shard = TransactionShard::new(CONFIG, self.shard.number + 1);
        self.log.iter().for_each(|record| self.shard.replay(Offset(0), None, record.clone()));
        self.run(TransactionShard::on_loaded);
    }

    fn pass(&mut self, ms: i64) {
        self.now = Now { monotonic_ms: self.now.monotonic_ms + ms, wall_ms: self.now.wall_ms + ms };
        if self.shard.next_deadline_ms().is_some_and(|due_ms| due_ms <= self.now.monotonic_ms) {
            self.run(TransactionShard::on_timeout);
        }
    }

    fn init(&mut self, current: Option<Producer>) -> Result<Producer, Refusal> {
        let request = Init { id: ID, timeout_ms: TIMEOUT_MS, current, client: "app at 127.0.0.1" };
        self.run_with_id(|shard, now, id, effects| shard.init(now, request, id, effects))
    }

    fn add(&mut self, producer: Producer, indexes: &[i32]) -> Result<(), Refusal> {
        let (partitions, version) = (partitions(indexes), TransactionVersion::One);
        self.run(|shard, now, effects| shard.add(now, (ID, producer), &partitions, version, effects))
    }

    fn end(&mut self, producer: Producer, committed: bool, version: TransactionVersion) -> Result<Producer, Refusal> {
        let request = End { id: ID, producer, committed, version };
        self.run_with_id(|shard, now, id, effects| shard.end(now, request, id, effects))
    }

    /// Completes the one decision that the shard has, and returns it.
    fn finish(&mut self) -> Decision {
        let [decision] = self.shard.take_decided().try_into().expect("one decision");
        self.run_with_id(|shard, now, id, effects| shard.complete(now, &decision, id, effects)).unwrap();
        decision
    }

    fn transaction(&self) -> &Transaction {
        self.shard.get(ID).unwrap()
    }

    fn state(&self) -> TransactionState {
        self.transaction().state
    }
}

fn partitions(indexes: &[i32]) -> Partitions {
    indexes.iter().map(|index| ("orders", PartitionIndex(*index))).collect()
}
