"""The end of a failover drill: a promoted standby drops what was written since, and follows its source again."""

import shutil
import time
from contextlib import closing
from threading import Event

import pytest
import wire
from confluent_kafka import OFFSET_BEGINNING, KafkaError, KafkaException, TopicPartition
from harness import PATIENCE_S, eventually, metric, register, unique
from link import (
    Link,
    commit,
    filled,
    health,
    pending_offset,
    read,
    send,
    settings_of,
    transaction,
    trim,
    wait_for_markers,
    wait_for_offset,
    write,
    write_error,
)
from proxy import Proxy

TIERED = {"remote.storage.enable": "true", "local.retention.ms": 1, "segment.bytes": 1 << 20}


def copied_bytes(link):
    return sum(metric(node, "link_bytes_total", link.name) for node in link.here.nodes.values())


def test_a_rewind_names_and_drops_only_the_drill_again_and_again(source, here):
    topic, group, tester = filled(source, 100), unique("group"), unique("tester")
    values = read(source, topic)
    commit(source, group, topic, 10)
    link = Link(source, here, topic).create()
    first = link.has_copied(topic).batches[0]
    settings = settings_of(here, topic)
    for _ in range(2):
        link.promote()
        before, end = copied_bytes(link), len(values)
        drilled = write(here, topic, 2)
        commit(here, group, topic, end + 2)
        commit(here, tester, topic, end + 2)
        here.weir("config", "set", "topic", topic, "max.message.bytes=2000")
        values += write(source, topic, 5)
        named = link.json("rewind", "--dry-run")
        assert (named["records"], set(named["groups"])) == ({f"{topic}-0": [end, end + 1]}, {group, tester})
        refusal = link.refusal("rewind")
        assert f"offsets {end} to {end + 1}" in refusal and "--yes" in refusal
        assert wire.offset(here, topic) == end + 2
        assert link.json("rewind", "--yes")["staying"] == []
        assert not any(value in batch.data for batch in eventually(lambda: wire.log(here, topic)).batches for value in drilled)
        link.has_copied(topic)
        link.until(state="copying", problems=[])
        assert read(here, topic) == values and copied_bytes(link) - before < len(first.data)
        assert write_error(here, topic) == KafkaError.INVALID_REQUEST
        wait_for_offset(here, group, topic, 10)
        wait_for_offset(here, tester, topic, end)
        eventually(lambda: settings_of(here, topic) == settings)
    assert "hold" not in health(here)[1]


def test_a_rewind_is_refused_while_a_transaction_of_the_drill_is_open(weir, here):
    topic, name = filled(weir), unique("tester")
    link = Link(weir, here, topic).create()
    link.promote()
    tester, bystander = transaction(here, topic, [b"drill"], name), transaction(here, here.topic(), [b"own"])
    assert f"transaction {name} is still open in {topic}-0" in link.refusal("rewind", "--yes")
    assert wire.offset(here, topic) == 4
    here.weir("transaction", "abort", name, "--yes")
    wait_for_markers(here, topic)
    link.command("rewind", "--yes")
    link.has_copied(topic)
    with pytest.raises(KafkaException):
        tester.commit_transaction(PATIENCE_S)
    bystander.commit_transaction(PATIENCE_S)


def test_a_rewind_is_refused_while_a_transaction_has_offsets_in_its_topics(weir, here):
    topic, group = filled(weir), unique("tester")
    link = Link(weir, here, topic).create()
    link.promote()
    write(here, topic, 2)
    tester, bystander = pending_offset(here, group, topic, 5), pending_offset(here, unique("bystander"), here.topic(), 5)
    assert f"has offsets of group {group}" in link.refusal("rewind", "--yes")
    tester.commit_transaction(PATIENCE_S)
    wait_for_offset(here, group, topic, 5)
    link.command("rewind", "--yes")
    wait_for_offset(here, group, topic, 3)
    bystander.commit_transaction(PATIENCE_S)


def test_a_rewind_is_refused_while_a_member_reads_that_has_not_committed(weir, here):
    topic, group = filled(weir), unique("tester")
    link = Link(weir, here, topic).create()
    link.promote()
    with closing(here.consumer(group, {"enable.auto.commit": False})) as consumer:
        consumer.subscribe([topic])
        assert consumer.poll(PATIENCE_S).offset() == 0
        assert f"group {group} still reads" in link.refusal("rewind", "--yes")


def test_a_rewind_names_the_older_records_that_the_drill_has_trimmed(weir, here):
    some, whole = filled(weir, 10), filled(weir, 10)
    link = Link(weir, here, some, whole).create()
    link.promote()
    trim(here, some, 5)
    trim(here, whole, 10)
    (remark,) = link.json("rewind", "--yes")["staying"]
    assert remark["subject"] == f"partition {some}-0" and "offsets 0 to 4" in remark["reason"]
    here.weir("topic", "delete", some, "--yes")
    assert [link.has_copied(topic).end for topic in (some, whole)] == [10, 10]


def test_a_rewind_needs_its_source_and_keeps_a_topic_that_the_source_has_lost(new_cluster, here):
    source = new_cluster()
    kept, lost = filled(source), filled(source)
    link = Link(source, here, kept, lost).create()
    link.promote()
    own = write(here, lost)
    source.nodes[1].stop()
    assert "source" in link.refusal("rewind", "--yes")
    source.nodes[1].start()
    source.weir("topic", "delete", lost, "--yes")
    done = link.json("rewind", "--yes")
    assert done["topics"] == [kept] and [it["subject"] for it in done["staying"]] == [f"topic {lost}"]
    assert read(here, lost)[3:] == own


def test_a_topic_stays_promoted_if_the_source_has_other_records_in_place_of_copied_ones(new_cluster, here, tmp_path):
    source = new_cluster()
    topic, node = filled(source), source.nodes[1]
    node.stop()
    shutil.copytree(node.folder / "data", tmp_path / "snapshot")
    node.start()
    write(source, topic)
    link = Link(source, here, topic).create()
    link.promote()
    values = read(here, topic)
    node.stop()
    shutil.rmtree(node.folder / "data")
    shutil.copytree(tmp_path / "snapshot", node.folder / "data")
    # A single node keeps its leader epoch, so only the batches show the difference.
    node.start()
    write(source, topic, 1)
    write(source, topic, 5)
    done = link.json("rewind", "--yes")
    assert done["topics"] == [] and "has lost records" in done["staying"][0]["reason"]
    assert values + write(here, topic) == read(here, topic)


class HeldComparisons(Event):
    """Delays for a proxy. Until it is set, no leader can compare a rewound copy with the source."""

    OFFSET_FOR_LEADER_EPOCH = 23

    def __init__(self, link):
        super().__init__()
        self.link = link

    def get(self, api, default):
        if api == self.OFFSET_FOR_LEADER_EPOCH and not self.is_set():
            (described,) = self.link.here.json("link", "list")
            if described["topics"][0]["state"] != "promoted":
                self.wait(PATIENCE_S)
        return default


@pytest.mark.parametrize("is_restored", [False, True])
def test_a_rewind_fails_until_its_truncation_which_a_restore_of_the_source_stops(new_cluster, here, tmp_path, is_restored):
    source = new_cluster()
    topic, node = filled(source), source.nodes[1]
    with Proxy(node) as proxy:
        node.stop()
        shutil.copytree(node.folder / "data", tmp_path / "snapshot")
        node.settings["advertised.listeners"] = f"PLAINTEXT://{proxy.address}"
        node.start()
        source.bootstrap = proxy.address
        write(source, topic)
        link = Link(source, here, topic).create()
        link.promote()
        write(here, topic, 2)
        before = wire.log(here, topic)
        proxy.delays_s = held = HeldComparisons(link)
        for _ in range(2):
            assert f"may still be in {topic}-0" in link.refusal("rewind", "--yes", "--timeout", "1s")
        if is_restored:
            node.stop()
            shutil.rmtree(node.folder / "data")
            shutil.copytree(tmp_path / "snapshot", node.folder / "data")
            node.start()
        held.set()
        if is_restored:
            link.problem(topic, "offsets 3 to 7", "--force")
            assert "has stopped" in link.refusal("rewind", "--yes")
            assert wire.log(here, topic) == before
            assert link.resync() == [f"{topic}-0"]
        link.command("rewind", "--yes")
        assert wire.offset(here, topic) <= 6
        link.has_copied(topic)


def test_a_consumer_of_the_drill_goes_back_to_its_start(weir, here):
    topic = filled(weir)
    link = Link(weir, here, topic).create()
    link.promote()
    write(here, topic, 2)
    with closing(here.consumer(unique("reader"), {"topic.metadata.refresh.interval.ms": 500})) as consumer:
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        assert [consumer.poll(PATIENCE_S).offset() for _ in range(5)] == list(range(5))
        consumer.pause(consumer.assignment())
        values = write(weir, topic, 4)
        link.command("rewind", "--yes")
        link.has_copied(topic)
        consumer.resume(consumer.assignment())
        got = []
        while values[-1] not in got:
            record = consumer.poll(PATIENCE_S)
            assert record is not None
            got += [] if record.error() else [record.value()]
        assert got[-4:] == values


@pytest.mark.parametrize("later", [[], ["promote"], ["promote", "rewind"]], ids=["at once", "after a failover", "after another drill"])
def test_an_own_delivery_that_has_read_the_drill_is_named_and_skips_no_record_of_the_source(weir, new_cluster, later):
    here, topic = new_cluster(), filled(weir)
    link, target = Link(weir, here, topic).create(), here.topic()
    link.has_copied(topic)
    here.weir("delivery", "create", topic, "--to-topic", target)
    link.promote()
    values = read(weir, topic) + write(here, topic, 2)
    eventually(lambda: read(here, target) == values)
    values += write(weir, topic, 4)
    named = link.json("rewind", "--yes")["staying"]
    eventually(lambda: "--from beginning" in here.weir("delivery", "describe", topic, check=False).stdout)
    link.has_copied(topic)
    if "promote" in later:
        link.promote()
    if "rewind" in later:
        link.command("rewind", "--yes")
    here.weir("delivery", "alter", topic, "--from", "beginning")
    eventually(lambda: values[-1] in read(here, target))
    assert read(here, target) == values
    assert [it["subject"] for it in named] == [f"delivery {topic}"]


def test_schemas_and_deleted_topics_return_and_a_topic_with_more_partitions_is_named(new_cluster):
    source, standby = new_cluster(), new_cluster()
    deleted, grown = filled(source), filled(source)
    register(source, "first-value", '"string"')
    link = Link(source, standby).create()
    link.promote()
    standby.weir("topic", "delete", deleted, "--yes")
    standby.weir("topic", "alter", grown, "--partitions", 2)
    assert register(standby, "test-value", '"int"') == register(source, "real-value", '"long"')
    assert [it["subject"] for it in link.json("rewind", "--yes")["staying"]] == [f"topic {grown}"]
    link.has_copied(deleted)
    eventually(lambda: standby.json("schema", "list") == source.json("schema", "list"))


def test_values_that_the_drill_has_compacted_away_return_on_every_replica(weir, new_cluster):
    def put(cluster, key, value, age_s=0):
        send(cluster.producer(), topic, [{"key": key, "value": value, "partition": 0, "timestamp": int(time.time() - age_s) * 1000}])

    def replicas_with(value):
        logs = [(node.folder / f"data/{topic}-0").glob("*.log") for node in here.nodes.values()]
        return sum(any(value in file.read_bytes() for file in files) for files in logs)

    here = new_cluster(nodes=3)
    topic = weir.topic(settings={"cleanup.policy": "compact", "segment.ms": 60_000, "min.cleanable.dirty.ratio": 0})
    put(weir, "key", "real", age_s=600)
    link = Link(weir, here, topic).create()
    link.promote()
    put(here, "key", "test", age_s=600)
    # This record ends the active segment.
    put(here, "last", "last")
    eventually(lambda: read(here, topic) == [b"test", b"last"] and replicas_with(b"real") == 0)
    link.command("rewind", "--yes")
    link.has_copied(topic)
    assert read(here, topic) == [b"real"]
    eventually(lambda: (replicas_with(b"real"), replicas_with(b"test")) == (3, 0))


def test_a_transaction_returns_that_the_promotion_has_aborted_and_the_cleaner_has_removed(weir, here):
    def is_on_disk():
        files = [file for node in here.nodes.values() for file in (node.folder / f"data/{topic}-0").glob("*.log")]
        return any(b"undecided" in file.read_bytes() for file in files)

    topic = weir.topic(settings={"cleanup.policy": "compact", "segment.ms": 60_000, "min.cleanable.dirty.ratio": 0})
    # The record is so old that the abort marker begins a new segment.
    record = {"key": "key", "value": "undecided", "partition": 0, "timestamp": int(time.time() - 600) * 1000}
    link = Link(weir, here, topic).create()
    writer = transaction(weir, topic, [record])
    link.has_copied(topic)
    link.promote("--force")
    eventually(lambda: not is_on_disk())
    writer.commit_transaction(PATIENCE_S)
    link.command("rewind", "--yes")
    eventually(lambda: read(here, topic) == [b"undecided"])


@pytest.mark.parametrize("nodes", [1, 3])
def test_the_drill_leaves_the_bucket_and_older_records_are_not_copied_again(weir, new_cluster, tmp_path, nodes):
    def wait_until_only_in_the_bucket():
        def tiers():
            return standby.json("topic", "describe", topic)[0]["partitions"][0]["tiers"]

        eventually(lambda: tiers()["local_start_offset"] == wire.offset(standby, topic))

    times = {"bucket.upload.interval.ms": 1000, "log.retention.check.interval.ms": 300}
    standby = new_cluster(nodes=nodes, settings={"bucket.url": tmp_path, **times})
    topic = filled(weir, 1000)
    values = read(weir, topic)
    link = Link(weir, standby, topic).create()
    first = link.has_copied(topic).batches[0]
    standby.weir("config", "set", "topic", topic, *(f"{key}={value}" for key, value in TIERED.items()))
    wait_until_only_in_the_bucket()
    # The promotion aborts this transaction, and the source commits it.
    writer = transaction(weir, topic, [b"open"])
    link.has_copied(topic)
    link.promote("--force")
    write(standby, topic, 5)
    wait_until_only_in_the_bucket()
    assert len(read(standby, topic)) == len(values) + 5
    writer.commit_transaction(PATIENCE_S)
    values += [b"open", *write(weir, topic, 10)]
    before = copied_bytes(link)
    link.command("rewind", "--yes")
    eventually(lambda: read(standby, topic) == values)
    link.until(state="copying", problems=[])
    assert copied_bytes(link) - before < len(first.data)
    wait_until_only_in_the_bucket()
    assert read(standby, topic) == values
    link.promote()
    standby.nodes[standby.json("topic", "describe", topic)[0]["partitions"][0]["leader"]].stop()
    if nodes == 1:
        standby.nodes[1].start()
    assert values + write(standby, topic) == read(standby, topic)
