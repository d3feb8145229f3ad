use weir_protocol::ids::TopicId;

use super::*;
use crate::declarative::claim::{Claim, Origin};
use crate::declarative::files::tests::declare;
use crate::declarative::item::{Actual, ActualTopic, Instance};
use crate::declarative::steps::{Request, steps};

const ID: TopicId = TopicId::from_u128(1);
const TOPIC: ActualTopic =
    ActualTopic { id: Some(ID), partitions: 2, replication_factor: 3, is_changing: false, is_copy: false };

/// The plan with `--prune` for a cluster that has the topic `t`, which the set claims.
fn plan_for(text: &str, topic: ActualTopic, origin: Origin, claimed_id: Option<TopicId>) -> Plan {
    let item = Item::Topic("t".to_owned());
    let cluster = Cluster { items: [(item.clone(), Actual::Topic(topic))].into(), ..Cluster::default() };
    let claim = Claim::new(origin, claimed_id.map(Instance::TopicId), &Declaration::default());
    let claims = Claims { own: [(item, claim)].into(), ..Claims::default() };
    plan(&declare(text), &cluster, &claims, Options { prune: true, ..Options::default() }).unwrap()
}

#[test]
fn only_a_confirmed_creation_with_the_same_id_is_pruned() {
    let is_pruned = |topic, origin, id| !plan_for("", topic, origin, id).changes.is_empty();
    assert!(is_pruned(TOPIC, Origin::Created, Some(ID)));
    assert!(!is_pruned(TOPIC, Origin::Created, Some(TopicId::from_u128(2))));
    assert!(!is_pruned(TOPIC, Origin::Adopted, Some(ID)));
    assert!(!is_pruned(TOPIC, Origin::Pending, None));
    assert!(!is_pruned(ActualTopic { id: None, ..TOPIC }, Origin::Created, None));
}

#[test]
fn a_pending_claim_is_not_confirmed_by_an_equal_item() {
    let plan = plan_for("topics: [{name: t, partitions: 2}]", TOPIC, Origin::Pending, None);
    assert_eq!(plan.claims[0].1.as_ref().unwrap().origin, Origin::Pending);
}

#[test]
fn an_interrupted_change_of_the_replication_factor_is_finished() {
    let topic = ActualTopic { is_changing: true, ..TOPIC };
    let plan = plan_for("topics: [{name: t, replicationFactor: 3}]", topic, Origin::Created, Some(ID));
    assert_eq!(plan.changes[0].to_string(), "update topic t: finish replication factor 3");
}

#[test]
fn topics_are_batched_with_their_settings_and_denials_precede_grants() {
    let text = "topics: [&a {name: a, partitions: 900, settings: {k: 1}}, {<<: *a, name: b}, {<<: *a, name: c}]\n\
                acls: [{principal: u, topic: a, allow: read}, {principal: u, topic: b, deny: read}]";
    let plan = plan_for(text, TOPIC, Origin::Adopted, None);
    let steps =
        Vec::from_iter(steps(&plan.changes, &Cluster::default(), &[]).iter().map(|it| (it.request, it.changes.len())));
    use Request::{CreateDenials, CreateGrants, CreateTopics};
    assert_eq!(steps, [(CreateTopics, 4), (CreateTopics, 2), (CreateDenials, 1), (CreateGrants, 1)]);
}

#[test]
fn an_unmanaged_topic_is_neither_changed_nor_pruned() {
    let text = "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nspec: {partitions: 3}\n\
                metadata: {name: t, annotations: {strimzi.io/managed: 'false'}}";
    assert!(plan_for(text, TOPIC, Origin::Created, Some(ID)).changes.is_empty());
}

#[test]
fn a_topic_may_have_grown_by_itself() {
    let text = "topics: [{name: t, partitions: 1, settings: {serverless.partitions.max: 8}}]";
    assert!(plan_for(text, TOPIC, Origin::Created, Some(ID)).changes.iter().all(|it| it.setting().is_some()));
}

#[test]
fn a_deletion_does_not_wait_for_a_move() {
    assert!(Request::DeleteTopics.max(Request::DeleteGrants) < Request::Reshape(""));
}

#[test]
fn brokers_keep_more_before_the_settings_of_topics_change_and_less_after_them() {
    let text =
        "settings: {log.retention.bytes: -1, log.retention.ms: 1}\ntopics: [{name: t, settings: {retention.ms: -1}}]";
    let mut plan = plan_for(text, TOPIC, Origin::Adopted, None);
    plan.changes[1].losses.push("Records may be lost.".to_owned());
    let cluster = Cluster { items: [(Item::Topic("t".to_owned()), Actual::Topic(TOPIC))].into(), ..Cluster::default() };
    let keys = Vec::from_iter(steps(&plan.changes, &cluster, &[]).iter().map(|it| it.changes[0].setting().unwrap().0));
    assert_eq!(keys, ["log.retention.bytes", "retention.ms", "log.retention.ms"]);
}
