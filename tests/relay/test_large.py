"""A batch that is larger than a full object."""

import os

import pytest
from bucket import unavailable
from harness import PATIENCE_S
from topic import IN_ZONE


@pytest.mark.parametrize("fault", [None, unavailable])
@pytest.mark.parametrize("node", [1, 2], ids=["leader", "stand-in"])
def test_a_large_batch_arrives_on_either_path(region, node, fault):
    topic = region.relayed({"max.message.bytes": "70000000"})
    value = os.urandom(1000) * 60_000
    errors = []
    producer = topic.producer({"client.id": IN_ZONE[node], "message.max.bytes": 70_000_000})
    region.bucket.fault = fault
    producer.produce(topic.name, value, partition=0, on_delivery=lambda error, _: errors.append(error))
    assert (producer.flush(PATIENCE_S), errors) == (0, [None])
    with topic.consumer(3) as consumer:
        assert consumer.poll(PATIENCE_S).value() == value
