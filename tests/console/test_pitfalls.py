"""Cases that users of other consoles have reported as bugs, and their close relatives."""

import json
from contextlib import closing

import pytest
from harness import eventually, unique
from scenes import commit, delivery, register
from steps import as_a_browser_sends, walk

NEW_YEAR_MS = 1_704_067_200_000
DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}


def avro_record(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def topic_with(cluster, records, partitions=1):
    topic = cluster.topic(partitions=partitions, settings={"retention.ms": -1})
    cluster.produce(topic, records)
    return topic


def at_minute(minute, partition=0):
    return {"value": str(minute), "partition": partition, "timestamp": NEW_YEAR_MS + minute * 60_000}


def found(cluster, topic, **fields):
    return walk(cluster.visitor(), f"topics/{topic}/records", **fields)[0]


def test_repeated_null_and_empty_headers_are_shown_and_found_apart(laptop):
    topic = topic_with(laptop, [{"value": "v", "headers": [("a", "1"), ("a", "2"), ("n", None), ("e", "")]}])
    assert "a 1 a 2 n null e empty" in laptop.visitor().get(f"topics/{topic}/records/0/0")
    assert [it for it in ("a=1", "a=2", "n", "n=", "e=") if not found(laptop, topic, header=it)] == ["n="]


def test_pages_have_each_record_once_with_uneven_partitions_and_times_that_repeat(laptop):
    topic = topic_with(laptop, [at_minute(n * 7 % 5, n % 3 if n < 20 else 0) | {"value": str(n)} for n in range(130)], 4)
    for order in ("newest", "oldest"):
        assert sorted(map(int, found(laptop, topic, order=order))) == list(range(130))


def test_a_time_with_a_zone_means_the_end_of_a_partition_that_has_nothing_so_new(laptop):
    topic, group, time = topic_with(laptop, [at_minute(1), at_minute(20), at_minute(2, 1)], 3), unique(), "2024-01-01T01:10:00+01:00"
    assert found(laptop, topic, **{"from": time}) == ["20"]
    commit(laptop, group, topic, [2, 0, 0])
    rows = eventually(lambda: laptop.visitor().preview(f"groups/{group}/reset", to=time).rows("offsets"))
    assert [row["New"] for row in rows] == ["1", "1", "0"]


def test_a_time_that_is_taken_for_an_offset_gets_its_spelling(laptop):
    path = f"topics/{topic_with(laptop, map(at_minute, (50, 11)))}/records"
    assert f"write @{NEW_YEAR_MS}" in walk(laptop.visitor(), path, **{"from": NEW_YEAR_MS})[1]


def test_escaped_emoji_and_signs_are_shown_as_they_are_searched(laptop):
    shown = {r'["\ud83d\ude00\u4e2d"]': '["😀中"]', r'["\/a?b\u003d1\u0026c"]': '["/a?b=1&c"]', r'["\ud83d\n"]': r'["\ud83d\n"]'}
    topic = topic_with(laptop, list(shown))
    for text in shown.values():
        assert found(laptop, topic, text=text) == [text]


def test_a_change_of_one_setting_keeps_the_others(laptop):
    own = {"retention.ms": "3600001", "cleanup.policy": "delete,compact", "segment.ms": "7200001"}
    topic = laptop.topic(settings=own)
    laptop.visitor().act(f"topics/{topic}/change", {"retention.ms": "", "cleanup.policy": "", "settings": "max.message.bytes=2001\r\n"})
    eventually(lambda: {"2001", *own.values()} <= set(laptop.weir("config", "get", "topic", topic).split()))


def test_a_referenced_decimal_and_a_null_are_written_shown_and_found(laptop):
    topic, money, visitor = laptop.topic(), unique("com/shop/money"), laptop.visitor()
    register(laptop, money, avro_record("Money", amount=["null", DECIMAL]))
    order = avro_record("Order", price="Money", note=["null", "string"])
    assert visitor.act("new-schema", subject=f"{topic}-value", schema=json.dumps(order), references=f"Money={money}").status == 200
    value = '{"price":{"amount":40.50},"note":null}'
    assert visitor.act(f"topics/{topic}/write", value=value).status == 200
    assert found(laptop, topic, field="price.amount=40.5") == [value]


@pytest.mark.parametrize(
    ("union", "second_branch"),
    [
        (["int", "long"], b"\x02"),
        (["string", "bytes"], b"\x02a"),
        (["double", DECIMAL], b"\x02\x31"),
        ([{"type": "enum", "name": "State", "symbols": ["A"]}, "string"], b"\x02A"),
        ([avro_record("Created", id="int"), avro_record("Deleted", id="int")], b"\x02"),
    ],
)
def test_an_edit_of_one_field_keeps_the_branch_of_a_union_in_another(laptop, union, second_branch):
    topic, visitor = laptop.topic(), laptop.visitor()
    schema_id = register(laptop, f"{topic}-value", avro_record("Event", note="string", choice=union))
    value = schema_id.to_bytes(5, "big") + b"\x06old\x02" + second_branch
    laptop.produce(topic, [value])
    path = f"topics/{topic}/records/0/0/again"
    fields = as_a_browser_sends(visitor.get(path))
    copy = visitor.act(path, fields, value=fields["value"].replace("old", "new"))
    assert visitor.get(copy.link("Download the value")).body == value.replace(b"old", b"new")


def test_a_group_whose_offset_lies_outside_the_log_is_told_so(laptop):
    topic, group, visitor = topic_with(laptop, ["v"] * 5), unique(), laptop.visitor()
    commit(laptop, group, topic, [100])
    eventually(lambda: f"offset 100 in {topic}-0, which ends at 5" in visitor.get(f"groups/{group}"))
    assert "is up to date" not in visitor.get(f"groups/{group}")
    assert f"beyond the end of {topic}-0" in laptop.weir("group", "describe", group)
    assert [it["Verdict"] for it in visitor.get("groups", q=group).rows("groups")] == ["unknown"]
    commit(laptop, group, topic, [1])
    visitor.act(f"topics/{topic}/trim", before=3, sure=True)
    eventually(lambda: f"offset 1 in {topic}-0, whose records before 3 are deleted" in visitor.get(f"groups/{group}"))
    laptop.weir("group", "delete", group)


def test_the_page_of_a_missing_record_names_the_cause(laptop):
    topic, visitor = topic_with(laptop, ["v"] * 5), laptop.visitor()
    visitor.act(f"topics/{topic}/trim", before=3, sure=True)
    assert "The records before offset 3 are deleted" in visitor.get(f"topics/{topic}/records/0/2")
    assert "not written yet: the partition ends at 5" in visitor.get(f"topics/{topic}/records/0/5")


def test_a_group_is_not_up_to_date_in_a_partition_without_a_commit(laptop):
    topic, group = topic_with(laptop, [at_minute(0, 0), at_minute(0, 1)], 2), unique()
    commit(laptop, group, topic, [1])
    with closing(laptop.consumer(group)) as consumer:
        consumer.subscribe([topic])
        eventually(lambda: consumer.poll(0.1))
        eventually(lambda: f"no offset in {topic}-1" in laptop.visitor().get(f"groups/{group}"))


def test_a_queue_and_a_paused_delivery_show_what_a_trim_has_taken(new_cluster):
    cluster, name = new_cluster(), unique()
    cluster.weir("queue", "create", name)
    delivery(cluster, name, name)
    cluster.weir("delivery", "pause", name)
    cluster.produce(name, ["v"] * 10)
    visitor = cluster.visitor()
    visitor.act(f"topics/{name}/trim", before=8, sure=True)
    eventually(lambda: visitor.get(f"queues/{name}").facts.get("Missed") == "8")
    facts = visitor.get(f"deliveries/{name}").facts
    assert (facts["Lag"], facts["Missed"]) == ("2", "8")
    assert "charted lag can include offsets that were trimmed" in visitor.get(f"deliveries/{name}")
