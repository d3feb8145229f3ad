//! The history of a transactional load: the clients' writes and reads, and the cluster's records in the end.
//!
//! Plain data: the workers fill it, and `anomalies` judges it.

use std::collections::BTreeMap;
use std::time::Instant;

/// A partition of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Partition {
    pub(crate) topic: &'static str,
    pub(crate) index: i32,
}

/// The value of a record, which names its write: `history.transactions[worker][transaction].writes[write]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Value {
    pub(super) worker: usize,
    pub(super) transaction: usize,
    pub(super) write: usize,
}

impl Value {
    pub(super) fn encode(self) -> String {
        format!("{} {} {}", self.worker, self.transaction, self.write)
    }

    pub(super) fn decode(bytes: Option<&[u8]>) -> Option<Value> {
        let mut numbers = std::str::from_utf8(bytes?).ok()?.split(' ').map(|number| number.parse().ok());
        Some(Value { worker: numbers.next()??, transaction: numbers.next()??, write: numbers.next()?? })
    }
}

/// The end of a transaction, as its producer knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The commit was acknowledged.
    Committed,
    /// No commit was asked for, or the only request for it was refused.
    Aborted,
    /// A commit was asked for, and may have been carried out.
    Unknown,
}

/// One transaction. A commit is asked for only after all writes are acknowledged.
#[derive(Clone, Debug)]
pub(super) struct Transaction {
    pub(super) writes: Vec<Write>,
    pub(super) commit_asked: Option<Instant>,
    pub(super) outcome: Outcome,
}

/// One record that a transaction sent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Write {
    pub(super) partition: Partition,
    /// A time before it was first sent.
    pub(super) sent: Instant,
    /// The offset in its acknowledgement.
    pub(super) offset: Option<i64>,
    /// The input record, if a pipeline wrote it.
    pub(super) copy_of: Option<Value>,
}

/// A record that a reader of committed records was given.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    pub(super) offset: i64,
    pub(super) value: Value,
    /// A time after it arrived.
    pub(super) at: Instant,
}

/// Consecutive polls of one reader in one partition.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    pub(super) partition: Partition,
    /// The reader's position before the first poll.
    pub(super) from: i64,
    /// The reader's position after the last poll.
    pub(super) to: i64,
    pub(super) seen: Vec<Seen>,
}

impl Reading {
    pub(super) fn new(partition: Partition, from: i64) -> Reading {
        Reading { partition, from, to: from, seen: Vec::new() }
    }
}

/// The progress of a pipeline in one partition, after the last fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Copied {
    pub(super) input: Partition,
    pub(super) output: Partition,
    /// The committed offset of the pipeline's group in `input`.
    pub(super) committed: i64,
}

/// Everything that happened.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    /// The transactions of each worker, in the order in which it ran them.
    pub(super) transactions: Vec<Vec<Transaction>>,
    /// The reads during the faults.
    pub(super) live: Vec<Reading>,
    /// The read of every partition after the last fault, once no transaction is open.
    pub(super) last: BTreeMap<Partition, Vec<Seen>>,
    pub(super) copied: Vec<Copied>,
}

impl History {
    /// The write that has this value, and its transaction.
    pub(super) fn write(&self, value: Value) -> Option<(&Transaction, &Write)> {
        let transaction = self.transactions.get(value.worker)?.get(value.transaction)?;
        Some((transaction, transaction.writes.get(value.write)?))
    }

    /// The records of the last read of `partition`, from offset `from` to before `to`.
    pub(super) fn last_between(&self, partition: Partition, from: i64, to: i64) -> &[Seen] {
        let all = self.last.get(&partition).map_or(&[][..], Vec::as_slice);
        let before = |end: i64| all.partition_point(|seen| seen.offset < end);
        all.get(before(from)..before(to)).unwrap_or_default()
    }

    /// Every record of every read, live or last.
    pub(super) fn all_seen(&self) -> impl Iterator<Item = (Partition, &Seen)> {
        let live = self.live.iter().map(|reading| (reading.partition, &reading.seen));
        let reads = live.chain(self.last.iter().map(|(partition, seen)| (*partition, seen)));
        reads.flat_map(|(partition, seen)| seen.iter().map(move |seen| (partition, seen)))
    }
}
