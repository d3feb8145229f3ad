"""Backups that one can go back to: `weir backup`, the options of a restore, and the hold on deletions."""

import shutil
import time
from contextlib import closing

import pytest
from harness import PATIENCE_S, eventually
from rig import COMPACTED, TIERED, Refused, values

RETENTION = "bucket.backup.retention.ms"
# No backup is made unless a test asks for it.
SLOW = {"bucket.upload.interval.ms": 600_000}
MONTH_AGO_MS = int((time.time() - 30 * 86_400) * 1000)


def files(bucket):
    return {path: path.stat().st_mtime_ns for path in bucket.path.rglob("*") if path.is_file()}


def test_create_returns_with_all_records_in_the_bucket_and_a_restore_goes_back_to_any_backup(site):
    former = site.start(settings=SLOW)
    for topic, settings in (("ledger", TIERED), ("table", COMPACTED), ("plain", {"backup.enable": "false"})):
        former.create(topic, settings)
    early = [former.write(topic, values("early", 50), key=b"key") for topic in ("ledger", "table")]
    first = former.json("backup", "create")
    assert first["topics_without_copy"] == ["plain"]
    former.until_health(True, "no copy of these topics: plain")
    late = former.write("ledger", values("late", 50))
    second = former.json("backup", "create")
    former.weir("topic", "delete", "ledger", "--yes")
    former.weir("backup", "create")
    listed = {backup["time"]: backup["kept_for"] for backup in former.json("backup", "list")["backups"]}
    assert listed[first["time"]] == "request" and second["time"] in listed
    former.kill()

    assert "no backup is as old as" in site.refusal("--restore", "--restore-at", "2001-01-01T00:00:00Z")
    assert "restore.at" in site.refusal("--restore", "--restore-at", "yesterday")
    at_first = site.start("--restore", "--take-over", "--restore-at", first["time"])
    assert [at_first.read("ledger"), at_first.read("table")] == early
    site.bucket.until_backups(4)
    at_first.stop()
    # The later backups have outlived that restore. The setting does what the flag does.
    at_second = site.start(settings={"restore": "true", "restore.at": second["time"]})
    assert at_second.read("ledger") == early[0] + late


def test_a_clean_stop_makes_a_last_backup(site):
    for nodes in (1, 3):
        settings = {**SLOW, "bucket.url": site.new_bucket()}
        former = site.start(nodes=nodes, settings=settings)
        written = former.write(former.create("ledger", TIERED), values("record", 200))
        former.stop()
        assert "the last backup before this stop" in former.nodes[1].said()
        flags = ["--take-over"] if nodes > 1 else []
        restored = site.start("--restore", *flags, settings=settings)
        assert restored.read("ledger") == written
        restored.kill()


def test_one_setting_leaves_out_the_topics_that_are_neither_tiered_nor_compacted(site):
    cluster = site.start(settings={"bucket.backup.all.topics": "false"})
    for topic, settings in (("ledger", TIERED), ("table", COMPACTED), ("chosen", {"backup.enable": "true"}), ("plain", {})):
        cluster.create(topic, settings)
    assert cluster.json("backup", "create")["topics_without_copy"] == ["plain"]


def test_a_head_does_not_grow_with_its_copies_and_they_are_restored_through_pages_and_merges(site):
    cluster = site.start(settings={"bucket.sweep.interval.ms": 500, RETENTION: 0})
    cluster.create("orders")
    written, sizes = [], []
    with closing(cluster.producer()) as producer:
        for value in values("order", 60, size=3000):
            producer.produce("orders", value)
            assert producer.flush(PATIENCE_S) == 0
            written.append(value)
            cluster.weir("backup", "create")
            sizes.append(cluster.json("backup", "list")["backups"][-1]["head_bytes"])
    assert max(sizes[10:]) < min(sizes[10:]) + 200
    eventually(lambda: len(site.bucket.holding(b"order-")) < 10)
    cluster.weir("backup", "verify")
    cluster.stop()
    assert site.start("--restore").read("orders") == written


def test_backups_have_every_topic_that_does_not_opt_out(site):
    former = site.start()
    tiered = {"remote.storage.enable": "true"}
    withheld = {
        "plain-out": {"backup.enable": "false"},
        "table-out": {**COMPACTED, "backup.enable": "false"},
        "tiered-out": {**tiered, "remote.log.copy.disable": "true"},
    }
    for topic, settings in withheld.items():
        former.write(former.create(topic, settings), values("secret", 5), key=b"key")
    plain = former.write(former.create("plain"), values("plain", 50))
    uploaded = former.write(former.create("halted", tiered), values("uploaded", 50))
    former.until_uploaded("halted")
    former.weir("topic", "alter", "halted", "--set", "remote.log.copy.disable=true")
    former.write("halted", values("secret", 5))
    assert former.json("backup", "create")["topics_without_copy"] == sorted(["halted", *withheld])
    former.stop()
    assert not site.bucket.holds(b"secret", "**")

    restored = site.start("--restore")
    assert restored.read("plain") == plain
    assert [restored.read(topic) for topic in withheld] == [[], [], []]
    after = restored.write("halted", [b"after"])
    assert restored.records("halted") == {**dict(enumerate(uploaded)), 55: after[0]}
    assert "plain" not in restored.json("backup", "list")["topics_without_copy"]


def test_a_restore_keeps_the_retention_of_the_former_files(site):
    former = site.start(settings={"log.retention.ms": -1})
    written = former.create_aged("ledger", {"remote.storage.enable": "true", "local.retention.ms": 1000}, values("old", 100), 30 * 86_400)
    former.until_uploaded("ledger", off_disk=True)
    former.stop()

    restored = site.start("--restore", settings={"log.retention.hours": 1})
    assert "log.retention.ms=-1 of the former cluster" in restored.nodes[1].said()
    # Once this topic has lost its record, retention has run without a hold.
    restored.write(restored.create("probe", {**TIERED, "retention.ms": 1000}), [b"old"], timestamp=MONTH_AGO_MS)
    restored.weir("cluster", "resume-deletions")
    eventually(lambda: restored.read("probe") == [])
    assert restored.read("ledger") == written


def test_after_a_restore_retention_deletes_nothing_until_the_operator_resumes_it(site):
    former = site.start(settings={"log.retention.check.interval.ms": 600_000})
    topics = {"tiered": {"remote.storage.enable": "true"}, "copied": {"backup.enable": "true"}}
    for topic, settings in topics.items():
        written = former.write(former.create(topic, {"retention.ms": -1, **settings}), values("old", 20), timestamp=MONTH_AGO_MS)
    former.stop()

    restored = site.start("--restore")
    restored.until_health(True, "Deletions are on hold")
    for topic in topics:
        restored.weir("topic", "alter", topic, "--set", "retention.ms=1000")
    site.bucket.until_backups(6)
    assert [restored.read(topic) for topic in topics] == [written, written]
    assert "ended the hold" in restored.weir("cluster", "resume-deletions")
    eventually(lambda: [restored.read(topic) for topic in topics] == [[], []])
    assert "on hold" not in restored.health()


def test_a_read_only_restore_serves_on_several_nodes_and_changes_no_object(site):
    former = site.start(settings=SLOW)
    former.create("ledger", {**TIERED, "remote.copy.lag.ms": 1000}, partitions=3)
    ledger = [former.write("ledger", values(f"ledger{index}", 20), index) for index in range(3)]
    table = former.write(former.create("table", COMPACTED), [b"value"], key=b"key")
    former.weir("backup", "create")
    former.kill()
    before = files(site.bucket)

    drill = site.start("--restore", "--read-only", nodes=3)
    drill.until_health(True, "read-only restore")
    ledger[0] += drill.write("ledger", [b"only here"])
    assert [drill.read("ledger", index) for index in range(3)] == ledger
    assert drill.read("table") == table
    for command in (["create"], ["reclaim", "--yes"]):
        status, said = drill.attempt("backup", *command)
        assert status != 0 and "read-only" in said
    drill.nodes[3].stop()
    drill.nodes[3].launch()
    assert drill.nodes[3].process.wait(PATIENCE_S) != 0 and "--read-only" in drill.nodes[3].said()
    drill.start("--read-only")
    assert [drill.read("ledger", index) for index in range(3)] == ledger
    drill.stop()
    assert files(site.bucket) == before


def test_objects_stay_while_a_backup_needs_them_and_copies_of_a_deleted_topic_go_after_that(site):
    cluster = site.start(settings=SLOW)
    for topic, settings in (("gone", COMPACTED), ("idle", COMPACTED), ("gone-tiered", TIERED)):
        cluster.write(cluster.create(topic, settings), [f"record of {topic}.".encode()], key=b"key")
    cluster.weir("backup", "create")
    cluster.stop()
    cluster.configure({"bucket.upload.interval.ms": 300, "bucket.sweep.interval.ms": 500})
    cluster.start()
    cluster.weir("topic", "delete", "gone", "gone-tiered", "--yes")
    site.bucket.until_backups(40)
    assert site.bucket.holds(b"of gone.") and site.bucket.holds(b"of gone-tiered.")

    cluster.weir("config", "set", "brokers", f"{RETENTION}=0")
    eventually(lambda: not site.bucket.holds(b"record of gone", "**"))
    eventually(lambda: len(cluster.json("backup", "list")["backups"]) <= 4)
    cluster.stop()
    assert site.start("--restore").read("idle") == [b"record of idle."]


def test_the_commands_name_a_missing_bucket(site):
    cluster = site.start(settings={"bucket.url": None})
    for command in ("list", "create", "reclaim"):
        status, said = cluster.attempt("backup", command)
        assert status != 0 and "set bucket.url" in said


def test_the_backups_of_a_former_generation_keep_the_objects_of_a_topic_that_it_had_restored(site):
    former = site.start(settings={RETENTION: 3_600_000})
    written = former.write(former.create("ledger", TIERED), values("record", 100))
    former.until_uploaded("ledger", off_disk=True)
    former.weir("backup", "create")
    former.weir("topic", "delete", "ledger", "--yes")
    site.bucket.until_backups(20)
    without = former.json("backup", "create")
    former.weir("topic", "restore", "ledger")
    with_it = former.json("backup", "create")["time"]
    former.stop()

    # The backup that the topic came from has expired, and the restored metadata do not know that it was needed.
    for head in site.bucket.objects("backups/heads"):
        if int(head.name.rsplit("-", 1)[1]) < without["time_ms"]:
            head.unlink()
    restored = site.start("--restore", "--restore-at", without["time"])
    restored.weir("cluster", "resume-deletions")
    site.bucket.until_backups(25)
    restored.weir("topic", "restore", "ledger", "--at", with_it)
    assert restored.read("ledger") == written


def test_after_a_restore_an_earlier_backup_has_trimmed_records_and_no_topic_is_tiered_while_it_is_filled(site):
    former = site.start(settings=SLOW)
    former.write(former.create("copied", {"backup.enable": "true"}), [b"record"])
    written = former.write(former.create("ledger", TIERED), values("record", 100))
    at = former.json("backup", "create")["time"]
    former.weir("topic", "trim", "ledger", "--before", 50, "--yes")
    former.stop()

    restored = site.start("--restore", settings=SLOW)
    status, said = restored.attempt("topic", "alter", "copied", "--set", "remote.storage.enable=true")
    assert status != 0 and "still being filled" in said
    restored.weir("backup", "create")
    restored.weir("topic", "restore", "ledger", "--at", at, "--as", "before")
    assert restored.read("before") == written


def test_a_time_that_is_left_from_an_earlier_restore_undoes_no_later_write(site):
    former = site.start()
    written = former.write(former.create("ledger", TIERED), values("early", 5))
    at = former.json("backup", "create")["time"]
    former.write("ledger", values("undone", 5))
    former.stop()
    assert "is UTC" in site.refusal("--restore", "--restore-at", "2999-01-01 00:00:00")
    restored = site.start("--restore", "--restore-at", at)
    assert "skips later backups" in restored.nodes[1].said()
    written += restored.write("ledger", values("late", 5))
    later = restored.json("backup", "create")["time"]
    restored.stop()
    assert "--restore-at has no effect" in restored.start("--restore", "--restore-at", later).nodes[1].said()
    restored.stop()

    assert "remove it to get the newest backup" in site.refusal("--restore", "--restore-at", at)
    assert site.start("--restore").read("ledger") == written


def test_a_restore_refuses_the_partitions_of_the_former_cluster(site):
    former = site.start()
    former.write(former.create("ledger", TIERED), values("record", 5))
    former.stop()
    shutil.rmtree(former.nodes[1].data / "__cluster_metadata-0")
    with pytest.raises(Refused, match="holds records of the former cluster"):
        former.start("--restore")
    assert len(site.bucket.objects("generations")) == 1


@pytest.mark.parametrize("is_listed", [False, True])
def test_a_head_that_is_away_for_a_while_keeps_its_objects(site, is_listed):
    cluster = site.start()
    written = cluster.write(cluster.create("table", COMPACTED), [b"value"], key=b"key")
    site.bucket.until_backups()
    cluster.weir("topic", "delete", "table", "--yes")
    site.bucket.until_backups(4)
    away = {path: path.read_bytes() for path in site.bucket.objects("backups/heads")[:-3]}
    if is_listed:
        cluster.stop()
    for path in away:
        path.write_bytes(b"damaged") if is_listed else path.unlink()
    cluster.start().until_health(True, "are missing or damaged")
    site.bucket.until_backups(6)
    for path, content in away.items():
        path.write_bytes(content)
    eventually(lambda: "are missing or damaged" not in cluster.health())
    cluster.weir("topic", "restore", "table")
    assert cluster.read("table") == written


def test_verify_misses_the_newest_backup(site):
    cluster = site.start(settings=SLOW)
    for _ in range(2):
        newest = cluster.json("backup", "create")["time"]
    site.bucket.objects("backups/heads")[-1].unlink()
    status, said = cluster.attempt("backup", "verify")
    assert status == 1 and f"{newest}, is missing" in said


def test_trimmed_and_compacted_records_leave_the_copies_of_quiet_topics(site):
    cluster = site.start(settings={RETENTION: 0, "bucket.upload.interval.ms": 300, "bucket.sweep.interval.ms": 500})
    cluster.write(cluster.create("trimmed"), [b"secret"])
    cluster.create("table", {**COMPACTED, "segment.ms": 100, "min.cleanable.dirty.ratio": 0.01})
    cluster.write("table", [b"secret"], key=b"person")
    for topic in ("trimmed", "table"):
        for number, value in enumerate(values("other", 3, size=10_000)):
            cluster.write(topic, [value], key=b"%d" % number)
    site.bucket.until_backups()
    cluster.weir("topic", "trim", "trimmed", "--before", 1, "--yes")
    cluster.write("table", [None], key=b"person")
    eventually(lambda: cluster.write("table", [b"roll"], key=b"roll") and b"secret" not in cluster.read("table"))
    eventually(lambda: not site.bucket.holds(b"secret"))


def test_a_key_stays_deleted_in_the_backups_when_compaction_is_switched_off(site):
    cluster = site.start(settings=SLOW)
    settings = {"segment.ms": 100, "min.cleanable.dirty.ratio": 0.01, "min.compaction.lag.ms": 3_600_000, "backup.enable": "true"}
    cluster.write(cluster.create("table", {**COMPACTED, **settings}), [bytes(50_000)], key=b"large")
    for value in (b"secret", None):
        cluster.write("table", [value], key=b"person")
        cluster.weir("backup", "create")
    cluster.weir("topic", "alter", "table", "--set", "min.compaction.lag.ms=0", "--set", "delete.retention.ms=0")
    eventually(lambda: cluster.write("table", [b"roll"], key=b"roll") and not {b"secret", None} & {*cluster.read("table")})
    cluster.weir("topic", "alter", "table", "--set", "cleanup.policy=delete")
    cluster.write("table", [bytes(1_000)], key=b"later")
    cluster.weir("backup", "create")
    cluster.weir("topic", "restore", "table", "--at", "0s", "--as", "check")
    latest = {message.key(): message.value() for message in cluster.scan("check")[0]}
    assert latest.get(b"person") is None
