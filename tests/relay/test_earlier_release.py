"""Nodes of a release without the relay."""

import os

import pytest
from confluent_kafka import KafkaException
from harness import BINARY, eventually
from region import running
from topic import Topic

pytestmark = pytest.mark.upgrade


def test_the_key_is_rejected_until_the_last_node_is_upgraded():
    with running(binary=os.environ["WEIR_EARLIER_BINARY"]) as region:
        topic = Topic(region, region.topic(), 1)
        producer = topic.producer()
        region.binary = BINARY
        for node in region.brokers:
            topic.write(producer)
            # The active controller may be of either release.
            with pytest.raises(KafkaException, match=r"Unknown topic config|needs every broker upgraded"):
                topic.switch("bucket")
            node.stop()
            node.start()
            eventually(lambda: region.total("partitions_under_replicated") == 0)
        assert not region.bucket.upload_sizes
        topic.switch("bucket")
        region.until_relaying()
        topic.until_leaders([2])
        topic.write_through_bucket(topic.producer(), ["follower"])
        topic.verify()
