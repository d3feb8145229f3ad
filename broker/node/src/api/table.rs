//! The administrative APIs, one row each. [`weir_broker::api::table`] explains a row, and has those of all other APIs.

use std::sync::Arc;

use weir_broker::api::table::{Api, ApiHandler, PrivateRow, misdecoded};
use weir_broker::security::{Operation, ResourceType};
use weir_broker::{api_row, private_row};
use weir_copies::Copies;
use weir_private::numbers::PrivateApi;
use weir_protocol::api::ApiKey;
use weir_protocol::messages::RequestKind;

/// By key.
pub(crate) static TABLE: &[Api] = &[
    api_row!(CreateTopics, AnyNode, topics::create_topics::handle, [Create on Cluster | Topic, DescribeConfigs on Topic]),
    api_row!(DeleteTopics, AnyNode, topics::delete_topics::handle, [Delete on Cluster | Topic, Describe on Topic]),
    api_row!(DescribeAcls, AnyNode, security::acls::describe, [Describe on Cluster]),
    api_row!(CreateAcls, AnyNode, security::acls::create, [Alter on Cluster]),
    api_row!(DeleteAcls, AnyNode, security::acls::delete, [Alter on Cluster]),
    api_row!(DescribeConfigs, AnyNode, settings::describe_configs::handle, [DescribeConfigs on Cluster | Topic | Group]),
    api_row!(AlterConfigs, AnyNode, settings::alter_configs::replace, [AlterConfigs on Cluster | Topic | Group]),
    api_row!(AlterReplicaLogDirs, Broker, topics::alter_replica_log_dirs::handle, [Alter on Cluster]),
    api_row!(DescribeLogDirs, Broker, topics::describe_log_dirs::handle, [Describe on Cluster]),
    api_row!(CreatePartitions, AnyNode, topics::create_partitions::handle, [Alter on Topic]),
    api_row!(CreateDelegationToken, AnyNode, security::delegation_tokens::create, [CreateTokens on User]),
    api_row!(RenewDelegationToken, AnyNode, security::delegation_tokens::renew, []),
    api_row!(ExpireDelegationToken, AnyNode, security::delegation_tokens::expire, []),
    api_row!(DescribeDelegationToken, AnyNode, security::delegation_tokens::describe,
        [Describe on DelegationToken, DescribeTokens on User]),
    api_row!(ElectLeaders, AnyNode, topics::elect_leaders::handle, [Alter on Cluster]),
    api_row!(IncrementalAlterConfigs, AnyNode, settings::alter_configs::change, [AlterConfigs on Cluster | Topic | Group]),
    api_row!(AlterPartitionReassignments, AnyNode, topics::alter_partition_reassignments::handle, [Alter on Cluster]),
    api_row!(ListPartitionReassignments, AnyNode, topics::list_partition_reassignments::handle, [Describe on Cluster]),
    api_row!(DescribeClientQuotas, Broker, settings::client_quotas::describe, [DescribeConfigs on Cluster]),
    api_row!(AlterClientQuotas, AnyNode, settings::client_quotas::alter, [AlterConfigs on Cluster]),
    api_row!(DescribeUserScramCredentials, AnyNode, security::scram_credentials::describe,
        [Describe on Cluster, ClusterAction on Cluster]),
    api_row!(AlterUserScramCredentials, AnyNode, security::scram_credentials::alter, [Alter on Cluster]),
    api_row!(DescribeQuorum, AnyNode, cluster::describe_quorum::handle, [Describe on Cluster]),
    api_row!(UpdateFeatures, AnyNode, cluster::update_features::handle, [Alter on Cluster]),
    api_row!(DescribeCluster, AnyNode, cluster::describe_cluster::handle, [Describe on Cluster, Alter on Cluster]),
    api_row!(UnregisterBroker, AnyNode, cluster::unregister_broker::handle, [Alter on Cluster]),
    api_row!(ListConfigResources, Broker, settings::list_config_resources::handle, [DescribeConfigs on Cluster]),
    api_row!(AddRaftVoter, AnyNode, cluster::raft_voters::add, [Alter on Cluster]),
    api_row!(RemoveRaftVoter, AnyNode, cluster::raft_voters::remove, [Alter on Cluster]),
    api_row!(UnregisterController, AnyNode, cluster::unregister_controller::handle, [Alter on Cluster]),
];

/// The APIs of Weir's own on the listeners of brokers. They are never advertised.
pub(crate) fn private_table(copies: &Arc<Copies>) -> Vec<PrivateRow> {
    vec![
        private_row!(Accounts, security::accounts::handle, [Describe on Cluster, Alter on Cluster]),
        private_row!(Autoscale, cluster::autoscale::handle, [Describe on Cluster]),
        private_row!(Balancer, cluster::balancer::describe, [Describe on Cluster]),
        private_row!(Unpin, cluster::balancer::unpin, [Alter on Cluster]),
        private_row!(BucketUsage, copies::bucket_usage::handle, [Describe on Cluster]),
        private_row!(Usage, cluster::usage::handle, [DescribeConfigs on Cluster]),
        private_row!(Groups, consumers::group_lags::handle, [Describe on Group, Describe on Topic]),
        private_row!(Rebalances, consumers::rebalances::handle, [Describe on Group, Describe on Topic]),
        private_row!(History, cluster::history::handle, [Describe on Cluster, Describe on Topic, Describe on Group]),
        private_row!(Backup, copies::backup::handle(copies), [ClusterAction on Cluster]),
        private_row!(Topics, topics::topic_figures::handle, [Describe on Topic | Cluster]),
        private_row!(Cost, cluster::cost::handle, [Describe on Cluster | Topic]),
        private_row!(Clients, cluster::clients::handle, [Describe on Cluster | Topic]),
        private_row!(
            Refusals,
            security::refusals::handle,
            [Describe on Cluster | Topic | Group | TransactionalId, Alter on Cluster]
        ),
        private_row!(LostRecords, copies::lost_records::handle(copies), [Alter on Cluster, Delete on Topic]),
        private_row!(FindRegistry, cluster::find_registry::handle, []),
        private_row!(SignIn, security::sign_in::handle, [ClusterAction on Cluster, Alter on Cluster]),
        private_row!(
            Deliveries,
            copies::deliveries::handle,
            [Describe on Cluster | Topic, Alter on Cluster, Read on Topic]
        ),
        private_row!(Links, copies::links::handle(copies), [DescribeConfigs on Cluster, Alter on Cluster]),
        private_row!(
            TopicRestore,
            copies::topic_restore::handle(copies),
            [Alter on Cluster, Create on Cluster | Topic, Read on Topic, Describe on Topic | Group]
        ),
        private_row!(Backups, copies::backups::handle(copies), [DescribeConfigs on Cluster, Alter on Cluster]),
        private_row!(Undo, undo::handle, [Alter on Cluster, Create on Cluster | Topic, Delete on Topic, AlterConfigs on Topic, Read on Topic | Group]),
        private_row!(Stored, undo::stored, [ClusterAction on Cluster]),
        private_row!(LinkStep, copies::links::handle_step(copies), [ClusterAction on Cluster]),
    ]
}

#[cfg(test)]
mod tests {
    use weir_broker::api::table::{ListenerKind, advertised};

    use super::*;

    #[test]
    fn every_api_has_one_row() {
        assert!(advertised(TABLE, ListenerKind::Broker).is_sorted_by(|one, next| (one.key as i16) < next.key as i16));
    }

    #[test]
    fn a_controller_listener_offers_what_administers_and_no_data() {
        let is_built = |key, on| advertised(TABLE, on).iter().any(|api| api.key == key);
        for administers in
            [ApiKey::ApiVersions, ApiKey::CreateTopics, ApiKey::DescribeCluster, ApiKey::UnregisterBroker]
        {
            assert!(is_built(administers, ListenerKind::Controller), "{administers:?}");
        }
        for of_brokers in [ApiKey::Fetch, ApiKey::Produce, ApiKey::Metadata, ApiKey::JoinGroup, ApiKey::DescribeLogDirs]
        {
            assert!(is_built(of_brokers, ListenerKind::Broker), "{of_brokers:?}");
            assert!(!is_built(of_brokers, ListenerKind::Controller), "{of_brokers:?}");
        }
    }
}
