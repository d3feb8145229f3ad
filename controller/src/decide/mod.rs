//! Pure decisions: each takes a request and an image, and returns records and a response.
//!
//! Has one file for each request. A decision reads the image but never changes it, and uses no clock, random source,
//! socket or log: ids, seeds and the offset of its records are arguments ([`Context`]). The requests of a batch are
//! decided one after the other against a working image: clone the applied image, which costs nothing, and apply each
//! decision's records to the clone before deciding the next request.
//!
//! Errors have the codes and texts of Apache Kafka 4.3's controller, because clients show them to users.
//!
//! Invariant: the records of a decision apply without error to the image against which it was made.
//! `invariants` asserts further ones.

mod access_keys;
mod acls;
mod allocate_producer_ids;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition;
mod alter_partition_reassignments;
mod api_error;
mod assign_replicas_to_dirs;
mod automatic_features;
mod backups;
mod balancer;
mod broker_heartbeat;
mod catalog;
mod common_bucket;
mod config_changes;
mod config_effects;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_topics;
mod elect_leaderless;
mod elect_leaders;
mod election;
mod eligible;
mod fence_broker;
mod form_cluster;
mod full_log_dirs;
mod hold_deletions;
mod incremental_alter_configs;
mod internal_replication;
mod invariants;
mod links;
mod lost_directories;
mod manual_assignment;
mod metered;
mod move_pointers;
mod note_fleet;
mod note_session;
mod note_session_secret;
mod note_vote;
mod placement;
mod preferred_leaders;
mod register_broker;
mod report_logs;
mod restore;
mod restore_topic;
mod scram_credentials;
mod security_version;
mod topic_name;
mod undo;
mod unregister_broker;
mod update_features;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_private::balancer::Unpin;
use weir_protocol::ids::{Offset, TopicPartition};

use crate::image::{DeletionHold, MetadataImage};
use crate::quota::QuotaWindow;
use crate::record::MetadataRecord;
use election::ElectionContext;

pub use access_keys::{AccessKeyRequest, AccessKeyResponse};
pub use acls::{CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse};
pub use allocate_producer_ids::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, PRODUCER_ID_BLOCK_SIZE, ProducerIdBlock,
};
pub use alter_client_quotas::{AlterClientQuotasRequest, AlterClientQuotasResponse, QuotaAlteration};
pub use alter_configs::{AlterConfigsRequest, ResourceConfigValues};
pub use alter_partition::{
    AlterPartitionRequest, AlterPartitionResponse, AlteredPartition, IsrMember, PartitionIsrChange, PartitionIsrResult,
    TopicIsrChanges, TopicIsrResults,
};
pub use alter_partition_reassignments::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, PartitionReassignment,
    PartitionReassignmentResult,
};
pub use api_error::ApiError;
pub use assign_replicas_to_dirs::{
    AssignReplicasToDirsRequest, AssignReplicasToDirsResponse, MAX_ASSIGNMENTS_PER_REQUEST, ReplicaDirectory,
};
pub use automatic_features::{HELD_FEATURES, first_feature_levels, follows_upgrade, is_held, pending_features};
pub use backups::{BackupsRequest, BackupsResponse, Lineage};
pub(crate) use balancer::can_cancel;
pub use balancer::{RebalanceRequest, former_replicas};
pub use broker_heartbeat::{BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerState};
pub use catalog::{AnyConfig, ConfigCatalog};
pub use common_bucket::{bucket_feature, common_bucket};
pub use config_changes::{AlterConfigsResponse, ResourceResult};
pub use config_effects::MAX_CONFIG_EFFECTS;
pub use create_partitions::{CreatePartitionsRequest, CreatePartitionsResponse, CreatePartitionsResult, NewPartitions};
pub use create_topics::{
    CreateTopicResult, CreateTopicsRequest, CreateTopicsResponse, CreatedTopic, NewTopic, awaited_brokers,
};
pub use delegation_tokens::{DelegationTokenRequest, DelegationTokenResponse, MAX_DELEGATION_TOKENS};
pub use delete_topics::{DeleteTopicResult, DeleteTopicsRequest, DeleteTopicsResponse, DeletedTopic, TopicRef};
pub use elect_leaderless::{ElectLeaderlessRequest, ElectLeaderlessResponse};
pub use elect_leaders::{ElectLeadersRequest, ElectLeadersResponse, ElectionType, PartitionElectionResult};
pub use fence_broker::{FenceBrokerRequest, FenceBrokerResponse};
pub use form_cluster::{FormClusterRequest, FormClusterResponse};
pub use full_log_dirs::FullLogDirs;
pub use hold_deletions::HoldDeletionsRequest;
pub use incremental_alter_configs::{
    ConfigOperation, ConfigOperationType, IncrementalAlterConfigsRequest, ResourceConfigOperations,
};
pub use internal_replication::internal_replication_raises;
pub use links::{
    DrillAccess, EPOCH_MARGIN, FIRST_ID_AFTER_LINK, LinkChange, LinkChangeRequest, LinkChangeResponse, MAX_LINKS,
    Offered, Rewind, SourceTopic, check_new_link, is_of_another_cluster, origins_here, right_id,
    users_with_own_password,
};
pub use lost_directories::is_on_other_disks;
pub use manual_assignment::ReplicaAssignment;
pub use metered::{ClusterLimits, MeteredRequest, MeteredResponse};
pub use move_pointers::{
    AdvanceSweepRequest, AdvanceSweepResponse, MAX_POINTER_MOVES, MovePointersRequest, MovePointersResponse,
    PointerChange, PointerMove, Upload,
};
pub use note_fleet::{NoteFleetRequest, NoteFleetResponse};
pub use note_session::NoteSessionRequest;
pub use note_session_secret::{NoteSessionSecretRequest, session_secret};
pub use note_vote::{NoteVoteRequest, NoteVoteResponse, REMOVED_VOTERS, removed_voters};
pub use preferred_leaders::returnable_leaderships;
pub use register_broker::{LogState, RegisterBrokerRequest, RegisterBrokerResponse};
pub use report_logs::{
    LogReport, MAX_REPORTED_EPOCHS, Report, ReportLogsRequest, ReportLogsResponse, awaits_reports, missing_reports,
};
pub use restore::{RESTORE_EPOCH_MARGIN, RestoreRequest, RestoreResponse};
pub use restore_topic::RestoreTopicRequest;
pub use scram_credentials::{
    AlterScramCredentialsRequest, AlterScramCredentialsResponse, CredentialChange, StoreFirstCredentialsRequest,
    StoreFirstCredentialsResponse,
};
pub use security_version::MAX_RECORDS_PER_REQUEST;
pub use topic_name::{CLUSTER_METADATA_TOPIC, MAX_TOPIC_NAME_LENGTH, check_topic_name};
pub use undo::{NewStart, Stamp, StampedRequest, UndoRequest, UndoResponse, Undoable};
pub use unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
pub use update_features::{
    ControllerFeatures, FeatureUpdate, FeatureUpdateType, UpdateFeaturesRequest, UpdateFeaturesResponse, check_brokers,
};

/// The most partitions that one request may create (Kafka's `MAX_PARTITIONS_PER_BATCH`).
pub const MAX_PARTITIONS_PER_REQUEST: usize = 10_000;

/// Inputs of a decision besides the image and the request.
pub struct Context<'a> {
    /// The offset in the metadata log that this decision's records will get; it becomes the broker epoch of a
    /// registration.
    pub next_offset: Offset,
    /// Random seed for the choice between equal brokers in placement; fresh for each request.
    pub seed: u64,
    /// Returns an unused id for a topic or an ACL: random, and neither zero nor one.
    pub fresh_topic_id: &'a mut dyn FnMut() -> Uuid,
    /// The meaning of configs.
    pub catalog: &'a dyn ConfigCatalog,
    /// Defaults from the controller's own configuration.
    pub defaults: &'a Defaults,
    /// The log directories that refuse clients for lack of room.
    pub full_log_dirs: &'a FullLogDirs,
}

impl<'a> Context<'a> {
    /// The part that elections need.
    fn of_elections(&self) -> ElectionContext<'a> {
        ElectionContext { catalog: self.catalog, full_log_dirs: self.full_log_dirs }
    }
}

/// The levels of each feature that a build can run: lowest, highest. A missing feature can only be off (level 0).
pub type SupportedFeatures = BTreeMap<Arc<str>, (i16, i16)>;

/// Defaults from the controller's own configuration, for values that a request leaves open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Defaults {
    /// `num.partitions`.
    pub num_partitions: i32,
    /// `default.replication.factor`.
    pub replication_factor: i16,
    /// Whether `replication_factor` is a default that no operator set. If there are fewer brokers, a topic then gets
    /// one replica on each.
    pub replication_follows_brokers: bool,
    /// The brokers that this default waits for, because the configuration announces them. At most `replication_factor`.
    pub announced_brokers: usize,
    /// Whether this controller encrypts its data at rest.
    pub has_master_key: bool,
    /// Replication factor of internal topics, by name, once there are as many active brokers.
    pub internal_replication: BTreeMap<Arc<str>, i16>,
    /// `delete.topic.enable`.
    pub delete_topic_enable: bool,
    /// The levels of each feature that this binary can run.
    pub supported_features: SupportedFeatures,
    /// The features that the cluster finalizes by itself, a day after every node supports them.
    pub automatic_features: BTreeSet<Arc<str>>,
    /// `auto.finalize.features.enable`.
    pub auto_finalize_features: bool,
    /// Time from the last restart of an upgrade until its features are finalized. A downgrade is possible meanwhile.
    pub finalize_delay: Duration,
    /// Whether `balancer.enable` is `if-new`.
    pub balances_if_new: bool,
    /// `controller.quota.window.num` and `controller.quota.window.size.seconds`.
    pub mutation_window: QuotaWindow,
}

impl Defaults {
    /// The `finalize_delay` of a node.
    pub const FINALIZE_DELAY: Duration = Duration::from_secs(24 * 60 * 60);
}

impl Default for Defaults {
    fn default() -> Self {
        Self {
            num_partitions: 1,
            replication_factor: 1,
            replication_follows_brokers: false,
            announced_brokers: 0,
            has_master_key: false,
            internal_replication: BTreeMap::new(),
            delete_topic_enable: true,
            supported_features: BTreeMap::new(),
            automatic_features: BTreeSet::new(),
            auto_finalize_features: true,
            finalize_delay: Self::FINALIZE_DELAY,
            balances_if_new: false,
            mutation_window: QuotaWindow::default(),
        }
    }
}

/// The outcome of a request: records to apply together, and the answer to send once they are applied.
#[derive(Clone, Debug, PartialEq)]
pub struct Decision<R = ControllerResponse> {
    /// The records, empty if nothing changes.
    pub records: Vec<MetadataRecord>,
    /// The answer.
    pub response: R,
}

impl<R> Decision<R> {
    /// Makes a decision that changes nothing.
    fn unchanged(response: R) -> Self {
        Self { records: Vec::new(), response }
    }

    fn map<S>(self, wrap: impl FnOnce(R) -> S) -> Decision<S> {
        Decision { records: self.records, response: wrap(self.response) }
    }
}

/// A request, tied to the type of its answer.
pub trait Request: Into<ControllerRequest> {
    /// The controller's answer to this request.
    type Answer;

    /// The answer in `response`; `None` if `response` answers another kind of request.
    fn answer(response: ControllerResponse) -> Option<Self::Answer>;
}

impl Request for ControllerRequest {
    type Answer = ControllerResponse;

    fn answer(response: ControllerResponse) -> Option<ControllerResponse> {
        Some(response)
    }
}

macro_rules! requests {
    ($($(#[$doc:meta])* $variant:ident($request:ty) -> $response:ty = $decide:path;)*) => {
        /// A change that a client, a broker or the controller itself requests.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        pub enum ControllerRequest {
            $($(#[$doc])* $variant($request),)*
            /// Any of these, with deletions that can be undone.
            Stamped(StampedRequest),
        }

        /// The answer to the request of the same name.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        pub enum ControllerResponse {
            $($(#[$doc])* $variant($response),)*
        }

        impl ControllerRequest {
            /// The request's name, for log and error messages.
            pub fn name(&self) -> &'static str {
                match self { $(Self::$variant(_) => stringify!($variant),)*
                    Self::Stamped(stamped) => stamped.request.name(), }
            }
        }

        /// Decides one request against an image.
        pub fn decide(image: &MetadataImage, request: &ControllerRequest, context: &mut Context<'_>) -> Decision {
            let decision = match request {
                $(ControllerRequest::$variant(request) => {
                    $decide(image, request, context).map(ControllerResponse::$variant)
                })*
                ControllerRequest::Stamped(stamped) => undo::decide_stamped(image, stamped, context),
            };
            invariants::assert_kept(image, &decision.records);
            decision
        }

        $(impl From<$request> for ControllerRequest {
            fn from(request: $request) -> Self {
                Self::$variant(request)
            }
        })*

        $(impl Request for $request {
            type Answer = $response;

            fn answer(response: ControllerResponse) -> Option<$response> {
                if let ControllerResponse::$variant(answer) = response { Some(answer) } else { None }
            }
        })*
    };
}

requests! {
    /// Give an id to a cluster that has none.
    FormCluster(FormClusterRequest) -> FormClusterResponse = form_cluster::decide;
    /// Register a broker that starts.
    RegisterBroker(RegisterBrokerRequest) -> RegisterBrokerResponse = register_broker::decide;
    /// Remove a broker that is gone for good.
    UnregisterBroker(UnregisterBrokerRequest) -> UnregisterBrokerResponse = unregister_broker::decide;
    /// Take a broker's heartbeat, with which it may also ask to stop.
    BrokerHeartbeat(BrokerHeartbeatRequest) -> BrokerHeartbeatResponse = broker_heartbeat::decide;
    /// Fence a broker that is silent or dead.
    FenceBroker(FenceBrokerRequest) -> FenceBrokerResponse = fence_broker::decide;
    /// Create topics.
    CreateTopics(CreateTopicsRequest) -> CreateTopicsResponse = create_topics::decide;
    /// Delete topics.
    DeleteTopics(DeleteTopicsRequest) -> DeleteTopicsResponse = delete_topics::decide;
    /// Add partitions to topics.
    CreatePartitions(CreatePartitionsRequest) -> CreatePartitionsResponse = create_partitions::decide;
    /// Set, delete, append to or subtract from single configs.
    IncrementalAlterConfigs(IncrementalAlterConfigsRequest) -> AlterConfigsResponse
        = incremental_alter_configs::decide;
    /// Replace all configs of resources.
    AlterConfigs(AlterConfigsRequest) -> AlterConfigsResponse = alter_configs::decide;
    /// Hand a block of producer ids to a broker.
    AllocateProducerIds(AllocateProducerIdsRequest) -> AllocateProducerIdsResponse = allocate_producer_ids::decide;
    /// Elect leaders at an operator's request.
    ElectLeaders(ElectLeadersRequest) -> ElectLeadersResponse = elect_leaders::decide;
    /// Elect leaders for partitions without one.
    ElectLeaderless(ElectLeaderlessRequest) -> ElectLeaderlessResponse = elect_leaderless::decide;
    /// Change the ISRs of partitions as their leader requests.
    AlterPartition(AlterPartitionRequest) -> AlterPartitionResponse = alter_partition::decide;
    /// Move partitions to other replicas.
    AlterPartitionReassignments(AlterPartitionReassignmentsRequest) -> AlterPartitionReassignmentsResponse
        = alter_partition_reassignments::decide;
    /// Start and cancel moves of the balancer.
    Rebalance(RebalanceRequest) -> Vec<TopicPartition> = balancer::rebalance;
    /// Let the balancer move partitions that an operator has placed.
    Unpin(Unpin) -> Result<usize, ApiError> = balancer::unpin;
    /// Record the log directories of a broker's replicas.
    AssignReplicasToDirs(AssignReplicasToDirsRequest) -> AssignReplicasToDirsResponse
        = assign_replicas_to_dirs::decide;
    /// Take a broker's report on its logs of partitions without a leader.
    ReportLogs(ReportLogsRequest) -> ReportLogsResponse = report_logs::decide;
    /// Record that an operator removed a controller's vote, or gave it back.
    NoteVote(NoteVoteRequest) -> NoteVoteResponse = note_vote::decide;
    /// Record the stages of the brokers that serverless mode has added.
    NoteFleet(NoteFleetRequest) -> NoteFleetResponse = note_fleet::decide;
    /// Records the secret of the console's sessions.
    NoteSessionSecret(NoteSessionSecretRequest) -> bool = note_session_secret::decide;
    /// Records a sign-out from the console, or a key that vouches for sessions.
    NoteSession(NoteSessionRequest) -> bool = note_session::decide;
    /// Finalize feature levels.
    UpdateFeatures(UpdateFeaturesRequest) -> UpdateFeaturesResponse = update_features::decide;
    /// Create ACLs.
    CreateAcls(CreateAclsRequest) -> CreateAclsResponse = acls::create;
    /// Delete ACLs.
    DeleteAcls(DeleteAclsRequest) -> DeleteAclsResponse = acls::delete;
    /// Set and delete users' SCRAM credentials.
    AlterScramCredentials(AlterScramCredentialsRequest) -> AlterScramCredentialsResponse = scram_credentials::alter;
    /// Store the credentials in a node's file, if no node has done so.
    StoreFirstCredentials(StoreFirstCredentialsRequest) -> StoreFirstCredentialsResponse
        = scram_credentials::store_first;
    /// Create, renew or expire a delegation token.
    DelegationToken(DelegationTokenRequest) -> DelegationTokenResponse = delegation_tokens::decide;
    /// Store or delete an access key.
    AccessKey(AccessKeyRequest) -> AccessKeyResponse = access_keys::decide;
    /// Set and remove client quotas.
    AlterClientQuotas(AlterClientQuotasRequest) -> AlterClientQuotasResponse = alter_client_quotas::decide;
    /// Commit uploads to the bucket, and raise the starts of tiered logs.
    MovePointers(MovePointersRequest) -> MovePointersResponse = move_pointers::decide;
    /// Raise the sweep number of the bucket.
    AdvanceSweep(AdvanceSweepRequest) -> AdvanceSweepResponse = move_pointers::advance_sweep;
    /// Take a step of a restore, or give the cluster its generation.
    Restore(RestoreRequest) -> RestoreResponse = restore::decide;
    /// Announce a backup, or take a new generation.
    Backups(BackupsRequest) -> BackupsResponse = backups::decide;
    /// Begin or end the hold on deletions.
    HoldDeletions(HoldDeletionsRequest) -> Option<DeletionHold> = hold_deletions::decide;
    /// Create a topic from a backup.
    RestoreTopic(RestoreTopicRequest) -> CreateTopicResult = restore_topic::decide;
    /// Give the partitions of a tiered topic their earlier starts back.

    /// Hide records, or take a change back, or make it final.
    Undo(UndoRequest) -> UndoResponse = undo::decide;
    /// Change a link, or its topics.
    LinkChange(LinkChangeRequest) -> LinkChangeResponse = links::decide;
    /// Change topics as far as a client's quota allows.
    Metered(MeteredRequest) -> MeteredResponse = metered::decide;
}

impl ControllerRequest {
    /// Whether the records may be applied in parts if they do not fit one change.
    ///
    /// A broker that departs or returns changes many partitions, each independently of the others. On a departure the
    /// broker's own record comes last, so that the remaining partitions are decided anew after an interruption. On a
    /// return it comes first, and [`ElectLeaderlessRequest`] finds the remaining partitions.
    pub fn is_divisible(&self) -> bool {
        matches!(
            self,
            Self::RegisterBroker(_) | Self::FenceBroker(_) | Self::UnregisterBroker(_) | Self::BrokerHeartbeat(_)
        )
    }
}
