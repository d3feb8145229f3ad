"""The deletion of objects."""

import time

from harness import eventually
from region import running


def test_objects_go_despite_a_dead_writer_a_deleted_topic_and_a_throttled_key():
    # The timeout sets the least interval of the sweep.
    with running({"bucket.relay.timeout.ms": 1_500, "bucket.sweep.interval.ms": 1_000}) as region:
        bucket = region.bucket
        topic = region.relayed()
        producer = topic.producer()
        eventually(lambda: topic.write(producer) or len(bucket.relayed()) > 2)
        bucket.undeletable = {min(bucket.relayed())}
        region.administer("delete_topics", topic.name)
        region.nodes[2].kill()
        eventually(lambda: set(bucket.relayed()) == bucket.undeletable)
        region.until_health("The relay's objects cannot be deleted")
        bucket.undeletable = set()
        eventually(lambda: not bucket.relayed())


def test_the_sweep_rests_while_no_topic_is_relayed():
    def rests():
        # Three intervals of the sweep.
        return time.monotonic() - region.bucket.listed_at > 3

    with running({"bucket.relay.timeout.ms": 200, "bucket.sweep.interval.ms": 1_000}) as region:
        topic = region.relayed()
        topic.write(topic.producer())
        eventually(lambda: region.bucket.listed_at)
        topic.switch("direct")
        eventually(lambda: not region.bucket.relayed() and rests())
        before = region.bucket.listed_at
        topic.switch("bucket")
        eventually(lambda: region.bucket.listed_at > before)
