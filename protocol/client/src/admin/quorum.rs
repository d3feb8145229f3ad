//! The metadata quorum and its members (KIP-595, KIP-853), and the removal of brokers that are gone for good.

use futures_util::future::BoxFuture;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::add_raft_voter_request::Listener;
use weir_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use weir_protocol::messages::describe_quorum_response::PartitionData as DescribedQuorum;
use weir_protocol::messages::{
    AddRaftVoterRequest, ApiKey, BrokerId as WireBrokerId, DescribeQuorumRequest, RemoveRaftVoterRequest, StrBytes,
    TopicName, UnregisterBrokerRequest, UnregisterBrokerResponse,
};

use crate::admin::{code_of_change, retry_code};
use crate::{Address, Admin, ClientError};
use uuid::Uuid;

const METADATA_TOPIC: &str = "__cluster_metadata";

impl Admin {
    /// DescribeQuorum: voters and observers, and how far each has read the metadata.
    pub fn describe_quorum(&self) -> BoxFuture<'_, Result<DescribedQuorum, ClientError>> {
        Box::pin(async move {
            let topic = TopicName(StrBytes::from_static_str(METADATA_TOPIC));
            let asked = TopicData::default().with_topic_name(topic).with_partitions(vec![PartitionData::default()]);
            let request = DescribeQuorumRequest::default().with_topics(vec![asked]);
            let response = self.client().ask_any(&request).await?;
            let api = ApiKey::DescribeQuorum;
            self.check_code(api, "the quorum", response.error_code, response.error_message.as_ref())?;
            let described = response.topics.into_iter().flat_map(|topic| topic.partitions).next();
            let described = described.ok_or_else(|| self.missing(api, "the quorum"))?;
            self.check_code(api, "the quorum", described.error_code, described.error_message.as_ref())?;
            Ok(described)
        })
    }

    /// AddRaftVoter: makes a running controller a voter. `listeners` are its controller listeners by name.
    pub fn add_voter<'a>(
        &'a self,
        voter: BrokerId,
        directory: Uuid,
        listeners: &'a [(String, Address)],
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let listeners = listeners.iter().map(|(name, address)| {
                Listener::default()
                    .with_name(StrBytes::from_string(name.clone()))
                    .with_host(StrBytes::from_string(address.host.clone()))
                    .with_port(address.port)
            });
            let request = AddRaftVoterRequest::default()
                .with_cluster_id(self.cluster_id())
                .with_timeout_ms(self.timeout_ms())
                .with_voter_id(voter.get())
                .with_voter_directory_id(directory)
                .with_listeners(listeners.collect());
            let (response, is_repetition) = self.client().change_through_any(&request).await?;
            let subject = format!("voter {voter}");
            // A node whose former directory has the vote is refused with the same code.
            if is_repetition && response.error_code == ErrorCode::DuplicateVoter.code() {
                let quorum = self.describe_quorum().await?;
                let mut votes = quorum.current_voters.iter().filter(|known| known.replica_id.0 == voter.get());
                if votes.any(|known| known.replica_directory_id == directory) {
                    return Ok(());
                }
            }
            self.check_code(ApiKey::AddRaftVoter, &subject, response.error_code, response.error_message.as_ref())
        })
    }

    /// RemoveRaftVoter: takes a controller's vote away.
    pub fn remove_voter(&self, voter: BrokerId, directory: Uuid) -> BoxFuture<'_, Result<(), ClientError>> {
        Box::pin(async move {
            let request = RemoveRaftVoterRequest::default()
                .with_cluster_id(self.cluster_id())
                .with_voter_id(voter.get())
                .with_voter_directory_id(directory);
            let (response, is_repetition) = self.client().change_through_any(&request).await?;
            let subject = format!("voter {voter}");
            // The only voter, which has to stay, is refused with the same code.
            if is_repetition && response.error_code == ErrorCode::VoterNotFound.code() {
                let quorum = self.describe_quorum().await?;
                if !quorum.current_voters.iter().any(|known| known.replica_id.0 == voter.get()) {
                    return Ok(());
                }
            }
            self.check_code(ApiKey::RemoveRaftVoter, &subject, response.error_code, response.error_message.as_ref())
        })
    }

    /// Id of the cluster that a change is meant for, from the metadata; null if the brokers reported none. It is always
    /// set, because the request's default is an empty string, which is no cluster's id.
    fn cluster_id(&self) -> Option<StrBytes> {
        self.client().metadata().cluster_id.clone().map(StrBytes::from_string)
    }

    /// UnregisterBroker: removes a broker that will not come back.
    pub fn unregister_broker(&self, broker: BrokerId) -> BoxFuture<'_, Result<(), ClientError>> {
        Box::pin(async move {
            let request = UnregisterBrokerRequest::default().with_broker_id(WireBrokerId(broker.get()));
            let code = |response: &UnregisterBrokerResponse| retry_code([response.error_code]);
            let (response, is_repetition) = self.client().change(&request, code).await?;
            let subject = format!("broker {broker}");
            let code = code_of_change(response.error_code, is_repetition, ErrorCode::BrokerIdNotRegistered);
            self.check_code(ApiKey::UnregisterBroker, &subject, code, response.error_message.as_ref())
        })
    }
}
