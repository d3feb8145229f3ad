"""A node's services read in their own zone, and the rest of their traffic shows in `weir cluster cost`."""

import json

import pytest
from harness import PATIENCE_S, eventually, metric, unique
from test_http import received
from test_sql import Shell


@pytest.fixture(scope="module")
def trio(module_cluster, s3):
    return module_cluster(nodes=3, settings=s3.settings())


def fill(cluster, topic, text):
    cluster.produce(topic, [{"value": json.dumps({"text": text}), "partition": index} for index in range(3)])


def of_services(cluster, topic):
    rows = cluster.json("cluster", "cost", "--top", 1000)["topics"]
    return next(row["causes"].get("services") for row in rows if row["topic"] == topic)


def over_http(cluster, topic, offset=0):
    pages = [cluster.visitor().get(f"/topics/{topic}/partitions/{index}/records", offset=offset, timeout=0) for index in range(3)]
    return [record["value"]["text"] for page in pages for record in json.loads(page.body)]


def test_http_sql_and_deliveries_read_in_their_zone_and_miss_no_new_record(trio, endpoint, tmp_path):
    topic = trio.topic(partitions=3)
    trio.weir("delivery", "create", unique("near"), "--topic", topic, "--http", endpoint.url)
    for offset, text in enumerate(["first", "second"]):
        fill(trio, topic, text)
        assert over_http(trio, topic, offset) == [text] * 3
        assert len(received(endpoint, 3 * (offset + 1))) == 3 * (offset + 1)
    assert Shell(trio, tmp_path).run(f'SELECT text FROM topics."{topic}"').stdout.count("second") == 3
    # Four of the six batches of 85 bytes would cross for HTTP alone. On a busy machine a follower may be late for a few.
    crossed = of_services(trio, topic)
    assert crossed is None or crossed["measured_bytes"] < 300


def test_a_page_has_the_record_that_was_just_acknowledged(trio):
    topic = trio.topic(partitions=3)
    producer = trio.producer({"linger.ms": 0})
    visitor = trio.visitor()
    for number in range(45):
        producer.produce(topic, "{}", partition=number % 3)
        assert producer.flush(PATIENCE_S) == 0
        page = visitor.get(f"/topics/{topic}/partitions/{number % 3}/records", offset=0, timeout=0)
        assert len(json.loads(page.body)) == number // 3 + 1


def test_records_without_a_replica_in_the_zone_come_from_their_leader(trio):
    topic = unique("single")
    trio.weir("topic", "create", topic, "--partitions", 3, "--replication-factor", 1)
    trio.settle()
    fill(trio, topic, "far")
    assert over_http(trio, topic) == ["far"] * 3
    crossed = of_services(trio, topic)
    assert (crossed["measured_bytes"], crossed["unknown_zone_bytes"]) == (2 * 83, 0)


def test_the_requests_to_the_bucket_have_their_price(trio):
    def writes():
        return [sum(metric(node, "bucket_requests_total", kind) for kind in ("put", "list")) for node in trio.brokers]

    def cost(counts):
        return sum(count / ms for count, ms in zip(counts, report["window_ms"].values())) * 730 * 3.6 * 5

    eventually(lambda: any(writes()))
    before = writes()
    report = trio.json("cluster", "cost")
    assert cost(before) * 0.999 <= report["bucket"][0]["per_month"] <= cost(writes()) * 1.001
