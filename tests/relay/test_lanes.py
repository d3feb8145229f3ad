"""Followers that move a partition between their fetch sessions."""

import time

from confluent_kafka.admin import NewTopic
from harness import eventually, unique
from region import running
from topic import Topic


def test_a_topic_that_is_switched_during_the_first_fetch_of_a_session_leaves_that_session():
    """A partition that stayed there would be sent in every answer, and its old offset would hold up acknowledgements."""

    def is_calm():
        before = region.total("replica_fetches_total")
        time.sleep(0.05)
        return region.total("replica_fetches_total") == before

    with running() as region:
        producer = region.relayed().producer()
        region.relayed({"replication.path": "direct"})
        # A fetcher begins a new session 20 ms after it has got a partition.
        for delay_ms in range(10, 35):
            topic = Topic(region, unique("switched"), 1)
            region.administer("create_topics", NewTopic(topic.name, 1, replica_assignment=[[1, 2, 3]]))
            time.sleep(delay_ms / 1000)
            topic.switch("bucket")
            for _ in range(3):
                topic.write(producer, 1)
            eventually(is_calm)
