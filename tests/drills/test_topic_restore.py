"""`weir topic restore` brings topics back from backups, in a running cluster."""

import gzip
import re
import time
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_INVALID, TopicPartition
from harness import PATIENCE_S, eventually, unique
from rig import COMPACTED, IDEMPOTENT, TIERED, values

# Uploads wait, so the records are only in the backups' tails.
NOT_UPLOADED = {"remote.storage.enable": "true", "retention.ms": -1, "remote.copy.lag.ms": 3_600_000, "remote.copy.lag.bytes": -1}


@pytest.fixture(scope="module")
def cluster(module_site):
    return module_site.start(nodes=3)


@pytest.fixture
def bucket(module_site):
    return module_site.bucket


def restore(cluster, *arguments, **options):
    report = cluster.json("topic", "restore", *arguments, **options)
    cluster.settle()
    return report


def refusal(cluster, *arguments, **options):
    status, text = cluster.attempt("topic", "restore", *arguments, **options)
    assert status == 1, text
    return text


def delete(cluster, *topics):
    cluster.weir("topic", "delete", *topics, "--yes")
    cluster.settle()


def trim(cluster, topic, before):
    cluster.weir("topic", "trim", topic, "--before", before, "--yes")
    cluster.settle()


def commit(cluster, group, topic, offset):
    cluster.commit(group, [TopicPartition(topic, 0, offset, "mark")])


def committed(cluster, group, topic, partition=0):
    with closing(cluster.consumer(group)) as consumer:
        found = consumer.committed([TopicPartition(topic, partition)], PATIENCE_S)[0]
        return found.offset, found.metadata


def now():
    return f"@{int(time.time() * 1000)}"


def test_deleted_topics_come_back_with_their_offsets_settings_and_groups(cluster, bucket):
    kinds = (TIERED, NOT_UPLOADED, COMPACTED)
    topics = [cluster.create(unique("orders"), kind | {"max.message.bytes": 77_777}, partitions=2) for kind in kinds]
    written = {}
    for topic in topics:
        for number in range(2):
            cluster.write(topic, [b"value-%d" % number], key=b"key-%d" % number)
        commit(cluster, f"{topic}-readers", topic, 1)
        written[topic] = cluster.records(topic)
    bucket.until_backups()
    delete(cluster, *topics)

    for topic in topics:
        report = restore(cluster, topic)
        assert report["change"] == "created"
        assert report["partitions"] == [{"partition": 0, "start": 0, "end": 2}, {"partition": 1, "start": 0, "end": 0}]
        assert cluster.records(topic) == written[topic]
        assert committed(cluster, f"{topic}-readers", topic) == (1, "mark")
        assert "max.message.bytes" in cluster.weir("topic", "describe", topic)

        cluster.write(topic, [b"later"], key=b"later")
        commit(cluster, f"{topic}-readers", topic, 2)
        assert restore(cluster, topic)["change"] == "none"
        assert cluster.records(topic) == written[topic] | {2: b"later"}
        assert committed(cluster, f"{topic}-readers", topic)[0] == 2
    cluster.until_health(True)


def test_a_restored_group_begins_an_added_partition_at_0(cluster, bucket):
    topic = cluster.create(unique("grown"), TIERED, partitions=2)
    cluster.write(topic, [b"value"])
    commit(cluster, f"{topic}-readers", topic, 1)
    cluster.weir("topic", "alter", topic, "--partitions", 3)
    bucket.until_backups()
    delete(cluster, topic)
    restore(cluster, topic)
    assert [committed(cluster, f"{topic}-readers", topic, partition)[0] for partition in range(3)] == [1, OFFSET_INVALID, 0]


def test_a_producer_of_the_former_topic_loses_no_record_and_its_open_transaction_is_aborted(cluster, bucket):
    topics = [cluster.create(unique("orders"), kind) for kind in (TIERED, COMPACTED)]
    plain = cluster.producer()
    transactional = cluster.producer({"transactional.id": unique()})
    transactional.init_transactions(PATIENCE_S)
    transactional.begin_transaction()
    for producer, value in ((plain, b"first"), (transactional, b"open")):
        for topic in topics:
            producer.produce(topic, value, value)
        assert producer.flush(PATIENCE_S) == 0
    bucket.until_backups()

    for topic in topics:
        assert "aborted" in " ".join(restore(cluster, topic, "--at", "0s", "--as", f"{topic}-copy")["notes"])
        # Its sequence begins at 0 again, like that of the inherited batch.
        plain.produce(f"{topic}-copy", b"second", b"second")
        assert plain.flush(PATIENCE_S) == 0
        assert cluster.read(f"{topic}-copy") == [b"first", b"second"]
    transactional.abort_transaction(PATIENCE_S)


def test_an_existing_topic_needs_a_time_and_comes_back_beside_itself(cluster):
    topics = [cluster.create(unique("orders"), kind) for kind in (TIERED, NOT_UPLOADED, {})]
    written = values("order", 30)
    for start in (0, 10, 20):
        for topic in topics:
            cluster.write(topic, written[start : start + 10])
    for topic in topics:
        trim(cluster, topic, 3)
    at = cluster.json("backup", "create")["time"]
    for topic in topics:
        trim(cluster, topic, 25)
    cluster.weir("backup", "create")

    for topic in topics:
        assert "--as NEW" in refusal(cluster, topic, "--at", at)
        assert "choose the backup with --at" in refusal(cluster, topic, "--as", f"{topic}-before")
        assert restore(cluster, topic, "--at", at, "--as", f"{topic}-before")["partitions"] == [{"partition": 0, "start": 3, "end": 30}]
        assert cluster.records(f"{topic}-before") == dict(list(enumerate(written))[3:])
    cluster.until_health(True)


def test_a_restored_topic_lacks_the_records_that_were_hidden_at_its_backup(site):
    cluster = site.start(settings={"undo.retention.ms": None})
    for kind in (TIERED, NOT_UPLOADED, {}):
        topic = cluster.create(unique("orders"), kind)
        written = cluster.write(topic, values("early", 10)) + cluster.write(topic, values("late", 10))
        trim(cluster, topic, 13)
        at = cluster.json("backup", "create")["time"]
        assert restore(cluster, topic, "--at", at, "--as", f"{topic}-copy")["missing"] == []
        assert cluster.read(f"{topic}-copy") == written[13:]


def test_a_group_is_reset_to_its_offsets_in_a_backup(cluster):
    topics = [cluster.create(unique("orders")) for _ in range(3)]
    group = unique("billing")
    for offset, topic in enumerate(topics, 1):
        cluster.write(topic, values("order", 5))
        commit(cluster, group, topic, offset)
    at = cluster.json("backup", "create")["time"]
    cluster.weir("group", "delete", group, "--yes")
    delete(cluster, topics[2])
    cluster.write(cluster.create(topics[2]), values("of another topic", 5))
    cluster.weir("backup", "create")

    assert "no offsets of that group" in cluster.attempt("group", "reset", group, "--from-backup", "0s")[1]
    cluster.weir("group", "reset", group, "--from-backup", at, "--execute")
    assert [committed(cluster, group, topic)[0] for topic in topics] == [1, 2, OFFSET_INVALID]


def test_a_retention_that_would_delete_the_records_again_is_named(cluster):
    topic = unique("orders")
    written = cluster.create_aged(topic, TIERED, values("order", 20), 7200)
    cluster.until_uploaded(topic)
    at = cluster.json("backup", "create")["time"]
    cluster.weir("topic", "alter", topic, "--set", "retention.ms=1h")
    eventually(lambda: cluster.partitions(topic)[0]["start_offset"] == 20)
    cluster.settle()

    copy = (topic, "--at", at, "--as", f"{topic}-copy")
    assert "-c retention.ms" in refusal(cluster, *copy, "-c", "retention.ms=1h")
    restore(cluster, *copy)
    assert cluster.read(f"{topic}-copy") == written


def test_a_time_chooses_the_backup_and_refusals_name_the_next_step(cluster, bucket):
    topic = cluster.create(unique("orders"), TIERED)
    plain = cluster.create(unique("plain"), {"backup.enable": "false"})
    first = cluster.write(topic, values("first", 5))
    cluster.write(plain, [b"plain"])
    bucket.until_backups()
    assert "--as NEW" in refusal(cluster, topic)
    assert "is UTC" in cluster.attempt("topic", "restore", topic, "--at", "2999-01-01 00:00:00")[1]
    delete(cluster, topic, plain)
    cluster.create(topic, TIERED)
    cluster.write(topic, [b"of another topic"])
    bucket.until_backups()

    assert "no kept backup has a topic of this name; the backups are from" in refusal(cluster, "never")
    assert "no copy of its records" in refusal(cluster, plain)
    assert "internal topic" in refusal(cluster, "__consumer_offsets", "--as", "offsets")
    assert "the oldest is of" in refusal(cluster, topic, "--at", "30d", "--as", "early")
    assert "choose a free name with --as NEW" in refusal(cluster, topic)
    assert "remote.storage.enable" in refusal(cluster, topic, "--as", "untiered", "-c", "remote.storage.enable=false")
    report = restore(cluster, topic, "--as", f"{topic}-old")
    assert cluster.read(f"{topic}-old") == first
    assert restore(cluster, topic, "--as", f"{topic}-old")["change"] == "none"

    assert report["backup"] == restore(cluster, topic, "--as", f"{topic}-then", "--at", report["backup"])["backup"]
    assert cluster.read(f"{topic}-then") == first
    restore(cluster, topic, "--as", f"{topic}-now", "--at", now())
    assert cluster.read(f"{topic}-now") == [b"of another topic"]


def test_restored_records_outlive_their_backup_a_second_restore_and_the_cluster(site):
    cluster = site.start(settings={"bucket.sweep.interval.ms": 1000})
    written = {}
    for topic, kind in (("orders", TIERED), ("state", COMPACTED), ("plain", {}), ("witness", TIERED)):
        cluster.create(topic, kind)
    for topic in ("orders", "state", "plain"):
        written[topic] = cluster.write(topic, [topic.encode()], key=b"key")
    cluster.until_uploaded("orders")
    for _ in range(2):
        site.bucket.until_backups()
        delete(cluster, *written)
        for topic in written:
            assert restore(cluster, topic)["change"] != "none"

    cluster.weir("config", "set", "brokers", "bucket.backup.retention.ms=6000")
    # Once a later object has gone, the sweep has judged those of the restored topics without their backups.
    cluster.write("witness", [b"witness-record"])
    cluster.until_uploaded("witness")
    delete(cluster, "witness")
    eventually(lambda: not site.bucket.holds(b"witness-record"))
    cluster.stop()
    cluster.start()
    assert {topic: cluster.read(topic) for topic in written} == written

    cluster.kill()
    restored = site.start("--restore", "--take-over")
    assert {topic: restored.read(topic) for topic in written} == written
    assert restore(restored, "orders")["change"] == "none"


def test_a_damaged_head_is_skipped_and_a_cluster_without_a_bucket_says_so(site):
    cluster = site.start()
    cluster.create("orders", TIERED)
    written = cluster.write("orders", values("order", 5))
    site.bucket.until_backups(3)
    delete(cluster, "orders")
    site.bucket.until_backups()
    newest = max(head for head in site.bucket.objects("backups/heads") if b"orders" in head.read_bytes())
    newest.write_bytes(newest.read_bytes()[:-9])
    assert "is damaged" in " ".join(restore(cluster, "orders")["notes"])
    assert cluster.read("orders") == written

    assert "no bucket.url" in refusal(site.start(settings={"bucket.url": None}), "orders")


def test_a_restore_needs_the_rights_for_both_names_and_for_each_group(site):
    cluster = site.start(secured=True)
    cluster.create("secret", TIERED)
    cluster.write("secret", values("secret", 5))
    for group in ("mine", "theirs"):
        commit(cluster, group, "secret", 3)
    rights = ("--topic open --operation create --operation read", "--group mine --operation read")
    user, heir = cluster.user(*rights, "--topic secret --operation read"), cluster.user(*rights)
    site.bucket.until_backups()
    delete(cluster, "secret")

    assert "not authorised" in refusal(cluster, "secret", "--as", "open", user=heir)
    # The name may have a new owner.
    cluster.allow(heir, "--topic secret --operation read")
    assert "did not let this user read" in refusal(cluster, "secret", "--as", "open", user=heir)
    assert "not authorised" in refusal(cluster, "secret", user=user)
    report = restore(cluster, "secret", "--as", "open", user=user)
    assert [(group["group"], group["outcome"]) for group in report["groups"]] == [("mine", "restored")]
    assert committed(cluster, "theirs", "open")[0] < 0

    restore(cluster, "secret", "--as", "open")
    assert committed(cluster, "theirs", "open")[0] == 3


def test_a_partition_that_is_added_to_a_restored_topic_knows_a_repeated_batch(cluster, bucket):
    topic = cluster.create(unique("orders"), {**TIERED, "local.retention.ms": 3_600_000})
    cluster.write(topic, [b"first"])
    bucket.until_backups()
    delete(cluster, topic)
    restore(cluster, topic)
    cluster.weir("topic", "alter", topic, "--partitions", 2)
    cluster.settle()
    written = cluster.write(topic, [b"once"], 1, IDEMPOTENT)
    leader = cluster.nodes[cluster.partitions(topic)[1]["leader"]]
    assert leader.repeat(topic, leader.segments(topic, 1), 1) == 0
    assert cluster.read(topic, 1) == written


def test_offsets_that_a_topic_has_kept_out_of_the_bucket_are_named(cluster, bucket):
    topic = cluster.create(unique("orders"), {"remote.storage.enable": "true"})
    uploaded = cluster.write(topic, values("uploaded", 5))
    cluster.until_uploaded(topic)
    cluster.weir("topic", "alter", topic, "--set", "remote.log.copy.disable=true")
    cluster.settle()
    cluster.write(topic, values("withheld", 5))
    bucket.until_backups()
    delete(cluster, topic)
    assert restore(cluster, topic)["missing"] == [{"partition": 0, "start": 5, "end": 10}]
    assert cluster.read(topic) == uploaded


def test_a_restored_topic_keeps_the_defaults_that_it_had_inherited(site):
    cluster = site.start()
    cluster.write(cluster.create("events"), values("event", 5), key=b"key")
    site.bucket.until_backups()
    delete(cluster, "events")
    cluster.weir("config", "set", "brokers", "log.cleanup.policy=compact", "log.retention.ms=3600000")
    notes = " ".join(restore(cluster, "events", "-c", "retention.ms=2h")["notes"])
    assert "cleanup.policy=delete" in notes and "retention.ms" not in notes
    assert "cleanup.policy delete topic" in cluster.attempt("topic", "describe", "events")[1]


def test_a_delivery_of_a_restored_topic_repeats_no_record(site):
    cluster = site.start()
    cluster.create("orders", TIERED)
    cluster.weir("delivery", "create", "orders", "--files", "--interval", "1s")

    def delivered():
        place = cluster.json("delivery", "describe", "orders")["place"].removeprefix("file://")
        files = [path for path in Path(place).rglob("*.jsonl*") if "_staged" not in path.parts]
        texts = [gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes() for path in files]
        return sorted(re.findall(rb"order-\w+", b"".join(texts)))

    written = cluster.write("orders", values("order", 5))
    site.bucket.until_backups()
    eventually(lambda: delivered() == written)
    delete(cluster, "orders")
    assert restore(cluster, "orders")["groups"] == []
    written += cluster.write("orders", [b"order-later"])
    eventually(lambda: "--from beginning" in cluster.health())
    cluster.weir("delivery", "alter", "orders", "--from", "beginning")
    assert eventually(lambda: b"order-later" in (found := delivered()) and found) == written


def test_a_plain_topic_at_its_retention_by_size_is_restored(cluster, bucket):
    topic = cluster.create(unique("orders"), {"backup.enable": "true", "retention.bytes": 1_000_000})
    written = cluster.write(topic, values("order", 100, size=100_000))
    cluster.weir("backup", "create")
    delete(cluster, topic)
    assert "-c retention.bytes" in refusal(cluster, topic, "-c", "segment.bytes=1048576")
    assert restore(cluster, topic)["notes"] == ["records that were written after that backup are not in this topic"]
    assert cluster.read(topic) == written


def test_a_group_gets_no_offsets_of_records_that_a_restore_has_left_behind(cluster):
    topic = cluster.create(unique("orders"))
    times = []
    for offset in (5, 10):
        cluster.write(topic, values("order", 5))
        commit(cluster, f"{topic}-readers", topic, offset)
        times.append(cluster.json("backup", "create")["time"])
    delete(cluster, topic)
    restore(cluster, topic, "--at", times[0])
    cluster.write(topic, values("unread", 10))
    assert cluster.attempt("group", "reset", f"{topic}-readers", "--from-backup", times[1], "--execute")[0] == 1
    assert committed(cluster, f"{topic}-readers", topic)[0] == 5
