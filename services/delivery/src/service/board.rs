//! This node's view of each delivery. Runners write it; metrics, `weir health` and other nodes read it without waiting.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_private::troubles::Trouble;
use weir_protocol::clock::now_ms;

use super::topic::lag;
use crate::api::Obstacle;
use crate::halt::Halt;
use crate::job::{Definition, Tally};

#[derive(Default)]
pub(super) struct Board {
    /// The deliveries that have a runner, by their ids.
    pub(super) slots: Mutex<BTreeMap<Uuid, Arc<Slot>>>,
    /// The reason why this node cannot follow the state.
    pub(super) obstacle: Mutex<Option<Obstacle>>,
    /// The troubles that follow from the state. Only one node reports them.
    pub(super) shared_troubles: Mutex<Vec<Trouble>>,
}

impl Board {
    pub(super) fn set_obstacle(&self, halt: Option<Halt>) {
        let mut obstacle = self.obstacle.lock();
        let since_ms = obstacle.as_ref().map_or_else(now_ms, |obstacle| obstacle.since_ms);
        *obstacle = halt.map(|halt| Obstacle { halt, partitions: Vec::new(), since_ms });
    }

    pub(super) fn reports(&self) -> Vec<Report> {
        self.slots.lock().values().map(|slot| slot.report()).collect()
    }
}

/// One delivery. The view is locked before the tally.
pub(super) struct Slot {
    pub(super) view: Mutex<View>,
    pub(super) tally: Arc<Mutex<Tally>>,
}

pub(super) struct View {
    /// The definition in force. All jobs of earlier ones have ended.
    pub(super) definition: Definition,
    pub(super) partitions: Vec<i32>,
    /// The last stable offsets of those partitions, a few seconds ago.
    pub(super) ends: BTreeMap<i32, i64>,
    /// The offsets of a recreated topic, none of which is delivered.
    pub(super) recreated_lag: Option<u64>,
    /// A time at which a record existed that is still not delivered.
    pub(super) behind_since_ms: Option<i64>,
}

impl View {
    pub(super) fn idle(definition: Definition) -> Self {
        Self { definition, partitions: Vec::new(), ends: BTreeMap::new(), recreated_lag: None, behind_since_ms: None }
    }
}

impl Slot {
    /// The offsets from this node's positions to `ends`.
    pub(super) fn lag(&self, ends: &BTreeMap<i32, i64>) -> u64 {
        let tally = self.tally.lock();
        ends.iter().map(|(&partition, &end)| lag(tally.progress.position(partition).offset, end)).sum()
    }

    pub(super) fn fail(&self, halt: Halt) {
        self.tally.lock().fail(now_ms(), None, halt);
    }

    fn report(&self) -> Report {
        let View { definition, partitions, .. } = &*self.view.lock();
        Report {
            id: definition.id,
            topic: definition.topic.clone(),
            revision: definition.revision,
            partitions: partitions.clone(),
            obstacles: self.tally.lock().obstacles(),
        }
    }
}

/// A node's share of one delivery, as it tells other nodes.
#[derive(Serialize, Deserialize)]
pub(super) struct Report {
    pub(super) id: Uuid,
    pub(super) topic: String,
    pub(super) revision: u64,
    pub(super) partitions: Vec<i32>,
    pub(super) obstacles: Vec<Obstacle>,
}

impl Report {
    /// Whether the node runs this revision of the delivery, or a later one.
    pub(super) fn follows(&self, definition: &Definition) -> bool {
        self.id == definition.id && self.revision >= definition.revision
    }
}
