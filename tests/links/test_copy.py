"""The records, topics and settings that a link copies."""

import glob
import json
import os
import time

import pytest
import wire
from confluent_kafka import KafkaError
from harness import PATIENCE_S, eventually, metric, register, unique
from link import (
    ONE_BATCH,
    Link,
    filled,
    read,
    refusal,
    send,
    settings_of,
    topic_names,
    transaction,
    trim,
    wait_for_markers,
    write,
    write_error,
)


def compact(cluster, topic, remaining):
    """Ends the active segment with a record, and waits until so many records remain."""
    send(cluster.producer(), topic, [{"key": "last", "value": "last", "partition": 0}])
    eventually(lambda: sum(batch.count for batch in wire.log(cluster, topic).batches) == remaining)


def old_records(*pairs):
    """Returns records that are older than a segment of COMPACTED may grow."""
    return [{"key": key, "value": value, "partition": 0, "timestamp": int(time.time() - 600) * 1000} for key, value in pairs]


COMPACTED = {"cleanup.policy": "compact", "segment.ms": 300_000, "min.cleanable.dirty.ratio": 0}


def test_batches_of_every_codec_arrive_unchanged_and_the_copy_follows(source, here):
    topic = source.topic(partitions=2)
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        fields = {"key": codec, "value": codec * 200, "headers": {"codec": codec}, "timestamp": int(time.time() - 60) * 1000}
        send(source.producer({"compression.type": codec}), topic, [{**fields, "partition": n % 2} for n in range(6)])
    link = Link(source, here, topic).create()
    assert link.has_copied(topic, 2).end == 15
    write(source, topic, partitions=2)
    assert link.has_copied(topic, 2).end == 18
    assert read(here, topic) == read(source, topic)
    (described,) = link.until(state="copying", lag=0, problems=[])["topics"]
    assert [(it["end"], it["source_end"]) for it in described["partitions"]] == [(18, 18)] * 2


def test_the_times_of_the_sources_log_are_kept(source, here):
    topic = filled(source, settings={"message.timestamp.type": "LogAppendTime"})
    assert Link(source, here, topic).create().has_copied(topic).end == 3
    assert settings_of(here, topic)["message.timestamp.type"] == "LogAppendTime"


def test_a_batch_that_is_larger_than_a_fetch_arrives(source, here):
    topic = source.topic(settings={"max.message.bytes": 12 << 20})
    send(source.producer({"message.max.bytes": 12 << 20}), topic, [os.urandom(9 << 20)])
    write(source, topic)
    assert Link(source, here, topic).create().has_copied(topic).end == 4


def test_the_gaps_of_compaction_are_kept(source, here):
    topic, producer = source.topic(settings=COMPACTED), source.producer({"enable.idempotence": False, **ONE_BATCH})
    for keys in ("ab", "cde", "f", "abdf"):
        send(producer, topic, old_records(*((key, keys) for key in keys)))
    compact(source, topic, remaining=7)
    batches = Link(source, here, topic).create().has_copied(topic).batches
    assert [(it.base, it.last, it.count) for it in batches if it.count] == [(2, 4, 2), (6, 9, 4), (10, 10, 1)]
    assert read(here, topic) == read(source, topic)


def test_readers_see_transactions_as_at_the_source(source, here):
    topic = source.topic()
    transaction(source, topic, [b"committed"]).commit_transaction(PATIENCE_S)
    transaction(source, topic, [b"aborted"]).abort_transaction(PATIENCE_S)
    wait_for_markers(source, topic)
    writer = transaction(source, topic, [b"open"])
    after = write(source, topic, 1)
    link = Link(source, here, topic).create()
    copy = link.has_copied(topic)
    assert copy.stable < copy.end and sum(batch.is_marker for batch in copy.batches) == 2
    assert read(here, topic) == [b"committed"]
    writer.commit_transaction(PATIENCE_S)
    eventually(lambda: link.has_copied(topic).stable == 7)
    assert read(here, topic) == [b"committed", b"open", *after]


def test_the_log_start_follows_also_into_the_middle_of_a_batch(source, here):
    topic = source.topic()
    values = write(source, topic, 10) + write(source, topic, 10)
    trim(source, topic, 4)
    link = Link(source, here, topic).create()
    copy = link.has_copied(topic)
    assert (copy.start, copy.batches[0].base) == (4, 0)
    assert read(here, topic) == values[4:]
    trim(source, topic, 15)
    assert link.has_copied(topic).start == 15
    assert read(here, topic) == values[15:]


def test_an_empty_partition_begins_where_the_sources_does(source, here):
    topic = filled(source, 7)
    trim(source, topic, "latest")
    link = Link(source, here, topic).create()
    eventually(lambda: wire.offset(here, topic) == 7)
    link.promote()
    assert send(here.producer(), topic, [b"first"]) == [7]


def test_new_topics_and_partitions_come_along_by_pattern(source, here):
    stem = unique("shop")
    first, excluded, longer = (filled(source, stem=name) for name in (stem, f"{stem}-no", f"my-{stem}"))
    link = Link(source, here, f"{stem}.*").create("--exclude-topics", ".*-no-.*")
    link.has_copied(first)
    second = filled(source, stem=stem, partitions=2)
    source.weir("topic", "alter", first, "--partitions", 3)
    eventually(lambda: wire.offset(source, first, 2) == 0)
    write(source, first, partitions=3)
    link.has_copied(first, 3)
    link.has_copied(second, 2)
    assert topic_names(here) & {first, second, excluded, longer} == {first, second}
    link.command("alter", "--exclude-topics", "")
    link.has_copied(excluded)


def test_reserved_names_need_a_pattern_that_begins_like_them(new_cluster):
    source, here = new_cluster(), new_cluster()
    usual, *reserved = (filled(source, stem=stem) for stem in ("_mine", "__canary", "_confluent", "_redpanda"))
    transaction(source, usual, [b"makes internal topics"]).commit_transaction(PATIENCE_S)
    link = Link(source, here).create()
    assert set(link.states()) == {usual}
    left = [it["subject"] for it in link.until(is_stale=False)["left_behind"] if "reserved" in it["reason"]]
    assert left == sorted(f"topic {topic}" for topic in reserved)
    link.command("alter", "--topics", "_.*")
    link.until(lambda it: {topic["name"] for topic in it["topics"]} == {usual, *reserved})


def test_a_deleted_copy_is_copied_anew_unless_it_is_excluded(weir, here):
    topic, other = filled(weir), filled(weir)
    link = Link(weir, here, topic, other).create()
    link.has_copied(other)
    link.command("alter", "--exclude-topics", other)
    write(weir, other)
    link.has_copied(other)
    here.weir("topic", "delete", other, topic, "--yes")
    link.has_copied(topic)
    assert set(link.states()) == {topic} and other not in topic_names(here)


def test_a_key_of_weir_that_the_source_drops_is_dropped_here(weir, here):
    topic = weir.topic(settings={"schema.validation.value": "id"})
    Link(weir, here, topic).create()
    eventually(lambda: topic in topic_names(here) and "schema.validation.value" in settings_of(here, topic))
    weir.weir("config", "unset", "topic", topic, "schema.validation.value")
    eventually(lambda: "schema.validation.value" not in settings_of(here, topic))


def test_a_copy_keeps_the_records_that_a_delivery_needs(weir, new_cluster, tmp_path):
    here, topic = new_cluster(settings={"delivery.directories": tmp_path}), filled(weir)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)

    def delivered():
        # Unlike Path.rglob, this tolerates the removal of the staging folder.
        names = glob.glob("**/*.jsonl", root_dir=tmp_path, recursive=True)
        return sum(len((tmp_path / name).read_text().splitlines()) for name in names)

    here.weir("delivery", "create", topic, "--files", "--to", tmp_path, "--interval", "1s")
    eventually(lambda: delivered() == 3)
    here.weir("delivery", "pause", topic)
    write(weir, topic, 5)
    link.has_copied(topic)
    trim(weir, topic, 8)
    assert eventually(lambda: wire.log(here, topic).start) == 3
    here.weir("delivery", "resume", topic)
    eventually(lambda: delivered() == 8)
    assert link.has_copied(topic).start == 8


def test_settings_follow_the_source_except_those_about_this_cluster(source, here):
    given = {"retention.ms": "86400000", "segment.ms": "3600000", "flush.messages": "1000"}
    topic = filled(source, settings=given)
    link = Link(source, here, topic).create()
    link.has_copied(topic)
    assert given.items() <= settings_of(here, topic).items()
    here.weir("topic", "alter", topic, "--set", "retention.ms=7200000", "--set", "flush.messages=5", "--set", "segment.jitter.ms=9")
    source.weir("topic", "alter", topic, "--unset", "segment.ms", "--set", "max.message.bytes=50000")
    expected = {"retention.ms": "86400000", "flush.messages": "5", "max.message.bytes": "50000"}
    link.until(lambda _: {key: value for key, value in settings_of(here, topic).items() if "timestamp" not in key} == expected)


def test_the_sources_defaults_for_retention_come_along_and_a_misfit_is_named(new_cluster, here):
    source = new_cluster(settings={"log.retention.ms": -1, "log.roll.ms": 77_000})
    topic = filled(source)
    source.weir("topic", "alter", topic, "--set", "min.insync.replicas=2")
    link = Link(source, here, topic).create()
    link.left_behind("min.insync.replicas=2", topic, "weir config set")
    assert settings_of(here, topic) == {"retention.ms": "-1"}


def test_a_copy_refuses_writes_partitions_and_trims_with_the_reason(weir, here):
    topic = filled(weir)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    assert write_error(here, topic) == KafkaError.INVALID_REQUEST
    assert link.name in refusal(here, "produce", topic, input="intruder\n")
    assert link.name in refusal(here, "topic", "alter", topic, "--partitions", 2)
    assert topic in refusal(here, "topic", "trim", topic, "--before", 2, "--yes")
    writer = here.producer({"transactional.id": unique("writer")})
    writer.init_transactions(PATIENCE_S)
    writer.begin_transaction()
    with pytest.raises(AssertionError, match="INVALID_REQUEST"):
        send(writer, topic, [b"intruder"])
    writer.abort_transaction(PATIENCE_S)
    write(weir, topic)
    assert link.has_copied(topic).end == 6


def test_a_refused_trim_names_the_link(weir, here):
    topic = filled(weir)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    assert "link" in refusal(here, "topic", "trim", topic, "--before", 2, "--yes").lower()


def test_the_throttle_limits_the_rate_until_it_is_lifted(weir, here):
    topic, rate = weir.topic(), 100_000
    send(weir.producer({"batch.size": 20_000}), topic, [os.urandom(10_000) for _ in range(3000)])
    began = time.monotonic()
    link = Link(weir, here, topic).create("--throttle", rate)
    eventually(lambda: wire.offset(here, topic) >= 30)
    copied = wire.offset(here, topic) * 10_000
    assert copied <= rate * (time.monotonic() - began + 1)
    link.until(lambda it: it["lag"] > 0)
    link.command("alter", "--throttle", "none")
    link.until(lag=0)
    assert wire.offset(here, topic) == 3000
    assert metric(here.nodes[1], "link_bytes_total", link.name) == sum(len(it.data) for it in wire.log(weir, topic).batches)


def test_a_paused_link_copies_nothing_and_keeps_its_place_through_a_kill(weir, new_cluster):
    here, stem = new_cluster(), unique("shop")
    topic = filled(weir, stem=stem)
    link = Link(weir, here, f"{stem}.*").create()
    link.has_copied(topic)
    link.command("pause")
    write(weir, topic, 5)
    later = filled(weir, stem=stem)
    link.until(state="paused", lag=5)
    here.nodes[1].kill()
    here.nodes[1].start()
    link.until(state="paused", lag=5)
    assert wire.offset(here, topic) == 3 and later not in topic_names(here)
    link.command("resume")
    link.has_copied(topic)
    link.has_copied(later)


def test_a_copy_that_was_behind_for_longer_than_tombstones_live_stops(weir, here):
    topic = weir.topic(settings=COMPACTED | {"delete.retention.ms": 1})
    send(weir.producer(), topic, old_records(("a", "kept"), ("b", "deleted")))
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    link.command("pause")
    send(weir.producer(), topic, old_records(("b", None)))
    send(weir.producer(), topic, [{"key": "last", "value": "last"}])
    eventually(lambda: weir.weir("topic", "clean", topic, "--wait") and read(weir, topic) == [b"kept", b"last"])
    link.command("resume")
    link.problem(topic, "delete.retention.ms", f"weir topic delete {topic}")
    assert link.states() == {topic: "stopped"} and wire.offset(here, topic) == 2
    assert "delete.retention.ms" in link.refusal("promote")
    here.weir("topic", "delete", topic, "--yes")
    link.has_copied(topic)
    link.until(problems=[])


@pytest.mark.long
def test_a_copy_runs_no_retention_of_its_own_until_it_is_promoted(new_cluster):
    here, source = new_cluster(settings={"log.retention.check.interval.ms": 100}), new_cluster()
    topic = filled(source, settings={"retention.ms": 1})
    link = Link(source, here, topic).create()
    eventually(lambda: wire.offset(here, topic) == 3)
    # A node's first check of retention comes 30 s after its start.
    source.nodes[1].kill()
    for _ in range(2):
        witness = filled(here, settings={"retention.ms": 1})
        eventually(lambda witness=witness: wire.offset(here, witness, which=wire.EARLIEST) == 3)
    assert len(read(here, topic)) == 3
    link.promote("--force")
    eventually(lambda: wire.offset(here, topic, which=wire.EARLIEST) == 3)


def test_a_transaction_whose_marker_was_compacted_before_it_was_copied_is_named(weir, here):
    topic = weir.topic(settings=COMPACTED | {"delete.retention.ms": 1})
    writer = transaction(weir, topic, old_records(("a", "aborted")))
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    link.command("pause")
    writer.abort_transaction(PATIENCE_S)
    eventually(lambda: wire.log(weir, topic).stable == 2)
    send(weir.producer(), topic, [{"key": "last", "value": "last"}])
    eventually(lambda: weir.weir("topic", "clean", topic, "--wait") and sum(it.count for it in wire.log(weir, topic).batches) == 1)
    link.command("resume")
    link.problem(topic, "delete.retention.ms")
    link.resync()
    link.problem(topic, "marker of the transaction at offset 0", f"weir topic delete {topic}")
    assert "marker" in link.refusal("promote", "--timeout", f"{PATIENCE_S:.0f}s")


def test_a_copy_that_was_compacted_here_goes_on_after_a_kill(weir, new_cluster):
    here, topic = new_cluster(), weir.topic(settings={"cleanup.policy": "compact"})
    for value in ("old", "new"):
        transaction(weir, topic, old_records(("a", value))).commit_transaction(PATIENCE_S)
    link = Link(weir, here, topic).create()
    eventually(lambda: link.has_copied(topic).end == 4)
    eventually(lambda: here.weir("topic", "clean", topic, "--wait") and read(here, topic) == [b"new"])
    writer = transaction(weir, topic, old_records(("a", "aborted")))
    eventually(lambda: wire.offset(here, topic) == 5)
    here.nodes[1].kill()
    here.nodes[1].start()
    writer.abort_transaction(PATIENCE_S)
    send(weir.producer(), topic, old_records(("b", "later")))
    eventually(lambda: read(here, topic) == [b"new", b"later"])
    link.until(lag=0, problems=[])


def test_schemas_keep_their_ids_and_take_changes_after_the_promotion(new_cluster):
    source, here = new_cluster(), new_cluster()
    register(source, "gone-value", '"int"')
    source.weir("schema", "delete", "gone-value", "--yes")
    first = register(source, "orders-value", '"string"')
    link = Link(source, here).create()
    second = register(source, "bills-value", '"long"')
    client = here.visitor()
    client.headers["Accept"] = "application/json"
    for prefix, text in ((first, "string"), (second, "long")):
        assert text in client.wait_for(f"/schemas/ids/{int.from_bytes(prefix, 'big')}")
    assert here.json("schema", "list") == source.json("schema", "list")
    link.promote()
    assert register(here, "new-value", '"float"') > second
    assert register(here, "orders-value", '"string"') == first


def test_the_copied_registry_refuses_changes_for_good(new_cluster):
    source, here = new_cluster(), new_cluster()
    register(source, "orders-value", '"string"')
    link = Link(source, here).create()
    eventually(lambda: here.json("schema", "list"))
    headers = {"Content-Type": "application/json", "Accept": "application/json"}
    answer = here.visitor().request("POST", "/subjects/new-value/versions", json.dumps({"schema": '"int"'}), headers)
    assert answer.status == 422 and link.name in answer


def test_schemas_stay_behind_if_this_cluster_has_its_own_or_they_are_left_out(new_cluster):
    source, here = new_cluster(), new_cluster()
    register(source, "theirs-value", '"string"')
    link = Link(source, here).create("--without", "schemas")
    assert link.states() == {}
    register(here, "ours-value", '"int"')
    link.command("alter", "--without", "none")
    link.left_behind("schemas", "weir schema import")
    assert [it["subject"] for it in here.json("schema", "list")] == ["ours-value"]
    assert link.until()["problems"] == []
