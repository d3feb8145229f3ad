"""Rows that leave a table: by a retention, and by an erasure that no file outlasts."""

import json
import shutil
import signal
import time

import fastavro
import pyarrow.parquet as pq
import pytest
import rig
from feeds import Feed, local
from harness import PATIENCE_S, eventually, register
from test_mirrors import Database, wrapped
from test_table_faults import SharedFeed, doom

DAY_MS = 86_400_000


def files_with(feed, text):
    """The names of the files in the table's folder that hold `text`, also compressed or as a bound."""

    def content(path):
        if path.suffix == ".avro":
            with path.open("rb") as file:
                return repr(list(fastavro.reader(file)))
        if path.suffix in (".parquet", ".tombstones"):
            file = pq.ParquetFile(path)
            return repr([file.read().to_pylist(), file.metadata.to_dict()])
        return ""

    def holds(path):
        try:
            return text.encode() in path.read_bytes() or text in content(path)
        except FileNotFoundError:
            return False

    return [path.name for path in feed.folder().rglob("*") if path.is_file() and holds(path)]


def erase(feed, *options):
    """Returns the command's answer, with its exit code and its remarks."""
    done = feed.cluster.weir("delivery", "erase", feed.topic, "--wait", "30s", "-o", "json", *options, check=False)
    answer = json.loads(done.stdout or "null")
    assert answer, done.stderr
    return answer["erasure"] | {"unmatched": answer["unmatched_keys"], "code": done.returncode, "remarks": done.stderr}


def send(feed, keys, text="plain", **record):
    """Writes a record for each key, and returns their ids."""
    ids = range(feed.count, feed.count + len(keys))
    records = [{"key": key, "value": json.dumps({"id": n, "v": text}), "partition": n % feed.partitions, **record} for n, key in zip(ids, keys)]
    feed.cluster.produce(feed.topic, records)
    feed.count = ids.stop
    return list(ids)


def delivered(feed):
    eventually(lambda: sum(it[1] for it in json.loads(feed.table().properties["weir.ledger"])["positions"]) == feed.count)


def verify(feed, ids):
    assert sorted(feed.table().scan(selected_fields=("id",)).to_arrow()["id"].to_pylist()) == sorted(ids)
    assert [n for (n,) in feed.query("SELECT id FROM t ORDER BY id")] == sorted(ids)


def test_an_erasure_leaves_no_trace_in_any_file_while_records_arrive(laptop, tmp_path):
    feed = Feed(laptop)
    feed.create()
    kept, gone = [], []
    # Enough commits for a merge, whose manifests keep the bounds of its inputs.
    while not gone or not any(it.summary.operation.value == "replace" for it in feed.table().snapshots()):
        kept += send(feed, [f"user-{n}" for n in range(200)] + [None, "ann"])
        gone += send(feed, ["SECRET-ann", wrapped({"id": "SECRET-bob"}, id="string")], "SECRET-mail")
        for days in range(1, 3):
            gone += send(feed, ["SECRET-ann"], "SECRET-mail", timestamp=int(time.time() * 1000) - days * DAY_MS)
        delivered(feed)
    gone += send(feed, ["SECRET-ann"], "SECRET-mail", timestamp=1)
    kept += send(feed, ["user-1"], timestamp=1)
    delivered(feed)
    assert {name.rsplit(".")[-1] for name in files_with(feed, "SECRET")} == {"avro", "parquet"}

    (keys := tmp_path / "keys").write_text('{"id": "SECRET-bob"}\n\nSECRET-nobody\n')
    feed.command("erase", "--key", "SECRET-ann", "--keys-file", keys, "--wait", "0s")
    while rig.described(laptop, feed.topic)["erasure"]["state"] == "running":
        kept += send(feed, ["user-2"] * 10)
    erasure = rig.described(laptop, feed.topic)["erasure"]
    assert (erasure["state"], erasure["rows"], erasure["unmatched"]) == ("done", len(gone), [2])
    assert not files_with(feed, "SECRET")
    delivered(feed)
    verify(feed, kept)

    again = erase(feed, "--key", "SECRET-ann")
    assert (again["state"], again["rows"], again["unmatched"], again["code"]) == ("done", 0, ["SECRET-ann"], 0)
    assert f"Not erased: topic {feed.topic}" in again["remarks"]
    feed.command("pause")
    assert "nothing was erased" in feed.command("erase", "--key", "user-1", check=False).stderr
    assert "1 to 1000 keys" in feed.command("erase", *["--key=a"] * 1001, check=False).stderr
    verify(feed, kept)


def test_a_mirror_loses_the_current_and_the_deleted_rows_of_a_hashed_key(laptop):
    feed = Feed(laptop, partitions=1)
    database = Database(feed)
    for number in range(100):
        database.event("r", number, "SECRET-old" if number in (7, 8) else "plain")
    feed.create("--upsert", "--hash", "key.id", *rig.hash_key(laptop))
    database.verify()
    database.event("u", 7, "SECRET-new")
    database.event("d", 8)
    database.event("d", 9)
    assert int(database.verify().current_snapshot().summary["total-delete-files"]) > 0
    hashed = rig.hashed("7")
    assert files_with(feed, hashed)

    erasure = erase(feed, "--key", '{"id": 7}', "--key", '{"id": 8}')
    assert (erasure["state"], erasure["rows"], erasure["unmatched"]) == ("done", 1, ['{"id": 8}'])
    assert not files_with(feed, "SECRET") and not files_with(feed, hashed[:16])
    del database.rows[7]
    database.verify()
    database.event("u", 7, "back")
    database.event("u", 10, "changed")
    database.verify()


def test_a_hashed_key_is_erased_in_each_spelling_and_from_partial_uploads(laptop):
    feed = Feed(laptop)
    tag = register(laptop, f"{feed.topic}-key", {"type": "string"})
    feed.create("--hash", "key")
    send(feed, [wrapped({"id": 7}, id=kind) for kind in ("int32", "int64")] + [json.dumps({"b": "ü", "a": 1}), tag + b"\x06ann"], "SECRET")
    kept = send(feed, [wrapped({"id": 8}, id="int32"), tag + b"\x06bob"])
    delivered(feed)
    incoming = next(folder / ".incoming" for folder in feed.folder().parents if (folder / ".incoming").exists())
    (partial := incoming / "killed").write_bytes(b"PAR1 SECRET")
    (other := incoming / "other").write_bytes(b"no file of a table")

    erasure = erase(feed, "--key", '{"id": 7}', "--key", '{"a":1,"b":"ü"}', "--key", '"ann"', "--key", '{"id": 9}')
    assert (erasure["state"], erasure["rows"], erasure["unmatched"]) == ("done", 4, ['{"id": 9}'])
    assert not files_with(feed, "SECRET") and not partial.exists() and other.exists()
    other.unlink()
    verify(feed, kept)

    send(feed, [wrapped({"id": 1}, id=f"type{n}") for n in range(9)])
    delivered(feed)
    erasure = erase(feed, "--key", '{"id": 1}')
    assert (erasure["state"], erasure["code"]) == ("incomplete", 1) and "give the exact text" in erasure["remarks"]


def test_a_table_is_erased_after_its_topic_was_deleted(laptop):
    feed = Feed(laptop)
    feed.create()
    kept = send(feed, ["ann", "bob"])[1:]
    delivered(feed)
    laptop.weir("topic", "delete", feed.topic, "--yes")
    feed.shows("needs no erasure")
    assert erase(feed, "--key", "ann")["state"] == "done"
    verify(feed, kept)


def test_a_file_of_keys_is_read_as_utf8_or_is_rejected(laptop, tmp_path):
    feed = Feed(laptop)
    feed.create()
    send(feed, ["other"])
    delivered(feed)
    file = tmp_path / "keys"
    for content in ["\ufeffann\r\n \r\n\ufeffmü ller\r\n".encode(), "ann\nmü ller".encode()]:
        file.write_bytes(content)
        assert erase(feed, "--keys-file", file)["unmatched"] == ["ann", "mü ller"]
    rejected = {
        "ann\nmüller".encode("cp1252"): "line 2 is not text",
        "ann".encode("utf-16"): "line 1 is not text",
        "ann".encode("utf-16-be"): "line 1 is not text",
        b"ann\rbob": "line 1 is not text",
        b"ann \n": "line 1 begins or ends",
    }
    for content, cause in rejected.items():
        file.write_bytes(content)
        assert cause in feed.command("erase", "--keys-file", file, check=False).stderr


@pytest.mark.debug_build
def test_a_node_is_killed_at_each_step_of_an_erasure(new_cluster):
    feed = Feed(new_cluster(), partitions=1)
    node = feed.cluster.nodes[1]
    steps = ["removal-written", "removed", "erase-cut", "erase-fenced", "expired", "erase-swept"]
    kept = send(feed, ["user"] * 50)
    send(feed, ["SECRET-ann"] * 3, "SECRET-mail")
    feed.create()
    delivered(feed)
    # A flush that dies before its commit leaves an orphan with the key.
    feed.command("pause")
    send(feed, ["SECRET-ann"], "SECRET-mail")
    node.stop()
    doom(node, "files-written")
    eventually(node.is_ready)
    feed.command("resume", check=False)
    assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
    doom(node, steps[0])
    eventually(node.is_ready)
    delivered(feed)
    assert len(list(feed.folder().glob("data/*"))) > len(feed.table().scan().plan_files())
    feed.command("erase", "--key", "SECRET-ann", "--wait", "0s", check=False)
    for step in steps[1:]:
        assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
        doom(node, step)
    assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
    node.start()
    erasure = rig.described(feed.cluster, feed.topic, lambda it: it["erasure"]["state"] != "running")["erasure"]
    assert (erasure["state"], erasure["rows"], erasure["unmatched"]) == ("done", 4, [])
    assert not files_with(feed, "SECRET")
    verify(feed, kept)


def test_an_erasure_names_what_another_engine_keeps(laptop, s3, new_endpoint):
    feed = SharedFeed(laptop, s3, new_endpoint)
    ids = send(feed, ["ann", "bob", "cy", "dee"])
    # PyIceberg can rewrite only an unpartitioned table, which a mirror is.
    feed.create("--upsert", *feed.options)
    delivered(feed)

    def incomplete(key, rows, words):
        erasure = erase(feed, "--key", key)
        assert (erasure["state"], erasure["rows"], erasure["code"]) == ("incomplete", rows, 1)
        assert words in erasure["remarks"]

    tagged = feed.table().current_snapshot().snapshot_id
    feed.change(lambda table: table.manage_snapshots().create_tag(tagged, "audit").commit())
    incomplete("ann", 1, "The tag audit")
    assert len(feed.table().scan(snapshot_id=tagged).to_arrow()) == 4
    feed.change(lambda table: table.manage_snapshots().remove_tag("audit").commit())

    feed.change(lambda table: table.delete("_key = 'bob'"))
    incomplete("cy", 0, "was written by another engine")
    verify(feed, ids[2:])
    feed.change(lambda table: table.delete("_key = 'cy'"))
    assert erase(feed, "--key", "cy")["remains"] == []

    feed.change(lambda table: table.transaction().set_properties({"gc.enabled": "false"}).commit_transaction())
    before = feed.table().current_snapshot().snapshot_id
    incomplete("dee", 1, "gc.enabled")
    assert len(feed.table().scan(snapshot_id=before).to_arrow()) == 1
    verify(feed, [])
    feed.command("delete", "--purge", "--yes")


def test_a_retention_removes_old_rows_from_every_kind_of_file(laptop):
    feed = Feed(laptop, partitions=1)
    now_ms = int(time.time() * 1000)
    # One partition holds a month, and so rows on both sides of the cutoff. The last two times share the unpartitioned file.
    times = [now_ms - days * DAY_MS - 60_000 for days in range(100)] + [1, -1]
    for time_ms in times:
        send(feed, ["user"] * 3, "OLD" if 0 < time_ms < now_ms - 50 * DAY_MS else "new", timestamp=time_ms)
    feed.create("--partition-by", "month", "--keep-snapshots", "1s")
    delivered(feed)
    assert feed.query("SELECT count(*) FROM t WHERE _timestamp IS NULL") == [(3,)]

    assert "more than 40d ago" in feed.command("alter", "--keep-rows", "40d", check=False).stderr
    # Rows may be a day overdue.
    eventually(lambda: feed.total() <= 3 * 42)
    eventually(lambda: not files_with(feed, "OLD"))
    assert "leave the table" not in feed.command("alter", "--keep-rows", "50d", check=False).stderr
    verify(feed, [*range(feed.total() - 3), *range(3 * 101, 3 * 102)])
    assert feed.total() >= 3 * 41
    eventually(lambda: set(feed.folder().glob("data/*")) == {local(it.file.file_path) for it in feed.table().scan().plan_files()})


def test_old_rows_stay_until_the_hold_on_deletions_is_released(new_cluster):
    feed = Feed(new_cluster(), partitions=1)
    feed.create("--keep-rows", "40d")
    node = feed.cluster.nodes[1]
    node.stop()
    data = node.folder / "data"
    shutil.copytree(data.rename(node.folder / "original"), data, ignore=shutil.ignore_patterns(".weir-boot-id"))
    node.start()
    old = send(feed, ["old"], timestamp=int(time.time() * 1000) - 50 * DAY_MS)
    new = []
    # The retention looks once in each interval.
    for _ in range(4):
        new += send(feed, ["new"])
        delivered(feed)
    verify(feed, old + new)
    feed.cluster.weir("cluster", "resume-deletions", "--yes")
    eventually(lambda: feed.total() == len(new))
    verify(feed, new)
