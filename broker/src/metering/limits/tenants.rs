//! The tenants of one broker, and the rounds in which they get their shares. Time is an argument.

use std::collections::HashMap;
use std::sync::Arc;

use weir_controller::autoscale::Claims;
use weir_controller::image::ClientQuotas;
use weir_controller::quota::{Demands, Division, Others, claim};
use weir_protocol::ordered::Ordered;
use weir_protocol::quota::{QuotaEntity, USER};

use super::{Shared, Tenant};

/// Age from which the other brokers' claims for rates no longer count.
const MAX_CLAIMS_AGE_NS: u64 = 5_000_000_000;
/// The most tenants with which idle ones are kept, for their counters.
const MAX_KEPT_TENANTS: usize = 256;
/// The shortest round that is measured.
const MIN_ROUND_SECONDS: f64 = 0.001;

/// The parts of the metadata that shares depend on.
#[derive(Debug, Default)]
pub(super) struct Terms {
    /// The cluster's limits, by [`Shared`].
    pub(super) limits: [Option<f64>; Shared::ALL.len()],
    pub(super) quotas: ClientQuotas,
    /// Number of brokers in service.
    pub(super) brokers: usize,
}

impl Terms {
    /// The quota of a principal's user, or else that of the default user.
    pub(super) fn own_limit(&self, shared: Shared, principal: &str) -> Option<f64> {
        if self.quotas.is_empty() {
            return None;
        }
        let of = |user| self.quotas.get(&QuotaEntity::from_iter([(USER, user)]), shared.of_tenant().name());
        let (_, value) = of(principal.strip_prefix("User:")).or_else(|| of(None))?;
        Some(value.get())
    }
}

/// The tenants that have a connection, a debt or a recent wait, and some more.
#[derive(Debug, Default)]
pub(super) struct Tenants {
    by_principal: HashMap<Arc<str>, Arc<Tenant>>,
    terms: Terms,
    /// The demands of the last round, for each [`Shared`] limit.
    demands: [Demands; Shared::ALL.len()],
    divisions: [Division; Shared::ALL.len()],
    others_claims: Arc<Claims>,
    /// The time of the round that first had `others_claims`.
    heard_at_ns: u64,
    round_began_ns: u64,
}

impl Tenants {
    pub(super) fn terms(&self) -> &Terms {
        &self.terms
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Tenant>> {
        self.by_principal.values()
    }

    /// The tenant of a principal. A new one has its shares at once.
    pub(super) fn open(&mut self, principal: &str, now_ns: u64) -> Arc<Tenant> {
        if let Some(tenant) = self.by_principal.get(principal) {
            return tenant.clone();
        }
        let tenant = Arc::new(Tenant::new(principal.into()));
        self.give_shares(&tenant, now_ns);
        self.by_principal.insert(tenant.principal.clone(), tenant.clone());
        tenant
    }

    pub(super) fn set_terms(&mut self, terms: Terms, now_ns: u64) {
        self.terms = terms;
        self.divide(now_ns);
    }

    /// Measures the demands, gives new shares, and returns this broker's claims. An answer that is new is in a new `Arc`.
    pub(super) fn end_round(&mut self, others_claims: Arc<Claims>, now_ns: u64) -> Claims {
        let began_ns = std::mem::replace(&mut self.round_began_ns, now_ns);
        let seconds = (now_ns.saturating_sub(began_ns) as f64 / 1e9).max(MIN_ROUND_SECONDS);
        if !Arc::ptr_eq(&others_claims, &self.others_claims) {
            (self.others_claims, self.heard_at_ns) = (others_claims, now_ns);
        }
        let mut claims = Claims::new();
        for shared in Shared::ALL {
            let demand = |it: &Arc<Tenant>| Some((it.principal.clone(), it.end_round(shared, seconds, now_ns)?));
            self.demands[shared as usize] = self.all().filter_map(demand).into_map();
            claim(shared.claim(), &self.demands[shared as usize], &mut claims);
        }
        if self.by_principal.len() > MAX_KEPT_TENANTS {
            self.by_principal.retain(|_, tenant| Arc::strong_count(tenant) > 1 || !tenant.is_idle(now_ns));
        }
        self.divide(now_ns);
        claims
    }

    fn divide(&mut self, now_ns: u64) {
        let is_fresh = now_ns.saturating_sub(self.heard_at_ns) < MAX_CLAIMS_AGE_NS;
        self.divisions = Shared::ALL.map(|shared| {
            // Connections stay for long, so an old count of them is better than none.
            let claims = (is_fresh || shared == Shared::Connections).then_some(&*self.others_claims);
            let (limit, others) = (self.terms.limits[shared as usize], Others { claims, brokers: self.terms.brokers });
            let own_limit = |principal: &str| self.terms.own_limit(shared, principal);
            Division::new(shared.claim(), limit, &self.demands[shared as usize], others, own_limit)
        });
        self.all().for_each(|tenant| self.give_shares(tenant, now_ns));
    }

    fn give_shares(&self, tenant: &Tenant, now_ns: u64) {
        for (shared, division) in Shared::ALL.into_iter().zip(&self.divisions) {
            let own_limit = self.terms.own_limit(shared, &tenant.principal);
            let share = match shared {
                Shared::Connections => division.count(&tenant.principal, own_limit),
                _ => division.rate(&tenant.principal, own_limit),
            };
            tenant.set_share(shared, share, now_ns);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    const SECOND_NS: u64 = 1_000_000_000;

    fn tenants(brokers: usize) -> Tenants {
        let mut tenants = Tenants::default();
        tenants.set_terms(Terms { limits: [Some(1_000.0); 4], brokers, ..Terms::default() }, 0);
        tenants
    }

    #[test]
    fn a_flood_with_many_connections_leaves_a_steady_tenant_without_waits() {
        let mut tenants = tenants(1);
        let (flood, steady) = (tenants.open("User:flood", 0), tenants.open("User:steady", 0));
        let (mut muted_until_ns, mut flooded) = ([0; 20], 0);
        for now_ns in (0..20_000).map(|now_ms| now_ms * 1_000_000) {
            for until_ns in muted_until_ns.iter_mut().filter(|until_ns| **until_ns <= now_ns) {
                *until_ns = now_ns + flood.charge(Shared::BytesIn, 50, now_ns).as_nanos() as u64;
                flooded += if now_ns >= 10 * SECOND_NS { 50 } else { 0 };
            }
            if now_ns % (SECOND_NS / 10) == 0 {
                assert_eq!(steady.charge(Shared::BytesIn, 30, now_ns), Duration::ZERO);
            }
            if now_ns % SECOND_NS == SECOND_NS / 2 {
                tenants.end_round(Arc::default(), now_ns);
            }
        }
        assert!((6_800..=7_200).contains(&flooded), "{flooded}");
    }

    #[test]
    fn an_answer_that_is_not_renewed_stops_counting() {
        let (mut tenants, answer) = (tenants(4), Arc::new(Claims::from([("in/used/User:a".into(), 100)])));
        let tenant = tenants.open("User:a", 0);
        let mut rate_at = |seconds| {
            tenants.end_round(answer.clone(), seconds * SECOND_NS);
            tenant.rate(Shared::BytesIn).per_second()
        };
        assert_eq!([rate_at(1), rate_at(5), rate_at(6)], [900.0, 900.0, 250.0]);
    }

    #[test]
    fn idle_tenants_are_forgotten_when_they_are_many_but_no_debt_is() {
        let mut tenants = tenants(1);
        (0..1_000).for_each(|number| drop(tenants.open(&format!("User:{number}"), 0)));
        tenants.open("User:debtor", 0).charge(Shared::BytesIn, 10_000, 0);
        tenants.end_round(Arc::default(), SECOND_NS);
        assert_eq!(tenants.all().map(|it| &*it.principal).collect::<Vec<_>>(), ["User:debtor"]);
    }
}
