"""Writes records and offsets with librdkafka, remembers them, and compares a cluster with them."""

import random
import time
from contextlib import closing
from typing import NamedTuple

from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition
from harness import PATIENCE_S, eventually

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
# The checksum has different code for short, medium and long batches.
VALUE_BYTES = (0, 1, 100, 1_000, 70_000)
PLAINTEXT = b"a text in every long value"


class Record(NamedTuple):
    offset: int
    timestamp: int
    key: bytes
    value: bytes
    headers: list


def record_of(message):
    assert not message.error()
    return Record(message.offset(), message.timestamp()[1], message.key(), message.value(), message.headers())


def read_to_end(consumer):
    records = []
    while True:
        message = consumer.poll(PATIENCE_S)
        assert message is not None, "neither a record nor the end of the partition came"
        if message.error() and message.error().code() == KafkaError._PARTITION_EOF:
            return records
        records.append(record_of(message))


class Topic:
    """One partition, and the committed records that it must have."""

    def __init__(self, cluster, settings=None):
        self.cluster = cluster
        self.name = cluster.topic(settings=settings)
        self.records = []
        self._random = random.Random(1)
        self._timestamp = int(time.time() * 1000) - 60_000

    def send(self, producer, sizes=VALUE_BYTES, keys=None):
        """Returns the records once they are acknowledged."""
        sent = []
        answers = []
        for number, size in enumerate(sizes):
            self._timestamp += 1
            # A client sends a batch uncompressed unless compression makes it smaller.
            value = (self._random.randbytes(size // 2) + PLAINTEXT * size)[:size]
            key = keys[number] if keys else self._random.randbytes(8)
            fields = {"timestamp": self._timestamp, "key": key, "value": value, "headers": [("größe", b"\xff\x80%d" % size)]}
            producer.produce(self.name, partition=0, on_delivery=lambda _, message: answers.append(message), **fields)
            sent.append(fields)
        assert producer.flush(PATIENCE_S) == 0
        assert not any(answer.error() for answer in answers)
        return [Record(answer.offset(), **fields) for answer, fields in zip(answers, sent, strict=True)]

    def write(self, codec="none", **options):
        self.records += self.send(self.cluster.producer({"compression.type": codec}), **options)

    def transact(self):
        """Aborts a transaction, and commits another."""
        producer = self.cluster.producer({"transactional.id": self.name})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        self.send(producer)
        producer.abort_transaction(PATIENCE_S)
        producer.begin_transaction()
        self.records += self.send(producer)
        producer.commit_transaction(PATIENCE_S)

    def consume(self, protocol):
        """Returns what a member of this protocol's group reads from the committed offset on, and commits the end."""
        settings = {"group.protocol": protocol, "enable.partition.eof": True, "check.crcs": True}
        with closing(self.cluster.consumer(f"{self.name}-{protocol}", settings)) as consumer:
            consumer.subscribe([self.name])
            records = read_to_end(consumer)
            consumer.commit(asynchronous=False)
        return records

    def check(self):
        """Compares every record."""

        def compare():
            consumer.assign([TopicPartition(self.name, 0, OFFSET_BEGINNING)])
            assert read_to_end(consumer) == self.records
            return True

        settings = {"enable.partition.eof": True, "check.crcs": True, "fetch.wait.max.ms": 10}
        with closing(self.cluster.consumer("check", settings)) as consumer:
            # The markers of a transaction follow the answer to its commit.
            eventually(compare)

    def check_time_index(self):
        with closing(self.cluster.consumer("check")) as consumer:
            middle = self.records[len(self.records) // 2]
            [found] = consumer.offsets_for_times([TopicPartition(self.name, 0, middle.timestamp)], PATIENCE_S)
            assert found.offset == middle.offset
