//! Tracks which brokers are out of service, and finds the reasons to pause.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::ids::{BrokerEpoch, BrokerId, Offset, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::Policy;
use crate::autoscale::{Now, Replicas, Reports, span};
use crate::balance::PlannedMove;
use crate::image::{BrokerRegistration, MetadataImage, PartitionRegistration};

/// Time after the end of a move within which the reports of the old replica's broker may not show the freed space.
const REPORT_LAG_MS: i64 = 10_000;

/// The brokers, as this controller has seen them.
#[derive(Debug, Default)]
pub(super) struct Watch {
    /// The offset of the metadata that `replicas` describes.
    applied: Option<Offset>,
    pub(super) replicas: Replicas,
    /// The brokers that an operator has emptied, and that still have no replicas.
    pub(super) emptied: BTreeSet<BrokerId>,
    /// The brokers that have replicas and are out of service.
    down: BTreeMap<BrokerId, Absence>,
    serving: Vec<(BrokerId, BrokerEpoch)>,
    /// The replicas that the balancer is removing or has just removed, each with the last time at which its move was seen.
    pub(super) leaving: BTreeMap<(BrokerId, TopicPartition), i64>,
}

#[derive(Clone, Copy, Debug)]
struct Absence {
    since_ms: i64,
    /// The registration with which the broker went down. A later one shows that it is starting, so its time begins again. That
    /// happens only once, or a broker that crashes at each start would never be lost.
    epoch: Option<BrokerEpoch>,
}

impl Watch {
    /// Reads the metadata. Returns whether a broker has started or stopped.
    pub(super) fn renew(&mut self, now_ms: i64, image: &MetadataImage) -> bool {
        let applied = image.applied().map(|applied| applied.offset);
        if applied.is_none() || applied != self.applied {
            self.applied = applied;
            self.replicas = Replicas::of(image);
            self.emptied = image.emptied_brokers();
            self.emptied.retain(|id| !self.replicas.by_broker.contains_key(id));
        }
        self.leaving.retain(|(_, name), seen_ms| {
            if self.replicas.moving.contains(name) {
                *seen_ms = now_ms;
            }
            now_ms - *seen_ms <= REPORT_LAG_MS
        });
        let absence = |id: &BrokerId| {
            let epoch = image.broker(*id).map(|it| it.epoch);
            let absence = self.down.get(id).copied().unwrap_or(Absence { since_ms: now_ms, epoch });
            let is_starting = absence.epoch.is_some() && epoch > absence.epoch;
            (*id, if is_starting { Absence { since_ms: now_ms, epoch: None } } else { absence })
        };
        self.down = self.replicas.by_broker.keys().filter(|id| !image.is_active(**id)).map(absence).into_map();
        let serving = image.brokers().filter(|it| it.is_active()).map(|it| (it.id, it.epoch)).collect();
        std::mem::replace(&mut self.serving, serving) != self.serving
    }

    /// Notes the replicas that these moves remove.
    pub(super) fn on_moves(&mut self, now_ms: i64, moves: &[PlannedMove]) {
        for it in moves {
            let removed = it.from.iter().filter(|id| !it.to.contains(id));
            self.leaving.extend(removed.map(|id| ((*id, it.partition.clone()), now_ms)));
        }
    }

    /// The brokers that have replicas and are out of service. Unless the balancer pauses, all of them are lost.
    pub(super) fn down(&self) -> BTreeSet<BrokerId> {
        self.down.keys().copied().into_set()
    }

    /// The time for which a broker has been out of service.
    pub(super) fn down_ms(&self, now_ms: i64, broker: BrokerId) -> i64 {
        self.down.get(&broker).map_or(0, |absence| now_ms - absence.since_ms)
    }

    /// The reason why no move may start, if there is one.
    pub(super) fn pause(&self, now: Now, policy: &Policy, image: &MetadataImage, reports: &Reports) -> Option<String> {
        if !policy.is_on {
            return Some("it is switched off, and only watches its last moves".to_owned());
        }
        // A move deletes the old replica, which may have records that these metadata do not know.
        if image.deletion_hold(now.wall_ms).is_some_and(|hold| hold.cause.leaves_disks_ahead()) {
            return Some(
                "deletions are on hold after a recovery; `weir cluster resume-deletions` ends that".to_owned(),
            );
        }
        self.outage()
            .or_else(|| self.upgrade(reports))
            .or_else(|| mixed_features(image))
            .or_else(|| self.absence(now.monotonic_ms, policy))
            .or_else(|| self.command(image))
    }

    /// Several brokers that are a third of the cluster, such as a zone, usually return. Their replicas would overload the rest.
    fn outage(&self) -> Option<String> {
        let down = self.down.len();
        let all = down + self.serving.len();
        (down > 1 && down * 3 >= all).then(|| {
            format!("{down} of {all} brokers are down; `weir cluster drain` empties a broker that will not return")
        })
    }

    fn upgrade(&self, reports: &Reports) -> Option<String> {
        if let Some((id, _)) = self.serving.iter().find(|(id, _)| !reports.contains_key(id)) {
            return Some(format!(
                "broker {id} has not reported its load; if that lasts, it has another balancer.enable or a stalled disk"
            ));
        }
        let releases = self.serving.iter().filter_map(|(id, _)| Some(&*reports.get(id)?.release)).into_set();
        (releases.len() > 1)
            .then(|| format!("an upgrade is under way: brokers run {}", Vec::from_iter(releases).join(" and ")))
    }

    fn absence(&self, now_ms: i64, policy: &Policy) -> Option<String> {
        let (id, Absence { since_ms, .. }) = self.down.iter().max_by_key(|(_, absence)| absence.since_ms)?;
        let Some(lost_after_ms) = policy.lost_after_ms else {
            return Some(format!("broker {id} is down, and balancer.broker.lost.ms is -1"));
        };
        let left_ms = lost_after_ms - (now_ms - since_ms);
        (left_ms > 0).then(|| format!("broker {id} is down, and counts as lost in {}", span(left_ms)))
    }

    /// A command such as `weir cluster drain` has planned its further moves already, and a repair would make them wrong.
    fn command(&self, image: &MetadataImage) -> Option<String> {
        let mut others = self.other_moves(image).peekable();
        others.peek()?;
        let pins = image.pins();
        let (name, _) = others.find(|(_, key @ (topic, index))| {
            let can_end = |it: &PartitionRegistration| {
                it.adding_replicas().iter().chain([&it.leader]).all(|id| image.is_active(*id))
            };
            !pins.contains(key)
                && image.partition(*topic, *index).is_some_and(|it| can_end(it) && !it.adding_replicas().is_empty())
        })?;
        Some(format!("another reassignment is under way, of {name}"))
    }

    fn other_moves(&self, image: &MetadataImage) -> impl Iterator<Item = (&TopicPartition, (TopicId, PartitionIndex))> {
        let own = image.balancer_moves();
        let moving =
            self.replicas.moving.iter().filter_map(|it| Some((it, (image.topic_id(&it.topic)?, it.partition))));
        moving.filter(move |(_, key)| !own.contains(key))
    }

    /// The reason why the load is not levelled, if there is one. Lost replicas and full disks do not wait for it.
    pub(super) fn disturbance(&self, image: &MetadataImage) -> Option<String> {
        if let Some(id) = self.down.keys().next() {
            return Some(format!("broker {id} is down, and still has replicas"));
        }
        if let Some(partition) = &self.replicas.ailing {
            return Some(format!("{partition} is under-replicated or offline"));
        }
        // The first broker that gets a zone would otherwise get a replica of every partition.
        let with_zone = |has: bool| image.brokers().find(|it| it.is_active() && it.rack.is_some() == has);
        if let Some(broker) = with_zone(true).and(with_zone(false)) {
            return Some(format!("broker {} has no broker.rack, and others have one", broker.id));
        }
        let (other, _) = self.other_moves(image).next()?;
        Some(format!("another reassignment is under way, of {other}"))
    }
}

/// Releases with the same version may still differ in the feature levels that they support.
fn mixed_features(image: &MetadataImage) -> Option<String> {
    let mut serving = image.brokers().filter(|it| it.is_active());
    let first = serving.next()?;
    let other = serving.find(|it| levels(it).ne(levels(first)))?;
    Some(format!("an upgrade is under way: brokers {} and {} support different feature levels", first.id, other.id))
}

/// The highest level of each feature. An entry without levels is only a mark, such as that of the broker's bucket.
fn levels(broker: &BrokerRegistration) -> impl Iterator<Item = (&str, i16)> {
    broker.features.iter().map(|(name, (_, highest))| (&**name, *highest)).filter(|(_, highest)| *highest > 0)
}
