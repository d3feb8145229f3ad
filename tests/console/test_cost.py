"""The bytes between zones and their cost: in metrics, in `weir cluster cost` and on its page."""

import json
from contextlib import closing

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic
from harness import PATIENCE_S, eventually, metric, scrape
from test_topics import create

VALUE = b"x" * 100_000
# With the headers of the record and of its batch.
BATCH = len(VALUE) + 72


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster(3)


def written(cluster, client_id):
    """Returns a new topic, with a leader and one batch in each zone."""
    topic = cluster.topic(partitions=3)
    cluster.produce(topic, [{"value": VALUE, "partition": index} for index in range(3)], {"client.id": client_id})
    return topic


def report(cluster, **options):
    return cluster.json("cluster", "cost", "--top", 1000, **options)


def batches(cluster, topic):
    """Returns for each cause the batches that have crossed zones, and those of unknown zone."""
    [causes] = [row["causes"] for row in report(cluster)["topics"] if row["topic"] == topic]
    return {cause: (it["measured_bytes"] / BATCH, it["unknown_zone_bytes"] / BATCH) for cause, it in causes.items()}


@pytest.mark.parametrize(
    ("client_id", "expected"),
    [("shop,zone=zone-a-producer-1", (2, 0)), ("diskless_az=zone-c|old->new|mirror", (2, 0)), ("shop", (0, 3))],
)
def test_each_batch_that_crosses_zones_counts_once(cluster, client_id, expected):
    assert batches(cluster, written(cluster, client_id)) == {"replication": (6, 0), "producers": expected}


@pytest.mark.parametrize(
    ("settings", "expected"),
    [({"client.rack": "zone-b"}, None), ({"client.id": "zone=zone-b"}, (2, 0)), ({"client.rack": "b"}, (0, 3))],
)
def test_only_a_consumer_with_a_true_rack_costs_nothing(cluster, settings, expected):
    topic = written(cluster, "shop")
    with closing(cluster.consumer(topic, settings)) as consumer:
        consumer.assign([TopicPartition(topic, index, 0) for index in range(3)])
        assert [eventually(lambda: consumer.poll(0.1)).value() for _ in range(3)] == [VALUE] * 3
    assert batches(cluster, topic).get("consumers") == expected
    assert not expected or "Set their client.rack" in cluster.weir("cluster", "cost")


def test_a_misspelt_zone_is_named_and_its_cost_is_an_estimate(cluster):
    written(cluster, "till,zone=zone-x")
    written(cluster, "till,zone=zone-x")
    page = cluster.visitor().get("cost")
    [row] = [row for row in page.rows("clients") if row["Client"] == "till,zone=zone-x"]
    assert row["Zone"] == "zone-x (no broker)" and row["Cost"].startswith("~")
    for shown in (page, cluster.weir("cluster", "cost")):
        assert 'No broker is in the zone "zone-x"' in shown and "2 in 3 of their bytes" in shown
        assert "at the rates of the last" in shown


def test_the_money_follows_from_the_metrics_and_the_prices(cluster):
    written(cluster, "shop")
    written(cluster, "zone=zone-a")
    cluster.weir("config", "set", "brokers", "cost.cross.zone.per.gib=3", "cost.currency=EUR")
    cluster.settle()
    found = report(cluster)

    def per_month(name):
        per_ms = sum(metric(node, name, "producers") / found["window_ms"][str(node.id)] for node in cluster.brokers)
        return per_ms * 730 * 3_600_000 / 2**30 * 3

    estimate = per_month("unknown_zone_bytes_total") * 2 / 3
    assert found["causes"]["producers"]["estimated_per_month"] == pytest.approx(estimate)
    assert found["causes"]["producers"]["per_month"] == pytest.approx(estimate + per_month("cross_zone_bytes_total"))
    assert "EUR a month" in cluster.visitor().get("cost")


def test_a_listener_names_the_zone_and_a_broker_that_is_down_is_named(new_cluster):
    cluster = new_cluster(3, settings={"listener.zone.map": "PLAINTEXT:zone-b"})
    assert batches(cluster, written(cluster, "shop")) == {"replication": (6, 0), "producers": (2, 0)}
    written(cluster, "zone=zone-c")
    zones = {row["client_id"]: row["zone"] for row in report(cluster)["clients"]}
    assert zones == {"shop": "zone-b", "zone=zone-c": "zone-c"}

    cluster.nodes[3].stop()
    done = cluster.weir("cluster", "cost", "-o", "json", check=False)
    assert done.returncode != 0 and list(json.loads(done.stdout)["missing_brokers"]) == ["3"]
    page = cluster.visitor().get("cost")
    assert "of broker 3" in page and "Brokers that answered" in page


def test_a_corrected_rack_applies_to_open_connections(new_cluster):
    cluster = new_cluster(2, by_node={2: {"broker.rack": "misspelt"}})
    create(cluster, [NewTopic("orders", 1, replica_assignment=[[1]])])
    producer = cluster.producer({"client.id": "zone=zone-b", "enable.idempotence": False})

    def write():
        producer.produce("orders", VALUE)
        assert producer.flush(PATIENCE_S) == 0
        return batches(cluster, "orders")["producers"]

    assert write() == (0, 1)
    cluster.nodes[2].stop()
    cluster.nodes[2].settings["broker.rack"] = "zone-b"
    cluster.nodes[2].start()
    cluster.settle()
    assert write() == (1, 1)


def test_an_empty_currency_is_rejected(cluster):
    done = cluster.weir("config", "set", "brokers", "cost.currency=", check=False)
    assert done.returncode != 0 and "must be non-empty" in done.stderr


def test_the_report_needs_its_right_and_names_no_hidden_topic(secured):
    shown, hidden = written(secured, "shop"), written(secured, "shop")
    user = secured.user(f"--topic {shown} --operation describe")
    refused = secured.weir("cluster", "cost", user=user, check=False)
    assert refused.returncode != 0 and refused.stdout == ""
    secured.allow(user, "--cluster --operation describe")
    found = report(secured, user=user)
    topics = [row["topic"] for row in found["topics"]]
    assert shown in topics and hidden not in topics
    assert found["causes"]["replication"]["measured_bytes"] >= 12 * BATCH


def test_a_broker_without_a_zone_claims_no_cost(laptop):
    assert report(laptop)["per_month"] is None and "zone_bytes" not in scrape(laptop.nodes[1])
    assert "set broker.rack" in laptop.weir("cluster", "cost")
    assert "Nothing is measured" in laptop.visitor().get("cost")
