"""A topic of numbered records, and the table that must hold each of them once."""

import json
from pathlib import Path

import rig
from harness import eventually


class Feed:
    def __init__(self, cluster, partitions=2, s3=None):
        self.cluster, self.partitions, self.s3, self.count = cluster, partitions, s3, 0
        self.topic = cluster.topic(partitions=partitions)
        self.name = self.topic.replace("-", "_")

    def command(self, verb, *options, check=True):
        return self.cluster.weir("delivery", verb, self.topic, *options, check=check)

    def create(self, *options, interval="1s", check=True):
        return self.command("create", "--table", "--interval", interval, "--wait", "0s", *options, check=check)

    def write(self, count=None, time_of=lambda _: 0, **fields):
        """Writes records in turn to all partitions; by default one to each, with the present time."""
        numbers = range(self.count, self.count + (count or self.partitions))
        records = [{"value": json.dumps({"id": n, **fields}), "partition": n % self.partitions, "timestamp": time_of(n)} for n in numbers]
        self.cluster.produce(self.topic, records, {"enable.idempotence": len(self.cluster.nodes) > 1})
        self.count = numbers.stop

    def table(self):
        running = [node.id for node in self.cluster.nodes.values() if node.runs]
        return rig.table(self.cluster, self.name, self.s3, running[0])

    def total(self, what="records"):
        snapshot = self.table().current_snapshot()
        return int(snapshot.summary[f"total-{what}"]) if snapshot else 0

    def wait(self):
        eventually(lambda: self.total() >= self.count)

    def verify(self):
        """Waits for all records, and lets both readers check that each is there once."""
        self.wait()
        table, expected = eventually(self.table), list(range(self.count))
        assert sorted(table.scan(selected_fields=("id",)).to_arrow()["id"].to_pylist()) == expected
        assert [n for (n,) in self.query("SELECT id FROM t ORDER BY id")] == expected

    def query(self, sql):
        return rig.scan(eventually(self.table), sql, self.s3)

    def folder(self):
        return local(self.table().location())

    def shows(self, *words):
        rig.shows(self.cluster, self.topic, *words)


def local(url):
    return Path(url.removeprefix("file://"))
