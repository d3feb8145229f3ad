//! Runs one node's share of a delivery again and again, until it is told to end or meets a final halt.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;

use super::board::Slot;
use super::{identity, targets};
use crate::api::Obstacle;
use crate::halt::Halt;
use crate::job::{Definition, Job, Node};

/// The pause after a halt. It doubles up to [`MAX_PAUSE`].
const MIN_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(10);
/// Time after which a run with nothing to deliver has overcome the last halt.
const IDLE_PROOF: Duration = Duration::from_secs(5);
/// The same for a run that still collects records.
const BUSY_PROOF: Duration = Duration::from_secs(120);

pub(super) struct Attempts<'a> {
    pub(super) node: &'a Arc<Node>,
    pub(super) slot: &'a Slot,
    pub(super) definition: &'a Definition,
    pub(super) partitions: BTreeSet<i32>,
    pub(super) is_ending: watch::Receiver<bool>,
}

impl Attempts<'_> {
    pub(super) async fn run(mut self) {
        let mut repetitions = 0_u32;
        while !self.partitions.is_empty() && !*self.is_ending.borrow() {
            let outcome = tokio::select! {
                outcome = contain(identity::while_sole(self.node, self.attempt())) => outcome,
                () = self.watch_recovery() => continue,
            };
            let Err(halt) = outcome else { continue };
            if halt.is_final {
                return store_stop(self.node, self.definition, halt).await;
            }
            let is_repeated = !self.slot.tally.lock().obstacles().is_empty();
            repetitions = if is_repeated { repetitions.saturating_add(1) } else { 0 };
            let pause = Backoff::new(MIN_PAUSE, MAX_PAUSE).pause_after(repetitions);
            self.slot.fail(self.explain(halt));
            let _ = timeout(pause.mul_f64(0.5 + fastrand::f64() / 2.0), self.is_ending.changed()).await;
        }
    }

    async fn attempt(&self) -> Result<(), Halt> {
        let (node, tally, mut is_ending) = (self.node.clone(), self.slot.tally.clone(), self.is_ending.clone());
        let open = Job::open(node, self.definition.clone(), self.partitions.clone(), tally, is_ending.clone());
        let job = tokio::select! {
            job = open => Arc::new(job?),
            _ = is_ending.changed() => return Ok(()),
        };
        targets::run(&job).await
    }

    /// Takes the last halt back if the run lasts. An advance does so at once. Never resolves.
    async fn watch_recovery(&self) {
        let began = Instant::now();
        while began.elapsed() < BUSY_PROOF {
            sleep(IDLE_PROOF).await;
            if self.slot.lag(&self.slot.view.lock().ends) == 0 {
                break;
            }
        }
        self.slot.tally.lock().recover(None);
        std::future::pending().await
    }

    /// The connections of a deleted user just fail, and do not tell why.
    fn explain(&self, halt: Halt) -> Halt {
        let Definition { name, owner, .. } = self.definition;
        if self.node.host.act_for(owner).is_logged_in() {
            return halt;
        }
        let next = format!("take it over with `weir delivery alter {name}`");
        Halt::wait(format_args!("its owner {} was deleted", owner.name), next)
    }
}

pub(super) async fn contain(run: impl Future<Output = Result<(), Halt>>) -> Result<(), Halt> {
    let failed = |_| Err(Halt::wait("its task has failed", "report the panic in the node's log as a bug"));
    AssertUnwindSafe(run).catch_unwind().await.unwrap_or_else(failed)
}

/// Stops the delivery on all nodes, unless a user has changed it meanwhile.
pub(super) async fn store_stop(node: &Node, definition: &Definition, halt: Halt) {
    let stop = Some(Obstacle { halt: halt.clone(), partitions: Vec::new(), since_ms: now_ms() });
    if store_instead(node, definition, Definition { stop, ..definition.clone() }).await {
        tracing::error!(delivery = definition.name, "a delivery stops: {halt}");
    }
}

/// Replaces a definition, unless a user has changed it meanwhile. Returns whether it has.
pub(super) async fn store_instead(node: &Node, definition: &Definition, new: Definition) -> bool {
    let key = Definition::key_of(&definition.name);
    loop {
        let stored = node.state.update(|transaction| {
            // An earlier attempt may have stored it, and lost its answer.
            let applies = transaction.get::<Definition>(&key)?.is_some_and(|it| it == *definition || it == new);
            if applies {
                transaction.put(&key, &new);
            }
            Ok(applies)
        });
        match stored.await {
            // A node may see the purge of a table before it hears that the delivery was deleted.
            Ok(applies) => return applies,
            Err(_) => sleep(MAX_PAUSE).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_a_reason_to_try_again() {
        assert!(!contain(async { panic!("in a target") }).await.unwrap_err().is_final);
    }
}
