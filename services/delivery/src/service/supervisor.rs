//! Keeps a runner for each definition, and tells the broker which records the deliveries still need.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval};
use uuid::Uuid;
use weir_client::Client;
use weir_client::host::Hold;
use weir_protocol::clock::now_ms;
use weir_protocol::ordered::Ordered;

use super::board::{Board, Slot, View};
use super::patterns::{self, Pattern};
use super::runner::Runner;
use super::{health, topic};
use crate::halt::Halt;
use crate::job::{DEFINITIONS, Definition, Fates, LostLetters, Misfits, NamedCounts, Node, Progress, Redrive};

/// Interval at which the holds and the troubles follow the stored progress.
const REVIEW_INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the node stops and all runners have ended.
pub(super) async fn run(node: Arc<Node>, board: Arc<Board>, mut is_stopping: watch::Receiver<bool>) {
    let client = topic::quick_client(node.host.own_client());
    let discovery = Box::pin(patterns::discover(node.clone(), board.clone(), client.clone()));
    let mut supervisor = Supervisor { node, board, client, orders: BTreeMap::new(), runners: JoinSet::new() };
    tokio::select! {
        () = supervisor.supervise() => {}
        () = discovery => {}
        _ = is_stopping.wait_for(|is_stopping| *is_stopping) => {}
    }
    supervisor.orders.clear();
    while supervisor.runners.join_next().await.is_some() {}
}

struct Supervisor {
    node: Arc<Node>,
    board: Arc<Board>,
    client: Client,
    /// Dropping a sender ends its runner.
    orders: BTreeMap<Uuid, watch::Sender<Definition>>,
    runners: JoinSet<()>,
}

impl Supervisor {
    async fn supervise(&mut self) {
        while let Err(halt) = self.node.state.catch_up().await {
            self.board.set_obstacle(Some(halt));
        }
        let (mut changes, mut reviews) = (self.node.state.changes(), interval(REVIEW_INTERVAL));
        reviews.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let stamp = self.node.state.stamp(DEFINITIONS);
            let definitions = Definition::all(&self.node.state);
            self.review(&definitions);
            while self.node.state.stamp(DEFINITIONS) == stamp {
                tokio::select! {
                    _ = changes.changed() => {}
                    _ = reviews.tick() => self.review(&definitions),
                }
            }
        }
    }

    /// A node that cannot read a definition runs none, and leaves the partitions to the others.
    fn review(&mut self, definitions: &Result<Vec<Definition>, Halt>) {
        let outcome = definitions.as_deref().map_err(Halt::clone).and_then(|all| self.publish(all));
        self.board.set_obstacle(outcome.err().or_else(|| self.node.state.obstacle()));
        let definitions = definitions.as_deref().unwrap_or_default();
        self.orders.retain(|id, _| definitions.iter().any(|definition| definition.id == *id));
        while self.runners.try_join_next().is_some() {}
        for definition in definitions {
            if !self.board.slots.lock().contains_key(&definition.id) {
                self.start(definition);
            } else if let Some(order) = self.orders.get(&definition.id).filter(|order| *order.borrow() != *definition) {
                order.send_replace(definition.clone());
            }
        }
    }

    fn start(&mut self, definition: &Definition) {
        let (id, board) = (definition.id, self.board.clone());
        let slot = Arc::new(Slot { view: Mutex::new(View::idle(definition.clone())), tally: Arc::default() });
        let (order, orders) = watch::channel(definition.clone());
        board.slots.lock().insert(id, slot.clone());
        self.orders.insert(id, order);
        let run = Runner::run(self.node.clone(), slot, self.client.clone(), orders);
        // After a panic the next review misses the slot, and starts another runner.
        self.runners.spawn(AssertUnwindSafe(run).catch_unwind().map(move |_| drop(board.slots.lock().remove(&id))));
    }

    fn publish(&self, definitions: &[Definition]) -> Result<(), Halt> {
        let (mut holds, mut troubles) = (Vec::new(), Vec::new());
        let patterns = Pattern::all(&self.node.state)?;
        for definition in definitions {
            let progress = Progress::load(&self.node.state, definition)?;
            let offsets = progress.positions.range(0..).map(|(&partition, position)| (partition, position.offset));
            let delivery = definition.name.clone();
            let topic = definition.topic_id;
            holds.push(Hold { delivery, dead_letter_topic: None, topic, offsets: offsets.into_map() });
            let fates = Fates::load(&self.node.state, definition)?;
            let redrive = Redrive::load(&self.node.state, definition)?;
            holds.extend(hold_on_letters(definition, &progress, &fates, &redrive));
            if topic::is_first_broker(&self.client, &*self.node.host) {
                troubles.extend(health::of_state(definition, &progress, now_ms()));
                troubles.extend(Misfits::load(&self.node.state, definition)?.trouble(&definition.name, now_ms()));
                let lost = LostLetters::load(&self.node.state, definition)?.unreported(&redrive);
                troubles.extend(health::of_lost_letters(definition, lost));
                if !fates.are_settled(&redrive, definition, progress.counts) {
                    troubles.extend(health::of_letters(definition, &progress, &fates, now_ms()));
                }
                let counts = NamedCounts::load(&self.node.state, definition)?;
                troubles.extend(health::of_matches(&patterns::without_shared_masks(definition, &patterns), &counts));
            }
        }
        for pattern in patterns.iter().filter(|_| topic::is_first_broker(&self.client, &*self.node.host)) {
            troubles.extend(patterns::troubles(&self.node, pattern, definitions, now_ms())?);
        }
        self.node.host.hold(holds);
        *self.board.shared_troubles.lock() = troubles;
        Ok(())
    }
}

/// Holds the dead letters that the running redrive or the next one reads.
fn hold_on_letters(definition: &Definition, progress: &Progress, fates: &Fates, redrive: &Redrive) -> Option<Hold> {
    let mut offsets = redrive.bookmark.clone();
    if !fates.unfinished(redrive).is_empty() {
        for (partition, range) in &redrive.ranges {
            offsets.entry(*partition).and_modify(|offset| *offset = range.start.min(*offset));
        }
    } else if fates.awaiting(redrive, definition, progress.counts) == 0 {
        return None;
    }
    let dead_letter_topic = Some(definition.dead_letters.clone());
    Some(Hold { delivery: definition.name.clone(), dead_letter_topic, topic: redrive.topic_id, offsets })
}
