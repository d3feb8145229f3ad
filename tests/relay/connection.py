"""Requests without a client, for tests that choose each sequence and keep several requests in flight."""

import os
import socket
import struct
import time
from collections import namedtuple

from harness import PATIENCE_S, eventually
from links.wire import (
    END_TXN,
    FETCH,
    INIT_PRODUCER_ID,
    ask,
    batches_in,
    new_producer_id,
)
from topic import IN_ZONE

PRODUCE = (0, 7)
FETCH_WITH_RACK = (1, 11)
FETCH_WITH_TAGS = (1, 12)
METADATA = (3, 0)
FIND_COORDINATOR = (10, 1)
OFFSET_FOR_LEADER_EPOCH = (23, 2)
ADD_PARTITIONS_TO_TXN = (24, 0)
TRANSACTION_KEY_TYPE = 1
TRANSACTIONAL_BIT = 0x10
CRC32C_POLYNOMIAL = 0x82F63B78

Produced = namedtuple("Produced", "error offset append_time log_start throttle_ms")


def string(text):
    return struct.pack(">h", -1) if text is None else struct.pack(">h", len(text)) + text.encode()


def first_partition(topic):
    return struct.pack(">i", 1) + string(topic.name) + struct.pack(">ii", 1, 0)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ CRC32C_POLYNOMIAL * (crc & 1)
    return crc ^ 0xFFFFFFFF


class Identity:
    """A producer's id and epoch. With a transactional id, it has begun a transaction in the topic."""

    def __init__(self, topic, transactional_id=None, timeout_ms=60_000):
        self.region = topic.region
        self.transactional_id = transactional_id
        if transactional_id:
            # The first search for a coordinator creates its topic.
            self._ask_coordinator(FIND_COORDINATOR, bytes([TRANSACTION_KEY_TYPE]), error_at=8)
            self.fields = self._ask_coordinator(INIT_PRODUCER_ID, struct.pack(">i", timeout_ms), error_at=8)[10:]
            self.begin(topic)
        else:
            self.fields = struct.pack(">qh", new_producer_id(self.region.nodes[1]), 0)

    def begin(self, topic):
        self._ask_coordinator(ADD_PARTITIONS_TO_TXN, self.fields + first_partition(topic))

    def end(self, commits):
        self._ask_coordinator(END_TXN, self.fields + bytes([commits]))

    def _ask_coordinator(self, api, body, error_at=-2):
        def attempt():
            answers = (ask(node, api, string(self.transactional_id) + body) for node in self.region.brokers)
            return next((answer for answer in answers if answer[error_at:].startswith(b"\0\0")), None)

        return eventually(attempt)

    def value(self, sequence):
        return f"{self.fields.hex()}-{sequence}".encode()

    def batch(self, sequence):
        """Returns a batch of one record, which is short enough for varints of one byte."""
        value = self.value(sequence)
        record = bytes([0, 0, 0, 1, 2 * len(value)]) + value + b"\0"
        now_ms = int(time.time() * 1000)
        body = struct.pack(">hiqq", TRANSACTIONAL_BIT if self.transactional_id else 0, 0, now_ms, now_ms)
        body += self.fields + struct.pack(">iiB", sequence, 1, 2 * len(record)) + record
        return struct.pack(">qiibI", 0, 9 + len(body), -1, 2, crc32c(body)) + body


class Anonymous(Identity):
    """A producer without idempotence."""

    def __init__(self):
        self.transactional_id = None
        self.fields = struct.pack(">qh", -1, -1)
        self.name = os.urandom(10).hex()

    def value(self, sequence):
        return f"{self.name}-{sequence}".encode()


class Connection:
    """Connects a client in the zone of node 2 to a node, for partition 0 of a topic."""

    def __init__(self, topic, node=2, client_id=IN_ZONE[2], address=None):
        host, port = (address or topic.region.nodes[node].address).split(":")
        self.socket = socket.create_connection((host, int(port)), PATIENCE_S)
        self.answers = self.socket.makefile("rb")
        self.client_id = client_id
        self.topic = string(topic.name)
        self.partition = first_partition(topic)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.answers.close()
        self.socket.close()

    def _send(self, api, head, fields):
        self._send_body(api, head + self.partition + fields)

    def _send_body(self, api, body):
        request = struct.pack(">hhi", *api, 1) + string(self.client_id) + body
        self.socket.sendall(struct.pack(">i", len(request)) + request)

    def _receive(self):
        return self.answers.read(int.from_bytes(self.answers.read(4), "big"))

    def produce(self, identity, *sequences, acks=-1, timeout_ms=60_000):
        for batch in map(identity.batch, sequences):
            self._send(PRODUCE, string(identity.transactional_id) + struct.pack(">hi", acks, timeout_ms), struct.pack(">i", len(batch)) + batch)

    def produced(self):
        return Produced(*struct.unpack(">hqqqi", self._receive().partition(self.partition)[2]))

    def offsets(self, count):
        return [self.produced().offset for _ in range(count)]

    def fetch(self, offset, max_bytes=1 << 20, wait_ms=0):
        """Requests committed records."""
        self._send(FETCH, struct.pack(">iiiib", -1, wait_ms, 1, max_bytes, 1), struct.pack(">qi", offset, max_bytes))

    def fetched(self):
        """Returns the error code and the batches."""
        rest = self._receive().partition(self.partition)[2]
        error, _, _, aborted = struct.unpack_from(">hqqi", rest)
        return error, list(batches_in(rest[26 + 16 * max(aborted, 0) :]))

    def preferred_replica(self):
        """Returns the broker to which a fetch at the end of an empty log is sent, or -1."""
        self._send(FETCH_WITH_RACK, struct.pack(">iiiibii", -1, 0, 1, 1, 0, 0, -1), struct.pack(">iqqii", -1, 0, -1, 1, 0) + string(""))
        return struct.unpack(">i4x", self._receive()[-8:])[0]

    def leader_hint(self):
        """Returns the id in the tag CurrentLeader of a fetch that fails, or None without that tag."""
        name = self.topic[2:]
        topics = bytes([2, len(name) + 1]) + name + struct.pack(">Biiqiqi2x", 2, 0, -1, 0, -1, -1, 1)
        self._send_body(FETCH_WITH_TAGS, struct.pack(">xiiiibii", -1, 0, 1, 1, 0, 0, -1) + topics + b"\1\1\0")
        tags = self._receive().partition(name)[2][37:]
        return struct.unpack_from(">3xi", tags)[0] if tags[0] else None

    def leader(self):
        self.ask_for_leader()
        return self.named_leader()

    def ask_for_leader(self):
        self._send_body(METADATA, struct.pack(">i", 1) + self.topic)

    def named_leader(self):
        return struct.unpack_from(">10xi", self._receive().partition(self.topic)[2])[0]

    def end_of_epoch(self, epoch):
        """Returns the error code and the offset."""
        self._send(OFFSET_FOR_LEADER_EPOCH, b"", struct.pack(">ii", -1, epoch))
        return struct.unpack(">h8xq", self._receive()[-18:])
