"""The way of a record up to its target: transactions, schemas, filters, masks, dead letters, retention and lost logs."""

import base64
import gzip
import hmac
import io
import json
import random
import shutil
from contextlib import closing
from pathlib import Path

import fastavro
import pytest
from confluent_kafka import TopicPartition
from harness import PATIENCE_S, eventually, register, secret_file, unique
from rig import consume, described, rows

ITEM = {"type": "record", "name": "Item", "fields": [{"name": "sku", "type": "string"}, {"name": "card", "type": "string"}]}
FIELDS = {"e_mail": "string", "phone": "long", "items": {"type": "array", "items": ITEM}}
AVRO = {"type": "record", "name": "Order", "fields": [{"name": name, "type": kind} for name, kind in FIELDS.items()]}
PROTOBUF = """syntax = "proto3"; message Order { string e_mail = 1; int64 phone = 2; repeated Item items = 3; }
message Item { string sku = 1; string card = 2; }"""
UNKNOWN_ID = b"\0\x7f\0\0\0"


def order(phone):
    return {"e_mail": "secret@a", "phone": phone, "items": [{"sku": "s", "card": "secret"}]}


def in_all_formats(cluster, topic, *phones):
    """Returns each order as JSON, as Avro, as Avro with the id in a header, and as Protobuf."""
    avro_id, protobuf_id = register(cluster, f"{topic}-value", AVRO), register(cluster, f"{topic}-Order", PROTOBUF, "PROTOBUF")
    records = []
    for phone in phones:
        fastavro.schemaless_writer(avro := io.BytesIO(), AVRO, order(phone))
        records += [
            {"value": json.dumps(order(phone))},
            {"value": avro_id + avro.getvalue()},
            {"value": avro.getvalue(), "headers": [("__value_schema_id", avro_id)]},
            {"value": protobuf_id + b"\0\n\x08secret@a\x10%c\x1a\x0b\n\x01s\x12\x06secret" % phone},
        ]
    return records


def hook(cluster, topic, endpoint, *options):
    """Creates a delivery with the name of its topic."""
    cluster.weir("delivery", "create", topic, "--http", endpoint.url, "--from", "beginning", *options)


def called(endpoint):
    """Returns the records of Lambda's events by their offsets."""
    return {record["offset"]: record for call in endpoint.calls for some in call.json()["records"].values() for record in some}


def reached(cluster, name, offset):
    return described(cluster, name, lambda it: it["partitions"][0]["offset"] == offset)


def halted(cluster, name, status, words):
    return described(cluster, name, lambda it: it["status"] == status and words in json.dumps(it["obstacles"]))


def log_start(cluster, topic):
    with closing(cluster.consumer(unique())) as consumer:
        return consumer.get_watermark_offsets(TopicPartition(topic, 0), PATIENCE_S)[0]


def test_only_committed_records_are_delivered_and_the_position_passes_markers_and_aborted_ones(laptop, endpoint):
    topic, producer = laptop.topic(), laptop.producer({"transactional.id": unique(), "transaction.timeout.ms": 600_000})
    producer.init_transactions(PATIENCE_S)
    producer.list_topics(topic, PATIENCE_S)
    hook(laptop, topic, endpoint)
    for turn, end in enumerate([producer.abort_transaction, producer.commit_transaction, producer.abort_transaction]):
        producer.begin_transaction()
        producer.produce(topic, "x")
        producer.flush(PATIENCE_S)
        reached(laptop, topic, 2 * turn)
        assert 2 * turn not in called(endpoint)
        end(PATIENCE_S)
    assert reached(laptop, topic, 6)["lag"] == 0
    assert list(called(endpoint)) == [2]


def test_a_filter_reads_every_format_and_a_bad_record_is_set_aside_with_its_bytes(laptop, endpoint):
    topic = laptop.topic()
    records = in_all_formats(laptop, topic, 5, 50)
    cut = {"key": b"\xff", "value": records[1]["value"][:9], "headers": [("a", b"1"), ("a", None)], "timestamp": 1234}
    laptop.produce(topic, [*records, cut, UNKNOWN_ID + b"\xff", "text", {"key": "tombstone"}])
    pattern = {"value": {"phone": [{"numeric": [">", 10]}], "e_mail": [{"suffix": "@a"}], "items": {"sku": ["s"]}}}
    hook(laptop, topic, endpoint, "--filter", json.dumps(pattern))

    reached(laptop, topic, 12)
    described(laptop, topic, lambda it: [it["counts"][name] for name in ("records", "filtered", "dead_letters")] == [4, 5, 3])
    assert list(called(endpoint)) == [4, 5, 6, 7]
    assert base64.b64decode(called(endpoint)[5]["value"]) == records[5]["value"]
    letter, *unreadable = consume(laptop, f"{topic}.dead-letters", 3)
    assert [it.value() for it in unreadable] == [UNKNOWN_ID + b"\xff", b"text"]
    assert (letter.key(), letter.value(), letter.headers()[:2]) == (cut["key"], cut["value"], cut["headers"])
    told = {name.removeprefix("__dlq.errors."): value.decode() for name, value in letter.headers()[2:]}
    assert "does not fit schema" in told.pop("message")
    assert told.pop("delivery.signature").startswith("1.0.0.")
    assert told == {"topic": topic, "partition": "0", "offset": "8", "timestamp": "1234", "delivery.name": topic}


def test_a_mask_gives_the_same_in_every_target_and_format_and_lets_nothing_through(laptop, new_endpoint):
    def hashed(text):
        return hmac.new(b"pepper and salt!", text.encode(), "sha256").hexdigest()

    def bulk(call):
        return 200, {"errors": False, "items": [{"index": {"status": 201}}] * (call.body.count(b"\n") // 2)}

    topic, function, plain, index = laptop.topic(), new_endpoint(), new_endpoint(), new_endpoint(bulk)
    escaped = {"value": json.dumps(order(7)).replace('"card"', '"card": "secret", "c\\u0061rd"')}
    records = [*in_all_formats(laptop, topic, 7), escaped, {"value": "secret"}, {"value": '{"items": "secret"}'}]
    laptop.produce(topic, [it | {"key": "secret", "headers": [*it.get("headers", []), ("token", "secret")]} for it in records])
    mask = ["--omit=items.card", "--omit=headers.token", "--hash=e_mail", "--hash=phone", "--hash=key"]
    mask += ["--hash-key-file", secret_file(laptop, "pepper and salt!")]
    targets = {
        "table": ["--table", "--interval=1s"],
        **{kind: ["--files", "--interval=1s", "--file-format", kind, "--compression=gzip"] for kind in ("jsonl", "csv")},
        "function": ["--http", function.url],
        "plain": ["--http", plain.url, "--event=json"],
        "index": ["--opensearch", index.url],
    }
    for kind, options in targets.items():
        laptop.weir("delivery", "create", f"{topic}-{kind}", "--topic", topic, "--from=beginning", "--wait=0s", *options, *mask)
    # Files are published after their position is stored, and counted after that.
    for kind in targets:
        described(laptop, f"{topic}-{kind}", lambda it: it["counts"]["records"] >= 5)
    places = {kind: reached(laptop, f"{topic}-{kind}", 7)["place"] for kind in targets}

    def files(kind):
        return b"".join(gzip.decompress(file.read_bytes()) for file in Path(places[kind].removeprefix("file://")).rglob("*.gz"))

    table = rows(laptop, f"{topic}-table".replace("-", "_"), 5)
    expected = {"e_mail": hashed("secret@a"), "phone": hashed("7"), "items": [{"sku": "s"}]}
    assert [{name: row[name] for name in expected} for row in table] == [expected] * 5
    events = [it | {part: base64.b64decode(it[part]) for part in ("key", "value")} for it in called(function).values()]
    assert [json.loads(event["value"]) for event in events] == [expected] * 5
    bodies = [[call.body for call in endpoint.calls] for endpoint in (plain, index)]
    for text in map(str, [table, events, files("jsonl"), files("csv"), *bodies]):
        assert not any(word in text for word in ("secret", "card", "token")), text
        assert all(hashed(clear) in text for clear in ("secret@a", "7")), text
    assert {table[0]["_key"], events[0]["key"].decode()} == {hashed("secret")}
    for kind in targets:
        described(laptop, f"{topic}-{kind}", lambda it: it["counts"]["dead_letters"] == 2)


def test_a_delivery_waits_for_its_letters_and_a_new_topic_takes_large_ones(laptop, endpoint):
    topic, small = laptop.topic(settings={"max.message.bytes": 4 << 20}), laptop.topic()
    large = random.Random(1).randbytes(2 << 20)
    laptop.produce(topic, [large, "{}"], {"message.max.bytes": 4 << 20})
    hook(laptop, topic, endpoint, "--filter", '{"value": {"a": [{"exists": false}]}}', "--dead-letters", small)
    assert halted(laptop, topic, "waiting", "raise max.message.bytes")["partitions"][0]["offset"] == 0
    laptop.weir("delivery", "alter", topic, "--unset", "dead-letters")
    reached(laptop, topic, 2)
    assert consume(laptop, f"{topic}.dead-letters", 1)[0].value() == large


def test_a_batch_that_decompresses_beyond_a_chunk_is_delivered(laptop, endpoint):
    topic, settings = laptop.topic(), {"compression.type": "zstd", "linger.ms": 500, "batch.size": 1 << 26, "message.max.bytes": 1 << 26}
    laptop.produce(topic, [{"key": str(number), "value": "x" * 100_000, "partition": 0} for number in range(200)], settings)
    hook(laptop, topic, endpoint, "--filter", '{"key": [{"suffix": "99"}]}')
    reached(laptop, topic, 200)
    assert list(called(endpoint)) == [99, 199]


def test_a_topic_that_is_created_again_stops_the_delivery_until_it_gets_a_new_start(laptop, endpoint):
    topic = laptop.topic()
    laptop.produce(topic, ["old"])
    hook(laptop, topic, endpoint)
    reached(laptop, topic, 1)
    laptop.weir("topic", "delete", topic, "--yes")
    laptop.weir("topic", "create", topic, "--partitions", 1)
    laptop.produce(topic, ["new"] * 3)
    halted(laptop, topic, "stopped", "was deleted")
    assert list(called(endpoint)) == [0]
    laptop.weir("delivery", "alter", topic, "--from", "beginning")
    reached(laptop, topic, 3)
    assert [base64.b64decode(record["value"]) for record in called(endpoint).values()] == [b"new"] * 3


def test_an_absent_registry_or_leader_is_waited_for_and_a_log_that_was_cut_stops_the_delivery(new_cluster, new_endpoint):
    cluster, raw, decoding, cut = new_cluster(nodes=2), new_endpoint(), new_endpoint(), new_endpoint()
    framed, lost = cluster.topic(), cluster.topic()

    def move(topic, node):
        def has_moved():
            partition = cluster.producer().list_topics(topic, PATIENCE_S).topics[topic].partitions[0]
            return (partition.leader, partition.replicas) == (node, [node])

        cluster.weir("partition", "move", f"{topic}-0={node}")
        eventually(has_moved)
        cluster.settle()

    register(cluster, unique(), AVRO)
    hook(cluster, framed, decoding, "--schema-format=json")
    hook(cluster, f"{framed}-raw", raw, "--topic", framed)
    hook(cluster, lost, cut)
    for count, node in enumerate([1, 2], 1):
        move(lost, node)
        cluster.produce(lost, ["a change of leader cuts nothing"])
        reached(cluster, lost, count)
    move(framed, 1)
    move("_schemas", 2)
    cluster.nodes[2].stop()
    cluster.produce(framed, [{"value": "x", "headers": [("__value_schema_id", UNKNOWN_ID)]}])
    reached(cluster, f"{framed}-raw", 1)
    assert halted(cluster, framed, "waiting", "schema registry")["counts"]["dead_letters"] == 0
    halted(cluster, lost, "waiting", "cannot be read")

    # The new log grows beyond the position, so that only its epoch tells of the cut.
    cluster.weir("delivery", "pause", lost)
    described(cluster, lost, lambda it: it["partitions"][0]["node"] is None)
    cluster.weir("partition", "move", f"{lost}-0=1")
    eventually(lambda: cluster.weir("partition", "elect", "--unclean", f"{lost}-0"))
    cluster.produce(lost, ["new"] * 5)
    cluster.weir("delivery", "resume", lost)
    halted(cluster, lost, "stopped", "was truncated")
    assert list(called(cut)) == [0, 1]

    cluster.nodes[2].start()
    assert consume(cluster, f"{framed}.dead-letters", 1)[0].value() == b"x"


def test_retention_and_compaction_wait_also_over_a_restart_and_a_gap_is_counted(new_cluster, new_endpoint, tmp_path):
    disk = shutil.disk_usage(tmp_path)
    if disk.free < min(15 << 30, disk.total // 4):
        pytest.skip("a disk with less than 10 GiB and a fifth free holds nothing back, and this one is near that")
    settings = {"log.retention.check.interval.ms": 100, "log.cleaner.backoff.ms": 100}
    settings |= {"bucket.url": tmp_path, "bucket.upload.interval.ms": 100}
    cluster = new_cluster(settings=settings)
    # For other topics, retention begins only half a minute after each start.
    tiered = {"remote.storage.enable": "true"}
    rules = [{"retention.ms": 1} | tiered, {"retention.bytes": 0} | tiered, {"cleanup.policy": "compact", "max.compaction.lag.ms": 1}]
    held = {cluster.topic(settings=rule): new_endpoint() for rule in rules}
    free = [cluster.topic(settings=rule) for rule in rules]
    records = [{"key": "same", "value": "x"}] * 5

    def wait_until_removed(topics, end):
        eventually(lambda: [log_start(cluster, topic) for topic in topics[:2]] == [end, end])
        eventually(lambda: consume(cluster, topics[2], 1)[0].offset() == end - 1)

    for topic, endpoint in held.items():
        hook(cluster, topic, endpoint)
        endpoint.stop()
    cluster.nodes[1].stop()
    cluster.nodes[1].start()
    for topic in held:
        cluster.produce(topic, records)
    cluster.nodes[1].stop()
    cluster.nodes[1].start()
    for topic in free:
        cluster.produce(topic, records)
    wait_until_removed(free, 5)
    assert [consume(cluster, topic, 1)[0].offset() for topic in held] == [0, 0, 0]

    for endpoint in held.values():
        endpoint.start()
    wait_until_removed(list(held), 5)
    assert [len(called(endpoint)) for endpoint in held.values()] == [5, 5, 5]

    topic, endpoint = next(iter(held.items()))
    cluster.weir("delivery", "pause", topic)
    cluster.nodes[1].stop()
    cluster.nodes[1].settings["delivery.retention.hold.ms"] = 1
    cluster.nodes[1].start()
    cluster.produce(topic, records)
    eventually(lambda: log_start(cluster, topic) == 10)
    cluster.weir("config", "set", "topic", topic, "retention.ms=-1")
    cluster.weir("delivery", "resume", topic)
    described(cluster, topic, lambda it: it["counts"]["skipped"] == 5)
    cluster.produce(topic, ["after the gap"])
    eventually(lambda: 10 in called(endpoint))
