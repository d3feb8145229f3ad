"""Brokers that die, pause and return."""

import signal

import pytest
from confluent_kafka import KafkaError
from connection import Anonymous, Connection
from harness import eventually
from region import running


@pytest.fixture(scope="module")
def shared():
    with running({"broker.session.timeout.ms": 8_000, "controller.quorum.fetch.timeout.ms": 2_000}) as region:
        yield region


@pytest.mark.debug_build
@pytest.mark.parametrize("point", ["relay-before-upload", "relay-after-upload"])
@pytest.mark.parametrize("replicas", [(1, 2, 3), (2, 1, 3)], ids=["stand_in", "leader"])
def test_the_relaying_broker_dies(region, replicas, point):
    topic = region.relayed(replicas=[replicas])
    producer = topic.producer()
    topic.write_through_bucket(producer, ["follower"])
    node = region.nodes[2]
    hold = node.folder / point
    reached = hold.with_suffix(".reached")
    hold.touch()
    topic.send(producer)
    eventually(reached.exists)
    node.kill()
    hold.unlink()
    reached.unlink()

    # The producer's zone has lost its replica.
    topic.flush(producer)
    topic.write_through_bucket(producer, ["follower"])
    node.start()
    topic.until_leaders([2])
    # No write follows the restart, so none can refresh the high watermark.
    topic.verify()


@pytest.mark.parametrize("acks", [0, -1])
def test_a_stand_in_that_stops_forwards_its_queue(region, topic, acks):
    identity = Anonymous()
    topic.expected = [list(map(identity.value, range(5)))]
    with Connection(topic) as stand_in, region.bucket.holding_upload(lambda: stand_in.produce(identity, *range(5), acks=acks)):
        region.nodes[2].stop()
        assert acks == 0 or stand_in.offsets(5) == list(range(5))
    region.heal()
    topic.verify()


def test_the_leader_changes_during_an_upload(region):
    topic = region.relayed(replicas=[(1, 3, 2)])
    producer = topic.producer()
    topic.write_through_bucket(producer)
    end = len(topic.expected[0])
    with region.bucket.holding_upload(lambda: topic.send(producer)):
        region.nodes[1].kill()
        topic.until_leaders([3], "no-zone")
    topic.flush(producer)
    with Connection(topic) as stand_in:
        assert stand_in.end_of_epoch(0) == (0, end)
    region.heal()
    topic.until_leaders([1], "zone=zone-a")
    topic.verify()


def test_after_a_switch_a_follower_forwards_for_its_own_zone_even_after_a_restart(region):
    topic = region.relayed()
    witness = region.relayed()
    topic.switch("direct")
    region.nodes[2].stop()
    region.heal()
    witness.until_leaders([2])
    for node, error in [(2, 0), (3, KafkaError.NOT_LEADER_FOR_PARTITION)]:
        with Connection(topic, node) as connection:
            connection.produce(Anonymous(), 0)
            assert connection.produced().error == error


@pytest.mark.parametrize("paused", [2, 1], ids=["stand_in", "leader"])
def test_a_paused_broker_keeps_no_client(region, paused):
    topic = region.relayed(replicas=[(1, 3, 2)])
    process = region.nodes[paused].process
    with topic.under_load({"request.timeout.ms": 10_000, "socket.timeout.ms": 10_000}) as progress:
        process.send_signal(signal.SIGSTOP)
        try:
            progress()
        finally:
            process.send_signal(signal.SIGCONT)
        topic.until_leaders([2])
        progress()
    topic.verify()


def test_a_partition_without_a_leader_gets_no_leader_hint(region):
    """A hint with the id -1 can crash librdkafka."""
    with Connection(region.relayed(replicas=[[3]]), node=1) as connection:
        assert connection.leader_hint() == 3
        region.nodes[3].kill()
        eventually(lambda: connection.leader_hint() != 3)
        assert connection.leader_hint() is None
