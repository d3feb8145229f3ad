//! One node's share of one delivery, and all that a target needs to run it.
//!
//! | file | owns |
//! |---|---|
//! | `node`, `schemas` | the parts that all jobs of a node share; the registry as they see it |
//! | `definition` | a delivery as it is stored, with its sealed secrets |
//! | `progress` | its stored positions and totals |
//! | `tally` | this node's positions, counts and halts |

mod definition;
mod node;
mod progress;
mod schemas;
mod tally;

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;
use weir_client::Client;
use weir_client::host::Caller;
use weir_protocol::clock::now_ms;
use weir_protocol::ordered::Ordered;

pub(crate) use definition::{DEFINITIONS, Definition};
pub use node::Node;
pub(crate) use progress::Progress;
pub use schemas::{SchemaError, Schemas};
pub(crate) use tally::Tally;

pub(crate) use crate::api::Counts;
use crate::halt::Halt;
use crate::memory::Share;
use crate::position::Positions;
use crate::settings::{Settings, Target};
use crate::state::Transaction;

/// The memory of a job that fills files, in multiples of that of a job that makes calls.
const FILE_WEIGHT: usize = 4;

/// One run of a fixed definition over a fixed set of partitions.
pub(crate) struct Job {
    pub(crate) node: Arc<Node>,
    pub(crate) definition: Definition,
    pub(crate) settings: Settings,
    /// The owner.
    pub(crate) caller: Arc<dyn Caller>,
    /// A client with the owner's rights.
    pub(crate) client: Client,
    /// Never empty.
    pub(crate) partitions: BTreeSet<i32>,
    pub(crate) memory: Share,
    tally: Arc<Mutex<Tally>>,
    is_ending: watch::Receiver<bool>,
}

impl Job {
    /// Opens the secrets, and takes over the positions that the partitions' earlier nodes have stored.
    pub(crate) async fn open(
        node: Arc<Node>,
        definition: Definition,
        partitions: BTreeSet<i32>,
        tally: Arc<Mutex<Tally>>,
        is_ending: watch::Receiver<bool>,
    ) -> Result<Self, Halt> {
        let settings = definition.settings(&*node.host)?;
        node.state.catch_up().await?;
        let stored = Progress::load(&node.state, &definition)?;
        tally.lock().take_over(&stored, &partitions);
        let caller = node.host.act_for(&definition.owner);
        let client = Client::new(caller.client());
        let fills_files = matches!(settings.target, Target::Table(_) | Target::Files(_));
        let memory = node.memory.share(if fills_files { FILE_WEIGHT } else { 1 });
        Ok(Self { node, definition, settings, caller, client, partitions, memory, tally, is_ending })
    }

    /// The furthest known position in each of the job's partitions.
    pub(crate) fn positions(&self) -> Positions {
        let tally = self.tally.lock();
        self.partitions.iter().map(|&partition| (partition, tally.progress.position(partition))).into_map()
    }

    /// Notes that all records before `positions` are delivered. No position goes back.
    pub(crate) fn advance(&self, positions: &Positions, counts: Counts) {
        self.tally.lock().advance(now_ms(), positions, counts);
    }

    /// Adds to the totals.
    pub(crate) fn count(&self, counts: Counts) {
        self.advance(&Positions::new(), counts);
    }

    /// Shows that `partition` waits within this run, or with `None` that it goes on. Each halt counts as a failed attempt.
    pub(crate) fn trouble(&self, partition: i32, halt: Option<Halt>) {
        match halt {
            Some(halt) => self.tally.lock().fail(now_ms(), Some(partition), halt),
            None => self.tally.lock().recover(Some(partition)),
        }
    }

    /// Resolves when the run should finish up. It is dropped a few seconds later.
    pub(crate) async fn ending(&self) {
        // A sender that is gone means the same.
        let _ = self.is_ending.clone().wait_for(|is_ending| *is_ending).await;
    }

    pub(crate) fn is_ending(&self) -> bool {
        *self.is_ending.borrow()
    }

    /// Makes an update depend on the delivery's being still in this round.
    pub(crate) fn confirm(&self, transaction: &Transaction<'_>) -> Result<(), Halt> {
        if self.definition.is_current(transaction)? {
            return Ok(());
        }
        Err(Halt::wait("the delivery was deleted, or has got another start", "wait until this node has received it"))
    }

    /// See [`Node::step`].
    pub(crate) fn step(&self, name: &str) {
        self.node.step(name);
    }
}
