//! One node's share of one delivery, and all that a target needs to run it.
//!
//! | file | owns |
//! |---|---|
//! | `node`, `schemas` | the parts that all jobs of a node share; the registry as they see it |
//! | `definition` | a delivery as it is stored, with its sealed secrets |
//! | `progress` | its stored positions and totals |
//! | `table_totals` | the totals that a table has committed |
//! | `misfits` | the counts of values that have fitted no column |
//! | `redrive`, `fates` | the dead letters that are delivered again; their outcome, and the recent rejections |
//! | `marks`, `lost_letters` | the dead letters that were retried alone or discarded; those that a restore has lost |
//! | `named_counts`, `matches` | its stored counts with names; those of masks and filters |
//! | `erasure` | the keys whose rows leave its table, and the outcome |
//! | `key_forms` | the forms in which its target has got keys |
//! | `tally` | this node's positions, counts and halts |

mod definition;
mod erasure;
mod fates;
mod key_forms;
mod lost_letters;
mod marks;
mod matches;
mod misfits;
mod named_counts;
mod node;
mod progress;
mod redrive;
mod schemas;
mod table_totals;
mod tally;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tokio::sync::watch;
use uuid::Uuid;
use weir_client::Client;
use weir_client::host::Caller;
use weir_protocol::clock::now_ms;
use weir_protocol::ordered::Ordered;
use weir_table::rows::Fit;

pub(crate) use definition::{DEFINITIONS, Definition, MATCHED_MASKS_KEY};
pub(crate) use erasure::{Erasure, KeySet};
pub(crate) use fates::{Fate, Fates};
pub(crate) use key_forms::{GLUE_KEYS, KeyForms, KeyTag};
pub(crate) use lost_letters::LostLetters;
pub(crate) use marks::Marks;
use matches::PendingMatches;
pub(crate) use matches::{Event, matching, of_partitions};
pub(crate) use misfits::Misfits;
pub(crate) use named_counts::NamedCounts;
pub use node::Node;
pub(crate) use progress::Progress;
pub(crate) use redrive::{Offsets, Redrive, Selection, Stamp, Void};
pub use schemas::{Found, SchemaError, Schemas, Subjects, Tie};
pub(crate) use tally::Tally;

pub(crate) use crate::api::Counts;
use crate::halt::Halt;
use crate::memory::Share;
use crate::position::{Positions, partition_of, redrive_input};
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
    /// The keys of the positions that this run reads from: its partitions, or in a redrive the inputs of their letters.
    pub(crate) inputs: BTreeSet<i32>,
    /// The redrive that this run carries out instead of reading the topic. The run ends with it.
    pub(crate) redrive: Option<Arc<Redrive>>,
    is_redriven: watch::Sender<bool>,
    /// The input and the record's offset of each letter that an earlier run has announced, and that was not found.
    pub(crate) unwritten_letters: Mutex<BTreeSet<(i32, i64)>>,
    pub(crate) memory: Share,
    pub(crate) matches: PendingMatches,
    /// The UUID of the target, if that is a table. It is set before a record is read.
    pub(crate) table: OnceLock<Uuid>,
    /// Whether its rows are only shown to a query. It stores nothing then.
    pub(crate) is_preview: bool,
    /// Whether it previews a table whose ledger lacks `knows_glue`. The delivery's own run may not have stored yet that
    /// keys in AWS Glue's format stay bytes.
    pub(crate) previews_earlier_table: bool,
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
        let redrive = Redrive::load(&node.state, &definition)?;
        let unfinished = &Fates::load(&node.state, &definition)?.unfinished(&redrive) & &partitions;
        let letters = unfinished.into_iter().filter(|_| !redrive.is_stopped).map(redrive_input).into_set();
        let letters = tally.lock().take_over_redrive(&stored, letters, &redrive);
        let redrive = (!letters.is_empty()).then(|| Arc::new(redrive));
        let inputs = if redrive.is_some() { letters } else { partitions.clone() };
        let is_redriven = watch::Sender::new(false);
        let caller = node.host.act_for(&definition.owner);
        let client = Client::new(caller.client());
        let fills_files = matches!(settings.target, Target::Table(_) | Target::Files(_));
        let memory = node.memory.share(if fills_files { FILE_WEIGHT } else { 1 });
        // A redrive tries records that were counted before.
        let matches =
            PendingMatches::new(&definition.options, partitions.iter().copied().filter(|_| redrive.is_none()));
        Ok(Self {
            node,
            definition,
            settings,
            caller,
            client,
            partitions,
            inputs,
            redrive,
            is_redriven,
            unwritten_letters: Mutex::default(),
            memory,
            matches,
            table: OnceLock::new(),
            is_preview: false,
            previews_earlier_table: false,
            tally,
            is_ending,
        })
    }

    /// A run beside the delivery's own, which neither counts nor redrives.
    pub(crate) async fn preview(
        node: Arc<Node>,
        definition: Definition,
        partitions: BTreeSet<i32>,
        previews_earlier_table: bool,
    ) -> Result<Self, Halt> {
        let matches = PendingMatches::new(&definition.options, []);
        let job = Self::open(node, definition, partitions.clone(), Arc::default(), watch::channel(false).1).await?;
        Ok(Self { inputs: partitions, redrive: None, matches, is_preview: true, previews_earlier_table, ..job })
    }

    /// The furthest known position in each of the job's inputs.
    pub(crate) fn positions(&self) -> Positions {
        let tally = self.tally.lock();
        self.inputs.iter().map(|&input| (input, tally.progress.position(input))).into_map()
    }

    /// The difference between a position of this run and the offset of the record there.
    pub(crate) fn base(&self) -> i64 {
        self.redrive.as_ref().map_or(0, |redrive| redrive.base)
    }

    /// The stamp of the letters that this run writes.
    pub(crate) fn stamp(&self) -> Stamp {
        Stamp { round: self.definition.round, redrive: self.redrive.as_ref().map_or(0, |redrive| redrive.number) }
    }

    /// Notes that all records before `positions` are delivered. No position goes back.
    pub(crate) fn advance(&self, positions: &Positions, counts: Counts) {
        self.pass(positions, counts, false);
    }

    /// Returns the counts for a commit up to `positions`: `counts` with the new dead letters.
    pub(crate) fn with_letters(&self, positions: &Positions, counts: Counts) -> Counts {
        let dead_letters = if self.redrive.is_some() { 0 } else { self.tally.lock().letters_before(positions) };
        Counts { dead_letters, ..counts }
    }

    /// As [`Self::advance`], after a commit that has stored `counts` with its positions.
    pub(crate) fn advance_committed(&self, positions: &Positions, counts: Counts) {
        self.pass(positions, counts, true);
    }

    /// Reports the totals in a table's ledger.
    pub(crate) fn note_table_totals(&self, totals: Option<(i64, Counts)>) {
        if let Some((series, totals)) = totals {
            self.tally.lock().note_table_totals(series, totals);
        }
    }

    fn pass(&self, positions: &Positions, counts: Counts, is_committed: bool) {
        self.count_named(&self.matches.take_before(positions));
        let mut tally = self.tally.lock();
        let with_letters = tally.count_fates(now_ms(), positions, counts, self.redrive.as_deref());
        if is_committed {
            tally.count_committed(counts);
        }
        tally.advance(now_ms(), positions, if is_committed { Counts::default() } else { with_letters });
        if let Some(redrive) = &self.redrive
            && self.inputs.iter().all(|&input| tally.progress.position(input).offset >= redrive.end())
        {
            self.is_redriven.send_replace(true);
        }
    }

    /// Adds to the counts with names.
    pub(crate) fn count_named(&self, counts: &NamedCounts) {
        self.tally.lock().count_named(counts);
    }

    /// Notes the end of the record at `offset`. It is counted when the position of `input` passes it, and so only once.
    pub(crate) fn note_fate(&self, input: i32, offset: i64, fate: Fate) {
        self.tally.lock().note_fate(input, self.base() + offset, fate);
    }

    /// Notes how well the values of a commit have fitted their columns.
    pub(crate) fn count_misfits(&self, fits: BTreeMap<String, Fit>) {
        self.count_named(&matches::of_columns(&self.definition.options, &fits));
        let stored = Misfits::load(&self.node.state, &self.definition).unwrap_or_default();
        let mut tally = self.tally.lock();
        let news = Misfits::of(fits, |path| stored.has(path) || tally.progress.misfits.has(path), now_ms());
        tally.add_misfits(&news);
    }

    /// Shows that `input` waits within this run, or with `None` that it goes on. Each halt counts as a failed attempt.
    pub(crate) fn trouble(&self, input: i32, halt: Option<Halt>) {
        let partition = partition_of(input);
        match halt {
            Some(halt) => self.tally.lock().fail(now_ms(), Some(partition), halt),
            None => self.tally.lock().recover(Some(partition)),
        }
    }

    /// Resolves when the run should finish up. It is dropped a few seconds later, unless its redrive has ended it.
    pub(crate) async fn ending(&self) {
        let mut is_ending = self.is_ending.clone();
        let mut is_redriven = self.is_redriven.subscribe();
        // A sender that is gone means the same.
        tokio::select! {
            _ = is_ending.wait_for(|is_ending| *is_ending) => {}
            _ = is_redriven.wait_for(|is_redriven| *is_redriven) => {}
        }
    }

    pub(crate) fn is_ending(&self) -> bool {
        *self.is_ending.borrow() || *self.is_redriven.borrow()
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
