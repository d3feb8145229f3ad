"""Data that one architecture writes, and the other reads and continues."""

import base64
import os

import pytest
from harness import PATIENCE_S, eventually
from machines import running, start
from workload import CODECS, PLAINTEXT, Topic


class Data:
    """A topic with every codec and two groups, one with transactions, and a compacted one."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.plain = Topic(cluster)
        self.transactional = Topic(cluster)
        self.compacted = Topic(cluster, {"cleanup.policy": "compact"})

    def extend(self):
        known = len(self.plain.records)
        for codec in CODECS:
            self.plain.write(codec)
        for protocol in ("classic", "consumer"):
            assert self.plain.consume(protocol) == self.plain.records[known:]
        self.transactional.transact()
        # One key stays, so the cleaner rewrites a batch of the other architecture.
        self.compacted.write("zstd", keys=[b"a", b"b", b"a", b"%d" % known, b"b"])
        self.cluster.weir("topic", "clean", self.compacted.name, "--wait")
        self.compacted.records = sorted({record.key: record for record in self.compacted.records}.values())

    def check(self):
        for topic in (self.plain, self.transactional, self.compacted):
            topic.check()
        self.plain.check_time_index()


@pytest.mark.parametrize("end", ["stop", "kill"])
@pytest.mark.parametrize("storage", ["plain", "encrypted"])
@pytest.mark.parametrize(("first", "second"), [("x86", "arm"), ("arm", "x86")])
def test_a_folder_moves_there_and_back(tmp_path, first, second, storage, end):
    key = tmp_path / "master.key"
    key.touch(0o600)
    key.write_bytes(base64.b64encode(os.urandom(32)))
    with running(tmp_path, first, settings={"encryption.key.file": key} if storage == "encrypted" else {}) as cluster:
        node = cluster.nodes[1]
        data = Data(cluster)
        data.extend()
        producer = cluster.producer({"transactional.id": "open", "transaction.timeout.ms": 600_000, "reconnect.backoff.max.ms": 200})
        producer.init_transactions(PATIENCE_S)
        for architecture in (second, first):
            # This transaction continues with the producer's state that the other architecture has stored.
            producer.begin_transaction()
            undecided = data.transactional.send(producer)
            getattr(node, end)()
            assert (node.process.returncode == 0) == (end == "stop")
            start(node, architecture)
            data.check()
            data.transactional.records += undecided + data.transactional.send(producer)
            producer.commit_transaction(PATIENCE_S)
            data.extend()
            data.check()
        node.stop()
        cluster.weir("log", "verify", node.folder / "data", "--key-file", key)
        files = [file for file in (node.folder / "data").rglob("*") if file.is_file()]
        assert any(PLAINTEXT in file.read_bytes() for file in files) == (storage == "plain")


def test_a_cluster_changes_its_architecture_node_by_node(tmp_path):
    with running(tmp_path, "x86", nodes=3) as cluster:
        data = Data(cluster)
        data.extend()
        for node in cluster.nodes.values():
            node.stop()
            start(node, "arm")
            eventually(lambda: cluster.weir("health"))
            data.extend()
            data.check()
