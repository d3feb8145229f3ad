"""A search, a column and an export go by the type of a value: its names in Protobuf, its logical type, its decoder."""

import base64
import csv
import io
import json
import struct
import uuid

import pytest
from scenes import register
from test_record_queries import offsets, record

PROTOBUF = """syntax = "proto3";
    import "google/protobuf/any.proto"; import "google/protobuf/duration.proto"; import "google/protobuf/struct.proto";
    import "google/type/date.proto"; import "google/type/timeofday.proto";
    message Order {
        string nick = 1 [json_name = "alias"]; Order child = 2; repeated Item items = 3; map<string, Item> by_name = 4; map<string, string> labels = 5;
        google.protobuf.Struct meta = 6; google.protobuf.Any any = 7; google.protobuf.Duration took = 8; google.type.Date day = 9; google.type.TimeOfDay opens = 10;
        oneof way { int32 road = 11; int32 rail = 12; }
    }
    message Item { string line_1 = 1; int32 count = 2; map<string, string> labels = 3; }"""


def written(cluster, kind, schema, value):
    topic = cluster.topic()
    register(cluster, f"{topic}-value", schema, kind)
    cluster.weir("produce", topic, "--schema", "latest", "--value", json.dumps(value))
    return topic


def check(cluster, topic, found, missed, **fields):
    visitor = cluster.visitor()
    assert [it for it in found + missed if bool(offsets(visitor.get(f"topics/{topic}/records", where=it, **fields))) != (it in found)] == []


def cells(cluster, topic, *names):
    row = cluster.visitor().get(f"topics/{topic}/records", columns=",".join(names)).rows("records")[0]
    return [row[name] for name in names]


def test_a_protobuf_field_has_two_names_at_any_depth_and_a_key_has_one(laptop):
    labels = {"user_id": "1"}
    item = {"line1": "a", "labels": labels}
    order = {"child": {"child": {"alias": "c"}}, "items": [item, {"count": 2}], "byName": {"Big": item}, "labels": labels, "meta": labels, "any": {"@type": "x/Item", **item}}
    topic = written(laptop, "PROTOBUF", PROTOBUF, order)
    found = [f"{path}.{name} = a" for path in ("byName.Big", "by_name.Big", "items[0]", "items exists and items", "any") for name in ("line1", "line_1")]
    maps = ("labels", "meta", "items[0].labels", "any.labels")
    found += ["child.child.alias = c", "child.child.nick = c", "byName.Big.count = 0", *(f"{it}.user_id = 1" for it in maps)]
    check(laptop, topic, found, ["items[1].line1 = a", "byName.big.line1 = a", *(f"{it}.userId = 1" for it in maps)])
    *shown, absent = cells(laptop, topic, "by_name.Big.line1", "byName.Big.count", "items.count", "labels.userId")
    assert shown == ["a", "0", "0, 2"] and absent != "1"


def test_the_last_value_of_a_protobuf_field_counts_also_without_the_path_of_its_message(laptop):
    topic = written(laptop, "PROTOBUF", PROTOBUF, {})
    tag = laptop.visitor().get(f"topics/{topic}/records/0/0", download="value").body
    laptop.produce(topic, [tag + b"\x0a\x01a\x58\x01\x0a\x01b\x60\x02", tag[:5] + b"\x0a\x01c"])
    check(laptop, topic, ["nick = b and rail = 2", "nick = c"], ["nick = a", "road = 1"])


def test_durations_dates_and_times_of_protobuf(laptop):
    topic = written(laptop, "PROTOBUF", PROTOBUF, {"took": "10.500s", "day": {"year": 1960, "month": 1, "day": 2}, "opens": {"hours": 9}})
    found = ["took > 5s", "took > 5", 'took > "9s"', "took < 1m", "took = 10.5s", "took = 10500ms", "day < 1970-01-01", "day.year = 1960", "1960-01-02", "opens = 9:00"]
    check(laptop, topic, found, ["took > 11s", "took = 10s", "opens > 09:00"])


def test_dates_and_times_of_avro_at_any_depth(laptop):
    born = {"type": "long", "logicalType": "timestamp-millis"}
    schema = record(
        "Person",
        day={"type": "int", "logicalType": "date"},
        opens={"type": "int", "logicalType": "time-millis"},
        born=["string", born],
        all={"type": "map", "values": {"type": "array", "items": born}},
        parent=["null", "Person"],
    )
    person = {"day": -3653, "opens": 45_000_000, "born": 44_668_800_000, "all": {"k": [44_668_800_000]}, "parent": None}
    topic = written(laptop, "AVRO", schema, person | {"parent": person})
    found = ["1960-01-01", "12:30", "1971-06-02 01:00:00.000+01:00", "1971-06-02 05:30:00.000 UTC+5:30", "day like 1960-*", "day = -3653", "opens > 12:00", "opens = 12:30"]
    found += [f"{it} = 1971-06-02" for it in ("born > 5 and born", "all.k", "all.k[0]", "parent.born")]
    check(laptop, topic, found, ["1960-01-02", "opens > 12:30", "parent.born > 2026-01-01"])
    assert cells(laptop, topic, "parent.day", "opens") == ["1960-01-01", "12:30:00"]


@pytest.mark.parametrize("kind", ["JSON", "AVRO"])
def test_the_logical_types_of_connect(laptop, kind):
    digits = (90050).to_bytes(3, "big")
    decimal, variable, time = "org.apache.kafka.connect.data.Decimal", "io.debezium.data.VariableScaleDecimal", "io.debezium.time.Timestamp"
    text = base64.b64encode(digits).decode() if kind == "JSON" else digits.decode("latin-1")
    payload = {"total": text, "rate": {"scale": 4, "value": text}, "born": 44_668_800_000}
    if kind == "JSON":
        fields = [
            {"field": "total", "type": "bytes", "name": decimal, "parameters": {"scale": "2"}},
            {"field": "rate", "type": "struct", "name": variable},
            {"field": "born", "type": "int64", "name": time},
        ]
        topic = laptop.topic()
        laptop.produce(topic, [json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": payload})])
        check(laptop, topic, ["payload.total > 800", "schema.type = struct", f'total = "{text}"'], [])
    else:
        total = {"type": "bytes", "connect.name": decimal, "connect.parameters": {"scale": "2"}}
        rate = record("Rate", scale="int", value="bytes") | {"connect.name": variable}
        topic = written(laptop, kind, record("Row", total=total, rate=rate, born={"type": "long", "connect.name": time}), payload)
    check(laptop, topic, ["total > 800", "total = 900.5", "900.50", "rate = 9.005", "born < 1980-01-01"], ["total > 901", "total != 900.5", "born > 2026-01-01"])
    assert cells(laptop, topic, "total", "rate") == ["900.50", "9.0050"]


def test_patterns_durations_and_times_of_day_in_plain_json(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [json.dumps({"s": "PAÏD", "t": "a_5%", "o": {"k": "deep"}, "took": "1m30s", "opens": "09:30:00", "n": 7})])
    found = ["s like pa_d", "s like ____", "s like %a_d%", "s like _%_d", r't like "a\_5\%"', "t contains _", "o contains deep", "took > 89s", "opens > 9:00"]
    check(laptop, topic, found, ["s like ___", "s like %d_%", "s like ___%__", r"s like pa\_d", "s contains _", "took > 2m", "opens > 10:00"])
    assert "some values of n with a duration" in laptop.visitor().get(f"topics/{topic}/records", where="n > 5s")


@pytest.mark.parametrize(
    ("key", "fields", "found", "missed"),
    [
        (b"1234", {"key_as": "int"}, ["key = 825373492"], ["key = 1234", "key < 2000", "key = 31323334"]),
        (b"1234", {"as": "int"}, ["key = 825373492"], ["key = 1234"]),
        (b"1234", {"key_as": "hex"}, ['key contains "32 33"'], []),
        (struct.pack(">d", 1.5), {"key_as": "float"}, ["key < 2"], ["key > 100"]),
        (b"\x10\0\0\x37", {}, ["key = 268435511", "key = 0x10000037", "key exists"], ["key = 10000037", "key contains 7"]),
    ],
)
def test_a_key_is_compared_only_as_it_is_shown(laptop, key, fields, found, missed):
    topic = laptop.topic()
    laptop.produce(topic, [{"key": key, "value": "v"}])
    check(laptop, topic, found, missed, **fields)


def test_a_decoded_value_of_eight_bytes_is_no_long(laptop):
    check(laptop, written(laptop, "AVRO", {"type": "int"}, 10_000), ["value = 10000"], ["value > 10000"])


def test_csv_has_a_long_key_as_the_page_shows_it(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [{"key": struct.pack(">q", it), "value": "v"} for it in (1042, -7)])
    for decoder in ("int", ""):
        link = laptop.visitor().get(f"topics/{topic}/records", key_as=decoder).link("CSV")
        assert [row["key"] for row in csv.DictReader(io.StringIO(laptop.visitor().get(link).text))] == ["1042", "-7"]


def test_decoded_lines_have_a_long_key_as_the_page_shows_it(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [{"key": struct.pack(">q", 1042), "value": "v"}])
    keys = [json.loads(laptop.visitor().get(f"topics/{topic}/export", format=it).body)["key"] for it in ("decoded", "jsonl")]
    assert keys == [1042, struct.pack(">q", 1042).decode()]


def test_a_time_beside_another_number_in_a_union_has_the_unit_of_its_schema(laptop):
    time = {"type": "long", "logicalType": "timestamp-millis"}
    schema = record("Row", early=["null", time, "int"], all={"type": "map", "values": [time, "double"]})
    topic = written(laptop, "AVRO", schema, {"early": 86_400_000, "all": {"time": 44_668_800_000, "real": 1.5}})
    check(laptop, topic, ["early = 1970-01-02", "early = 86400000", "all.time = 1971-06-02", "all.real = 1.5"], ["early > 1971-01-01", "all.time > 2026-01-01"])


def test_the_column_of_a_repeated_header_has_its_values_and_marks_a_cut(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [{"value": "v", "headers": [("a", it) for it in "12"] + [("b", it) for it in "12345"]}])
    assert [it.replace(" ", "") for it in cells(laptop, topic, "header.a", "header.b")] == ["1,2", "1,2,3,4,…"]


def test_a_time_in_a_union_has_the_unit_of_its_own_branch(laptop):
    day = {"type": "int", "logicalType": "date"}
    clock = {"type": "long", "logicalType": "local-timestamp-millis"}
    schema = record(
        "Row",
        all={"type": "map", "values": ["null", clock, day]},
        event=[record("A", at=day), record("B", at=clock)],
        mixed=[record("C", at=clock), {"type": "map", "values": day}],
    )
    value = {"all": {"a": {"int": 365}, "b": {"long": 365}}, "event": {"B": {"at": 730}}, "mixed": {"C": {"at": 731}}}
    topic = written(laptop, "AVRO", schema, value)
    found = ["all.a = 1971-01-01", "all.b = 1970-01-01", "all.b = 365", "1971-01-01", "event.B.at = 1970-01-01", "mixed.at = 1970-01-01"]
    check(laptop, topic, found, ["all.b = 1971-01-01", "all.a = 1970-01-01", "1972-01-01", "mixed.at > 1971-01-01"])
    assert cells(laptop, topic, "all.a", "all.b", "mixed.at") == ["1971-01-01", "1970-01-01 00:00:00.365", "1970-01-01 00:00:00.731"]


def test_a_uuid_of_fixed_size_is_written_shown_and_found_as_its_text(laptop):
    text = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"
    fixed = {"type": "fixed", "name": "Id", "size": 16, "logicalType": "uuid"}
    schema = record("Row", id=fixed, all={"type": "map", "values": ["null", "Id"]})
    topic = written(laptop, "AVRO", schema, {"id": text, "all": {"k": uuid.UUID(text).bytes.decode("latin-1")}})
    check(laptop, topic, [text, text.upper(), f"id = {text}", f"all.k = {text}", "id contains 7DEC"], [f"id != {text}", text[:-1] + "7"])
    assert cells(laptop, topic, "id", "all.k") == [text, text]
    assert text in laptop.visitor().get(f"topics/{topic}/records/0/0")
    check(laptop, written(laptop, "AVRO", fixed, text), [f"value = {text}"], [])


def test_a_timestamp_that_was_written_in_seconds_is_compared_as_it_is_shown(laptop):
    topic = laptop.topic(settings={"retention.ms": -1})
    laptop.produce(topic, [{"value": "v", "timestamp": 1_700_000_000}])
    check(laptop, topic, ["@time = 1970-01-20", "@time = 1700000000", "@time exists"], ["@time > 2020-01-01"])


def test_a_greek_word_is_found_in_any_case(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ["ΟΔΟΣ λογος"])
    check(laptop, topic, ["οδος", "ΛΟΓΟΣ"], [])


def test_a_column_does_not_call_the_field_of_a_large_record_absent(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [json.dumps({"padding": "x" * 70_000, "id": 7})])
    assert cells(laptop, topic, "id") == ["record too large"]


def test_the_link_to_a_key_with_a_schema_finds_its_record(laptop):
    topic = laptop.topic()
    register(laptop, f"{topic}-key", {"type": "int"}, "AVRO")
    laptop.weir("produce", topic, "--key-schema", "latest", "--key", "10000", "--value", "v")
    link = laptop.visitor().get(f"topics/{topic}/records/0/0").link("With this key")
    assert len(offsets(laptop.visitor().get(link))) == 1
