//! Enforces the limits of serverless mode on a node: `serverless.limit.*`, and the quotas named `cluster_*`.
//!
//! A tenant is a principal. Once a second a round measures each tenant's demand, and `weir_controller::quota::Division`
//! turns it and the other brokers' claims into the tenant's share here. Requests charge these shares without a lock
//! (`tenancy`). Partitions and their mutations are counted by the active controller. Nothing here is durable.

mod bound;
mod partition;
mod rate;
mod report;
mod tenancy;
mod tenant;
mod tenants;

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_config::Settings;
use weir_config::broker_keys::broker_key;
use weir_config::in_metadata::layers;
use weir_config::serverless::ENABLE;
use weir_controller::autoscale::Claims;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_controller::record::ConfigResourceType;
use weir_protocol::ids::BrokerId;

use crate::metering::quota::Throttles;
use crate::metering::usage::Usage;
pub use bound::Bound;
use bound::Shared;
use partition::PartitionRate;
pub(crate) use partition::{MeteredPartition, PartitionRates};
pub(crate) use tenancy::Tenancy;
use tenant::Tenant;
use tenants::{Tenants, Terms};
use weir_protocol::clock::now_ms;

/// The longest wait of a producer: below the 30 s after which clients give a request up.
const MAX_WAIT: Duration = Duration::from_secs(20);
/// The longest wait for the rate of requests, which must not end a member's session, and of a consumer, which asks again.
const MAX_SHORT_WAIT: Duration = Duration::from_secs(1);
/// The most debt that many requests pile up.
const MAX_DEBT: Duration = Duration::from_secs(60);
/// The name of the claim with a broker's number of groups.
const GROUPS_CLAIM: &str = "groups";

/// The limits of a node in serverless mode.
#[derive(Debug)]
pub struct Limits {
    id: BrokerId,
    settings: Settings,
    epoch: Instant,
    /// The limits of the cluster by [`Bound`]; below 0 for none.
    values: [AtomicI64; Bound::OF_CLUSTER],
    tenants: Mutex<Tenants>,
    /// Number of rounds so far.
    round: AtomicU64,
    round_began: Mutex<Instant>,
    /// For bytes in, and for bytes out.
    busiest: [Busiest; 2],
    /// The groups that this broker coordinated at the last round, and those that it has admitted since.
    groups_here: AtomicU64,
    groups_elsewhere: AtomicU64,
    /// By [`Bound`].
    throttles: [Throttles; Bound::ALL.len()],
    pub usage: Usage,
}

/// The bytes of the busiest partition.
#[derive(Debug, Default)]
struct Busiest {
    in_round: AtomicU64,
    /// In the last round.
    per_second: AtomicU64,
}

impl Limits {
    /// The limits of a node, if it is in serverless mode. They have no values before [`Limits::on_delta`].
    pub(crate) fn of(id: BrokerId, settings: &Settings) -> Option<Arc<Self>> {
        settings.flag(ENABLE).then(|| {
            Arc::new(Self {
                id,
                settings: settings.clone(),
                epoch: Instant::now(),
                values: std::array::from_fn(|_| AtomicI64::new(-1)),
                tenants: Mutex::default(),
                round: AtomicU64::new(0),
                round_began: Mutex::new(Instant::now()),
                busiest: Default::default(),
                groups_here: AtomicU64::new(0),
                groups_elsewhere: AtomicU64::new(0),
                throttles: Default::default(),
                usage: Usage::new(id, now_ms()),
            })
        })
    }

    /// Follows a change of the metadata.
    pub(crate) fn on_delta(&self, delta: &MetadataDelta, image: &MetadataImage) {
        self.usage.on_delta(delta, image, now_ms());
        let is_configured = delta.configs.iter().any(|it| it.resource_type == ConfigResourceType::Broker);
        if is_configured || delta.quotas_changed || !delta.brokers.is_empty() {
            self.configure(image);
        }
    }

    /// Takes over the limits, the quotas and the number of brokers.
    pub(crate) fn configure(&self, image: &MetadataImage) {
        let layers = layers(self.id, &self.settings, image);
        for (bound, value) in Bound::ALL.into_iter().zip(&self.values) {
            // A value that does not parse was set by another release: the previous value stays.
            let text = broker_key(bound.name()).and_then(|key| layers.broker_value(key).value);
            if let Some(Ok(limit)) = text.map(|text| text.trim().parse()) {
                value.store(limit, Ordering::Relaxed);
            }
        }
        let terms = Terms {
            limits: Shared::ALL.map(|shared| self.value(shared.of_cluster()).map(|limit| limit as f64)),
            quotas: image.client_quotas().clone(),
            brokers: image.brokers().filter(|broker| broker.is_active()).count(),
        };
        self.tenants.lock().set_terms(terms, self.nanos(Instant::now()));
    }

    /// A limit of the cluster; `None` for none.
    pub fn value(&self, bound: Bound) -> Option<u64> {
        u64::try_from(self.values.get(bound as usize)?.load(Ordering::Relaxed)).ok()
    }

    /// Counts a new group, if the cluster has room for it.
    pub(crate) fn admit_group(&self) -> bool {
        let limit = self.value(Bound::Groups).unwrap_or(u64::MAX);
        let room = limit.saturating_sub(self.groups_elsewhere.load(Ordering::Relaxed));
        let one_more = |here| (here < room).then_some(here + 1);
        self.groups_here.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more).is_ok()
    }

    /// Whether the clients of a partition have used more than one of its limits allows so far.
    pub fn is_in_debt(&self, rates: &PartitionRates, now: Instant) -> bool {
        let now_ns = self.nanos(now);
        let is_in_debt = |of: &PartitionRate, bound| {
            of.rate.set(self.rate(bound), now_ns);
            !of.rate.debt(now_ns).is_zero()
        };
        is_in_debt(&rates.bytes_in, Bound::PartitionIn) || is_in_debt(&rates.bytes_out, Bound::PartitionOut)
    }

    /// The waits and refusals that a limit has caused.
    pub fn throttles(&self, bound: Bound) -> &Throttles {
        &self.throttles[bound as usize]
    }

    fn note_throttle(&self, bound: Bound, wait: Duration) {
        self.throttles(bound).count.fetch_add(1, Ordering::Relaxed);
        self.throttles(bound).time_ms.fetch_add(wait.as_millis() as u64, Ordering::Relaxed);
    }

    /// Ends a round, and returns the claims for this broker's report. To be called once a second.
    pub fn end_round(&self, others_claims: Arc<Claims>, groups: u64, now: Instant) -> Claims {
        let began = std::mem::replace(&mut *self.round_began.lock(), now);
        let round_ms = (now.saturating_duration_since(began).as_millis() as u64).max(1);
        self.round.fetch_add(1, Ordering::Relaxed);
        for Busiest { in_round, per_second } in &self.busiest {
            per_second.store(in_round.swap(0, Ordering::Relaxed) * 1_000 / round_ms, Ordering::Relaxed);
        }
        self.groups_here.store(groups, Ordering::Relaxed);
        self.groups_elsewhere.store(others_claims.get(GROUPS_CLAIM).copied().unwrap_or(0), Ordering::Relaxed);
        let mut claims = self.tenants.lock().end_round(others_claims, self.nanos(now));
        claims.extend((groups > 0).then(|| (GROUPS_CLAIM.into(), groups)));
        claims
    }

    /// Charges bytes to one of a partition's rates. Returns the debt after them.
    fn charge_partition(&self, bound: Bound, of: &PartitionRate, bytes: u64, now: Instant) -> Duration {
        let (in_round, most) = (of.count(self.round.load(Ordering::Relaxed), bytes), &self.busiest(bound).in_round);
        if in_round > most.load(Ordering::Relaxed) {
            most.fetch_max(in_round, Ordering::Relaxed);
        }
        let now_ns = self.nanos(now);
        of.rate.set(self.rate(bound), now_ns);
        of.rate.charge(bytes, now_ns)
    }

    fn busiest(&self, bound: Bound) -> &Busiest {
        &self.busiest[usize::from(bound == Bound::PartitionOut)]
    }

    fn rate(&self, bound: Bound) -> f64 {
        self.value(bound).map_or(f64::INFINITY, |limit| limit as f64)
    }

    /// A moment on the clock of the meters.
    fn nanos(&self, at: Instant) -> u64 {
        at.saturating_duration_since(self.epoch).as_nanos() as u64
    }
}
