"""Columns, exports and remarks tell what a search has seen, and what it could not see."""

import csv
import io
import json
import struct

from scenes import register
from test_record_queries import ID, offsets, orders, record
from test_record_types import cells, written


def exported(cluster, topic, **fields):
    return cluster.visitor().get(f"topics/{topic}/export", **fields).body.decode("utf-8-sig")


def test_csv_has_the_columns_of_the_page(laptop):
    topic = orders(laptop, "AVRO")
    names, row = csv.reader(io.StringIO(exported(laptop, topic, format="csv", where="total > 800", columns="items.sku,at,header.h,offset,key")))
    assert names[7:] == ["total", "items.sku", "at", "header.h", "value.offset"]
    assert row[7:] == ["900.5", "A-1, B-2", "2026-01-02T00:00:00.005Z", "1", ""]
    assert exported(laptop, topic, format="csv", field="n=1").splitlines()[0].endswith(",headers")


def test_an_export_and_a_column_tell_of_undecoded_records(laptop):
    topic, target = laptop.topic(), laptop.topic()
    laptop.produce(topic, ['{"n": 1}', "\0\0\x7f\x7f\x7f\x02x"])
    warning = "THE EXPORT MAY LACK MATCHES: the filter could not decode 1 record"
    lines = exported(laptop, topic, where="n = 1")
    assert [json.loads(it).get("warning") for it in lines.splitlines()] == [None, warning]
    assert exported(laptop, topic, where="n = 1", format="csv").endswith(f'"{warning}",,,,,,,\r\n')
    assert warning not in exported(laptop, topic) and cells(laptop, topic, "n") == ["not decoded"]
    assert "the export ends here" in laptop.weir("produce", target, "--records", input=lines, check=False).stderr
    assert cells(laptop, target, "n") == ["1"]


def test_a_decoded_export_is_never_imported_as_other_bytes(laptop):
    topic, target = laptop.topic(), laptop.topic()
    laptop.produce(topic, [{"key": it, "value": b"\x91\x01"} for it in (struct.pack(">q", 1042), struct.pack(">i", -7), ID.bytes)])
    laptop.weir("produce", target, "--records", "--keep", "timestamp", input=exported(laptop, topic, format="decoded"))
    assert exported(laptop, target) == exported(laptop, topic).replace(topic, target)
    lines = exported(laptop, topic, format="decoded", value_as="msgpack")
    assert "cannot be encoded as msgpack" in laptop.weir("produce", target, "--records", input=lines, check=False).stderr


def test_a_column_has_whatever_a_query_finds_by_its_name(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [{"key": "k", "value": '{"value": {"amount": 5}}'}])
    assert cells(laptop, topic, "value.amount", "key") == ["5", "k"]


def test_a_word_that_may_mean_a_field_gets_a_remark(laptop):
    topic, told = laptop.topic(), "was taken for a text"
    doubtful = ["a != b", "A = B", "a not in (1, $.b)", "a contains key.id"]
    plain = ['a != "b"', "status = PAID", "a = true", "a is not null", "a like b*", "a = 5s"]
    assert [it for it in doubtful + plain if told in laptop.visitor().get(f"topics/{topic}/records", where=it)] == doubtful
    assert f"“b” {told}" in laptop.weir("consume", topic, "--where", "a != b", check=False).stderr


def test_a_search_says_that_it_applies_no_avro_default(laptop):
    schema = record("Price", n="int")
    topic = written(laptop, "AVRO", schema, {"n": 1})
    schema["fields"].append({"name": "unit", "type": "string", "default": "EUR"})
    register(laptop, f"{topic}-value", schema, "AVRO")
    laptop.weir("produce", topic, "--schema", "latest", "--value", '{"n": 2, "unit": "EUR"}')
    pages = [laptop.visitor().get(f"topics/{topic}/records", where=it) for it in ("unit = EUR", "unit not exists", "n = 2")]
    assert [(offsets(it), "no Avro defaults" in it) for it in pages] == [([1], True), ([0], False), ([1], False)]
    told = [laptop.weir("consume", topic, "--decode", "--where", it, check=False).stderr for it in ("unit = EUR", "n = 2")]
    assert [it.count("no Avro defaults") for it in told] == [1, 0]


def test_a_dead_letter_is_listed_with_the_schema_of_its_own_topic(laptop):
    subject = f"{laptop.topic()}-value"
    register(laptop, subject, record("Job", n="int"), "AVRO")
    topic, letters = laptop.topic(settings={"schema.value.subject": subject}), laptop.topic()
    origin = {"__connect.errors.topic": topic, "__connect.errors.partition": "0", "__connect.errors.offset": "0"}
    laptop.produce(letters, [{"value": b"\x54", "headers": origin}])
    assert laptop.visitor().get(f"topics/{letters}/dead-letters").rows("letters")[0]["Value"] == '{"n":42}'
