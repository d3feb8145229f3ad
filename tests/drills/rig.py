"""Clusters with a directory as their bucket and short intervals. The fixture `site` starts them:

    def test_a_restore_brings_records_back(site):
        cluster = site.start(nodes=1)
        cluster.create("orders", TIERED)
        written = cluster.write("orders", values("order", 100))
        cluster.until_uploaded("orders", off_disk=True)
        site.bucket.until_backups()
        assert "still" in site.refusal("--restore")
        cluster.kill()
        assert site.start("--restore").read("orders") == written

A cluster has all that `harness.Cluster` offers: `weir`, `json`, `producer`, `consumer`, and `nodes[1].settings`.
DRILLS_KEEP=1 keeps the folders with the nodes' logs, and prints where they are.
"""

import os
import shutil
import socket
import struct
import tempfile
import time
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from pathlib import Path

import harness
from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition
from harness import PATIENCE_S, eventually

FAST = {
    "bucket.upload.interval.ms": 1000,
    "bucket.sweep.interval.ms": 2000,
    # The drills of backups begin where a deletion has become final. test_undo.py has the day before that.
    "undo.retention.ms": 0,
    "log.retention.check.interval.ms": 500,
    "log.segment.delete.delay.ms": 100,
    "log.initial.task.delay.ms": 100,
    "log.cleaner.backoff.ms": 500,
    "offsets.topic.num.partitions": 2,
    "transaction.state.log.num.partitions": 2,
}
# The settings of a topic that is kept for ever, and whose records leave the disks soon after their upload.
TIERED = {"remote.storage.enable": "true", "local.retention.ms": 1000, "retention.ms": -1}
COMPACTED = {"cleanup.policy": "compact"}
IDEMPOTENT = {"enable.idempotence": True}
# A consumer that gets nothing for this long counts as stalled.
STALL_S = 3


class Refused(Exception):
    """A node has ended instead of serving. The text is what it has logged since its launch."""


def values(tag, count, size=0):
    """Returns b"TAG-0", b"TAG-1" and so on, padded with dots to `size` bytes."""
    return [f"{tag}-{number}".encode().ljust(size, b".") for number in range(count)]


def copy_folder(source, target):
    """Replaces `target` with a copy of `source`, without the files that vanish meanwhile."""

    def copy_file(file, copy):
        with suppress(FileNotFoundError):
            shutil.copy2(file, copy)

    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(source, target, copy_function=copy_file)
    return target


def files_hold(files, text):
    """Returns whether one of these files contains the bytes."""
    for file in files:
        with suppress(FileNotFoundError, IsADirectoryError):
            if text in file.read_bytes():
                return True
    return False


class Bucket:
    """A directory. It can stand as the value of `bucket.url`."""

    def __init__(self, path):
        self.path = path

    def __str__(self):
        return str(self.path)

    def objects(self, folder="**"):
        """Returns the files in a folder of each cluster, such as "data" or "backups/heads", the oldest first."""
        found = []
        for path in self.path.glob(f"*/{folder}/*"):
            with suppress(FileNotFoundError):
                if path.is_file() and not path.name.startswith("."):
                    found.append((path.stat().st_mtime_ns, path))
        return [path for _, path in sorted(found)]

    def holds(self, text, folder="data"):
        """Returns whether an object of the folder contains the bytes."""
        return files_hold(self.objects(folder), text)

    def holding(self, text, folder="data"):
        """Returns the objects of the folder that contain the bytes, the oldest first."""
        return [path for path in self.objects(folder) if files_hold([path], text)]

    def until_backups(self, count=2):
        """Waits for so many further backups. The second has all that was acknowledged before the call."""
        before, seen = set(self.objects("backups/heads")), set()

        def enough():
            seen.update(set(self.objects("backups/heads")) - before)
            assert len(seen) >= count, f"only {len(seen)} of {count} further backups were made"
            return True

        eventually(enough)


@dataclass(frozen=True)
class Health:
    """The exit status of `weir health`, and its output with single spaces. `"word" in health` looks there."""

    status: int
    text: str

    @property
    def ok(self):
        return self.status == 0

    def __contains__(self, text):
        return text in self.text


class Node(harness.Node):
    """A node whose disk is the folder `data`. A setting whose value is None is left out."""

    _log_start = 0

    @property
    def data(self):
        return self.folder / "data"

    def launch(self, *flags):
        """Starts the process, and does not wait."""
        self.settings = {key: value for key, value in self.settings.items() if value is not None}
        self._log_start = len(self.log())
        super().launch(*map(str, flags))

    def start(self, *flags):
        """Starts the process and waits until it is ready. Raises Refused if it ends."""
        self.launch(*flags)
        eventually(self.is_ready)

    def is_ready(self):
        try:
            return super().is_ready()
        except RuntimeError:
            raise Refused(self.said()) from None

    def log(self):
        return super().log() if (self.folder / "weir.log").exists() else ""

    def said(self):
        """Returns the log since the last launch."""
        return self.log()[self._log_start :]

    def snapshot(self):
        """Copies the disk, and returns the copy's path. Stop or kill the node first."""
        return copy_folder(self.data, self.folder / harness.unique("snapshot"))

    def put_back(self, snapshot):
        """Replaces the disk with a snapshot, which may be another node's."""
        copy_folder(snapshot, self.data)

    def wipe(self):
        """Empties the disk."""
        shutil.rmtree(self.data, ignore_errors=True)

    def segments(self, topic, partition=0):
        """Returns the batches of a partition on this disk."""
        found = b""
        for path in sorted(self.data.glob(f"{topic}-{partition}/*.log")):
            with suppress(FileNotFoundError):
                found += path.read_bytes()
        return found

    def repeat(self, topic, batch, partition=0):
        """Sends a stored batch again, as its producer does after a lost answer. Returns the offset in the answer."""
        name, batch = struct.pack(">ih", 1, len(topic)) + topic.encode(), bytes(8) + batch[8:]
        request = struct.pack(">hhihhhi", 0, 3, 1, -1, -1, -1, 30_000) + name + struct.pack(">iii", 1, partition, len(batch)) + batch
        host, port = self.address.split(":")
        with socket.create_connection((host, int(port)), PATIENCE_S) as connection, connection.makefile("rb") as answers:
            connection.sendall(struct.pack(">i", len(request)) + request)
            error, offset = struct.unpack_from(">hq", answers.read(int.from_bytes(answers.read(4), "big")), 12 + len(name))
        assert error == 0
        return offset


class Cluster(harness.Cluster):
    """Nodes 1 to n."""

    def _plain_nodes(self, count):
        for node in super()._plain_nodes(count):
            yield Node(self, node.id, node.address, node.url, node.settings)

    def _secured_nodes(self, count):
        for node in super()._secured_nodes(count):
            yield Node(self, node.id, node.address, node.url, node.settings)

    def dedicate_controllers(self):
        """Makes nodes 1 to 3 controllers only. Call it before the first start of a cluster with more nodes."""
        for node in list(self.nodes.values())[:3]:
            node.settings |= {"process.roles": "controller", "listeners": node.settings["listeners"].split(",")[1]}
        self.bootstrap = ",".join(node.address for node in self.brokers)
        self.url = self.brokers[0].url
        self._environment |= {"WEIR_BOOTSTRAP": self.bootstrap, "WEIR_REGISTRY": self.url}
        return self

    def configure(self, settings):
        """Changes settings of every node for its next start. None removes one."""
        for node in self.nodes.values():
            node.settings |= settings

    def start(self, *flags):
        """Starts the nodes that do not run, and waits until all serve. If one ends, kills all and raises Refused."""
        if "--restore" in flags and len(self.brokers) > 1:
            # Without their number, a restore waits only a few seconds for a late broker.
            flags += ("--restore-brokers", len(self.brokers))
        for node in self.nodes.values():
            if not node.runs:
                node.launch(*flags)
        try:
            # A list, so that a node that has ended is noticed while another waits for it.
            eventually(lambda: all([self._is_ready(node) for node in self.nodes.values()]))  # noqa: C419
        except Refused:
            self.kill()
            raise
        if len(self.brokers) > 1:
            for node in self.brokers:
                eventually(lambda node=node: self._sees_all(node))
        return self

    @staticmethod
    def _is_ready(node):
        with suppress(ConnectionError):
            return node.is_ready()

    def stop(self):
        """Stops the nodes cleanly, one after the other. Dedicated controllers come last, because brokers need them."""
        for node in [*self.brokers, *self.nodes.values()]:
            if node.runs:
                node.stop()

    def kill(self):
        for node in self.nodes.values():
            node.kill()

    def attempt(self, *arguments, **options):
        """Runs a command that may fail. Returns its status, and all its output with single spaces."""
        done = self.weir(*arguments, check=False, **options)
        return done.returncode, " ".join((done.stdout + done.stderr).split())

    def health(self):
        return Health(*self.attempt("health"))

    def until_health(self, ok, *texts):
        """Waits until `weir health` passes or fails as `ok` says and prints each text. Returns that Health."""

        def matches():
            health = self.health()
            assert health.ok == ok and all(text in health for text in texts), health
            return health

        return eventually(matches)

    def create(self, topic, settings=None, *flags, partitions=1):
        """Creates a topic with exactly this name."""
        options = [f"--config={key}={value}" for key, value in (settings or {}).items()]
        self.weir("topic", "create", topic, "--partitions", partitions, *options, *flags)
        self.settle()
        return topic

    def write(self, topic, values, partition=0, settings=None, **fields):
        """Writes the values as one batch if they fit, and returns them as a list. `fields` may be key, headers and timestamp."""
        values, errors = list(values), []
        producer = self.producer({"topic.metadata.refresh.interval.ms": 1000, "linger.ms": 60_000, **(settings or {})})
        # Records that are queued before the leader is known may be split.
        producer.list_topics(topic, PATIENCE_S)
        for value in values:
            producer.produce(topic, value, partition=partition, on_delivery=lambda error, _: errors.append(error), **fields)
        assert producer.flush(PATIENCE_S) == 0 and not any(errors), next(filter(None, errors), "no answer")
        return values

    def create_aged(self, topic, settings, values, age_s):
        """Creates a topic whose first records arrived `age_s` ago, and returns them."""
        written = self.write_aged(self.create(topic, {"retention.ms": -1}), values, age_s)
        unset = [] if "retention.ms" in settings else ["--unset=retention.ms"]
        self.weir("topic", "alter", topic, *(f"--set={key}={value}" for key, value in settings.items()), *unset)
        self.settle()
        return written

    def write_aged(self, topic, values, age_s):
        """Writes the values with a timestamp of `age_s` ago, and gives that time to the partition's segments."""
        then = time.time() - age_s
        written = self.write(topic, values, timestamp=int(then * 1000))
        for node in self.nodes.values():
            for path in node.data.glob(f"{topic}-0/*.log"):
                with suppress(FileNotFoundError):
                    os.utime(path, (then, then))
        return written

    def scan(self, topic, partition=0, start=OFFSET_BEGINNING, isolation="read_committed", stalls_after=None, settings=None):
        """Returns the messages from `start` on, and whether the end was reached.

        With `stalls_after`, it waits for that many messages, and then only STALL_S for a further one or for the end.
        """
        settings = {"enable.partition.eof": True, "isolation.level": isolation, "fetch.wait.max.ms": 50, **(settings or {})}
        found = []
        with closing(self.consumer("unused", settings)) as consumer:
            consumer.assign([TopicPartition(topic, partition, start)])
            last_news = time.monotonic()
            while time.monotonic() < last_news + (STALL_S if len(found) == stalls_after else PATIENCE_S):
                for message in consumer.consume(1000, 0.05):
                    if not message.error():
                        found.append(message)
                        last_news = time.monotonic()
                    elif message.error().code() == KafkaError._PARTITION_EOF:
                        return found, True
        return found, False

    def records(self, topic, partition=0, **options):
        """Returns the values by their offsets, and fails unless the end is reached. The options are those of `scan`."""
        found, ended = self.scan(topic, partition, **options)
        assert ended, f"{topic}-{partition} cannot be read to its end: {len(found)} records came"
        return {message.offset(): message.value() for message in found}

    def read(self, topic, partition=0, **options):
        """Returns the values as a list, and fails unless the end is reached."""
        return list(self.records(topic, partition, **options).values())

    def partitions(self, topic):
        """Returns the partitions as `weir topic describe -o json` prints them."""
        described = self.json("topic", "describe", topic)
        return (described[0] if isinstance(described, list) else described)["partitions"]

    def until_metadata_are_replicated(self):
        """Waits until each of the three controllers has stored the changes so far. A commit needs only two of them."""
        voters = list(self.nodes.values())[:3]
        size = max(len(node.segments("__cluster_metadata")) for node in voters)
        eventually(lambda: all(len(node.segments("__cluster_metadata")) >= size for node in voters))

    def until_uploaded(self, topic, off_disk=False):
        """Waits until the bucket has every record of a tiered topic, and with `off_disk` until the leaders have none."""

        def uploaded():
            for partition in self.partitions(topic):
                tiers = partition["tiers"]
                assert tiers and tiers["pending_records"] == 0, partition
                assert not off_disk or tiers["local_start_offset"] == partition["end_offset"], partition
            return True

        eventually(uploaded)


class Site(ExitStack):
    """A temporary `folder` with a `bucket`. At its end every cluster is killed, and a node's panic fails the test."""

    def __init__(self):
        super().__init__()
        self.folder = Path(tempfile.mkdtemp(prefix="weir-drill-"))
        if os.environ.get("DRILLS_KEEP"):
            print(f"the folder {self.folder} is kept")
        else:
            self.callback(shutil.rmtree, self.folder, ignore_errors=True)
        self.bucket = self.new_bucket()

    def new_bucket(self, copy_of=None):
        """Returns another bucket, for the setting `bucket.url`: an empty one, or a copy."""
        bucket = Bucket(self.folder / harness.unique("bucket"))
        if copy_of:
            copy_folder(copy_of.path, bucket.path)
        return bucket

    def cluster(self, nodes=1, settings=None, by_node=None, secured=False):
        """Returns a cluster on empty disks that is not yet started. `settings={"bucket.url": None}` gives it no bucket."""
        folder = self.folder / harness.unique("cluster")
        folder.mkdir()
        cluster = Cluster(folder, nodes, secured, {"bucket.url": self.bucket, **FAST, **(settings or {})})
        self.callback(cluster.__exit__)
        for node_id, own in (by_node or {}).items():
            cluster.nodes[node_id].settings |= own
        return cluster

    def start(self, *flags, **options):
        """Starts a cluster on empty disks with these flags of `weir serve`. The options are those of `cluster`."""
        return self.cluster(**options).start(*flags)

    def refusal(self, *flags, **options):
        """Like `start`, but a node must end instead of serving. Returns its log with single spaces."""
        try:
            self.start(*flags, **options).kill()
        except Refused as refused:
            return " ".join(str(refused).split())
        raise AssertionError(f"a start with {flags} was not refused")
