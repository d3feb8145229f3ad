"""Serverless mode, with the bucket as the default path."""

import csv

import pytest
from confluent_kafka.admin import ConfigResource
from harness import PATIENCE_S, eventually, register, unique
from links.wire import log
from region import running
from topic import IN_ZONE


@pytest.fixture(scope="module")
def shared():
    settings = {"serverless.enable": "true", "serverless.scale.in.after.ms": 1_000, "default.replication.path": "bucket"}
    with running(settings) as region:
        yield region


def test_the_default_skips_internal_topics_and_yields_to_a_choice(region, topic):
    topic.producer({"transactional.id": unique("transaction")}).init_transactions(PATIENCE_S)
    register(region, unique("subject"), '"string"')
    names = [region.topic(), region.topic(settings={"replication.path": "direct"}), "__transaction_state", "_schemas"]
    paths = [region.administer("describe_configs", ConfigResource("topic", name)).get("replication.path") for name in names]
    # Weir's own keys are described only where they are set.
    assert [path and path.value for path in paths] == ["bucket", "direct", None, None]


def test_the_client_learns_of_a_partitions_limit(region, topic):
    region.weir("config", "set", "brokers", "serverless.limit.partition.bytes.in=6000")
    throttles = []
    producer = topic.producer({"throttle_cb": throttles.append})
    eventually(lambda: topic.write_through_bucket(producer) or throttles)
    region.weir("config", "set", "brokers", "serverless.limit.partition.bytes.in=-1")
    topic.verify()


def test_a_forwarded_batch_is_billed_once(region, topic):
    topic.write_through_bucket(topic.producer())
    stored = sum(len(batch.data) for batch in log(region, topic.name).batches)
    # A broker writes its usage when it stops.
    for node in (2, 1):
        region.nodes[node].stop()
        region.heal()
        eventually(lambda: region.total("partitions_under_replicated") == 0)
    bill = csv.DictReader(region.weir("cluster", "usage", "--from", "1h", "--csv").splitlines())
    assert sum(int(row["bytes_in"]) for row in bill if row["topic"] == topic.name) == stored


def test_every_zone_keeps_a_replica_while_the_cluster_scales(region):
    topic = region.relayed(replicas=[(1, 2, 3), (3, 1, 2)] * 3)

    def replicas():
        return [sorted(it.isrs) for it in region.client.list_topics(topic.name, PATIENCE_S).topics[topic.name].partitions.values()]

    with topic.under_load() as progress:
        region.weir("config", "set", "brokers", "serverless.brokers.min=4", "serverless.zones=zone-b")
        eventually(lambda: [1, 3, 5000] in replicas())
        client = topic.producer()
        eventually(lambda: any(it.leader == 5000 for it in client.list_topics(topic.name, PATIENCE_S).topics[topic.name].partitions.values()))
        progress()
        region.weir("config", "set", "brokers", "serverless.brokers.min=3", "serverless.brokers.max=3")
        eventually(lambda: replicas() == [[1, 2, 3]] * 6)
    for node, client_id in IN_ZONE.items():
        topic.until_leaders([node] * 6, client_id)
    topic.verify()
