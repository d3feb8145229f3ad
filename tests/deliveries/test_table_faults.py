"""Exactly once in tables: under kills, with a frozen former owner, and beside other writers."""

import base64
import json
import signal
import threading
import time
from uuid import uuid4

import pytest
import rig
from feeds import Feed
from harness import PATIENCE_S, eventually
from lake import Lake
from pyiceberg.exceptions import CommitFailedException

FLUSH_STEPS = ["columns-added", "letters-sent", "files-written", "list-written", "metadata-written", "pointer-swapped", "committed"]
NOW_MS = int(time.time() * 1000)


@pytest.fixture(scope="module")
def trio(module_cluster, s3, tmp_path_factory):
    key = tmp_path_factory.mktemp("trio") / "secrets.key"
    key.touch(0o600)
    key.write_bytes(base64.b64encode(uuid4().bytes * 2))
    return module_cluster(nodes=3, settings=s3.settings() | {"secrets.key.file": key, "broker.session.timeout.ms": 6_000})


def doom(node, step):
    """Starts a node that kills itself at a step."""
    node.variables["WEIR_KILL_AT"] = f"table-{step}"
    node.launch()
    node.variables.clear()


@pytest.mark.debug_build
def test_one_of_three_nodes_is_killed_at_each_step_of_a_flush(trio, s3):
    feed, victim = Feed(trio, partitions=6, s3=s3), trio.nodes[3]
    feed.create()
    victim.stop()
    # A producer that never waits keeps records coming while partitions lack their leader.
    producer, errors = trio.producer(), []

    def is_dead_after_more_records(step):
        for partition in range(feed.partitions):
            value = json.dumps({"id": feed.count, step: True})
            producer.produce(feed.topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error))
            feed.count += 1
        return victim.process.poll() == -signal.SIGKILL

    for step in FLUSH_STEPS:
        doom(victim, step)
        eventually(lambda step=step: is_dead_after_more_records(step))
    victim.start()
    assert producer.flush(PATIENCE_S) == 0 and not any(errors)
    feed.verify()


@pytest.mark.debug_build
def test_a_node_is_killed_at_the_creation_and_at_each_step_of_the_upkeep(new_cluster):
    cluster = new_cluster(settings={"delivery.memory.bytes": 16 << 20})
    feed, node = Feed(cluster, partitions=1), cluster.nodes[1]
    # So little memory makes more than ten files of these.
    feed.write(400, lambda _: NOW_MS, padding="x" * 100_000)
    node.stop()
    doom(node, "created")
    eventually(node.is_ready)
    creation = threading.Thread(target=lambda: feed.create("--keep-snapshots", "1s", check=False))
    creation.start()
    for step in ["merge-written", "merged", "expired"]:
        assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
        doom(node, step)
    assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
    node.start()
    creation.join()
    eventually(lambda: feed.command("alter", "--keep-snapshots", "1h"))
    feed.verify()


def test_nodes_that_give_a_column_two_types_agree_on_one(trio, s3):
    feed = Feed(trio, partitions=3, s3=s3)
    feed.create()
    eventually(lambda: rig.nodes_of(trio, feed.topic) == {1, 2, 3})
    records = [{"value": json.dumps({"x": x}), "partition": n} for n, x in enumerate([True, {"y": 1}, [1]])]
    trio.produce(feed.topic, records, {"enable.idempotence": True})
    rows = rig.rows(trio, feed.name, 3, s3)
    assert sum(row["_rest"] is None for row in rows) == 1
    found = [json.loads(row["_rest"])["x"] if row["_rest"] else row["x"] for row in rows]
    assert sorted(map(json.dumps, found)) == ["[1]", "true", '{"y": 1}']


class Gate:
    """Holds back the first request that `catches`, until it is opened."""

    def __init__(self, answer, catches):
        self.answer, self.catches, self.caught, self.opened = answer, catches, None, threading.Event()

    def __call__(self, call):
        if not self.caught and self.catches(call):
            self.caught = call
            self.opened.wait(PATIENCE_S)
        return self.answer(call)


def is_upload(call):
    return call.method == "PUT" and call.path.endswith(".parquet")


def test_a_frozen_owner_wakes_after_its_successor_has_committed(trio, s3, new_endpoint):
    feed, gate = Feed(trio, partitions=1, s3=s3), Gate(lambda call: call.forward(s3.url), is_upload)
    feed.write(5)
    feed.create("--to", s3.place(), *s3.options(new_endpoint(gate).url))
    eventually(lambda: gate.caught)
    (owner,) = eventually(lambda: rig.nodes_of(trio, feed.topic) - {None})
    trio.nodes[owner].process.send_signal(signal.SIGSTOP)
    try:
        gate.opened.set()
        rig.rows(trio, feed.name, 5, s3, node=owner % 3 + 1)
    finally:
        trio.nodes[owner].process.send_signal(signal.SIGCONT)
    feed.write(5)
    feed.verify()


class SharedFeed(Feed):
    """Its table is in a user's catalog, where PyIceberg is the other writer. Weir's requests pass `front` and `store`."""

    def __init__(self, cluster, s3, new_endpoint):
        super().__init__(cluster, partitions=1, s3=s3)
        self.lake = Lake(s3)
        self.front, self.back, self.store = new_endpoint(self.lake), new_endpoint(self.lake), new_endpoint(lambda it: it.forward(s3.url))
        self.options = ["--catalog", self.front.url, *s3.options(self.store.url)]

    def table(self):
        return self.lake.table(self.back.url, f"weir.{self.name}")

    def commit(self):
        """Delivers one record, and returns the snapshot."""
        self.write(time_of=lambda _: NOW_MS)
        self.wait()
        return self.table().current_snapshot()

    def change(self, change):
        def attempt():
            try:
                change(self.table())
            except CommitFailedException:
                return False
            return True

        eventually(attempt)


@pytest.fixture
def shared(laptop, s3, new_endpoint):
    feed = SharedFeed(laptop, s3, new_endpoint)
    feed.create(*feed.options)
    yield feed
    feed.command("delete", "--purge", "--yes", check=False)


def test_rows_that_a_rollback_removes_are_delivered_again(shared):
    first, _ = shared.commit(), shared.commit()
    shared.change(lambda table: table.manage_snapshots().rollback_to_snapshot(first.snapshot_id).commit())
    shared.verify()


def test_a_file_is_not_committed_after_a_late_commit_of_the_same_records(shared):
    shared.commit()
    shared.front.answer = lambda call: (504, b"") if call.method == "POST" else shared.lake(call)
    shared.front.calls.clear()
    shared.write()
    late = eventually(lambda: [call for call in shared.front.calls if call.method == "POST"])[0]
    shared.store.answer = gate = Gate(shared.store.answer, is_upload)
    eventually(lambda: gate.caught)
    assert shared.lake(late)[0] == 200
    shared.front.answer = shared.lake
    gate.opened.set()
    shared.commit()
    shared.verify()


def test_a_slow_writer_does_not_commit_a_file_behind_the_fence(shared):
    shared.commit()
    shared.store.answer = gate = Gate(shared.store.answer, is_upload)
    shared.write()
    eventually(lambda: gate.caught)

    def raise_fence(table):
        ledger = json.loads(table.properties["weir.ledger"]) | {"fence": table.last_sequence_number + 1}
        with table.transaction() as transaction:
            transaction.append(table.schema().as_arrow().empty_table())
            transaction.set_properties({"weir.ledger": json.dumps(ledger)})

    shared.change(raise_fence)
    gate.opened.set()
    shared.verify()
    assert not any(task.file.file_path.endswith(gate.caught.path) for task in shared.table().scan().plan_files())


def test_a_slow_merge_delays_no_commit_and_brings_no_deleted_row_back(shared):
    shared.store.answer = gate = Gate(shared.store.answer, lambda call: call.method == "GET" and call.path.endswith(".parquet"))
    tagged = shared.commit()
    shared.change(lambda table: table.manage_snapshots().create_tag(tagged.snapshot_id, "audit").commit())
    early = [shared.commit() for _ in range(9)]
    eventually(lambda: gate.caught)
    shared.commit()
    shared.change(lambda table: table.delete("id = 3"))
    gate.opened.set()
    eventually(lambda: shared.total("data-files") <= 2)

    shared.command("alter", "--keep-snapshots", "1s")
    eventually(lambda: not {it.manifest_list for it in early} & set(shared.s3.names(shared.lake.place)))
    assert shared.query("SELECT list(id ORDER BY id) FROM t") == [([n for n in range(11) if n != 3],)]
    assert shared.table().scan(snapshot_id=tagged.snapshot_id).to_arrow()["id"].to_pylist() == [0]


def test_another_table_of_the_same_name_is_neither_fed_nor_purged(shared):
    shared.commit()
    with shared.lake.lock:
        shared.lake.metadata = theirs = shared.lake.metadata.model_copy(update={"table_uuid": uuid4(), "properties": {}})
    shared.write()
    shared.shows('"stopped"', "replaced")
    shared.command("delete", "--purge", "--yes")
    assert "not made by a delivery" in shared.create(*shared.options, check=False).stderr
    assert shared.lake.metadata is theirs


def test_a_commit_cuts_overgrown_metadata_without_the_upkeep(shared):
    shared.commit()
    shared.command("pause")
    shared.command("alter", "--interval", "1h")
    for text in [letter * 400_000 for letter in "abc"] + [""]:
        shared.change(lambda table, text=text: table.update_schema().update_column("id", doc=text or "short").commit())
    for _ in range(6):
        shared.change(lambda table: table.append(table.schema().as_arrow().empty_table(), {"padding": "x" * 400_000}))
    shared.write()
    shared.command("resume")
    shared.verify()
    assert len(shared.lake.metadata.model_dump_json()) < 1 << 20


def test_a_purge_spares_a_table_that_is_fed_through_another_address(shared):
    shared.commit()
    shared.command("delete", "--yes")
    target = ["--table", "--table-name", shared.name, "--catalog", shared.back.url, *shared.s3.options()]
    shared.cluster.weir("delivery", "create", f"{shared.topic}-heir", "--topic", shared.topic, *target, "--wait", "0s")
    shared.commit()
    assert "has passed to" in shared.command("delete", "--purge", "--yes", check=False).stderr
    shared.verify()
    shared.cluster.weir("delivery", "delete", f"{shared.topic}-heir", "--purge", "--yes")
