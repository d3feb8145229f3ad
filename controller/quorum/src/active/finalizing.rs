//! Finalizes the automatic features a day after every node supports them.
//!
//! Owns the schedule. `decide::pending_features` chooses the features, and an UpdateFeatures request checks them as it
//! checks an operator's. A round runs at the start of a term, after each change of the brokers or of the features, and
//! after a new ACL for a range of addresses. A broker that lacks a feature needs no timer, because it registers again
//! when it is upgraded. A controller does not register, so the survey is repeated while a controller holds a feature
//! back. The survey runs beside the loop, which waits for no other node.
//!
//! A level that an upgrade has brought rules out the way back, so it waits for `finalize_delay` from the round in which
//! every node supported it. The wait is in memory alone: it begins again under another active controller, and after any
//! obstacle. An operator's request does not wait.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use weir_controller::decide::{
    ControllerFeatures, ControllerResponse, FeatureUpdate, HELD_FEATURES, UpdateFeaturesRequest, check_brokers,
    follows_upgrade, pending_features,
};
use weir_controller::record::MetadataRecord;

use super::feature_survey::FeatureSurvey;
use super::{ActiveController, Submission};
use crate::raft::timing::until;

/// Pause between two surveys while a controller holds a feature back.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Schedule of the rounds.
#[derive(Default)]
pub(crate) struct Finalizing {
    /// `None` without peers.
    pub(super) survey: Option<FeatureSurvey>,
    due: Option<Instant>,
    /// The survey in progress. No round begins before it ends.
    asking: Option<JoinHandle<Vec<ControllerFeatures>>>,
    /// The obstacle that was last logged for each feature.
    obstacles: BTreeMap<Arc<str>, String>,
    /// The end of the wait of each feature that every node supports since an upgrade.
    waits: BTreeMap<Arc<str>, Instant>,
}

/// The next piece of work.
pub(crate) enum Step {
    /// Look for features that the brokers support.
    Look,
    /// Decide on them, with the answers of the other controllers.
    Decide(Vec<ControllerFeatures>),
}

impl Finalizing {
    pub(super) fn with_peers(survey: FeatureSurvey) -> Self {
        Self { survey: Some(survey), ..Self::default() }
    }

    pub(super) fn schedule_round(&mut self, due: Instant) {
        self.due = Some(self.due.map_or(due, |earlier| earlier.min(due)));
    }

    /// Schedules a round if `records` may have removed an obstacle.
    pub(super) fn on_committed(&mut self, now: Instant, records: &[MetadataRecord]) {
        let matters = |record: &MetadataRecord| match record {
            MetadataRecord::RegisterBroker(_)
            | MetadataRecord::UnregisterBroker(_)
            | MetadataRecord::FeatureLevel(_) => true,
            MetadataRecord::Config(config) => matches!(&*config.name, HELD_FEATURES | "replication.path"),
            MetadataRecord::AccessControlEntry(entry) => entry.acl.range().is_some(),
            _ => false,
        };
        if records.iter().any(matters) {
            self.schedule_round(now);
        } else if records.iter().any(|record| matches!(record, MetadataRecord::Partition(_))) {
            // A round counts the partitions, so a burst of new topics shares one.
            self.schedule_round(now + RETRY_INTERVAL);
        }
    }

    pub(super) fn on_inactive(&mut self) {
        self.due = None;
        self.obstacles.clear();
        self.waits.clear();
        if let Some(asking) = self.asking.take() {
            asking.abort();
        }
    }

    /// Waits for the next step; forever if none is scheduled. Dropping the future loses nothing.
    pub(super) async fn next_step(&mut self) -> Step {
        if let Some(asking) = &mut self.asking {
            // Without answers every other voter counts as silent.
            let answers = asking.await.unwrap_or_default();
            self.asking = None;
            return Step::Decide(answers);
        }
        until(self.due).await;
        self.due = None;
        Step::Look
    }

    /// Whether `feature` is within its wait. If so, a round follows at the end of it.
    fn defers(&mut self, now: Instant, feature: &str) -> bool {
        let end = self.waits.get(feature).copied().filter(|end| now < *end);
        end.inspect(|end| self.schedule_round(*end)).is_some()
    }

    /// Notes why a feature cannot be finalized. Returns whether the reason differs from the last one.
    fn note_obstacle(&mut self, feature: &Arc<str>, reason: &str) -> bool {
        self.waits.remove(feature);
        self.obstacles.insert(Arc::clone(feature), reason.to_owned()).is_none_or(|last| last != reason)
    }

    fn report_obstacle(&mut self, FeatureUpdate { name, level, .. }: &FeatureUpdate, reason: &str) {
        if self.note_obstacle(name, reason) {
            tracing::info!("{name} {level} is not finalized yet: {reason}");
        }
    }
}

/// Takes one step of a round.
pub(super) async fn finalize_features(active: &mut ActiveController, step: Step) {
    let image = active.publication.image();
    let mut updates = pending_features(&image, &active.context.defaults);
    updates.retain(|update| {
        check_brokers(&image, update).inspect_err(|reason| active.finalizing.report_obstacle(update, reason)).is_ok()
    });
    updates.retain(|update| !active.finalizing.defers(Instant::now(), &update.name));
    if updates.is_empty() {
        return;
    }
    let controllers = match (step, &active.finalizing.survey) {
        (Step::Look, Some(survey)) => {
            active.finalizing.asking = Some(tokio::spawn(survey.clone().run_quietly().boxed()));
            return;
        }
        (Step::Look, None) => Vec::new(),
        (Step::Decide(controllers), _) => controllers,
    };
    // One request each, so that no feature waits for another.
    for update in updates {
        if !finalize(active, update, controllers.clone()).await {
            active.finalizing.schedule_round(Instant::now() + RETRY_INTERVAL);
        }
    }
}

/// Finalizes the feature, or begins its wait. Returns false if neither is possible now.
async fn finalize(active: &mut ActiveController, update: FeatureUpdate, controllers: Vec<ControllerFeatures>) -> bool {
    let updates = vec![update.clone()];
    let begins_wait =
        follows_upgrade(&update, &active.context.defaults) && !active.finalizing.waits.contains_key(&update.name);
    let request = UpdateFeaturesRequest { updates, validate_only: begins_wait, controllers, is_automatic: true };
    let (answer, answered) = oneshot::channel();
    active.serve(VecDeque::from([Submission { request: request.into(), answer }])).await;
    let FeatureUpdate { name, level, .. } = &update;
    match answered.await {
        Ok(Ok(ControllerResponse::UpdateFeatures(Ok(())))) if begins_wait => {
            let delay = active.context.defaults.finalize_delay;
            let end = Instant::now() + delay;
            active.finalizing.obstacles.remove(name);
            active.finalizing.waits.insert(Arc::clone(name), end);
            active.finalizing.schedule_round(end);
            tracing::info!(
                "every node supports {name} {level}, which is finalized in {} hours, or at once by `kafka-features.sh upgrade \
                 --feature {name}={level}`; a downgrade is possible until then",
                delay.as_secs() / 3600
            );
            return true;
        }
        Ok(Ok(ControllerResponse::UpdateFeatures(Ok(())))) => {
            active.finalizing.obstacles.remove(name);
            tracing::info!("{name} {level} is finalized: every node supports it, and one that does not cannot start");
            return true;
        }
        Ok(Ok(ControllerResponse::UpdateFeatures(Err(refusal)))) => {
            active.finalizing.report_obstacle(&update, &refusal.message.unwrap_or_default());
        }
        // This node cannot commit now, which is logged where it is noticed.
        outcome => tracing::debug!(?outcome, "{name} {level} could not be finalized"),
    }
    false
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::{BrokerEpoch, BrokerId};

    use super::*;
    use weir_controller::record::{ClusterIdRecord, UnregisterBrokerRecord};

    #[test]
    fn a_round_follows_only_records_that_may_remove_an_obstacle() {
        let now = Instant::now();
        let mut finalizing = Finalizing::default();
        finalizing.on_committed(now, &[ClusterIdRecord { cluster_id: "a".into() }.into()]);
        assert_eq!(finalizing.due, None);
        let gone = UnregisterBrokerRecord { broker: BrokerId(1), broker_epoch: BrokerEpoch(1) };
        finalizing.on_committed(now, &[gone.into()]);
        finalizing.schedule_round(now + RETRY_INTERVAL);
        assert_eq!(finalizing.due, Some(now));
        finalizing.on_inactive();
        assert_eq!(finalizing.due, None);
    }

    #[test]
    fn a_wait_ends_with_a_round_and_begins_again_after_an_obstacle_or_another_term() {
        let now = Instant::now();
        let end = now + RETRY_INTERVAL;
        let waiting = || Finalizing { waits: BTreeMap::from([("a".into(), end)]), ..Finalizing::default() };
        let mut finalizing = waiting();
        assert!(finalizing.defers(now, "a") && !finalizing.defers(now, "b") && !finalizing.defers(end, "a"));
        assert_eq!(finalizing.due, Some(end));
        finalizing.note_obstacle(&"a".into(), "Broker 2");
        assert!(finalizing.waits.is_empty());
        let mut deposed = waiting();
        deposed.on_inactive();
        assert!(deposed.waits.is_empty());
    }

    #[test]
    fn an_obstacle_is_logged_once() {
        let mut finalizing = Finalizing::default();
        let is_news = ["Broker 2", "Broker 2", "Broker 3"].map(|reason| finalizing.note_obstacle(&"a".into(), reason));
        assert_eq!(is_news, [true, false, true]);
    }
}
