"""Clients that nothing else protects: producers without idempotence, and consumers that take a stand-in for the leader."""

import struct
import time

import pytest
from connection import PRODUCE, Connection, Identity, string
from harness import PATIENCE_S, eventually
from region import running

OFFSET_OUT_OF_RANGE = 1
NOT_LEADER_OR_FOLLOWER = 6
SESSION_S = 3


@pytest.fixture(scope="module")
def secured_region():
    with running({"connections.max.reauth.ms": SESSION_S * 1000}, secured=True) as region:
        yield region


def test_acks_0_loses_nothing_when_the_client_closes_behind_a_full_pipeline(region, topic):
    identity = Identity(topic)
    topic.expected = [list(map(identity.value, range(300)))]

    def write_and_close():
        with Connection(topic) as connection:
            for batch in map(identity.batch, range(300)):
                connection._send(PRODUCE, string(None) + struct.pack(">hi", 0, 60_000), struct.pack(">i", len(batch)) + batch)

    with region.bucket.holding_upload(write_and_close):
        # The broker looks for a closed connection once a second.
        time.sleep(1.5)
    topic.verify()


def test_a_former_stand_in_does_not_judge_a_consumers_offset(topic):
    def error():
        connection.fetch(7)
        return connection.fetched()[0]

    with Connection(topic) as connection:
        eventually(lambda: error() == OFFSET_OUT_OF_RANGE)
        topic.switch("direct")
        eventually(lambda: error() == NOT_LEADER_OR_FOLLOWER)


def test_the_end_of_a_brokers_session_fails_no_write(secured_region):
    topic = secured_region.relayed()
    producer = topic.producer({"enable.idempotence": False, "retries": 0})
    topic.write_through_bucket(producer)
    end = time.monotonic() + 2 * SESSION_S
    while time.monotonic() < end:
        topic.send(producer, 1)
        producer.poll(0.02 if len(producer) < 8 else PATIENCE_S)
    topic.flush(producer)
    topic.verify()


def test_a_consumer_starts_where_retention_has_left_its_stand_in(secured_region):
    stand_in = secured_region.nodes[2]
    stand_in.stop()
    stand_in.settings["log.retention.check.interval.ms"] = 100
    stand_in.start()
    topic = secured_region.relayed()
    topic.until_leaders([2])
    secured_region.produce(topic.name, [{"value": b"expired", "timestamp": 1}])
    eventually(lambda: topic.read(2) == [[]])
    topic.write(topic.producer())
    eventually(lambda: topic.read(2) == topic.expected)
    assert topic.read(1)[0][0] == b"expired"
