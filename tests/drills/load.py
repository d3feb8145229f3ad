"""The topics of a drill, and the clients that write and read them."""

import time
from contextlib import closing

import zones
from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition
from harness import PATIENCE_S
from rig import COMPACTED, TIERED

PARTITIONS = 2
RECORDS_PER_TOPIC = 20
# A read that gets nothing for this long is given up. The oracles repeat it, so a slow machine costs only time.
STALL_S = 2
MONTH_MS = 30 * 86_400_000

TOPICS = {
    # Its records have timestamps of a month ago, and it takes `log.retention.ms` from the nodes' settings.
    "archive": {"remote.storage.enable": "true", "local.retention.ms": 1000},
    "payments": TIERED,
    "clicks": TIERED,
    "accounts": COMPACTED,
    "orders": {"backup.enable": "false"},
    "jobs": {},
}
TIERED_TOPICS = ("archive", "payments", "clicks")
UNSAVED_TOPICS = ("orders",)
LINKED_TOPICS = ("clicks", "orders")
TRANSACTIONAL_TOPICS = ("payments", "accounts")
DELIVERED_TOPIC = "payments"
QUEUE = "jobs"


def create_topics(cluster):
    for topic, settings in TOPICS.items():
        if topic == QUEUE:
            cluster.weir("queue", "create", topic, "--partitions", PARTITIONS)
        else:
            cluster.create(topic, settings, partitions=PARTITIONS)


def write(cluster, ledger, topics=TOPICS):
    """Writes to each topic, and returns the acknowledged records. An aborted transaction precedes the committed one."""
    quick = {"topic.metadata.refresh.interval.ms": 1000, "retry.backoff.ms": 20}
    written = _send(cluster.producer(quick | zones.next_client()), ledger, [topic for topic in topics if topic not in TRANSACTIONAL_TOPICS])
    if transactional := [topic for topic in topics if topic in TRANSACTIONAL_TOPICS]:
        producer = cluster.producer({"transactional.id": "teller", **quick, **zones.next_client()})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        ledger.aborted |= _send(producer, ledger, transactional)
        producer.abort_transaction(PATIENCE_S)
        producer.begin_transaction()
        written |= _send(producer, ledger, transactional)
        producer.commit_transaction(PATIENCE_S)
    ledger.acknowledge(written)
    return written


def _send(producer, ledger, topics):
    records = set()
    errors = []
    for topic in topics:
        # Without this request, the client looks for a new topic's leaders only once a second.
        producer.list_topics(topic, PATIENCE_S)
        fields = {"timestamp": int(time.time() * 1000) - MONTH_MS} if topic == "archive" else {}
        fields["on_delivery"] = lambda error, _: errors.append(error)
        for number in range(RECORDS_PER_TOPIC):
            record = ledger.draw(topic)
            records.add(record)
            producer.produce(topic, record, key=record[1:-1], partition=number % PARTITIONS, **fields)
            if topic == "accounts":
                producer.produce(topic, b"for the cleaner to remove", key=b"total", partition=number % PARTITIONS, **fields)
    assert producer.flush(PATIENCE_S) == 0 and not any(errors), next(filter(None, errors), "a write got no answer")
    return records


def read(cluster, topics=TOPICS):
    """Returns the committed records that a consumer gets, each with a list of its places as (partition, offset)."""
    places = {}
    if not any(node.runs for node in cluster.brokers):
        return places
    settings = {"enable.partition.eof": True, "fetch.wait.max.ms": 20, "fetch.error.backoff.ms": 100}
    with closing(cluster.consumer("unused", settings)) as consumer:
        known = consumer.list_topics(timeout=PATIENCE_S).topics
        unfinished = {(topic, partition) for topic in topics if topic in known for partition in known[topic].partitions}
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for topic, partition in unfinished])
        deadline = time.monotonic() + STALL_S
        while unfinished and time.monotonic() < deadline:
            for message in consumer.consume(1000, 0.05):
                if not message.error():
                    deadline = time.monotonic() + STALL_S
                    if message.key() != b"total":
                        places.setdefault(message.value(), []).append((message.partition(), message.offset()))
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    unfinished.discard((message.topic(), message.partition()))
    return places
