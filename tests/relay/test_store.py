"""A store that fails."""

import bucket
import pytest
from harness import eventually


def test_a_slow_store_still_carries_the_records(region, topic):
    region.bucket.fault = bucket.slow
    topic.write_through_bucket(topic.producer())
    topic.verify()


@pytest.mark.parametrize("fault", [bucket.silent, bucket.unavailable, bucket.throttling, bucket.forgetful, bucket.corrupting])
def test_records_fall_back_and_return(region, fault):
    # Node 2 forwards the batches of one partition, and leads the other.
    topic = region.relayed(replicas=[(1, 2, 3), (2, 3, 1)])
    producer = topic.producer()
    topic.write_through_bucket(producer, ["follower"])
    shrinks = region.total("isr_shrinks_total")
    direct = {hop: region.total("relay_direct_bytes_total", hop) for hop in ("producer", "follower")}

    region.bucket.fault = fault
    topic.write(producer, 96)
    assert all(region.total("relay_direct_bytes_total", hop) > before for hop, before in direct.items())
    eventually(lambda: region.total("relay_fallback"))
    region.until_health("fall back to direct replication")

    region.bucket.fault = None
    region.until_relaying()
    # A fetch that has been waiting since the fallback still asks for its records directly.
    topic.write(producer)
    topic.write_through_bucket(producer, ["follower"])
    topic.verify()
    assert region.total("isr_shrinks_total") == shrinks


def test_an_upload_that_succeeds_after_its_timeout_doubles_nothing(region, topic):
    producer = topic.producer({"enable.idempotence": False})
    with region.bucket.holding_upload(lambda: topic.send(producer)):
        topic.flush(producer)
    region.until_relaying()
    topic.write_through_bucket(producer)
    topic.verify()
