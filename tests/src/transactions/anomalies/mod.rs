//! Finds the anomalies in a history of transactions: a pure function. The names G0, G1a and G1c are Adya's.
//!
//! Kafka interleaves the writes of concurrent transactions by design, so a cycle of writes (G0) between two producers
//! is no fault. The order that Kafka does promise is checked instead: the writes of one producer keep their order in
//! every partition, within a transaction and from one transaction to the next.
//!
//! G1c, a cycle of transactions that read each other's writes, needs no graph here, because all clients share a clock.
//! A transaction polls before it asks for its commit. So every such cycle contains a read of a transaction that had
//! not yet asked for its own, and each of those reads is reported, in a cycle or not. A cycle that a write closes is
//! reported too: a record that was sent after a transaction was read must lie behind all records of that transaction.

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};
use std::time::Instant;

use super::history::{History, Outcome, Partition, Seen, Value};

/// Kinds of anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Misplaced,
    AbortedRead,
    Lost,
    Doubled,
    Torn,
    Reordered,
    CircularFlow,
    PollWentBack,
    PollSkipped,
    ReadsDisagree,
    OffsetsDisagree,
}

/// Each kind, and the rule that it breaks.
pub(super) const RULES: [(Kind, &str); 11] = [
    (Kind::Misplaced, "a record of a transaction is read where it was written"),
    (Kind::AbortedRead, "no record of an aborted transaction is read (G1a)"),
    (Kind::Lost, "every write of a committed transaction is there"),
    (Kind::Doubled, "no write of a transaction is there twice"),
    (Kind::Torn, "a transaction of unknown outcome is there as a whole or not at all"),
    (Kind::Reordered, "the transactions of one producer keep their order in every partition (G0)"),
    (Kind::CircularFlow, "a transaction that read another is never before it (G1c)"),
    (Kind::PollWentBack, "polls of committed records never go back"),
    (Kind::PollSkipped, "polls skip no committed record"),
    (Kind::ReadsDisagree, "what was read during the faults is there in the end"),
    (Kind::OffsetsDisagree, "a pipeline's output is its input up to its committed offsets"),
];

/// An anomaly, and its evidence.
pub(super) type Anomaly = (Kind, String);

/// All anomalies of `history`.
pub(super) fn find(history: &History) -> Vec<Anomaly> {
    let mut found = Vec::new();
    check_reads(history, &mut found);
    check_atomicity(history, &mut found);
    check_order(history, &mut found);
    check_polls(history, &mut found);
    check_copies(history, &mut found);
    found
}

fn place(partition: Partition, seen: &Seen) -> String {
    format!("{:?} at {}-{} offset {}", seen.value, partition.topic, partition.index, seen.offset)
}

/// Compares each record that was read with its write.
fn check_reads(history: &History, found: &mut Vec<Anomaly>) {
    for (partition, seen) in history.all_seen() {
        let Some((transaction, write)) = history.write(seen.value) else {
            found.push((Kind::Misplaced, format!("{} was never sent", place(partition, seen))));
            continue;
        };
        if write.partition != partition || write.offset.is_some_and(|offset| offset != seen.offset) {
            found.push((Kind::Misplaced, format!("{} is {write:?}", place(partition, seen))));
        }
        if transaction.outcome == Outcome::Aborted {
            found.push((Kind::AbortedRead, place(partition, seen)));
        } else if transaction.commit_asked.is_none_or(|asked| seen.at < asked) {
            found.push((Kind::CircularFlow, format!("{} was read before its commit", place(partition, seen))));
        }
    }
}

/// Counts the writes of each transaction in the last read.
fn check_atomicity(history: &History, found: &mut Vec<Anomaly>) {
    let mut present = HashSet::new();
    for (partition, records) in &history.last {
        let again = records.iter().filter(|seen| !present.insert(seen.value));
        found.extend(again.map(|seen| (Kind::Doubled, place(*partition, seen))));
    }
    for (worker, transactions) in history.transactions.iter().enumerate() {
        for (number, transaction) in transactions.iter().enumerate() {
            let values = (0..transaction.writes.len()).map(|write| Value { worker, transaction: number, write });
            let missing: Vec<Value> = values.filter(|value| !present.contains(value)).collect();
            let kind = match transaction.outcome {
                Outcome::Committed => Kind::Lost,
                Outcome::Unknown if missing.len() < transaction.writes.len() => Kind::Torn,
                Outcome::Unknown | Outcome::Aborted => continue,
            };
            let evidence =
                |value: &Value| (kind, format!("{value:?} is missing: {:?}", transaction.writes[value.write]));
            found.extend(missing.iter().map(evidence));
        }
    }
}

/// Compares the order of each partition with that of each producer, and with the times of reads.
fn check_order(history: &History, found: &mut Vec<Anomaly>) {
    let mut first_read: HashMap<(usize, usize), Instant> = HashMap::new();
    for (_, seen) in history.all_seen() {
        let first = first_read.entry((seen.value.worker, seen.value.transaction)).or_insert(seen.at);
        *first = seen.at.min(*first);
    }
    for (partition, records) in &history.last {
        let mut previous_of_worker = HashMap::new();
        let mut sent_last: Option<(Instant, Value)> = None;
        for seen in records {
            let Value { worker, transaction, .. } = seen.value;
            if let Some(previous) = previous_of_worker.insert(worker, seen.value).filter(|it| *it > seen.value) {
                found.push((Kind::Reordered, format!("{} is behind {previous:?}", place(*partition, seen))));
            }
            if let Some((_, later)) = sent_last.filter(|(sent, _)| *sent > first_read[&(worker, transaction)]) {
                let place = place(*partition, seen);
                found.push((Kind::CircularFlow, format!("{place} is behind {later:?}, sent after it was read")));
            }
            sent_last = sent_last.max(history.write(seen.value).map(|(_, write)| (write.sent, seen.value)));
        }
    }
}

/// Compares each live read with the last read of the same offsets.
fn check_polls(history: &History, found: &mut Vec<Anomaly>) {
    for reading in &history.live {
        let partition = reading.partition;
        let mut position = reading.from;
        for seen in &reading.seen {
            if seen.offset < position {
                found.push((Kind::PollWentBack, format!("{} from position {position}", place(partition, seen))));
            }
            position = seen.offset + 1;
            let in_the_end = history.last_between(partition, seen.offset, position).first().map(|last| last.value);
            if in_the_end != Some(seen.value) {
                found.push((Kind::ReadsDisagree, format!("{} is {in_the_end:?} in the end", place(partition, seen))));
            }
        }
        let polled: HashSet<i64> = reading.seen.iter().map(|seen| seen.offset).collect();
        let passed = history.last_between(partition, reading.from, reading.to).iter();
        let skipped = passed.filter(|last| !polled.contains(&last.offset));
        found.extend(skipped.map(|last| (Kind::PollSkipped, place(partition, last))));
    }
}

/// Compares each output partition of a pipeline with the part of its input that is committed as consumed.
fn check_copies(history: &History, found: &mut Vec<Anomaly>) {
    for copied in &history.copied {
        let consumed = history.last_between(copied.input, 0, copied.committed);
        let output = history.last_between(copied.output, 0, i64::MAX);
        let source = |seen: &Seen| history.write(seen.value).and_then(|(_, write)| write.copy_of);
        let differs = |index: &usize| output.get(*index).map(source) != consumed.get(*index).map(|it| Some(it.value));
        if let Some(index) = (0..consumed.len().max(output.len())).find(differs) {
            let input = consumed.get(index).map(|seen| place(copied.input, seen));
            let copy = output.get(index).map(|seen| (place(copied.output, seen), source(seen)));
            let counts = format!("{} consumed, {} written", consumed.len(), output.len());
            found.push((Kind::OffsetsDisagree, format!("{copied:?}: {counts}; the copy of {input:?} is {copy:?}")));
        }
    }
}
