//! Checks produced records against the schema registry, for the broker.
//!
//! | file | owns |
//! |---|---|
//! | `check` | the rules for one record; it waits for nothing |
//! | `known` | the registry as this node has it, and the catching up with it |
//! | `judge` | the verdict on a batch, on the threads of services |
//!
//! The screen for the broker's network threads is the same check, with only the schemas at hand and a bound on its work.
//!
//! `_schemas`, the audit log's topic and internal topics are never checked. Rule sets are not run. A producer needs no
//! ACL on the schemas. An idempotent producer that repeats a stored batch gets its first offset, even if the rules have
//! changed.

mod check;
mod judge;
mod known;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use weir_client::validator::{self, Case, Findings, NoVerdict, Rule};
use weir_protocol::records::Screen;

use crate::registry::Registry;
use crate::threads::{Threads, workers};
use check::Check;
use known::Known;

/// The validator of one node.
pub(crate) struct Validator {
    known: Arc<Known>,
    threads: Threads,
    /// Turns for batches that a producer waits for. The registry has its own, so slow batches delay no registration.
    awaited: Arc<Semaphore>,
    /// The one turn for batches that are only counted.
    background: Arc<Semaphore>,
}

impl Validator {
    /// Starts nothing before the first batch.
    pub(crate) fn new(registry: Arc<Registry>, threads: Threads) -> Self {
        let [awaited, background] = [workers() + 1, 1].map(|turns| Arc::new(Semaphore::new(turns)));
        Self { known: Arc::new(Known::new(registry)), threads, awaited, background }
    }
}

impl validator::Validator for Validator {
    fn screen<'a>(&'a self, topic: &'a str, rules: &'a [Rule]) -> Box<Screen<'a>> {
        let mut check = Check::quick(&*self.known, topic);
        Box::new(move |record| rules.iter().all(|rule| check.record(rule, record).is_ok()))
    }

    fn judge(&self, case: Case) -> BoxFuture<'static, Result<Findings, NoVerdict>> {
        let (known, runtime) = (self.known.clone(), self.threads.runtime());
        let turns = Arc::clone(if case.is_awaited { &self.awaited } else { &self.background });
        Box::pin(async move {
            let runtime = runtime.map_err(|error| NoVerdict(error.to_string()))?;
            // Dropping the set ends its task.
            let mut task = JoinSet::new();
            task.spawn_on(judge::judge(known, case, turns), &runtime);
            let verdict = task.join_next().await.and_then(Result::ok);
            verdict.ok_or_else(judge::failed)?
        })
    }
}
