//! Instances that the metadata do not know, for provisioners that cannot look into a disk.
//!
//! Such an instance may have been added after the backup from which the controllers were restored, and hold the only
//! copy of a partition. It is left out of every list, so it is never removed. For as long as this node runs, that also
//! holds after the cluster has used its id again.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::{Instance, Roster};

/// The strangers in a provisioner's last list.
#[derive(Default)]
pub(super) struct Strangers {
    /// The added brokers; `None` before the first roster.
    added: Mutex<Option<BTreeSet<BrokerId>>>,
    handles: Mutex<BTreeMap<BrokerId, String>>,
}

impl Strangers {
    pub(super) fn follow(&self, roster: Roster) {
        *self.added.lock() = Some(roster.added);
    }

    /// Takes all instances that may have records, and returns those that are no strangers.
    pub(super) fn leave_out(&self, instances: Vec<Instance>) -> Vec<Instance> {
        let (added, mut handles) = (self.added.lock(), self.handles.lock());
        let is_stranger = |it: &Instance| {
            added.as_ref().is_some_and(|ids| !ids.contains(&it.broker)) || handles.get(&it.broker) == Some(&it.handle)
        };
        let (strangers, known): (Vec<_>, Vec<_>) = instances.into_iter().partition(is_stranger);
        *handles = strangers.into_iter().map(|it| (it.broker, it.handle)).into_map();
        known
    }

    pub(super) fn warning(&self) -> Option<Trouble> {
        kept_disks(self.handles.lock().keys().map(|id| format!("the instance of broker {id}")))
    }
}

/// The warning about disks that are kept, which are named in words; `None` without any.
pub(super) fn kept_disks(mut disks: impl Iterator<Item = String>) -> Option<Trouble> {
    let first = disks.next()?;
    let more = match disks.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Some(Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("{first}{more} may hold records that the metadata do not know"),
        effect: "The cluster does not delete them: after a restore of the controllers they may be the only copy."
            .to_owned(),
        next: "if the controllers were restored, save the partitions' folders; then delete what is named here"
            .to_owned(),
    })
}
