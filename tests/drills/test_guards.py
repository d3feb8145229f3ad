"""What stands between an operator and a loss: the question, `--yes`, the cluster that files name, and the advice of `weir health`."""

import json
import os
import pty
import subprocess
from contextlib import suppress

import pytest
from confluent_kafka import TopicPartition
from harness import PATIENCE_S, eventually, register, unique
from rig import values

# The default day. The disk of the machine that runs the tests may be fuller than three quarters.
NO_BUCKET = {"undo.retention.ms": None, "undo.max.disk.percent": 100, "bucket.url": None}
UNDOABLE = "`weir undo` takes this back for"
FINAL = "`weir undo` cannot take this back."
MISSED = "whose unread records were deleted"


def declined(cluster, command):
    """Types the command at a terminal, and answers no. Returns the screen with single spaces."""
    person, terminal = pty.openpty()
    os.write(person, b"n\n")
    with open(person, "rb", buffering=0) as screen:
        try:
            done = cluster.shell(f"weir {command} <{os.ttyname(terminal)} 2>{os.ttyname(terminal)}", check=False)
        finally:
            os.close(terminal)
        shown = b""
        # The end of a terminal's output is an error.
        with suppress(OSError):
            while more := screen.read(4096):
                shown += more
    text = " ".join(shown.decode().split())
    assert done.returncode == 1 and "[y/N]" in text and "nothing was done" in text, text
    return text


def declare(cluster, name="shop.yaml", **sections):
    file = cluster.folder / name
    file.write_text(json.dumps({"set": "shop", **sections}))
    return file


def orders(settings):
    return [{"name": "orders", "settings": settings}]


def id_of(cluster):
    return cluster.json("cluster", "describe")["cluster_id"]


def verdict(cluster, group):
    return cluster.json("group", "describe", group)[0]["verdict"]


@pytest.fixture(scope="module")
def shop(module_site):
    """A secured node with something to lose of each kind."""
    cluster = module_site.start(settings=NO_BUCKET, secured=True)
    cluster.write(cluster.create("orders"), values("order", 25))
    cluster.commit("billing", [TopicPartition("orders", 0, 5)])
    cluster.weir("queue", "create", "jobs", "--partitions", 1)
    cluster.write("jobs", values("job", 3))
    cluster.user("--topic orders --operation read", name="ada")
    cluster.weir("quota", "set", "--for-user", "ada", "producer_byte_rate=1000000")
    register(cluster, "orders-value", {"type": "string"})
    declare(cluster, "shorter.yaml", topics=orders({"retention.ms": 7}))
    declare(cluster, "unclean.yaml", topics=orders({"retention.ms": 7, "unclean.leader.election.enable": True}))
    yield cluster
    cluster.kill()


@pytest.mark.parametrize(
    ("command", "loss", "way_back"),
    [
        ("topic delete orders --purge", "all 25 records", FINAL),
        ("topic delete _schemas", "all schemas of the registry", UNDOABLE),
        ("topic alter orders --partitions 2", "2 partitions", FINAL),
        ("topic alter orders --set retention.ms=7 --set unclean.leader.election.enable=true", "25 records", FINAL),
        ("group delete billing", "offsets", UNDOABLE),
        ("group delete-offsets billing --topic orders", "offsets of group billing", UNDOABLE),
        ("group delete jobs", "offsets", FINAL),
        ("queue purge jobs", "3 records", FINAL),
        ("queue delete jobs", "all 3 records", UNDOABLE),
        ("user delete ada", "ada", UNDOABLE),
        ("user key delete WEIR2B7QX4NZ6KD3M5TA", "access key", UNDOABLE),
        ("acl delete ada", "this ACL", UNDOABLE),
        ("quota delete --for-user ada", "producer_byte_rate", UNDOABLE),
        ("partition elect --unclean orders-0", "acknowledged records", FINAL),
        ("delivery delete orders --purge", "all rows", FINAL),
        ("delivery erase orders --key ada", "1 key", FINAL),
        ("link delete old", "link old", FINAL),
        ("link promote old --force", "lose the records", FINAL),
        ("apply shorter.yaml", "these consequences", UNDOABLE),
        ("apply unclean.yaml", "these consequences", FINAL),
    ],
)
def test_each_question_names_the_cluster_the_loss_and_the_way_back(shop, command, loss, way_back):
    screen = declined(shop, command)
    _, found, question = screen.partition(f"On cluster {id_of(shop)} at {shop.bootstrap}:")
    assert found and loss in question and way_back in question, screen
    assert shop.json("undo") == []


def test_the_question_of_a_registry_names_it(shop):
    screen = declined(shop, f"schema delete orders-value --permanent --registry {shop.url}")
    assert f"On the schema registry at {shop.url}: {FINAL}" in screen


def test_an_erasure_rejects_an_empty_key(shop):
    status, said = shop.attempt("delivery", "erase", "orders", "--key", "ada", "--key", "", "--yes")
    assert status == 2 and "a key is empty" in said


def test_a_script_needs_yes_to_delete_its_own_user_and_a_node_brings_it_back(site):
    cluster = site.start(settings=NO_BUCKET, secured=True)
    status, said = cluster.attempt("user", "delete", "admin")
    assert status == 1 and "--yes" in said and "logged in as admin" in said
    cluster.weir("user", "delete", "admin", "--yes")
    eventually(lambda: cluster.attempt("topic", "list")[0] == 1)

    folder = cluster.nodes[1].folder
    address = (folder / "server.properties").read_text().split("BROKERS_TLS://")[1].split(",")[0]
    as_node = ["--bootstrap", address, "--tls-ca", folder / "ca.pem", "--tls-cert", folder / "node.pem", "--tls-key", folder / "node.pem"]
    # Without the administrator's context.
    line = f'env -u WEIR_CONTEXT "$0" undo {" ".join(map(str, as_node))}'
    for change in json.loads(cluster.shell(f"{line} -o json")):
        cluster.shell(f"{line} {change['id']}")
    eventually(lambda: cluster.attempt("topic", "list")[0] == 0)


def test_a_script_needs_yes_to_prune_its_own_user(site):
    cluster = site.start(settings=NO_BUCKET, secured=True)
    (cluster.folder / "password").write_text("a-password-of-ada")
    cluster.weir("apply", declare(cluster, users=[{"name": "ada", "password": {"file": "password"}}]))
    cluster.weir("acl", "allow", "ada", "--cluster", "--topic", "*", "--operation", "all")
    as_ada = ["--user", "ada", "--password-file", "password"]
    status, said = cluster.attempt("apply", declare(cluster, topics=orders({})), "--prune", *as_ada)
    assert status == 1 and "--yes" in said and "logged in as this user" in said, said


def test_files_that_name_a_cluster_are_rejected_by_any_other(site):
    staging, production = (site.start(settings=NO_BUCKET) for _ in range(2))
    file = staging.folder / "staging.yaml"
    file.write_text(json.dumps({"cluster": id_of(staging), "topics": orders({})}))
    for flags in ([], ["--check"], ["--yes"]):
        status, said = production.attempt("apply", file, *flags)
        assert status == 1 and f"for cluster {id_of(staging)}, and this is cluster {id_of(production)}" in said
    assert "orders" not in production.weir("topic", "list")

    assert f"the plan for cluster {id_of(staging)} at {staging.bootstrap}" in staging.attempt("apply", file, "--check")[1]
    assert staging.json("apply", file)["cluster_id"] == id_of(staging)
    assert "orders" in staging.weir("topic", "list")


@pytest.mark.parametrize("settings", [{"retention.ms": "1d"}, {"retention.ms": -1, "cleanup.policy": "compact"}], ids=["age", "policy"])
def test_a_script_needs_yes_for_files_that_delete_records(site, settings):
    cluster = site.start(settings=NO_BUCKET)
    kept = {"retention.ms": -1, "cleanup.policy": "delete"}
    # An empty topic has nothing to lose.
    for step in (kept, settings, kept):
        cluster.weir("apply", declare(cluster, topics=orders(step)))
    cluster.write("orders", values("order", 25), key=b"one")
    before = cluster.weir("export")

    file = declare(cluster, topics=orders(settings))
    status, said = cluster.attempt("apply", file)
    assert status == 1 and "--yes" in said and "up to 25 records" in said
    assert cluster.weir("export") == before
    assert "applied 1 change" in cluster.weir("apply", file, "--yes")


def test_a_group_whose_unread_records_were_deleted_fails_health_until_a_next_step(site):
    cluster = site.start(nodes=3, settings=NO_BUCKET)
    # Each broker leads one partition, so the coordinator has to ask the others.
    cluster.create("orders", partitions=3)
    for partition in range(3):
        cluster.write("orders", values("order", 100), partition)
    for group in ("billing", "console-consumer-17"):
        cluster.commit(group, [TopicPartition("orders", 0, 10), TopicPartition("orders", 1, 20), TopicPartition("orders", 2, 30)])
    cluster.commit("quick", [TopicPartition("orders", partition, 60) for partition in range(3)])
    cluster.until_health(True)

    cluster.weir("topic", "trim", "orders", "--before", 60)
    eventually(lambda: "missed up to 120 records" in verdict(cluster, "billing")["reason"])
    assert "missed up to 120 records" in cluster.weir("group", "describe", "billing")
    levels = {group["name"]: group["verdict"]["level"] == "missed-records" for group in cluster.json("group", "list")}
    assert levels == {"billing": True, "console-consumer-17": True, "quick": False}
    cluster.until_health(False, f"1 consumer group {MISSED}: billing", "`weir undo`")
    cluster.weir("undo", cluster.json("undo")[0]["id"])
    cluster.until_health(True)

    cluster.weir("topic", "trim", "orders", "--before", 25)
    reset = "weir group reset billing --all-topics --to current --execute"
    cluster.until_health(False, f"`{reset}`")
    cluster.shell(reset)
    cluster.until_health(True)
    assert [it["committed_offset"] for it in cluster.json("group", "describe", "billing")[0]["partitions"]] == [25, 25, 30]


def test_a_marker_compaction_and_the_trims_of_kafka_streams_are_no_missed_records(site):
    cluster = site.start(settings=NO_BUCKET)
    producer = cluster.producer({"transactional.id": unique("payments")})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce(cluster.create("payments"), b"paid", partition=0)
    producer.commit_transaction(PATIENCE_S)
    eventually(lambda: cluster.partitions("payments")[0]["end_offset"] == 2)
    cluster.write(cluster.create("shop-orders-repartition"), values("between", 10))
    for topic in ("payments", "shop-orders-repartition"):
        cluster.weir("topic", "trim", topic, "--before", "latest")
    eager = {"cleanup.policy": "compact", "segment.ms": 100, "min.cleanable.dirty.ratio": 0, "max.compaction.lag.ms": 100}
    written = cluster.write(cluster.create("accounts", eager), values("balance", 10), key=b"one")
    eventually(lambda: cluster.read("accounts") == written[-1:])

    cluster.commit("shop", [TopicPartition(topic, 0, 1) for topic in ("payments", "shop-orders-repartition", "accounts")])
    assert verdict(cluster, "shop")["level"] != "missed-records" and cluster.health().ok


def test_health_advises_a_restore_before_an_only_replica_is_given_up(site):
    cluster = site.start(nodes=4)
    cluster.create("solo", {"min.insync.replicas": 1, "backup.enable": "true"}, "--replication-factor", 1)
    cluster.weir("partition", "move", "solo-0=4")
    eventually(lambda: cluster.partitions("solo")[0]["replicas"] == [4])
    written = cluster.write("solo", values("old", 100))
    site.bucket.until_backups()
    cluster.nodes[4].kill()
    cluster.nodes[4].wipe()
    cluster.until_health(False, "out of service")
    cluster.start()

    restore = "weir topic restore solo --as solo-restored"
    health = cluster.until_health(False, f"`{restore}`", "--unclean")
    assert health.text.index(restore) < health.text.index("--unclean")
    cluster.shell(restore)
    assert cluster.read("solo-restored") == written


@pytest.fixture
def disks(tmp_path):
    """A tight disk and a roomy one."""
    mounted = []
    try:
        for name, size in (("tight", "40m"), ("roomy", "400m")):
            (tmp_path / name).mkdir()
            if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", tmp_path / name], check=False).returncode:
                pytest.skip("needs the right to mount a tmpfs")
            mounted.append(tmp_path / name)
        yield mounted
    finally:
        for disk in mounted:
            subprocess.run(["umount", "--lazy", disk], check=True)


def test_added_replicas_take_the_disk_with_room_and_new_partitions_spread(disks, site):
    own = {"log.dirs": ",".join(map(str, disks)), "metadata.log.dir": "metadata"}
    cluster = site.start(nodes=3, settings=NO_BUCKET, by_node={3: own})
    cluster.create("orders", {}, "--replication-factor", 2, partitions=4)
    cluster.weir("partition", "move", *[f"orders-{partition}=1,2" for partition in range(4)])
    eventually(lambda: not any(list(disk.glob("orders-?")) for disk in disks))
    eventually(lambda: all(it["replicas"] == [1, 2] for it in cluster.partitions("orders")))
    for partition in range(4):
        cluster.write("orders", values("order", 10), partition)

    cluster.weir("topic", "alter", "orders", "--replication-factor", 3)
    assert [len(list(disk.glob("orders-?"))) for disk in disks] == [0, 4]

    cluster.create("clicks", {}, "--replication-factor", 3, partitions=12)
    for partition in range(12):
        cluster.write("clicks", [b"click"], partition)
    eventually(lambda: sum(len(list(disk.glob("clicks-*"))) for disk in disks) == 12)
    assert all(list(disk.glob("clicks-*")) for disk in disks)


def test_a_restore_that_does_not_fit_the_disks_is_refused(disks, site):
    tight = {"log.dirs": disks[0], "metadata.log.dir": "metadata"}
    cluster = site.start(settings=tight)
    cluster.write(cluster.create("big"), values("big", 40, size=500_000))
    cluster.weir("backup", "create")
    status, said = cluster.attempt("topic", "restore", "big", "--at", "0s", "--as", "second")
    assert status == 1 and "do not fit the disks: broker 1 may need 20 MiB" in said
    cluster.write("big", [b"later"])
    cluster.stop()

    tight = {"log.dirs": disks[0] / "restored", "metadata.log.dir": "metadata"}
    assert "may need 20 MiB" in site.refusal("--restore", settings=tight)
    assert len(site.start("--restore").read("big")) == 41
