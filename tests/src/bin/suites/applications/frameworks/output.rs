//! The topic that a framework writes: followed while faults strike, and checked at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use std::{io, thread};

use weir_tests::load::AnyError;
use weir_tests::verdict::Verdict;
use weir_wait::try_until;

use super::reader::{GroupOffsets, OpenTransactions, Reader, Record, unread};
use super::sender::Sender;
use super::{INPUT, KEYS, PATIENCE, POLL};
use crate::applications::application::Application;

/// Numbers that are sent after a fault and must arrive before the next one.
const NUMBERS_PER_FAULT: u64 = 60;
/// How long a transaction of a frozen program must stay open. A commit that was under way has ended by then.
const STILL_OPEN_AFTER: Duration = Duration::from_millis(1_500);
/// How long a program runs before it is frozen again. With less, it could not keep its place in its group.
const THAWED_FOR: Duration = Duration::from_secs(3);

/// The topic, and the sender of the numbers that must arrive in it.
pub(super) struct Output {
    bootstrap: String,
    topic: &'static str,
    sender: Sender,
    committed: Reader,
    transactions: OpenTransactions,
    /// The numbers that the reader of committed records has seen, in their order.
    seen: Vec<u64>,
}

impl Output {
    pub(super) fn follow(bootstrap: &str, topic: &'static str, sender: Sender) -> Result<Output, AnyError> {
        let (committed, transactions) =
            (Reader::committed(bootstrap, topic)?, OpenTransactions::new(bootstrap, topic)?);
        Ok(Output { bootstrap: bootstrap.to_owned(), topic, sender, committed, transactions, seen: Vec::new() })
    }

    /// Waits until every number that is sent so far has arrived, and some more.
    pub(super) fn catch_up(&mut self, after: &str) -> Result<(), AnyError> {
        let (started, numbers) = (Instant::now(), self.sender.sent()? + NUMBERS_PER_FAULT);
        self.wait_for(numbers).map_err(|error| format!("after {after}: {error}"))?;
        println!("frameworks:   caught up {:.1?} after {after}", started.elapsed());
        Ok(())
    }

    fn wait_for(&mut self, numbers: u64) -> Result<(), AnyError> {
        let seen: BTreeSet<u64> = self.seen.iter().copied().collect();
        let mut missing: BTreeSet<u64> = (0..numbers).filter(|number| !seen.contains(number)).collect();
        let deadline = Instant::now() + PATIENCE;
        while let Some(first) = missing.first() {
            let sent = self.sender.sent()?;
            if Instant::now() > deadline {
                return Err(format!("{} numbers are missing, from {first} on; {sent} are sent", missing.len()).into());
            }
            if let Some(record) = self.committed.poll()? {
                missing.remove(&record.number);
                self.seen.push(record.number);
            }
        }
        Ok(())
    }

    /// Freezes the program at a moment when it has records of an open transaction in the topic.
    pub(super) fn freeze_in_transaction(&self, application: &mut Application) -> Result<(), AnyError> {
        let deadline = Instant::now() + PATIENCE;
        while Instant::now() < deadline {
            thread::sleep(POLL);
            if self.transactions.oldest()?.is_empty() {
                continue;
            }
            application.freeze()?;
            let open = self.transactions.oldest()?;
            thread::sleep(STILL_OPEN_AFTER);
            if !self.transactions.oldest()?.is_disjoint(&open) {
                return Ok(());
            }
            application.thaw()?;
            thread::sleep(THAWED_FOR);
        }
        Err("the framework was never found in a transaction".into())
    }

    /// Kills the program in the middle of a transaction, starts it again, and waits until the output has caught up.
    pub(super) fn kill_in_transaction(&mut self, application: &mut Application, name: &str) -> Result<(), AnyError> {
        self.freeze_in_transaction(application)?;
        application.restart(true)?;
        self.catch_up(&format!("the kill of {name} in a transaction"))
    }

    /// Stops the sender, and waits until every number has arrived and no transaction is open. Returns how many
    /// numbers were sent.
    pub(super) fn finish(&mut self) -> Result<u64, AnyError> {
        let sent = self.sender.finish()?;
        self.wait_for(sent)?;
        try_until(PATIENCE, || match self.transactions.oldest().map_err(io::Error::other)?.first() {
            Some((partition, offset)) => {
                Err(io::Error::other(format!("a transaction stays open in partition {partition} at offset {offset}")))
            }
            None => Ok(()),
        })?;
        Ok(sent)
    }

    /// The same as [`Self::check_each_number`] after kills, which must have left aborted records.
    pub(super) fn check_exactly_once(&mut self, verdict: &mut Verdict) -> Result<Vec<Record>, AnyError> {
        let records = self.check_each_number(verdict)?;
        let aborted = Reader::uncommitted(&self.bootstrap, self.topic)?.read_all()?.len().saturating_sub(records.len());
        println!("frameworks:   {aborted} aborted records");
        verdict.holds("the kills left records to abort", aborted > 0, || "no record was aborted".to_owned());
        Ok(records)
    }

    /// Finishes, checks that the topic has each number once, and returns its committed records.
    pub(super) fn check_each_number(&mut self, verdict: &mut Verdict) -> Result<Vec<Record>, AnyError> {
        let sent = self.finish()?;
        let records = Reader::committed(&self.bootstrap, self.topic)?.read_all()?;
        println!("frameworks:   {sent} numbers, {} committed records", records.len());
        let numbers = records.iter().map(|record| record.number);
        verdict.check("every number is committed exactly once", &not_once(numbers, sent));
        verdict.check("a reader that follows the topic sees it once", &not_once(self.seen.iter().copied(), sent));
        verdict.check("the numbers of a key keep their order", &out_of_order(&records));
        Ok(records)
    }
}

/// Checks the counts of a framework that counts the numbers of each key in its state.
pub(crate) fn check_counts(records: &[Record], verdict: &mut Verdict) {
    let wrong = records.iter().filter(|record| record.count != Some(record.number / KEYS + 1));
    verdict.check("the state counts every number once", &wrong.map(|record| format!("{record:?}")).collect::<Vec<_>>());
}

/// Checks that a framework's group has committed offsets behind the last record of the input.
pub(super) fn check_offsets(bootstrap: &str, group: &str, verdict: &mut Verdict) -> Result<(), AnyError> {
    let input = Reader::committed(bootstrap, INPUT)?.read_all()?;
    let offsets =
        GroupOffsets::new(bootstrap, group, INPUT)?.wait_until(|offsets| unread(&input, offsets).is_empty())?;
    let left = unread(&input, &offsets).len();
    verdict.holds("the group has no lag at the end", left == 0, || format!("{left} records lie behind {offsets:?}"));
    Ok(())
}

/// The numbers that do not occur once if they are below `sent`, or that occur although they are not.
pub(crate) fn not_once(numbers: impl Iterator<Item = u64>, sent: u64) -> Vec<String> {
    let mut times: BTreeMap<u64, u32> = (0..sent).map(|number| (number, 0)).collect();
    for number in numbers {
        *times.entry(number).or_default() += 1;
    }
    times.retain(|number, times| *times != u32::from(*number < sent));
    times.iter().map(|(number, times)| format!("{number} of {sent} occurs {times} times")).collect()
}

fn out_of_order(records: &[Record]) -> Vec<String> {
    let mut last = BTreeMap::new();
    let follows_greater = |record: &Record| {
        let before = last.insert((record.partition, record.number % KEYS), record.number)?;
        (before > record.number).then(|| format!("{record:?} follows {before}"))
    };
    records.iter().filter_map(follows_greater).collect()
}
