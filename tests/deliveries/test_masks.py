"""The checks and counts of masks and filters, and the choice of schemas."""

import hashlib
import json
import struct
from pathlib import Path

from calls import deliver, letters
from feeds import Feed
from harness import eventually, register, secret_file, unique
from rig import consume, described, rows, until
from test_redrive import events, redrive


def person(*fields):
    return {"type": "record", "name": "Person", "fields": list(fields)}


def counts(cluster, name, expected):
    """Waits until the masks and filters have these numbers of matched and checked records."""
    return described(cluster, name, lambda it: {each["value"]: (each["matched"], each["checked"]) for each in it["matches"]} == expected)


def lines(cluster, name, count):
    place = described(cluster, name, lambda it: it["counts"]["records"] >= count)["place"]
    found = [json.loads(line) for file in Path(place.removeprefix("file://")).rglob("*.jsonl") for line in file.read_text().splitlines()]
    return sorted(found, key=lambda line: line["offset"])


def test_matches_are_counted_once_over_nodes_and_restarts_and_a_mask_without_any_is_named(new_cluster, tmp_path):
    cluster = new_cluster(nodes=2, settings={"delivery.directories": tmp_path})
    topic, pattern = cluster.topic("counted", 4), '{"headers": {"tenant": ["a"]}}'
    event = {"schema": None, "payload": {"op": "u", "before": {"email": "secret"}, "after": {"email": "secret", "n": 1}}}
    records = [{"value": json.dumps(event), "partition": n % 4, "headers": {"tenant": "b" if n % 3 else "a"}} for n in range(300)]
    cluster.produce(topic, records)
    options = ["--files", "--to", tmp_path / "out", "--interval=1s", "--filter", pattern, "--omit=after.email", "--hash=phone"]
    assert "--hash phone matches none of the topic's newest records" in cluster.weir("delivery", "create", topic, *options, check=False).stderr
    assert cluster.json("delivery", "list") == []
    cluster.weir("delivery", "create", topic, *options, "--optional-masks", check=False)
    counts(cluster, topic, {"after.email": (100, 100), "phone": (0, 100), pattern: (100, 300)})
    assert "secret" not in json.dumps(lines(cluster, topic, 100))
    assert "--hash phone has matched no record" in cluster.weir("delivery", "describe", topic)
    eventually(lambda: "--hash phone has matched no record" in cluster.weir("health", check=False).stdout)

    cluster.nodes[2].stop()
    cluster.nodes[2].start()
    cluster.settle()
    assert "delivered earlier keep" in cluster.weir("delivery", "alter", topic, "--hash=phone", "--hash=n", check=False).stderr
    cluster.produce(topic, records)
    counts(cluster, topic, {"after.email": (200, 200), "phone": (0, 200), "n": (100, 100), pattern: (200, 600)})


def test_a_mask_on_an_empty_topic_is_checked_before_the_first_record_is_sent(laptop, endpoint):
    topic = laptop.topic()
    laptop.weir("delivery", "create", topic, "--http", endpoint.url, "--event=json", "--omit=emial")
    laptop.produce(topic, ['{"email": "secret", "n": 1}'])
    assert "--omit emial matches none of the topic's first records" in json.dumps(until(laptop, topic, status="stopped"))
    assert not endpoint.calls
    laptop.weir("delivery", "alter", topic, "--omit=email", "--yes")
    # Once a mask has matched, a record may lack its field.
    laptop.produce(topic, ['{"n": 2}'])
    eventually(lambda: [it["value"] for it in events(endpoint)] == [{"n": 1}, {"n": 2}])


def test_a_pattern_whose_masks_cannot_be_checked_is_refused(laptop):
    create = ["delivery", "create", unique(), "--topic-pattern", f"{laptop.topic()}*", "--files", "--omit=crad"]
    assert "--omit crad cannot be checked" in laptop.weir(*create, check=False).stderr


def test_the_letter_of_a_masked_delivery_shows_nothing_of_its_record_and_is_redriven_whole(laptop, endpoint):
    sent = [{"key": "secret key", "value": '{"card": "secret", broken', "headers": {"token": "secret"}}]
    name = deliver(laptop, sent, "--http", endpoint.url, "--event=json", "--omit=card")
    (letter,) = consume(laptop, f"{name}.dead-letters", 1)
    assert "secret" not in repr([letter.key(), letter.value(), letter.headers()])
    assert "secret" not in laptop.weir("dead-letter", "show", 0, "--delivery", name)
    laptop.weir("topic", "trim", name, "--before", 1, "--yes")
    laptop.weir("delivery", "alter", name, "--unset", "omit")
    assert redrive(laptop, name, "--include-superseded")[1] == {"delivered": 1}
    ((key, value, headers),) = [(it["key"], it["value"], it["headers"]) for it in events(endpoint)]
    assert (key, value) == (sent[0]["key"], sent[0]["value"]) and "secret" in json.dumps(headers)


def test_an_encrypted_letter_of_a_deleted_delivery_does_not_double_its_record(laptop, endpoint):
    name = deliver(laptop, ['{"card": "secret", broken'], "--http", endpoint.url, "--event=json", "--omit=card")
    consume(laptop, f"{name}.dead-letters", 1)
    laptop.weir("delivery", "delete", name, "--yes")
    assert "it is encrypted" in laptop.weir("topic", "redrive", f"{name}.dead-letters", "--to", name, check=False).stderr
    assert len(laptop.weir("consume", name, "--from", "earliest", "-e").splitlines()) == 1


def test_a_record_that_the_filter_cannot_read_reaches_no_endpoint(laptop, endpoint):
    sent = ['{"tenant": "a"}', '{"tenant": "b", broken', '{"tenant": "b"}']
    name = deliver(laptop, sent, "--http", endpoint.url, "--event=json", "--filter", '{"value": {"tenant": ["a"]}}')
    assert "the filter cannot read" in letters(laptop, name, 1)[sent[1].encode()]
    until(laptop, name, lag=0)
    assert [it["offset"] for it in events(endpoint)] == [0]


def test_hashes_have_the_clusters_key_unless_they_are_given_one(laptop, new_cluster, new_endpoint):
    def hashed(cluster):
        endpoint = new_endpoint()
        deliver(cluster, ['{"email": "ann"}'], "--http", endpoint.url, "--event=json", "--hash=email")
        return eventually(lambda: events(endpoint))[0]["value"]["email"]

    first = hashed(laptop)
    assert first == hashed(laptop)
    assert len({first, hashed(new_cluster()), hashlib.sha256(b"ann").hexdigest()}) == 3


def test_a_mask_follows_a_renamed_field_and_a_path_that_the_schema_lacks_is_refused(laptop):
    topic, number = laptop.topic(), {"name": "n", "type": "int"}
    old = register(laptop, f"{topic}-value", person({"name": "email", "type": "string"}, number))
    new = register(laptop, f"{topic}-value", person({"name": "contact", "type": "string", "aliases": ["email"]}, number))
    laptop.produce(topic, [tag + b"\x0csecret\x02" for tag in (old, new)])
    for path, advice in {"emaill": "did you mean email", "/email/x": "join names by dots", "key.id": "--hash key.id"}.items():
        assert advice in laptop.weir("delivery", "create", topic, "--table", "--omit", path, check=False).stderr
    for path in ("email", "contact"):
        name = unique(path).replace("-", "_")
        laptop.weir("delivery", "create", name, "--topic", topic, "--table", "--interval=1s", "--omit", path)
        assert [{key: value for key, value in row.items() if key[0] != "_"} for row in rows(laptop, name, 2)] == [{"n": 1}] * 2
        counts(laptop, name, {path: (2, 2)})


def test_only_schemas_of_the_topic_decode_and_a_named_format_reads_numbers(laptop):
    topic, subject = laptop.topic(), f"{unique()}-value"
    tag = register(laptop, subject, {"type": "string", "doc": subject})
    key = tag + b"\x04ab"
    laptop.produce(topic, [{"key": key, "value": tag + b"\x08text"}])

    def delivered(*options):
        name = unique()
        said = laptop.weir("delivery", "create", name, "--topic", topic, "--files", "--interval=1s", *options, check=False).stderr
        (line,) = lines(laptop, name, 1)
        return line["key"], line["value"], "not registered for the topic" in said

    undecoded = (tag + b"\x08text").decode()
    assert delivered() == (key.decode(), undecoded, True)
    assert delivered("--schema-subject", subject, "--key-format=long") == (struct.unpack(">q", key)[0], "text", False)

    sums = laptop.topic()
    laptop.produce(sums, [{"key": struct.pack(">i", 7), "value": struct.pack(">q", 20_000_000)}, "text"])
    laptop.weir("delivery", "create", sums, "--table", "--interval=1s", "--key-format=int", "--value-format=long")
    assert [(row["_key"], row["value"]) for row in rows(laptop, sums.replace("-", "_"), 1)] == [("7", 20_000_000)]
    described(laptop, sums, lambda it: it["counts"]["dead_letters"] == 1)


def test_keys_keep_their_form_after_a_later_schema_and_in_a_later_delivery(laptop):
    feed = Feed(laptop, partitions=1)
    schema = {"type": "string", "doc": feed.topic}
    # This long begins like the tag of a schema that fits it.
    key = register(laptop, f"{unique()}-key", schema) + b"\x04ab"

    def keys_after_one_more():
        laptop.produce(feed.topic, [{"key": key, "value": "{}"}])
        feed.count += 1
        return {row["_key"] for row in rows(laptop, feed.name, feed.count)}

    feed.create()
    assert keys_after_one_more() == {"\\x" + key.hex()}
    assert key.startswith(register(laptop, f"{feed.topic}-key", schema))
    assert len(keys_after_one_more()) == 1
    feed.command("delete", "--yes")
    assert "another --key-format" in feed.create("--key-format=long", check=False).stderr
    feed.create()
    assert len(keys_after_one_more()) == 1

    feed.command("delete", "--purge", "--yes")
    feed.create()
    assert {row["_key"] for row in rows(laptop, feed.name, 3)} == {"ab"}
    assert "another --key-format" in feed.command("alter", "--key-format=bytes", check=False).stderr

    feed.command("delete", "--purge", "--yes")
    first, second = (["--hash=key", "--hash-key-file", secret_file(laptop, text)] for text in ("first secret", "second secret"))
    feed.create(*first)
    feed.wait()
    feed.command("delete", "--yes")
    for options in (second, ["--hash=key"]):
        assert "another --hash-key-file" in feed.create(*options, check=False).stderr
    feed.create(*first)
    assert len(keys_after_one_more()) == 1
