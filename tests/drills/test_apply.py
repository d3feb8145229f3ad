"""`weir apply` and changes of the replication factor keep every record across interruptions and restores."""

import json
import signal
import subprocess
from contextlib import contextmanager

import pytest
from harness import eventually
from rig import values


def declare(cluster, **sections):
    file = cluster.folder / "shop.yaml"
    file.write_text(json.dumps({"set": "shop", **sections}))
    return file


def topics(*names, **keys):
    return [{"name": name, **keys} for name in names]


@contextmanager
def running(cluster, ended_by, *arguments):
    with subprocess.Popen([cluster.binary, *arguments, "--bootstrap", cluster.bootstrap], stdout=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.send_signal(ended_by)


@pytest.mark.parametrize(("ended_by", "may_stay"), [(signal.SIGTERM, 0), (signal.SIGKILL, 1)])
def test_an_interrupted_apply_is_repeated_and_pruned(site, ended_by, may_stay):
    cluster = site.start()
    written = cluster.write(cluster.create("adopted"), values("record", 10))
    quotas = [{"user": f"user-{number}", "limits": {"producer_byte_rate": 1000}} for number in range(300)]
    file = declare(cluster, topics=topics("kept", "adopted", "dropped"), quotas=quotas)
    with running(cluster, ended_by, "apply", file):
        eventually(lambda: "user-" in cluster.weir("quota", "list"))
    cluster.weir("apply", file)
    cluster.weir("apply", file, "--check")
    cluster.weir("apply", declare(cluster, topics=topics("kept")), "--prune", "--yes")
    exported = cluster.weir("export")
    assert "dropped" not in exported and exported.count("user-") <= may_stay
    assert cluster.read("adopted") == written


def test_apply_prunes_only_its_own_after_a_restore_and_that_can_be_undone(site):
    cluster = site.start()
    cluster.create("adopted")
    cluster.weir("apply", declare(cluster, topics=topics("kept", "adopted", "dropped")))
    written = {topic: cluster.write(topic, values(topic, 10)) for topic in ("kept", "adopted", "dropped")}
    site.bucket.until_backups()
    cluster.kill()

    restored = site.start("--restore")
    file = declare(restored, topics=topics("kept"))
    eventually(lambda: "delete topic dropped Up to 10 records" in restored.attempt("apply", file, "--prune")[1])
    assert "applied 1 change" in restored.weir("apply", file, "--prune", "--yes")
    restored.weir("topic", "restore", "dropped")
    assert "no changes" in restored.weir("apply", file, "--prune", "--yes")
    assert {topic: restored.read(topic) for topic in written} == written


def test_apply_exempts_topics_before_it_shortens_the_retention_of_all(site):
    cluster = site.start(settings={"log.retention.ms": -1})
    written = cluster.write(cluster.create("ledger"), values("old", 10), timestamp=1)
    exempt = topics("ledger", settings={"retention.ms": 9_876_543_210_000})
    cluster.weir("apply", declare(cluster, settings={"log.retention.ms": 123_456_789}, topics=exempt), "--yes")
    # In the other order, only a check of the retention between both changes would show the loss.
    metadata = cluster.nodes[1].segments("__cluster_metadata")
    assert metadata.index(b"9876543210000") < metadata.index(b"123456789")
    assert cluster.read("ledger") == written


def test_an_interrupted_replication_factor_is_finished_and_outlives_the_first_disk(site):
    cluster = site.start(nodes=3)
    cluster.weir("apply", declare(cluster, topics=topics("orders", replicationFactor=1)))
    cluster.settle()
    written = cluster.write("orders", values("record", 400, size=10_000))
    [first] = cluster.partitions("orders")[0]["replicas"]
    file = declare(cluster, topics=topics("orders", replicationFactor=3))
    with running(cluster, signal.SIGKILL, "apply", file, "--throttle", "10KiB"):
        eventually(lambda: len(cluster.partitions("orders")[0]["replicas"]) == 3)
    cluster.settle()
    eventually(lambda: cluster.weir("apply", file))
    eventually(lambda: cluster.weir("apply", file, "--check"))
    eventually(lambda: len(cluster.partitions("orders")[0]["isr"]) == 3)
    cluster.nodes[first].kill()
    cluster.nodes[first].wipe()
    assert cluster.read("orders") == written


def test_a_throttled_replication_factor_keeps_a_lasting_throttle(site):
    cluster = site.start(nodes=3)
    lasting = {"leader.replication.throttled.replicas": "*"}
    cluster.weir("config", "set", "broker", 1, "leader.replication.throttled.rate=9000000")
    for factor in 2, 3:
        file = declare(cluster, topics=topics("orders", replicationFactor=factor, settings=lasting))
        eventually(lambda file=file: cluster.weir("apply", file, "--throttle", "50MiB"))
        cluster.settle()
    cluster.weir("apply", file, "--check")
    assert "9000000" in cluster.weir("config", "get", "broker", 1, "leader.replication.throttled.rate")
