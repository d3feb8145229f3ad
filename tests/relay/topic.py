"""A topic with the records that it must have, written and read by librdkafka."""

import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from harness import PATIENCE_S, eventually, unique

VALUE_BYTES = 1_000
# The client id of each node's zone.
IN_ZONE = {node: f"app,zone=zone-{zone}" for node, zone in enumerate("abc", 1)}
QUICK_RETRIES = {"topic.metadata.refresh.interval.ms": 500, "metadata.max.age.ms": 900_000, "reconnect.backoff.max.ms": 500}


def new_value():
    return os.urandom(VALUE_BYTES // 2).hex().encode()


class Topic:
    """`expected` has the values of each partition."""

    def __init__(self, region, name, partitions):
        self.region = region
        self.name = name
        self.expected = [[] for _ in range(partitions)]
        self.errors = []

    def until_leaders(self, leaders, client_id=IN_ZONE[2]):
        """Waits until every running node names these leaders to the client."""

        def named(node):
            client = self.producer({"bootstrap.servers": node.address, "client.id": client_id, "enable.idempotence": False})
            partitions = client.list_topics(self.name, PATIENCE_S).topics[self.name].partitions
            return [partitions[index].leader for index in sorted(partitions)]

        def all_agree():
            answers = {node.id: named(node) for node in self.region.brokers if node.runs}
            assert answers == dict.fromkeys(answers, leaders)
            return True

        eventually(all_agree)

    def switch(self, path):
        entry = ConfigEntry("replication.path", path, incremental_operation=AlterConfigOpType.SET)
        self.region.administer("incremental_alter_configs", ConfigResource("topic", self.name, incremental_configs=[entry]))

    def producer(self, settings=None, user=None):
        """Returns an idempotent producer in the zone of node 2, whose small batches keep several requests in flight."""
        return self.region.producer({"client.id": IN_ZONE[2], "batch.num.messages": 4, **QUICK_RETRIES, **(settings or {})}, user)

    def send(self, producer, count=24, is_kept=True):
        for number in range(count):
            partition = number % len(self.expected)
            value = new_value()
            producer.produce(self.name, value, partition=partition, on_delivery=lambda error, _: error and self.errors.append(error))
            if is_kept:
                self.expected[partition].append(value)

    def flush(self, producer):
        assert (producer.flush(PATIENCE_S), self.errors) == (0, [])

    def write(self, producer, count=24, is_kept=True):
        self.send(producer, count, is_kept)
        self.flush(producer)

    def write_through_bucket(self, producer, hops=("producer", "follower")):
        with self.region.through_bucket(24 * VALUE_BYTES, hops):
            self.write(producer, 24)

    @contextmanager
    def under_load(self, settings=None):
        """Writes throughout the block. Yields a function that waits until further records are acknowledged."""
        producer = self.producer(settings)
        is_over = threading.Event()

        def load():
            while not is_over.is_set():
                self.write(producer)

        def progress():
            goal = sum(map(len, self.expected)) + 48
            eventually(lambda: writer.done() or sum(map(len, self.expected)) > goal)

        self.write_through_bucket(producer)
        with ThreadPoolExecutor() as pool:
            writer = pool.submit(load)
            try:
                yield progress
            finally:
                is_over.set()
            writer.result()

    def consumer(self, node, settings=None):
        own = {"client.id": IN_ZONE[node], "check.crcs": True, "enable.partition.eof": True, "fetch.wait.max.ms": 50}
        consumer = self.region.consumer(unique("group"), QUICK_RETRIES | own | (settings or {}))
        consumer.assign([TopicPartition(self.name, index, OFFSET_BEGINNING) for index in range(len(self.expected))])
        return closing(consumer)

    def read(self, node, settings=None):
        """Returns the committed values of each partition, as a consumer in this node's zone gets them."""
        values = [[] for _ in self.expected]
        ended = set()
        with self.consumer(node, settings) as consumer:
            while len(ended) < len(values):
                message = consumer.poll(PATIENCE_S)
                assert message is not None, f"node {node} serves nothing"
                if message.error():
                    assert message.error().code() == KafkaError._PARTITION_EOF
                    ended.add(message.partition())
                else:
                    values[message.partition()].append(message.value())
        return values

    def verify(self, settings=None):
        """Compares every record in every zone. A replica may be behind for a while, but never wrong."""

        def is_complete(node):
            found = self.read(node, settings)
            for index, (values, expected) in enumerate(zip(found, self.expected)):
                if values != expected[: len(values)]:
                    places = [expected.index(value) if value in expected else None for value in values]
                    raise ValueError(f"node {node} serves these of the {len(expected)} records of partition {index}: {places}")
            return found == self.expected

        for node in IN_ZONE:
            eventually(lambda node=node: is_complete(node))
