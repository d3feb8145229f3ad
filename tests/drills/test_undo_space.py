"""Hidden records on a disk that really fills: they count as free space, go first, and keep no producer waiting."""

import os
import shutil
import subprocess
from contextlib import suppress

import pytest
from harness import PATIENCE_S, eventually
from rig import values
from test_undo import change_of, restart, start_of, undo

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to mount small disks")

MIB = 1 << 20
DISK_MIB = 128
# The file `.weir-spare-room` takes 8 MiB. The rest is for the metadata, the indexes and the framing of records.
OVERHEAD_MIB = 10
RECORDS_PER_MIB = 16
# The default day, and the default share of a disk. The machine's own disk does not matter here.
DEFAULTS = {"undo.retention.ms": None, "bucket.url": None, "log.segment.bytes": MIB}
# Only the writes make a broker look at its disk in time.
SELDOM = {"log.retention.check.interval.ms": None, "log.segment.delete.delay.ms": None}
REJECTIONS = ("produce is rejected", "no room is left", "replicas here fall behind")

on_one_node_and_three = pytest.mark.parametrize("nodes", [1, 3], ids=["one node", "three nodes"])


def start(site, nodes, settings=None, disks_mib=None):
    """Starts nodes that each have a file system of their own. `disks_mib` has other sizes by node id."""
    cluster = site.cluster(nodes=nodes, settings=DEFAULTS | (settings or {}))
    for node in cluster.nodes.values():
        node.data.mkdir()
        size = f"size={(disks_mib or {}).get(node.id, DISK_MIB)}m"
        subprocess.run(["mount", "-t", "tmpfs", "-o", size, "tmpfs", node.data], check=True)
        site.callback(subprocess.run, ["umount", node.data], check=True)
        site.callback(node.kill)
    return cluster.start()


def write(cluster, topic, mib, partition=0):
    return cluster.write(topic, values(topic, mib * RECORDS_PER_MIB, MIB // RECORDS_PER_MIB), partition)


def tags(records):
    """The values without their padding, which would fill the report of a failure."""
    return [record.rstrip(b".") for record in records]


def holds(cluster, topic, records, partition=0):
    found = cluster.read(topic, partition)
    assert tags(found) == tags(records)
    return found == records


def fullest(cluster):
    """The used share of the fullest disk."""
    return max(usage.used / usage.total for usage in (shutil.disk_usage(node.data) for node in cluster.nodes.values()))


def until_left(cluster, **left_mib):
    """Waits until no disk is three quarters full, and `weir undo` has so much of each topic."""
    eventually(lambda: fullest(cluster) <= 0.75)

    def is_listed():
        assert {topic: change_of(cluster, topic)["records"] / RECORDS_PER_MIB for topic in left_mib} == left_mib
        return True

    eventually(is_listed)


def has_rejected(cluster):
    return any(text in node.log() for node in cluster.nodes.values() for text in REJECTIONS)


@on_one_node_and_three
def test_hidden_records_count_as_free_and_go_oldest_first_and_the_rest_comes_back(site, nodes):
    cluster = start(site, nodes)
    # Neither the names nor the ages of the records have the order of the deletions.
    written = {topic: write(cluster, cluster.create(topic), 16) for topic in ("last", "expired", "trimmed", "first")}
    cluster.create("live")
    cluster.weir("topic", "delete", "first")
    cluster.weir("topic", "trim", "trimmed", "--before", "latest")
    cluster.weir("topic", "alter", "expired", "--set", "retention.ms=7")
    eventually(lambda: start_of(cluster, "expired") == len(written["expired"]))
    cluster.weir("topic", "delete", "last")
    for _ in range(2):
        until_left(cluster, first=16, trimmed=16, expired=16, last=16)
        assert fullest(cluster) > 0.5
        eventually(lambda: min(it["free_bytes"] for it in cluster.json("cluster", "dirs")) > (DISK_MIB - OVERHEAD_MIB) * MIB)
        restart(cluster)

    live = write(cluster, "live", 30)
    until_left(cluster, first=0, trimmed=16, expired=16, last=16)
    restart(cluster)
    live += write(cluster, "live", 16)
    until_left(cluster, first=0, trimmed=0, expired=16, last=16)
    restart(cluster)

    assert "256 of its records have been removed" in cluster.attempt("undo", change_of(cluster, "trimmed")["id"])[1]
    assert cluster.read("trimmed") == [] and start_of(cluster, "trimmed") == 256
    assert "with 0 records" in undo(cluster, "first") and cluster.read("first") == []
    for topic in ("expired", "last"):
        assert "with 256 records" in undo(cluster, topic) and holds(cluster, topic, written[topic])
    assert holds(cluster, "live", live) and not has_rejected(cluster)
    cluster.until_health(True)


@on_one_node_and_three
def test_a_producer_at_full_speed_gets_all_the_room_of_hidden_records(site, nodes):
    cluster = start(site, nodes, SELDOM)
    for topic in ("deleted", "trimmed"):
        write(cluster, cluster.create(topic), 40)
    cluster.create("live")
    cluster.weir("topic", "delete", "deleted")
    cluster.weir("topic", "trim", "trimmed", "--before", "latest")
    assert [change_of(cluster, topic)["records"] for topic in ("deleted", "trimmed")] == [640, 640]

    live = write(cluster, "live", 105)
    assert not has_rejected(cluster)
    assert [change_of(cluster, topic)["records"] for topic in ("deleted", "trimmed")] == [0, 0]
    assert holds(cluster, "live", live)


@on_one_node_and_three
def test_a_topic_that_has_lost_a_partition_comes_back_with_the_others(site, nodes):
    cluster = start(site, nodes)
    cluster.create("orders", partitions=4)
    written = [write(cluster, "orders", 16, partition) for partition in range(4)]
    cluster.create("live")
    cluster.weir("topic", "delete", "orders")
    write(cluster, "live", 30)
    eventually(lambda: fullest(cluster) <= 0.75)
    restart(cluster)

    listed = change_of(cluster, "orders")["records"]
    assert listed >= 3 * 256 and f"with {listed} records" in undo(cluster, "orders")
    found = [cluster.read("orders", partition) for partition in range(4)]
    assert sum(map(len, found)) == listed
    assert all(records in ([], before) for records, before in zip(found, written))


def test_a_later_trim_of_the_same_topic_outlasts_an_earlier_deletion(site):
    cluster = start(site, 1)
    orders = write(cluster, cluster.create("orders"), 32)
    write(cluster, cluster.create("deleted"), 32)
    cluster.create("live")
    cluster.weir("topic", "trim", "orders", "--before", 2 * RECORDS_PER_MIB)
    cluster.weir("topic", "delete", "deleted")
    cluster.weir("topic", "trim", "orders", "--before", "latest")

    write(cluster, "live", 36)
    until_left(cluster, deleted=0, orders=30)
    undo(cluster, "orders")
    assert holds(cluster, "orders", orders[2 * RECORDS_PER_MIB :])


def test_a_topic_comes_back_from_the_disks_that_had_room_and_a_trim_as_far_as_all_have_it(site):
    cluster = start(site, 3, disks_mib={2: 2 * DISK_MIB, 3: 2 * DISK_MIB})
    written = {topic: write(cluster, cluster.create(topic), 24) for topic in ("deleted", "trimmed")}
    cluster.create("live")
    cluster.weir("topic", "delete", "deleted")
    cluster.weir("topic", "trim", "trimmed", "--before", "latest")
    write(cluster, "live", 72)
    until_left(cluster, deleted=24, trimmed=0)
    assert not list(cluster.nodes[1].data.glob("deleted-0*"))
    restart(cluster)

    cluster.weir("topic", "delete", "live", "--purge")
    assert "with 384 records" in undo(cluster, "deleted") and holds(cluster, "deleted", written["deleted"])
    eventually(lambda: b"deleted-383" in cluster.nodes[1].segments("deleted"))
    assert "384 of its records have been removed" in cluster.attempt("undo", change_of(cluster, "trimmed")["id"])[1]
    assert not has_rejected(cluster)
    cluster.until_health(True)


@on_one_node_and_three
def test_a_node_whose_disk_another_program_has_filled_makes_room_at_its_start(site, nodes):
    cluster = start(site, nodes, SELDOM)
    written = {topic: write(cluster, cluster.create(topic), mib) for topic, mib in (("older", 64), ("newer", 8))}
    cluster.create("live")
    for topic in written:
        cluster.weir("topic", "delete", topic)
    until_left(cluster, older=64, newer=8)
    cluster.kill()
    for node in cluster.nodes.values():
        with suppress(OSError), open(node.data / ".ballast", "wb", buffering=0) as ballast:
            while True:
                ballast.write(bytes(4096))
    assert fullest(cluster) == 1
    cluster.start()

    live = write(cluster, "live", 4)
    until_left(cluster, older=0, newer=8)
    undo(cluster, "newer")
    assert holds(cluster, "newer", written["newer"]) and holds(cluster, "live", live)


@on_one_node_and_three
@pytest.mark.parametrize(
    "command", ["delete large", "trim large --before latest", "alter large --set retention.ms=7"], ids=lambda it: it.split()[0]
)
def test_a_deletion_frees_a_full_disk_at_once(site, nodes, command):
    cluster = start(site, nodes, SELDOM)
    write(cluster, cluster.create("large"), 100)
    cluster.create("live")
    waiting, errors = values("live", 24 * RECORDS_PER_MIB, MIB // RECORDS_PER_MIB), []
    producer = cluster.producer()
    for value in waiting:
        producer.produce("live", value, partition=0, on_delivery=lambda error, _: errors.append(error))
    eventually(lambda: has_rejected(cluster))

    cluster.weir("topic", *command.split())
    assert producer.flush(PATIENCE_S) == 0 and not any(errors)
    until_left(cluster, large=0)
    assert holds(cluster, "live", waiting)
    cluster.until_health(True)
