"""Tables in Weir's catalog: their rows, their partitions, their upkeep and their life after a delivery."""

import json
import os
import time
from datetime import UTC, datetime
from uuid import uuid4

import pytest
import rig
from feeds import Feed, local
from harness import eventually, register

DAY_MS = 86_400_000
NOW_MS = int(time.time() * 1000)
# Other catalogs name their files as Weir's does.
FOREIGN_VERSION = f"metadata/00001-{uuid4()}.metadata.json"


@pytest.mark.parametrize(("period", "is_in_s3"), [("hour", False), ("day", True), ("month", False)])
def test_old_and_new_records_are_found_by_their_time(laptop, s3, period, is_in_s3):
    feed = Feed(laptop, s3=s3)
    feed.write(30, lambda n: NOW_MS - (n % 3 + 1) * 40 * DAY_MS)
    feed.create("--partition-by", period, *(["--to", s3.place(), *s3.options()] if is_in_s3 else []))
    feed.wait()
    feed.write(later="yes")
    feed.verify()
    table, moment = feed.table(), datetime.fromtimestamp((NOW_MS - 80 * DAY_MS) / 1000, UTC).isoformat()
    assert str(table.spec().fields[0].transform) == period
    assert sum(task.file.record_count for task in table.scan(f"_timestamp = '{moment}'").plan_files()) == 10
    assert feed.query(f"SELECT count(*), count(later) FROM t WHERE _timestamp >= '{moment}'") == [(22, 2)]


def test_an_empty_table_has_the_columns_of_the_topics_schema(laptop):
    feed = Feed(laptop)
    register(laptop, f"{feed.topic}-value", {"type": "record", "name": "Order", "fields": [{"name": "total", "type": "long"}]})
    feed.create()
    eventually(lambda: "total" in feed.table().schema().column_names)
    assert feed.query("SELECT count(total) FROM t") == [(0,)]


def test_a_catch_up_is_cut_by_memory_and_does_not_wait_for_the_interval(new_cluster):
    feed = Feed(new_cluster(settings={"delivery.memory.bytes": 16 << 20}), partitions=1)
    feed.write(1000, padding="x" * 12_000)
    feed.create(interval="1h")
    feed.verify()
    assert max(int(it.summary["added-records"]) for it in feed.table().snapshots() if it.summary.operation.value == "append") < 350


def test_a_day_of_a_hundred_partitions_takes_few_files(laptop):
    feed = Feed(laptop, partitions=100)
    feed.write(4800, lambda n: NOW_MS - DAY_MS + n * DAY_MS // 4800)
    feed.create("--partition-by", "hour", interval="1h")
    feed.verify()
    assert 24 <= feed.total("data-files") <= 200


def test_wild_timestamps_cost_neither_a_file_nor_a_commit_each(laptop):
    feed, extremes = Feed(laptop, partitions=1), [1, 5 * DAY_MS, 2**62, 200_000 * DAY_MS]
    laptop.weir("config", "set", "topic", feed.topic, f"message.timestamp.after.max.ms={2**63 - 1}", "retention.ms=-1")
    feed.write(2000, lambda n: extremes[n] if n < len(extremes) else NOW_MS - n * DAY_MS)
    feed.create(interval="1h")
    feed.verify()
    assert len(feed.table().snapshots()) <= 3 and feed.total("data-files") <= 3 * 34
    for condition, expected in [("_timestamp < '1971-01-01T00:00:00+00:00'", [0, 1]), ("_timestamp IS NULL", [2])]:
        assert feed.table().scan(condition).to_arrow()["id"].to_pylist() == expected
        assert [n for (n,) in feed.query(f"SELECT id FROM t WHERE {condition} ORDER BY id")] == expected


def test_offsets_move_without_rows_and_letters_are_not_sent_again(laptop):
    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, ["first bad"])
    feed.create("--columns", "json")
    eventually(lambda: json.loads(feed.table().properties["weir.ledger"])["positions"][0][1] == 1)
    assert feed.table().current_snapshot() and feed.query("SELECT count(*) FROM t") == [(0,)]
    feed.command("pause")
    feed.command("resume")
    laptop.produce(feed.topic, ["second bad"])
    assert [it.value() for it in rig.consume(laptop, f"{feed.topic}.dead-letters", 2)] == [b"first bad", b"second bad"]


def test_small_files_are_merged_and_only_our_unused_files_are_removed(laptop):
    feed = Feed(laptop)
    feed.create()
    for number in range(10):
        feed.write(time_of=lambda _: NOW_MS, **{f"field_{number}": number})
        feed.wait()
    eventually(lambda: feed.total("data-files") < 10)
    feed.verify()
    table, folder = feed.table(), feed.folder()
    assert "replace" in [it.summary.operation.value for it in table.snapshots()]
    assert len(table.scan(snapshot_id=table.snapshots()[0].snapshot_id).to_arrow()) in (1, 2)

    mark = f"weir-{table.metadata.table_uuid.hex[:8]}"
    version = f"metadata/00001-{table.metadata.table_uuid}.metadata.json"
    orphans = {folder / it for it in (f"data/{mark}-1-a.parquet", f"metadata/{mark}-1-a.avro", version)}
    foreign = {folder / it for it in ("data/spark.parquet", "metadata/snap-1.avro", "data/weir-00000000-1-a.parquet", FOREIGN_VERSION)}
    feed.command("pause")
    for file in {*orphans, *foreign, *folder.glob("*/*")}:
        file.touch()
        os.utime(file, (NOW_MS / 1000 - 7200,) * 2)
    young = folder / f"data/{mark}-2-b.parquet"
    young.touch()
    feed.command("alter", "--keep-snapshots", "1s")
    feed.command("resume")

    def is_tidy():
        assert not any(file.exists() for file in orphans)
        table = feed.table()
        assert len(table.snapshots()) == 1
        live = {local(task.file.file_path) for task in table.scan().plan_files()}
        return set(folder.glob("data/*")) - foreign == live | {young}

    eventually(is_tidy)
    eventually(lambda: not any(local(it.manifest_list).exists() for it in table.snapshots()))
    assert all(file.exists() for file in foreign)
    assert json.loads(feed.table().properties["weir.ledger"])["fence"] > 1
    feed.verify()
    assert feed.query("SELECT count(field_0), sum(field_9) FROM t") == [(2, 18)]


def test_a_table_has_one_delivery_and_one_topic_until_it_is_purged(laptop):
    feed, other = Feed(laptop), Feed(laptop)
    other.name = feed.name
    feed.write()
    feed.create()
    assert f"fed by the delivery {feed.topic}" in other.create("--table-name", feed.name, check=False).stderr
    feed.wait()
    feed.command("delete", "--yes")
    feed.verify()
    assert "another topic" in other.create("--table-name", feed.name, check=False).stderr
    feed.write()
    feed.create()
    feed.verify()

    folder = feed.folder()
    foreign = {folder / "data/notes.txt", folder / FOREIGN_VERSION}
    for file in foreign:
        file.touch()
    feed.command("delete", "--yes")
    feed.command("delete", "--purge", "--yes")
    assert set(folder.glob("*/*")) == foreign
    other.write()
    other.create("--table-name", feed.name)
    other.verify()


def test_a_topic_that_is_created_again_reaches_the_table_only_after_a_new_start(laptop):
    feed = Feed(laptop)
    feed.write()
    feed.create()
    feed.wait()
    laptop.weir("topic", "delete", feed.topic, "--yes")
    laptop.weir("topic", "create", feed.topic, "--partitions", feed.partitions)
    feed.write(6)
    feed.shows('"stopped"')
    assert feed.total() == 2
    feed.command("alter", "--from", "beginning")
    feed.verify()


def test_a_table_is_not_continued_with_another_hash(laptop):
    feed = Feed(laptop)
    feed.write()
    feed.create()
    feed.wait()
    feed.command("delete", "--yes")
    assert "another --hash" in feed.create("--hash=id", check=False).stderr
