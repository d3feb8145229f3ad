"""Reads at a stand-in."""

from confluent_kafka import KafkaError, TopicPartition
from confluent_kafka.admin import AdminClient
from connection import Connection
from harness import PATIENCE_S, eventually, unique
from topic import IN_ZONE, VALUE_BYTES

# A fetch that waits this long fails its test.
FOR_EVER_MS = int(2_000 * PATIENCE_S)


def transactional(topic):
    producer = topic.producer({"transactional.id": unique("transaction")})
    producer.init_transactions(PATIENCE_S)
    return producer


def test_no_zone_reads_aborted_or_open_transactions(region):
    topic = region.relayed(replicas=[(1, 2, 3), (3, 2, 1)])
    producer = transactional(topic)
    with region.through_bucket(5 * 8 * VALUE_BYTES):
        for commits in [False, True, False, True]:
            producer.begin_transaction()
            topic.write(producer, 8, is_kept=commits)
            (producer.commit_transaction if commits else producer.abort_transaction)(PATIENCE_S)
        producer.begin_transaction()
        topic.write(producer, 8, is_kept=False)
    topic.verify()


def test_a_commit_wakes_a_fetch_without_an_upload(region, topic):
    producer = transactional(topic)
    producer.begin_transaction()
    topic.write_through_bucket(producer)
    uploads = len(region.bucket.upload_sizes)
    with Connection(topic) as stand_in:
        stand_in.fetch(0, wait_ms=FOR_EVER_MS)
        producer.commit_transaction(PATIENCE_S)
        assert stand_in.fetched()[1][-1].is_marker
    assert len(region.bucket.upload_sizes) == uploads
    topic.verify()


def test_an_append_wakes_a_fetch(topic):
    with Connection(topic) as stand_in:
        stand_in.fetch(0, wait_ms=FOR_EVER_MS)
        topic.write_through_bucket(topic.producer())
        assert topic.expected[0][0] in stand_in.fetched()[1][0].data


def test_a_size_limit_is_kept_and_skips_nothing(topic):
    topic.write_through_bucket(topic.producer({"batch.num.messages": 1}))
    topic.verify()
    with Connection(topic) as stand_in:
        for start in range(0, 24, 2):
            stand_in.fetch(start, max_bytes=3 * VALUE_BYTES)
            assert [batch.base for batch in stand_in.fetched()[1]] == [start, start + 1]


def test_tight_limits_starve_no_partition(region):
    topic = region.relayed(replicas=[(1, 2, 3)] * 6)
    topic.write_through_bucket(topic.producer({"batch.num.messages": 1}))
    limits = {"fetch.max.bytes": VALUE_BYTES, "message.max.bytes": VALUE_BYTES}
    topic.write(topic.producer({"batch.num.messages": 1}), 240)
    topic.verify(limits)
    with topic.consumer(2, limits) as consumer:
        assert {message.partition() for message in consumer.consume(130, PATIENCE_S)} == set(range(6))


def test_a_backfill_makes_no_request_to_the_store(region, topic):
    topic.write_through_bucket(topic.producer())
    requests = region.total("relay_requests_total")
    for key in region.bucket.relayed():
        region.bucket.objects.pop(key, None)
    topic.verify()
    assert region.total("relay_requests_total") == requests


def test_deleted_records_are_not_served(region, topic):
    topic.write_through_bucket(topic.producer())
    admin = AdminClient(region.config({"client.id": IN_ZONE[2]}))
    [deleted] = admin.delete_records([TopicPartition(topic.name, 0, 10)]).values()
    assert deleted.result(PATIENCE_S).low_watermark == 10
    with Connection(topic) as stand_in:
        stand_in.fetch(0)
        assert stand_in.fetched() == (KafkaError.NOT_LEADER_FOR_PARTITION, [])
        eventually(lambda: stand_in.fetch(0) or stand_in.fetched() == (KafkaError.OFFSET_OUT_OF_RANGE, []))
    del topic.expected[0][:10]
    topic.verify()


def test_every_zone_compacts(region):
    topic = region.relayed({"cleanup.policy": "compact", "segment.ms": "100", "max.compaction.lag.ms": "100"})
    records = [{"key": str(number % 3), "value": b"%1000d" % number} for number in range(12)]
    with region.through_bucket(12_000):
        region.produce(topic.name, records, {"client.id": IN_ZONE[2]})
    eventually(lambda: all(topic.read(node) == [[record["value"] for record in records[-3:]]] for node in IN_ZONE))
