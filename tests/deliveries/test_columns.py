"""Every type of column, as PyIceberg and DuckDB read it."""

import io
import json
import math
from datetime import UTC, date, datetime, time
from decimal import Decimal
from random import Random
from uuid import UUID

import fastavro
import feeds
import polars
import pytest
import rig
from harness import eventually, register

MOMENT = datetime(1969, 7, 20, 20, 17, 40, 123000, UTC)


class Feed:
    """A topic with its table."""

    def __init__(self, cluster):
        self.cluster, self.topic = cluster, cluster.topic("columns")
        self.name = self.topic.replace("-", "_")

    def start(self, *options):
        self.cluster.weir("delivery", "create", self.topic, "--table", "--interval", "1s", "--wait", "0s", *options)

    def produce(self, *records):
        self.cluster.produce(self.topic, records)

    def register(self, schema, kind="AVRO"):
        return register(self.cluster, f"{self.topic}-value", schema, kind)

    def avro(self, types, value):
        fields = [{"name": name, "type": kind} for name, kind in types.items()]
        schema, payload = ({"type": "record", "name": "R", "fields": fields}, io.BytesIO())
        fastavro.schemaless_writer(payload, schema, value)
        return self.register(schema) + payload.getvalue()

    def query(self, sql):
        return rig.query(self.cluster, self.name, sql)

    def types(self):
        return {name: kind for name, kind, *_ in self.query("DESCRIBE t") if not name.startswith("_")}

    def check(self, **columns):
        """Waits for the rows, and compares these columns as both readers see them."""
        rows = rig.rows(self.cluster, self.name, len(next(iter(columns.values()))))
        assert {name: [with_dicts(row[name]) for row in rows] for name in columns} == columns
        names = ", ".join(f'"{name}"' for name in columns)
        assert self.query(f"SELECT {names} FROM t ORDER BY _offset") == list(zip(*columns.values(), strict=True))

    def letters(self, count):
        return [record.value() for record in rig.consume(self.cluster, f"{self.topic}.dead-letters", count)]


def with_dicts(value):
    """Arrow gives a map as a list of pairs."""
    return dict(value) if isinstance(value, list) and value and isinstance(value[0], tuple) else value


def logical(kind, name, **more):
    return {"type": kind, "logicalType": name, **more}


def decimal(precision):
    return logical("bytes", "decimal", precision=precision, scale=2)


@pytest.fixture
def feed(laptop):
    return Feed(laptop)


def test_every_type_of_avro(feed):
    line = {"type": "record", "name": "Line", "fields": [{"name": "tags", "type": {"type": "array", "items": "string"}}]}
    link = {"type": "record", "name": "Link", "fields": [{"name": "rest", "type": ["null", "Link"]}]}
    # The type in Avro and in DuckDB, the value, and the value in the table if it differs.
    cases = {
        "truth": ("boolean", "BOOLEAN", True),
        "small": ("int", "INTEGER", -(2**31)),
        "large": ("long", "BIGINT", 2**63 - 1),
        "coarse": ("float", "FLOAT", 0.5),
        "fine": ("double", "DOUBLE", 0.1),
        "text": ("string", "VARCHAR", "größe 😀"),
        "raw": ("bytes", "BLOB", b"\0\xff"),
        "sized": ({"type": "fixed", "name": "Two", "size": 2}, "BLOB", b"\xff\xff"),
        "symbol": ({"type": "enum", "name": "E", "symbols": ["A", "B"]}, "VARCHAR", "B"),
        "uid": (logical("string", "uuid"), "VARCHAR", UUID(int=1), str(UUID(int=1))),
        "day": (logical("int", "date"), "DATE", date(1969, 12, 31)),
        "clock": (logical("int", "time-millis"), "VARCHAR", time(23, 59, 59, 999000), "23:59:59.999000"),
        "moment": (logical("long", "timestamp-millis"), "TIMESTAMP WITH TIME ZONE", MOMENT),
        "local": (logical("long", "local-timestamp-micros"), "TIMESTAMP", 1, datetime.fromisoformat("1970-01-01 00:00:00.000001")),
        **{f"d{digits}": (decimal(digits), f"DECIMAL({digits},2)", Decimal(f"-{'9' * digits}e-2")) for digits in (9, 18, 19, 38)},
        "either": (["null", "int", "string"], 'STRUCT("int" INTEGER, string VARCHAR)', "a", {"int": None, "string": "a"}),
        "lines": ({"type": "array", "items": ["null", line]}, "STRUCT(tags VARCHAR[])[]", [{"tags": ["a", "b"]}, None, {"tags": []}]),
        "counts": ({"type": "map", "values": ["null", "int"]}, "MAP(VARCHAR, INTEGER)", {"a": 1, "b": None}),
        "chain": (link, "STRUCT(rest VARCHAR)", {"rest": {"rest": None}}, {"rest": '{"rest":null}'}),
    }
    types, columns, value = ({name: case[part] for name, case in cases.items()} for part in range(3))
    record = feed.avro(types, value)
    feed.produce(record, record[:-1], record)
    feed.start()
    feed.check(**{name: [case[-1]] * 2 for name, case in cases.items()})
    feed.produce({"key": "gone"})
    feed.check(_tombstone=[False, False, True])
    # PyIceberg turns a null list of structs into an empty one.
    assert feed.query("SELECT COLUMNS('^[a-z]') FROM t WHERE _tombstone") == [(None,) * len(cases)]
    assert feed.types() == columns
    assert feed.letters(1) == [record[:-1]]


def test_protobuf_has_unsigned_numbers_defaults_and_well_known_types(feed):
    schema = """syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
        message M { uint64 big = 1; repeated sint32 steps = 2; oneof pay { string card = 3; bool cash = 4; }
          google.protobuf.Timestamp sent = 5; google.protobuf.Duration took = 6; map<int32, string> names = 7; }"""
    start = feed.register(schema, "PROTOBUF") + b"\0"
    full = bytes.fromhex("08ffffffffffffffffff01 12020102 2001 2a020801 320408021001 3a050801120161")
    feed.produce(start + full, start + bytes.fromhex("3a00"))
    feed.start()
    feed.check(
        big=[2**64 - 1, 0],
        steps=[[-1, 1], []],
        card=[None, None],
        cash=[True, None],
        sent=[datetime.fromtimestamp(1, UTC), None],
        took=[Decimal("2.000000001"), None],
        names=[{1: "a"}, {0: ""}],
    )


def test_a_json_schema_gives_columns_before_any_record_and_its_open_content_later(feed):
    properties = {"count": {"type": "integer"}, "sent": {"type": "string", "format": "date-time"}, "notes": {"type": "object"}}
    start = feed.register({"type": "object", "properties": properties}, "JSON")
    feed.start()
    assert eventually(feed.types) == {"count": "BIGINT", "sent": "TIMESTAMP WITH TIME ZONE", "notes": "VARCHAR"}
    feed.produce(start + json.dumps({"count": 1, "sent": MOMENT.isoformat(), "notes": {"a": 1}, "more": True}).encode())
    feed.check(count=[1], sent=[MOMENT], notes=['{"a": 1}'], more=[True])


def test_old_files_and_old_records_fit_wider_columns(feed):
    old = feed.avro({"n": "int", "r": "float", "d": decimal(5), "gone": "string"}, {"d": Decimal(-1), "n": -1, "r": 0.5, "gone": "a"})
    feed.produce(old)
    feed.start()
    feed.check(n=[-1])
    feed.produce(feed.avro({"n": "long", "r": "double", "d": decimal(30)}, {"d": Decimal(10**20), "n": 2**40, "r": 0.1}), old)
    feed.check(n=[-1, 2**40, -1], r=[0.5, 0.1, 0.5], d=[-1, 10**20, -1], gone=["a", None, "a"])
    assert feed.query("SELECT count(*) FROM t WHERE n < 0 AND r > 0.2 AND d < 0") == [(2,)]


def test_plain_json_grows_its_columns_and_loses_no_digit(feed):
    feed.produce('{"id": 1, "total": 10, "tags": [], "meta": {}, "lines": [{"sku": "a"}]}')
    feed.start()
    feed.check(total=[10])
    feed.produce(b"oops", '{"id": 9007199254740993, "total": 10.5, "tags": ["x"], "lines": [{}, null, {"gift": true}]}')
    lines = [[{"sku": "a", "gift": None}], [{"sku": None, "gift": None}, None, {"sku": None, "gift": True}]]
    feed.check(id=[1, 2**53 + 1], tags=[None, ["x"]], lines=lines)
    assert feed.query("SELECT sum(total) FROM t") == [(20.5,)]
    assert list(feed.types()) == ["id", "total", "lines", "tags"]
    assert feed.letters(1) == [b"oops"]


def test_irregular_json_loses_no_value(feed):
    random = Random(1)

    def record(n):
        mixed = random.choice([n, "many", [n], {"deep": json.loads('{"a":' * 25 + "1" + "}" * 25)}])
        labels = {f"k{random.randrange(5000)}": n for _ in range(20)}
        return {"n": n, "mixed": mixed if n % 3 == 1 else n, "labels": labels, "free": {f"f{n}": mixed}}

    records = [record(n) for n in range(300)]
    feed.produce(*map(json.dumps, records))
    feed.start("--column", "free=json")
    feed.check(n=list(range(300)))
    rows = feed.query("SELECT mixed, labels, free, _rest FROM t ORDER BY n")
    for expected, (mixed, labels, free, rest) in zip(records, rows, strict=True):
        kept = json.loads(rest or "{}")
        found = {name: value for name, value in labels.items() if value is not None} | kept.get("labels", {})
        assert [kept.get("mixed", mixed), found, json.loads(free)] == [expected[name] for name in ("mixed", "labels", "free")]


def test_misfits_are_reported_until_alter_gives_their_column_another_type(feed):
    def weir(*words):
        return " ".join(feed.cluster.weir(*words, check=False).stdout.split())

    feed.produce('{"qty": 1}')
    feed.start()
    feed.check(qty=[1])
    feed.produce(*['{"qty": 1.5}'] * 12)
    feed.check(_rest=[None] + ['{"qty":1.5}'] * 12)
    eventually(lambda: "field qty: 12 values in the column _rest" in weir("delivery", "describe", feed.topic))
    eventually(lambda: f"alter {feed.topic} --column qty=double" in weir("health"))
    weir("delivery", "alter", feed.topic, "--column", "qty=double")
    feed.produce('{"qty": 2.5}')
    feed.check(qty=[None] * 13 + [2.5], qty_old=[1] + [None] * 13)
    assert "21.5" in weir("sql", f"select sum(coalesce(qty, qty_old, (_rest->>'qty')::double)) from {feed.name}")
    eventually(lambda: f"alter {feed.topic} " not in weir("health"))


def test_odd_names_and_the_deepest_nesting_are_readable(feed):
    deep = json.loads('{"a":' * 19 + "1" + "}" * 19)
    feed.produce(json.dumps({"e": 1, "E": 2, "a.b": 3, "a": {"b": 4}, "": 5, "_offset": 6, "größe": 7, "1st": 8, "deep": deep}))
    feed.start()
    feed.check(e=[1], E_2=[2], a_b=[3], a=[{"b": 4}], _=[5], _offset_=[6], _offset=[0], deep=[deep], **{"größe": [7], "1st": [8]})


def test_a_topic_of_bytes_has_readable_keys_and_headers(feed):
    feed.produce({"key": "a", "value": b"\xff\0", "headers": [("h", b"\xff"), ("h", None)]}, {"key": b"\xfe", "value": "text"})
    feed.start()
    headers = [{"key": "h", "value": r"\xff"}, {"key": "h", "value": None}]
    feed.check(_key=["a", r"\xfe"], _value=[b"\xff\0", b"text"], _headers=[headers, []])
    assert feed.types() == {}


def test_an_omitted_field_has_no_column_and_a_hashed_one_is_a_string(feed):
    value = {"card": "4111", "phone": 555}
    feed.produce(feed.avro({"card": "string", "phone": "long"}, value), json.dumps(value))
    feed.start("--omit", "card", "--hash", "phone", *rig.hash_key(feed.cluster))
    feed.check(phone=[rig.hashed("555")] * 2)
    assert feed.types() == {"phone": "VARCHAR"}


def test_a_query_fails_at_a_column_that_lacks_values_and_a_misspelt_declaration_is_named(laptop):
    def total(expression):
        result = laptop.weir("sql", "-o", "jsonl", f"SELECT sum({expression}) AS n FROM {feed.name}", check=False)
        return float(json.loads(result.stdout)["n"]), result.stderr

    feed = feeds.Feed(laptop, partitions=1)
    feed.create("--column", "box.wdth=double", "--column", "box.depth=double")
    for qty in (10, 10.5):
        feed.write(qty=qty, box={"width": 1, "depth": 1})
        feed.wait()
    rig.until(laptop, feed.topic, unmatched_columns=["box.wdth=double"])
    eventually(lambda: "--column box.wdth=double has matched no value" in laptop.weir("health", check=False).stdout)
    for options, expected in [((), 20.5), (("--column", "qty=double"), 21)]:
        if options:
            feed.command("alter", *options)
            eventually(lambda: "qty_old" in feed.table().schema().column_names)
            feed.write(qty=0.5)
            feed.wait()
        failed = laptop.weir("sql", f"SELECT sum(qty) FROM {feed.name}", check=False)
        assert (failed.returncode, failed.stdout) == (1, "")
        assert total(failed.stderr[failed.stderr.index("coalesce") : failed.stderr.index(" instead")]) == (expected, "")
    assert total("id")[1] == ""


def test_an_old_reader_opens_floats_and_no_bound_hides_a_row(laptop):
    feed, ids = Feed(laptop), [UUID(int=1), UUID(int=1 << 127)]
    feed.start("--column", "id=uuid")
    types = {"id": "string", "total": "double", "weight": "float"}
    feed.produce(*(feed.avro(types, {"id": str(it), "total": 2.5, "weight": kg}) for it, kg in zip(ids, [1, math.nan], strict=True)))
    rig.rows(laptop, feed.name, 2)
    files = [task.file for task in rig.table(laptop, feed.name).scan().plan_files()]
    read = polars.scan_parquet([it.file_path.removeprefix("file://") for it in files])
    assert read.filter(polars.col("total") == 2.5).collect().height == 2
    # NaN is the greatest float in both engines.
    assert read.filter(polars.col("weight") > 2).collect().height == 1
    assert feed.query("SELECT id FROM t WHERE weight > 2") == [(ids[1],)]
    column = rig.table(laptop, feed.name).schema().find_field("id").field_id
    assert not any(column in it.lower_bounds or column in it.upper_bounds for it in files)
