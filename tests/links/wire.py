"""Requests without a client, above all for the bytes of batches. The listener must be plaintext."""

import socket
import struct
from dataclasses import dataclass, field

from harness import PATIENCE_S, eventually

# The key and the version of each API.
FETCH, LIST_OFFSETS, INIT_PRODUCER_ID, END_TXN = (1, 4), (2, 1), (22, 0), (26, 2)
EARLIEST, LATEST = -2, -1
CONTROL_BIT = 0x20


@dataclass
class Batch:
    base: int
    last: int
    epoch: int
    producer: int
    count: int
    is_marker: bool
    data: bytes = field(repr=False)


def batches_in(data):
    """Yields the whole batches of an answer or a segment."""
    at = 0
    while at + 61 <= len(data):
        base, size, epoch, _, _, flags, delta, _, _, producer, _, _, count = struct.unpack_from(">qiibIhiqqqhii", data, at)
        if size == 0 or at + 12 + size > len(data):
            return
        yield Batch(base, base + delta, epoch, producer, count, bool(flags & CONTROL_BIT), data[at : at + 12 + size])
        at += 12 + size


def ask(node, api, body):
    request, (host, port) = struct.pack(">hhih", *api, 1, -1) + body, node.address.split(":")
    with socket.create_connection((host, int(port)), PATIENCE_S) as connection, connection.makefile("rb") as answers:
        connection.sendall(struct.pack(">i", len(request)) + request)
        return answers.read(int.from_bytes(answers.read(4), "big"))


def new_producer_id(node):
    """Uses up a producer id as soon as the node has one, and returns it."""

    def attempt():
        fields = struct.unpack_from(">q", ask(node, INIT_PRODUCER_ID, struct.pack(">hi", -1, 60_000)), 10)
        return fields[0] >= 0 and fields

    return eventually(attempt)[0]


def commit_transaction(node, name, batch):
    """Commits as the producer of this batch, and returns the error code."""
    answer = ask(node, END_TXN, struct.pack(">h", len(name)) + name.encode() + batch.data[43:53] + b"\1")
    return int.from_bytes(answer[-2:], "big")


def ask_leader(cluster, api, head, topic, partition, fields):
    """Sends a request about one partition to each running node, and returns what follows the leader's error code."""
    name = struct.pack(">ih", 1, len(topic)) + topic.encode()
    codes = []
    for node in [node for node in cluster.nodes.values() if node.runs]:
        answer = ask(node, api, head + name + struct.pack(">ii", 1, partition) + fields)
        rest = answer[answer.index(name) + len(name) + 8 :]
        if rest[:2] == b"\0\0":
            return rest[2:]
        codes.append(int.from_bytes(rest[:2], "big"))
    raise LookupError(f"no node serves {topic}-{partition}: errors {codes}")


def offset(cluster, topic, partition=0, which=LATEST):
    rest = ask_leader(cluster, LIST_OFFSETS, struct.pack(">i", -1), topic, partition, struct.pack(">q", which))
    return struct.unpack_from(">qq", rest)[1]


def fetch(cluster, topic, partition, start):
    """Returns the high watermark, the last stable offset and some batches."""
    head, fields = struct.pack(">iiiib", -1, 0, 0, 8 << 20, 0), struct.pack(">qi", start, 8 << 20)
    rest = ask_leader(cluster, FETCH, head, topic, partition, fields)
    end, stable, aborted = struct.unpack_from(">qqi", rest)
    return end, stable, list(batches_in(rest[24 + 16 * max(aborted, 0) :]))


@dataclass
class Log:
    start: int
    stable: int
    end: int
    batches: list


def log(cluster, topic, partition=0):
    start = offset(cluster, topic, partition, EARLIEST)
    end, stable, batches = fetch(cluster, topic, partition, start)
    while batches and batches[-1].last + 1 < end:
        more = fetch(cluster, topic, partition, batches[-1].last + 1)[2]
        assert more
        batches += more
    return Log(start, stable, end, batches)
