"""Sequences, switches and transactions, with requests that are held on their way."""

import itertools

import pytest
from bucket import DENIED
from confluent_kafka import KafkaError
from confluent_kafka.admin import NewPartitions
from connection import Connection, Identity
from harness import PATIENCE_S, eventually, unique
from links.wire import offset
from topic import IN_ZONE


def verify(topic, identity, count):
    topic.expected[0] += map(identity.value, range(count))
    topic.verify()


@pytest.mark.parametrize("rejection", [None, DENIED], ids=["late", "failed"])
def test_a_later_upload_does_not_overtake_the_first(region, topic, rejection):
    identity = Identity(topic)
    with Connection(topic) as stand_in, region.through_bucket(len(identity.batch(1)), ["producer"]):
        with region.bucket.holding_upload(lambda: stand_in.produce(identity, 0), rejection):
            downloads = region.total("relay_requests_total", "get")
            stand_in.produce(identity, 1)
            eventually(lambda: region.total("relay_requests_total", "get") >= downloads + 2)
        assert stand_in.offsets(2) == [0, 1]
    verify(topic, identity, 2)


def test_forwarding_after_a_switch_hides_no_gap(topic):
    forwarded = Identity(topic)
    direct = Identity(topic)
    sequences = itertools.count()

    def error(connection, identity, sequence):
        connection.produce(identity, sequence)
        return connection.produced().error

    def is_gap_reported():
        errors = error(stand_in, forwarded, next(sequences)), error(leader, direct, 2)
        return errors == (0, KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER)

    topic.switch("direct")
    topic.until_leaders([1])
    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        assert error(leader, direct, 0) == 0
        eventually(is_gap_reported)
        assert error(leader, forwarded, next(sequences) + 1) == KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_forwarded_batch_that_stops_waiting_for_the_leaders_own_is_told_to_retry(region, topic):
    identity = Identity(topic)

    def error(connection, sequence, **options):
        connection.produce(identity, sequence, **options)
        return connection.produced().error

    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        assert error(leader, 0) == 0
        eventually(lambda: error(leader, 2) == KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER)
        with region.bucket.holding_upload(lambda: leader.produce(identity, 1)):
            assert error(stand_in, 2, timeout_ms=1_000) == KafkaError.NOT_LEADER_FOR_PARTITION


def test_retries_get_their_first_offsets_after_each_switch(region, topic):
    identity = Identity(topic)
    with region.through_bucket(5 * len(identity.value(0))):
        for path, node in [("bucket", 2), ("direct", 1), ("bucket", 2)]:
            topic.switch(path)
            topic.until_leaders([node])
            with Connection(topic, node) as connection:
                connection.produce(identity, *range(5))
                assert connection.offsets(5) == list(range(5))
    verify(topic, identity, 5)


def test_switches_under_load_keep_every_record(region):
    topic = region.relayed(replicas=[(1, 2, 3), (3, 1, 2)])
    with topic.under_load() as progress:
        for path, leaders in [("direct", [1, 3]), ("bucket", [2, 2])] * 3:
            topic.switch(path)
            topic.until_leaders(leaders)
            progress()
    topic.verify()


def test_partitions_are_added_during_a_switch(region, topic):
    with topic.under_load() as progress:
        topic.switch("direct")
        progress()
        grown = region.client.create_partitions([NewPartitions(topic.name, 2, [[3, 2, 1]])])
        topic.switch("bucket")
        grown[topic.name].result(PATIENCE_S)
        topic.until_leaders([2, 2])
    topic.expected.append([])
    topic.write_through_bucket(topic.producer())
    topic.verify()


def test_a_rejected_batch_has_no_offset(region):
    topic = region.relayed({"max.message.bytes": "70"})
    with Connection(topic) as stand_in, region.through_bucket(70, ["producer"]):
        stand_in.produce(Identity(topic), 0)
        assert stand_in.produced()[:2] == (KafkaError.MSG_SIZE_TOO_LARGE, -1)
    topic.verify()


@pytest.mark.parametrize("kind", ["CreateTime", "LogAppendTime"])
def test_only_log_append_time_is_answered(region, kind):
    topic = region.relayed({"message.timestamp.type": kind})
    identity = Identity(topic)
    with Connection(topic) as stand_in, region.through_bucket(len(identity.value(0))):
        stand_in.produce(identity, 0)
        answered = stand_in.produced().append_time
    verify(topic, identity, 1)
    with topic.consumer(3) as consumer:
        assert answered == (-1 if kind == "CreateTime" else consumer.poll(PATIENCE_S).timestamp()[1])


@pytest.mark.parametrize("times_out", [True, False], ids=["timeout", "abort"])
def test_a_batch_that_outlasts_its_transaction_is_rejected(region, topic, times_out):
    name = unique("transaction")
    first = Identity(topic, name, 1_000 if times_out else 60_000)
    with Connection(topic) as stand_in:
        with region.bucket.holding_upload(lambda: stand_in.produce(first, 0)):
            if not times_out:
                first.end(commits=False)
            eventually(lambda: offset(region, topic.name) == 1)
        assert stand_in.produced()[:2] == (KafkaError.INVALID_PRODUCER_EPOCH if times_out else KafkaError.INVALID_TXN_STATE, -1)
        second = Identity(topic, name)
        stand_in.produce(second, 0)
        assert stand_in.offsets(1) == [1]
        second.end(commits=True)
    verify(topic, second, 1)


@pytest.mark.parametrize("node", [2, 1], ids=["stand_in", "leader"])
def test_a_batch_of_an_aborted_transaction_does_not_join_the_next(region, topic, node):
    identity = Identity(topic, unique("transaction"))
    with Connection(topic, node, IN_ZONE[node]) as connection:
        with region.bucket.holding_upload(lambda: connection.produce(identity, 0)):
            identity.end(commits=False)
            identity.begin(topic)
        assert connection.produced()[:2] == (KafkaError.INVALID_TXN_STATE, -1)
        identity.value = lambda _: b"committed"
        connection.produce(identity, 0)
        assert connection.offsets(1) == [1]
        identity.end(commits=True)
    verify(topic, identity, 1)


def test_a_retry_is_recognised_behind_the_batches_of_another_route(topic):
    identity = Identity(topic)
    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        leader.produce(identity, *range(5))
        assert leader.offsets(5) == list(range(5))
        stand_in.produce(identity, *range(5, 10))
        assert stand_in.offsets(5) == list(range(5, 10))
        for connection in (stand_in, leader):
            connection.produce(identity, *range(6))
            assert [connection.produced().error for _ in range(6)] == [KafkaError.DUPLICATE_SEQUENCE_NUMBER] * 5 + [0]
    verify(topic, identity, 10)
