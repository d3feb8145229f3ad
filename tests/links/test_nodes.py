"""Three nodes that get the copy, and die meanwhile."""

import itertools
import os
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import wire
from harness import PATIENCE_S, eventually, unique
from link import (
    Link,
    commit,
    filled,
    read,
    send,
    transaction,
    wait_for_markers,
    wait_for_offset,
    write,
)

PARTITIONS = 3
# A killed node is missed soon.
HASTY = {"broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 500}


@contextmanager
def load(source, topic):
    """Writes transactions to all partitions, and aborts every fourth. Yields the list of the committed values."""
    done, values = threading.Event(), []

    def run():
        producer = source.producer({"transactional.id": unique("load"), "transaction.timeout.ms": 600_000})
        producer.init_transactions(PATIENCE_S)
        for number in itertools.takewhile(lambda _: not done.wait(0.05), itertools.count()):
            producer.begin_transaction()
            for partition in range(PARTITIONS):
                producer.produce(topic, b"%d" % number, partition=partition)
            assert producer.flush(PATIENCE_S) == 0
            if number % 4 == 3:
                producer.abort_transaction(PATIENCE_S)
            else:
                producer.commit_transaction(PATIENCE_S)
                values.append(b"%d" % number)

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(run)
        try:
            yield values
        finally:
            done.set()
            writer.result()
    wait_for_markers(source, topic, PARTITIONS)


def wait_for_progress(link, topic):
    """Waits until each partition of the copy has grown beyond the source's present end."""
    for partition in range(PARTITIONS):
        end = eventually(lambda partition=partition: [wire.offset(link.source, topic, partition)])[0]
        eventually(lambda partition=partition, end=end: wire.offset(link.here, topic, partition) > end)


def partitions(cluster, topic):
    return cluster.json("topic", "describe", topic)[0]["partitions"]


def wait_for_replicas(cluster, topic):
    eventually(lambda: all(len(it["isr"]) == 3 for it in partitions(cluster, topic)))


def assert_replicas_equal(link, topic):
    link.has_copied(topic, PARTITIONS)
    for node, partition in itertools.product(link.here.nodes.values(), range(PARTITIONS)):

        def is_equal(node=node, partition=partition):
            segments = sorted(node.folder.glob(f"data/{topic}-{partition}/*.log"))
            stored = [batch for file in segments for batch in wire.batches_in(file.read_bytes())]
            return stored == wire.log(link.source, topic, partition).batches

        eventually(is_equal)


def test_the_copy_survives_its_driver_and_its_leaders_and_every_replica_is_equal(weir, new_cluster):
    here, topic, group = new_cluster(nodes=3), weir.topic(partitions=PARTITIONS), unique("group")
    link = Link(weir, here, topic).create()
    assert {it["leader"] for it in eventually(lambda: partitions(here, topic))} == {1, 2, 3}
    with load(weir, topic) as values:
        wait_for_progress(link, topic)
        here.nodes[1].kill()
        wait_for_progress(link, topic)
        commit(weir, group, topic, 2)
        wait_for_offset(here, group, topic, 2)
        here.nodes[1].start()
        wait_for_replicas(here, topic)
    assert_replicas_equal(link, topic)
    writer = transaction(weir, topic, [b"open"])
    assert link.promote()["aborted_transactions"] == 1
    here.nodes[partitions(here, topic)[0]["leader"]].stop()
    own = write(here, topic, settings={"enable.idempotence": True})
    assert read(here, topic) == values + own
    del writer


@pytest.mark.long
def test_a_promotion_ends_without_its_command_and_its_driver(weir, new_cluster):
    here, topic = new_cluster(nodes=3, settings={"broker.session.timeout.ms": 40_000}), filled(weir, partitions=PARTITIONS)
    writer, values = transaction(weir, topic, [b"open"]), read(weir, topic)
    link = Link(weir, here, topic).create()
    link.has_copied(topic, PARTITIONS)
    # A frozen leader keeps the promotion waiting.
    frozen = here.nodes[3 if here.json("cluster", "describe")["active_controller"] == 2 else 2].process
    frozen.send_signal(signal.SIGSTOP)
    words = link.refusal("promote", "--force", "--yes", "--timeout", "1s", "--bootstrap", here.nodes[1].address)
    assert "not sealed yet" in words
    here.nodes[1].kill()
    frozen.send_signal(signal.SIGCONT)
    link.until(state="promoted")
    own = write(here, topic, settings={"enable.idempotence": True})
    assert read(here, topic) == values + own
    del writer


@pytest.mark.long
def test_every_batch_is_equal_after_kills_on_both_sides(new_source, new_cluster):
    source, here = new_source(nodes=3, settings=HASTY), new_cluster(nodes=3, settings=HASTY)
    topic = unique("topic")
    source.weir("topic", "create", topic, "--partitions", PARTITIONS, "--replication-factor", 3, "--config", "min.insync.replicas=2")
    source.settle()
    link = Link(source, here, topic).create()
    victims = [*source.nodes.values(), *here.nodes.values()]
    random.shuffle(victims)
    with load(source, topic) as values:
        for node in victims:
            print("kill of node", node.id, "here" if node.cluster is here else "at the source")
            wait_for_progress(link, topic)
            node.kill()
            wait_for_progress(link, topic)
            node.start()
            wait_for_replicas(node.cluster, topic)
    assert_replicas_equal(link, topic)
    link.until(problems=[])
    assert link.promote()["missing"] == {}
    assert [read(here, topic, partition) for partition in range(PARTITIONS)] == [values] * PARTITIONS


@pytest.mark.long
def test_the_brokers_share_the_throttle(weir, new_cluster):
    here, topic, rate = new_cluster(nodes=3), weir.topic(partitions=PARTITIONS), 200_000
    send(weir.producer({"batch.size": 15_000}), topic, [{"value": os.urandom(10_000), "partition": n % PARTITIONS} for n in range(900)])
    began = time.monotonic()
    Link(weir, here, topic).create("--throttle", rate)

    def copied():
        return sum(wire.offset(here, topic, partition) for partition in range(PARTITIONS)) * 10_000

    eventually(lambda: copied() >= 5 * rate)
    assert copied() <= rate * (time.monotonic() - began + 1)
