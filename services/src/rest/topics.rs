//! Looks topics up, and answers the routes that describe them and the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::{Value, json};
use tokio::time::sleep;
use weir_client::{Admin, Client, ConfigResource, Isolation, Metadata, OffsetSpec, PartitionMetadata};
use weir_protocol::acl::Operation;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::refusals::{self, of_client};
use super::{Call, formats};
use crate::host::Resource;
use crate::pool::{Lease, Purpose, RETRY_PAUSE};
use crate::web::{self, Refusal, Response};

/// Looks for a topic before it counts as missing. This node may not have heard yet of one that another has just created.
const LOOKS: usize = 3;

/// A topic that exists, as a client knows it.
pub struct Topic<'a> {
    pub(super) name: &'a str,
    metadata: Arc<Metadata>,
}

impl<'a> Topic<'a> {
    /// Finds a topic. Metadata that lacks the `needed` partition is read anew.
    pub async fn find(client: &Client, name: &'a str, needed: Option<PartitionIndex>) -> Result<Self, Refusal> {
        Self::look_up(client, name, needed, false).await
    }

    /// The same, and a missing topic is created if settings and ACLs allow that.
    pub(super) async fn for_writing(
        client: &Client,
        name: &'a str,
        needed: Option<PartitionIndex>,
    ) -> Result<Self, Refusal> {
        Self::look_up(client, name, needed, true).await
    }

    async fn look_up(
        client: &Client,
        name: &'a str,
        needed: Option<PartitionIndex>,
        creates: bool,
    ) -> Result<Self, Refusal> {
        if client.metadata().partition(name, needed.unwrap_or(PartitionIndex(0))).is_none() {
            client.invalidate(name);
        }
        for _ in 0..LOOKS {
            let mut found = client.metadata_of(name).await;
            if creates && found.as_ref().is_err_and(|error| error.is_unknown_topic()) {
                found = client.refresh(Some(&[name]), true).await;
            }
            let metadata = match found {
                Err(error) if !error.is_unknown_topic() => return Err(of_client(&error)),
                found => found.unwrap_or_default(),
            };
            if let Some(topic) = metadata.topics.get(name) {
                return refusals::check(topic.error.code(), None).map(|()| Self { name, metadata });
            }
            sleep(RETRY_PAUSE).await;
        }
        Err(refusals::unknown_topic(name))
    }

    pub(super) fn id(&self) -> TopicId {
        self.metadata.topics[self.name].id.unwrap_or_default()
    }

    pub(super) fn partitions(&self) -> &BTreeMap<PartitionIndex, PartitionMetadata> {
        &self.metadata.topics[self.name].partitions
    }

    /// The metadata of a partition, or a refusal if the topic lacks it.
    pub fn partition(&self, index: PartitionIndex) -> Result<&PartitionMetadata, Refusal> {
        self.partitions().get(&index).ok_or_else(|| refusals::unknown_partition(index, self.partitions().len()))
    }

    /// The partitions of each leader.
    pub(super) fn by_leader(&self) -> BTreeMap<BrokerId, Vec<PartitionIndex>> {
        let mut leaders = BTreeMap::<_, Vec<_>>::new();
        for (leader, index) in self.partitions().iter().filter_map(|(index, it)| Some((it.leader?, *index))) {
            leaders.entry(leader).or_default().push(index);
        }
        leaders
    }

    /// An offset in each of these partitions. One without a record that recent is left out.
    pub(super) async fn offsets(
        &self,
        client: &Client,
        indexes: &[PartitionIndex],
        spec: OffsetSpec,
        isolation: Isolation,
    ) -> Result<BTreeMap<PartitionIndex, i64>, Refusal> {
        indexes.iter().try_for_each(|&index| self.partition(index).map(drop))?;
        let wanted: Vec<_> = indexes.iter().map(|&index| (TopicPartition::new(self.name, index), spec)).collect();
        let listed = client.list_offsets(&wanted, isolation).await.map_err(|error| of_client(&error))?;
        Ok(listed.into_iter().filter_map(|(key, listed)| Some((key.partition, listed.offset?))).into_map())
    }
}

/// `GET /v3/clusters[/C]`.
pub(super) fn clusters(call: &Call<'_>) -> Response {
    let id = call.rest.host.cluster_id();
    let metadata = json!({ "self": format!("/v3/clusters/{id}"), "resource_name": format!("crn:///kafka={id}") });
    let cluster = json!({ "kind": "KafkaCluster", "metadata": metadata, "cluster_id": id });
    if call.names.cluster.is_some() {
        return web::json(formats::JSON, &cluster);
    }
    let metadata = json!({ "self": "/v3/clusters", "next": null });
    web::json(formats::JSON, &json!({ "kind": "KafkaClusterList", "metadata": metadata, "data": [cluster] }))
}

/// `GET /topics`.
pub(super) async fn list(call: &Call<'_>) -> Result<Response, Refusal> {
    let lease = call.rest.pool.lease(&*call.request.caller, Purpose::Brief).await?;
    let metadata = lease.client().refresh(None, false).await.map_err(|error| of_client(&error))?;
    finish(call, lease, metadata.topics.iter().filter(|(_, it)| !it.is_internal).map(|(name, _)| &**name).collect())
}

/// `GET /topics/T`. A caller that may not read the settings gets none.
pub(super) async fn describe(call: &Call<'_>) -> Result<Response, Refusal> {
    let (lease, topic) = begin(call).await?;
    let mut configs = BTreeMap::new();
    if call.request.caller.may(Operation::DescribeConfigs, Resource::Topic(topic.name)) {
        let resources = [ConfigResource::Topic(topic.name.to_owned())];
        let described = Admin::new(lease.client().clone()).describe_configs(&resources).await;
        for (_, entries) in described.map_err(|error| of_client(&error))? {
            let entries = entries.map_err(|error| of_client(&error))?.into_iter();
            configs.extend(entries.filter_map(|it| Some((it.name.to_string(), it.value?.to_string()))));
        }
    }
    let partitions: Value = topic.partitions().iter().map(partition).collect();
    finish(call, lease, json!({ "name": topic.name, "configs": configs, "partitions": partitions }))
}

/// `GET /topics/T/partitions[/P]`.
pub(super) async fn partitions(call: &Call<'_>) -> Result<Response, Refusal> {
    let (lease, topic) = begin(call).await?;
    match call.names.partition {
        Some(index) => finish(call, lease, partition((&index, topic.partition(index)?))),
        None => finish(call, lease, topic.partitions().iter().map(partition).collect()),
    }
}

/// `GET /topics/T/partitions/P/offsets`.
pub(super) async fn offsets(call: &Call<'_>) -> Result<Response, Refusal> {
    let ((lease, topic), mut answer) = (begin(call).await?, json!({}));
    for (name, spec) in [("beginning_offset", OffsetSpec::Earliest), ("end_offset", OffsetSpec::Latest)] {
        let found = topic.offsets(lease.client(), call.names.partition.as_slice(), spec, Isolation::ReadUncommitted);
        answer[name] = found.await?.into_values().next().into();
    }
    finish(call, lease, answer)
}

async fn begin<'a>(call: &Call<'a>) -> Result<(Lease, Topic<'a>), Refusal> {
    let lease = call.rest.pool.lease(&*call.request.caller, Purpose::Brief).await?;
    // The caller may have lost its right since the client has asked.
    lease.client().invalidate(call.names.topic);
    let topic = Topic::find(lease.client(), call.names.topic, None).await?;
    Ok((lease, topic))
}

fn finish(call: &Call<'_>, lease: Lease, answer: Value) -> Result<Response, Refusal> {
    lease.give_back();
    Ok(web::whole(formats::answer_type(call.request), call.memory.hold(answer.to_string().into_bytes())?))
}

fn partition((index, found): (&PartitionIndex, &PartitionMetadata)) -> Value {
    let leader = found.leader.unwrap_or(BrokerId::NONE);
    let replica =
        |id: &BrokerId| json!({ "broker": id.get(), "leader": *id == leader, "in_sync": found.isr.contains(id) });
    let replicas: Value = found.replicas.iter().map(replica).collect();
    json!({ "partition": index.get(), "leader": leader.get(), "replicas": replicas })
}
