//! The next call of the provisioner: start a broker that is wanted and away, remove one that is retired, restart one that
//! is outdated, or list them.
//!
//! One call is under way at a time. A call that failed, or did not help, is repeated ever more slowly, and others take
//! their turns meanwhile. A list only finds surplus and outdated instances, and confirms removals.
//!
//! A removal that failed may still land, and so may one of an earlier controller. Its handle protects a new instance, but
//! not an old one that a list has hidden. So the id is not used again for a while.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::{BrokerEpoch, BrokerId};
use weir_protocol::ordered::Ordered;

use super::census::Census;
use super::kept_disks::KeptDisks;
use super::words::span;
use super::{Fleet, Instance, Stage};

/// Pause before the first repetition of a call. Each further one waits twice as long.
const FIRST_PAUSE_MS: i64 = 500;
const MAX_PAUSE_MS: i64 = 30_000;
/// Interval between lists while nothing changes.
const LIST_INTERVAL_MS: i64 = 30_000;
/// The same while an instance is outdated.
const OUTDATED_LIST_INTERVAL_MS: i64 = 2_000;
/// Time for which the cluster must have been whole before a broker is restarted.
const WHOLE_MS: i64 = 3_000;
/// Least pause between lists, whatever they show.
const MIN_LIST_PAUSE_MS: i64 = 200;
/// Time for which a removal without an answer may still land.
const LATE_CALL_MS: i64 = 60_000;
/// Time that a broker may take to come into service, or to leave it, before the operator is told.
const PATIENCE_MS: i64 = 10_000;
/// The same for a broker with a disk of its own, which may first need a machine and an image.
const MACHINE_PATIENCE_MS: i64 = 120_000;

/// A call of the provisioner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProvisionerCall {
    /// List the instances.
    List,
    /// Start a broker in a zone, unless it runs.
    Start(BrokerId, Option<Arc<str>>),
    /// Stop an instance and release its disk.
    Remove(Instance),
    /// Stop an instance, if it is still outdated, and keep its disk. It then starts as any broker that is away.
    Restart(Instance),
}

/// The outcome of a call: the instances for [`ProvisionerCall::List`] and none for the others, or a sentence.
pub type Outcome = Result<Vec<Instance>, String>;

/// The provisioner's last list.
#[derive(Debug)]
struct Listing {
    time_ms: i64,
    instances: BTreeMap<BrokerId, Instance>,
    /// The brokers that were retired before the list was asked for.
    retired: BTreeSet<BrokerId>,
}

impl Listing {
    /// Whether a retired broker has no instance.
    fn lacks(&self, broker: BrokerId) -> bool {
        self.retired.contains(&broker) && !self.instances.contains_key(&broker)
    }
}

/// The purpose of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Errand {
    Start(BrokerId),
    List,
    Remove(std::cmp::Reverse<BrokerId>),
    Restart(BrokerId),
}

/// The calls so far for an errand that is not finished.
#[derive(Debug)]
struct Attempts {
    first_ms: i64,
    next_ms: i64,
    pause_ms: i64,
    error: Option<String>,
}

/// The call under way.
#[derive(Debug)]
struct UnderWay {
    errand: Errand,
    call: ProvisionerCall,
    since_ms: i64,
    /// The brokers that were retired when it began.
    retired: BTreeSet<BrokerId>,
}

/// Removals of a retired broker that may still land.
#[derive(Debug, Default)]
struct Doubt {
    /// The time until which one of an earlier controller may.
    inherited_ms: i64,
    /// The same for each handle whose removal has failed.
    failed_ms: BTreeMap<String, i64>,
}

/// The state of the calls.
#[derive(Debug, Default)]
pub(super) struct Provisioning {
    under_way: Option<UnderWay>,
    doubts: BTreeMap<BrokerId, Doubt>,
    attempts: BTreeMap<Errand, Attempts>,
    /// `None` before the first list, and while the provisioner gives none.
    listing: Option<Listing>,
    /// The time of the next list, unless the brokers change before.
    list_ms: i64,
    /// The registrations of brokers at the last list.
    registered: Vec<(BrokerId, BrokerEpoch)>,
    /// Since when the cluster could do without any one broker.
    whole_ms: Option<i64>,
}

impl Provisioning {
    /// Whether the provisioner has answered the last request for a list.
    pub(super) fn answers(&self) -> bool {
        self.listing.is_some()
    }

    /// The brokers in the last list.
    pub(super) fn listed(&self) -> impl Iterator<Item = BrokerId> {
        self.listing.iter().flat_map(|listing| listing.instances.keys().copied())
    }

    /// Whether a retired broker has been removed: the provisioner says so, and the broker is out of service.
    pub(super) fn is_gone(&self, census: &Census<'_>, broker: BrokerId) -> bool {
        self.listing.as_ref().is_some_and(|listing| listing.lacks(broker))
            && census.image.broker(broker).is_none_or(|it| it.fenced)
            && census.replicas.on(broker) == 0
    }

    /// Whether the id of a retired broker may be used again.
    pub(super) fn is_free(&self, census: &Census<'_>, broker: BrokerId) -> bool {
        let is_over = |it: &Doubt| it.failed_ms.values().chain([&it.inherited_ms]).all(|ms| census.now_ms >= *ms);
        self.is_gone(census, broker)
            && census.image.broker(broker).is_none()
            && self.doubts.get(&broker).is_some_and(is_over)
    }

    /// Takes the fleet, and the one that this controller asks for.
    pub(super) fn follow(&mut self, census: &Census<'_>, after: &Fleet) {
        let is_retired = |id: &BrokerId| census.fleet.stage(*id) == Some(Stage::Retired);
        self.doubts.retain(|id, _| is_retired(id));
        self.attempts.retain(|errand, _| !matches!(errand, Errand::Remove(id) if !is_retired(&id.0)));
        for id in after.in_stage(Stage::Retired) {
            let inherited_ms = if is_retired(&id) { census.now_ms + LATE_CALL_MS } else { 0 };
            self.doubts.entry(id).or_insert(Doubt { inherited_ms, ..Doubt::default() });
        }
        // A freed id may be used for a new instance, about which an earlier list says nothing.
        self.listing.iter_mut().for_each(|listing| listing.retired.retain(is_retired));
        self.under_way.iter_mut().for_each(|call| call.retired.retain(is_retired));
    }

    /// Notes whether every broker serves, every replica is in sync, and nothing moves.
    pub(super) fn note_whole(&mut self, now_ms: i64, is_whole: bool) {
        self.whole_ms = is_whole.then(|| self.whole_ms.unwrap_or(now_ms));
    }

    /// The next call, if one is due. Its outcome must go to [`Provisioning::on_outcome`].
    pub(super) fn next_call(&mut self, census: &Census<'_>, kept: &KeptDisks) -> Option<ProvisionerCall> {
        let retired = census.fleet.in_stage(Stage::Retired).into_set();
        let mut errands = self.errands(census);
        errands.retain(|errand| !matches!(errand, Errand::Remove(id) if !kept.may_release(id.0)));
        self.attempts.retain(|errand, _| matches!(errand, Errand::Remove(_)) || errands.contains(errand));
        let next_ms = |errand: &Errand| self.attempts.get(errand).map_or(i64::MIN, |it| it.next_ms);
        let errand = errands.into_iter().filter(|it| next_ms(it) <= census.now_ms).min_by_key(|it| (next_ms(it), *it));
        let errand = errand.filter(|_| self.under_way.is_none())?;
        let call = match errand {
            Errand::List => {
                self.registered = census.image.brokers().map(|broker| (broker.id, broker.epoch)).collect();
                ProvisionerCall::List
            }
            Errand::Start(id) => {
                let noted = || census.starting_zones.0.get(&id).cloned();
                ProvisionerCall::Start(id, census.image.broker(id).map_or_else(noted, |it| it.rack.clone()))
            }
            Errand::Remove(id) => {
                let instance = self.listing.as_ref()?.instances.get(&id.0)?.clone();
                let is_spare = retired.contains(&instance.broker) && census.replicas.on(instance.broker) == 0;
                assert!(is_spare, "broker {} is removed only when it is retired and empty", instance.broker);
                ProvisionerCall::Remove(instance)
            }
            Errand::Restart(id) => ProvisionerCall::Restart(self.listing.as_ref()?.instances.get(&id)?.clone()),
        };
        self.under_way = Some(UnderWay { errand, call: call.clone(), since_ms: census.now_ms, retired });
        Some(call)
    }

    fn errands(&self, census: &Census<'_>) -> Vec<Errand> {
        let errand = |(id, stage): (&BrokerId, &Stage)| match (stage, &self.listing) {
            (Stage::Leaving, _) if census.replicas.on(*id) == 0 => None,
            (Stage::Serving | Stage::Leaving, _) => (!census.image.is_active(*id)).then_some(Errand::Start(*id)),
            (Stage::Retired, Some(listing)) if listing.retired.contains(id) => {
                let is_removable = listing.instances.contains_key(id) && census.replicas.on(*id) == 0;
                is_removable.then_some(Errand::Remove(std::cmp::Reverse(*id)))
            }
            (Stage::Retired, _) => Some(Errand::List),
        };
        let has_news = census.image.brokers().any(|broker| !self.registered.contains(&(broker.id, broker.epoch)));
        let list = (census.now_ms >= self.list_ms || self.listing.is_none() || has_news).then_some(Errand::List);
        let is_fresh = self.listing.as_ref().is_some_and(|it| census.now_ms - it.time_ms < MIN_LIST_PAUSE_MS);
        let errands = census.fleet.0.iter().filter_map(errand).chain(list);
        let errands = errands.chain(self.next_to_restart(census).map(Errand::Restart));
        errands.filter(|it| *it != Errand::List || !is_fresh).collect()
    }

    /// An outdated broker that does not come up, or else the last one, if the cluster can do without it. An instance that
    /// does not run may be the one before, which is still stopping.
    fn next_to_restart(&self, census: &Census<'_>) -> Option<BrokerId> {
        let instances = self.listing.as_ref()?.instances.values();
        let instances =
            instances.filter(|it| matches!(census.fleet.stage(it.broker), Some(Stage::Serving | Stage::Leaving)));
        let mut outdated = instances.clone().filter(|it| it.is_outdated && it.is_running).map(|it| it.broker);
        let broken = outdated.clone().find(|id| census.away_ms(*id) >= Some(PATIENCE_MS));
        let is_safe = self.whole_ms.is_some_and(|since_ms| census.now_ms - since_ms >= WHOLE_MS)
            && instances.clone().all(|it| it.is_running);
        broken.or_else(|| outdated.next_back().filter(|_| is_safe))
    }

    /// Takes the outcome of the call under way. Instances with ids below `first_id` are not the provisioner's.
    pub(super) fn on_outcome(&mut self, now_ms: i64, first_id: BrokerId, outcome: Outcome) {
        let Some(UnderWay { errand, call, retired, .. }) = self.under_way.take() else { return };
        match (call, &outcome) {
            (ProvisionerCall::List, Ok(instances)) => {
                let own = instances.iter().filter(|instance| instance.broker >= first_id);
                let has_outdated = own.clone().any(|instance| instance.is_outdated);
                let instances = own.map(|it| (it.broker, it.clone())).into_map();
                self.listing = Some(Listing { time_ms: now_ms, instances, retired });
                self.list_ms = now_ms + if has_outdated { OUTDATED_LIST_INTERVAL_MS } else { LIST_INTERVAL_MS };
                self.attempts.remove(&errand);
                return;
            }
            (ProvisionerCall::List, Err(_)) => self.listing = None,
            (ProvisionerCall::Remove(Instance { broker, handle, .. }), _) => {
                let failed_ms = &mut self.doubts.entry(broker).or_default().failed_ms;
                failed_ms.retain(|failed, until_ms| *failed != handle && *until_ms > now_ms);
                failed_ms.extend(outcome.is_err().then_some((handle, now_ms + LATE_CALL_MS)));
                self.list_ms = now_ms;
            }
            (ProvisionerCall::Restart(_), _) => self.list_ms = now_ms,
            (ProvisionerCall::Start(..), _) => {}
        }
        let first = Attempts { first_ms: now_ms, next_ms: now_ms, pause_ms: FIRST_PAUSE_MS, error: None };
        let attempts = self.attempts.entry(errand).or_insert(first);
        attempts.next_ms = now_ms + attempts.pause_ms;
        attempts.pause_ms = (attempts.pause_ms * 2).min(MAX_PAUSE_MS);
        attempts.error = outcome.err();
    }

    /// The end of the pause after the last list, while that pause lasts at `now_ms`.
    pub(super) fn next_deadline_ms(&self, now_ms: i64) -> Option<i64> {
        self.listing.as_ref().map(|it| it.time_ms + MIN_LIST_PAUSE_MS).filter(|end_ms| *end_ms > now_ms)
    }

    /// Warnings about the provisioner, for the operator.
    pub(super) fn problems(&self, census: &Census<'_>) -> Vec<String> {
        let patience_ms = if census.policy.adds_disks { MACHINE_PATIENCE_MS } else { PATIENCE_MS };
        let problem = |(errand, attempts): (&Errand, &Attempts)| {
            let is_late = census.now_ms - attempts.first_ms >= patience_ms.min(census.policy.lost_after_ms);
            if matches!(errand, Errand::Remove(id) if self.is_gone(census, id.0)) {
                return None;
            }
            Some(match (errand, &attempts.error) {
                (Errand::List, Some(error)) => format!("the provisioner cannot list the brokers: {error}"),
                (Errand::Start(id), Some(error)) => format!("the provisioner cannot start broker {id}: {error}"),
                (Errand::Remove(id), Some(error)) => format!("the provisioner cannot remove broker {}: {error}", id.0),
                (Errand::Restart(id), Some(error)) => format!("the provisioner cannot restart broker {id}: {error}"),
                (Errand::Start(id), None) if is_late => {
                    format!("the provisioner has started broker {id}, but it is not in service: see that broker's log")
                }
                (Errand::Remove(id), None) if is_late => {
                    format!("the provisioner has removed broker {}, but it is still there", id.0)
                }
                (_, None) => return None,
            })
        };
        let is_unlisted = |id: &BrokerId| {
            let was_removed = self.attempts.contains_key(&Errand::Remove(std::cmp::Reverse(*id)));
            !was_removed && census.image.is_active(*id) && self.listing.as_ref().is_some_and(|it| it.lacks(*id))
        };
        let unlisted = census.fleet.in_stage(Stage::Retired).filter(is_unlisted);
        let unlisted =
            unlisted.map(|id| format!("broker {id} is empty and runs, but the provisioner does not list it: stop it"));
        let silent = self.under_way.as_ref().filter(|call| census.now_ms - call.since_ms >= PATIENCE_MS);
        let silent = silent.map(|_| format!("the provisioner has not answered for {}", span(PATIENCE_MS)));
        self.attempts.iter().filter_map(problem).chain(unlisted).chain(silent).collect()
    }
}
