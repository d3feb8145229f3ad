"""Queries and decoders, in the console and in `weir consume`; tombstones that find their key."""

import csv
import gzip
import io
import json
import struct
import uuid

import pytest
from scenes import register
from steps import walk

NEW_YEAR_MS = 1_767_225_600_000
DAY_MS = 86_400_000
ORDERS = [
    {"n": 0, "status": "PLACED", "total": 0, "at": NEW_YEAR_MS, "customer": {"id": 0, "last_name": "Müller"}, "items": [], "note": None},
    {"n": 1, "status": "PAID", "total": 900.5, "at": NEW_YEAR_MS + DAY_MS + 5, "customer": {"id": 2**53 + 1, "last_name": "Lee"}, "items": [{"sku": "A-1"}, {"sku": "B-2"}], "note": "Refund asked"},
    {"n": 2, "status": "PAID", "total": 80, "at": NEW_YEAR_MS + 2 * DAY_MS, "customer": {"id": 42, "last_name": "Okafor"}, "items": [{"sku": "B-2"}], "note": None},
]


def record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


SCHEMAS = {
    "AVRO": record(
        "Order",
        n="int",
        status={"type": "enum", "name": "Status", "symbols": ["PLACED", "PAID"]},
        total="double",
        at={"type": "long", "logicalType": "timestamp-millis"},
        customer=record("Customer", id="long", last_name="string"),
        items={"type": "array", "items": record("Item", sku="string")},
        note=["null", "string"],
    ),
    "PROTOBUF": """syntax = "proto3";
        message Order { int32 n = 1; Status status = 2; double total = 3; int64 at = 4; Customer customer = 5; repeated Item items = 6; optional string note = 7; }
        enum Status { PLACED = 0; PAID = 1; }
        message Customer { int64 id = 1; string last_name = 2; }
        message Item { string sku = 1; }""",
}
QUERIES = {
    'status = "PAID" and total > 800': [1],
    "status == PAID && $.customer.id = 42": [2],
    "status = PLACED and total = 0 and customer.id = 0": [0],
    "status != PAID or (total >= 80 and total < 81)": [0, 2],
    f"customer.id > {2**53}": [1],
    f"customer.id in (42, {2**53})": [2],
    "items.sku = B-2": [1, 2],
    "items[0].sku = B-2": [2],
    'not items.sku like "a-*"': [0, 2],
    "note contains refund": [1],
    "note = null and items exists": [2],
    "customer.last_name = Müller": [0],
    "at = 2026-01-02": [1],
    'at > "2026-01-02 00:00:00.005Z"': [2],
    "key = k1 or header.h = 2": [1, 2],
    "MÜLLER": [0],
    "placed": [0],
    '"paid" and not "okafor"': [1],
    '"sku": "A-1"': [1],
    "status = paid": [],
}


def orders(cluster, kind):
    topic = cluster.topic()
    options = []
    if kind != "JSON":
        register(cluster, f"{topic}-value", SCHEMAS[kind], kind)
        options = ["--schema", "latest"]
    for order in ORDERS:
        cluster.weir("produce", topic, *options, "--key", f"k{order['n']}", "--header", f"h={order['n']}", "--value", json.dumps(order))
    return topic


def offsets(page):
    assert page.status == 200, page
    return [int(row["Offset"]) for row in page.rows("records")]


@pytest.mark.parametrize("kind", ["JSON", *SCHEMAS])
def test_a_query_finds_the_same_records_in_every_format(laptop, kind):
    topic, visitor = orders(laptop, kind), laptop.visitor()
    found = {query: offsets(visitor.get(f"topics/{topic}/records", where=query, order="oldest")) for query in QUERIES}
    assert found == QUERIES
    page = visitor.get(f"topics/{topic}/records", where="customer.id = 0 and status = PLACED", columns="total, header.h")
    row = page.rows("records")[0]
    assert (row["customer.id"], row["status"], float(row["total"]), row["header.h"]) == ("0", "PLACED", 0, "0")
    assert laptop.weir("consume", topic, "--where", "total > 50", "--newest-first", "--format", "%o ") == "2 1 "
    assert offsets(visitor.get(f"topics/{topic}/records", field="status=PLACED")) == [0]


def test_a_protobuf_field_has_both_its_names_and_an_avro_timestamp_is_a_time(laptop):
    visitor = laptop.visitor()
    assert offsets(visitor.get(f"topics/{orders(laptop, 'PROTOBUF')}/records", where="customer.lastName = Lee")) == [1]
    page = visitor.get(f"topics/{orders(laptop, 'AVRO')}/records", columns="at")
    assert page.rows("records")[0]["at"].startswith("2026-01-03 00:00:00.000")


@pytest.mark.parametrize(
    "query",
    ["total >", "total => 5", "a = 1 b = 2", "city = New York", "(a = 1", 'a = "1', "a =~ x.*", "sku = A*", "items[?].a = 1", "error or warning", "a in [1, 2]", "n between 1 and 2"],
)
def test_a_query_that_is_not_understood_is_an_error(laptop, query):
    topic = laptop.topic()
    page = laptop.visitor().get(f"topics/{topic}/records", where=query)
    assert page.status == 400 and "not understood" in page and page.select("[name=where]")[0]["value"] == query
    assert laptop.visitor().get(f"topics/{topic}/export", where=query).status == 400
    assert laptop.weir("consume", topic, "--where", query, check=False).returncode == 2


def test_a_misspelt_field_is_named_unless_an_earlier_step_has_seen_it(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    laptop.produce(topic, ['{"rare": 1, "n": 1}'] + ['{"n": 1}'] * 120)
    path, told = f"topics/{topic}/records", "No searched record has a value in the field stauts."
    assert told in visitor.get(path, where="stauts = 1 and n = 1")
    assert told in laptop.weir("consume", topic, "--where", "stauts = 1", check=False).stderr
    assert "No searched record" not in walk(visitor, path, where="n = 1 or rare = 2", order="oldest")[1]


@pytest.mark.parametrize("kind", ["JSON", *SCHEMAS])
def test_a_comparison_that_no_record_could_answer_is_named(laptop, kind):
    path, visitor = f"topics/{orders(laptop, kind)}/records", laptop.visitor()
    for where, told in {
        "status != 0": "values of status with a number",
        "note > 10": "values of note with a number",
        "note = 2026-01-01": "values of note with a time",
        "customer > 2026-01-01": "values of customer with a time",
        "total = PAID": "values of total with a text",
        "key > 1": "values of key with a number",
        "header.h > 1s": "values of header.h with a duration",
        "header.H != 1": "has a value in the field header.H",
    }.items():
        assert told in visitor.get(path, where=where), where
    for where in ("total > 5000", "customer.id = 7", "at < 2020-01-01", "status in (1, LOST)", "header.h = 7", "note = A"):
        page = visitor.get(path, where=where)
        assert "has a value in the field" not in page and "not compare" not in page, where


def test_one_incomparable_value_among_comparable_ones_is_named_everywhere(laptop):
    topic, visitor, told = laptop.topic(), laptop.visitor(), "not compare some values of p with a number"
    laptop.produce(topic, ['{"p": 123, "n": null}', '{"p" : "50%", "n": "7", "o": {"n": "x"}}'] + ['{"p": 123}'] * 120)
    for where in ("p > 10", "p = 123"):
        assert told in walk(visitor, f"topics/{topic}/records", where=where, order="oldest")[1]
        assert told in laptop.weir("consume", topic, "--where", where, check=False).stderr
        assert told in json.loads(visitor.get(f"topics/{topic}/export", where=where).body.splitlines()[-1])["warning"]
    assert "not compare" not in visitor.get(f"topics/{topic}/records", where="n > 10")


def test_times_and_durations_are_read_as_common_libraries_write_them(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    times = ["2026-01-05 10:00:00 +0100 CET", "2026-01-05 09:00:00 +0000 UTC m=+0.1", [2026, 1, 5, 9, 0], "20260105090000", 20260105, [2026, 1, 5]]
    laptop.produce(topic, [json.dumps({"a": it}) for it in [*times, "PT3S", "P1DT2H", "PT0.5S", "P1M"]])
    for where, found in {"a = 2026-01-05T09:00": [0, 1, 2, 3], "a = 2026-01-05": [0, 1, 2, 3, 4, 5], "a < 2026-01-05": [], "a > 1s": [6, 7]}.items():
        assert offsets(visitor.get(f"topics/{topic}/records", where=where, order="oldest")) == found, where


def test_durations_and_times_of_day_are_equal_in_any_spelling(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    laptop.produce(topic, [json.dumps({"d": d, "t": t}) for d, t in [("PT3S", "09:30:00"), ("3000ms", "09:30:01"), ("4s", "9:30")]])
    for where, found in {"d = 3s": [0, 1], "d != 3s": [2], "d in (1s, PT4S)": [2], "t = 09:30": [0, 2], "d like 3s": []}.items():
        assert offsets(visitor.get(f"topics/{topic}/records", where=where, order="oldest")) == found, where


def test_a_field_of_malformed_json_is_not_called_absent(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    laptop.produce(topic, ['{"s": "OPEN", "x": NaN}'])
    for where in ("s = OPEN", "s != OPEN", "not s exists"):
        page = visitor.get(f"topics/{topic}/records", where=where)
        assert offsets(page) == [] and "1 record could be searched only as bytes" in page, where
    pages = [visitor.get(f"topics/{topic}/records", where=where) for where in ("s != PAID", "typo != PAID")]
    assert [(offsets(page), "No searched record has" in page) for page in pages] == [([0], False), ([0], True)]


def test_several_objects_in_a_value_are_counted_as_undecodable(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ['{"n": 1}\r\n{"n": 5}\r\n', '{"list": [\n{},\n{}]}'])
    for where, found in {"n != 5": [1], "n = absent": []}.items():
        page = laptop.visitor().get(f"topics/{topic}/records", where=where)
        assert offsets(page) == found and "1 record could be searched only as bytes" in page and "No decodable record" in page, where


def test_the_field_of_an_address_takes_jsonpath_and_refuses_two_conditions(laptop):
    path = f"topics/{orders(laptop, 'JSON')}/records"
    assert [offsets(laptop.visitor().get(path, field=it)) for it in ("$.customer.id=42", "items[0].sku=A-1")] == [[2], [1]]
    assert laptop.visitor().get(path, field="status=PAID && customer.id=42").status == 400


ID = uuid.UUID("0b7f3c1e-9a42-4d10-8c55-e1f2a3b4c5d6")


@pytest.mark.parametrize(
    ("stored", "decoder", "shown", "query"),
    [
        (struct.pack(">q", 1042), "", "1042", "PART > 1000"),
        (struct.pack(">i", -7), "", "-7", "PART = -7"),
        (ID.bytes, "", str(ID), f"PART = {str(ID).upper()}"),
        (b"\xff\x00\x2a", "", "ff 00 2a", 'PART = "ff 00 2a"'),
        (b"AB", "hex", "41 42", "PART = 0x4142"),
        (b"AB", "int", "16706", "PART = 16706"),
        (struct.pack(">d", 21.5), "float", "21.5", "PART > 21"),
        (b"\x08\x96\x01\x12\x04\x0a\x02hi", "protobuf", '{"f1":150,"f2":{"f1":"hi"}}', "PART.f2.f1 = hi"),
        (b"\x82\xa2id\xcd\x04\x12\xa1t\x91\xa1x", "msgpack", '{"id":1042,"t":["x"]}', "PART.id >= 1042"),
    ],
)
def test_a_search_finds_what_a_decoder_shows(laptop, stored, decoder, shown, query):
    topic, visitor = laptop.topic(), laptop.visitor()
    laptop.produce(topic, [{"key": stored, "value": stored}, {"key": "other", "value": "other"}])
    for part in ("key", "value"):
        for where in (query.replace("PART", part), shown):
            page = visitor.get(f"topics/{topic}/records", {"where": where, f"{part}_as": decoder})
            assert [row[part.title()] for row in page.rows("records")] == [shown], where
    if decoder:
        assert page.run_command().strip() == shown
        assert shown in visitor.get(f"topics/{topic}/export", format="csv", value_as=decoder).text.replace('""', '"')


def test_records_that_a_decoder_cannot_read_are_never_called_no_match(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ["three"])
    page = laptop.visitor().get(f"topics/{topic}/records", where="value = 3", value_as="int")
    assert "No record matches" not in page and "1 record could be searched only as bytes" in page
    assert "Exports leave out such records" in page


def test_fields_in_an_unknown_encoding_are_counted_and_meet_no_condition(laptop):
    topic, text = laptop.topic(), '{"n":1,"name":"Müller"}'
    encoded = [text.encode("latin1"), '{"n":1}'.encode("utf-16-le"), gzip.compress(text.encode()), b"\x81\xa1n\x01", b"\x08\x01"]
    laptop.produce(topic, [{"key": it, "value": it} for it in [text, "\x1b[31ma log line", *encoded]])
    for where, found in {"n = 1": [0], "n != 1": [1], "name = absent": [], "key.n != 1": [1]}.items():
        page = laptop.visitor().get(f"topics/{topic}/records", where=where, order="oldest")
        assert "5 records could be searched only as bytes" in page and offsets(page) == found, where
    for where in ("value = 7", "absent"):  # The four bytes of MessagePack are shown, and searched, as an integer.
        assert "4 records could be searched only as bytes" in laptop.visitor().get(f"topics/{topic}/records", where=where), where
    for where in ("value = null", "key = 7"):
        assert "only as bytes" not in laptop.visitor().get(f"topics/{topic}/records", where=where), where


def test_malformed_json_is_counted_and_meets_no_condition(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ['{"s":"paid"}', '{"s":"new"}\n', '{"s":"pa', '{"s":"paid",}', "{'s': 'paid'}"])
    for where, found in {"s = paid": [0], "s != paid": [1]}.items():
        page = laptop.visitor().get(f"topics/{topic}/records", where=where)
        assert "3 records could be searched only as bytes" in page and offsets(page) == found, where


def test_the_syntax_of_another_language_gets_its_own_hint(laptop):
    topic = laptop.topic()
    for value, hint in {"PAID|NEW": "write a in (1, 2)", "`PAID`": "Backticks", "None": "write a = null"}.items():
        pages = [laptop.visitor().get(f"topics/{topic}/records", where=f"s = {it}") for it in (value, f'"{value}"')]
        assert [hint in page for page in pages] == [True, False], value


def test_between_is_rejected_with_its_remedy(laptop):
    path = f"topics/{laptop.topic()}/records"
    assert "write a >= 1 and a <= 9" in laptop.visitor().get(path, where="n BETWEEN 1 and 2")
    assert "write (a < 1 or a > 9)" in laptop.visitor().get(path, where="n not between 1 and 2")


def test_a_bound_that_is_compared_as_text_gets_a_warning(laptop):
    topic, told = laptop.topic(), "compared character by character"
    laptop.produce(topic, ['{"a": 2000}'])
    for bound, is_text in {"1,000": True, "01/05/2026": True, "2026-1-5": True, "yesterday": True, "1000": False, "2026-01-05": False}.items():
        assert (told in laptop.visitor().get(f"topics/{topic}/records", where=f'a > "{bound}"')) == is_text, bound
    assert told in laptop.weir("consume", topic, "--where", 'a > "1,000"', check=False).stderr


def tombstones(cluster, topic):
    lines = cluster.weir("consume", topic, "--from", "earliest", "--exit-at-end", "-o", "json").splitlines()
    return sorted(it["partition"] for it in map(json.loads, lines) if it["value"] is None)


def test_a_tombstone_goes_to_each_partition_that_has_its_key(laptop):
    for key, way in [(b"7", "command"), (b"7", "form"), (struct.pack(">q", 200), "form")]:
        topic = laptop.topic(partitions=6, settings={"cleanup.policy": "compact"})
        laptop.produce(topic, [{"key": key, "value": "v", "partition": it} for it in (1, 4)] + [{"key": struct.pack(">q", 7), "value": "v", "partition": 2}])
        if way == "command":
            laptop.weir("produce", topic, "--key", "7", "--tombstone")
        else:
            form = {"key": key.hex(), "key_as": "hex", "value_as": "null"}
            assert "its key in partition 1 and in partition 4" in laptop.visitor().get(f"topics/{topic}/write", form)
            laptop.visitor().act(f"topics/{topic}/write", sure=True, **form)
        assert tombstones(laptop, topic) == [1, 4]
    page = laptop.visitor().get(f"topics/{topic}/write", key="absent", value_as="null")
    assert "deletes nothing" in page and "deletes the records" not in page
    assert "deletes nothing" in laptop.weir("produce", topic, "--key", "absent", "--tombstone", check=False).stderr


def test_an_edit_that_drops_unknown_protobuf_fields_must_be_confirmed(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    register(laptop, f"{topic}-value", 'syntax = "proto3"; message Small { int32 a = 1; }', "PROTOBUF")
    laptop.weir("produce", topic, "--schema", "latest", "--value", '{"a": 1}')
    known = visitor.get(f"topics/{topic}/records/0/0", download="value").body
    laptop.produce(topic, [known + b"\x10\x05"])
    warnings = [visitor.get(f"topics/{topic}/records/0/{offset}/again", **edit).texts(".loss") for offset, edit in [(0, {"value": '{"a": 2}'}), (1, {}), (1, {"value": '{"a": 2}'})]]
    assert warnings[:2] == [[], []] and "1 field that its schema lacks" in warnings[2][0]


def test_no_cell_of_an_export_is_a_formula_whichever_sign_splits_it(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ['{"comment":"thanks;=1+1;bye"}', "a\t@SUM(A1)", "a\n+1+1"])
    export = laptop.visitor().get(f"topics/{topic}/export", format="csv").text
    cells = [cell for sign in ",;\t" for row in csv.reader(io.StringIO(export), delimiter=sign) for cell in row]
    assert "'=1+1" in cells and not [cell for cell in cells if cell.startswith(("=", "+", "@"))]


def test_milliseconds_as_the_end_of_a_range_get_a_hint(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ["a"])
    assert "write @1767225600000" in laptop.visitor().get(f"topics/{topic}/records", until="1767225600000")
