"""The forms for records, quotas and topics say what they will do, and bookmarks are not taken for queues."""

import json
import uuid

import pytest
from harness import eventually, unique
from scenes import queue_with_dead_letters
from test_record_writes import stored

UUID = uuid.UUID(int=2**127 + 10)


def test_a_record_follows_the_newest_record_of_its_key(laptop):
    visitor, topic = laptop.visitor(), laptop.topic(partitions=6, settings={"retention.ms": -1})
    homes = [("user1", 1, 1000), ("user1", 3, 3000), ("user1", 5, 2000), ("other", 4, 4000)]
    laptop.produce(topic, [{"key": key, "value": "old", "partition": home, "timestamp": time} for key, home, time in homes])
    path, fields = f"topics/{topic}/write", {"key": "user1", "value": "new"}
    preview = visitor.preview(path, fields)
    assert "records in partition 3. Java's hash would give partition 0." in preview
    preview.run_command()
    assert visitor.act(path, fields).path.endswith("/3/2")
    assert visitor.act(f"topics/{topic}/records/4/0/again", fields).path.endswith("/3/3")
    assert "No record has exactly this key" in visitor.preview(path, key="absent", value="new")


def test_a_writer_without_the_right_to_read_gets_no_promise(secured):
    topic = secured.topic(partitions=2)
    visitor = secured.visitor(secured.user(f"--topic {topic} --operation write"))
    for fields in ({"value": "v"}, {"value_as": "null", "partition": 1}):
        page = visitor.preview(f"topics/{topic}/write", fields, key="k")
        assert "you may not read the topic" in page and "deletes the records" not in page
        assert "The record was written" in visitor.act(f"topics/{topic}/write", fields, key="k", sure=True)


@pytest.mark.parametrize(
    ("encoding", "text", "key"), [("long", "10", bytes(7) + b"\n"), ("integer", "-1", b"\xff" * 4), ("uuid", str(UUID), UUID.bytes)]
)
def test_a_tombstone_in_a_single_partition_needs_the_bytes_of_its_key(laptop, encoding, text, key):
    visitor, topic = laptop.visitor(), laptop.topic()
    laptop.produce(topic, [{"key": key, "value": "v"}])
    path, fields = f"topics/{topic}/write", {"key": text, "value_as": "null"}
    as_text = visitor.preview(path, fields)
    assert "deletes nothing" in as_text and "deletes the records" not in as_text
    preview = visitor.preview(path, fields, key_as=encoding)
    assert "deletes the records of its key in partition 0" in preview
    preview.run_command()
    visitor.act(path, fields, key_as=encoding, sure=True)
    original, *tombstones = stored(laptop, topic, ("key", "value"))
    assert tombstones == [[original[0], None]] * 2
    assert "Write the key as" in visitor.act(path, key="9" * 20, key_as=encoding)
    assert "deletes nothing" in laptop.weir("produce", topic, f"--key={text}", "--tombstone", check=False).stderr


def test_a_tombstone_for_a_named_partition_tells_where_its_key_stays(laptop):
    topic = laptop.topic(partitions=3)
    laptop.produce(topic, [{"key": "k", "value": "v", "partition": 2}])
    page = laptop.visitor().preview(f"topics/{topic}/write", key="k", value_as="null", partition=1)
    assert "deletes nothing. The key's records in partition 2 stay." in page and "deletes the records" not in page


def test_the_text_null_is_said_to_be_no_tombstone(laptop):
    path, visitor = f"topics/{laptop.topic()}/write", laptop.visitor()
    assert ["is no tombstone" in visitor.preview(path, key="k", value=it) for it in ("null", "nullable")] == [True, False]


def test_a_quota_takes_a_user_as_acls_spell_it(secured):
    visitor, name = secured.visitor(), unique("bob")
    principal = f"User:{name}"

    def expect_owners(*names):
        secured.settle()
        assert {it["entity"]["user"] for it in secured.json("quota", "list", "--for-user", principal)} == set(names)

    fields = {"for-user": principal, "value": "1MB"}
    assert f"No user {name} has a password" in visitor.preview("new-quota", fields)
    assert "No user" not in visitor.preview("new-quota", fields | {"for-user": "User:admin"})
    visitor.act("new-quota", fields)
    secured.weir("quota", "set", "--for-user", principal, "consumer_byte_rate=1MB")
    expect_owners(name)
    # Kafka's tools store such a name, and its quota must stay within reach.
    secured.weir("quota", "set", "--for-user", f"User:{principal}", "producer_byte_rate=2MB")
    expect_owners(name, principal)
    assert f"of user {principal}," in visitor.get(visitor.get("quotas", q=principal).link("Remove"))
    for left in ([name], []):
        secured.weir("quota", "delete", "--for-user", principal)
        expect_owners(*left)


def test_a_bookmark_is_neither_offered_nor_read_as_a_queue(laptop):
    visitor, queue = laptop.visitor(), unique("jobs")
    bookmark, purpose = f"{queue}.redrive", f"remembers which dead letters of queue {queue} are settled"
    queue_with_dead_letters(laptop, queue, ["a", "b"])
    laptop.weir("dead-letter", "retry", 0, "--queue", queue)
    found = visitor.get("search", q=queue)
    assert f"{queue} Queue" in found and bookmark not in found
    page = visitor.get(f"queues/{bookmark}")
    assert purpose in page and not page.commands
    for command in (["consume", "--max", 1, "--queue"], ["queue", "describe"]):
        assert purpose in laptop.weir(*command, bookmark, check=False).stderr
    headers = {"Content-Type": "application/json", "Accept": "*/*"}
    answer = visitor.request("POST", f"/queues/{bookmark}/receive?topic=dlq.{queue}", "{}", headers)
    assert purpose in json.loads(answer.body)["message"]
    eventually(lambda: laptop.json("queue", "describe", queue)["dead"] == 1)


def test_deleting_a_topic_names_the_queues_and_deliveries_that_need_it(new_cluster):
    cluster = new_cluster()
    source, target, letters = (cluster.topic() for _ in range(3))
    cluster.weir("queue", "create", "jobs")
    cluster.weir("delivery", "create", source, "--to-topic", target, "--dead-letters", letters)
    cluster.settle()
    uses = {"dlq.jobs": "the dead letters of queue jobs.", source: " reads ", target: " writes to ", letters: " keeps its dead letters in "}
    for topic, use in uses.items():
        (notice,) = cluster.visitor().get(f"topics/{topic}/delete").select("form .notice")
        assert use in notice.get_text()


def test_the_preview_of_settings_warns_of_rejections(laptop):
    visitor, path = laptop.visitor(), f"topics/{laptop.topic()}/change"
    assert "Writes without a key will be rejected" in visitor.preview(path, {"cleanup.policy": "compact"})
    assert "lists no setting retention.hours" in visitor.preview(path, settings="retention.hours=4")
    assert "lists no setting" not in visitor.preview(path, settings="schema.validation.value=payload")
