//! The next call of the provisioner: start a broker that is wanted and away, remove one that is retired, or list them.
//!
//! One call is under way at a time. A call that failed, or did not help, is repeated ever more slowly, and others take
//! their turns meanwhile. A list only finds surplus instances and confirms removals.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::BrokerId;

use super::census::Census;
use super::{Instance, Stage, staffing};

/// Pause before the first repetition of a call. Each further one waits twice as long.
const FIRST_PAUSE_MS: i64 = 500;
const MAX_PAUSE_MS: i64 = 30_000;
/// Interval between lists while nothing changes.
const LIST_INTERVAL_MS: i64 = 30_000;
/// Time that a broker may take to come into service, or to leave it, before the operator is told.
const PATIENCE_MS: i64 = 10_000;

/// A call of the provisioner.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProvisionerCall {
    /// List the instances.
    List,
    /// Start a broker in a zone, unless it runs.
    Start(BrokerId, Option<Arc<str>>),
    /// Stop an instance and release its disk.
    Remove(Instance),
}

/// The outcome of a call: the instances for [`ProvisionerCall::List`] and none for the others, or a sentence.
pub type Outcome = Result<Vec<Instance>, String>;

/// The provisioner's last list.
#[derive(Debug)]
pub(super) struct Listing {
    pub(super) instances: BTreeMap<BrokerId, Instance>,
    /// The brokers that were retired before the list was asked for.
    retired: BTreeSet<BrokerId>,
}

impl Listing {
    /// Whether a retired broker has no instance.
    pub(super) fn lacks(&self, broker: BrokerId) -> bool {
        self.retired.contains(&broker) && !self.instances.contains_key(&broker)
    }
}

/// What a call is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Errand {
    Start(BrokerId),
    List,
    Remove(std::cmp::Reverse<BrokerId>),
}

/// The calls so far for an errand that is not finished.
#[derive(Debug)]
struct Attempts {
    first_ms: i64,
    next_ms: i64,
    pause_ms: i64,
    error: Option<String>,
}

/// The state of the calls.
#[derive(Debug, Default)]
pub(super) struct Provisioning {
    /// The call under way, and the brokers that were retired when it began.
    under_way: Option<(Errand, BTreeSet<BrokerId>)>,
    attempts: BTreeMap<Errand, Attempts>,
    listing: Option<Listing>,
    /// The time of the next list, unless the brokers change before.
    list_ms: i64,
    /// The registered brokers at the last list.
    registered: Vec<BrokerId>,
}

impl Provisioning {
    /// The last list; `None` before the first, and while the provisioner gives none.
    pub(super) fn listing(&self) -> Option<&Listing> {
        self.listing.as_ref()
    }

    /// The next call, if one is due. Its outcome must go to [`Provisioning::on_outcome`].
    pub(super) fn next_call(&mut self, census: &Census<'_>) -> Option<ProvisionerCall> {
        let retired: BTreeSet<_> = census.fleet.in_stage(Stage::Retired).collect();
        if let Some(listing) = &mut self.listing {
            // The id may come back with another instance.
            listing.retired.retain(|id| retired.contains(id));
        }
        let errands = self.errands(census);
        self.attempts.retain(|errand, _| match errand {
            Errand::Remove(id) => retired.contains(&id.0),
            Errand::Start(_) | Errand::List => errands.contains(errand),
        });
        let next_ms = |errand: &Errand| self.attempts.get(errand).map_or(i64::MIN, |it| it.next_ms);
        let errand = errands.into_iter().filter(|it| next_ms(it) <= census.now_ms).min_by_key(|it| (next_ms(it), *it));
        let errand = errand.filter(|_| self.under_way.is_none())?;
        let call = match errand {
            Errand::List => {
                self.registered = census.image.brokers().map(|broker| broker.id).collect();
                ProvisionerCall::List
            }
            Errand::Start(id) => {
                let planned = || staffing::zones(census, &census.fleet).remove(&id).flatten();
                ProvisionerCall::Start(id, census.image.broker(id).map_or_else(planned, |it| it.rack.clone()))
            }
            Errand::Remove(id) => ProvisionerCall::Remove(self.listing()?.instances.get(&id.0)?.clone()),
        };
        self.under_way = Some((errand, retired));
        Some(call)
    }

    fn errands(&self, census: &Census<'_>) -> Vec<Errand> {
        let errand = |(id, stage): (&BrokerId, &Stage)| match (stage, self.listing()) {
            (Stage::Leaving, _) if census.replicas.on(*id) == 0 => None,
            (Stage::Serving | Stage::Leaving, _) => (!census.image.is_active(*id)).then_some(Errand::Start(*id)),
            (Stage::Retired, Some(listing)) if listing.retired.contains(id) => {
                let is_removable = listing.instances.contains_key(id) && census.replicas.on(*id) == 0;
                is_removable.then_some(Errand::Remove(std::cmp::Reverse(*id)))
            }
            (Stage::Retired, _) => Some(Errand::List),
        };
        let has_news = census.image.brokers().any(|broker| !self.registered.contains(&broker.id));
        let list = (census.now_ms >= self.list_ms || self.listing.is_none() || has_news).then_some(Errand::List);
        census.fleet.0.iter().filter_map(errand).chain(list).collect()
    }

    /// Takes the outcome of the call under way. Instances with ids below `first_id` are not the provisioner's.
    pub(super) fn on_outcome(&mut self, now_ms: i64, first_id: BrokerId, outcome: Outcome) {
        let Some((errand, retired)) = self.under_way.take() else { return };
        match (errand, &outcome) {
            (Errand::List, Ok(instances)) => {
                let own = instances.iter().filter(|instance| instance.broker >= first_id);
                self.listing = Some(Listing { instances: own.map(|it| (it.broker, it.clone())).collect(), retired });
                self.list_ms = now_ms + LIST_INTERVAL_MS;
                self.attempts.remove(&errand);
                return;
            }
            (Errand::List, Err(_)) => self.listing = None,
            (Errand::Remove(_), _) => self.list_ms = now_ms,
            (Errand::Start(_), _) => {}
        }
        let first = Attempts { first_ms: now_ms, next_ms: now_ms, pause_ms: FIRST_PAUSE_MS, error: None };
        let attempts = self.attempts.entry(errand).or_insert(first);
        attempts.next_ms = now_ms + attempts.pause_ms;
        attempts.pause_ms = (attempts.pause_ms * 2).min(MAX_PAUSE_MS);
        attempts.error = outcome.err();
    }

    /// What the operator should know about the provisioner.
    pub(super) fn problems(&self, census: &Census<'_>) -> Vec<String> {
        let problem = |(errand, attempts): (&Errand, &Attempts)| {
            let is_late = census.now_ms - attempts.first_ms >= PATIENCE_MS;
            Some(match (errand, &attempts.error) {
                (Errand::List, Some(error)) => format!("the provisioner cannot list the brokers: {error}"),
                (Errand::Start(id), Some(error)) => format!("the provisioner cannot start broker {id}: {error}"),
                (Errand::Remove(id), Some(error)) => format!("the provisioner cannot remove broker {}: {error}", id.0),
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
            !was_removed && census.image.is_active(*id) && self.listing().is_some_and(|listing| listing.lacks(*id))
        };
        let unlisted = census.fleet.in_stage(Stage::Retired).filter(is_unlisted);
        let unlisted =
            unlisted.map(|id| format!("broker {id} is empty and runs, but the provisioner does not list it: stop it"));
        self.attempts.iter().filter_map(problem).chain(unlisted).collect()
    }
}
