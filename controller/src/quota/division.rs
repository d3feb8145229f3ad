//! Divides a limit of the whole cluster among tenants, and each tenant's part among brokers.
//!
//! Both steps are max-min fair: a party that wants less than an even part gets what it wants, and the others share the
//! rest evenly. Each broker computes the division by itself, from its own demands and the sum of the others' claims. It
//! gives every tenant the amount that the tenant would get if it wanted everything, so a rising load does not wait for
//! the next round. The price: loads that rise together exceed the limit until their claims have gone round.
//!
//! | claim | amount |
//! |---|---|
//! | `RESOURCE/used/TENANT` | the tenant's use on a broker that does not hold it back |
//! | `RESOURCE/hungry/TENANT` | 1 for each broker that holds the tenant back |
//! | `RESOURCE/used/`, `RESOURCE/hungry/` | the same for all tenants beyond [`MAX_CLAIMING_TENANTS`] together |

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ordered::Ordered;

/// The most tenants that one broker names in its claims for one resource.
const MAX_CLAIMING_TENANTS: usize = 256;
/// The longest name of a tenant in a claim.
const MAX_NAME_BYTES: usize = 512;
/// The most of a limit that tenants without a name in the claims take away from the others.
const MAX_UNNAMED_SHARE: f64 = 0.9;

/// Use of limits that hold for the whole cluster, by the name of each limit. The active controller adds up those of all
/// brokers, and knows no name's meaning.
pub type Claims = BTreeMap<Arc<str>, u64>;

/// The demand of a tenant on one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Demand {
    /// It gets what it asks for, which is this amount.
    Used(u64),
    /// It is held back, so its demand is unknown.
    Hungry,
}

/// The demands on one broker, by tenant. Idle tenants are left out.
pub type Demands = BTreeMap<Arc<str>, Demand>;

/// The knowledge that a broker has of the others.
#[derive(Clone, Copy, Debug)]
pub struct Others<'a> {
    /// The sum of their claims; `None` if it is too old to count.
    pub claims: Option<&'a Claims>,
    /// Number of brokers in service, this one included.
    pub brokers: usize,
}

/// The amount that a tenant may use on this broker.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Share {
    /// The amount; infinite without a limit.
    pub amount: f64,
    /// Whether the tenant's own limit sets it, rather than that of the cluster.
    pub is_by_own_limit: bool,
}

/// A sum of demands.
#[derive(Clone, Copy, Debug, Default)]
struct Sum {
    used: f64,
    hungry: f64,
}

impl Sum {
    fn with(self, demand: Demand) -> Self {
        match demand {
            Demand::Used(amount) => Self { used: self.used + amount as f64, ..self },
            Demand::Hungry => Self { hungry: self.hungry + 1.0, ..self },
        }
    }

    /// The amount that a tenant with this sum would take if the cluster had no limit.
    fn wanted(self, own_limit: f64) -> f64 {
        if self.hungry > 0.0 { own_limit } else { self.used.min(own_limit) }
    }
}

/// One broker's view of how one limit is divided.
#[derive(Debug, Default)]
pub struct Division {
    /// The cluster's limit; `None` for none.
    limit: Option<f64>,
    brokers: f64,
    is_heard: bool,
    /// Each tenant's demands on other brokers.
    elsewhere: BTreeMap<Arc<str>, Sum>,
    /// The amount that each tenant wants in the cluster.
    wanted: BTreeMap<Arc<str>, f64>,
    /// Tenants here of which the other brokers know no name.
    unnamed: BTreeSet<Arc<str>>,
    levels: Levels,
}

/// Adds a broker's demands for `resource` to its claims.
pub fn claim(resource: &str, demands: &Demands, claims: &mut Claims) {
    let unnamed = unnamed(demands);
    for (tenant, demand) in demands {
        let tenant = if unnamed.contains(tenant) { "" } else { &**tenant };
        let (kind, amount) = match demand {
            Demand::Used(amount) => ("used", *amount),
            Demand::Hungry => ("hungry", 1),
        };
        let sum = claims.entry(format!("{resource}/{kind}/{tenant}").into()).or_default();
        *sum = sum.saturating_add(amount);
    }
}

/// The tenants for which the claims have no room: those that use least.
fn unnamed(demands: &Demands) -> BTreeSet<Arc<str>> {
    let (mut fitting, long): (Vec<_>, Vec<_>) = demands.iter().partition(|(name, _)| name.len() <= MAX_NAME_BYTES);
    fitting.sort_by_key(|(_, demand)| Reverse(**demand));
    fitting.into_iter().skip(MAX_CLAIMING_TENANTS).chain(long).map(|(name, _)| name.clone()).into_set()
}

/// The sums in the claims for `resource`, by tenant.
fn claimed(resource: &str, claims: &Claims) -> BTreeMap<Arc<str>, Sum> {
    let mut sums = BTreeMap::<Arc<str>, Sum>::new();
    for (name, amount) in claims {
        match name.strip_prefix(resource).and_then(|rest| rest.strip_prefix('/')?.split_once('/')) {
            Some(("used", tenant)) => sums.entry(tenant.into()).or_default().used = *amount as f64,
            Some(("hungry", tenant)) => sums.entry(tenant.into()).or_default().hungry = *amount as f64,
            _ => {}
        }
    }
    sums
}

impl Division {
    /// Divides the cluster's `limit` of `resource`. `own_limit` gives a tenant's limit for the whole cluster.
    ///
    /// A broker that does not hear the others keeps to an even part of every limit.
    pub fn new(
        resource: &str,
        limit: Option<f64>,
        here: &Demands,
        others: Others<'_>,
        own_limit: impl Fn(&str) -> Option<f64>,
    ) -> Self {
        let (brokers, is_heard) = (others.brokers.max(1) as f64, others.claims.is_some());
        let mut elsewhere = others.claims.map(|claims| claimed(resource, claims)).unwrap_or_default();
        let nameless = elsewhere.remove("").unwrap_or_default();
        let mut sums = elsewhere.clone();
        for (tenant, demand) in here {
            let sum = sums.entry(tenant.clone()).or_default();
            *sum = sum.with(*demand);
        }
        let part = if is_heard { 1.0 } else { brokers.recip() };
        let wanted = sums.into_iter().map(|(tenant, sum)| {
            let wanted = sum.wanted(own_limit(&tenant).map_or(f64::INFINITY, |own| own * part));
            (tenant, wanted)
        });
        let wanted = wanted.into_map();
        let limit = limit.map(|limit| limit * part - nameless.used.min(limit * MAX_UNNAMED_SHARE));
        let levels = Levels::new(wanted.values().copied(), nameless.hungry);
        Self { limit, brokers, is_heard, elsewhere, wanted, unnamed: unnamed(here), levels }
    }

    /// The rate that a tenant may use on this broker.
    pub fn rate(&self, tenant: &str, own_limit: Option<f64>) -> Share {
        let whole = self.in_cluster(tenant, own_limit);
        if !self.is_heard {
            return whole;
        }
        let (elsewhere, even) = (self.elsewhere(tenant), whole.amount / self.brokers);
        let left = (whole.amount - elsewhere.used) / (elsewhere.hungry + 1.0);
        Share { amount: if self.unnamed.contains(tenant) { even } else { left.max(even) }, ..whole }
    }

    /// The number of things, such as connections, that a tenant may hold on this broker.
    pub fn count(&self, tenant: &str, own_limit: Option<f64>) -> Share {
        let whole = self.in_cluster(tenant, own_limit);
        Share { amount: (whole.amount - self.elsewhere(tenant).used).floor().max(0.0), ..whole }
    }

    fn elsewhere(&self, tenant: &str) -> Sum {
        self.elsewhere.get(tenant).copied().unwrap_or_default()
    }

    /// A tenant's share of the whole cluster. If this broker lacks the claims of the others, it is only this broker's
    /// even part of that share.
    fn in_cluster(&self, tenant: &str, own_limit: Option<f64>) -> Share {
        let own = own_limit.map_or(f64::INFINITY, |own| if self.is_heard { own } else { own / self.brokers.max(1.0) });
        let wanted = self.wanted.get(tenant).copied().unwrap_or(0.0);
        let fair = self.limit.map_or(f64::INFINITY, |limit| self.levels.if_hungry(limit, wanted));
        Share { amount: own.min(fair), is_by_own_limit: own < fair }
    }
}

/// The amounts that tenants want, arranged so that the level of a division is found by a binary search.
#[derive(Debug, Default)]
struct Levels {
    /// The finite amounts, ascending.
    steps: Vec<Step>,
    /// Their sum.
    total: f64,
    /// Number of tenants that want everything.
    hungry: f64,
}

#[derive(Debug)]
struct Step {
    wanted: f64,
    /// Sum of the steps before this one.
    below: f64,
    /// Number of steps from this one on.
    rest: f64,
}

impl Levels {
    fn new(wanted: impl Iterator<Item = f64>, more_hungry: f64) -> Self {
        let (mut finite, infinite): (Vec<_>, Vec<_>) = wanted.partition(|wanted| wanted.is_finite());
        finite.sort_by(f64::total_cmp);
        let mut levels = Self { steps: Vec::new(), total: 0.0, hungry: infinite.len() as f64 + more_hungry };
        for (index, wanted) in finite.iter().copied().enumerate() {
            levels.steps.push(Step { wanted, below: levels.total, rest: (finite.len() - index) as f64 });
            levels.total += wanted;
        }
        levels
    }

    /// The part of `limit` for a tenant that now wants `wanted`, if it wanted everything.
    fn if_hungry(&self, limit: f64, wanted: f64) -> f64 {
        // Its present amount stays among the steps, so the limit is raised by it.
        let beyond = wanted.is_finite().then(|| self.level(limit + wanted, self.hungry + 1.0));
        beyond.filter(|level| *level >= wanted).unwrap_or_else(|| self.level(limit, self.hungry))
    }

    /// The level at which `limit` is used up if no tenant gets more than that level.
    fn level(&self, limit: f64, hungry: f64) -> f64 {
        let satisfied = self.steps.partition_point(|step| step.below + step.wanted * (step.rest + hungry) <= limit);
        match self.steps.get(satisfied) {
            Some(step) => (limit - step.below) / (step.rest + hungry),
            None if hungry > 0.0 => (limit - self.total) / hungry,
            None => limit,
        }
    }
}

#[cfg(test)]
mod tests;
