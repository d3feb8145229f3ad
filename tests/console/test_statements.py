"""The sentences about tombstones, histograms, dead letters, groups and clients also hold in the rarer cases."""

import time

from harness import eventually
from scenes import register
from test_pitfalls import at_minute, topic_with
from test_queues import connect


def test_a_command_that_writes_fewer_tombstones_than_its_form_says_so(laptop):
    topic = topic_with(laptop, [{"key": "k", "value": "v", "partition": it} for it in (0, 1)], 2)
    path, visitor = f"topics/{topic}/write", laptop.visitor()
    assert "only one tombstone" in visitor.preview(path, key="6b", key_as="hex", value_as="null")
    assert "only one tombstone" not in visitor.preview(path, key="k", value_as="null")


def test_a_tombstone_finds_a_key_with_a_schema(laptop):
    topic, visitor = laptop.topic(partitions=3), laptop.visitor()
    register(laptop, f"{topic}-key", '"long"')
    for key in (1, 1000):
        visitor.act(f"topics/{topic}/write", key=key, value="v", partition=2)
        assert "records of its key in partition 2" in visitor.preview(f"topics/{topic}/write", key=key, value_as="null")


def test_a_histogram_says_that_it_ignores_a_range_of_offsets(laptop):
    path, visitor = f"topics/{topic_with(laptop, map(at_minute, range(9)))}/records", laptop.visitor()
    eventually(lambda: "The bars ignore" in visitor.get(path, {"from": 5, "partition": 0}))
    assert "The bars ignore" not in visitor.get(path)


def test_a_letter_without_a_copy_is_no_tombstone(laptop):
    fields = {"group": "workers", "topic": laptop.topic(), "partition": "0", "offset": "0"}
    topic = topic_with(laptop, [{"headers": {f"__dlq.errors.{name}": value for name, value in fields.items()}}])
    assert [row["Value"] for row in laptop.visitor().get(f"topics/{topic}/dead-letters").rows("letters")] == ["no copy"]


def test_a_letter_names_its_timestamp_and_its_hex_digits_as_such(laptop):
    letter = {"value": "a\r\n", "headers": connect(laptop.topic(partitions=2), 0), "timestamp": int(time.time() + 1800) * 1000}
    page = laptop.visitor().get(f"topics/{topic_with(laptop, [letter])}/dead-letters/0/0")
    assert page.facts["Timestamp"].startswith("in ") and "its bytes in hex" in page


def test_the_next_record_of_a_group_at_offset_0_is_the_first_that_is_left(laptop):
    topic, visitor = topic_with(laptop, ["v"] * 5), laptop.visitor()
    visitor.act(f"topics/{topic}/trim", before=3, sure=True)
    assert visitor.get(f"topics/{topic}/records/0/0", go="first").path.endswith("/0/3")


def test_a_topic_claims_nothing_about_idle_writers_and_explains_their_counts(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    assert "No writer was found" in visitor.get(f"topics/{topic}")
    laptop.produce(topic, ["v"])
    eventually(lambda: "open and lately closed connections" in visitor.get(f"topics/{topic}"))
