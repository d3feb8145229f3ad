//! The limits and their use on this broker, for `weir cluster usage` and for metrics.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use weir_controller::image::MetadataImage;
use weir_coordinator::is_internal;
use weir_private::usage::{LimitUse, PresentUse, TenantUse};
use weir_protocol::ordered::Ordered;

use super::{Bound, Limits, Shared};

impl Limits {
    /// Each limit of the cluster, with this broker's figure of its use.
    pub fn uses(&self, image: &MetadataImage) -> Vec<(Bound, LimitUse)> {
        let of_tenants = |shared| Some(self.tenants.lock().all().map(|tenant| tenant.used(shared)).sum());
        let partitions = || image.topics().filter(|it| !is_internal(&it.name)).map(|it| it.partition_count() as u64);
        let used = |bound| match bound {
            Bound::ClusterIn => (of_tenants(Shared::BytesIn), true),
            Bound::ClusterOut => (of_tenants(Shared::BytesOut), true),
            Bound::Requests => (of_tenants(Shared::Requests), true),
            Bound::Connections => (of_tenants(Shared::Connections), true),
            Bound::PartitionIn | Bound::PartitionOut => {
                (Some(self.busiest(bound).per_second.load(Ordering::Relaxed)), false)
            }
            Bound::Partitions => (Some(partitions().sum()), false),
            Bound::Groups => (Some(self.groups_here.load(Ordering::Relaxed)), true),
            _ => (None, false),
        };
        let limit_use = |bound: &Bound| {
            let (used, adds_up) = used(*bound);
            (*bound, LimitUse { limit: self.value(*bound), used, adds_up })
        };
        Bound::ALL[..Bound::OF_CLUSTER].iter().map(limit_use).collect()
    }

    /// The limits, and the tenants that are not idle.
    pub fn present_use(&self, image: &MetadataImage) -> PresentUse {
        let limits = self.uses(image).into_iter().map(|(bound, used)| (bound.name().to_owned(), used)).into_map();
        let (tenants, now_ns) = (self.tenants.lock(), self.nanos(Instant::now()));
        let active = tenants.all().filter(|tenant| !tenant.is_idle(now_ns)).map(|tenant| {
            let quota = |shared: Shared| {
                let limit = tenants.terms().own_limit(shared, &tenant.principal).map(|limit| limit as u64);
                (
                    shared.of_tenant().name().to_owned(),
                    LimitUse { limit, used: Some(tenant.used(shared)), adds_up: true },
                )
            };
            let throttled_by = tenant.throttled_by(now_ns).map(|bound| bound.name().to_owned()).collect();
            (tenant.principal.to_string(), TenantUse { quotas: Shared::ALL.map(quota).into(), throttled_by })
        });
        PresentUse { limits, tenants: active.into_map() }
    }

    /// The time in milliseconds for which each limit has made each tenant wait, where it has.
    pub fn waits_of_tenants(&self) -> Vec<(Arc<str>, Bound, u64)> {
        let tenants = self.tenants.lock();
        let all = tenants.all().flat_map(|it| Bound::ALL.map(|bound| (&it.principal, bound, it.waited_ms(bound))));
        all.filter(|(_, _, time_ms)| *time_ms > 0).map(|(who, bound, time_ms)| (who.clone(), bound, time_ms)).collect()
    }
}
