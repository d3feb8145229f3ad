//! This node's copy of the state, and its way to the topic. The registry has no leader: every node follows, and any writes.
//!
//! | file | owns |
//! |---|---|
//! | `log`, `kafka_log` | the calls to the topic |
//! | `follower` | the task that replays the log; the only code that changes the copy |
//! | `writer` | conditional appends, their retries, and their lines in the audit log |
//! | `fitness` | the topics that the registry writes to, and the problems that it reports |
//!
//! A caller catches up by drawing a ticket. The follower's next round serves all tickets that were drawn before it began.

mod fitness;
mod follower;
mod kafka_log;
pub(super) mod log;
mod writer;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Once};
use std::time::Duration;

use hyper::StatusCode;
use parking_lot::{
    MappedRecursiveRwLockReadGuard, RecursiveRwLock, RecursiveRwLockReadGuard, RecursiveRwLockWriteGuard,
};
use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout_at};

pub(super) use kafka_log::KafkaLog;

use self::log::{Failure, Log, Position, Topic};
use super::errors;
use super::state::State;
use crate::host::Host;
use crate::web::Refusal;

/// The times for which requests wait.
#[derive(Clone, Copy)]
pub(super) struct Patience {
    /// Time for the leader's answer, after which a read makes do with the loaded state.
    pub(super) short: Duration,
    /// Time for all that cannot do without the leader.
    pub(super) long: Duration,
}

impl Default for Patience {
    fn default() -> Self {
        Self { short: Duration::from_secs(2), long: Duration::from_secs(15) }
    }
}

/// The state, and the part of the log that it comes from.
#[derive(Default)]
struct Replica {
    state: State,
    topic: Option<Topic>,
    position: Position,
    /// Whether it has reached the log's end once. Until then, no request sees it.
    is_loaded: bool,
}

/// The outcome of the follower's rounds.
#[derive(Default)]
struct Progress {
    /// The last ticket of the last round that succeeded.
    served: u64,
    /// The last ticket of the last round and its failure, if it failed.
    failed: Option<(u64, Failure)>,
}

pub(super) struct Store {
    host: Arc<dyn Host>,
    log: Arc<dyn Log>,
    patience: Patience,
    replica: RecursiveRwLock<Replica>,
    /// Held while a replay waits for the readers of `replica`, so that new requests cannot starve it.
    turnstile: parking_lot::Mutex<()>,
    revision: AtomicU64,
    follower: Once,
    tickets: watch::Sender<u64>,
    progress: watch::Sender<Progress>,
    /// This node's writers take turns, since only one of them could win.
    turn: Mutex<writer::Streak>,
}

impl Store {
    pub(super) fn new(host: Arc<dyn Host>, log: Arc<dyn Log>, patience: Patience) -> Arc<Self> {
        Arc::new(Self {
            host,
            log,
            patience,
            replica: RecursiveRwLock::default(),
            turnstile: parking_lot::Mutex::default(),
            revision: AtomicU64::new(0),
            follower: Once::new(),
            tickets: watch::Sender::default(),
            progress: watch::Sender::default(),
            turn: Mutex::default(),
        })
    }

    pub(super) fn revision(&self) -> u64 {
        self.revision.load(Ordering::Acquire)
    }

    /// The end of the time for a request that begins now.
    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + self.patience.long
    }

    /// The state as far as this node has applied it. The guard is for quick work only.
    pub(super) fn state(&self) -> Result<MappedRecursiveRwLockReadGuard<'_, State>, Refusal> {
        drop(self.turnstile.lock());
        RecursiveRwLockReadGuard::try_map(self.replica.read(), |it| it.is_loaded.then_some(&it.state))
            .map_err(|_| loading())
    }

    fn replica_mut(&self) -> RecursiveRwLockWriteGuard<'_, Replica> {
        let _closed = self.turnstile.lock();
        self.replica.write()
    }

    /// Asks the same state, for a thread of the broker: it does not queue behind a replay that waits for other readers.
    pub(super) fn holds(&self, question: impl FnOnce(&State) -> bool) -> bool {
        let replica = self.replica.read();
        replica.is_loaded && question(&replica.state)
    }

    /// Applies all that any node has acknowledged before the call.
    pub(super) async fn catch_up(self: &Arc<Self>, deadline: Instant) -> Result<(), Refusal> {
        self.follower.call_once(|| follower::start(self.clone()));
        let mut ticket = 0;
        self.tickets.send_modify(|last| {
            *last += 1;
            ticket = *last;
        });
        let is_over = |progress: &Progress| {
            progress.served >= ticket || matches!(progress.failed, Some((last, Failure::Lasting(_))) if last >= ticket)
        };
        // The progress tells the outcome, also after a timeout.
        let _ = timeout_at(deadline, self.progress.subscribe().wait_for(is_over)).await;
        match &*self.progress.borrow() {
            Progress { served, .. } if *served >= ticket => Ok(()),
            Progress { failed: Some((_, Failure::Passing(why) | Failure::Lasting(why))), .. } => Err(why.clone()),
            Progress { failed: None, .. } => Err(loading()),
        }
    }

    /// Tries to catch up for a short time, and tells whether it has.
    pub(super) async fn refresh(self: &Arc<Self>) -> bool {
        self.catch_up(Instant::now() + self.patience.short).await.is_ok()
    }

    /// Catches up and asks. Without the leader the loaded state answers, but it refuses nothing that may exist by now.
    pub(super) async fn ask<T, F>(self: &Arc<Self>, question: impl Fn() -> F) -> Result<T, Refusal>
    where
        F: Future<Output = Result<T, Refusal>>,
    {
        let (deadline, is_current) = (self.deadline(), self.refresh().await);
        match question().await {
            Err(refusal) if !is_current || refusal.status() == StatusCode::INTERNAL_SERVER_ERROR => {}
            answer => return answer,
        }
        self.catch_up(deadline).await?;
        question().await
    }

    /// The same for a quick question.
    pub(super) async fn read<T>(
        self: &Arc<Self>,
        question: impl Fn(&State) -> Result<T, Refusal>,
    ) -> Result<T, Refusal> {
        self.ask(|| std::future::ready(self.state().and_then(|state| question(&state)))).await
    }
}

fn loading() -> Refusal {
    errors::timed_out("this node has not read _schemas to its end yet")
}
