"""Clients that nothing else protects: producers without idempotence, and consumers that take a stand-in for the leader."""

import os
import socket
import struct
from contextlib import suppress

import pytest
from bucket import Bucket
from confluent_kafka import TopicPartition
from connection import Anonymous, Connection, Identity, string
from harness import PATIENCE_S, eventually
from region import Region

OFFSET_OUT_OF_RANGE = 1
NOT_LEADER_OR_FOLLOWER = 6
METADATA = (3, 1)
SASL_HANDSHAKE = (17, 1)
SASL_AUTHENTICATE = (36, 1)
SESSION_S = 3
BROKER_LOGINS = {
    "inter.broker.listener.name": "BROKERS",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKERS:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.brokers.plain.sasl.jaas.config": (
        'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";'
    ),
    "connections.max.reauth.ms": SESSION_S * 1000,
}


@pytest.fixture(scope="module")
def uneven(tmp_path_factory):
    """Its brokers log in to each other for short sessions, and check a retention of a day often."""
    with Bucket() as bucket:
        settings = BROKER_LOGINS | {"log.retention.check.interval.ms": 100}
        region = Region(tmp_path_factory.mktemp("uneven"), bucket, False, settings)
        for node in region.brokers:
            node.settings["listeners"] += f",BROKERS://127.0.0.1:{region.free_port()}"
            node.settings["log.retention.ms"] = 86_400_000
        with region:
            yield region


def write_expired(region, topic):
    """Writes a record that only node 2 deletes."""
    region.produce(topic.name, [{"value": b"expired", "timestamp": 1}])
    segment = region.nodes[2].folder / "data" / f"{topic.name}-0" / f"{0:020}.log"
    eventually(lambda: segment.exists() and segment.stat().st_size > 0)
    os.utime(segment, (1, 1))


def test_acks_0_loses_nothing_when_the_client_closes_behind_a_full_pipeline(region, topic):
    identity = Identity(topic)
    topic.expected = [list(map(identity.value, range(300)))]

    def write_and_close():
        with Connection(topic) as connection:
            connection.produce(identity, *range(300), acks=0)

    with region.bucket.holding_upload(write_and_close), Connection(topic) as later:
        # Once the broker has dropped a later connection with a full pipeline, it has looked at the first one too.
        for _ in range(300):
            later.fetch(0, wait_ms=60_000)
        later.socket.shutdown(socket.SHUT_WR)
        with suppress(ConnectionResetError):
            later.answers.read()
    topic.verify()


@pytest.mark.parametrize("acks", [0, 1, -1])
def test_a_switch_rejects_nothing_on_the_old_route(region, topic, acks):
    identity = Anonymous()
    topic.expected = [list(map(identity.value, range(16)))]
    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        with region.bucket.holding_upload(lambda: stand_in.produce(identity, *range(5), acks=acks)):
            topic.switch("direct")
            topic.until_leaders([1])
            stand_in.produce(identity, *range(5, 10), acks=acks)
        assert acks == 0 or stand_in.offsets(10) == list(range(10))
        stand_in.produce(identity, 10)
        assert stand_in.offsets(1) == [10]
        assert not any(identity.value(10) in content for content in region.bucket.relayed().values())
        topic.switch("bucket")
        topic.until_leaders([2])
        leader.produce(identity, *range(11, 16), acks=acks)
        topic.verify()


def test_a_former_stand_in_does_not_judge_a_consumers_offset(topic):
    def error():
        connection.fetch(7)
        return connection.fetched()[0]

    with Connection(topic) as connection:
        eventually(lambda: error() == OFFSET_OUT_OF_RANGE)
        topic.switch("direct")
        eventually(lambda: error() == NOT_LEADER_OR_FOLLOWER)


def outlast_a_session(topic):
    """Logs in to node 1 as the brokers do, and waits until it ends that session."""

    def ask(api, body):
        request = struct.pack(">hhih", *api, 1, -1) + body
        connection.socket.sendall(struct.pack(">i", len(request)) + request)
        return connection.answers.read(int.from_bytes(connection.answers.read(4), "big"))

    login = b"\0node\0secret"
    with Connection(topic, address=topic.region.nodes[1].settings["listeners"].partition("BROKERS://")[2]) as connection:
        ask(SASL_HANDSHAKE, string("PLAIN"))
        assert ask(SASL_AUTHENTICATE, struct.pack(">i", len(login)) + login)[4:6] == b"\0\0"
        eventually(lambda: not ask(METADATA, struct.pack(">i", 0)))


def test_the_end_of_a_brokers_session_fails_no_write(uneven):
    topic = uneven.relayed()
    identity = Identity(topic)
    with Connection(topic) as connection:
        with uneven.bucket.holding_upload(lambda: connection.produce(identity, 0)):
            outlast_a_session(topic)
            connection.produce(identity, 1)
        assert connection.offsets(2) == [0, 1]


def test_a_consumer_starts_where_retention_has_left_its_stand_in(uneven):
    topic = uneven.relayed()
    topic.until_leaders([2])
    write_expired(uneven, topic)
    eventually(lambda: topic.read(2) == [[]])
    topic.write(topic.producer())
    eventually(lambda: topic.read(2) == topic.expected)
    assert topic.read(1)[0][0] == b"expired"


def test_a_consumer_keeps_an_offset_that_only_the_leader_has(uneven):
    topic = uneven.relayed()
    topic.until_leaders([2])
    write_expired(uneven, topic)
    with Connection(topic) as stand_in:
        eventually(lambda: stand_in.fetch(0) or stand_in.fetched()[0] != 0)
    with topic.consumer(2, {"auto.offset.reset": "error"}) as consumer:
        consumer.assign([TopicPartition(topic.name, 0, 0)])
        assert consumer.poll(PATIENCE_S).value() == b"expired"


def test_a_consumer_resets_an_offset_that_the_leader_lacks_too(topic):
    topic.write(topic.producer())
    with topic.consumer(2) as consumer:
        consumer.assign([TopicPartition(topic.name, 0, 1_000)])
        assert consumer.poll(PATIENCE_S).value() == topic.expected[0][0]
