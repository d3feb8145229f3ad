"""An undo or a purge that meets a failover, a restore of the cluster or another undo."""

from confluent_kafka.admin import AdminClient, NewTopic
from harness import eventually
from rig import TIERED, files_hold, values
from test_undo import (
    NO_BUCKET,
    UNDO,
    change_of,
    committed,
    consume_as,
    on_disk,
    results,
    start_of,
    undo,
)


def diverged(site, settings, configs):
    """Returns a cluster in which node 3 leads after an unclean election, and the stopped node 2 has 100 records of its own."""
    cluster = site.start(nodes=3, settings=settings, by_node={2: {"bucket.upload.interval.ms": 600_000}})
    configs = {key: str(value) for key, value in configs.items()} | {"min.insync.replicas": "1"}
    admin = AdminClient(cluster.config())
    results(admin.create_topics([NewTopic("orders", 1, replica_assignment=[[2, 3]], config=configs)]))
    cluster.write("orders", values("both", 10))
    cluster.nodes[3].stop()
    cluster.write("orders", values("only-one", 100))
    cluster.nodes[2].kill()
    cluster.nodes[3].start()
    eventually(lambda: cluster.attempt("partition", "elect", "orders-0", "--unclean")[0] == 0)
    return cluster


def test_a_replica_that_starts_after_the_bucket_keeps_the_records_that_only_it_has(site):
    cluster = diverged(site, UNDO, TIERED)
    cluster.write("orders", values("later", 200))
    eventually(lambda: b"later-199" not in cluster.nodes[3].segments("orders"))
    cluster.start()
    eventually(lambda: files_hold(cluster.nodes[2].data.glob("orders-0.*-hidden/*.log"), b"only-one-99"))


def test_the_records_of_a_replica_that_has_diverged_are_not_counted(site):
    cluster = diverged(site, NO_BUCKET, {})
    cluster.write("orders", values("later", 5))
    cluster.weir("topic", "delete", "orders")
    cluster.start()
    assert change_of(cluster, "orders")["records"] == 15


def test_a_restored_cluster_still_defers_a_compaction_and_purges_during_its_hold(site):
    cluster = site.start(nodes=1, settings=UNDO)
    eager = {"segment.ms": 100, "min.cleanable.dirty.ratio": 0, "max.compaction.lag.ms": 100}
    written = cluster.write(cluster.create("orders", eager), values("order", 100), key=b"one")
    cluster.write(cluster.create("people"), [b"secret"])
    cluster.weir("topic", "alter", "orders", "--set", "cleanup.policy=compact")
    cluster.weir("backup", "create")
    cluster.stop()

    cluster = site.start("--restore", nodes=1, settings=UNDO)
    assert cluster.read("people") == [b"secret"] and on_disk(cluster, b"secret")
    cluster.weir("topic", "delete", "people", "--purge")
    eventually(lambda: not on_disk(cluster, b"secret"))
    undo(cluster, "orders")
    assert cluster.read("orders") == written


def test_a_reset_after_the_undo_of_one_can_be_undone(site):
    cluster = site.start(nodes=1, settings=NO_BUCKET)
    cluster.write(cluster.create("orders"), values("order", 100))
    consume_as(cluster, "billing", "orders", 40)
    for place in ("latest", "earliest"):
        cluster.weir("group", "reset", "billing", "--all-topics", "--to", place, "--execute")
        undo(cluster, "billing")
        assert committed(cluster, "billing", "orders") == 40


def test_a_purging_trim_takes_what_a_shortened_retention_has_hidden(site):
    cluster = site.start(nodes=1, settings=NO_BUCKET)
    cluster.create_aged("orders", {"retention.ms": 1000}, values("secret", 100), 3600)
    eventually(lambda: start_of(cluster, "orders") == 100)
    cluster.weir("topic", "trim", "orders", "--before", "latest", "--purge")
    undo(cluster, "orders")
    assert cluster.read("orders") == []
