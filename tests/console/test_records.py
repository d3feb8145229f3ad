"""The table of records, its search and histogram, and the page of one record."""

import json

import pytest
from harness import PATIENCE_S, eventually
from scenes import open_transaction, register
from steps import walk

ODD = 2**53 + 1
DOCUMENT = f'{{"id":{ODD}}}'
SCHEMAS = {
    "AVRO": {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]},
    "PROTOBUF": 'syntax = "proto3"; message Order { int64 id = 1; }',
    "JSON": {"type": "object", "properties": {"id": {"type": "integer"}}},
}
NEW_YEAR_MS = 1_704_067_200_000
FOR_EVER = {"retention.ms": -1}


@pytest.fixture(scope="module")
def minutes(laptop):
    """The page of a topic with one record a minute, in three partitions by turns."""
    topic = laptop.topic(partitions=3, settings=FOR_EVER)
    places = ({"partition": n % 3, "timestamp": NEW_YEAR_MS + n * 60_000} for n in range(120))
    laptop.produce(topic, [{"key": f"k{n % 40}", "value": f'{{"n":{n}}}', "headers": {"h": str(n % 2)}, **it} for n, it in enumerate(places)])
    return f"topics/{topic}/records"


def numbers(values):
    return [json.loads(value)["n"] for value in values]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, range(119, -1, -1)),
        ({"order": "oldest"}, range(120)),
        ({"partition": 1, "from": 38}, [115, 118]),
        ({"from": "2024-01-01 00:10", "until": "2024-01-01 00:13"}, [10, 11, 12]),
        ({"key": "k1"}, [81, 41, 1]),
        ({"text": ":11", "header": "h=0"}, [118, 116, 114, 112, 110]),
        ({"field": "n=7"}, [7]),
    ],
)
def test_pages_command_and_export_have_the_same_selection(laptop, minutes, fields, expected):
    values, page = walk(laptop.visitor(), minutes, **fields)
    assert numbers(values) == list(expected)
    assert numbers(page.run_command().splitlines()) == list(expected)
    lines = laptop.visitor().get(page.link("JSON lines")).text.splitlines()
    assert numbers(json.loads(line)["value"] for line in lines) == sorted(expected)


@pytest.mark.complaint(2)
def test_a_page_says_what_all_steps_have_covered(laptop, minutes):
    visitor = laptop.visitor()
    assert "50 records so far. 70 offsets left in 3 partitions" in visitor.get(minutes)
    assert "60 records in 120 offsets of 3 partitions: the whole range" in walk(visitor, minutes, header="h=1")[1]
    _, page = walk(visitor, minutes, text="absent")
    assert "No record matches" in page and "0 records in 120 offsets" in page


def test_a_wrong_field_is_named_and_stays_in_the_bar(laptop, minutes):
    for name, value in {"from": "soon", "partition": "3", "field": "n", "position": "x", "as": "xml", "found": "-1"}.items():
        page = laptop.visitor().get(minutes, {name: value, "text": "kept"})
        assert page.status == 400 and name in page.texts(".notice.bad")[0] and page.select("[value=kept]")
    for place in ("0/x", "0/-1", "0/999", f"0/{2**63 - 1}"):
        assert laptop.visitor().get(f"{minutes}/{place}").status == 404


@pytest.mark.complaint(15)
def test_a_bar_of_the_histogram_leads_to_its_records(laptop, minutes):
    bars = eventually(lambda: laptop.visitor().get(minutes).select(".histogram a"))
    assert len(bars) == 60 and all(bar.title.text.startswith("2 offsets") for bar in bars)
    assert numbers(walk(laptop.visitor(), bars[5]["href"])[0]) == [10, 11]


@pytest.mark.complaint(14)
def test_a_compacted_topic_is_paged_by_records(laptop):
    topic, visitor = laptop.topic(settings={"cleanup.policy": "compact"}), laptop.visitor()
    laptop.produce(topic, [{"key": str(n // 100), "value": str(n)} for n in range(6000)])
    laptop.weir("topic", "clean", topic, "--wait")
    path, kept = f"topics/{topic}/records", [str(n) for n in range(99, 6000, 100)]
    eventually(lambda: [row["Offset"] for row in visitor.get(path, order="oldest").rows("records")] == kept[:50])
    assert walk(visitor, path, order="oldest")[0] == kept == walk(visitor, path)[0][::-1]
    gone = visitor.get(f"{path}/0/150")
    assert gone.status == 404 and "compaction" in gone
    assert [visitor.get(gone.link(side)).texts("#value") for side in ("Older", "Newer")] == [["99"], ["199"]]
    assert visitor.get(f"{path}/0/99", go="older").gaps == ["The partition has no older record."]


@pytest.mark.complaint(3)
@pytest.mark.parametrize("kind", [None, *SCHEMAS])
def test_a_64_bit_number_is_written_shown_and_exported_exactly(laptop, kind):
    topic, visitor = laptop.topic(), laptop.visitor()
    if kind:
        register(laptop, f"{topic}-value", SCHEMAS[kind], kind)
    page = visitor.act(f"topics/{topic}/write", value=DOCUMENT, key=ODD.to_bytes(8, "big").hex(), key_as="hex")
    assert str(ODD) in page.texts("#value")[0] and f"integer: {ODD}" in page
    assert not kind or (f"{kind} schema" in page and visitor.get(page.link("version 1")).status == 200)
    assert str(ODD) in walk(visitor, f"topics/{topic}/records")[0][0]
    assert all(str(ODD) in visitor.get(f"topics/{topic}/export", format=it) for it in ("decoded", "csv"))


def test_any_bytes_stay_text(laptop):
    topic, visitor, markup = laptop.topic(), laptop.visitor(), "</textarea><script>1</script>"
    shown = {markup: markup, "a\u202eb": r"a\u{202e}b", b"broken \xff": r"broken \xff", b"\0\x7f\0\0\1": "00 7f 00 00 01"}
    shown |= {'{\n  "a": 1.10\n}': '{"a": 1.10}', "": "empty", None: "tombstone"}
    laptop.produce(topic, [{"key": value, "value": value, "headers": {markup: value}} for value in shown])
    path = f"topics/{topic}/records"
    assert walk(visitor, path, order="oldest")[0] == list(shown.values())
    for page in (visitor.get(f"{path}/0/{offset}{form}") for offset in range(len(shown)) for form in ("", "/again")):
        assert page.status == 200 and "<script>" not in page.html and "\u202e" not in page.html
    assert "is not decoded" in visitor.get(f"{path}/0/3")
    assert "61 e2 80 ae 62" in visitor.get(f"{path}/0/1?as=hex")


def test_escaped_letters_of_json_are_found_and_shown_as_letters(laptop):
    topic, stored = laptop.topic(), r'{"city":"Z\u00fcrich","kept":"\\u00fc\u0022\u202e"}'
    laptop.produce(topic, [stored])
    for fields in ({"text": "Zürich"}, {"field": "city=Zürich"}):
        assert walk(laptop.visitor(), f"topics/{topic}/records", **fields)[0] == [stored.replace(r"Z\u00fc", "Zü")]
    assert all(stored in laptop.visitor().get(f"topics/{topic}/records/0/0{view}") for view in ("?as=text", "/again"))


def test_a_value_of_50_mb_is_cut_and_downloaded_whole(laptop):
    topic, visitor, value = laptop.topic(settings={"max.message.bytes": 60_000_000}), laptop.visitor(), b"<html>text" * 5_000_000
    laptop.produce(topic, [value], {"message.max.bytes": 60_000_000})
    table = eventually(lambda: (page := visitor.get(f"topics/{topic}/records")).rows("records") and page)
    page = visitor.get(table.link("0"))
    assert all("50 MB" in it and len(it.body) < 110_000 for it in (table, page)) and "Only its start" in page
    download = visitor.get(page.link("Download the value"))
    assert download.headers["Content-Disposition"].startswith("attachment")
    assert download.headers["Content-Type"] == "application/octet-stream"
    assert hash(download.body) == hash(value)
    assert "too large" in visitor.act(page.link("Send again"))


def test_the_escapes_of_html_do_not_swell_the_page_of_a_record(laptop):
    topic, quotes = laptop.topic(), '"' * 30_000
    headers = {f"{number}{quotes[:200]}": quotes[:200] for number in range(50)}
    laptop.produce(topic, [{"key": quotes, "value": quotes, "headers": headers}])
    page = laptop.visitor().wait_for(f"topics/{topic}/records/0/0")
    assert len(page.body) < 110_000 and page.text.count("Only its start") == 2
    assert page.texts("#value")[0].startswith(quotes[:5000]) and len(page.select("#headers dt")) == 50


def test_an_aborted_record_is_listed_only_on_request(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    open_transaction(laptop, topic, topic, "withdrawn").abort_transaction(PATIENCE_S)
    # The marker is written after the answer to the producer.
    eventually(lambda: visitor.get("topics", q=topic).rows("topics")[0]["Offset count"] == "2")
    values, page = walk(visitor, f"topics/{topic}/records")
    assert not values and "no committed record" in page
    assert walk(visitor, f"topics/{topic}/records", uncommitted="on")[0] == ["withdrawn"]
    assert "aborted" in visitor.get(f"topics/{topic}/records/0/0")


def test_the_live_view_has_each_new_record_or_says_what_it_skips(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    laptop.produce(topic, ["before"])

    def step(page, values):
        laptop.produce(topic, values)
        return eventually(lambda: (newer := visitor.get(page.link("Continue"))).rows("records") and newer)

    page = step(visitor.get(f"topics/{topic}/records", order="live"), ["first"])
    assert page.texts("td.value") == ["first"]
    page = step(page, ["flood"] * 2000)
    skipped = f"{2000 - len(page.texts('td.value')):,} offsets"
    assert f"Skipped {skipped}" in page
    page = step(page, ["last"])
    assert page.texts("td.value") == ["last"] and f"{skipped} skipped" in page


def test_a_partition_without_a_leader_is_named_and_never_taken_for_empty(new_cluster):
    cluster = new_cluster(nodes=2)
    cluster.weir("topic", "create", "split", "--partitions", 2, "--replication-factor", 1)
    cluster.settle()
    cluster.produce("split", [{"value": "v", "partition": index} for index in (0, 1)])
    cluster.nodes[2].kill()
    visitor = cluster.visitor()
    page = eventually(lambda: (page := visitor.get("topics/split/records")).rows("records") and page)
    lost = 1 - int(page.rows("records")[0]["Partition"])
    assert f"partition {lost}" in " ".join(page.gaps) and "whole range" not in page
    assert f"An unknown number of offsets is left in partition {lost}." in page
    assert visitor.get("topics/split/export").status == 503


def test_a_partition_without_a_leader_leaves_the_other_offsets_of_a_transaction(new_cluster):
    cluster = new_cluster(nodes=3)
    cluster.weir("topic", "create", "split", "--partitions", 3, "--replication-factor", 1)
    cluster.settle()
    producer = open_transaction(cluster, "open", "split")
    for index in (1, 2):
        producer.produce("split", "{}", partition=index)
    assert producer.flush(PATIENCE_S) == 0
    cluster.nodes[3].kill()
    visitor = cluster.visitor()

    def shows_the_others():
        page = visitor.get("transactions/open")
        assert sorted(row["Offsets withheld"] for row in page.rows("partitions")) == ["1", "1", "–"]
        return page

    assert "1 partition without a leader" in " ".join(eventually(shows_the_others).gaps)
