"""A client in the leader's zone, whose batches are uploaded before they are appended."""

import pytest
from bucket import DENIED
from confluent_kafka import KafkaError
from connection import Anonymous, Connection, Identity
from harness import eventually, metric, unique
from topic import IN_ZONE


@pytest.fixture
def leader(topic):
    with Connection(topic, 1, IN_ZONE[1]) as connection:
        yield connection


def verify(topic, identity, count):
    topic.expected[0] += map(identity.value, range(count))
    topic.verify()


def produce_behind(region, leader, identity, sequence, acks=-1):
    """Sends a batch, and waits until the leader has queued it."""
    before = metric(region.nodes[1], "relay_queued_bytes")
    leader.produce(identity, sequence, acks=acks)
    eventually(lambda: metric(region.nodes[1], "relay_queued_bytes") > before)


def test_a_forwarded_batch_does_not_wait_for_the_leaders_upload(region, topic, leader):
    identity = Anonymous()
    uploads = len(region.bucket.upload_sizes)
    with Connection(topic) as stand_in, region.bucket.holding_upload(lambda: leader.produce(identity, 1)):
        stand_in.produce(identity, 0)
        assert stand_in.offsets(1) == [0]
    assert leader.offsets(1) == [1]
    assert len(region.bucket.upload_sizes) == uploads + 2
    verify(topic, identity, 2)


@pytest.mark.parametrize("rejection", [None, DENIED], ids=["late", "failed"])
def test_no_batch_overtakes_a_staged_one(region, topic, leader, rejection):
    identity = Anonymous()
    with region.bucket.holding_upload(lambda: leader.produce(identity, 0), rejection):
        produce_behind(region, leader, identity, 1)
        topic.switch("direct")
        topic.until_leaders([1])
        produce_behind(region, leader, identity, 2)
    assert leader.offsets(3) == [0, 1, 2]
    verify(topic, identity, 3)


def test_a_staged_batch_is_appended_while_its_upload_hangs(region, topic, leader):
    identity = Anonymous()
    with region.bucket.holding_upload(lambda: leader.produce(identity, 0, acks=1, timeout_ms=200)):
        assert leader.offsets(1) == [0]
        verify(topic, identity, 1)


def test_acks_0_behind_a_staged_batch_outlives_its_connection(region, topic):
    identity = Anonymous()
    leader = Connection(topic, 1, IN_ZONE[1])
    with region.bucket.holding_upload(lambda: leader.produce(identity, 0)), leader:
        produce_behind(region, leader, identity, 1, acks=0)
    verify(topic, identity, 2)


def test_staged_batches_wait_for_the_coordinator_in_their_order(region, topic, leader):
    identity = Identity(topic, unique("transaction"))
    with region.through_bucket(5 * len(identity.value(0)), ["follower"]):
        leader.produce(identity, *range(5))
        assert leader.offsets(5) == list(range(5))
    identity.end(commits=True)
    verify(topic, identity, 5)


def test_a_batch_that_is_too_large_is_not_uploaded(region):
    topic = region.relayed({"max.message.bytes": "70"})
    uploads = len(region.bucket.upload_sizes)
    with Connection(topic, 1, IN_ZONE[1]) as leader:
        leader.produce(Anonymous(), 0)
        assert leader.produced().error == KafkaError.MSG_SIZE_TOO_LARGE
    assert len(Anonymous().batch(0)) not in region.bucket.upload_sizes[uploads:]
