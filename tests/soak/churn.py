"""Clients and operators that come and go. Nearly every name is used once, so a node grows if it never forgets one."""

import itertools
import socket
import time
from contextlib import closing
from functools import partial
from urllib.parse import urlsplit

import pytest
from confluent_kafka import OFFSET_BEGINNING, KafkaException, TopicPartition
from harness import PATIENCE_S, User, eventually, metric, register, unique
from scene import (
    MOVED_PARTITIONS,
    RETENTION_S,
    SCHEMA,
    SETTINGS,
    TABLE,
    TIERED,
    number_of,
    post,
)
from traffic import send, values_of

PAGES = [
    "",
    "search?q=orders",
    *("brokers", "brokers/1", "moves", "cost", "links/source", "topics", "topics/tiered", "groups", "groups/classic", "queues/jobs"),
    *("queues/jobs/dead-letters", "transactions", "deliveries/table", "clients", "schemas", "users", "acls", "quotas"),
]


def activities(scene):
    kinds = [connections, producers, groups, topics, users, schemas, old_records, rewinds, pages, searches, queries, moves]
    return {kind.__name__: kind(scene) for kind in kinds}


def connections(scene):
    """Leaves before the handshake, and in the middle of a stream of events."""
    for visitor in scene.visitors():
        for url in (urlsplit(f"//{visitor.node.address}"), urlsplit(visitor.node.url)):
            socket.create_connection((url.hostname, url.port)).close()
        with visitor.open("GET", "/topics/orders/events", headers={"Accept": "text/event-stream"}) as stream:
            assert stream.status in (200, 503) and stream.readline()
        yield 2


def producers(scene):
    for ending in itertools.cycle(["plain", "commit", "plain", "abandon"]):
        name = unique("producer")
        transactional = {} if ending == "plain" else {"transactional.id": name, "transaction.timeout.ms": 30_000}
        producer = scene.cluster.producer({"client.id": name, **transactional}, scene.user)
        if transactional:
            producer.init_transactions(PATIENCE_S)
            producer.begin_transaction()
        send(producer, "scratch", range(5))
        if ending == "commit":
            producer.commit_transaction(PATIENCE_S)
        del producer
        yield 3


def groups(scene):
    """Joins new groups and lasting ones, with both protocols."""
    for protocol, is_new in itertools.cycle(itertools.product(["classic", "consumer"], [True, True, False])):
        name = unique("member")
        settings = {"client.id": name, "group.protocol": protocol, "auto.offset.reset": "latest", "enable.auto.commit": True}
        settings["client.rack"] = "zone-a"
        with closing(scene.cluster.consumer(name if is_new else f"lasting-{protocol}", settings, scene.user)) as consumer:
            consumer.subscribe(["orders"])
            values_of(eventually(lambda consumer=consumer: consumer.consume(10_000, 0.5)))
        yield 3


def topics(scene):
    """Creates a topic with a queue and a table, uses all three, and deletes them."""
    cluster = scene.cluster
    kinds = itertools.cycle([{}, TIERED, {"cleanup.policy": "compact"}, {"replication.path": "bucket"}])
    for settings, visitor in zip(kinds, scene.visitors()):
        name = unique("brief")
        scene.create(name, settings)
        send(cluster.producer(), name, range(30))
        cluster.weir("queue", "create", name)
        scene.deliver(name, TABLE.replace("10s", "1s"))
        assert cluster.weir("consume", "--queue", name, "--max", 10)
        eventually(lambda name=name: sum(metric(node, "delivery_records_total", name) for node in cluster.brokers))
        visitor.wait_for(f"topics/{name}")
        cluster.weir("delivery", "delete", name, "--purge", "--yes")
        eventually(lambda name=name: cluster.weir("queue", "delete", name, "--yes", "--keep-topics"))
        cluster.weir("topic", "delete", "--yes", *(topic for topic in cluster.weir("topic", "list").split() if name in topic))
        yield 20


def users(scene):
    """Creates a user that exceeds its quota and its rights, and deletes it."""
    cluster = scene.cluster
    while True:
        name = unique("user")
        acl = [name, "--topic", "scratch", "--operation", "write"]
        cluster.weir("acl", "allow", *acl)
        cluster.weir("quota", "set", "--for-user", name, "producer_byte_rate=1000")
        user = User(name, cluster.weir("user", "create", name).strip())
        cluster.produce("scratch", [bytes(12_000)], user=user)
        with pytest.raises(AssertionError, match="AUTHORIZATION_FAILED"):
            cluster.produce("orders", ["denied"], user=user)
        eventually(lambda name=name: any(name in file.read_text() for file in cluster.folder.glob("nodes/*/audit.log*")))
        cluster.weir("quota", "delete", "--for-user", name)
        cluster.weir("acl", "delete", *acl, "--yes")
        cluster.weir("user", "delete", name, "--yes")
        yield 20


def schemas(scene):
    """Registers and deletes a schema, and writes a record that validation must reject."""
    for turn, visitor in enumerate(scene.visitors()):
        subject = unique("subject")
        register(scene.cluster, subject, SCHEMA | {"name": f"Entry{turn}"})
        for query in ("", "?permanent=true"):
            answer = visitor.request("DELETE", f"/subjects/{subject}{query}", headers={"Accept": "application/json"})
            assert answer.status == 200, answer
        post(visitor, "/topics/validated?format=text", {"records": [{"value": "has no schema"}]})
        yield 10


def old_records(scene):
    """Reads a partition's oldest records, which soon are only in the bucket. Their age shows that retention works."""
    for partition in itertools.cycle(range(3)):
        with closing(scene.cluster.consumer("old-records", user=scene.user)) as consumer:
            consumer.assign([TopicPartition("tiered", partition, OFFSET_BEGINNING)])
            records = consumer.consume(200, PATIENCE_S)
        numbers = [number_of(value) for value in values_of(records)]
        assert numbers == sorted(set(numbers))
        assert time.time() - records[0].timestamp()[1] / 1000 < 2 * RETENTION_S
        yield 10


def offsets_at(consumer, topic, time_ms):
    """Fails an assertion while a leader moves."""
    try:
        offsets = consumer.offsets_for_times([TopicPartition(topic, index, time_ms) for index in range(3)], PATIENCE_S)
    except KafkaException as error:
        raise AssertionError(error) from error
    assert not any(offset.error for offset in offsets), offsets
    return offsets


def rewinds(scene):
    """Reads from a time in a sealed segment. That opens its indexes, which otherwise happens only if a reader is behind at the roll."""
    with closing(scene.cluster.consumer("rewinds", user=scene.user)) as consumer:
        for topic in itertools.cycle(["orders", "relayed", "linked"]):
            since_ms = int(time.time() * 1000) - 2 * SETTINGS["log.roll.ms"]
            consumer.assign(eventually(partial(offsets_at, consumer, topic, since_ms)))
            records = consumer.consume(50, PATIENCE_S)
            assert values_of(records) and all(record.timestamp()[1] >= since_ms for record in records)
            consumer.unassign()
            yield 5


def pages(scene):
    """Signs in to the console, and leaves the session to expire."""
    for node in itertools.cycle(scene.cluster.nodes):
        visitor = scene.cluster.stranger(node)
        visitor.sign_in(scene.cluster.admin)
        for path in PAGES:
            assert "sign-in" not in visitor.wait_for(path).path
            yield 3


def newest(scene, topic):
    return max(eventually(scene.ledgers[topic].acknowledged.copy))


def searches(scene):
    for visitor, topic in zip(scene.visitors(), itertools.cycle(["tiered", "validated"])):
        path = f"topics/{topic}/records?where=number%3D{newest(scene, topic)}"
        eventually(lambda visitor=visitor, path=path: len(visitor.get(path).rows("records")) == 1)
        yield 10


def queries(scene):
    for visitor in scene.visitors():
        query = f"select count(*) from relayed where number = {newest(scene, 'relayed')}"
        eventually(lambda visitor=visitor, query=query: visitor.get("sql", q=query).texts(".rows tbody td") == ["1"])
        yield 60


def moves(scene):
    """Crowds a topic onto two brokers, and waits until the balancer has moved some of it to the third."""
    cluster = scene.cluster

    def holders():
        return {broker for partition in cluster.json("topic", "describe", "moved")[0]["partitions"] for broker in partition["replicas"]}

    for pair in itertools.cycle([(1, 2), (2, 3), (3, 1)]):
        targets = [f"moved-{index}={pair[0]},{pair[1]}" for index in range(MOVED_PARTITIONS)]
        cluster.weir("partition", "move", "--throttle", "10MiB", *targets)
        eventually(lambda pair=pair: holders() == set(pair))
        cluster.weir("partition", "unpin", "--all")
        # The balancer watches for ten intervals. Polling meanwhile would only add load.
        time.sleep(10 * SETTINGS["balancer.interval.ms"] / 1000)
        eventually(lambda: len(holders()) == 3)
        yield 60
