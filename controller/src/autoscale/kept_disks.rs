//! The disks that must not be released, although the metadata place no replica on them.
//!
//! Metadata that have gone back in time lack later topics and moves. So no disk is released while deletions are on hold, and
//! none whose broker has found logs that the metadata do not know. Such a broker stays [leaving](super::Stage::Leaving),
//! and serves again when the cluster grows.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::{Fleet, Reports, Stage};
use crate::image::MetadataImage;

/// The reasons to keep the disks of added brokers.
#[derive(Clone, Debug, Default)]
pub(super) struct KeptDisks {
    is_on_hold: bool,
    /// The stray logs in each broker's last report. A broker that stops reporting keeps its entry.
    strays: BTreeMap<BrokerId, u64>,
    /// Brokers in service that have not told of their stray logs yet.
    unheard: BTreeSet<BrokerId>,
}

impl KeptDisks {
    pub(super) fn renew(&mut self, image: &MetadataImage, fleet: &Fleet, reports: &Reports, wall_ms: i64) {
        self.is_on_hold = image.deletion_hold(wall_ms).is_some();
        let counted =
            |id: &BrokerId| reports.get(id).filter(|load| !load.is_counting_strays).map(|load| load.stray_logs);
        self.strays.extend(fleet.0.keys().filter_map(|id| Some((*id, counted(id)?))));
        self.strays.retain(|id, logs| *logs > 0 && fleet.stage(*id).is_some());
        self.unheard = fleet.0.keys().copied().filter(|id| image.is_active(*id) && counted(id).is_none()).into_set();
    }

    /// Whether the disk of an empty broker may be released.
    pub(super) fn may_release(&self, broker: BrokerId) -> bool {
        !self.is_on_hold && !self.strays.contains_key(&broker) && !self.unheard.contains(&broker)
    }

    /// The reason why each departing broker is kept, for the operator.
    pub(super) fn problems(&self, fleet: &Fleet) -> Vec<String> {
        let problem = |id: BrokerId| match self.strays.get(&id) {
            Some(_) => Some(format!(
                "broker {id} is kept: its disk has records that the metadata do not know. `weir health` names their folders"
            )),
            None => self.is_on_hold.then(|| {
                format!("broker {id} is kept while deletions are on hold. `weir health` shows why, and for how long")
            }),
        };
        fleet.in_stage(Stage::Leaving).chain(fleet.in_stage(Stage::Retired)).filter_map(problem).collect()
    }
}
