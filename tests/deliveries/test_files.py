"""Files as DuckDB reads them: formats, folders, places, and exactly once under failures."""

import csv
import json
import os
import shutil
import signal
import subprocess
import threading
from collections import Counter
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient
from harness import BINARY, PATIENCE_S, eventually, register
from rig import consume, described, duckdb, wait_for_obstacle

TIME_MS = 1_700_000_000_000
READERS = {
    "jsonl": "SELECT value.n FROM read_json(?, hive_partitioning = false)",
    "csv": "SELECT (value::JSON->'n')::INT FROM read_csv(?, hive_partitioning = false)",
    "parquet": "SELECT n FROM read_parquet(?, hive_partitioning = false)",
}


@pytest.fixture(scope="module")
def db(s3):
    with duckdb(s3) as connection:
        yield connection


class Files:
    """A delivery with the name of its topic."""

    def __init__(self, cluster, topic, *options, s3=None, interval="1s"):
        self.cluster, self.name, self.s3 = cluster, topic, s3
        self.command("create", "--files", "--interval", interval, "--wait", "0s", *options)
        self.place = self.describe()["place"].removeprefix("file://")

    def command(self, verb, *options):
        return self.cluster.weir("delivery", verb, self.name, *options)

    def describe(self):
        return described(self.cluster, self.name)

    def objects(self):
        if self.s3:
            return self.s3.names(self.place)
        return sorted(f"{folder}/{name}" for folder, _, names in os.walk(self.place) for name in names)

    def staged(self):
        return [name for name in self.objects() if "/_staged/" in name]

    def published(self):
        return [name for name in self.objects() if "/_staged/" not in name]

    def await_commit(self, offsets):
        eventually(lambda: sum(it["offset"] for it in self.describe()["partitions"]) >= offsets)

    def settled(self, offsets):
        """Waits until this many offsets are committed and nothing is staged. Returns the files."""
        self.await_commit(offsets)
        eventually(lambda: not self.staged())
        return self.published()

    def folders(self, offsets):
        return sorted(str(Path(name).relative_to(self.place).parent) for name in self.settled(offsets))

    def waits_for(self, words):
        wait_for_obstacle(self.cluster, self.name, words)


def numbered(numbers, partitions=1):
    return [{"value": json.dumps({"n": n, "odd": n % 2}), "partition": n % partitions, "timestamp": TIME_MS} for n in numbers]


def filled(cluster, records, partitions=1):
    topic = cluster.topic("files", partitions)
    cluster.produce(topic, records)
    return topic


def numbers(db, names, kind="jsonl"):
    return sorted(n for (n,) in db.execute(READERS[kind], [names]).fetchall())


@pytest.mark.parametrize("kind", READERS)
def test_each_format_and_compression_gives_one_file_for_all_partitions(laptop, db, kind):
    for compression, suffix in {"none": "", "gzip": ".gz", "zstd": ".zst"}.items():
        topic = filled(laptop, numbered(range(40), 8), 8)
        files = Files(laptop, topic, "--file-format", kind, "--compression", compression, interval="1h")
        (name,) = files.settled(40)
        assert f"/files/{topic}/2023/11/14/22/" in name and name.endswith(kind if kind == "parquet" else kind + suffix)
        assert numbers(db, [name], kind) == list(range(40))
        if kind == "parquet":
            codecs = db.execute("SELECT DISTINCT lower(compression) FROM parquet_metadata(?)", [name]).fetchall()
            assert codecs == [(compression.replace("none", "uncompressed"),)]


def test_csv_has_a_heading_and_no_formula(laptop):
    values = [{"a": "=1+1", "b": {"c": -2.5}}, {"a": 'x,"y"\nz', "b": {"c": [1]}}, {"a": " @A1"}]
    topic = filled(laptop, [*map(json.dumps, values), "no object", {"key": "+k", "value": None}])
    (name,) = Files(laptop, topic, "--file-format", "csv", "--fields", "a,b.c,_key,_offset", "--prefix", "/", interval="1h").settled(5)
    with open(name, encoding="utf-8-sig", newline="") as file:
        heading, *rows = csv.reader(file)
    assert heading == ["a", "b.c", "_key", "_offset"]
    assert rows == [["'=1+1", "-2.5", "", "0"], ['x,"y"\nz', "[1]", "", "1"], ["' @A1", "", "", "2"], ["", "", "'+k", "4"]]
    assert consume(laptop, f"{topic}.dead-letters", 1)[0].value() == b"no object"


def test_fields_and_folders_look_inside_the_wrapper_of_connect(laptop):
    topic = filled(laptop, [json.dumps({"schema": None, "payload": {"country": "DE", "n": 1}})])
    (name,) = Files(laptop, topic, "--file-format=csv", "--exact", "--fields=n,payload.n", "--prefix=c={value.country}").settled(1)
    assert "/c=DE/" in name and Path(name).read_text().split()[1] == "1,1"


def test_no_value_leads_out_of_its_folder(laptop, db):
    values = ["..", "../../a b", "_staged", "Köln", 7, "", None, "x" * 5000]
    topic = filled(laptop, [*(json.dumps({"c": value}) for value in values), "{}"])
    files = Files(laptop, topic, "--prefix", "{value.c}/c={value.c}", interval="1h")
    *short, long = [folder.split("/")[0] for folder in files.folders(9)]
    assert short == ["%2E%2E", "%2E.%2F..%2Fa%20b", "%5Fstaged", "7", "Köln", "unknown"] and len(long) == 64
    read = db.execute("SELECT c FROM read_json(?, hive_partitioning = true)", [f"{files.place}/**/*.jsonl"]).fetchall()
    assert len(read) == 9 and {("../../a b",), ("Köln",), (None,)} < set(read)


@pytest.mark.parametrize("kind", READERS)
def test_a_schema_is_decoded_and_a_masked_field_is_in_no_file_and_no_name(laptop, db, kind):
    topic, fields = (laptop.topic("files"), [{"name": "n", "type": "int"}, {"name": "card", "type": "string"}])
    tag = register(laptop, f"{topic}-value", {"type": "record", "name": "Order", "fields": fields})
    laptop.produce(topic, [tag + b"\x0a\x0ehunter2", tag + b"\x0a\x7e"])
    options = ["--file-format", kind, "--compression", "none", "--omit", "value.card", "--prefix", "{value.n}/{value.card}"]
    (name,) = Files(laptop, topic, *options).settled(2)
    assert "/5/unknown/" in name and b"hunter2" not in Path(name).read_bytes() and numbers(db, [name], kind) == [5]
    assert consume(laptop, f"{topic}.dead-letters", 1)


def test_exact_csv_has_the_texts_and_no_byte_order_mark(laptop):
    texts = ["+49 30 1234", "=x", "'=x", "-", 'a,"b"\nc']
    topic = filled(laptop, [json.dumps({"-t": text}) for text in texts])
    (name,) = Files(laptop, topic, "--file-format", "csv", "--fields=-t", "--exact", interval="1h").settled(5)
    with open(name, encoding="utf-8", newline="") as file:
        assert list(csv.reader(file)) == [[text] for text in ["-t", *texts]]


def test_exact_lines_are_produced_back_as_the_same_values(laptop):
    values = [b"null", None, b'"quoted"', b"quoted", b'{"base64":"YQ=="}', b'{ "a":\n1 }', b"\xff", b""]
    topic = filled(laptop, [{"key": "k", "value": value} for value in values])
    (name,) = Files(laptop, topic, "--exact", interval="1h").settled(len(values))
    copy = laptop.topic("copy", 1)
    laptop.weir("produce", copy, "--records", input=Path(name).read_text())
    assert [record.value() for record in consume(laptop, copy, len(values))] == values


def test_values_alone_are_masked_and_none_is_lost_in_silence(laptop):
    values = ['{"n": 1, "card": 7}\n', {"key": "k", "value": None}, '{\n"n": 2\n}']
    lines = Files(laptop, filled(laptop, values), "--file-format", "values", "--omit", "card", interval="1h")
    (name,) = lines.settled(3)
    assert name.endswith(".txt") and Path(name).read_text() == '{"n":1}\n{"n":2}\n'
    assert ("__dlq.errors.offset", b"1") in consume(laptop, f"{lines.name}.dead-letters", 1)[0].headers()
    raw = Files(laptop, filled(laptop, [*values, b"\xff"]), "--file-format", "raw", "--tombstones", "skip", interval="1h")
    (name,) = raw.settled(4)
    assert Path(name).read_bytes() == b'{"n": 1, "card": 7}\n{\n"n": 2\n}\xff'
    described(laptop, raw.name, lambda it: [it["counts"][count] for count in ("records", "filtered", "dead_letters")] == [3, 1, 0])


@pytest.mark.parametrize(("options", "day"), [([], "-1"), (["--dates", "iso"], "1969-12-31")])
def test_an_avro_date_is_a_date_on_request(laptop, options, day):
    topic, fields = laptop.topic("files", 1), [{"name": "day", "type": {"type": "int", "logicalType": "date"}}]
    laptop.produce(topic, [register(laptop, f"{topic}-value", {"type": "record", "name": "Visit", "fields": fields}) + b"\x01"])
    (name,) = Files(laptop, topic, "--file-format", "csv", "--fields", "day", "--prefix", "day={value.day}", *options).settled(1)
    assert f"/day={day}/" in name and Path(name).read_text().split()[1].strip('"') == day


def test_a_column_of_parquet_keeps_its_type_in_later_runs(laptop, db):
    files = Files(laptop, filled(laptop, ['{"n": 1}']), "--file-format", "parquet")
    files.settled(1)
    files.command("alter", "--compression", "none")
    laptop.produce(files.name, ['{"n": "one"}', '{"n": 2, "more": [{"a": true}]}'])
    read = db.execute("SELECT n, more, _rest FROM read_parquet(?, union_by_name = true) ORDER BY n", [files.settled(3)])
    assert read.fetchall() == [(1, None, None), (2, [{"a": True}], None), (None, None, '{"n":"one"}')]
    earlier = set(files.settled(3))
    files.command("alter", "--column", "n=string")
    laptop.produce(files.name, ['{"n": "three"}'])
    assert db.execute("SELECT n FROM read_parquet(?)", [list(set(files.settled(4)) - earlier)]).fetchall() == [("three",)]


def test_the_size_ends_a_file_before_the_interval(laptop, db):
    names = Files(laptop, filled(laptop, numbered(range(100))), "--file-size", "2KiB", interval="1h").settled(100)
    _, *sizes = sorted(Path(name).stat().st_size for name in names)
    assert len(sizes) > 3 and all(2048 <= size < 2300 for size in sizes) and numbers(db, names) == list(range(100))


def test_at_most_500_files_are_open(laptop):
    names = Files(laptop, filled(laptop, numbered(range(510))), "--prefix", "{value.n}", interval="1h").settled(510)
    assert sorted(Counter(Path(name).name.rpartition("-")[0] for name in names).values()) == [10, 500]


def test_places_have_rules_and_the_buckets_tools_ignore_files(new_cluster, s3, db, tmp_path):
    allowed, outside, own = (tmp_path / "allowed", tmp_path / "allowed-not", s3.settings())
    allowed.mkdir()
    outside.mkdir()
    (allowed / "link").symlink_to(outside)
    cluster = new_cluster(settings=own | {"delivery.directories": allowed})
    topic = filled(cluster, numbered(range(3)))
    refusals = [
        ("delivery.directories", "--to", outside),
        ("delivery.directories", "--to", allowed / "link/a"),
        (".. in its path", "--to", allowed / "../allowed-not"),
        ("own objects", "--to", f"s3://{s3.bucket}"),
        ("own objects", "--to", f"{own['bucket.url']}/keys", *s3.options()),
        ("--access-key-id", "--to", s3.place(), "--endpoint", s3.url),
        ("credentials", "--to", s3.place(), "--access-key-id", "wrong", *s3.options()[-2:]),
        ("--prefix", "--prefix", "a/../b"),
        ("--prefix", "--prefix", "_staged"),
        ("--prefix", "--prefix", "{key}" * 4),
    ]
    for words, *options in refusals:
        done = cluster.weir("delivery", "create", topic, "--files", *options, check=False)
        assert done.returncode and words in done.stderr, done
    assert not list(outside.iterdir())

    for options, store in [([], s3), (["--to", s3.place()], s3), (["--to", allowed / "a"], None)]:
        files = Files(cluster, topic, *options, s3=store)
        files.settled(3)
        files.command("delete", "--yes")
        assert numbers(db, files.objects()) == [0, 1, 2]
    assert "files" not in cluster.weir("bucket", "check", *(f"-o{key}={value}" for key, value in own.items()))


def test_a_bucket_whose_directory_has_gone_is_not_made_again(new_cluster, db, tmp_path):
    bucket = tmp_path / "bucket"
    cluster = new_cluster(settings={"bucket.url": bucket})
    files = Files(cluster, cluster.topic("files"))
    files.command("pause")
    # The first backup would make the mark again.
    eventually(lambda: list(bucket.glob("*/backups/heads/*")))
    mark = (bucket / ".incoming").rename(tmp_path / "mark")
    cluster.produce(files.name, numbered([1]))
    files.command("resume")
    files.waits_for("it has gone")
    mark.rename(bucket / ".incoming")
    assert numbers(db, files.settled(1)) == [1]


def die_at(step, files, records):
    """Lets the only node end at a step of the commit of `records`."""
    node = files.cluster.nodes[1]
    files.command("pause")
    files.cluster.produce(files.name, records)
    node.stop()
    node.variables["WEIR_KILL_AT"] = step
    node.start()
    variables = os.environ | {"WEIR_BOOTSTRAP": node.address, "WEIR_CONTEXTS_FILE": str(node.folder / "contexts.toml")}
    # The command may lose its node, and would then look for it.
    with subprocess.Popen([BINARY, "delivery", "resume", files.name], env=variables) as resume:
        try:
            assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
        finally:
            resume.kill()
    node.variables.clear()


@pytest.mark.debug_build
@pytest.mark.parametrize("store", ["folder", "s3"])
def test_a_kill_at_any_step_loses_and_repeats_nothing(new_cluster, s3, db, store):
    cluster = new_cluster(settings=s3.settings() if store == "s3" else {})
    files = Files(cluster, cluster.topic("files", 3), "--prefix", "{value.odd}", s3=s3 if store == "s3" else None)
    for turn, step in enumerate(["staged", "committed", "published", "settled"], 1):
        die_at(f"files-{step}", files, numbered(range(10 * turn - 10, 10 * turn), 3))
        assert files.staged()
        cluster.nodes[1].start()
        assert numbers(db, files.settled(10 * turn)) == list(range(10 * turn))


def behind(proxy, cluster, s3, topic, **options):
    return Files(cluster, topic, "--prefix", "{value.odd}", "--to", s3.place(), *s3.options(proxy.url), s3=s3, **options)


def half_published(cluster, s3, proxy):
    """Returns a paused delivery that has committed the numbers to 10, but could not publish the odd ones."""
    proxy.answer = lambda call: (503, b"") if "/1/" in call.path else call.forward(s3.url)
    files = behind(proxy, cluster, s3, filled(cluster, numbered(range(10))), interval="1h")
    files.waits_for("503")
    files.command("pause")
    proxy.answer = lambda call: call.forward(s3.url)
    return files


def test_a_commit_outlives_its_records_and_its_options(laptop, s3, db, endpoint):
    files = half_published(laptop, s3, endpoint)
    admin = AdminClient(laptop.config())
    (deletion,) = admin.delete_records([TopicPartition(files.name, 0, 10)]).values()
    assert deletion.result(PATIENCE_S).low_watermark == 10
    files.command("alter", "--file-format", "parquet", "--prefix", "new")
    laptop.produce(files.name, numbered([10]))
    files.command("resume")
    *old, new = files.settled(11)
    assert numbers(db, old) + numbers(db, [new], "parquet") == list(range(11))


def test_a_delivery_that_is_created_again_writes_no_record_twice(laptop, db):
    topic = filled(laptop, numbered(range(10)))
    Files(laptop, topic).settled(10)
    laptop.weir("delivery", "delete", topic, "--yes")
    laptop.produce(topic, numbered(range(10, 20)))
    files = Files(laptop, topic)
    assert sorted(n for (n,) in db.execute(READERS["jsonl"], [files.settled(20)]).fetchall()) == list(range(20))

    # The records before a later start are not taken for written.
    late = filled(laptop, numbered(range(10)))
    Files(laptop, late, "--from", "end")
    laptop.produce(late, numbered([10]))
    described(laptop, late, lambda it: it["counts"]["records"] == 1)
    laptop.weir("delivery", "delete", late, "--yes")
    assert "began later" in laptop.weir("delivery", "create", late, "--files", "--from", "beginning", check=False).stderr

    # Without its files, it begins anew.
    files.command("delete", "--yes")
    shutil.rmtree(files.place)
    assert len(db.execute(READERS["jsonl"], [Files(laptop, topic).settled(20)]).fetchall()) == 20


def test_delete_finishes_the_last_commit(laptop, s3, db, endpoint):
    files = half_published(laptop, s3, endpoint)
    files.command("delete", "--yes")
    assert not files.staged() and numbers(db, files.objects()) == list(range(10))


def test_the_loss_of_a_staged_commit_stops_the_delivery_until_it_is_resumed(laptop, s3, db, endpoint):
    files = half_published(laptop, s3, endpoint)
    (staged,) = files.staged()
    with s3.files.open_output_stream(staged.removeprefix("s3://")) as file:
        file.write(b"rot")
    laptop.produce(files.name, numbered([11]))
    files.command("resume")
    files.waits_for("up to 10 records")
    files.command("resume")
    assert [n for n in numbers(db, files.settled(11)) if n % 2] == [11]


def test_a_bucket_that_is_away_or_loses_answers_is_waited_for(laptop, s3, db, endpoint):
    endpoint.answer = lambda call: call.forward(s3.url)
    files = behind(endpoint, laptop, s3, laptop.topic("files"))
    endpoint.stop()
    laptop.produce(files.name, numbered(range(10)))
    files.waits_for("cannot be reached")

    def lose_answers(method, part):
        lost = []

        def answer(call):
            reply = call.forward(s3.url)
            return lost.append(call) if call.method == method and part in call.path else reply

        endpoint.answer = answer
        return lost

    # Each count exceeds the retries of one run, in which a request has eight attempts.
    bundles = lose_answers("PUT", "/_staged/")
    endpoint.start()
    eventually(lambda: len(bundles) > 8)
    uploads = lose_answers("PUT", ".jsonl")
    eventually(lambda: len(uploads) > 16)
    deletions = lose_answers("POST", "delete")
    eventually(lambda: deletions)
    endpoint.answer = lambda call: call.forward(s3.url)
    laptop.produce(files.name, numbered(range(10, 20)))
    assert numbers(db, files.settled(20)) == list(range(20)) and files.describe()["counts"]["dead_letters"] == 0


def test_a_frozen_node_that_wakes_after_its_successor_repeats_nothing(new_cluster, s3, db, endpoint):
    """Node 3 freezes while it waits for a slow store: in one delivery before the commit, and in the other after it."""
    endpoint.answer = lambda call: call.forward(s3.url)
    settings = s3.settings() | {"bucket.request.timeout.ms": 300_000, "broker.session.timeout.ms": 6_000}
    cluster = new_cluster(nodes=3, settings=settings, by_node={3: {"bucket.endpoint": endpoint.url}})
    before, after = both = [Files(cluster, cluster.topic("files", 3), s3=s3) for _ in range(2)]
    slow, held, release, sent = ({f"/{before.name}/_staged/", f"/{after.name}/2023/"}, set(), threading.Event(), [])

    def answer(call):
        reply = call.forward(s3.url)
        if met := {path for path in slow if call.method == "PUT" and path in call.path}:
            held.update(met)
            release.wait()
        return reply

    def produce_until_node_3_writes():
        sent.extend(range(len(sent), len(sent) + 3))
        for files in both:
            cluster.produce(files.name, numbered(sent[-3:], 3), {"enable.idempotence": True})
        return held == slow

    endpoint.answer = answer
    eventually(produce_until_node_3_writes)
    cluster.nodes[3].process.send_signal(signal.SIGSTOP)
    for files in both:
        left = set(files.staged())
        eventually(lambda files=files, left=left: left.isdisjoint(files.staged()) and files.published())
        eventually(lambda files=files: numbers(db, files.published()) == sent)
    held.clear()
    release.set()
    cluster.nodes[3].process.send_signal(signal.SIGCONT)
    eventually(produce_until_node_3_writes)
    for files in both:
        files.await_commit(len(sent))
        assert files.describe()["counts"]["skipped"] == 0
        eventually(lambda files=files: set(numbers(db, files.published())) == set(sent))
        eventually(lambda files=files: files.command("pause"))
        assert numbers(db, files.published()) == sent
