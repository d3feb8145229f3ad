//! Applies the limits of serverless mode to a call. `throttling` puts the waits into the answers.
//!
//! | limit | is charged | beyond it |
//! |---|---|---|
//! | bytes in | the tenant's when the request arrives, the partition's at the append | the records are written, and the next request waits |
//! | bytes out | when the answer is made | the answer has no records, or none of that partition |
//! | requests | when the request arrives | the request is handled, and the next one waits |
//! | connections | at a connection's first request after ApiVersions and the login | the connection is closed |
//! | groups | by the request that would create one | GROUP_MAX_SIZE_REACHED |
//! | partitions, mutations | by the active controller | POLICY_VIOLATION, THROTTLING_QUOTA_EXCEEDED |

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use weir_controller::decide::ClusterLimits;
use weir_private::numbers::LEADER_INCARNATION_TAG;
use weir_protocol::api::ApiKey;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::RequestKind;
use weir_protocol::own_topics::USAGE_TOPIC;

use super::call::Call;
use super::table::ListenerKind;
use super::topics::names::is_internal;
use crate::cluster::administration::Administration;
use crate::metering::limits::{Bound, Limits, Tenancy};
use crate::partition::Partition;
use crate::security::{Operation, Resource};

/// The requests that read and change limits.
const FOR_LIMITS: [ApiKey; 5] = [
    ApiKey::DescribeConfigs,
    ApiKey::AlterConfigs,
    ApiKey::IncrementalAlterConfigs,
    ApiKey::DescribeClientQuotas,
    ApiKey::AlterClientQuotas,
];

/// The part of a consumer's read that the limits apply to.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LimitedRead {
    /// Whether it has records that count.
    pub(super) has_records: bool,
    /// The least debt of the partitions that have records and gave none.
    pub(super) partition_debt: Option<Duration>,
}

impl<N: AsRef<Administration>> Call<N> {
    /// Charges a request before its handler runs. Returns false if its connection is one too many.
    pub(super) fn limit(&self, request: &RequestKind, frame_bytes: usize, arrived: Instant) -> bool {
        let Some(limits) = &(*self.node).as_ref().quotas.limits else { return true };
        let (api, is_operator) = (self.header.api_key, || self.allows(Operation::AlterConfigs, Resource::Cluster));
        if self.listener_kind == ListenerKind::Controller || self.is_of_broker(request) {
            return true;
        }
        if FOR_LIMITS.contains(&api) && is_operator() {
            return true;
        }
        let new = || Box::new(Tenancy::new(limits, self.principal().as_str(), arrived));
        let tenancy = self.connection.state.accounts.tenancy.get_or_init(new);
        // The stand-in has charged the tenant. The partition's limit and the bill are the leader's.
        if self.connection.state.is_forwarded() {
            return true;
        }
        // An operator's tool finds the brokers before it changes a limit.
        let finds_brokers = || matches!(api, ApiKey::Metadata | ApiKey::DescribeCluster) && is_operator();
        if api != ApiKey::ApiVersions && !tenancy.count_connection() && !finds_brokers() {
            let (limit, principal) = (tenancy.refuse_connection().name(), self.principal().as_str());
            tracing::warn!(principal, peer = %self.connection.peer_address, "a connection is closed: {limit} is reached");
            return false;
        }
        tenancy.charge_request(arrived);
        if api == ApiKey::Produce {
            tenancy.charge_produce(frame_bytes as u64, arrived);
        }
        self.mute_for(tenancy);
        true
    }

    /// Whether another broker has sent the request. Its client id tells that, except where records are paid for.
    fn is_of_broker(&self, request: &RequestKind) -> bool {
        let claims_it = match request {
            RequestKind::Produce(_) => false,
            RequestKind::Fetch(request) => request.replica_id.0 >= 0 || request.replica_state.replica_id.0 >= 0,
            _ => self.header.client_id.as_deref().is_some_and(is_client_id_of_broker),
        };
        claims_it && self.allows(Operation::ClusterAction, Resource::Cluster)
    }

    /// Whether another broker writes its usage.
    pub(super) fn is_of_usage(&self, request: &RequestKind) -> bool {
        matches!(request, RequestKind::Produce(request) if self.is_usage_of_broker(&request.unknown_tagged_fields))
    }

    /// Whether a Produce request with these tagged fields may write to the internal topic `name`.
    pub(super) fn writes_usage(&self, name: &str, tagged_fields: &BTreeMap<i32, Bytes>) -> bool {
        name == USAGE_TOPIC && self.is_usage_of_broker(tagged_fields)
    }

    /// Only nodes know a broker's incarnation, so clients cannot forge usage even where there are no ACLs.
    fn is_usage_of_broker(&self, tagged_fields: &BTreeMap<i32, Bytes>) -> bool {
        let Some(proof) = tagged_fields.get(&LEADER_INCARNATION_TAG) else { return false };
        let image = self.image();
        let this = image.broker((*self.node).as_ref().id);
        this.is_some_and(|this| **proof == *this.incarnation_id.as_bytes())
            && self.allows(Operation::ClusterAction, Resource::Cluster)
    }

    /// The connection's part in the limits; `None` outside of serverless mode, and for other brokers.
    pub(super) fn tenancy(&self) -> Option<&Tenancy> {
        self.connection.state.accounts.tenancy.get().map(Box::as_ref)
    }

    /// The same, if the limits apply to this partition.
    pub(super) fn tenancy_in(&self, partition: &Partition) -> Option<&Tenancy> {
        self.tenancy().filter(|_| !is_internal(&partition.topic().name))
    }

    /// Charges records that were appended.
    pub(super) fn charge_append(&self, partition: &Partition, bytes: u64) {
        if let Some(tenancy) = self.tenancy_in(partition) {
            tenancy.on_appended(partition.metered(), bytes, Instant::now());
            self.mute_for(tenancy);
        }
    }

    /// Makes a consumer wait if its tenant is in debt, or else if it got nothing because partitions are. Returns true if
    /// the records that were read must not be sent.
    pub(super) fn withholds(&self, read: LimitedRead, now: Instant) -> bool {
        let Some(tenancy) = self.tenancy() else { return false };
        if let Some(debt) = read.partition_debt.filter(|_| !read.has_records) {
            tenancy.wait_for_partition(debt, now);
        }
        read.has_records && tenancy.withholds_records(now)
    }

    /// The limits that the active controller applies to a change of topics.
    pub(super) fn cluster_limits(&self) -> Option<ClusterLimits> {
        let limits = self.limits()?;
        let (max_partitions, max_mutations) = (limits.value(Bound::Partitions), limits.value(Bound::Mutations));
        Some(ClusterLimits { max_partitions, max_mutations, allowance: None })
    }

    /// Counts a refusal or a wait that the active controller has given for the limit with this key.
    pub(super) fn note_limit(&self, key: &str) {
        if let Some((tenancy, bound)) = self.tenancy().zip(Bound::ALL.into_iter().find(|it| it.name() == key)) {
            tenancy.note_refusal(bound);
        }
    }

    fn limits(&self) -> Option<&Limits> {
        (*self.node).as_ref().quotas.limits.as_deref()
    }

    /// The answer may wait for replicas, or there may be none: the requests behind this one must not pass.
    fn mute_for(&self, tenancy: &Tenancy) {
        if let Some(until) = tenancy.waits_until() {
            self.connection.mute_until(until);
        }
    }
}

impl Call {
    /// Refuses a request that would create a group beyond the limit. `may_create` is false for a member's request.
    pub(super) fn admit_group(&self, group_id: &str, may_create: bool) -> Result<(), ErrorCode> {
        let Some(limits) = self.limits().filter(|_| may_create) else { return Ok(()) };
        if !self.node.groups.would_be_new(group_id) || limits.admit_group() {
            return Ok(());
        }
        self.note_limit(Bound::Groups.name());
        // Of the requests that create a group, only ConsumerGroupHeartbeat has a message in its answer.
        let (limit, principal) = (Bound::Groups.name(), self.principal().as_str());
        tracing::warn!(principal, "a new group is rejected: {limit} is reached; delete groups, or raise it");
        Err(ErrorCode::GroupMaxSizeReached)
    }
}

/// Whether a client id has the form of those with which brokers dial each other.
pub(super) fn is_client_id_of_broker(client_id: &str) -> bool {
    broker_of_client_id(client_id).is_some()
}

/// The broker that such a client id names.
pub(super) fn broker_of_client_id(client_id: &str) -> Option<BrokerId> {
    let (id, _) = client_id.strip_prefix("broker-")?.split_once('-')?;
    id.parse().ok().map(BrokerId)
}

/// The message for a group that [`Call::admit_group`] has refused.
pub(super) const TOO_MANY_GROUPS: &str =
    "The cluster has as many groups as serverless.limit.groups allows. Delete groups, or raise that limit.";
