//! The runtime with a coordinator that is none of the broker's: it knows neither topics nor kinds of records and
//! answers.

pub(crate) mod counters;
pub(crate) mod memory_log;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};
use weir_protocol::records::BatchBuilder;

use super::{CoordinatorRuntime, LoadError, LoadSummary, LogRecord, Reply};
use crate::clock::{Clock, Now};
use counters::{CounterRecord, Counters, PATIENCE_MS};
use memory_log::MemoryLog;

const PARTITION: PartitionIndex = PartitionIndex(0);
const EPOCH: LeaderEpoch = LeaderEpoch(3);
const NEXT_EPOCH: LeaderEpoch = LeaderEpoch(4);

#[derive(Clone, Default)]
struct TestClock(Arc<AtomicI64>);

impl Clock for TestClock {
    fn now(&self) -> Now {
        Now { monotonic_ms: self.0.load(Ordering::Relaxed), wall_ms: 0 }
    }
}

struct Bench {
    runtime: CoordinatorRuntime<Counters>,
    log: Arc<MemoryLog>,
    clock: TestClock,
}

impl Bench {
    /// A broker that has not loaded its partition yet.
    fn new() -> Self {
        let (log, clock) = (Arc::new(MemoryLog::default()), TestClock::default());
        let runtime = CoordinatorRuntime::new(Counters::default, log.clone(), clock.clone(), Duration::from_secs(60));
        Self { runtime, log, clock }
    }

    fn leading() -> Self {
        let bench = Self::new();
        bench.load(EPOCH).expect("loads");
        bench
    }

    fn load(&self, leader_epoch: LeaderEpoch) -> Result<LoadSummary, LoadError<Infallible>> {
        self.runtime.load(PARTITION, leader_epoch, self.log.batches().into_iter().map(Ok))
    }

    /// Counts, and answers once that is replicated.
    fn count(&self, counters: &[&str]) -> Reply<Result<(), ErrorCode>> {
        match self.runtime.run(PARTITION, |shard, _, effects| shard.count(counters, effects)) {
            Ok(turned) => self.runtime.release(turned.barrier, Ok(()), |_, code| Err(code)),
            Err(code) => Reply::Ready(Err(code)),
        }
    }

    fn wait_for(&self, counter: &'static str, total: i64) -> Reply<Result<i64, ErrorCode>> {
        self.runtime.park(
            PARTITION,
            |shard, now, ticket, effects| shard.wait_for(now, counter, total, ticket, effects),
            |answer| answer.and_then(|reached| reached.1),
        )
    }

    fn total(&self, counter: &str) -> Result<i64, ErrorCode> {
        self.runtime.read(PARTITION, |shard| shard.total(counter))
    }
}

fn ready<T>(reply: Reply<T>) -> T {
    match reply {
        Reply::Ready(answer) => answer,
        Reply::Later(_) => panic!("the answer waits"),
    }
}

#[test]
fn a_load_replays_all_records_that_can_be_read() {
    let bench = Bench::leading();
    assert_eq!(ready(bench.count(&["a", "b", "a"])), Ok(()));
    let mut foreign = BatchBuilder::new(Codec::None).base_offset(3);
    foreign.append(1, Some(&[0, 9]), None, &[]).expect("fits");
    foreign.append(1, None, Some(b"no key"), &[]).expect("fits");
    let chunks = bench.log.batches().into_iter().chain([foreign.build().expect("builds").freeze()]);
    let taken_over = Bench::new();
    let summary = taken_over.runtime.load(PARTITION, EPOCH, chunks.map(Ok::<_, Infallible>)).expect("loads");
    assert_eq!(summary, LoadSummary { records: 5, set_aside: 1, keys: 2, log_end: 5 });
    assert_eq!((taken_over.total("a"), taken_over.total("b")), (Ok(1), Ok(1)));
}

#[test]
fn requests_are_told_whether_to_wait_or_to_look_elsewhere() {
    let bench = Bench::new();
    assert_eq!(ready(bench.count(&["a"])), Err(ErrorCode::NotCoordinator));
    assert!(bench.runtime.begin_load(PARTITION, EPOCH));
    assert_eq!(ready(bench.wait_for("a", 1)), Err(ErrorCode::CoordinatorLoadInProgress));
    bench.load(EPOCH).expect("loads");
    assert_eq!(ready(bench.count(&["a"])), Ok(()));
    assert_eq!(ready(bench.wait_for("a", 1)), Ok(1));
}

#[test]
fn what_was_read_under_a_leadership_that_ended_meanwhile_is_dropped() {
    let bench = Bench::new();
    let ended = std::iter::from_fn(|| {
        bench.runtime.unload(PARTITION, NEXT_EPOCH);
        None::<Result<_, Infallible>>
    });
    let loaded = bench.runtime.load(PARTITION, EPOCH, ended);
    assert!(matches!(loaded, Err(LoadError::Superseded)), "{loaded:?}");
    assert_eq!(bench.total("a"), Err(ErrorCode::NotCoordinator));
}

#[tokio::test]
async fn a_refused_append_is_taken_back_and_other_requests_go_on() {
    let bench = Bench::leading();
    let (first, second) = (bench.wait_for("a", 1), bench.wait_for("b", 1));
    bench.log.refuse_after(0, ErrorCode::NotEnoughReplicas);
    assert_eq!(ready(bench.count(&["a"])), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(first.await, Err(ErrorCode::CoordinatorNotAvailable), "its answer depended on the record");
    assert_eq!(bench.total("a"), Ok(0));
    bench.log.refuse_after(1, ErrorCode::NotEnoughReplicas);
    assert_eq!(ready(bench.count(&["b"])), Ok(()));
    assert_eq!(second.await, Ok(1));
    assert_eq!(bench.log.requested_loads(), []);
}

#[test]
fn a_shard_takes_back_only_the_records_that_are_not_in_the_log() {
    let bench = Bench::leading();
    let size_bytes = |record: &CounterRecord| 110 + record.size_bound_bytes();
    bench.log.limit_batches(size_bytes(&CounterRecord::total("a", 1)));
    bench.log.refuse_after(1, ErrorCode::NotEnoughReplicas);
    assert_eq!(ready(bench.count(&["a", "b", "c"])), Err(ErrorCode::CoordinatorNotAvailable));
    assert_eq!((bench.total("a"), bench.total("b"), bench.total("c")), (Ok(1), Ok(0), Ok(0)));
    let refused = bench.runtime.read(PARTITION, |shard| shard.refused.clone());
    assert_eq!(refused, Ok(vec![CounterRecord::total("b", 1), CounterRecord::total("c", 1)]));
}

#[tokio::test]
async fn a_refusal_that_ends_the_leadership_ends_the_shard() {
    let bench = Bench::leading();
    let parked = bench.wait_for("b", 1);
    bench.log.refuse_after(0, ErrorCode::NotLeaderOrFollower);
    assert_eq!(ready(bench.count(&["a"])), Err(ErrorCode::NotCoordinator));
    assert_eq!(parked.await, Err(ErrorCode::NotCoordinator));
    assert_eq!(bench.log.requested_loads(), [EPOCH], "this broker may lead in another epoch");
    assert_eq!(bench.total("a"), Err(ErrorCode::CoordinatorLoadInProgress));
}

#[tokio::test]
async fn answers_leave_once_their_records_are_replicated() {
    for (outcome, counted, reached) in [
        (Ok(()), Ok(()), Ok(1)),
        (Err(ErrorCode::NotLeaderOrFollower), Err(ErrorCode::NotCoordinator), Err(ErrorCode::NotCoordinator)),
    ] {
        let bench = Bench::leading();
        let Reply::Later(mut parked) = bench.wait_for("a", 1) else { panic!("nothing was counted") };
        bench.log.hold();
        let Reply::Later(mut count) = bench.count(&["a"]) else { panic!("nothing is replicated") };
        let early = tokio::select! {
            biased;
            _ = &mut parked => "the parked request",
            _ = &mut count => "the operation",
            () = std::future::ready(()) => "none",
        };
        assert_eq!(early, "none");
        bench.log.finish(outcome);
        assert_eq!((count.await, parked.await), (counted, reached));
    }
}

#[tokio::test]
async fn parked_requests_are_refused_when_their_shard_is_unloaded() {
    let bench = Bench::leading();
    let parked = bench.wait_for("a", 1);
    bench.runtime.unload(PARTITION, NEXT_EPOCH);
    assert_eq!(parked.await, Err(ErrorCode::NotCoordinator));
    assert_eq!(bench.total("a"), Err(ErrorCode::NotCoordinator));
}

#[tokio::test]
async fn timers_run_when_they_are_due() {
    let bench = Bench::leading();
    let Reply::Later(mut parked) = bench.wait_for("a", 1) else { panic!("nothing was counted") };
    bench.clock.0.store(PATIENCE_MS - 1, Ordering::Relaxed);
    bench.runtime.run_due();
    assert!(tokio::time::timeout(Duration::ZERO, &mut parked).await.is_err());
    bench.clock.0.store(PATIENCE_MS, Ordering::Relaxed);
    bench.runtime.run_due();
    assert_eq!(parked.await, Err(ErrorCode::RequestTimedOut));
}

#[test]
fn timers_do_not_wait_for_a_shard_that_waits_for_its_disk() {
    let bench = Bench::leading();
    // The shard is locked while it is read.
    assert_eq!(bench.runtime.read(PARTITION, |_| bench.runtime.run_due()), Ok(()));
}
