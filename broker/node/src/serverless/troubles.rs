//! The troubles of scaling that `weir health` shows: brokers with replicas that are not started, brokers that wait for
//! a restart, and a set-up that can lose records. `weir cluster autoscale` has all other problems.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_broker::process::troubles::Troubles;
use weir_controller::autoscale::{Fleet, Instance};
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::BrokerId;
use weir_quorum::MetadataPublisher;

const SET_UP: &str = "serverless.provisioner";
const OUTDATED: &str = "serverless.outdated";
const MODE: &str = "serverless.mode";

/// The troubles of an active controller. Dropping it clears them, because the next controller raises its own.
pub(super) struct ScalingTroubles {
    troubles: Troubles,
    /// The brokers whose last start has failed.
    unstarted: BTreeSet<BrokerId>,
}

impl ScalingTroubles {
    pub(super) fn new(troubles: Troubles) -> Self {
        Self { troubles, unstarted: BTreeSet::new() }
    }

    /// Takes the provisioner's warning.
    pub(super) fn on_warning(&self, warning: Option<Trouble>) {
        match warning {
            Some(trouble) => self.troubles.raise(SET_UP, trouble),
            None => self.troubles.clear(SET_UP),
        }
    }

    /// Takes the provisioner's list. An outdated broker is a problem, so that a rolling restart waits for its turn too.
    pub(super) fn on_list(&self, instances: &[Instance]) {
        let outdated: Vec<_> = instances.iter().filter(|it| it.is_outdated).map(|it| it.broker.to_string()).collect();
        if outdated.is_empty() {
            return self.troubles.clear(OUTDATED);
        }
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!(
                "added brokers ({}) wait for a restart with the present program and settings, according to the active \
                 controller",
                outdated.join(", ")
            ),
            effect: "The cluster restarts one at a time, while every replica is in sync.".to_owned(),
            next: "wait, and stop no other node meanwhile".to_owned(),
        };
        self.troubles.raise_unlogged(OUTDATED, trouble);
    }

    /// Takes the failure to start a broker that has replicas. A provisioner's error is a cause, a semicolon and a remedy.
    pub(super) fn on_failed_start(&mut self, broker: BrokerId, error: &str) {
        let (cause, remedy) = error.split_once("; ").unwrap_or((error, "see `weir cluster autoscale`"));
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("added broker {broker} cannot be started: {cause}"),
            effect: "Partitions that have no other replica wait for it.".to_owned(),
            next: remedy.to_owned(),
        };
        self.troubles.raise(&key(broker), trouble);
        self.unstarted.insert(broker);
    }

    /// Clears the trouble of each broker that `is_over`.
    pub(super) fn clear(&mut self, is_over: impl Fn(BrokerId) -> bool) {
        for broker in self.unstarted.extract_if(.., |broker| is_over(*broker)) {
            self.troubles.clear(&key(broker));
        }
    }
}

impl Drop for ScalingTroubles {
    fn drop(&mut self) {
        self.on_warning(None);
        self.on_list(&[]);
        self.clear(|_| true);
    }
}

fn key(broker: BrokerId) -> String {
    format!("serverless.broker.{broker}")
}

/// Reminds a controller that runs without serverless mode of the added brokers, for as long as there are any.
pub(super) struct ModeReminder(pub(super) Troubles);

impl MetadataPublisher for ModeReminder {
    fn on_delta(&self, _: &MetadataDelta, image: &Arc<MetadataImage>) {
        if Fleet::of(image).0.is_empty() {
            return self.0.clear(MODE);
        }
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Note,
            what: "the cluster has brokers that it added by itself, and this node runs without --mode serverless"
                .to_owned(),
            effect: "This node does not start them, and they keep their records.".to_owned(),
            next: "start it with --mode serverless; to leave that mode, first let the cluster shrink with \
                   serverless.brokers.max=1"
                .to_owned(),
        };
        self.0.raise(MODE, trouble);
    }
}
