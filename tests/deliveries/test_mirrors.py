"""Tables with the current row of each key, read by DuckDB, PyIceberg and `weir sql`."""

import io
import json
import random
import signal
from functools import partial

import fastavro
import pytest
import rig
import test_table_faults
from feeds import Feed, local
from harness import PATIENCE_S, eventually, register
from test_table_faults import Gate, SharedFeed, doom, is_upload

trio = test_table_faults.trio
PLACEHOLDER = "__debezium_unavailable_value"


def wrapped(payload, **fields):
    """A key or value as Kafka Connect's JsonConverter writes it."""
    declared = [{"field": name, "optional": True, **(kind if isinstance(kind, dict) else {"type": kind})} for name, kind in fields.items()]
    return json.dumps({"schema": {"type": "struct", "fields": declared}, "payload": payload})


class Database:
    """Writes Debezium's events to a feed's topic, and knows the rows that they leave."""

    def __init__(self, feed):
        self.feed, self.rows, self.unsent, self.clock, self.key_type = feed, {}, [], 0, "int32"

    def event(self, op, number=None, text=None, partition=0):
        self.clock += 1
        row = {"type": "struct", "fields": [{"field": "id", "type": "int64"}, {"field": "v", "type": "string"}]}
        source = {"type": "struct", "fields": [{"field": "lsn", "type": "int64"}]}
        after = None if text is None else {"id": number, "v": text}
        event = {"before": None, "after": after, "source": {"lsn": self.clock}, "op": op, "ts_us": self.clock // 4}
        value = wrapped(event, before=row, after=row, source=source, op="string", ts_us="int64")
        key = None if number is None else wrapped({"id": number}, id=self.key_type)
        self.unsent.append({"key": key, "value": value, "partition": partition})
        if op == "t":
            self.rows.clear()
        elif op == "d":
            self.rows.pop(number, None)
        elif number is not None:
            self.rows[number] = self.rows.get(number) if text == PLACEHOLDER else text

    def churn(self, count, keys):
        """Keys move between the partitions all the time."""
        chance = random.Random(self.clock)
        for _ in range(count):
            number, partition = chance.randrange(keys), chance.randrange(self.feed.partitions)
            self.event(*(("d", number, None) if chance.random() < 0.2 else ("u", number, f"v{self.clock}")), partition)

    def edit(self, count, keys):
        """Keys stay in their partitions, and most updates leave the text out, as PostgreSQL does with a large one."""
        chance = random.Random(self.clock)
        for _ in range(count):
            number, luck = chance.randrange(keys), chance.random()
            text = PLACEHOLDER if number in self.rows and luck < 0.7 else f"{self.clock} " * 500
            self.event(*(("d", number, None) if luck > 0.9 else ("u", number, text)), number % self.feed.partitions)

    def send(self):
        self.feed.cluster.produce(self.feed.topic, self.unsent, {"enable.idempotence": len(self.feed.cluster.nodes) > 1})
        self.feed.count += len(self.unsent)
        self.unsent = []

    def verify(self):
        self.send()
        return verify(self.feed, self.rows)


def delivered(table):
    return sum(it[1] for it in json.loads(table.properties["weir.ledger"])["positions"] if it[0] >= 0)


def verify(feed, rows):
    """Waits for all records, and lets each reader check the rows."""
    eventually(lambda: delivered(feed.table()) == feed.count)
    table, expected = feed.table(), sorted(rows.items())
    assert sorted((row["id"], row["v"]) for row in table.scan().to_arrow().to_pylist()) == expected
    assert rig.scan(table, "SELECT id, v FROM t ORDER BY id", feed.s3) == expected
    assert rig.scan(table, "SELECT count(*) FROM t", feed.s3) == [(len(rows),)]
    if not feed.s3:
        assert sql(feed, f"SELECT id, v FROM {feed.name}_latest ORDER BY id") == expected
    return table


def sql(feed, query):
    return [tuple(row.values()) for row in map(json.loads, feed.cluster.weir("sql", "-o", "jsonl", query).splitlines())]


def test_a_catch_up_over_uneven_partitions_ends_with_the_rows_of_the_database(new_cluster):
    feed = Feed(new_cluster(settings={"delivery.memory.bytes": 16 << 20}), partitions=3)
    database = Database(feed)
    for number in range(12_000):
        database.event("r", number, "x" * 300)
    database.event("t", partition=2)
    for number in range(6000, 18_000):
        database.event("r", number, "y" * 300)
    database.key_type = "int64"
    database.churn(3000, 18_000)
    database.event("m", partition=1)
    database.send()
    feed.create("--upsert")
    table = database.verify()
    assert any(json.loads(it.summary["weir.ledger"])["mirror"]["tombstones"] for it in table.snapshots())
    assert not table.spec().fields and table.schema().column_names[:2] == ["id", "v"]

    database.churn(50, 18_000)
    assert int(database.verify().current_snapshot().summary["total-delete-files"]) > 0
    rig.until(feed.cluster, feed.topic, lag=0)
    feed.command("alter", "--keep-snapshots", "1s")
    eventually(lambda: (feed.total("delete-files"), feed.total()) == (0, len(database.rows)))
    eventually(lambda: set(feed.folder().glob("data/*")) == {local(it.file.file_path) for it in feed.table().scan().plan_files()})
    eventually(lambda: not list(feed.folder().glob("metadata/*.tombstones")))
    database.verify()


def test_a_record_that_becomes_no_row_leaves_no_outdated_row(laptop):
    feed = Feed(laptop, partitions=1)
    database = Database(feed)
    for number in range(5):
        database.event("c", number, "old")
    feed.create("--upsert", "--hash", "key.id", "--filter", '{"value": {"after": {"v": [{"anything-but": ["hidden"]}]}}}')
    database.verify()
    database.event("u", 0, "hidden")
    database.event("u", 1, "hidden")
    database.event("u", 1, PLACEHOLDER)
    database.event("c", None, "keyless")
    database.event("d", 2)
    database.send()
    verify(feed, {3: "old", 4: "old"})
    causes = b" ".join(dict(it.headers())["__dlq.errors.message"] for it in rig.consume(laptop, f"{feed.topic}.dead-letters", 2))
    assert b"REPLICA IDENTITY FULL" in causes and b"no key" in causes
    rig.described(laptop, feed.topic, lambda it: (it["counts"]["records"], it["counts"]["dead_letters"]) == (5, 2))
    assert [len(json.loads(key)["id"]) for (key,) in feed.query("SELECT _key FROM t")] == [64, 64]


def test_no_unchanged_value_is_copied_once_compaction_may_remove_updates(laptop):
    feed = Feed(laptop, partitions=1)
    database = Database(feed)
    feed.create("--upsert")
    database.event("c", 1, "old")
    database.event("c", 2, "old")
    database.verify()
    laptop.weir("topic", "alter", feed.topic, "--set", "cleanup.policy=compact")
    database.event("u", 1, PLACEHOLDER)
    database.send()
    verify(feed, {2: "old"})
    assert b"REPLICA IDENTITY FULL" in dict(rig.consume(laptop, f"{feed.topic}.dead-letters", 1)[0].headers())["__dlq.errors.message"]


def test_a_redrive_restores_a_row_unless_its_key_has_changed_since(laptop):
    feed = Feed(laptop, partitions=1)
    database = Database(feed)
    for number in range(4):
        database.event("u", number, PLACEHOLDER)
    database.send()
    feed.create("--upsert")
    rig.consume(laptop, f"{feed.topic}.dead-letters", 4)
    database.event("u", 1, "new")
    database.key_type = "int64"
    database.event("u", 2, "wide")
    database.event("d", 3)
    database.send()
    verify(feed, {1: "new", 2: "wide"})
    feed.command("alter", "--omit", "after.v")
    feed.command("redrive")
    verify(feed, {0: None, 1: "new", 2: "wide"})


def test_avro_keys_stay_the_same_when_they_are_widened(laptop):
    def record(name, **fields):
        return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}

    def encoded(part, schema, value):
        fastavro.schemaless_writer(body := io.BytesIO(), schema, value)
        return register(laptop, f"{feed.topic}-{part}", schema) + body.getvalue()

    def event(kind, op, number, text=None):
        envelope = record("Envelope", before=["null", record("Value", id=kind, v="string")], after=["null", "Value"], op="string")
        value = {"before": None, "after": text and {"id": number, "v": text}, "op": op}
        return {"key": encoded("key", record("Key", id=kind), {"id": number}), "value": encoded("value", envelope, value)}

    feed = Feed(laptop, partitions=1)
    events = [event("int", "r", number, "a") for number in range(3)] + [event("long", "u", 0, "b"), event("long", "d", 1)]
    laptop.produce(feed.topic, events)
    feed.count = len(events)
    feed.create("--upsert")
    verify(feed, {0: "b", 2: "a"})


def test_the_truncate_of_one_of_several_source_tables_removes_no_other_rows(laptop):
    def event(op, table, number=None):
        value = {"op": op, "after": number and {"id": number}, "source": {"connector": "postgresql", "table": table}}
        return {"key": number and str(number), "value": json.dumps(value)}

    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, [event("c", "a", 1), event("c", "b", 2), event("t", "a"), event("c", "a", 3)])
    laptop.weir("delivery", "create", f"{feed.topic}-mirror", "--topic", feed.topic, "--table", "--upsert", "--wait", "0s")
    feed.count = 4
    feed.create()
    feed.wait()
    assert sql(feed, f"SELECT after.id FROM {feed.name}_latest ORDER BY 1") == [(2,), (3,)]
    rig.shows(laptop, f"{feed.topic}-mirror", '"stopped"', "truncate at offset 2 of partition 0")


def test_a_bad_value_removes_its_row_and_a_key_that_cannot_be_read_stops_the_mirror(laptop):
    feed = Feed(laptop, partitions=1)
    tag = register(laptop, f"{feed.topic}-key", {"type": "record", "name": "Key", "fields": [{"name": "id", "type": "int"}]})
    values = [(0, '{"id": 0, "v": "a"}'), (1, '{"id": 1, "v": "a"}'), (0, "broken")]
    laptop.produce(feed.topic, [{"key": tag + bytes([2 * number]), "value": value} for number, value in values])
    feed.count = len(values)
    feed.create("--upsert", "--value-format", "json")
    verify(feed, {1: "a"})
    laptop.produce(feed.topic, [{"key": b"\2", "value": "{}", "headers": {"__key_schema_id": b"\0\0\1\0\0"}}])
    feed.shows('"stopped"', "the key at offset 3")


def test_a_table_either_appends_or_mirrors(laptop):
    for options, others, words in [([], ["--upsert"], "cannot become a mirror"), (["--upsert"], [], "needs --upsert")]:
        feed = Feed(laptop, partitions=1)
        feed.create(*options)
        eventually(feed.table)
        assert "cannot be altered" in feed.command("alter", *(others or ["--unset", "upsert"]), check=False).stderr
        feed.command("delete", "--yes")
        assert words in feed.create(*others, check=False).stderr


def test_the_latest_view_of_an_appending_table_applies_deletes_and_truncates(laptop):
    feed, unwrapped = Feed(laptop, partitions=3), Feed(laptop, partitions=1)
    database = Database(feed)
    for number in range(9):
        database.event("r", number, "a", number % 3)
    database.event("t", partition=1)
    for number in range(3, 12):
        database.event("c", number, "b", number % 3)
    database.key_type = "int64"
    database.event("u", 3, "c")
    database.event("d", 4, partition=1)
    database.send()
    values = [("a", '{"v": "a"}'), ("b", '{"v": "b"}'), ("c", '{"v": "c"}'), ("a", "null"), ("b", '{"__deleted": "true"}')]
    laptop.produce(unwrapped.topic, [{"key": key, "value": value} for key, value in values])
    unwrapped.count = len(values)
    for each in (feed, unwrapped):
        each.create()
        each.wait()
    after = "after" if "after" in feed.table().schema().column_names else "payload.after"
    assert sql(feed, f"SELECT {after}.id, {after}.v FROM {feed.name}_latest ORDER BY 1") == sorted(database.rows.items())
    assert sql(unwrapped, f"SELECT _key FROM {unwrapped.name}_latest") == [("c",)]


@pytest.mark.parametrize("options", [(), ("--upsert",), ("--upsert", "--hash", "key.id")], ids=["view", "mirror", "hashed"])
def test_a_key_with_a_new_scale_is_the_same_key_and_a_notice_is_no_row(laptop, options):
    def decimal(digits, scale):
        return wrapped({"id": digits}, id={"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": scale}})

    # Each pair is one key: 1, -1.5, 2.5 and 7.
    pairs = [
        (decimal("ZA==", "2"), decimal("JxA=", "4")),
        (decimal("8Q==", "1"), decimal("/2o=", "2")),
        ('{"id":2.5}', '{"id":2.500}'),
        (wrapped({"id": 7}, id="int32"), decimal("Arw=", "2")),
    ]
    others = [decimal("ZA==", "4"), '{"id":"2.50"}', '{"id":"2.5x"}', '{"id":250}']
    rows = [(key, "old") for key, _ in pairs] + [(key, "new") for key in [*(key for _, key in pairs), *others]]
    records = [(key, {"after": {"v": text}, "source": {"connector": "c"}, "op": "u", "ts_ms": 1}) for key, text in rows]
    records += [
        ('{"serverName":"shop"}', {"ts_ms": 2}),
        ('{"id":"5:7"}', {"status": "END", "id": "5:7", "event_count": 1, "data_collections": [], "ts_ms": 2}),
        ('{"databaseName":"d"}', {"source": {"connector": "c"}, "databaseName": "d", "ddl": "DROP TABLE a", "ts_ms": 2}),
    ]
    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, [{"key": key, "value": json.dumps(value)} for key, value in records])
    feed.create(*options)
    rig.described(laptop, feed.topic, lambda it: it["counts"]["records"] == len(records))
    assert sql(feed, f"SELECT {'v' if options else 'after.v'} FROM {feed.name}_latest") == [("new",)] * 8


@pytest.mark.parametrize(
    ("key", "old", "new"),
    [
        ('{"serverName":"web1"}', {"ts_ms": 1, "load": 2}, {"ts_ms": 2, "load": 3}),
        ('{"id":"a"}', {"id": "a", "status": "OPEN", "event_count": 1}, {"id": "a", "status": "END", "event_count": 2}),
        ('{"id":"a"}', {"status": "OPEN", "event_count": 1, "user": "ann"}, {"status": "END", "event_count": 2, "user": "ann"}),
    ],
    ids=["heartbeat", "marker", "marker-with-more"],
)
def test_the_latest_view_keeps_a_row_that_only_resembles_a_notice(laptop, key, old, new):
    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, [{"key": key, "value": json.dumps(value)} for value in (old, new)])
    feed.create()
    rig.described(laptop, feed.topic, lambda it: it["counts"]["records"] == 2)
    assert sql(feed, f"SELECT _offset FROM {feed.name}_latest") == [(1,)]


@pytest.mark.debug_build
def test_a_node_is_killed_at_each_step_of_a_commit_and_of_a_rewrite(new_cluster):
    feed = Feed(new_cluster(), partitions=2)
    database, node = Database(feed), feed.cluster.nodes[1]
    database.edit(300, 100)
    feed.create("--upsert")
    database.verify()
    for step in ["files-written", "deletes-written", "list-written", "pointer-swapped", "merge-written", "merged"]:
        feed.command("pause")
        database.edit(100, 100)
        database.send()
        node.stop()
        doom(node, step)
        eventually(node.is_ready)
        feed.command("resume", check=False)
        assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
        node.start()
        database.verify()


def test_a_frozen_owner_wakes_after_its_successor_has_changed_the_same_rows(trio, s3, new_endpoint):
    feed, store = Feed(trio, partitions=3, s3=s3), new_endpoint(lambda call: call.forward(s3.url))
    database = Database(feed)
    database.edit(600, 300)
    feed.create("--upsert", "--to", s3.place(), *s3.options(store.url))
    database.verify()
    for catches in [is_upload, lambda call: call.method == "PUT" and call.path.endswith(".avro")]:
        (owner,) = eventually(lambda: rig.nodes_of(trio, feed.topic) - {None})
        store.answer = gate = Gate(lambda call: call.forward(s3.url), catches)
        database.edit(200, 300)
        database.send()
        eventually(lambda gate=gate: gate.caught)
        trio.nodes[owner].process.send_signal(signal.SIGSTOP)
        try:
            gate.opened.set()
            table = partial(rig.table, trio, feed.name, s3, owner % 3 + 1)
            eventually(lambda table=table: delivered(table()) == feed.count)
            database.edit(200, 300)
            database.send()
            eventually(lambda table=table: delivered(table()) == feed.count)
        finally:
            trio.nodes[owner].process.send_signal(signal.SIGCONT)
        database.edit(200, 300)
        database.verify()
    assert rig.until(trio, feed.topic, lag=0)["counts"]["dead_letters"] == 0
    database.verify()


def test_another_engine_rewrites_a_file_during_a_commit_and_rolls_the_table_back(laptop, s3, new_endpoint):
    feed = SharedFeed(laptop, s3, new_endpoint)
    database = Database(feed)
    for number in range(100):
        database.event("r", number, "a")
    feed.create("--upsert", *feed.options)
    first = database.verify().current_snapshot()

    # A commit of deletes alone uploads its delete file first.
    feed.store.answer = gate = Gate(feed.store.answer, is_upload)
    database.event("d", 1)
    database.send()
    eventually(lambda: gate.caught)
    feed.change(lambda table: table.delete("id = 2"))
    gate.opened.set()
    database.event("u", 3, "b")
    database.send()
    verify(feed, {number: text for number, text in database.rows.items() if number != 2})

    feed.change(lambda table: table.manage_snapshots().rollback_to_snapshot(first.snapshot_id).commit())
    eventually(lambda: feed.table().current_snapshot().snapshot_id != first.snapshot_id)
    database.verify()
    feed.command("delete", "--purge", "--yes")
