"""Requests of an administrator whose client names its zone."""

import struct

import pytest
from connection import Connection, string
from harness import PATIENCE_S, unique
from links.wire import log

WRITE_TXN_MARKERS = (27, 1)
NO_TAGS = b"\0"


def compact(items):
    """Encodes a short array of a flexible version."""
    return bytes([len(items) + 1]) + b"".join(items)


@pytest.mark.parametrize("replicas", [[(1, 2, 3)], [(1, 2, 3), (2, 3, 1), (3, 1, 2)]], ids=["one_leader", "three_leaders"])
def test_a_stand_in_forwards_the_abort_of_a_hanging_transaction(region, replicas):
    topic = region.relayed(replicas=replicas)
    hanging = topic.producer({"transactional.id": unique("transaction"), "transaction.timeout.ms": 900_000})
    hanging.init_transactions(PATIENCE_S)
    hanging.begin_transaction()
    topic.write(hanging, 3, is_kept=False)
    topic.write(topic.producer(), 3)
    producer_id, epoch = struct.unpack_from("43x8s2s", log(region, topic.name).batches[0].data)
    indexes = [struct.pack(">i", index) for index in range(len(replicas))]

    def topics(partitions):
        return compact([bytes([len(topic.name) + 1]) + topic.name.encode() + compact(partitions) + NO_TAGS])

    def message(marker):
        return NO_TAGS + compact([producer_id + marker + NO_TAGS]) + NO_TAGS

    abort = message(epoch + bytes([False]) + topics(indexes) + struct.pack(">i", 0))
    with Connection(topic) as stand_in:
        request = struct.pack(">hhi", *WRITE_TXN_MARKERS, 1) + string(stand_in.client_id) + abort
        stand_in.socket.sendall(struct.pack(">i", len(request)) + request)
        size, _ = struct.unpack(">ii", stand_in.answers.read(8))
        assert stand_in.answers.read(size - 4) == message(topics([index + b"\0\0" + NO_TAGS for index in indexes]))
    topic.verify()
