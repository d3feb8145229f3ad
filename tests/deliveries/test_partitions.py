"""Partitions by fields, as the engines prune them, and tables that exist before their delivery."""

import json
from datetime import UTC, date, datetime, timedelta

import pytest
from feeds import Feed
from harness import eventually, register
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.transforms import (
    BucketTransform,
    IdentityTransform,
    MonthTransform,
    TruncateTransform,
)
from pyiceberg.types import (
    BooleanType,
    DateType,
    DoubleType,
    LongType,
    NestedField,
    StringType,
)
from rig import described, hash_key, hashed, scan, shows
from test_other_catalog import Scene

START = datetime(1969, 12, 30, tzinfo=UTC)
COUNTRIES = ["se", "de", "", "ü/=", None, "x" * 300]


def check_filters(table, rows, filters, s3=None):
    """Both readers return exactly the rows for which each filter holds."""
    for condition, holds in filters.items():
        expected = [row["id"] for row in rows if holds(row)]
        assert expected, condition
        assert sorted(table.scan(condition, selected_fields=("id",)).to_arrow()["id"].to_pylist()) == expected, condition
        assert [n for (n,) in scan(table, f"SELECT id FROM t WHERE {condition} ORDER BY id", s3)] == expected, condition


def send(feed, rows):
    feed.cluster.produce(feed.topic, [json.dumps(row, default=datetime.isoformat) for row in rows])
    feed.count += len(rows)


def test_event_time_and_a_field_prune_exactly_before_and_after_a_merge(laptop):
    feed = Feed(laptop, partitions=1)
    schema = {"type": "object", "properties": {"at": {"type": "string", "format": "date-time"}}}
    register(laptop, f"{feed.topic}-value", schema, "JSON")
    rows = [{"id": n, "at": START + timedelta(hours=n % 96) if n % 7 else None, "country": COUNTRIES[n % 6]} for n in range(1, 1101)]
    rows.insert(0, {"id": 0, "at": START, "country": None})
    filters = {
        "country = 'se'": lambda row: row["country"] == "se",
        "country = ''": lambda row: row["country"] == "",
        "country > 'u'": lambda row: (row["country"] or "") > "u",
        "country IS NULL": lambda row: row["country"] is None,
        '"at" IS NULL': lambda row: row["at"] is None,
        "\"at\" < '1970-01-01T00:00:00+00:00'": lambda row: row["at"] and row["at"].year < 1970,
        "\"at\" >= '1970-01-02T00:00:00+00:00' AND country = 'de'": lambda row: row["country"] == "de"
        and row["at"]
        and row["at"] >= START + timedelta(days=3),
    }
    send(feed, rows[:1])
    feed.create("--partition-by", "day(at),country")
    described(laptop, feed.topic, lambda it: (it["status"], it["missing_partition_columns"]) == ("running", ["country"]))
    assert "has no column country" in feed.command("describe")
    for start in range(1, len(rows), 100):
        send(feed, rows[start : start + 100])
        feed.wait()
        if start == 1:
            table = feed.table()
            check_filters(table, rows[:101], filters)
            assert [(field.name, str(field.transform)) for field in table.spec().fields] == [("_at_day", "day"), ("country", "identity")]
            # Four days, the null day, and the file from before the column.
            assert len(list(table.scan("country = 'se'").plan_files())) == 6 < feed.total("data-files") / 3
    eventually(lambda: any(it.summary.operation.value == "replace" for it in feed.table().snapshots()))
    check_filters(feed.table(), rows, filters)
    described(laptop, feed.topic, lambda it: not it["missing_partition_columns"] and not it["own_partitions"])


def test_unique_values_cost_one_file_and_a_partition_shows_only_the_hash(laptop):
    feed = Feed(laptop, partitions=1)
    rows = [{"id": n, "to": {"mail": f"hunter{n % 2 * n}"}} for n in range(2000)]
    send(feed, rows)
    assert "--omit masks" in feed.create("--partition-by", "to.mail", "--omit", "to", check=False).stderr
    feed.create("--partition-by", "to.mail", "--hash", "to.mail", *hash_key(laptop), interval="1h")
    feed.verify()
    digest = hashed("hunter0")
    assert {it.file.partition[0] for it in feed.table().scan().plan_files() if len(it.file.partition)} == {digest}
    assert feed.total("data-files") <= 4
    check_filters(feed.table(), rows, {f"\"to\".mail = '{digest}'": lambda row: row["id"] % 2 == 0})


def test_an_unfit_column_stops_the_delivery_and_loses_nothing(laptop):
    feed = Feed(laptop)
    feed.write(total=1.5)
    feed.create("--partition-by", "total")
    feed.shows('"stopped"', "cannot be partitioned by total, which is double")
    feed.command("delete", "--yes")
    feed.create("--partition-by", "none")
    feed.verify()
    assert feed.table().spec().is_unpartitioned()


def test_a_partition_column_can_be_widened_but_not_replaced(laptop):
    feed = Feed(laptop, partitions=1)
    rows = [{"id": n, "shop": n % 3, "to": {"zip": n % 2}} for n in range(22)]
    send(feed, rows[:2])
    feed.create("--partition-by", "shop,to.zip", "--column", "shop=int")
    feed.wait()
    for declaration in ["shop=string", "to.zip=string", "to=json"]:
        assert "can only be widened" in feed.command("alter", "--column", declaration, check=False).stderr
    feed.command("alter", "--column", "shop=long")
    eventually(lambda: feed.table().schema().find_type("shop") == LongType())
    rows[-1]["shop"] = 1 << 40
    send(feed, rows[2:])
    feed.wait()
    check_filters(feed.table(), rows, {f"shop = {n}": lambda row, n=n: row["shop"] == n for n in (0, 1, 1 << 40)})


def test_a_new_delivery_tells_where_it_continues_and_counts_the_gap(laptop):
    feed = Feed(laptop, partitions=1)
    feed.write(10)
    feed.create()
    feed.wait()
    feed.command("delete", "--yes")
    feed.write(20)
    laptop.weir("topic", "trim", feed.topic, "--before", "20", "--yes")
    notes = feed.create("--partition-by", "hour", "--keep-snapshots", "7d", check=False).stderr
    for words in ["partition:offset 0:20", "lack 10 offsets", "--partition-by has no effect", "at most 200 snapshots"]:
        assert words in notes
    described(laptop, feed.topic, lambda it: (it["counts"]["records"], it["counts"]["skipped"]) == (10, 10))
    eventually(lambda: "own partitions (_timestamp_day: day) have overruled" in feed.command("describe"))
    assert [n for (n,) in feed.query("SELECT id FROM t ORDER BY id")] == [*range(10), *range(20, 30)]


def test_create_checks_the_paths_of_declared_columns(laptop):
    feed = Feed(laptop, partitions=1)
    feed.write(total=1)
    for path in ["Total", "value.total"]:
        assert 'write "total"' in feed.create("--column", f"{path}=string", check=False).stderr
    notes = feed.create("--column", "totl=string", "--column", "id=int", check=False).stderr
    assert "newest records: --column totl." in notes
    feed.verify()


@pytest.fixture
def scene(laptop, s3, new_endpoint):
    return Scene(laptop, s3, new_endpoint)


def make_table(scene, *partitions):
    kinds = {"id": LongType(), "city": StringType(), "founded": DateType(), "big": BooleanType(), "area": DoubleType()}
    schema = Schema(*(NestedField(n, name, kind, required=name == "id") for n, (name, kind) in enumerate(kinds.items(), 1)))
    spec = PartitionSpec(*(PartitionField(source, 1000 + n, transform, f"p-{n}") for n, (source, transform) in enumerate(partitions)))
    scene.lake.has_namespace = True
    scene.lake.store(new_table_metadata(schema, spec, UNSORTED_SORT_ORDER, scene.lake.place, {}))


def test_an_empty_table_of_a_user_keeps_its_types_and_partitions(scene):
    make_table(scene, (5, IdentityTransform()))
    assert "partitions that Weir cannot write (p-0: identity)" in scene.create(check=False).stderr
    make_table(scene, (1, BucketTransform(3)), (2, TruncateTransform(2)), (3, MonthTransform()), (4, IdentityTransform()))
    assert "a mirror cannot have" in scene.create("--upsert", check=False).stderr
    rows = [{"id": n, "city": ["Århus", "Bonn"][n % 2], "founded": str(date(1969, 12, 1) + timedelta(n)), "big": n % 3 == 0} for n in range(40)]
    scene.cluster.produce(scene.topic, [json.dumps(row) for row in rows])
    scene.count = len(rows)
    assert "takes over the empty table" in scene.create(check=False).stderr
    assert scene.delivered()[0]["founded"] == date(1969, 12, 1)
    filters = {f"id = {n}": lambda row, n=n: row["id"] == n for n in range(4)} | {
        "city = 'Århus'": lambda row: row["city"] == "Århus",
        "founded >= '1970-01-01'": lambda row: row["founded"] >= "1970",
        "big = true": lambda row: row["big"],
    }
    table = scene.table()
    check_filters(table, rows, filters, scene.s3)
    assert {it.file.spec_id for it in table.scan().plan_files()} == {0}

    scene.cluster.weir("delivery", "delete", scene.topic, "--yes")
    del scene.lake.metadata.properties["weir.ledger"]
    assert "has snapshots" in scene.create(check=False).stderr


def test_a_nested_namespace_is_made_level_by_level_and_a_catalog_takes_the_later_spec(scene):
    made = []

    def nested(call):
        if call.method == "GET" and "/namespaces/" in call.path and "/tables" not in call.path:
            return 404, {}
        if call.path.endswith("/namespaces"):
            made.append(call.json()["namespace"])
        assert "/tables" not in call.path or "/namespaces/prod%1Fraw/tables" in call.path
        return scene.lake(call)

    scene.front.answer = nested
    scene.write(city="Bonn")
    options = ["--table-name", "prod.raw.cities", "--catalog", scene.front.url, "--partition-by", "city", *scene.s3.options()]
    scene.cluster.weir("delivery", "create", scene.topic, "--table", "--interval", "1s", "--wait", "0s", *options)
    scene.delivered()
    assert made == [["prod"], ["prod", "raw"]]
    assert {it.file.partition[0] for it in scene.table().scan().plan_files()} == {"Bonn"}
    shows(scene.cluster, scene.topic, '"running"')
    scene.cluster.weir("delivery", "delete", scene.topic, "--purge", "--yes")
