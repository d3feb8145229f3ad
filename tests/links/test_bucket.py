"""Copies in tiered topics, and links whose source or whose own cluster has gone back in time."""

import base64
import os
import shutil
import time

import pytest
import wire
from confluent_kafka import KafkaError
from harness import PATIENCE_S, eventually, metric, unique
from link import (
    Link,
    commit,
    committed,
    diverge,
    filled,
    health,
    read,
    send,
    settings_of,
    stopped_way_back,
    transaction,
    trim,
    wait_for_markers,
    wait_for_offset,
    write,
    write_error,
)

TIERED = {"remote.storage.enable": "true", "local.retention.ms": 1, "segment.bytes": 1 << 20}
# No backup is made unless a test asks for it.
SLOW = {"bucket.upload.interval.ms": 600_000}
# Ordinary topics come back empty.
NO_COPIES = {"bucket.backup.all.topics": "false"}


@pytest.fixture
def with_bucket(new_cluster, tmp_path):
    """Starts a node with a directory as its bucket. Its key outlives its disk."""

    def start(nodes=1, settings=None):
        bucket, key = tmp_path / unique("bucket"), tmp_path / unique("key")
        bucket.mkdir()
        key.write_bytes(base64.b64encode(os.urandom(32)))
        times = {"bucket.upload.interval.ms": 1000, "log.retention.check.interval.ms": 300}
        return new_cluster(nodes=nodes, settings={"bucket.url": bucket, "secrets.key.file": key, **times, **(settings or {})})

    return start


def fill_segments(cluster, topic):
    values = [os.urandom(300_000) for _ in range(8)]
    send(cluster.producer({"batch.num.messages": 1}), topic, values)
    return values


def wait_until_the_start_is_only_in_the_bucket(cluster, topic):
    folder = cluster.nodes[1].folder / f"data/{topic}-0"
    eventually(lambda: any(folder.glob("*.log")) and not (folder / f"{0:020}.log").exists())


def wait_until_the_disk_is_empty(cluster, topic):
    def tiers():
        return cluster.json("topic", "describe", topic)[0]["partitions"][0]["tiers"]

    eventually(lambda: tiers()["local_start_offset"] == wire.offset(cluster, topic))


def wait_for_backup(cluster):
    now_s = time.time()
    eventually(lambda: metric(cluster.nodes[1], "backup_timestamp_seconds") > now_s + 1)


def restore(cluster):
    """Waits for a backup of all that the cluster knows, and brings its nodes back from it on empty disks."""
    nodes = cluster.nodes.values()
    wait_for_backup(cluster)
    for node in nodes:
        node.kill()
        shutil.rmtree(node.folder / "data")
    for node in nodes:
        node.launch("--restore")
    for node in nodes:
        eventually(node.is_ready)
    cluster.settle()


def test_a_tiered_topic_is_copied_from_one_bucket_to_the_other(with_bucket, here):
    source, tiered = with_bucket(), with_bucket()
    topic = source.topic(settings=TIERED)
    transaction(source, topic, [b"aborted"]).abort_transaction(PATIENCE_S)
    values = fill_segments(source, topic)
    wait_until_the_start_is_only_in_the_bucket(source, topic)
    link, plain = Link(source, tiered, topic).create(), Link(source, here, topic).create()
    wait_until_the_start_is_only_in_the_bucket(tiered, topic)
    assert link.has_copied(topic).start == plain.has_copied(topic).start == 0
    plain.left_behind("remote.storage.enable", "no bucket")
    link.promote()
    values += write(tiered, topic)
    assert read(tiered, topic) == values


def test_a_restored_cluster_goes_on_copying_and_keeps_its_promotions(weir, with_bucket):
    here, topic, promoted, group = with_bucket(), filled(weir), weir.topic(), unique("group")
    writer = transaction(weir, promoted, [b"aborted"])
    commit(weir, group, topic, 1)
    link = Link(weir, here, topic, promoted).create()
    link.has_copied(topic)
    for name in (topic, promoted):
        here.weir("topic", "alter", name, "--set", "remote.storage.enable=true")
    wait_for_offset(here, group, topic, 1)
    link.promote(promoted)
    own = write(here, promoted)
    restore(here)
    write(weir, topic)
    assert link.has_copied(topic).end == 6
    assert write_error(here, topic) == KafkaError.INVALID_REQUEST
    assert settings_of(here, topic)["remote.storage.enable"] == "true"
    commit(weir, group, topic, 5)
    wait_for_offset(here, group, topic, 5)
    link.until(problems=[])
    link.promote()
    own += write(here, promoted, settings={"enable.idempotence": True})
    assert read(here, promoted) == own
    first, *_, last = wire.log(here, promoted).batches
    assert last.epoch >= first.epoch + 1_000_000 and last.producer > first.producer + 1_000_000
    del writer


def test_a_transaction_that_is_open_in_a_restored_copy_ends_as_at_the_source(weir, with_bucket):
    here, topic = with_bucket(), weir.topic()
    values = write(weir, topic)
    writer = transaction(weir, topic, [b"open"])
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    here.weir("topic", "alter", topic, "--set", "remote.storage.enable=true")
    restore(here)
    writer.commit_transaction(PATIENCE_S)
    eventually(lambda: link.has_copied(topic).stable == 5)
    assert read(here, topic) == [*values, b"open"]


@pytest.mark.parametrize("later", [0, 7])
@pytest.mark.parametrize("is_tiered", [True, False])
def test_a_cluster_that_is_restored_after_a_rewind_has_every_record_of_its_source_and_none_of_the_drill(weir, with_bucket, is_tiered, later):
    here, topic = with_bucket(), filled(weir, 100)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    settings = ["remote.storage.enable=true", "local.retention.ms=1"] if is_tiered else ["backup.enable=true"]
    here.weir("config", "set", "topic", topic, *settings)
    here.weir("backup", "create")
    # The promotion aborts this transaction, and the source commits it.
    writer = transaction(weir, topic, [b"open"])
    link.has_copied(topic)
    link.promote("--force")
    write(here, topic, 5)
    if is_tiered:
        wait_until_the_disk_is_empty(here, topic)
    here.weir("backup", "create")
    writer.commit_transaction(PATIENCE_S)
    wait_for_markers(weir, topic)
    if later:
        write(weir, topic, later)
    link.command("rewind", "--yes")
    copied, values = link.has_copied(topic), read(weir, topic)
    # Only the bucket can give the records back.
    link.command("pause")
    here.weir("backup", "create")
    restore(here)
    assert eventually(lambda: wire.log(here, topic)) == copied
    assert read(here, topic) == values and len(values) == 101 + later
    link.command("resume")
    values += write(weir, topic)
    link.promote()
    assert read(here, topic) == values


def tiered_copy(source, here):
    topic = filled(source, 100)
    link = Link(source, here, topic).create()
    link.has_copied(topic)
    here.weir("config", "set", "topic", topic, "remote.storage.enable=true", "local.retention.ms=1")
    wait_until_the_disk_is_empty(here, topic)
    return link, topic


def drill(link, topic):
    link.promote()
    write(link.here, topic, 5)
    wait_until_the_disk_is_empty(link.here, topic)
    link.here.weir("backup", "create")


@pytest.mark.debug_build
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_rewind_that_has_only_reached_the_bucket_is_no_loss_and_is_not_done(weir, with_bucket, tmp_path, monkeypatch, is_killed):
    monkeypatch.setenv("WEIR_HOLD_POINTS", str(tmp_path))
    here, held = with_bucket(), tmp_path / "rewind-before-disk"
    link, topic = tiered_copy(weir, here)
    drill(link, topic)
    write(weir, topic, 7)
    held.touch()
    link.refusal("rewind", "--yes", "--timeout", "1s")
    eventually(held.with_suffix(".reached").exists)
    assert f"may still be in {topic}-0" in link.refusal("rewind", "--yes", "--timeout", "3s")
    assert "cannot be read" not in health(here)[1]
    if is_killed:
        here.nodes[1].kill()
    held.unlink()
    if is_killed:
        here.nodes[1].start()
    eventually(lambda: read(here, topic) == read(weir, topic))
    assert "cannot be read" not in here.nodes[1].log() and "recovered from elsewhere" not in here.nodes[1].log()


@pytest.fixture
def half_rewound(new_cluster, with_bucket, tmp_path, monkeypatch):
    """A link whose rewind has reached the bucket and not the disk when its source died, its topic, and the copied records."""
    monkeypatch.setenv("WEIR_HOLD_POINTS", str(tmp_path))
    source, here, held = new_cluster(), with_bucket(), tmp_path / "rewind-before-disk"
    link, topic = tiered_copy(source, here)
    copied = read(source, topic)
    drill(link, topic)
    write(source, topic, 7)
    held.touch()
    link.refusal("rewind", "--yes", "--timeout", "1s")
    eventually(held.with_suffix(".reached").exists)
    source.nodes[1].stop()
    here.nodes[1].kill()
    held.unlink()
    here.nodes[1].start()
    return link, topic, copied


@pytest.mark.debug_build
def test_a_forced_promotion_in_the_middle_of_a_rewind_keeps_the_copied_records_and_names_the_rest(half_rewound):
    link, topic, copied = half_rewound
    remarks = str(eventually(lambda: link.promote("--force"))["remarks"])
    assert "offsets 100 to 104 are a drill's" in remarks and "skip-lost" in remarks
    values = write(link.here, topic)
    link.here.weir("topic", "skip-lost", topic, "--yes")
    assert read(link.here, topic) == copied + values


@pytest.mark.debug_build
def test_a_backup_in_the_middle_of_a_rewind_restores_a_copy_that_gets_all_records_of_the_source(half_rewound):
    link, topic, _ = half_rewound
    restore(link.here)
    link.source.nodes[1].start()
    link.has_copied(topic)


@pytest.mark.parametrize("drilled", [None, 0, 2])
def test_a_restored_copy_fetches_the_offsets_again_that_its_topic_has_kept_out_of_the_bucket(weir, with_bucket, drilled):
    here, is_drill = with_bucket(), drilled is not None
    link, topic = tiered_copy(weir, here)
    here.weir("config", "set", "topic", topic, "remote.log.copy.disable=true", "local.retention.ms=-2")
    write(weir, topic, 2)
    link.has_copied(topic)
    if is_drill:
        link.promote()
        write(here, topic, drilled)
        write(weir, topic, 2)
    restore(here)
    write(weir, topic, 2)
    if is_drill:
        eventually(lambda: link.command("rewind", "--yes"))
    link.has_copied(topic)


def lose_and_skip(cluster, topic, values):
    """Deletes every object with one of these values, and gives up what the search does not find elsewhere."""
    node = cluster.nodes[1]
    node.stop()
    for path in node.settings["bucket.url"].rglob("*"):
        if path.is_file() and any(value in path.read_bytes() for value in values):
            path.unlink()
    node.start()
    cluster.weir("topic", "skip-lost", topic, "--yes")


def test_a_lost_object_is_not_replaced_by_the_records_that_a_resync_has_dropped(with_bucket, here):
    first = with_bucket()
    topic = filled(first, settings={"backup.enable": "true"})
    real = diverge(first, here, topic)
    first.weir("backup", "create")
    back = stopped_way_back(first, here, topic)
    back.resync()
    back.promote()
    first.weir("config", "set", "topic", topic, "remote.storage.enable=true", "local.retention.ms=1")
    wait_until_the_disk_is_empty(first, topic)
    lose_and_skip(first, topic, real)
    last = write(first, topic, 1)
    assert set(read(first, topic)) - set(read(here, topic)) == set(last)


def test_a_lost_object_is_not_replaced_by_the_records_of_earlier_drills(weir, with_bucket):
    here = with_bucket()
    link, topic = tiered_copy(weir, here)
    for _ in range(2):
        drill(link, topic)
        link.command("rewind", "--yes")
    real = write(weir, topic, 5)
    link.has_copied(topic)
    wait_until_the_disk_is_empty(here, topic)
    lose_and_skip(here, topic, real)
    assert read(here, topic) == read(weir, topic)[:100]


def test_a_diverged_tail_in_the_bucket_is_not_dropped(with_bucket, here):
    first = with_bucket()
    topic = filled(first, settings=TIERED)
    link = Link(first, here, topic).create()
    link.promote()
    fill_segments(first, topic)
    wait_until_the_start_is_only_in_the_bucket(first, topic)
    write(here, topic)
    before, back = wire.log(first, topic), Link(here, first, topic).create("--reverse")
    back.problem(topic, "in the bucket", f"weir topic delete {topic}")
    preview = back.refusal("resync", "--dry-run")
    assert f"cannot truncate {topic}-0" in preview and "would drop no record" not in preview
    assert "has no topic mistyped" in back.refusal("resync", "mistyped", "--dry-run")
    refusal = back.refusal("resync", "--yes")
    assert all(words in refusal for words in (f"cannot truncate {topic}-0", "in the bucket", f"weir topic delete {topic}"))
    assert wire.log(first, topic) == before
    first.weir("topic", "delete", topic, "--yes")
    assert back.has_copied(topic).end == 6


def test_a_failback_finds_other_records_although_the_disk_is_empty(with_bucket, here):
    first = with_bucket()
    aligned, spanned = (filled(first, settings=TIERED) for _ in range(2))
    Link(first, here, aligned, spanned).create().promote()
    for topic, batches in ((aligned, (2, 2)), (spanned, (4,))):
        write(first, topic, 2)
        for count in batches:
            write(here, topic, count)
    before = {}
    for topic in (aligned, spanned):
        wait_until_the_disk_is_empty(first, topic)
        before[topic] = read(first, topic)
    back = Link(here, first, aligned, spanned).create("--reverse")
    back.until(lambda it: [topic["state"] for topic in it["topics"]] == ["stopped"] * 2)
    for topic, values in before.items():
        back.problem(topic, "offsets 3 to 4", "in the bucket")
        assert read(first, topic) == values
    assert "offsets 3 to 4" in back.refusal("promote")


def test_a_tiered_copy_follows_a_trim_of_records_that_have_left_its_disk(weir, with_bucket):
    here, topic = with_bucket(), filled(weir, 10)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    here.weir("config", "set", "topic", topic, "remote.storage.enable=true", "local.retention.ms=1")
    wait_until_the_disk_is_empty(here, topic)
    link.command("pause")
    trim(weir, topic, 6)
    link.command("resume")
    assert link.has_copied(topic).start == 6


def test_a_standby_outlives_the_restore_of_its_source_and_copies_its_records_back(with_bucket, new_cluster):
    first, standby, group = with_bucket(settings=NO_COPIES), new_cluster(), unique("group")
    idle, written, given_up = (filled(first) for _ in range(3))
    tiered = filled(first, settings=TIERED)
    commit(first, group, written, 1)
    link = Link(first, standby, idle, written, given_up, tiered).create()
    before = {topic: link.has_copied(topic) for topic in (idle, written, given_up, tiered)}
    wait_for_offset(standby, group, written, 1)
    standby.nodes[1].kill()
    restore(first)
    later = write(first, written, 2)
    commit(first, group, written, 5)
    standby.nodes[1].start()
    link.until(lambda it: sum(topic["state"] == "stopped" for topic in it["topics"]) == 3)
    remark = link.problem(idle, "restored", "offsets 0 to 2", "drops offsets 0 to 2")
    assert remark.index("weir link promote") < remark.index("weir link resync")
    eventually(lambda: "may exist only here" in health(standby)[1])
    assert health(standby)[0] != 0

    # A topic that came back whole goes on, but follows no trim until the hold ends.
    trim(first, tiered, 2)
    write(first, tiered)
    eventually(lambda: wire.offset(standby, tiered) == 6)
    assert link.json("resync", "--dry-run")["dropped"] == {f"{it}-0": [[0, 2]] for it in (idle, written, given_up)}
    assert all(wire.log(standby, topic) == before[topic] for topic in (idle, written, given_up))
    assert committed(standby, group, written) == (1, "") and wire.offset(standby, tiered, which=wire.EARLIEST) == 0
    assert link.resync(given_up) == [f"{given_up}-0"]
    assert link.has_copied(given_up).start == 3
    standby.weir("cluster", "resume-deletions", "--yes")
    assert link.has_copied(tiered).start == 2

    link.promote(idle, written, "--force")
    back = Link(standby, first, idle, written).create("--reverse")
    assert back.has_copied(idle) == before[idle]
    back.problem(written, "drops offsets 3 to 4")
    assert read(first, written) == later
    back.resync()
    assert back.has_copied(written) == before[written]


@pytest.mark.parametrize("settings", [{}, NO_COPIES], ids=["from the backup", "from the source"])
def test_every_replica_of_a_restored_copy_gets_its_records_again_before_it_is_promoted(weir, with_bucket, settings):
    here, topic = with_bucket(nodes=3, settings=settings), weir.topic()
    values = write(weir, topic)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    restore(here)
    values += write(weir, topic)
    link.promote()
    assert read(here, topic) == values
    (partition,) = here.json("topic", "describe", topic)[0]["partitions"]
    assert len(partition["replicas"]) == 3
    for node in here.nodes.values():

        def stored(node=node):
            files = sorted(node.folder.glob(f"data/{topic}-0/*.log"))
            return [batch for file in files for batch in wire.batches_in(file.read_bytes())]

        eventually(lambda stored=stored: stored() == wire.log(weir, topic).batches)


@pytest.mark.parametrize("has_followers", [False, True])
def test_a_source_that_uses_a_leader_epoch_again_after_a_disk_snapshot_is_found(new_cluster, here, tmp_path, has_followers):
    source, here = new_cluster(), new_cluster(nodes=3) if has_followers else here
    topic, node = source.topic(), source.nodes[1]
    values = write(source, topic) + write(source, topic)
    node.stop()
    shutil.copytree(node.folder / "data", tmp_path / "snapshot")
    node.start()
    for _ in range(3):
        write(source, topic)
    link = Link(source, here, topic).create()
    before = link.has_copied(topic)
    link.command("pause")
    node.stop()
    shutil.rmtree(node.folder / "data")
    shutil.copytree(tmp_path / "snapshot", node.folder / "data")
    node.start()
    for _ in range(4):
        values += write(source, topic)
    link.command("resume")
    link.problem(topic, "offsets 6 to 14", "hides them from followers" if has_followers else "drops offsets 6 to 14")
    assert wire.log(here, topic) == before
    if has_followers:
        assert "hides them from followers" in link.refusal("resync", "--yes")
        here.weir("topic", "delete", topic, "--yes")
    else:
        assert link.resync() == [f"{topic}-0"]
    link.has_copied(topic)
    assert read(here, topic) == values


def test_a_resync_of_a_compacted_copy_brings_earlier_values_back_and_reaches_its_backups(new_cluster, with_bucket, tmp_path):
    source, here = new_cluster(settings={"log.cleaner.enable": "false"}), with_bucket(settings={"log.cleaner.backoff.ms": 100, **SLOW})
    eager = {"segment.ms": 100, "min.cleanable.dirty.ratio": 0.01}
    cleaned, whole = (source.topic(settings={"cleanup.policy": "compact", **more}) for more in (eager, {}))

    def put(*pairs):
        for topic in (cleaned, whole):
            for key, value in pairs:
                send(source.producer(), topic, [{"key": key, "value": value.ljust(200, b"."), "partition": 0}])

    node = source.nodes[1]
    put((b"a", b"earlier"), (b"b", b"kept"))
    node.stop()
    shutil.copytree(node.folder / "data", tmp_path / "snapshot")
    node.start()
    put((b"a", b"dropped"))
    link = Link(source, here, cleaned, whole).create()
    link.has_copied(whole)
    eventually(lambda: wire.offset(here, cleaned) == 3)

    def is_compacted():
        send(source.producer(), cleaned, [{"key": b"c", "value": b"filler", "partition": 0}])
        return not any(value.startswith(b"earlier") for value in read(here, cleaned))

    eventually(is_compacted)
    link.command("pause")
    node.stop()
    shutil.rmtree(node.folder / "data")
    shutil.copytree(tmp_path / "snapshot", node.folder / "data")
    node.start()
    put((b"d", b"other"))
    link.command("resume")
    link.problem(cleaned, "drops offsets 0 to", "copies the partition again")
    link.problem(whole, "drops offsets 2 to 2")
    here.weir("backup", "create")
    link.resync()
    link.has_copied(whole)
    eventually(lambda: read(here, cleaned) == read(source, cleaned))
    here.weir("backup", "create")
    here.weir("topic", "restore", whole, "--at", "0s", "--as", "check")
    assert read(here, "check") == read(source, whole)


def test_a_second_restore_of_the_source_holds_deletions_again(with_bucket, new_cluster):
    source, standby = with_bucket(), new_cluster()
    topic = filled(source, settings=TIERED)
    Link(source, standby, topic).create().has_copied(topic)
    for _ in range(2):
        restore(source)
        eventually(lambda: "Deletions are on hold" in health(standby)[1])
        standby.weir("cluster", "resume-deletions", "--yes")


def test_records_that_the_source_gets_back_before_the_start_of_the_copy_are_named(with_bucket, here):
    source = with_bucket()
    topic = filled(source, settings=TIERED)
    write(source, topic)
    source.weir("backup", "create")
    link = Link(source, here, topic).create()
    link.has_copied(topic)
    trim(source, topic, 3)
    assert link.has_copied(topic).start == 3
    source.weir("topic", "restore", topic)
    link.left_behind(topic, "lacks offsets 0 to 2")
    assert "lacks offsets 0 to 2" in str(link.promote()["remarks"])
