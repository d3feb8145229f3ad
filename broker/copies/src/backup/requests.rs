//! Backups that are asked for: by `weir backup create`, and by a broker that stops.
//!
//! The driver answers a request with a ticket, which is its clock's time. Any backup with a later cut fulfils the request, so
//! a repeated request makes no second backup, and requests at the same time share one.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout};
use weir_controller::decide::BackupsRequest;
use weir_protocol::clock::now_ms;

use super::steps::{Done, Step, Terms};
use super::{Backups, time};

/// The longest time for which the driver keeps a request waiting for its answer.
const ANSWER_PATIENCE: Duration = Duration::from_secs(5);

/// The longest time that a stop waits for its backup. Kubernetes and Docker Compose give a stop 30 s or more.
const STOP_PATIENCE: Duration = Duration::from_secs(20);

/// A stop gives up after so many failed attempts. A change of leaders fails one or two.
const MAX_FAILURES: usize = 3;

/// Delay before a stop's request is repeated.
const RETRY: Duration = Duration::from_millis(50);

/// Interval of a stop's check that the quorum still has a majority, and the time limit of its answer.
const QUORUM_INTERVAL: Duration = Duration::from_secs(1);
const QUORUM_PATIENCE: Duration = Duration::from_secs(3);

/// The reason for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Purpose {
    /// `weir backup create`. The backup is not thinned.
    Command,
    /// A broker stops.
    Stop,
    /// The cluster's only node stops, and has closed its listeners.
    LastStop,
}

/// The driver's answer to a request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Progress {
    Complete { cut_ms: i64 },
    Waiting { ticket: i64, failure: Option<String> },
}

/// The most tickets that wait. The oldest give way: their callers ask again.
const MAX_WANTED: usize = 64;

/// The requests that no backup has fulfilled yet, with their tickets.
#[derive(Debug, Default)]
pub(super) struct Wanted(Vec<(Purpose, i64)>);

impl Wanted {
    fn add(&mut self, purpose: Purpose, ticket: i64) {
        if !self.0.contains(&(purpose, ticket)) {
            self.0.push((purpose, ticket));
            self.0.drain(..self.0.len().saturating_sub(MAX_WANTED));
        }
    }

    /// Whether a backup with this cut fulfils a request of this purpose.
    pub(super) fn has_before(&self, purpose: Purpose, cut_ms: i64) -> bool {
        self.0.iter().any(|(known, ticket)| *known == purpose && *ticket < cut_ms)
    }

    /// Forgets the requests that a backup with this cut fulfils.
    pub(super) fn fulfil(&mut self, cut_ms: i64) {
        self.0.retain(|(_, ticket)| *ticket >= cut_ms);
    }
}

/// The end of the driver's last attempt: the time of its cut, or the cause of its failure.
pub(super) type Attempted = Option<Result<i64, String>>;

impl Backups {
    /// Asks the driver for a backup, and waits a moment for it.
    pub(super) async fn request(&self, purpose: Purpose, ticket: Option<i64>) -> Result<Progress, String> {
        let driver = self.node.image().driving_broker().ok_or("no broker is in service")?;
        match self.call(driver, Terms::default(), Step::Request { purpose, ticket }).await? {
            Done::Requested(progress) => Ok(progress),
            _ => Err("the driver answered another step".to_owned()),
        }
    }

    /// The driver's side. Answers when an attempt has failed or has fulfilled the request, and after a while in any case.
    pub(super) async fn on_request(&self, purpose: Purpose, ticket: Option<i64>) -> Progress {
        // A ticket of a former driver may be ahead of this broker's clock.
        let ticket = ticket.unwrap_or(i64::MAX).min(now_ms());
        let deadline = Instant::now() + ANSWER_PATIENCE;
        let mut attempts = self.attempted.subscribe();
        loop {
            let last = attempts.borrow_and_update().clone();
            match last {
                Some(Ok(cut_ms)) if cut_ms > ticket => return Progress::Complete { cut_ms },
                _ => self.wanted.lock().add(purpose, ticket),
            }
            self.wake.notify_one();
            if timeout(deadline.saturating_duration_since(Instant::now()), attempts.changed()).await.is_err() {
                return Progress::Waiting { ticket, failure: None };
            }
            if let Some(Err(reason)) = attempts.borrow().clone() {
                return Progress::Waiting { ticket, failure: Some(reason) };
            }
        }
    }

    /// Has a backup made before this broker stops, and logs the outcome. Blocks. `is_last` says that no write can follow.
    pub fn before_stop(self: &Arc<Self>, is_last: bool) {
        if self.node.image().bucket().backups().is_read_only {
            return;
        }
        let (sender, outcome) = mpsc::channel();
        let backups = self.clone();
        self.tiering.runtime().spawn(async move {
            let made = tokio::select! {
                made = backups.until_complete(if is_last { Purpose::LastStop } else { Purpose::Stop }) => made,
                () = backups.until_without_quorum() => Err("the controller does not answer".to_owned()),
            };
            let _ = sender.send(made);
        });
        match outcome
            .recv_timeout(STOP_PATIENCE)
            .unwrap_or_else(|_| Err(format!("it takes more than {STOP_PATIENCE:?}")))
        {
            Ok(cut_ms) => tracing::info!("the last backup before this stop is that of {}", time(cut_ms)),
            Err(reason) => {
                let newest = self.node.newest_backup().map_or_else(|| "none".to_owned(), time);
                tracing::warn!(
                    reason,
                    newest,
                    "no backup was made before this stop, so a restore lacks writes after the newest"
                );
            }
        }
    }

    async fn until_complete(&self, purpose: Purpose) -> Result<i64, String> {
        if self.tiering.store.is_failing() || self.tiering.store.is_superseded() {
            return Err("the bucket fails, or is another cluster's".to_owned());
        }
        let mut ticket = None;
        let mut failures = 0;
        loop {
            let failure = match self.request(purpose, ticket).await {
                Ok(Progress::Complete { cut_ms }) => return Ok(cut_ms),
                Ok(Progress::Waiting { ticket: given, failure }) => {
                    ticket = Some(given);
                    failure
                }
                Err(reason) => Some(reason),
            };
            if let Some(reason) = failure {
                failures += 1;
                if failures == MAX_FAILURES {
                    return Err(reason);
                }
                sleep(RETRY).await;
            }
        }
    }

    async fn until_without_quorum(&self) {
        while let Ok(Ok(_)) = timeout(QUORUM_PATIENCE, self.ask_controller(BackupsRequest::Look)).await {
            sleep(QUORUM_INTERVAL).await;
        }
    }
}
