"""A topic with `replication.path=bucket` while its store becomes unavailable and returns."""

import zones
from harness import eventually, unique
from rig import TIERED, values
from store import Store


def test_writes_outlast_the_store_and_return_to_it(site):
    store = site.enter_context(Store())
    cluster = site.start(nodes=3, settings=store.settings | zones.SETTINGS)
    zones.switch_on(cluster, [cluster.create("orders", TIERED)])
    written = []

    def write_in_each_zone():
        """Returns the hops on which records went through the store."""
        before = {hop: zones.relayed_bytes(cluster, hop) for hop in zones.HOPS}
        for zone in "abc":
            written.extend(cluster.write("orders", values(unique(zone), 20), settings={"client.id": f"zone=zone-{zone}"}))
        return {hop for hop in zones.HOPS if zones.relayed_bytes(cluster, hop) > before[hop]}

    eventually(lambda: write_in_each_zone() == zones.HOPS)

    store.rule = lambda _: (503, "ServiceUnavailable")
    assert write_in_each_zone() == set()
    eventually(lambda: "fall back to direct replication" in cluster.health())
    # The records of the outage are only on the disks, and must survive the loss of their leader.
    leader = cluster.nodes[cluster.partitions("orders")[0]["leader"]]
    leader.kill()
    assert write_in_each_zone() == set()

    store.rule = lambda _: None
    leader.start()
    zones.until_relaying(cluster)
    eventually(lambda: write_in_each_zone() == zones.HOPS)
    cluster.until_health(True)
    assert cluster.read("orders") == written
