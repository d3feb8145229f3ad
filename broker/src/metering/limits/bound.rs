//! The names of the limits: those of the cluster, and those that a tenant has of its own.

use weir_protocol::quota::QuotaKey;

/// A limit that can hold a client back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bound {
    ClusterIn,
    ClusterOut,
    Requests,
    Connections,
    PartitionIn,
    PartitionOut,
    Partitions,
    Mutations,
    Groups,
    TenantIn,
    TenantOut,
    TenantRequests,
    TenantConnections,
}

impl Bound {
    /// Every limit, in the order of declaration: first the [`Bound::OF_CLUSTER`] that are configuration keys.
    pub const ALL: [Self; 13] = [
        Self::ClusterIn,
        Self::ClusterOut,
        Self::Requests,
        Self::Connections,
        Self::PartitionIn,
        Self::PartitionOut,
        Self::Partitions,
        Self::Mutations,
        Self::Groups,
        Self::TenantIn,
        Self::TenantOut,
        Self::TenantRequests,
        Self::TenantConnections,
    ];

    /// Number of limits of the cluster.
    pub const OF_CLUSTER: usize = Self::TenantIn as usize;

    /// The configuration key, or the name of the quota.
    pub fn name(self) -> &'static str {
        match self {
            Self::ClusterIn => "serverless.limit.cluster.bytes.in",
            Self::ClusterOut => "serverless.limit.cluster.bytes.out",
            Self::Requests => "serverless.limit.requests",
            Self::Connections => "serverless.limit.connections",
            Self::PartitionIn => "serverless.limit.partition.bytes.in",
            Self::PartitionOut => "serverless.limit.partition.bytes.out",
            Self::Partitions => "serverless.limit.partitions",
            Self::Mutations => "serverless.limit.partition.mutations",
            Self::Groups => "serverless.limit.groups",
            Self::TenantIn => QuotaKey::ClusterProducerByteRate.name(),
            Self::TenantOut => QuotaKey::ClusterConsumerByteRate.name(),
            Self::TenantRequests => QuotaKey::ClusterRequestRate.name(),
            Self::TenantConnections => QuotaKey::ClusterConnections.name(),
        }
    }
}

/// A thing of which the cluster and each tenant have a limit, and which brokers divide among them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shared {
    BytesIn,
    BytesOut,
    Requests,
    Connections,
}

impl Shared {
    /// Every such thing, in the order of declaration.
    pub(super) const ALL: [Self; 4] = [Self::BytesIn, Self::BytesOut, Self::Requests, Self::Connections];

    /// The name in claims. Nodes of two releases must agree in it.
    pub(super) fn claim(self) -> &'static str {
        ["in", "out", "requests", "connections"][self as usize]
    }

    pub(super) fn of_cluster(self) -> Bound {
        [Bound::ClusterIn, Bound::ClusterOut, Bound::Requests, Bound::Connections][self as usize]
    }

    pub(super) fn of_tenant(self) -> Bound {
        [Bound::TenantIn, Bound::TenantOut, Bound::TenantRequests, Bound::TenantConnections][self as usize]
    }
}
