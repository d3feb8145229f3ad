"""Small writes, acknowledgements, and the answers that a stand-in gets from the leader."""

import select
import struct

import pytest
from confluent_kafka import KafkaError
from connection import Anonymous, Connection, Identity
from harness import eventually
from region import running

DESCRIBE_PRODUCERS = (61, 0)


def test_a_write_too_small_for_an_upload_travels_directly_and_is_no_fallback():
    with running({"bucket.relay.min.bytes": 150_000}) as region:
        topic = region.relayed()
        topic.until_leaders([2])
        topic.write(topic.producer())
        topic.write(topic.producer({"client.id": "app"}))
        assert region.total("relay_direct_bytes_total", "small") > 0
        assert region.total("relay_bytes_total") == region.total("relay_fallback") == 0
        topic.verify()


@pytest.mark.parametrize("acks", [1, -1])
def test_an_acknowledgement_waits_for_the_followers(region, topic, acks):
    topic.write_through_bucket(topic.producer())
    with Connection(topic, 1, "app") as leader:
        with region.bucket.holding_upload(lambda: leader.produce(Anonymous(), 0, acks=acks)):
            assert not select.select([leader.socket], [], [], 0.2)[0]
        assert leader.offsets(1) == [len(topic.expected[0])]


def test_a_stand_in_reports_too_few_replicas_in_sync(region):
    topic = region.relayed({"min.insync.replicas": "3"})
    region.nodes[3].stop()
    with Connection(topic) as stand_in:
        eventually(lambda: stand_in.produce(Anonymous(), 0) or stand_in.produced()[:2] == (KafkaError.NOT_ENOUGH_REPLICAS, -1))
    region.heal()
    region.settle()


def test_a_stand_in_describes_the_leaders_producers(topic):
    def described(connection):
        # One topic with partition 0, in the flexible encoding.
        connection._send_body(DESCRIBE_PRODUCERS, bytes([0, 2, len(topic.name) + 1]) + topic.name.encode() + struct.pack(">bi2x", 2, 0))
        return connection._receive()

    identity = Identity(topic)
    with Connection(topic) as stand_in, Connection(topic, 1, "app") as leader:
        stand_in.produce(identity, 0)
        assert stand_in.offsets(1) == [0]
        answer = described(stand_in)
        assert identity.fields[:8] in answer and answer == described(leader)
