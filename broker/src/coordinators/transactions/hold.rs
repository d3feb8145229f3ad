//! Holds back the markers of this broker's coordinator for a moment, so that a backup finds each transaction with all its
//! markers or with none.
//!
//! A hold stops the finisher from taking decisions, and waits for those that it has taken. That leaves the decisions that
//! a shard finds when it is loaded: an earlier coordinator may have written some of their markers. So a hold first checks
//! that every shard is loaded, then lets the finisher take what is queued, and fails if a shard ends meanwhile.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout_at};
use weir_coordinator::TRANSACTION_STATE;
use weir_protocol::ids::{LeaderEpoch, PartitionIndex};

use super::Transactions;

/// The longest time for which markers are held back.
const MAX_HOLD: Duration = Duration::from_secs(1);

/// Time that transactions get to end before a hold. One that takes longer is stuck, and would stall all others.
const SETTLE_PATIENCE: Duration = Duration::from_secs(2);

/// The way from holds to the finisher.
pub struct Holds {
    requests: mpsc::Sender<Request>,
    queue: Mutex<Option<mpsc::Receiver<Request>>>,
    /// Number of decisions whose shard ended before they were finished.
    abandoned: AtomicU64,
}

impl Default for Holds {
    fn default() -> Self {
        let (requests, queue) = mpsc::channel(1);
        Self { requests, queue: Mutex::new(Some(queue)), abandoned: AtomicU64::new(0) }
    }
}

impl Holds {
    /// The requests, for the one finisher.
    pub(super) fn take_queue(&self) -> Option<mpsc::Receiver<Request>> {
        self.queue.lock().take()
    }

    pub(super) fn note_abandoned(&self) {
        self.abandoned.fetch_add(1, Ordering::AcqRel);
    }
}

/// Asks the finisher for its unfinished decisions.
pub(super) struct Request {
    answer: oneshot::Sender<Vec<watch::Sender<()>>>,
    /// It takes no further decision until the sender is dropped, or until that time.
    pause: Option<(oneshot::Receiver<()>, Instant)>,
}

/// The decisions that are being finished, in groups between two requests. Each task has a receiver of its group.
#[derive(Default)]
pub(super) struct Unfinished {
    present: watch::Sender<()>,
    earlier: Vec<watch::Sender<()>>,
}

impl Unfinished {
    /// The ticket that a task keeps until it ends.
    pub(super) fn ticket(&self) -> watch::Receiver<()> {
        self.present.subscribe()
    }

    /// Answers a request, and returns when its pause is over.
    pub(super) async fn serve(&mut self, request: Request) {
        self.earlier.push(std::mem::take(&mut self.present));
        self.earlier.retain(|group| !group.is_closed());
        // The hold may have been given up.
        let _ = request.answer.send(self.earlier.clone());
        if let Some((released, until)) = request.pause {
            let _ = timeout_at(until, released).await;
        }
    }
}

/// Markers are held back until this is dropped, or for `MAX_HOLD`.
pub struct Hold {
    /// The partitions of `__transaction_state` whose transactions it covers.
    pub shards: Vec<(PartitionIndex, LeaderEpoch)>,
    until: Instant,
    _release: oneshot::Sender<()>,
}

impl Hold {
    /// Ends the hold, and returns whether it has lasted until now.
    pub fn release(self) -> bool {
        Instant::now() < self.until
    }
}

impl Transactions {
    /// Waits for the transactions that are ending now, and holds nothing back.
    pub async fn settle(&self) -> Result<(), String> {
        if self.led_shards().is_empty() {
            return Ok(());
        }
        self.until_finished(None, Instant::now() + SETTLE_PATIENCE).await
    }

    /// Holds back markers. Returns once no transaction of this coordinator has only some of them.
    pub async fn hold_markers(self: &Arc<Self>) -> Result<Hold, String> {
        let (until, (release, released)) = (Instant::now() + MAX_HOLD, oneshot::channel());
        let hold = Hold { shards: self.led_shards(), until, _release: release };
        if hold.shards.is_empty() {
            return Ok(hold);
        }
        let abandoned = self.holds.abandoned.load(Ordering::Acquire);
        let (node, shards) = (self.clone(), hold.shards.clone());
        // The lock of a shard may wait for its disk.
        let are_loaded =
            move || shards.iter().all(|(index, epoch)| node.coordinator.runtime().is_loaded(*index, *epoch));
        if matches!(timeout_at(until, tokio::task::spawn_blocking(are_loaded)).await, Ok(Ok(true))) {
            self.until_finished(Some((released, until)), until).await?;
            if self.holds.abandoned.load(Ordering::Acquire) == abandoned {
                return Ok(hold);
            }
        }
        Err("a coordinator of transactions is loading".to_owned())
    }

    fn led_shards(&self) -> Vec<(PartitionIndex, LeaderEpoch)> {
        let image = self.image();
        let partitions = image.topic_by_name(TRANSACTION_STATE.name).into_iter().flat_map(|topic| topic.partitions());
        partitions.filter(|(_, it)| it.leader == self.id).map(|(index, it)| (index, it.leader_epoch)).collect()
    }

    async fn until_finished(
        &self,
        pause: Option<(oneshot::Receiver<()>, Instant)>,
        until: Instant,
    ) -> Result<(), String> {
        let finished = async {
            let (answer, answered) = oneshot::channel();
            self.holds.requests.send(Request { answer, pause }).await.ok()?;
            for group in answered.await.ok()? {
                group.closed().await;
            }
            Some(())
        };
        let finished = timeout_at(until, finished).await.ok().flatten();
        finished
            .ok_or_else(|| "a transaction does not get all its markers; `weir transaction list` shows it".to_owned())
    }
}
