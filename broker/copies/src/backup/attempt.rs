//! One attempt at a backup: the driver's calls to all brokers in service, up to the cut.

use std::sync::Arc;

use futures_util::future::{join_all, try_join_all};
use tokio::time::timeout;
use weir_broker::partition::PartitionKey;
use weir_controller::image::{MetadataImage, Topic};
use weir_protocol::clock::now_ms;
use weir_protocol::ids::BrokerId;

use super::coverage::Coverage;
use super::head::Saved;
use super::steps::{Answer, Done, Kind, Report, STEP_TIMEOUT, Step, Terms};
use super::{Backups, cut};

pub(super) const UNEXPECTED: &str = "a broker answered another step";

/// The brokers of one attempt.
pub(super) struct Attempt<'a> {
    pub(super) backups: &'a Backups,
    terms: Terms,
    brokers: Vec<BrokerId>,
}

/// A cut that holds.
pub(super) struct Cut {
    pub(super) at_ms: i64,
    pub(super) image: Arc<MetadataImage>,
    pub(super) reports: Vec<(BrokerId, Report)>,
    /// The partitions that need no copies.
    pub(super) empty: Vec<Saved>,
}

impl<'a> Attempt<'a> {
    pub(super) fn new(backups: &'a Backups, image: &MetadataImage) -> Self {
        let terms = Terms { attempt: fastrand::u64(..), all_topics: Coverage::of(&backups.node, image).all_topics };
        Self { backups, terms, brokers: image.brokers().filter(|it| !it.fenced).map(|it| it.id).collect() }
    }

    pub(super) fn kind(&self, image: &MetadataImage, topic: &Topic) -> Kind {
        Coverage { image, all_topics: self.terms.all_topics }.kind_at(&self.backups.node, &topic.name)
    }

    /// Has one broker take a step.
    pub(super) async fn call(&self, broker: BrokerId, step: Step) -> Answer {
        self.backups.call(broker, self.terms, step).await
    }

    /// Has every broker take a step. The first failure ends the wait, so that no broker holds markers back for it.
    pub(super) async fn all(&self, step: fn() -> Step) -> Result<Vec<Done>, String> {
        let calls: Vec<_> = self.brokers.iter().map(|broker| self.call(*broker, step())).collect();
        try_join_all(calls).await
    }

    /// Tells every broker the time of the cut, or the cause of the failure. A broker that misses this gives up by itself.
    pub(super) async fn end(&self, outcome: Result<i64, String>) {
        join_all(self.brokers.iter().map(|broker| self.call(*broker, Step::End(outcome.clone())))).await;
    }

    pub(super) async fn cut(&self) -> Result<Cut, String> {
        self.all(|| Step::Prepare).await?;
        let node = &self.backups.node;
        let (before, at_ms) = (node.image(), now_ms());
        self.all(|| Step::Hold).await?;
        self.all(|| Step::NoteOffsets).await?;
        self.all(|| Step::NoteLogs).await?;
        let mut reports = Vec::new();
        for (done, broker) in self.all(|| Step::Release).await?.into_iter().zip(&self.brokers) {
            let Done::Released(report) = done else { return Err(UNEXPECTED.to_owned()) };
            let applied = timeout(STEP_TIMEOUT, node.controller.until_applied(report.applied)).await;
            applied.ok().and_then(Result::ok).ok_or_else(|| format!("the metadata of broker {} lag", node.id()))?;
            reports.push((*broker, report));
        }
        let image = node.image();
        let empty = cut::check(&before, &image, &reports, |topic| self.kind(&image, topic))?;
        // A former leader may have reported a partition too.
        for (_, report) in &reports {
            let epoch = |key: PartitionKey| image.partition(key.0, key.1).map(|it| it.leader_epoch);
            if report.ends.iter().any(|end| epoch(end.key).is_some_and(|epoch| epoch != end.leader_epoch)) {
                return Err("a partition has changed its leader".to_owned());
            }
        }
        Ok(Cut { at_ms, image, reports, empty })
    }
}
