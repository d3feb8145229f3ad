//! The task of a queue: it loads the state, and then runs the core's deadlines, its writes and its dead letters.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use weir_coordinator::clock::Clock;
use weir_coordinator::share::{Progress, SharePartition, State, StateRequest};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::settings::Start;
use super::table::Table;
use super::{Queue, dead_letters, store};
use crate::durability::tiering::Sought;
use crate::partition::{PartitionError, Reader};

/// Time that a load may take. The next fetch begins another.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Pause before a load fails that the next one would fail too. Clients ask again at once.
const FAILED_LOAD_PAUSE: Duration = Duration::from_secs(1);

/// The longest sleep. A queue that has been idle for one is closed. A jump of the wall clock and a reset of the group
/// are noticed after one.
const MAX_SLEEP_MS: i64 = 10_000;

/// Pause before a new leader looks again for the end of its committed records.
const END_RETRY: Duration = Duration::from_millis(10);

/// Runs until the queue is closed.
pub(super) async fn run(queue: Arc<Queue>, table: Arc<Table>) {
    let mut written = queue.written.subscribe();
    tokio::select! {
        Err(code) = serve(&queue) => queue.close(for_members(code)),
        _ = written.wait_for(|written| written.closed.is_some()) => {}
    }
    table.remove(&queue);
}

/// Members know nothing of owners. They ask again after the error for another leader.
fn for_members(code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::UnknownTopicOrPartition | ErrorCode::KafkaStorageError | ErrorCode::CorruptMessage => code,
        _ => ErrorCode::NotLeaderOrFollower,
    }
}

async fn serve(queue: &Queue) -> Result<Infallible, ErrorCode> {
    let owner = fastrand::i64(1..);
    queue.begin(timeout(LOAD_TIMEOUT, load(queue, owner)).await.map_err(|_| ErrorCode::RequestTimedOut)??);
    tokio::select! {
        ended = keep_stored(queue, owner) => ended,
        ended = dead_letters::keep_writing(queue) => ended,
    }
}

async fn load(queue: &Queue, owner: i64) -> Result<SharePartition, ErrorCode> {
    let (partition, leader_epoch) = (&queue.partition, queue.leader_epoch);
    let mut stored = match store::ask(queue, &StateRequest::Open { owner, leader_epoch }).await {
        Err(code @ ErrorCode::FencedLeaderEpoch) => {
            return Err(
                fail_load(queue, code, format!("it was opened in a later leader epoch than {leader_epoch}")).await
            );
        }
        stored => stored?,
    };
    if stored.progress.end == Offset::NONE {
        stored.progress = Progress::at(first_offset(queue).await.map_err(|error| error.code)?);
    }
    let valid_end = valid_end(queue, stored.progress.written_in).await.map_err(|error| error.code)?;
    let (group, name) = (&*queue.group, partition.topic_partition());
    if valid_end < stored.progress.end {
        let (was, now) = (stored.progress.end.get(), valid_end.get());
        tracing::warn!(group, partition = %name, was, now, "a share group was beyond the end of the log, and goes back");
    }
    match SharePartition::open(&stored, valid_end, leader_epoch, queue.settings().rules) {
        Ok(core) => Ok(core),
        Err(error) => Err(fail_load(queue, ErrorCode::CorruptMessage, error.to_string()).await),
    }
}

/// Reports a state that cannot be used. A leader that has been replaced is silent: it learns that during the pause, or it is
/// cut off, and no follower confirms it.
async fn fail_load(queue: &Queue, code: ErrorCode, cause: String) -> ErrorCode {
    let called = queue.partition.call_roll(queue.leader_epoch);
    sleep(FAILED_LOAD_PAUSE).await;
    let is_confirmed = |call| queue.partition.is_confirmed(queue.leader_epoch, call).unwrap_or(false);
    if called.is_ok_and(|call| call.is_none_or(is_confirmed)) {
        let (group, partition) = (&*queue.group, queue.partition.topic_partition());
        tracing::error!(group, %partition, "a share group's state cannot be used: {cause}; `weir group reset` resets it");
    }
    code
}

/// The offset at which a group begins.
async fn first_offset(queue: &Queue) -> Result<Offset, PartitionError> {
    let (partition, settings) = (&queue.partition, queue.settings());
    // The end comes first: a record that arrives during the search must not lie before it.
    let end = loop {
        match partition.readable_end(Reader::Consumer { isolation: settings.isolation, takes_followers: false }) {
            Err(error) if error.code == ErrorCode::OffsetNotAvailable => sleep(END_RETRY).await,
            end => break end?,
        }
    };
    let sought = match settings.start {
        Start::Earliest => return Ok(queue.whole_log().offsets()?.start),
        Start::Latest => return Ok(end),
        Start::Ago { duration_ms } => Sought::AtOrAfter(now_ms().saturating_sub(duration_ms).max(0)),
    };
    let found = queue.whole_log().find(sought, None).await?;
    Ok(found.map_or(end, |found| found.offset.min(end)))
}

/// The end of the records that this log has in common with that of the leader in `written_in`.
async fn valid_end(queue: &Queue, written_in: LeaderEpoch) -> Result<Offset, PartitionError> {
    let log = queue.whole_log();
    loop {
        match log.end_of_epoch(queue.leader_epoch, written_in, Instant::now()).await {
            Err(error) if error.code == ErrorCode::OffsetNotAvailable => sleep(END_RETRY).await,
            found => {
                let (_, end) = found?;
                return Ok(if end == Offset::NONE { log.offsets()?.end } else { end });
            }
        }
    }
}

async fn keep_stored(queue: &Queue, owner: i64) -> Result<Infallible, ErrorCode> {
    let (mut was_idle, mut known_start, mut last_write) = (false, Offset::NONE, None);
    loop {
        // A queue that began just as the leadership ended was told nothing.
        queue.partition.check_leadership(queue.leader_epoch).map_err(|error| error.code)?;
        follow_log_start(queue, &mut known_start).map_err(|error| error.code)?;
        let due = queue.with_core(|core, now| {
            core.on_timeout(now);
            (core.begin_write(now), core.is_idle())
        })?;
        let (write, is_idle) = due.unwrap_or_default();
        if is_idle && was_idle {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        was_idle = false;
        if let Some((sequence, changes)) = write {
            let progress = changes.progress;
            let request = StateRequest::Write { owner, sequence, changes };
            tokio::select! {
                biased;
                stored = store::ask(queue, &request) => stored?,
                ended = keep_time(queue) => return ended,
            };
            let changes = State { base: sequence, progress, pages: Vec::new() };
            last_write = Some(StateRequest::Write { owner, sequence, changes });
            queue.with_core(SharePartition::on_written)?;
            queue.written.send_modify(|written| written.last = Some(sequence));
            // With one replica nothing above has waited, and the other queues need their turn.
            tokio::task::yield_now().await;
            continue;
        }
        let was_quiet = sleep_until_due(queue).await;
        was_idle = was_quiet && is_idle;
        // A member may keep its session through a reset of its group, and would wait here for good. A repeated write stores
        // nothing, and fails if the queue is no longer the owner.
        if let Some(repetition) = last_write.as_ref().filter(|_| was_quiet && !is_idle) {
            tokio::select! {
                biased;
                checked = store::ask(queue, repetition) => drop(checked?),
                _ = sleep_until_due(queue) => {}
            }
        }
    }
}

/// Finishes deleted records. No fetch reads those that wait for their time, and they would block their keys until then.
fn follow_log_start(queue: &Queue, known: &mut Offset) -> Result<(), PartitionError> {
    let log_start = queue.whole_log().offsets()?.start;
    let has_moved = std::mem::replace(known, log_start) < log_start;
    if has_moved && queue.with_core(|core, _| core.progress().start < log_start)? == Some(true) {
        queue.skip_to(log_start)?;
    }
    Ok(())
}

/// Ends locks and delays during a write, which lasts for as long as the coordinator is away.
async fn keep_time(queue: &Queue) -> Result<Infallible, ErrorCode> {
    loop {
        sleep_until_due(queue).await;
        queue.with_core(SharePartition::on_timeout)?;
    }
}

/// Sleeps until the core's next deadline. Returns whether it has had the longest sleep, undisturbed.
async fn sleep_until_due(queue: &Queue) -> bool {
    let now_ms = queue.clock.now().monotonic_ms;
    let sleep_ms = queue.plan_sleep(now_ms + MAX_SLEEP_MS).saturating_sub(now_ms).max(0);
    timeout(Duration::from_millis(sleep_ms as u64), queue.work.notified()).await.is_err() && sleep_ms == MAX_SLEEP_MS
}
