"""Wrong settings and missing replicas. The records travel directly, and the operator learns the cause."""

from contextlib import contextmanager

from harness import eventually, metric
from topic import IN_ZONE


@contextmanager
def mistaken(region, key, value=None):
    """Runs node 2 with another value of a setting, or without the setting."""
    node = region.nodes[2]
    right = node.settings

    def restart(settings):
        node.stop()
        node.settings = {name: it for name, it in settings.items() if it is not None}
        node.start()
        region.settle()

    try:
        restart(right | {key: value})
        yield node
    finally:
        restart(right)


def test_another_bucket_is_named(region, topic):
    with mistaken(region, "bucket.url", "s3://store/other"):
        topic.write(topic.producer())
        region.until_health("broker 2 has s3://store/other")
        assert "lost or corrupted" not in region.weir("health", check=False).stdout
        topic.verify()


def test_a_missing_bucket_is_a_fallback_and_stops_no_creation(region, topic):
    region.weir("config", "set", "brokers", "default.replication.path=bucket", "cost.cross.zone.per.gib=1000")
    try:
        with mistaken(region, "bucket.url") as node:
            assert "bucket" in region.weir("config", "get", "topic", region.topic(), "replication.path")
            assert metric(node, "relay_fallback") == 1
            topic.write(topic.producer())
            assert "traffic of relayed topics" in region.weir("cluster", "cost")
    finally:
        region.weir("config", "unset", "brokers", "default.replication.path", "cost.cross.zone.per.gib")


def test_a_missing_zone_is_a_fallback_and_its_notes_end_with_it(region, topic):
    with mistaken(region, "broker.rack") as node:
        topic.until_leaders([1], IN_ZONE[2])
        region.until_health('names the zone "zone-b"')
        eventually(lambda: metric(node, "relay_fallback"))
    assert '"zone-b"' not in region.weir("health", check=False).stdout


def test_a_producer_without_a_replica_in_its_zone_is_noted_until_it_has_one(region):
    topic = region.relayed(replicas=[(1, 3)])
    topic.write(topic.producer())
    region.until_health(f"A producer in zone-b writes to {topic.name}-0")
    region.weir("topic", "alter", topic.name, "--replication-factor", 3)
    topic.until_leaders([2])
    eventually(lambda: f"{topic.name}-0," not in region.weir("health", check=False).stdout)
