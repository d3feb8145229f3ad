"""An operator's mistakes with both tools on each kind of cluster, and mistakes that follow one another."""

import itertools

import pytest
import test_undo
from confluent_kafka import ElectionType, KafkaException, TopicPartition
from confluent_kafka.admin import (
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
    ResourcePatternType,
    ResourceType,
    ScramMechanism,
    UserScramCredentialDeletion,
)
from harness import PATIENCE_S, eventually, unique
from rig import TIERED, files_hold, values
from test_undo import (
    NO_BUCKET,
    UNDO,
    KafkaAdmin,
    WeirCommands,
    change_of,
    committed,
    consume_as,
    needs_faketime,
    own_clock,
    results,
    start_of,
    undo,
)

# test_undo.py has the last two.
SHAPES = {
    "one node with a bucket": (1, UNDO),
    "three without one": (3, NO_BUCKET),
    "one node without a bucket": (1, NO_BUCKET),
    "three with one": (3, UNDO),
}
DAY_S = 86_400


class Commands(WeirCommands):
    def alter_default(self, key, value):
        self.weir("config", "set", "brokers", f"{key}={value}")

    def forget_settings(self, topic):
        self.weir("topic", "alter", topic, "--unset", "retention.ms")

    def delete_user(self, name):
        self.weir("acl", "delete", name, "--yes")
        self.weir("user", "delete", name)

    def elect_uncleanly(self, topic):
        self.weir("partition", "elect", f"{topic}-0", "--unclean", "--yes")


class Admin(KafkaAdmin):
    def alter_default(self, key, value):
        """This client cannot name all brokers at once."""
        entry = ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET)
        for broker in self.admin.list_topics(timeout=PATIENCE_S).brokers:
            results(self.admin.incremental_alter_configs([ConfigResource("broker", str(broker), incremental_configs=[entry])]))

    def forget_settings(self, topic):
        """The older request removes each setting that it does not name."""
        with pytest.warns(DeprecationWarning):
            results(self.admin.alter_configs([ConfigResource("topic", topic, {"max.message.bytes": "777777"})]))

    def delete_user(self, name):
        acls = AclBindingFilter(
            ResourceType.ANY, None, ResourcePatternType.ANY, f"User:{name}", None, AclOperation.ANY, AclPermissionType.ANY
        )
        results(self.admin.delete_acls([acls]))
        for mechanism in (ScramMechanism.SCRAM_SHA_256, ScramMechanism.SCRAM_SHA_512):
            results(self.admin.alter_user_scram_credentials([UserScramCredentialDeletion(name, mechanism)]))

    def elect_uncleanly(self, topic):
        errors = self.admin.elect_leaders(ElectionType.UNCLEAN, [TopicPartition(topic, 0)]).result(PATIENCE_S)
        assert not any(errors.values()), errors


TOOLS = {"weir": Commands, "admin client": Admin}
with_both_tools = pytest.mark.parametrize("make_tool", TOOLS.values(), ids=TOOLS)
on_one_node_and_three = pytest.mark.parametrize("nodes", [1, 3], ids=["one node", "three nodes"])


@pytest.fixture(scope="module", params=SHAPES)
def cluster(module_site, request):
    nodes, settings = SHAPES[request.param]
    started = module_site.start(nodes=nodes, settings={"bucket.url": module_site.new_bucket()} | settings)
    yield started
    started.kill()


@pytest.fixture(params=TOOLS)
def tool(cluster, request):
    return TOOLS[request.param](cluster)


def has_bucket(cluster):
    return "bucket.url" in cluster.nodes[1].settings


def backups(cluster):
    return {backup["time"] for backup in cluster.json("backup", "list")["backups"]}


def until_retention_is_checked(cluster, node):
    """Two topics with a retention of their own, one after the other, show that the node has checked all its logs."""
    admin = Admin(cluster).admin
    for _ in range(2):
        witness = unique("witness")
        results(admin.create_topics([NewTopic(witness, 1, replica_assignment=[[node.id]], config={"retention.ms": "1"})]))
        cluster.write(witness, [b"witness"])
        eventually(lambda witness=witness: start_of(cluster, witness) == 1)


@pytest.mark.parametrize("cluster", list(SHAPES)[:2], indirect=True)
@pytest.mark.parametrize(
    "mistake",
    [
        test_undo.test_a_deleted_topic_comes_back_with_its_settings_and_its_groups_offsets,
        test_undo.test_a_trim_hides_records_as_kafka_deletes_them_and_is_undone,
        test_undo.test_a_shortened_retention_is_undone,
        test_undo.test_compaction_waits_while_its_change_can_be_undone,
        test_undo.test_a_deleted_group_and_a_reset_are_undone,
    ],
    ids=["topic", "trim", "retention", "compaction", "group"],
)
def test_the_mistakes_of_test_undo_are_undone_on_the_other_two_clusters(cluster, tool, mistake):
    mistake(cluster, tool)


@pytest.mark.parametrize(
    ("settings", "key", "value"),
    [({}, "retention.bytes", 0), ({"cleanup.policy": "compact", "retention.ms": 1}, "cleanup.policy", "delete")],
    ids=["a limit of the size", "the end of compaction"],
)
def test_each_setting_that_deletes_is_undone(cluster, tool, settings, key, value):
    topic, written = cluster.create(unique("orders"), settings), values("order", 30)
    cluster.produce(topic, [{"key": record, "value": record} for record in written])
    tool.alter(topic, key, value)
    eventually(lambda: start_of(cluster, topic) == 30)

    assert "with 30 records" in undo(cluster, topic)
    assert cluster.read(topic) == written


def test_a_forgotten_setting_is_undone(cluster, tool):
    topic = unique("archive")
    written = cluster.create_aged(topic, {"retention.ms": -1}, values("old", 30), 8 * DAY_S)
    tool.forget_settings(topic)
    eventually(lambda: start_of(cluster, topic) == 30)

    assert "retention.ms (was -1)" in undo(cluster, topic)
    assert cluster.read(topic) == written


@pytest.mark.parametrize("shape", SHAPES)
@with_both_tools
def test_a_shortened_default_is_undone_in_all_topics(site, shape, make_tool):
    nodes, settings = SHAPES[shape]
    cluster = site.start(nodes=nodes, settings=settings)
    topics = [cluster.create(unique("orders")) for _ in range(2)]
    written = [cluster.write(topic, values(topic, 30)) for topic in topics]
    make_tool(cluster).alter_default("log.retention.ms", 7)
    eventually(lambda: all(start_of(cluster, topic) == 30 for topic in topics))

    undo(cluster, "log.retention.ms")
    assert [cluster.read(topic) for topic in topics] == written


def test_a_wrong_retention_is_undone_with_all_that_was_written_under_it(cluster, tool):
    topic = cluster.create(unique("orders"), TIERED if has_bucket(cluster) else {})
    written = cluster.write(topic, values("before", 20))
    if has_bucket(cluster):
        cluster.until_uploaded(topic, off_disk=True)
    tool.alter(topic, "retention.ms", 1000)
    for hour in range(3):
        written += cluster.write(topic, values(f"hour-{hour}", 20))
        end = len(written)
        eventually(lambda end=end: start_of(cluster, topic) == end)

    assert "with 80 records" in undo(cluster, topic)
    assert cluster.records(topic) == dict(enumerate(written))


def test_a_running_producer_creates_its_deleted_topic_again_and_no_record_is_lost(cluster, tool):
    topic, numbers, acknowledged = cluster.create(unique("orders")), itertools.count(), []
    producer = cluster.producer({"enable.idempotence": False, "topic.metadata.refresh.interval.ms": 200})

    def send():
        for number in itertools.islice(numbers, 20):
            producer.produce(topic, b"%d" % number, partition=0, on_delivery=lambda error, it: error or acknowledged.append(it.value()))
        producer.poll(0.05)

    eventually(lambda: send() or acknowledged)
    send()
    tool.delete(topic)
    eventually(lambda: send() or change_of(cluster, topic))
    # A producer that knows the topic does not ask for its creation. A new one does.
    cluster.write(topic, [b"first of the new topic"])
    assert producer.flush(PATIENCE_S) == 0

    assert cluster.attempt("undo", change_of(cluster, topic)["id"])[0] == 1
    undo(cluster, topic, "--as", f"{topic}-before")
    assert set(acknowledged) <= {*cluster.read(f"{topic}-before"), *cluster.read(topic)}


def test_the_offsets_of_all_groups_cannot_be_deleted(cluster, tool):
    topic, group = cluster.create(unique("orders")), unique("billing")
    cluster.write(topic, values("order", 10))
    consume_as(cluster, group, topic, 4)
    with pytest.raises((AssertionError, KafkaException), match="the offsets of all groups|INVALID_REQUEST"):
        tool.delete("__consumer_offsets")
    assert committed(cluster, group, topic) == 4


@on_one_node_and_three
@with_both_tools
def test_a_deleted_user_logs_in_again_with_its_rights(site, nodes, make_tool):
    cluster = site.start(nodes=nodes, settings=UNDO, secured=True)
    cluster.create("orders")
    ada = cluster.user("--topic orders --operation read")
    before = [cluster.json(kind, "list") for kind in ("user", "acl")]
    make_tool(cluster).delete_user(ada.name)
    cluster.settle()
    assert cluster.attempt("topic", "list", user=ada)[0] != 0

    for change in cluster.json("undo"):
        cluster.weir("undo", change["id"])
    cluster.settle()
    assert [cluster.json(kind, "list") for kind in ("user", "acl")] == before
    assert "orders" in cluster.weir("topic", "list", user=ada)


@on_one_node_and_three
@with_both_tools
def test_a_shortened_retention_of_backups_deletes_none(site, nodes, make_tool):
    cluster = site.start(nodes=nodes, settings=UNDO)
    cluster.write(cluster.create("orders", TIERED), values("order", 10))
    site.bucket.until_backups(5)
    oldest = min(backups(cluster))
    make_tool(cluster).alter_default("bucket.backup.retention.ms", 7)
    site.bucket.until_backups(5)
    assert oldest in backups(cluster)

    undo(cluster, "bucket.backup.retention.ms")
    site.bucket.until_backups(3)
    assert oldest in backups(cluster)


@pytest.mark.parametrize("shape", SHAPES)
def test_an_added_broker_with_the_manuals_file_deletes_nothing(site, shape):
    nodes, settings = SHAPES[shape]
    cluster = site.cluster(nodes=nodes + 1, settings=settings | {"log.retention.ms": -1})
    added = cluster.nodes.pop(nodes + 1)
    cluster.start()
    written = cluster.write_aged(cluster.create("archive"), values("old", 30), 8 * DAY_S)
    cluster.nodes[added.id] = added
    del added.settings["log.retention.ms"]
    cluster.start()
    cluster.weir("partition", "move", "archive-0=" + ",".join(map(str, [added.id, *range(1, nodes)])))
    eventually(lambda: cluster.attempt("partition", "elect") and cluster.partitions("archive")[0]["leader"] == added.id)
    # The new replica's segment is as old as the others from here on.
    written += cluster.write_aged("archive", values("also-old", 1), 8 * DAY_S)

    cluster.until_health(False, "keep less than those of broker", "log.retention.ms=-1")
    until_retention_is_checked(cluster, added)
    assert cluster.read("archive") == written


@needs_faketime
def test_a_wrong_clock_of_the_broker_that_makes_the_backups_deletes_nothing_in_the_bucket(site):
    cluster = site.cluster(nodes=3, settings=UNDO)
    clock = own_clock(cluster.nodes[1])
    cluster.start()
    for topic in ("deleted", "orders"):
        cluster.create(topic, TIERED | {"retention.ms": DAY_S * 1000}, partitions=3)
        written = [cluster.write(topic, values("order", 10), partition) for partition in range(3)]
        cluster.until_uploaded(topic, off_disk=True)
    cluster.weir("topic", "delete", "deleted")
    cluster.weir("partition", "elect")
    site.bucket.until_backups(5)
    oldest = min(backups(cluster))
    clock("+2d")
    cluster.until_health(False, "ahead of the other brokers' clocks")
    until_retention_is_checked(cluster, cluster.nodes[1])

    clock("+0")
    site.bucket.until_backups(3)
    assert oldest in backups(cluster)
    undo(cluster, "deleted")
    for topic in ("deleted", "orders"):
        assert [cluster.read(topic, partition) for partition in range(3)] == written


@with_both_tools
def test_an_unclean_election_in_a_cluster_with_a_bucket_sets_the_truncated_records_aside(site, make_tool):
    cluster = site.start(nodes=5, settings=UNDO)
    admin = Admin(cluster).admin
    results(admin.create_topics([NewTopic("orders", 1, replica_assignment=[[4, 5]], config={"min.insync.replicas": "1"})]))
    cluster.write("orders", values("both", 10))
    cluster.nodes[5].stop()
    cluster.write("orders", values("only-one", 10))
    cluster.nodes[4].stop()
    cluster.nodes[5].start()
    eventually(lambda: 5 in admin.list_topics(timeout=PATIENCE_S).brokers)
    make_tool(cluster).elect_uncleanly("orders")
    cluster.write("orders", values("later", 1))
    cluster.start()

    eventually(lambda: b"later-0" in cluster.nodes[4].segments("orders"))
    assert files_hold(cluster.nodes[4].data.glob("orders-0.*-hidden/*.log"), b"only-one-9")


def test_a_trim_under_a_shortened_retention_is_undone_and_then_the_retention(site):
    cluster = site.start(settings=NO_BUCKET)
    written = cluster.write(cluster.create("orders"), values("first", 10))
    cluster.weir("topic", "alter", "orders", "--set", "retention.ms=5000")
    eventually(lambda: start_of(cluster, "orders") == 10)
    written += cluster.write("orders", values("second", 10))
    cluster.weir("topic", "trim", "orders", "--before", 15)
    eventually(lambda: start_of(cluster, "orders") == 20)

    for change in cluster.json("undo"):
        cluster.weir("undo", change["id"])
    assert cluster.read("orders") == written


def test_a_shortened_retention_is_undone_after_a_change_that_does_not_concern_its_topic(site):
    cluster = site.start(settings=NO_BUCKET)
    cluster.weir("topic", "alter", cluster.create("orders"), "--set", "retention.ms=7")
    cluster.weir("config", "set", "brokers", "log.retention.ms=86400000")
    written = cluster.write("orders", values("order", 10))
    eventually(lambda: start_of(cluster, "orders") == 10)

    assert "with 10 records" in undo(cluster, "orders")
    assert cluster.read("orders") == written


def test_a_shortened_default_and_then_a_topics_own_retention_are_both_undone(site):
    cluster = site.start(settings=NO_BUCKET)
    written = cluster.write_aged(cluster.create("orders"), values("order", 10), 3 * DAY_S)
    cluster.weir("config", "set", "brokers", "log.retention.ms=86400000")
    eventually(lambda: start_of(cluster, "orders") == 10)
    cluster.weir("topic", "alter", "orders", "--set", "retention.ms=3600000")
    until_retention_is_checked(cluster, cluster.nodes[1])

    undo(cluster, "orders")
    undo(cluster, "log.retention.ms")
    assert cluster.read("orders") == written


def test_a_shortened_default_is_undone_although_a_topic_is_gone_for_good(site):
    cluster = site.start(settings=NO_BUCKET)
    for topic in ("orders", "gone"):
        written = cluster.write_aged(cluster.create(topic), values("order", 10), 3 * DAY_S)
    cluster.weir("config", "set", "brokers", "log.retention.ms=86400000")
    eventually(lambda: start_of(cluster, "orders") == start_of(cluster, "gone") == 10)
    cluster.write("gone", values("later", 10))
    cluster.weir("topic", "trim", "gone", "--before", "latest")
    cluster.weir("topic", "delete", "gone")
    undo(cluster, "gone", "--purge")

    undo(cluster, "log.retention.ms")
    assert cluster.read("orders") == written
