"""The bucket is asked before it is changed: clones, snapshots, takeovers, and buckets that are not shared."""

import shutil
from contextlib import suppress

import pytest
from harness import eventually
from rig import TIERED, values

UNKNOWN = "that this cluster does not know"
# Nothing but the check protects the objects.
NO_RETENTION = {"bucket.backup.retention.ms": 0}


def names(bucket):
    return set(bucket.objects())


def with_snapshot(site, settings):
    """Returns a running cluster, its records, and a snapshot of its disk from before the later half of them."""
    cluster = site.start(settings=settings)
    written = cluster.write(cluster.create("ledger", TIERED), values("early", 100))
    cluster.until_uploaded("ledger", off_disk=True)
    cluster.stop()
    snapshot = cluster.nodes[1].snapshot()
    written += cluster.start().write("ledger", values("late", 100))
    cluster.until_uploaded("ledger", off_disk=True)
    site.bucket.until_backups()
    return cluster, written, snapshot


def test_a_clone_leaves_the_bucket_to_the_original(site):
    live, written, snapshot = with_snapshot(site, NO_RETENTION)
    clone = site.cluster(settings=NO_RETENTION)
    clone.nodes[1].put_back(snapshot)
    clone.start().until_health(False, UNKNOWN)
    clone.write("ledger", values("of the clone", 10))
    site.bucket.until_backups(12)
    clone.stop()
    assert not site.bucket.holds(b"of the clone", "**")
    live.until_health(True)
    live.stop()
    assert live.start().read("ledger") == written


def test_a_clone_leaves_the_bucket_to_a_stopped_original_until_it_reclaims(site):
    live = site.start()
    written = live.write(live.create("ledger", TIERED), values("record", 100))
    live.until_uploaded("ledger", off_disk=True)
    live.stop()
    before = names(site.bucket)
    clone = site.cluster()
    clone.nodes[1].put_back(live.nodes[1].snapshot())
    clone.start().weir("topic", "delete", "ledger", "--yes")
    clone.weir("cluster", "resume-deletions")
    clone.stop()
    clone.start().until_health(False, "from a copy of a disk", "weir backup reclaim")
    # That is longer than the time in which a running original makes a backup.
    assert clone.attempt("backup", "create", "--retry-for", "6s")[0] != 0
    assert names(site.bucket) == before
    assert live.start().until_health(True) and live.read("ledger") == written

    live.stop()
    clone.weir("backup", "reclaim", "--yes")
    clone.weir("backup", "create")
    live.start().until_health(False, "has taken the bucket over")


def test_a_copy_of_the_disk_and_of_the_bucket_goes_on_by_itself(site):
    live = site.start()
    written = live.write(live.create("ledger"), values("record", 10))
    live.stop()
    moved = site.cluster(settings={"bucket.url": shutil.copytree(site.bucket.path, site.folder / "moved")})
    moved.nodes[1].put_back(live.nodes[1].snapshot())
    moved.start().weir("backup", "create")
    assert moved.read("ledger") == written


def test_a_snapshot_changes_nothing_until_it_reclaims_and_the_later_backups_outlive_that(site):
    cluster, written, snapshot = with_snapshot(site, {})
    cluster.kill()
    before = names(site.bucket)
    cluster.nodes[1].put_back(snapshot)
    cluster.start().until_health(False, UNKNOWN, "Deletions are on hold")
    assert cluster.read("ledger") == written[:100]
    status, said = cluster.attempt("backup", "reclaim")
    assert status != 0 and "ledger-0 up to offset 199" in said and "--yes" in said
    assert cluster.attempt("backup", "create")[0] != 0
    assert names(site.bucket) == before

    other = cluster.json("backup", "reclaim", "--yes")["other_backup"]
    cluster.write("ledger", [b"after"])
    cluster.until_uploaded("ledger", off_disk=True)
    assert cluster.until_health(True)
    assert cluster.json("backup", "reclaim", "--yes") == {"reclaimed": False}
    cluster.weir("cluster", "resume-deletions")
    site.bucket.until_backups(20)
    assert cluster.read("ledger") == [*written[:100], b"after"]
    assert site.start("--restore", "--read-only", "--restore-at", other).read("ledger") == written


def test_a_restore_spares_a_running_cluster_and_a_takeover_can_be_undone(site):
    live = site.start()
    written = live.write(live.create("ledger", TIERED), values("early", 100))
    live.write(live.create("idle", TIERED), values("idle", 10))
    live.create("plain", {"backup.enable": "false"})
    site.bucket.until_backups()
    assert "still making backups" in site.refusal("--restore")
    assert len(site.bucket.objects("generations")) == 1

    mistake = site.start("--restore", "--take-over")
    live.until_health(False, "has taken the bucket over", "weir backup reclaim", "exist only here", "no copy of these topics: plain")
    mistake.write("ledger", values("other", 10))
    site.bucket.until_backups()
    mistake.kill()
    written += live.write("ledger", values("late", 100))
    assert live.json("backup", "reclaim", "--dry-run")["ahead"] == [{"partition": "ledger-0", "end_offset": 110}]
    live.weir("backup", "reclaim", "--yes")
    live.weir("backup", "create")
    assert live.until_health(True)
    live.stop()
    assert site.start("--restore").read("ledger") == written
    mistake.start().until_health(False, "has taken the bucket over")


def test_brokers_that_do_not_share_their_bucket_keep_every_segment(site):
    cluster = site.start(nodes=3, settings={"bucket.url": "/proc/self/cwd/bucket"})
    written = cluster.write(cluster.create("ledger", TIERED, "--replication-factor", 3), values("record", 100))
    cluster.until_health(False, "the bucket lacks the objects of this cluster")
    leader = cluster.nodes[cluster.partitions("ledger")[0]["leader"]]
    for node in cluster.nodes.values():
        assert any(path.stat().st_size for path in node.data.glob("ledger-0/*.log")), node.id
    leader.kill()
    assert cluster.read("ledger") == written


def test_a_lost_marker_is_written_again(site):
    cluster = site.start()
    written = cluster.write(cluster.create("ledger", TIERED), values("record", 100))
    cluster.until_uploaded("ledger", off_disk=True)
    [marker] = site.bucket.objects("generations")
    marker.unlink()
    eventually(marker.exists)
    written += cluster.write("ledger", [b"later"])
    cluster.until_uploaded("ledger", off_disk=True)
    assert cluster.read("ledger") == written
    cluster.until_health(True)


def test_a_recovered_quorum_holds_deletions_also_without_a_bucket(site):
    cluster = site.start(nodes=3, settings={"bucket.url": None})
    cluster.kill()
    node = cluster.nodes[1]
    options = [f"-o{key}={value}" for key, value in (node.settings | {"log.dirs": node.data}).items()]
    cluster.weir("recover-quorum", *options, "--lost", "2,3")
    cluster.nodes[2].wipe()
    cluster.nodes[3].wipe()
    eventually(lambda: "its quorum was recovered" in cluster.start().health())


def test_an_empty_bucket_gets_no_backup_of_a_cluster_that_has_some_until_it_is_reclaimed(site):
    cluster = site.start()
    cluster.weir("backup", "create")
    cluster.stop()
    empty = site.new_bucket()
    cluster.configure({"bucket.url": empty})
    cluster.start().until_health(False, "the bucket lacks the objects of this cluster")
    assert not empty.objects()
    cluster.stop()
    cluster.configure({"bucket.url": site.bucket})
    cluster.start().weir("backup", "create")
    cluster.stop()
    cluster.configure({"bucket.url": empty})
    cluster.start().weir("backup", "reclaim", "--yes")
    cluster.weir("backup", "create")
    assert empty.objects("backups/heads") and cluster.until_health(True)


def table_files(folder):
    """Returns the time of each file, without those that vanish meanwhile."""
    times = {}
    for path in folder.rglob("*"):
        with suppress(FileNotFoundError):
            if path.is_file():
                times[path] = path.stat().st_mtime_ns
    return times


@pytest.mark.parametrize("has_bucket", [True, False])
def test_a_clone_and_a_drill_leave_the_table_of_the_original_alone(site, has_bucket):
    folder = site.bucket.path / "tables" if has_bucket else site.folder / "lake"
    settings = {} if has_bucket else {"bucket.url": None, "delivery.directories": folder}
    live = site.start(settings=settings)
    live.write(live.create("orders", TIERED if has_bucket else None), [b'{"id": 1}'])
    place = [] if has_bucket else ["--to", folder / "orders"]
    live.weir("delivery", "create", "orders", "--table", "--interval", "1s", "--keep-snapshots", "1s", *place)
    eventually(lambda: list(folder.rglob("*.parquet")))
    live.stop()
    snapshot = live.nodes[1].snapshot()
    live.start().weir("delivery", "pause", "orders")
    if has_bucket:
        site.bucket.until_backups()
    before = table_files(folder)

    clone = site.cluster(settings=settings)
    clone.nodes[1].put_back(snapshot)
    clone.start().write("orders", [b'{"id": 2}'])
    clone.until_health(False, "another cluster with this id may deliver" if has_bucket else "from a copy of its disk, and")
    if has_bucket:
        drill = site.start("--restore", "--read-only")
        assert drill.until_health(True)
        for cluster, words in ((clone, "another cluster"), (drill, "read-only restore")):
            for command in (["resume", "orders"], ["delete", "orders", "--purge", "--yes"]):
                status, said = cluster.attempt("delivery", *command)
                assert status == 1 and words in said
        site.bucket.until_backups(6)
    assert table_files(folder) == before
    if not has_bucket:
        live.kill()
        clone.weir("delivery", "resume", "orders")
        eventually(lambda: table_files(folder) != before)


def test_a_broker_that_is_ahead_of_a_recovered_quorum_says_so_and_keeps_its_records(site):
    cluster = site.cluster(nodes=4, settings={"bucket.url": None}).dedicate_controllers().start()
    written = cluster.write(cluster.create("ledger"), values("record", 10))
    survivor, broker = cluster.nodes[1], cluster.nodes[4]
    cluster.until_metadata_are_replicated()
    survivor.stop()
    for number in range(20):
        cluster.create(f"later-{number}")
    cluster.write("later-7", [b"forgotten"])
    for node in (cluster.nodes[2], cluster.nodes[3]):
        node.kill()
        node.wipe()
    options = [f"-o{key}={value}" for key, value in (survivor.settings | {"log.dirs": survivor.data}).items()]
    cluster.weir("recover-quorum", *options, "--lost", "2,3")
    survivor.start()
    cluster.until_health(False, "that the active controller lacks")
    broker.kill()
    shutil.rmtree(broker.data / "__cluster_metadata-0")
    assert cluster.start().read("ledger") == written
    cluster.until_health(False, "lacks the logs in", "later-7-0")
    assert "forgotten" in cluster.weir("log", "dump", "--records", *broker.data.glob("later-7-0*-stray"))


def test_health_names_a_forgotten_bucket(site):
    cluster = site.start(settings={"bucket.backup.all.topics": "true"})
    cluster.weir("backup", "create")
    for is_well, more in ((False, {}), (True, {"bucket.backup.all.topics": None})):
        cluster.stop()
        cluster.configure({"bucket.url": None, **more})
        cluster.start().until_health(is_well, "has no bucket.url")


def test_a_restore_flag_that_is_left_stops_no_start_without_the_bucket(site):
    site.start().stop()
    cluster = site.start("--restore")
    cluster.stop()
    cluster.configure({"bucket.url": site.new_bucket()})
    cluster.start("--restore").until_health(False, "the bucket lacks the objects of this cluster")
