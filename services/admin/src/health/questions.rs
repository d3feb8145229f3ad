//! Asks the cluster everything that the checks need: all at once, and no longer than the time that is given.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use weir_client::host::Resource;
use weir_client::{Address, Admin, ClientError, ConfigResource, Metadata, PartitionMetadata};
use weir_controller::autoscale::{FLEET, Fleet};
use weir_private::troubles::Trouble;
use weir_protocol::acl::Operation;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::survey::{Answer, Contact, NoAnswer, Reader, Survey};
use crate::failure::reason;
use crate::quorum::Quorum;
use crate::setting::Setting;
use crate::zone_risk::{MinInsyncReplicas, min_insync_replicas};

/// The time that all questions share.
#[derive(Clone, Copy, Debug)]
pub struct Limit {
    within: Duration,
    deadline: Instant,
}

impl Limit {
    /// Begins now.
    pub fn new(within: Duration) -> Self {
        Self { within, deadline: Instant::now() + within }
    }

    /// Waits for the answer to `question` until the time is over.
    pub async fn keep<T, E: Into<NoAnswer>>(self, question: impl Future<Output = Result<T, E>>) -> Answer<T> {
        match timeout_at(self.deadline, question).await {
            Ok(answer) => answer.map_err(Into::into),
            Err(_) => Err(NoAnswer::Failed(format!("no answer within {:?}", self.within))),
        }
    }
}

impl From<ClientError> for NoAnswer {
    fn from(error: ClientError) -> Self {
        if error.is_unsupported() {
            return Self::NotOffered("the cluster does not know the request".to_owned());
        }
        match error.code() {
            Some(ErrorCode::ClusterAuthorizationFailed) => Self::NotOffered(reason(&error)),
            _ if is_closed(&error) => Self::Closed(reason(&error)),
            _ => Self::Failed(reason(&error)),
        }
    }
}

/// Whether every broker that was asked has closed the connection.
fn is_closed(error: &ClientError) -> bool {
    match error {
        ClientError::RetriesExhausted { last, .. } => is_closed(last),
        ClientError::NoBroker { attempts } => attempts.iter().all(|(_, error)| is_closed(error)),
        error => matches!(error, ClientError::Disconnected { .. }),
    }
}

/// Tells whether the user may have a right. A page that is fetched again and again asks for nothing that must be denied,
/// because each denial is an event in the audit log.
pub type Rights<'a> = &'a (dyn Fn(Operation, Resource<'_>) -> bool + Sync);

/// The replicas that a survey lists in each log directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Replicas {
    /// Every replica.
    All,
    /// Only the compacted ones, unless a partition lacks its leader or a replica.
    OfInterest,
}

/// Surveys the brokers that the client knows, and awaits `readers` meanwhile. Fails only if the topics cannot be listed.
pub async fn ask(
    admin: &Admin,
    within: Duration,
    may: Rights<'_>,
    replicas: Replicas,
    readers: impl Future<Output = Answer<Vec<Reader>>>,
) -> Result<Survey, NoTopics> {
    let (limit, sees_cluster) = (Limit::new(within), may(Operation::Describe, Resource::Cluster));
    let (of_topics, fenced, added, contacts, troubles, backup_age, quorum, readers, moves) = tokio::join!(
        topics(admin, limit, may),
        fenced(admin, limit),
        only_if(may(Operation::DescribeConfigs, Resource::Cluster), added(admin, limit)),
        contacts(admin, limit, sees_cluster, replicas),
        only_if(sees_cluster, troubles(admin, limit)),
        only_if(sees_cluster, backup_age(admin, limit)),
        only_if(sees_cluster, limit.keep(admin.describe_quorum())),
        readers,
        only_if(sees_cluster, limit.keep(admin.list_reassignments())),
    );
    let unasked = |error: NoAnswer| contacts.keys().map(|broker| (*broker, Err(error.clone()))).into_map();
    let (metadata, min_insync_replicas) = of_topics;
    let metadata = metadata.map_err(|error| NoTopics { reason: error.reason().to_owned() })?;
    let mut survey = Survey {
        metadata,
        fenced,
        added: added.unwrap_or_default(),
        troubles: troubles.unwrap_or_else(unasked),
        contacts,
        backup_age: backup_age.unwrap_or_default(),
        quorum: quorum.and_then(|described| Ok(Quorum::from(&described?))),
        readers,
        moves: moves.and_then(|moves| Ok(moves?.into_iter().map(|it| (it.partition.clone(), it)).into_map())),
        min_insync_replicas,
    };
    if replicas == Replicas::OfInterest && sees_cluster && lacks_a_replica(&survey.metadata) {
        // A check must not take a replica that was not listed for a lost one, so a failure replaces the first answer too.
        let reached = survey.contacts.iter_mut().filter(|(_, contact)| matches!(contact, Contact::Reached(Ok(_))));
        let limit = Limit::new(within);
        let mut listings = Vec::new();
        for (broker, contact) in reached {
            listings.push(async move {
                *contact = Contact::Reached(limit.keep(admin.describe_cleaning(*broker, None)).await)
            });
        }
        join_all(listings).await;
    }
    Ok(survey)
}

fn lacks_a_replica(metadata: &Metadata) -> bool {
    let mut partitions = metadata.topics.values().flat_map(|topic| topic.partitions.values());
    partitions.any(|it| it.leader.is_none() || it.isr.len() < it.replicas.len() || !it.offline_replicas.is_empty())
}

/// The topics cannot be listed, so nothing can be said.
#[derive(Debug, thiserror::Error)]
#[error("cannot list the topics: {reason}")]
pub struct NoTopics {
    reason: String,
}

async fn only_if<T>(has_right: bool, question: impl Future<Output = T>) -> Answer<T> {
    if has_right {
        Ok(question.await)
    } else {
        Err(NoAnswer::NotOffered("the user may not describe the cluster".to_owned()))
    }
}

/// Everything about topics that comes with the metadata, and `min.insync.replicas` of each.
async fn topics(
    admin: &Admin,
    limit: Limit,
    may: Rights<'_>,
) -> (Answer<Arc<Metadata>>, Answer<BTreeMap<String, MinInsyncReplicas>>) {
    let mut metadata = limit.keep(admin.client().refresh(None, false)).await;
    // A broker at its limit of connections answers this question, but closes the shared connection at the others.
    if matches!(metadata, Err(NoAnswer::Closed(_))) {
        metadata = limit.keep(admin.client().dedicated().refresh(None, false)).await;
    }
    let metadata = match metadata {
        Ok(metadata) => metadata,
        Err(error) => return (Err(error.clone()), Err(error)),
    };
    // The setting matters only to a partition that has lost a replica, or would lose one with a zone.
    let has_zones = metadata.brokers.values().any(|broker| broker.rack.is_some());
    let matters = |it: &PartitionMetadata| it.replicas.len() > 1 && (has_zones || it.isr.len() < it.replicas.len());
    let names: Vec<&str> = metadata
        .topics
        .iter()
        .filter(|(name, topic)| {
            topic.partitions.values().any(matters) && may(Operation::DescribeConfigs, Resource::Topic(name))
        })
        .map(|(name, _)| &**name)
        .collect();
    let configs = limit.keep(admin.values_on_topics(&names, &["min.insync.replicas"])).await;
    let required = configs.map(|configs| {
        let of_topic = |name: &str| {
            min_insync_replicas(&Vec::from_iter(configs.get(name).into_iter().flatten().map(Setting::from)))
        };
        let relevant = metadata.topics.keys().filter(|name| has_zones || names.binary_search(&&***name).is_ok());
        relevant.map(|name| (name.to_string(), of_topic(name))).into_map()
    });
    (Ok(metadata), required)
}

/// Registered brokers that are out of service. Empty if the cluster does not tell them.
async fn fenced(admin: &Admin, limit: Limit) -> BTreeMap<BrokerId, Address> {
    let described = limit.keep(admin.describe_cluster()).await;
    let brokers = described.map(|cluster| cluster.brokers).unwrap_or_default();
    let fenced = brokers.into_iter().filter(|broker| broker.is_fenced);
    let port = |port| u16::try_from(port).unwrap_or(0);
    fenced.map(|it| (BrokerId(it.broker_id.0), Address::new(it.host.to_string(), port(it.port)))).into_map()
}

/// The brokers that serverless mode has added. Empty if the cluster does not tell them.
async fn added(admin: &Admin, limit: Limit) -> BTreeSet<BrokerId> {
    let described = limit.keep(admin.describe_configs(&[ConfigResource::ClusterDefault])).await.unwrap_or_default();
    let mut configs = described.into_iter().filter_map(|(_, configs)| configs.ok()).flatten();
    let text = configs.find(|config| config.name.as_str() == FLEET).and_then(|config| config.value);
    Fleet::parse(text.as_deref().unwrap_or_default()).0.into_keys().into_set()
}

/// Asks every broker in service for the problems that only it knows.
async fn troubles(admin: &Admin, limit: Limit) -> BTreeMap<BrokerId, Answer<Vec<Trouble>>> {
    let brokers: Vec<_> = admin.client().metadata().brokers.keys().copied().collect();
    let answers = join_all(brokers.iter().map(|broker| limit.keep(admin.troubles(*broker)))).await;
    brokers.into_iter().zip(answers).into_map()
}

/// The age of the newest backup that any broker knows of.
async fn backup_age(admin: &Admin, limit: Limit) -> Option<Duration> {
    let brokers: Vec<_> = admin.client().metadata().brokers.keys().copied().collect();
    let answers = join_all(brokers.iter().map(|broker| limit.keep(admin.backup_age(*broker)))).await;
    answers.into_iter().filter_map(|answer| answer.ok()?).min()
}

/// Asks every broker in service for its directories and the state of its logs, at the address that it advertises.
async fn contacts(admin: &Admin, limit: Limit, sees_cluster: bool, replicas: Replicas) -> BTreeMap<BrokerId, Contact> {
    let mut asked = JoinSet::new();
    for broker in admin.client().metadata().brokers.keys().copied() {
        let admin = admin.clone();
        asked.spawn(async move {
            let contact = match limit.keep(admin.client().connection(broker)).await {
                Ok(_) => {
                    let named = if replicas == Replicas::All { None } else { Some(&[][..]) };
                    let dirs = only_if(sees_cluster, limit.keep(admin.describe_cleaning(broker, named))).await;
                    Contact::Reached(dirs.unwrap_or_else(Err))
                }
                Err(error) => Contact::Unreachable(error.reason().to_owned()),
            };
            (broker, contact)
        });
    }
    asked.join_all().await.into_iter().into_map()
}
