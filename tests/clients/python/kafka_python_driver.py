"""The clients suite's driver for kafka-python, which uses the client as applications do."""

import sys
import threading
from collections.abc import Iterable
from contextlib import suppress
from time import sleep

from kafka import ConsumerRebalanceListener, KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import NewTopic
from kafka.errors import KafkaConnectionError, NodeNotReadyError, TopicAlreadyExistsError
from kafka.structs import OffsetAndMetadata

from outcome import BOOTSTRAP, PATIENCE_S, SSL_BOOTSTRAP, SSL_CA, digest, line, of, until, without_restarts_if

TOPIC = "kafka-python-topic"


def producer(**more):
    return KafkaProducer(**{"bootstrap_servers": BOOTSTRAP, **more})


def consumer(*topics, **more):
    return KafkaConsumer(*topics, **{"bootstrap_servers": BOOTSTRAP, "auto_offset_reset": "earliest", "enable_auto_commit": False, **more})


def again(body):
    """Repeats a call that failed because a broker was restarted: this client's metadata and admin calls leave that to its users."""
    def step():
        try:
            return body()
        except (KafkaConnectionError, NodeNotReadyError) as problem:
            print(f"again: {problem}", file=sys.stderr)
            return None
    return until("an answer", step)


def create(admin, name, partitions=1, **more):
    # An attempt without an answer may have created it.
    with suppress(TopicAlreadyExistsError):
        again(lambda: [admin.create_topics([NewTopic(name=name, num_partitions=partitions, replication_factor=-1, **more)])])


def read(topic, count, **more):
    client = consumer(**more)
    partitions = [TopicPartition(topic, partition) for partition in sorted(again(lambda: client.partitions_for_topic(topic)))]
    client.assign(partitions)
    client.seek_to_beginning(*partitions)
    records = []

    def step():
        for batch in client.poll(200).values():
            records.extend(batch)
        return len(records) >= count
    until(f"{count} records of {topic}", step)
    client.close()
    return sorted(records, key=lambda record: (record.partition, record.offset))


def codecs():
    for codec in [None, "gzip", "snappy", "lz4", "zstd"]:
        client = producer(compression_type=codec, linger_ms=20)
        topic = f"kafka-python-{codec}"
        futures = [client.send(topic, key=b"k%d" % i, value=b"value %d " % i * 20, timestamp_ms=1_600_000_000_000 + i) for i in range(200)]
        client.flush()
        line(f"codec.{codec}", f"last offset {futures[-1].get(30).offset} {digest([r.value for r in read(topic, 200)])}")
        client.close()


def acknowledgements():
    for acks, idempotent in [(0, False), (1, False), ("all", False), ("all", True)]:
        with without_restarts_if(not idempotent):
            client = producer(acks=acks, enable_idempotence=idempotent)
            topic = f"kafka-python-acks-{acks}-{idempotent}"
            futures = [client.send(topic, value=b"v%d" % i) for i in range(50)]
            client.flush()
            last = futures[-1].get(30)
            line(f"acks.{acks}.{idempotent}", f"offset {last.offset if acks else None} {digest([r.value for r in read(topic, 50)])}")
            client.close()


def shapes():
    client = producer()
    client.send("kafka-python-shapes", value=b"no key", timestamp_ms=1000).get(30)
    client.send("kafka-python-shapes", key=b"no value", timestamp_ms=2000).get(30)
    client.send("kafka-python-shapes", key=b"k", value=b"v", headers=[("same", b"1"), ("same", b"2"), ("empty", b"")], timestamp_ms=3000).get(30)
    client.close()
    for record in read("kafka-python-shapes", 3):
        line(f"shapes.{record.offset}", (record.key, record.value, record.headers, record.timestamp, record.timestamp_type))


def large(admin):
    create(admin, "kafka-python-large", topic_configs={"max.message.bytes": "70000000"})
    value = bytes(range(256)) * (16 * 4096)
    client = producer(max_request_size=70_000_000)
    line("large.sent", client.send("kafka-python-large", value=value).get(60).offset)
    line("large.read", digest([r.value for r in read("kafka-python-large", 1, max_partition_fetch_bytes=70_000_000)]))
    of("large.refused", lambda: client.send("kafka-python-shapes", value=bytes(3_000_000)).get(30).offset)
    client.close()


def partitioning():
    client = producer()
    line("keyed", [client.send(TOPIC, key=b"key%d" % i, value=b"v").get(30).partition for i in range(20)])
    client.close()


def positions():
    partition = TopicPartition("kafka-python-None", 0)
    client = consumer(group_id="kafka-python-positions")
    line("beginning", client.beginning_offsets([partition])[partition])
    line("end", client.end_offsets([partition])[partition])
    for time in [0, 1_600_000_000_100, 1_700_000_000_000]:
        found = client.offsets_for_times({partition: time})[partition]
        line(f"times.{time}", found and (found.offset, found.timestamp))
    client.assign([partition])
    client.seek(partition, 150)
    line("seek", until("a record", lambda: client.poll(200, max_records=1))[partition][0].offset)
    client.commit({partition: OffsetAndMetadata(42, "note", -1)})
    line("committed", client.committed(partition))
    client.close()
    again = consumer(group_id="kafka-python-positions")
    again.assign([partition])
    line("resumed", until("a record", lambda: again.poll(200, max_records=1))[partition][0].offset)
    again.close()


class Member(ConsumerRebalanceListener):
    """A consumer with a thread of its own, whose polls last until records come.

    This client drops the result of a join that outlasts a poll, at Apache Kafka too. With short polls, a member can
    stay without partitions, and two that take turns on one thread can rebalance for ever.
    """

    def __init__(self, name: str) -> None:
        self.partitions: list[int] = []
        self.is_leaving = False
        self.thread = threading.Thread(target=self.run, args=[name], daemon=True)
        self.thread.start()

    def on_partitions_revoked(self, revoked: Iterable[TopicPartition]) -> None:
        self.partitions = []

    def on_partitions_assigned(self, assigned: Iterable[TopicPartition]) -> None:
        self.partitions = sorted(partition.partition for partition in assigned)

    def run(self, name: str) -> None:
        client = consumer(group_id="kafka-python-group", client_id=name, session_timeout_ms=6000, heartbeat_interval_ms=300)
        client.subscribe([TOPIC], listener=self)
        while not self.is_leaving:
            client.poll(PATIENCE_S * 1000)
        client.close()

    def leave(self) -> None:
        self.is_leaving = True
        # A record ends the poll.
        client = producer()
        for partition in range(3):
            client.send(TOPIC, value=b"v", partition=partition).get(30)
        client.close()
        self.thread.join()


def groups():
    def settle(members, sizes):
        def step():
            sleep(0.05)
            assignments = [member.partitions for member in members]
            return sorted(map(len, assignments)) == sizes and assignments
        return until(f"assignments of {sizes}", step)
    first = Member("a")
    settle([first], [3])
    second = Member("b")
    line("group.two", settle([first, second], [1, 2]))
    second.leave()
    settle([first], [3])
    first.leave()
    line("group", "settled")


def result(body):
    return str(body)[:200]


def administration(admin):
    def case(name, body):
        # In a list, an empty answer counts as an answer.
        of(name, lambda: again(lambda: [body()])[0])
    case("topics.again", lambda: admin.create_topics([NewTopic(name=TOPIC, num_partitions=1, replication_factor=1)]))
    case("topics.bad-name", lambda: admin.create_topics([NewTopic(name="bad/name", num_partitions=1, replication_factor=1)]))
    case("topics.replication", lambda: admin.create_topics([NewTopic(name="kafka-python-bad", num_partitions=1, replication_factor=5)]))
    case("topics.described", lambda: [(t.get("name"), len(t["partitions"])) for t in admin.describe_topics([TOPIC])])
    case("topics.listed", lambda: sorted(name for name in admin.list_topics() if name.startswith("kafka-python-t")))
    case("groups.offsets", lambda: result(admin.list_group_offsets("kafka-python-positions")))
    case("groups.deleted", lambda: result(admin.delete_groups(["kafka-python-positions"])))
    case("topics.deleted", lambda: bool(admin.delete_topics(["kafka-python-shapes"])))
    case("topics.deleted-unknown", lambda: bool(admin.delete_topics(["kafka-python-no-such"])))


def transactions():
    name = "kafka-python-in-transaction"
    client = producer(transactional_id=name)
    client.init_transactions()
    # A new coordinator may write a marker again, which moves the offsets that are compared.
    with without_restarts_if(True):
        for value, end in {b"aborted": client.abort_transaction, b"committed": client.commit_transaction}.items():
            client.begin_transaction()
            client.send(name, value=value).get(30)
            end()
    client.close()
    for level, count in {"read_committed": 1, "read_uncommitted": 2}.items():
        line(f"transactions.{level}", [(r.offset, r.value) for r in read(name, count, isolation_level=level, fetch_max_wait_ms=20)])


def tls():
    secure = {"bootstrap_servers": SSL_BOOTSTRAP, "security_protocol": "SSL", "ssl_cafile": SSL_CA}
    client = producer(**secure)
    futures = [client.send("kafka-python-tls", value=bytes(10_000)) for _ in range(50)]
    client.flush()
    line("tls.sent", futures[-1].get(30).offset)
    client.close()
    line("tls.read", digest([r.value for r in read("kafka-python-tls", 50, **secure)]))


def main():
    admin = again(lambda: KafkaAdminClient(bootstrap_servers=BOOTSTRAP))
    create(admin, TOPIC, 3)
    for name in ["None", "gzip", "snappy", "lz4", "zstd", "acks-0-False", "acks-1-False", "acks-all-False", "acks-all-True", "shapes", "in-transaction", "tls"]:
        create(admin, f"kafka-python-{name}")
    for name, step in {"codecs": codecs, "acknowledgements": acknowledgements, "shapes": shapes, "large": lambda: large(admin), "partitioning": partitioning,
                       "positions": positions, "groups": groups, "administration": lambda: administration(admin), "transactions": transactions, "tls": tls}.items():
        of(f"section.{name}", lambda step=step: step() or "done")
    admin.close()


main()
