"""The balancer rebuilds the replicas of a lost machine, so that the loss of the next one costs no record."""

import pytest
from harness import eventually
from procedures.disks import replace
from rig import TIERED, values

QUICK = {"balancer.enable": "true", "balancer.interval.ms": 1000, "balancer.broker.lost.ms": 2000}


@pytest.mark.parametrize("settings", [{}, TIERED], ids=["local", "tiered"])
def test_both_original_replicas_are_lost_one_after_the_other(site, settings):
    cluster = site.start(nodes=3, settings=QUICK)
    cluster.create("orders", settings)
    # Otherwise the move below would empty broker 3, which the balancer respects.
    cluster.create("everywhere")

    def has_replicas(*brokers):
        return cluster.partitions("orders")[0]["replicas"] == list(brokers)

    cluster.weir("partition", "move", "orders-0=1,2")
    eventually(lambda: has_replicas(1, 2))
    written = []
    for lost, after in [(1, (3, 2)), (2, (3, 1))]:
        written += cluster.write("orders", values(f"before-{lost}", 200, size=1000))
        node = cluster.nodes[lost]
        node.kill()
        node.wipe()
        eventually(lambda after=after: has_replicas(*after))
        eventually(lambda node=node: replace(node))
        cluster.settle()
    assert cluster.read("orders") == written


def test_a_restore_drops_the_pins(site):
    def pinned(cluster):
        return cluster.json("cluster", "balancer")["pinned"]

    cluster = site.start(settings=QUICK)
    written = cluster.write(cluster.create("orders", TIERED), values("record", 10))
    cluster.weir("partition", "move", "orders-0=1")
    assert pinned(cluster) == ["orders-0"]
    site.bucket.until_backups()
    cluster.kill()
    restored = site.start("--restore", settings=QUICK)
    assert pinned(restored) == []
    assert restored.read("orders") == written
