//! The keeper over a log in memory that loses answers, is cut, and is compacted while it is read; and the
//! state of the nodes of the seeded model.

use std::cell::RefCell;

use weir_protocol::ids::TopicId;
use weir_protocol::records::Record;

use super::*;
use crate::state::{State, Transaction};
use crate::tests::{Failure, World};

#[derive(Clone, Copy, Debug)]
enum Fault {
    LostRequest,
    LostAnswer,
    /// The request is lost, and another node sets the count to 10.
    Overtaken,
    /// The answer is lost, and another node sets the count to 10.
    Overwritten,
}

/// A log that is compacted at once, and read one record at a time.
#[derive(Default)]
struct Faulty {
    /// Each record with its leader epoch.
    records: RefCell<Vec<(i32, Record)>>,
    epoch: RefCell<i32>,
    fault: RefCell<Option<Fault>>,
    /// A key that another node writes just after the log's end was listed.
    late_key: RefCell<Option<&'static str>>,
}

impl Faulty {
    fn end(&self) -> i64 {
        self.records.borrow().len() as i64
    }

    fn push(&self, key: Option<Bytes>, value: Option<Bytes>) {
        let record = Record { offset: self.end(), timestamp: 0, key, value, headers: Vec::new() };
        self.records.borrow_mut().push((*self.epoch.borrow(), record));
    }

    fn set(&self, key: &'static str, value: u8) {
        self.push(Some(key.into()), Some(encode(&value)));
    }
}

impl Log for Faulty {
    async fn topic_id(&self) -> Result<Option<TopicId>, Halt> {
        Ok(Some(TopicId::nil()))
    }

    async fn offset(&self, spec: OffsetSpec) -> Result<i64, Halt> {
        let offset = if matches!(spec, OffsetSpec::Latest) { self.end() } else { 0 };
        self.late_key.take().into_iter().for_each(|key| self.set(key, 10));
        Ok(offset)
    }

    async fn read(&self, cursor: Cursor) -> Result<Option<Replayed>, Halt> {
        let records = self.records.borrow();
        let (before, rest) = records.split_at(cursor.offset as usize);
        if before.last().map(|(epoch, _)| *epoch) != cursor.epoch {
            return Ok(None);
        }
        let Some(((epoch, record), later)) = rest.split_first() else {
            return Ok(Some(Replayed { records: Vec::new(), next: cursor, end: self.end() }));
        };
        let next = Cursor { offset: record.offset + 1, epoch: Some(*epoch), ..cursor };
        let kept = later.iter().all(|(_, it)| it.key != record.key).then(|| record.clone());
        Ok(Some(Replayed { records: Vec::from_iter(kept), next, end: self.end() }))
    }

    async fn append(&self, end: Cursor, records: &[NewRecord]) -> Result<(), Halt> {
        let fault = self.fault.take();
        if end.offset == self.end() && !matches!(fault, Some(Fault::LostRequest | Fault::Overtaken)) {
            records.iter().for_each(|record| self.push(record.key.clone(), record.value.clone()));
        }
        if matches!(fault, Some(Fault::Overtaken | Fault::Overwritten)) {
            self.set("count", 10);
        }
        fault.map_or(Ok(()), |_| Err(away("no answer")))
    }
}

impl Log for World {
    async fn topic_id(&self) -> Result<Option<TopicId>, Halt> {
        Ok(Some(TopicId::nil()))
    }

    async fn offset(&self, spec: OffsetSpec) -> Result<i64, Halt> {
        Ok(if matches!(spec, OffsetSpec::Latest) { self.lock().log.len() as i64 } else { 0 })
    }

    async fn read(&self, cursor: Cursor) -> Result<Option<Replayed>, Halt> {
        let records = self.lock().log[cursor.offset as usize..].to_vec();
        let end = cursor.offset + records.len() as i64;
        Ok(Some(Replayed { records, next: Cursor { offset: end, ..cursor }, end }))
    }

    async fn append(&self, end: Cursor, records: &[NewRecord]) -> Result<(), Halt> {
        self.pause().await;
        let log = &mut self.lock().log;
        if end.offset == log.len() as i64 {
            for (offset, NewRecord { key, value, .. }) in (end.offset..).zip(records.iter().cloned()) {
                log.push(Record { offset, timestamp: 0, key, value, headers: Vec::new() });
            }
        }
        Ok(())
    }
}

/// A node's state over the log of `world`, and its keeper. The copy catches up only when the node makes a request.
pub(crate) fn follow_in_memory(world: Arc<World>) -> (State, impl Future<Output = ()>) {
    let replica = Arc::<Replica>::default();
    let (requests, mut queue) = mpsc::channel(MAX_QUEUED);
    let state = State { replica: replica.clone(), requests };
    let keep = async move {
        let receipt_key = format!("writer/{}", Uuid::new_v4());
        let mut keeper = Keeper { log: &*world, replica, receipt_key, cursor: None, read_at: Instant::now() };
        while let Some(Request { proposal, reply: caller }) = queue.recv().await {
            let failure = world.request().await;
            if failure == Some(Failure::LostRequest) {
                continue;
            }
            // The caller of a late request gets its error now.
            let caller = (failure != Some(Failure::LateRequest)).then_some(caller);
            let (reply, outcome) = oneshot::channel();
            let mut waiting = vec![Request { proposal, reply }];
            while !waiting.is_empty() {
                waiting = keeper.round(waiting).await;
            }
            if let (Some(caller), None) = (caller, failure) {
                let _ = caller.send(outcome.await.unwrap());
            }
        }
    };
    (state, keep)
}

fn keeper(log: &Faulty) -> Keeper<'_, Faulty> {
    Keeper { log, replica: Arc::default(), receipt_key: "writer/1".to_owned(), cursor: None, read_at: Instant::now() }
}

/// Adds one to the count as `State::update` would, and returns the count in the copy.
async fn increment(keeper: &mut Keeper<'_, Faulty>) -> Option<u8> {
    loop {
        let proposal = {
            let entries = keeper.replica.entries.read();
            let mut transaction = Transaction::new(&entries);
            transaction.put("count", &(transaction.get::<u8>("count").unwrap().unwrap_or(0) + 1));
            transaction.finish(true).unwrap()
        };
        let (reply, verdict) = oneshot::channel();
        let mut waiting = vec![Request { proposal, reply }];
        while !waiting.is_empty() {
            waiting = keeper.round(waiting).await;
        }
        if verdict.await == Ok(ProposalOutcome::Done) {
            return keeper.replica.entries.read().get("count").unwrap();
        }
    }
}

#[tokio::test]
async fn an_update_without_an_answer_is_made_exactly_once() {
    let cases = [(Fault::LostRequest, 2), (Fault::LostAnswer, 2), (Fault::Overtaken, 11), (Fault::Overwritten, 10)];
    for (fault, count) in cases {
        let log = Faulty::default();
        let keeper = &mut keeper(&log);
        increment(keeper).await;
        log.fault.replace(Some(fault));
        assert_eq!(increment(keeper).await, Some(count), "{fault:?}");
    }
}

#[tokio::test]
async fn a_log_that_was_cut_is_read_anew_however_far_it_has_grown_since() {
    for length in 1..=3 {
        let log = Faulty::default();
        let keeper = &mut keeper(&log);
        increment(keeper).await;
        log.records.take();
        log.epoch.replace(1);
        (0..length).for_each(|_| log.set("other", 0));
        assert_eq!(increment(keeper).await, Some(1), "{length} records");
    }
}

#[tokio::test]
async fn compaction_during_a_read_hides_no_key() {
    let log = Faulty { late_key: Some("count").into(), ..Faulty::default() };
    log.set("count", 1);
    let keeper = &mut keeper(&log);
    keeper.catch_up().await;
    assert_eq!(keeper.replica.entries.read().get("count"), Ok(Some(10)));
}
