"""Drills with `replication.path=bucket`. WEIR_TESTS_RELAY=on gives the topics that key, and `random` switches it during writes."""

import itertools
import os
import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from harness import eventually
from harness.metrics import metric, scrape

# A node would take the variable for a setting.
MODE = os.environ.pop("WEIR_TESTS_RELAY", None)
SETTINGS = {"bucket.relay.min.bytes": 0, "bucket.relay.interval.ms": 20}
HOPS = {"follower", "producer"}
_client_ids = itertools.cycle(["zone=zone-a", "zone=zone-b", "anywhere"])


def next_client():
    """Returns the settings of a producer. Two of three name a zone."""
    return {"client.id": next(_client_ids)} if MODE else {}


def switch_on(cluster, topics):
    for topic in topics:
        cluster.weir("topic", "alter", topic, "--set", "replication.path=bucket")
    cluster.settle()
    until_relaying(cluster)


def until_relaying(cluster):
    eventually(lambda: all("\nweir_relay_fallback 0" in scrape(node) for node in cluster.brokers))


def relayed_bytes(cluster, hop):
    return sum(metric(node, "relay_bytes_total", hop) for node in cluster.brokers if node.runs)


@contextmanager
def writing(cluster, topics, used_hops):
    """Encloses a write. Adds the hops on which bytes have gone through the bucket to `used_hops`."""
    with ThreadPoolExecutor(1) as pool:
        for topic in random.choices(list(topics), k=4) if MODE == "random" else ():
            pool.submit(cluster.attempt, "topic", "alter", topic, "--set", f"replication.path={random.choice(['bucket', 'direct'])}")
        yield
    used_hops.update(hop for hop in HOPS if MODE and relayed_bytes(cluster, hop))
