"""Every deletion can be undone for a day: from Weir's commands and Kafka's admin client, with and without a bucket."""

import os
import pty
import subprocess
from contextlib import closing
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from confluent_kafka import (
    OFFSET_INVALID,
    ConsumerGroupTopicPartitions,
    KafkaError,
    TopicPartition,
)
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    OffsetSpec,
)
from harness import PATIENCE_S, eventually, unique
from rig import TIERED, files_hold, values

# The default day. The disk of the machine that runs the tests may be fuller than three quarters.
UNDO = {"undo.retention.ms": None, "undo.max.disk.percent": 100}
NO_BUCKET = UNDO | {"bucket.url": None}


@pytest.fixture(scope="module", params=[(1, NO_BUCKET), (3, UNDO)], ids=["one node without a bucket", "three with one"])
def cluster(module_site, request):
    nodes, settings = request.param
    started = module_site.start(nodes=nodes, settings=settings)
    yield started
    started.kill()


class WeirCommands:
    def __init__(self, cluster):
        self.weir = cluster.weir

    def delete(self, topic):
        self.weir("topic", "delete", topic)

    def trim(self, topic, before):
        self.weir("topic", "trim", topic, "--before", before)

    def alter(self, topic, key, value):
        self.weir("topic", "alter", topic, "--set", f"{key}={value}")

    def delete_group(self, group):
        self.weir("group", "delete", group)

    def reset(self, group, topic, offset):
        self.weir("group", "reset", group, "--topic", topic, "--to", offset, "--execute")


class KafkaAdmin:
    def __init__(self, cluster):
        self.admin = AdminClient(cluster.config({"client.id": "terraform"}))

    def delete(self, topic):
        results(self.admin.delete_topics([topic]))

    def trim(self, topic, before):
        # librdkafka does not repeat this request if a restart has changed the leader.
        self.admin.list_topics(topic, PATIENCE_S)
        (deleted,) = results(self.admin.delete_records([TopicPartition(topic, 0, before)]))
        assert deleted.low_watermark == before

    def alter(self, topic, key, value):
        entry = ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET)
        results(self.admin.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[entry])]))

    def delete_group(self, group):
        results(self.admin.delete_consumer_groups([group]))

    def reset(self, group, topic, offset):
        results(self.admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, offset)])]))


@pytest.fixture(params=[WeirCommands, KafkaAdmin])
def tool(cluster, request):
    return request.param(cluster)


def results(futures):
    return [future.result(PATIENCE_S) for future in futures.values()]


def change_of(cluster, subject):
    """The newest change that names the subject."""
    cluster.settle()
    return next((change for change in cluster.json("undo") if subject in change["change"].split()), None)


def undo(cluster, subject, *flags):
    said = cluster.weir("undo", change_of(cluster, subject)["id"], *flags)
    cluster.settle()
    return said


def offset_at(cluster, topic, spec):
    admin = AdminClient(cluster.config())
    return results(admin.list_offsets({TopicPartition(topic, 0): spec}))[0].offset


def start_of(cluster, topic):
    return offset_at(cluster, topic, OffsetSpec.earliest())


def consume_as(cluster, group, topic, count):
    """Has a member of the group read so many records, commit, and leave."""
    with closing(cluster.consumer(group)) as consumer:
        consumer.subscribe([topic])
        messages = consumer.consume(count, PATIENCE_S)
        assert len(messages) == count
        consumer.commit(messages[-1], asynchronous=False)


def committed(cluster, group, topic):
    with closing(cluster.consumer(group)) as consumer:
        return consumer.committed([TopicPartition(topic, 0)], PATIENCE_S)[0].offset


def on_disk(cluster, text):
    return any(files_hold(node.data.glob("*/*.log*"), text) for node in cluster.nodes.values())


def until_retention_is_checked(cluster):
    """A topic with a retention of its own shows that each broker has checked its logs."""
    witness = cluster.create("witness", {"retention.ms": 1}, partitions=3)
    for partition in range(3):
        cluster.write(witness, [b"witness"], partition)
    eventually(lambda: not on_disk(cluster, b"witness" + b"\0"))


def restart(cluster):
    cluster.kill()
    cluster.start()


def test_a_deleted_topic_comes_back_with_its_settings_and_its_groups_offsets(cluster, tool):
    topic, group = cluster.create(unique("orders"), {"max.message.bytes": 777_777}, partitions=2), unique("billing")
    written = cluster.write(topic, values("order", 100))
    consume_as(cluster, group, topic, 40)

    tool.delete(topic)
    eventually(lambda: change_of(cluster, topic)["records"] == 100)
    assert topic not in cluster.weir("topic", "list") and committed(cluster, group, topic) == OFFSET_INVALID
    assert change_of(cluster, topic)["client_id"] == ("terraform" if isinstance(tool, KafkaAdmin) else "weir")
    restart(cluster)

    assert f"topic {topic} is back, with 100 records" in undo(cluster, topic)
    assert cluster.read(topic) == written and cluster.read(topic, 1) == []
    assert committed(cluster, group, topic) == 40
    assert "777777" in str(cluster.json("config", "get", "topic", topic, "max.message.bytes"))
    written += cluster.write(topic, values("later", 5))
    restart(cluster)
    assert cluster.read(topic) == written and change_of(cluster, topic) is None


def test_a_topic_whose_name_is_taken_comes_back_beside_the_new_one_or_in_its_place(cluster):
    topic, group = cluster.create(unique("orders")), unique("billing")
    former = cluster.write(topic, values("former", 30))
    consume_as(cluster, group, topic, 20)
    cluster.weir("topic", "delete", topic)
    new = cluster.write(cluster.create(topic), values("new", 10))
    consume_as(cluster, group, topic, 3)
    assert cluster.read(topic) == new

    status, said = cluster.attempt("undo", change_of(cluster, topic)["id"])
    assert status == 1 and f"--as {topic}-before" in said and "--replace" in said
    undo(cluster, topic, "--replace")
    assert cluster.read(topic) == former and committed(cluster, group, topic) == 20

    undo(cluster, topic, "--as", f"{topic}-new")
    assert cluster.read(f"{topic}-new") == new and committed(cluster, group, f"{topic}-new") == 3
    assert cluster.read(topic) == former


def begin(cluster, topics, value):
    """Returns a producer whose open transaction has written the value to each topic."""
    producer = cluster.producer({"transactional.id": unique("shop"), "transaction.timeout.ms": 600_000})
    producer.init_transactions(PATIENCE_S)
    write_in_transaction(producer, topics, value)
    return producer


def write_in_transaction(producer, topics, value):
    producer.begin_transaction()
    for topic in topics:
        producer.produce(topic, value, partition=0)
    assert producer.flush(PATIENCE_S) == 0


@pytest.mark.parametrize("is_committed", [True, False], ids=["committed", "aborted"])
def test_a_transaction_that_ends_while_its_topic_is_deleted_comes_back_with_its_outcome(cluster, is_committed):
    topic, other = (cluster.create(unique("orders")) for _ in range(2))
    producer = begin(cluster, [topic, other], b"first")
    cluster.weir("topic", "delete", topic)
    cluster.settle()
    ends = [producer.commit_transaction, producer.abort_transaction]
    end, opposite = ends if is_committed else reversed(ends)
    end(PATIENCE_S)
    expected = [b"first"] if is_committed else []
    assert cluster.read(other, isolation="read_uncommitted") == [b"first"]
    eventually(lambda: offset_at(cluster, other, OffsetSpec.latest()) == 2)

    undo(cluster, topic)
    # The producer's next transaction has the same epoch, and must not end the first one.
    write_in_transaction(producer, [topic, other], b"second")
    opposite(PATIENCE_S)
    expected += [] if is_committed else [b"second"]
    eventually(lambda: cluster.read(topic) == cluster.read(other) == expected)
    assert change_of(cluster, topic) is None


@pytest.mark.parametrize("is_undone_first", [False, True], ids=["before the undo", "after it"])
def test_a_transaction_commits_in_a_topic_that_comes_back_beside_a_new_one(cluster, is_undone_first):
    topic, other = (cluster.create(unique("orders")) for _ in range(2))
    producer = begin(cluster, [topic, other], b"first")
    cluster.weir("topic", "delete", topic)
    cluster.create(topic)
    steps = [lambda: producer.commit_transaction(PATIENCE_S), lambda: undo(cluster, topic, "--as", f"{topic}-before")]
    for step in reversed(steps) if is_undone_first else steps:
        step()
    eventually(lambda: cluster.read(f"{topic}-before") == cluster.read(other) == [b"first"])
    assert cluster.read(topic) == []


def test_the_offsets_of_a_transaction_that_commits_while_their_topic_is_deleted_come_back(cluster):
    topic, output, group = cluster.create(unique("orders")), cluster.create(unique("bills")), unique("billing")
    cluster.write(topic, values("order", 100))
    consume_as(cluster, group, topic, 40)
    producer = begin(cluster, [output], b"up to 60")
    with closing(cluster.consumer(group)) as consumer:
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, 60)], consumer.consumer_group_metadata(), PATIENCE_S)
    cluster.weir("topic", "delete", topic)
    cluster.settle()
    producer.commit_transaction(PATIENCE_S)
    assert committed(cluster, group, topic) == OFFSET_INVALID

    undo(cluster, topic, "--as", f"{topic}-before")
    assert committed(cluster, group, f"{topic}-before") == 60


def test_a_trim_hides_records_as_kafka_deletes_them_and_is_undone(cluster, tool):
    topic = cluster.create(unique("orders"))
    written = cluster.write(topic, values("order", 100))
    tool.trim(topic, 60)
    for _ in range(2):
        assert cluster.read(topic) == written[60:] and start_of(cluster, topic) == 60
        assert offset_at(cluster, topic, OffsetSpec.for_timestamp(1)) == 60
        with closing(cluster.consumer("unused", {"auto.offset.reset": "error"})) as consumer:
            consumer.assign([TopicPartition(topic, 0, 10)])
            assert consumer.poll(PATIENCE_S).error().code() == KafkaError._AUTO_OFFSET_RESET
        restart(cluster)

    first = change_of(cluster, topic)
    tool.trim(topic, 80)
    status, said = cluster.attempt("undo", first["id"])
    assert status == 1 and "Undo that one first" in said
    undo(cluster, topic)
    assert cluster.read(topic) == written[60:]
    assert "with 60 records" in undo(cluster, topic)
    assert cluster.read(topic) == written


def test_a_shortened_retention_is_undone(cluster, tool):
    topic = cluster.create(unique("orders"), {"retention.ms": 999_999_999})
    written = cluster.write(topic, values("order", 100))
    tool.alter(topic, "retention.ms", 7)
    eventually(lambda: start_of(cluster, topic) == 100)
    restart(cluster)
    assert cluster.read(topic) == [] and change_of(cluster, topic)["records"] == 100

    undo(cluster, topic)
    assert cluster.read(topic) == written
    assert "999999999" in str(cluster.json("config", "get", "topic", topic, "retention.ms"))


def test_compaction_waits_while_its_change_can_be_undone(cluster, tool):
    eager = {"segment.ms": 100, "min.cleanable.dirty.ratio": 0, "max.compaction.lag.ms": 100}
    topic, witness = (cluster.create(unique("orders"), eager) for _ in range(2))
    for name in (topic, witness):
        written = cluster.write(name, values("order", 100), key=b"one")
        tool.alter(name, "cleanup.policy", "compact")
    undo(cluster, witness, "--purge")
    eventually(lambda: cluster.read(witness) == written[-1:])

    assert cluster.read(topic) == written
    assert "can still be undone" in cluster.attempt("topic", "clean", topic, "--wait")[1]
    cluster.weir("topic", "restore", topic)
    cluster.settle()
    # A second one must not undo the first.
    cluster.attempt("topic", "restore", topic)
    assert cluster.read(topic) == written
    assert "cleanup.policy  delete" in cluster.weir("config", "get", "topic", topic, "cleanup.policy")


def test_a_deleted_group_and_a_reset_are_undone(cluster, tool):
    topic, group = cluster.create(unique("orders")), unique("billing")
    cluster.write(topic, values("order", 100))
    consume_as(cluster, group, topic, 40)

    tool.reset(group, topic, 90)
    assert committed(cluster, group, topic) == 90
    undo(cluster, group)
    assert committed(cluster, group, topic) == 40

    tool.delete_group(group)
    assert committed(cluster, group, topic) == OFFSET_INVALID
    undo(cluster, group)
    assert committed(cluster, group, topic) == 40


def test_the_commits_of_a_consumer_that_assigns_its_partitions_are_no_resets(cluster):
    topic, group = cluster.create(unique("orders")), unique("billing")
    cluster.write(topic, values("order", 100))
    consume_as(cluster, group, topic, 40)
    with closing(cluster.consumer(group)) as consumer:
        consumer.assign([TopicPartition(topic, 0)])
        consumer.commit(consumer.consume(10, PATIENCE_S)[-1], asynchronous=False)
        # Without a leader epoch, as Flink commits.
        consumer.commit(offsets=[TopicPartition(topic, 0, 60)], asynchronous=False)
    assert committed(cluster, group, topic) == 60 and change_of(cluster, group) is None


def test_a_topic_comes_back_with_the_offsets_of_a_group_that_was_deleted_after_it(cluster):
    topic, group = cluster.create(unique("orders")), unique("billing")
    cluster.write(topic, values("order", 100))
    consume_as(cluster, group, topic, 40)
    cluster.weir("topic", "delete", topic)
    # The key of the hidden offset: the group, and 37 bytes that begin with a tilde.
    eventually(lambda: files_hold(cluster.nodes[1].data.glob("__consumer_offsets-*/*.log"), f"{group}\0%~".encode()))
    cluster.weir("group", "delete", group)
    assert group not in cluster.weir("group", "list")
    restart(cluster)

    undo(cluster, topic)
    assert committed(cluster, group, topic) == 40


def test_a_deleted_groups_offsets_do_not_go_to_a_new_topic_of_the_same_name(cluster):
    topic, group = cluster.create(unique("orders")), unique("billing")
    cluster.write(topic, values("former", 100))
    consume_as(cluster, group, topic, 40)
    cluster.weir("group", "delete", group)
    cluster.weir("topic", "delete", topic)
    cluster.create(topic)
    status, said = cluster.attempt("undo", change_of(cluster, group)["id"])
    assert status == 1 and "Undo or purge that first" in said

    undo(cluster, topic, "--as", f"{topic}-before")
    undo(cluster, group)
    assert (committed(cluster, group, f"{topic}-before"), committed(cluster, group, topic)) == (40, OFFSET_INVALID)


def test_purge_removes_the_records_at_once(cluster):
    deleted, trimmed = (cluster.create(unique("people")) for _ in range(2))
    for topic in (deleted, trimmed):
        cluster.write(topic, [f"personal {topic}".encode()])
        assert on_disk(cluster, f"personal {topic}".encode())
    cluster.weir("topic", "delete", deleted, "--purge")
    cluster.weir("topic", "trim", trimmed, "--before", "latest", "--purge")
    for topic in (deleted, trimmed):
        eventually(lambda topic=topic: not on_disk(cluster, f"personal {topic}".encode()))
        assert change_of(cluster, topic) is None


def test_records_that_are_only_in_the_bucket_outlast_the_backups(site):
    cluster = site.start(settings=UNDO | {"bucket.backup.retention.ms": 0})
    written = {}
    for topic in ("deleted", "trimmed", "expired", "purged"):
        written[topic] = cluster.write(cluster.create(topic, TIERED), values(topic, 50))
        cluster.until_uploaded(topic, off_disk=True)
    cluster.weir("topic", "delete", "deleted")
    cluster.weir("topic", "trim", "trimmed", "--before", 30)
    cluster.weir("topic", "alter", "expired", "--set", "retention.ms=1000")
    eventually(lambda: start_of(cluster, "expired") == 50)
    assert cluster.read("trimmed") == written["trimmed"][30:]
    assert offset_at(cluster, "trimmed", OffsetSpec.for_timestamp(1)) == 30
    # A sweep has run once these records have left the bucket.
    cluster.weir("topic", "delete", "purged", "--purge")
    eventually(lambda: not site.bucket.holds(b"purged-0"))
    restart(cluster)

    for topic in ("deleted", "trimmed", "expired"):
        undo(cluster, topic)
        assert cluster.read(topic) == written[topic]


def test_a_broker_that_was_stopped_during_the_deletion_hides_its_replica_too(site):
    cluster = site.start(nodes=3, settings=NO_BUCKET)
    written = cluster.write(cluster.create("orders"), values("order", 100))
    cluster.nodes[3].stop()
    cluster.weir("topic", "delete", "orders")
    cluster.start()
    eventually(lambda: list(cluster.nodes[3].data.glob("orders-0.*-hidden")))
    # The two others lose theirs, and the longest log leads.
    cluster.stop()
    for node in (cluster.nodes[1], cluster.nodes[2]):
        for file in node.data.glob("orders-0.*-hidden/*.log"):
            file.write_bytes(b"")
        for note in node.data.glob("orders-0.*-hidden/hidden.checkpoint"):
            note.unlink()
    cluster.start()

    undo(cluster, "orders")
    assert cluster.read("orders") == written
    eventually(lambda: all(b"order-99" in node.segments("orders") for node in cluster.nodes.values()))


def test_the_day_ends_and_shortening_it_is_itself_a_change(site):
    cluster = site.start(settings=NO_BUCKET | {"undo.retention.ms": 6000})
    for topic in ("deleted", "trimmed", "expired"):
        cluster.write(cluster.create(topic), values(topic, 10))
    cluster.weir("config", "set", "brokers", "undo.retention.ms=0")
    cluster.weir("topic", "delete", "deleted")
    cluster.weir("topic", "trim", "trimmed", "--before", 10)
    cluster.weir("topic", "alter", "expired", "--set", "retention.ms=1")
    assert len(cluster.json("undo")) == 4 and on_disk(cluster, b"deleted-9")

    eventually(lambda: cluster.json("undo") == [])
    eventually(lambda: not any(on_disk(cluster, f"{topic}-9".encode()) for topic in ("deleted", "trimmed", "expired")))
    cluster.weir("topic", "delete", "trimmed")
    assert cluster.json("undo") == []


def test_a_disk_that_needs_room_gives_up_hidden_records_and_undo_says_so(site):
    cluster = site.start(settings=NO_BUCKET)
    for topic in ("deleted", "trimmed"):
        cluster.write(cluster.create(topic), values(topic, 10))
    cluster.weir("topic", "delete", "deleted")
    cluster.weir("topic", "trim", "trimmed", "--before", 10)
    cluster.configure({"undo.max.disk.percent": 0})
    restart(cluster)

    eventually(lambda: not on_disk(cluster, b"deleted-9") and not on_disk(cluster, b"trimmed-9"))
    assert change_of(cluster, "deleted")["records"] == 0
    assert "10 of its records have been removed" in cluster.attempt("undo", change_of(cluster, "trimmed")["id"])[1]


@pytest.mark.parametrize("is_stopped", [False, True], ids=["while it runs", "after it has stopped"])
def test_an_undo_shows_no_record_that_a_crowded_follower_has_given_up(site, is_stopped):
    cluster = site.start(nodes=3, settings=NO_BUCKET, by_node={3: {"undo.max.disk.percent": 0}})
    admin = AdminClient(cluster.config())
    results(admin.create_topics([NewTopic("orders", 1, replica_assignment=[[1, 3, 2]])]))
    cluster.write("orders", values("order", 10))
    eventually(lambda: b"order-9" in cluster.nodes[3].segments("orders"))
    cluster.weir("topic", "trim", "orders", "--before", 10)
    eventually(lambda: b"order-9" not in cluster.nodes[3].segments("orders"))
    if is_stopped:
        eventually(lambda: not on_disk(cluster, b"order-9"))
        cluster.nodes[3].stop()

    status, said = cluster.attempt("undo", change_of(cluster, "orders")["id"])
    assert status == 0 and "with 0 records" in said and "10 of its records have been removed" in said
    cluster.settle()
    assert start_of(cluster, "orders") == 10


def test_a_replica_that_starts_over_copies_the_hidden_records_too(site):
    cluster = site.start(nodes=4, settings=NO_BUCKET)
    admin = AdminClient(cluster.config())
    results(admin.create_topics([NewTopic("orders", 1, replica_assignment=[[1, 4]], config={"min.insync.replicas": "1"})]))
    cluster.nodes[4].stop()
    cluster.write("orders", values("purged", 10))
    cluster.weir("topic", "trim", "orders", "--before", 10, "--purge")
    eventually(lambda: not on_disk(cluster, b"purged-9"))
    written = cluster.write("orders", values("hidden", 10)) + cluster.write("orders", values("kept", 10))
    cluster.weir("topic", "trim", "orders", "--before", 20)
    cluster.start()
    eventually(lambda: b"kept-9" in cluster.nodes[4].segments("orders"))

    assert "with 10 records" in undo(cluster, "orders")
    assert cluster.read("orders") == written and b"hidden-9" in cluster.nodes[4].segments("orders")


def test_the_purges_of_kafka_streams_are_not_kept(site):
    cluster = site.start(settings=NO_BUCKET)
    topic = cluster.create("shop-orders-repartition")
    cluster.write(topic, values("between", 10))
    KafkaAdmin(cluster).trim(topic, 10)
    eventually(lambda: not on_disk(cluster, b"between-9"))
    assert cluster.json("undo") == []


def test_one_brokers_file_deletes_nothing_and_a_change_of_all_is_undone(site):
    cluster = site.start(nodes=3, settings=NO_BUCKET | {"log.retention.ms": -1})
    topic = cluster.create("orders", partitions=3)
    written = [cluster.write(topic, values("order", 10), partition) for partition in range(3)]
    cluster.nodes[3].stop()
    cluster.nodes[3].settings["log.retention.ms"] = 1
    cluster.start()
    cluster.weir("partition", "elect")
    cluster.until_health(False, "keep less than those of broker", "log.retention.ms=-1")
    until_retention_is_checked(cluster)
    assert [cluster.read(topic, partition) for partition in range(3)] == written

    cluster.configure({"log.retention.ms": 1})
    restart(cluster)
    eventually(lambda: all(cluster.read(topic, partition) == [] for partition in range(3)))
    undo(cluster, "log.retention.ms")
    assert [cluster.read(topic, partition) for partition in range(3)] == written


def own_clock(node):
    """Gives a node a wall clock of its own, from its next start. Returns the function that sets it, as in `clock("+8d")`."""
    (library,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    file = node.folder / "clock"
    node.variables |= {"LD_PRELOAD": str(library), "FAKETIME_TIMESTAMP_FILE": str(file), "FAKETIME_CACHE_DURATION": "1"}
    node.variables |= {"FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}

    def set_to(offset):
        file.with_suffix(".new").write_text(offset + "\n")
        file.with_suffix(".new").rename(file)

    set_to("+0")
    return set_to


needs_faketime = pytest.mark.skipif(not list(Path("/usr/lib").glob("*/faketime")), reason="needs Debian's libfaketime")


@needs_faketime
@pytest.mark.parametrize("is_restarted", [False, True], ids=["while it runs", "at its start"])
def test_one_wrong_clock_of_three_deletes_nothing(site, is_restarted):
    cluster = site.cluster(nodes=3, settings=NO_BUCKET)
    clock = own_clock(cluster.nodes[1])
    cluster.start()
    topic = cluster.create("orders", partitions=3)
    written = [cluster.write(topic, values("order", 10), partition) for partition in range(3)]
    cluster.write(cluster.create("deleted"), values("deleted", 10))
    cluster.weir("topic", "delete", "deleted")
    if is_restarted:
        cluster.nodes[1].stop()
    clock("+8d")
    cluster.start()
    cluster.weir("partition", "elect")
    cluster.until_health(False, "ahead of the other brokers' clocks")
    until_retention_is_checked(cluster)

    clock("+0")
    cluster.until_health(True)
    assert [cluster.read(topic, partition) for partition in range(3)] == written
    assert change_of(cluster, "deleted")["records"] == 10


@needs_faketime
def test_the_only_running_broker_goes_on_with_its_backups_after_a_step_of_its_clock(site):
    cluster = site.cluster(nodes=5, settings=UNDO).dedicate_controllers()
    clock = own_clock(cluster.nodes[4])
    cluster.start()
    admin = AdminClient(cluster.config())
    results(admin.create_topics([NewTopic("orders", 1, replica_assignment=[[4]])]))
    written = cluster.write("orders", values("order", 10))
    cluster.nodes[5].stop()
    site.bucket.until_backups()
    clock("+8d")
    eventually(lambda: "the clock is far ahead" in cluster.nodes[4].said())

    site.bucket.until_backups()
    assert cluster.read("orders") == written and cluster.json("undo") == []


@needs_faketime
def test_a_jump_of_a_lone_brokers_clock_is_undone(site):
    cluster = site.cluster(settings=NO_BUCKET)
    clock = own_clock(cluster.nodes[1])
    cluster.start()
    written = cluster.write(cluster.create("orders"), values("order", 10))
    clock("+8d")
    eventually(lambda: start_of(cluster, "orders") == 10)
    status, said = cluster.attempt("undo", change_of(cluster, "clock")["id"])
    assert status == 1 and "set it right first" in said

    clock("+0")
    eventually(lambda: cluster.attempt("undo", change_of(cluster, "clock")["id"])[0] == 0)
    assert cluster.read("orders") == written


def test_users_acls_and_quotas_come_back_and_only_an_operator_sees_the_changes_of_others(site):
    cluster = site.start(settings=NO_BUCKET, secured=True)
    ada = cluster.user("--topic orders --operation all")
    cluster.weir("quota", "set", "--for-user", ada.name, "producer_byte_rate=1000000")
    before = [cluster.json(kind, "list") for kind in ("user", "acl", "quota")]
    cluster.weir("topic", "delete", cluster.create("orders"))
    assert cluster.json("undo", user=ada) == []
    assert "another user's" in cluster.attempt("undo", change_of(cluster, "orders")["id"], user=ada)[1]
    undo(cluster, "orders")

    cluster.weir("topic", "delete", "orders", user=ada)
    (own,) = cluster.json("undo", user=ada)
    assert own["user"] == ada.name
    assert cluster.attempt("undo", own["id"], "--as", "public", user=ada)[0] == 1
    cluster.weir("undo", own["id"], user=ada)

    cluster.weir("quota", "delete", "--for-user", ada.name, "producer_byte_rate")
    cluster.weir("acl", "delete", ada.name, "--yes")
    cluster.weir("user", "delete", ada.name)
    for change in cluster.json("undo"):
        cluster.weir("undo", change["id"])
    assert [cluster.json(kind, "list") for kind in ("user", "acl", "quota")] == before
    assert "orders" in cluster.weir("topic", "list", user=ada)


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_an_unclean_election_sets_the_truncated_records_aside(site, end):
    cluster = site.start(nodes=5, settings=NO_BUCKET)
    admin = AdminClient(cluster.config())
    results(admin.create_topics([NewTopic("orders", 1, replica_assignment=[[4, 5]], config={"min.insync.replicas": "1"})]))
    cluster.write("orders", values("both", 10))
    cluster.nodes[5].stop()
    cluster.write("orders", values("only-one", 10))
    getattr(cluster.nodes[4], end)()
    cluster.nodes[5].start()
    eventually(lambda: cluster.attempt("partition", "elect", "orders-0", "--unclean")[0] == 0)
    cluster.write("orders", values("later", 1))
    cluster.start()

    eventually(lambda: b"later-0" in cluster.nodes[4].segments("orders"))
    [tail] = cluster.nodes[4].data.glob("orders-0.*-hidden/*.log")
    assert all(value in tail.read_bytes() for value in values("only-one", 10))
    assert b"both" not in tail.read_bytes()

    cluster.weir("topic", "delete", "orders", "--purge", "--yes")
    eventually(lambda: not tail.exists())


@pytest.mark.parametrize(
    ("command", "question"),
    [
        ("topic delete orders", "delete orders and all 25 records in it?"),
        ("topic trim orders --before 10", "delete the oldest 10 records of topic orders?"),
        ("topic alter orders --set retention.ms=7", "of which 25 records are older by now?"),
        ("config set topic orders cleanup.policy=compact", "which has 25 records?"),
        ("config set brokers bucket.backup.retention.ms=7", "so that less is kept?"),
    ],
)
def test_a_terminal_is_asked_also_through_a_wrapper(site, command, question):
    cluster = site.start(settings=NO_BUCKET)
    written = cluster.write(cluster.create("orders"), values("order", 25))
    person, terminal = pty.openpty()
    os.write(person, b"n\n")
    wrapper = ["timeout", str(PATIENCE_S), "sh", "-c", f'"$0" {command} --bootstrap {cluster.bootstrap}; exit $?', cluster.binary]
    status = subprocess.run(wrapper, stdin=terminal, stderr=terminal, check=False).returncode
    screen = " ".join(os.read(person, 4096).decode().split())
    os.close(person)
    os.close(terminal)

    assert status == 1 and question in screen, screen
    assert f"at {cluster.bootstrap}:" in screen and "`weir undo` takes this back for" in screen
    assert cluster.read("orders") == written and cluster.json("undo") == []


def test_a_purged_trim_is_restored_from_a_backup_and_stays_restored(site):
    cluster = site.start(settings=UNDO)
    written = cluster.write(cluster.create("orders", TIERED), values("order", 30))
    cluster.until_uploaded("orders", off_disk=True)
    before = cluster.json("backup", "create")["time"]
    cluster.weir("topic", "trim", "orders", "--before", 20, "--purge")
    site.bucket.until_backups()

    assert cluster.json("topic", "restore", "orders", "--at", before, "--as", "orders-before")["backup"]
    assert cluster.read("orders-before") == written
    restart(cluster)
    assert (cluster.read("orders-before"), cluster.read("orders")) == (written, written[20:])



@needs_faketime
def test_a_broker_that_began_alone_compares_its_clock_with_those_that_join(site):
    cluster = site.cluster(nodes=3, settings=NO_BUCKET)
    own_clock(cluster.nodes[1])("+8d")
    cluster.start()
    cluster.until_health(False, "ahead of the other brokers' clocks")


@needs_faketime
@pytest.mark.parametrize("step", ["+400d", "-400d"])
def test_a_deletion_through_a_broker_with_a_wrong_clock_becomes_final_after_the_usual_time(site, step):
    cluster = site.cluster(nodes=3, settings=NO_BUCKET)
    clock = own_clock(cluster.nodes[1])
    cluster.start()
    topics = [cluster.create(f"orders-{number}") for number in range(2)]
    cluster.weir("topic", "delete", topics[0])
    clock(step)
    cluster.until_health(False, "the other brokers' clocks")
    # Each broker names itself as the controller.
    admin = AdminClient(cluster.config({"bootstrap.servers": cluster.nodes[1].address}))
    results(admin.delete_topics(topics[1:]))
    before, after = (datetime.fromisoformat(change_of(cluster, topic)["until"]) for topic in topics)
    assert abs(after - before) < timedelta(hours=1)


@needs_faketime
def test_deletions_become_final_after_a_jump_of_the_clock_that_nobody_undoes(site):
    cluster = site.cluster(settings=NO_BUCKET | {"undo.retention.ms": 5000})
    clock = own_clock(cluster.nodes[1])
    cluster.start()
    cluster.write(cluster.create("orders"), values("order", 10))
    clock("+400d")
    eventually(lambda: start_of(cluster, "orders") == 10)
    clock("+0")
    eventually(lambda: cluster.json("undo") == [])
