"""The rights of a delivery and over it, its secrets, the guards of its state, and the operator's view of it."""

import base64
import os
import re
import stat
from contextlib import closing

import pytest
from confluent_kafka import ConsumerGroupTopicPartitions, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic
from harness import PATIENCE_S, eventually, register, scrape, secret_file, unique
from rig import nodes_of, wait_for_obstacle

STATE = "__weir_deliveries"
ON_ALL_NAMES = "--operation all --topic * --group * --transactional-id *"
MAY_DELIVER = "--cluster --operation alter"
TOKEN = "a-token-that-no-file-may-show"


def create(cluster, topic, endpoint, *more, **options):
    arguments = ["--http", endpoint.url, "--event", "json", "--from", "beginning", "--wait", "0s", *more]
    return cluster.weir("delivery", "create", topic, *arguments, **options)


def has_got(endpoint, text):
    return any(text.encode() in call.body for call in endpoint.calls)


def assert_delivers(cluster, topic, endpoint, partitions=1):
    values = [unique("value") for _ in range(partitions)]
    cluster.produce(topic, [{"value": value, "partition": index} for index, value in enumerate(values)])
    eventually(lambda: all(has_got(endpoint, value) for value in values))


def assert_denied(futures):
    (future,) = futures.values()
    with pytest.raises(KafkaException, match="AUTHORIZATION_FAILED"):
        future.result(PATIENCE_S)


def assert_fails(done, words):
    assert done.returncode != 0 and words in done.stderr, done


def metrics(node, name):
    """Returns the values of one delivery, by the rest of each metric's name or by the state."""
    found = re.findall(rf'weir_delivery_(\w+){{delivery="{name}",topic="[^"]+"(?:,state="(\w+)")?}} (\d+)', scrape(node))
    return {state or metric: int(value) for metric, state, value in found}


def files_with_token(cluster):
    return cluster.shell(f"grep -rls {TOKEN} nodes", check=False).stdout


def key_file(cluster):
    return secret_file(cluster, base64.b64encode(os.urandom(32)).decode())


def test_a_change_needs_the_cluster_and_the_topic_and_is_audited(secured, endpoint):
    topic = secured.topic()
    reader, operator = secured.user(ON_ALL_NAMES), secured.user(MAY_DELIVER)
    assert_fails(create(secured, topic, endpoint, user=reader, check=False), "Alter")
    assert_fails(create(secured, topic, endpoint, user=operator, check=False), "Read")
    create(secured, topic, endpoint, "--bearer-token-file", secret_file(secured, TOKEN))
    for user in (reader, operator):
        for command, *more in (["pause"], ["resume"], ["alter", "--window", "1s"], ["delete", "--yes"]):
            assert secured.weir("delivery", command, topic, *more, user=user, check=False).returncode != 0
    assert topic not in secured.weir("delivery", "list", user=operator)
    assert_delivers(secured, topic, endpoint)

    def events(user):
        return [it for it in secured.audit() if it.get("via") == "Deliveries" and it["principal"] == f"User:{user.name}"]

    eventually(lambda: events(reader) and any(topic in it.get("detail", "") for it in events(secured.admin)))
    assert endpoint.calls[-1].headers["Authorization"] == f"Bearer {TOKEN}"
    assert not files_with_token(secured)


@pytest.mark.parametrize("loss", ["right", "account"])
def test_a_delivery_waits_when_its_owner_loses_a_right_or_is_deleted(secured, endpoint, loss):
    topic = secured.topic()
    owner = secured.user(MAY_DELIVER, f"--prefix --topic {topic} --operation all")
    create(secured, topic, endpoint, user=owner)
    assert_delivers(secured, topic, endpoint)
    if loss == "right":
        secured.weir("acl", "deny", owner.name, "--topic", topic, "--operation", "read")
    else:
        secured.weir("user", "delete", owner.name, "--yes")
    wait_for_obstacle(secured, topic, owner.name)
    secured.settle()
    secured.produce(topic, ["withheld"])

    def errors():
        return sum(metrics(node, topic).get("errors_total", 0) for node in secured.nodes.values())

    before = errors()
    # It tries again at once.
    secured.weir("delivery", "resume", topic)
    eventually(lambda: errors() > before)
    assert not has_got(endpoint, "withheld")
    secured.weir("delivery", "alter", topic, "--batch-records", 5)
    eventually(lambda: has_got(endpoint, "withheld"))


def test_a_schema_without_the_right_is_waited_for_and_one_of_another_topic_is_not_used(secured, endpoint):
    topic, name = secured.topic(), unique("Order").replace("-", "_")
    schema = {"type": "record", "name": name, "fields": [{"name": "city", "type": "string"}]}
    own, foreign = register(secured, name, schema), register(secured, f"{unique()}-value", schema | {"name": "Other"})
    owner = secured.user(MAY_DELIVER, f"--prefix --topic {topic} --operation all")
    secured.produce(topic, [own + b"\x08Oslo", foreign + b"\x08Lyon"])
    create(secured, topic, endpoint, user=owner)
    wait_for_obstacle(secured, topic, "schema")
    assert not endpoint.calls
    secured.allow(owner, f"--topic {name} --operation read")
    eventually(lambda: has_got(endpoint, '"city":"Oslo"'))
    assert_delivers(secured, topic, endpoint)
    assert not has_got(endpoint, '"city":"Lyon"')


@pytest.mark.parametrize("has_acls", [False, True])
def test_no_user_changes_the_state_or_a_group_of_deliveries(laptop, secured, endpoint, has_acls):
    cluster = secured if has_acls else laptop
    user = cluster.user(ON_ALL_NAMES, "--cluster --operation create") if has_acls else None
    topic = cluster.topic()
    create(cluster, topic, endpoint)
    assert_delivers(cluster, topic, endpoint)
    cluster.settle()
    admin, group = AdminClient(cluster.config(user=user)), f"__weir_delivery.{topic}"

    with pytest.raises(AssertionError, match="AUTHORIZATION_FAILED"):
        cluster.produce(STATE, [{"key": "any", "value": "{}"}], user=user)
    assert_denied(admin.create_partitions([NewPartitions(STATE, 2)]))
    assert_denied(admin.delete_records([TopicPartition(STATE, 0, 1)]))
    assert_fails(cluster.weir("topic", "delete", STATE, "--yes", user=user, check=False), "use `weir delivery`")
    assert_denied(admin.delete_consumer_groups([group]))
    commits = admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, 0)])])
    assert commits[group].result(PATIENCE_S).topic_partitions[0].error.name() == "GROUP_AUTHORIZATION_FAILED"
    for protocol in ("classic", "consumer"):
        with closing(cluster.consumer(group, {"group.protocol": protocol}, user)) as member:
            member.subscribe([topic])
            (refusal,) = eventually(lambda member=member: member.consume(1, 0.2))
            assert "authorization failed" in refusal.error().str().lower()
    if has_acls:
        for command in (["consume", STATE, "--from", "earliest", "--exit-at-end"], ["config", "set", "topic", STATE, "segment.ms=1h"]):
            assert_fails(cluster.weir(*command, user=user, check=False), STATE)

    assert STATE not in cluster.weir("topic", "list") and STATE in cluster.weir("topic", "list", "--internal")
    assert group in cluster.weir("group", "list", user=user)
    assert_delivers(cluster, topic, endpoint)


def test_no_retention_reaches_the_state_or_the_schemas(new_cluster, endpoint):
    cluster = new_cluster()
    topic = cluster.topic()
    create(cluster, topic, endpoint)
    register(cluster, f"{topic}-value", {"type": "string"})
    for name in (STATE, "_schemas"):
        for change in (["set", "cleanup.policy=delete"], ["set", "cleanup.policy=compact,delete"], ["unset", "cleanup.policy"]):
            assert_fails(cluster.weir("config", change[0], "topic", name, change[1], check=False), "needs cleanup.policy=compact")
        cluster.weir("config", "set", "topic", name, "cleanup.policy=compact", "segment.ms=1h")


def test_only_the_first_delivery_creates_the_state_and_it_respects_a_held_feature(new_cluster, endpoint):
    cluster = new_cluster(settings={"auto.create.topics.enable": "true"})
    topic, admin = cluster.topic(), AdminClient(cluster.config())
    assert_denied(admin.create_topics([NewTopic(STATE, 1)]))
    assert cluster.producer().list_topics(STATE, timeout=PATIENCE_S).topics[STATE].error
    assert cluster.json("delivery", "list") == []

    (cluster.folder / "kafka-features.sh").symlink_to(cluster.binary)
    features = f"./kafka-features.sh --bootstrap-server {cluster.bootstrap}"
    cluster.shell(f"{features} disable --feature weir.delivery.version")
    assert_fails(create(cluster, topic, endpoint, check=False), "upgrade --feature weir.delivery.version=1")
    assert STATE not in cluster.weir("topic", "list", "--internal")
    cluster.shell(f"{features} upgrade --feature weir.delivery.version=1")
    create(cluster, topic, endpoint)
    assert cluster.shell(f"{features} disable --feature weir.delivery.version", check=False).returncode != 0


def test_a_single_node_makes_its_own_key_and_needs_no_web_listener(new_cluster, endpoint):
    cluster = new_cluster(settings={"web.listener": ""})
    topic, node = cluster.topic(), cluster.nodes[1]
    create(cluster, topic, endpoint, "--bearer-token-file", secret_file(cluster, TOKEN))
    key = node.folder / "data/deliveries.key"
    assert stat.S_IMODE(key.stat().st_mode) == 0o600

    node.stop()
    moved = key.rename(cluster.folder / "moved.key")
    node.start()
    wait_for_obstacle(cluster, topic, "secrets.key.file")
    for file in (moved, key_file(cluster)):
        node.stop()
        node.settings["secrets.key.file"] = file
        node.start()
        assert_delivers(cluster, topic, endpoint)
        # Beside another key, the node's own still opens what it has sealed.
        key.write_text(moved.read_text())
    assert {call.headers["Authorization"] for call in endpoint.calls} == {f"Bearer {TOKEN}"}
    assert not files_with_token(cluster)


def test_the_state_grows_with_a_cluster_which_needs_a_shared_key_and_place(new_cluster, endpoint):
    cluster = new_cluster(nodes=2)
    cluster.nodes[2].stop()
    topic = unique("topic")
    cluster.weir("topic", "create", topic, "--replication-factor", 1)
    refused = create(cluster, topic, endpoint, "--bearer-token-file", secret_file(cluster, TOKEN), check=False)
    assert_fails(refused, "secrets.key.file")
    assert_fails(cluster.weir("delivery", "create", topic, "--table", check=False), "--to")
    create(cluster, topic, endpoint)
    cluster.nodes[2].start()
    client = cluster.producer()
    eventually(lambda: len(client.list_topics(timeout=PATIENCE_S).topics[STATE].partitions[0].isrs) == 2)


def test_nodes_need_no_acl_for_the_state_or_the_groups(new_cluster, endpoint):
    authoriser = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    cluster = new_cluster(nodes=2, settings={"authorizer.class.name": authoriser, "allow.everyone.if.no.acl.found": "true"})
    cluster.weir("acl", "deny", "ANONYMOUS", "--operation", "all", "--prefix", "--topic", "__weir", "--group", "__weir")
    topic = cluster.topic(partitions=2)
    create(cluster, topic, endpoint)
    eventually(lambda: nodes_of(cluster, topic) == {1, 2})
    assert_delivers(cluster, topic, endpoint, partitions=2)


def test_a_serverless_cluster_shares_a_delivery_with_a_new_broker(new_cluster, endpoint):
    cluster = new_cluster(settings={"serverless.enable": "true", "serverless.brokers.max": 2, "serverless.limit.partitions": 2})
    topic = cluster.topic(partitions=2)
    create(cluster, topic, endpoint)
    cluster.weir("config", "set", "brokers", "serverless.brokers.min=2")
    eventually(lambda: len(nodes_of(cluster, topic) - {None}) == 2)
    assert_delivers(cluster, topic, endpoint, partitions=2)
    cluster.nodes[1].stop()


def test_metrics_and_health_tell_of_an_endpoint_that_is_away(laptop, endpoint):
    topic, node = laptop.topic(), laptop.nodes[1]
    create(laptop, topic, endpoint)
    assert_delivers(laptop, topic, endpoint)

    def shows(**expected):
        found = metrics(node, topic)
        assert expected.items() <= found.items(), found
        return found

    found = eventually(lambda: shows(running=1, waiting=0, lag=0, records_total=1, dead_letters_total=0, gap_offsets_total=0))
    assert found["bytes_total"] > 0 and "last_commit_age_seconds" in found
    endpoint.stop()
    laptop.produce(topic, ["two", "three"])
    assert eventually(lambda: shows(waiting=1, lag=2))["errors_total"] > 0
    eventually(lambda: f"delivery {topic}" in laptop.weir("health", check=False).stdout)
    laptop.weir("delivery", "pause", topic)
    eventually(lambda: shows(paused=1))
    laptop.weir("delivery", "delete", topic, "--yes")
    eventually(lambda: not metrics(node, topic) and f"delivery {topic}" not in laptop.weir("health", check=False).stdout)


def test_a_relative_directory_stops_the_start(new_cluster):
    with pytest.raises(RuntimeError, match=r"delivery\.directories.*absolute"):
        new_cluster(settings={"delivery.directories": "lake"})


def test_a_wrong_proxy_stops_no_node_and_is_named_at_its_first_use(new_cluster, endpoint):
    cluster = new_cluster(settings={"http.client.http.proxy": "me:hunter2@127.0.0.1:1"})
    said = cluster.weir("delivery", "create", cluster.topic(), "--http", endpoint.url, check=False).stderr
    assert "http.client.http.proxy" in said and "hunter2" not in said
