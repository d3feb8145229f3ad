//! What the schema registry needs of a node: rights on its topic, the conditional append, and patience until it validates.

use bytes::Bytes;
use futures_util::future::join_all;
use weir_client::host::{REGISTRY_FORMAT_KEY, SCHEMAS_TOPIC};
use weir_client::{
    Admin, AppendOutcome, Client, ConfigResource, Consumer, ConsumerConfig, Isolation, NewRecord, NewTopic, OffsetSpec,
    TopicSelector,
};
use weir_protocol::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_wait::{PATIENCE, until_async};

use super::tests::{Cluster, HOME, produce};

fn topic(name: &str, key: &str, value: &str) -> NewTopic {
    NewTopic { name: name.to_owned(), configs: vec![(key.to_owned(), value.to_owned())], ..NewTopic::default() }
}

async fn id_of(client: &Client, topic: &str) -> TopicId {
    client.retry(|_| client.metadata_of(topic)).await.unwrap().topics[topic].id.unwrap()
}

fn records() -> [NewRecord; 2] {
    ["a", "b"].map(|key| NewRecord { key: Some(Bytes::from(key)), ..NewRecord::default() })
}

#[test]
fn of_writers_that_expect_the_same_end_one_appends_and_none_to_a_topic_with_another_id() {
    let cluster = Cluster::start(2, &["broker.session.timeout.ms=60000"]);
    cluster.runtime.block_on(async {
        for broker in [1, 2] {
            // It has one record then.
            cluster.create_topic(broker).await;
            let (partition, records) = (TopicPartition::new(format!("on-{broker}"), 0), records());
            let writers = [(); 4].map(|()| Client::new(cluster.server(1).own_clients.of_service()));
            let id = id_of(&writers[0], &partition.topic).await;
            let error = writers[0].append_at(&partition, TopicId::from_u128(77), 1, &records).await.unwrap_err();
            assert_eq!(error.code(), Some(ErrorCode::UnknownTopicId));
            for (end, winners) in [(0, 0), (2, 0), (-1, 0), (1, 1), (1, 0), (3, 1), (5, 1)] {
                let outcomes = join_all(writers.iter().map(|it| it.append_at(&partition, id, end, &records))).await;
                let appended = outcomes.into_iter().map(Result::unwrap).filter(|it| *it == AppendOutcome::Appended);
                assert_eq!(appended.count(), winners, "at {end}");
            }
        }
    });
    cluster.stop();
}

#[test]
fn cluster_action_is_enough_to_keep_the_topic_of_schemas_and_users_keep_their_own_rights_on_it() {
    let cluster = Cluster::start(1, &[]);
    let allow = |principal: &str, operation, resource_type, name: &str| Acl {
        resource_type,
        pattern_type: PatternType::Literal,
        name: name.into(),
        principal: principal.into(),
        host: "*".into(),
        operation,
        permission: Permission::Allow,
    };
    cluster.runtime.block_on(async {
        cluster.create_topic(1).await;
        let acls = [
            allow("User:karapace", Operation::Write, ResourceType::Topic, SCHEMAS_TOPIC),
            allow("User:peer", Operation::ClusterAction, ResourceType::Cluster, "kafka-cluster"),
        ];
        cluster.admin().create_acls(&acls).await.unwrap();
        let (peer, partition) = (cluster.client("peer", HOME), TopicPartition::new(SCHEMAS_TOPIC, 0));
        let (admin, new) = (Admin::new(peer.clone()), [topic(SCHEMAS_TOPIC, REGISTRY_FORMAT_KEY, "1")]);
        until_async("the topic is created", async || admin.create_topics(&new, false).await.unwrap()[0].1.is_ok())
            .await;
        let id = id_of(&peer, SCHEMAS_TOPIC).await;
        until_async("an append", async || peer.append_at(&partition, id, 0, &records()).await.is_ok()).await;
        let mut configs = admin.describe_configs(&[ConfigResource::Topic(SCHEMAS_TOPIC.into())]).await.unwrap();
        let configs = configs.remove(0).1.unwrap();
        assert!(configs.iter().map(|it| &*it.name).filter(|it| it.contains("schema")).eq([REGISTRY_FORMAT_KEY]));
        let ends = peer.list_offsets(&[(partition.clone(), OffsetSpec::Latest)], Isolation::ReadUncommitted).await;
        assert!(ends.unwrap().contains_key(&partition));
        let mut consumer = Consumer::new(&peer, ConsumerConfig::default());
        consumer.assign_offsets([(partition, 0)]);
        assert_eq!(consumer.poll(PATIENCE).await.unwrap()[0].records.len(), 2);

        assert!(admin.delete_topics(&[TopicSelector::Name(SCHEMAS_TOPIC.into())]).await.unwrap()[0].1.is_err());
        let denied = ErrorCode::TopicAuthorizationFailed;
        for (user, topic, code) in
            [("peer", "on-1", denied), ("alice", SCHEMAS_TOPIC, denied), ("karapace", SCHEMAS_TOPIC, ErrorCode::None)]
        {
            assert_eq!(produce(&cluster.client(user, HOME), 1, topic).await.0, code);
        }
    });
    cluster.stop();
}

#[test]
fn without_a_validator_producers_must_retry_unless_their_topic_only_counts() {
    let cluster = Cluster::start(1, &[]);
    cluster.runtime.block_on(async {
        cluster.create_topic(1).await;
        for (mode, code) in [("id", ErrorCode::NotEnoughReplicas), ("count", ErrorCode::None)] {
            cluster.admin().create_topics(&[topic(mode, "schema.validation.value", mode)], false).await.unwrap();
            until_async(mode, async || produce(&cluster.client("admin", HOME), 1, mode).await.0 == code).await;
        }
    });
    cluster.stop();
}
