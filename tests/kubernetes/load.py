"""A verified load: numbered records that are written with acks=all. Each acknowledged one must be read back, once."""

import threading
import time
from collections import Counter

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    Message,
    Producer,
    TopicPartition,
)
from machine import expect, until

TOPIC = "orders"
PARTITIONS = 12
RECORD_BYTES = 1000
# The pause after a record for each partition.
PAUSE_SECONDS = 0.05


class Load:
    """Writes on a thread of its own until it is stopped."""

    def __init__(self, client: dict[str, object]) -> None:
        self.longest_wait = 0.0
        self._client = client | {"log_level": 0, "reconnect.backoff.max.ms": 500}
        self._producer = Producer(self._client | {"enable.idempotence": True, "message.timeout.ms": 600_000})
        self._acknowledged: set[int] = set()
        self._errors: list[KafkaError] = []
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._thread.start()

    def _write(self) -> None:
        number = 0
        while not self._stopped.is_set():
            for partition in range(PARTITIONS):
                self._producer.produce(TOPIC, bytes(RECORD_BYTES), str(number), partition, on_delivery=self._note)
                number += 1
            end = time.monotonic() + PAUSE_SECONDS
            while (left := end - time.monotonic()) > 0:
                self._producer.poll(max(left, 0.001))

    def _note(self, error: KafkaError | None, message: Message) -> None:
        if error:
            self._errors.append(error)
        else:
            self._acknowledged.add(int(message.key()))
            self.longest_wait = max(self.longest_wait, message.latency())

    def goes_on(self) -> None:
        """Waits until every partition has acknowledged further records."""
        before = self._acknowledged.copy()
        until("writes go on", lambda: len({it % PARTITIONS for it in self._acknowledged.copy() - before}) == PARTITIONS)

    def stop(self) -> None:
        self._stopped.set()
        self._thread.join()

    def close(self) -> None:
        """The next case has the same addresses, and must not hear of this producer."""
        self.stop()
        self._producer.purge()
        self._producer.close()

    def verify(self) -> None:
        self.goes_on()
        self.stop()
        expect(self._producer.flush(60) == 0, "some writes have no answer")
        expect(not self._errors, f"writes have failed: {self._errors[:3]}")
        read = self._read()
        lost, doubled = self._acknowledged - read.keys(), [number for number, times in read.items() if times > 1]
        expect(not lost and not doubled, f"of {len(self._acknowledged)} records, {len(lost)} are lost and {len(doubled)} doubled")
        print(f"  {len(read)} records read back; longest wait of an acknowledged write: {self.longest_wait:.2f} s")

    def _read(self) -> Counter[int]:
        consumer = Consumer(self._client | {"group.id": "reader", "enable.auto.commit": False, "auto.offset.reset": "earliest"})
        consumer.assign([TopicPartition(TOPIC, partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
        read: Counter[int] = Counter()
        deadline = time.monotonic() + 60
        while not self._acknowledged <= read.keys() and time.monotonic() < deadline:
            read.update(int(message.key()) for message in consumer.consume(10_000, 0.2) if not message.error())
        consumer.close()
        return read
