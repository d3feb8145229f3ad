"""The clusters of a drill: `live` with every kind of topic, a queue and a delivery, and its `standby` with a link."""

import base64
import os
import time
from contextlib import contextmanager

import load
import zones
from harness import eventually
from ledger import Ledger, of_topics, stored_in, summary

SWEEP_INTERVAL_MS = 1000
# An object that nothing needs is deleted within four sweeps, after a check of the retention and a backup.
HARM_S = 6 * SWEEP_INTERVAL_MS / 1000
SETTINGS = {"log.retention.ms": -1, "bucket.sweep.interval.ms": SWEEP_INTERVAL_MS} | (zones.SETTINGS if zones.MODE else {})
# The number of nodes. "split" has three controllers and one broker.
SHAPES = {"single": 1, "three": 3, "split": 4}
# A path that is the same on each node, and leads to a folder of its own.
UNSHARED_BUCKET = "/proc/self/cwd/bucket"
LINK = "west"
DELIVERY = "receipts"


def new_key():
    return base64.b64encode(os.urandom(32)).decode()


def is_lasting(file):
    """Objects of the relay, deleted segments and deleted partitions are no copies: nothing reads them, and they are soon removed."""
    return not (file.parent.name == "relay" or file.suffix == ".deleted" or file.parent.name.endswith("-delete"))


class Scene:
    """`random` is the source of every choice within a step."""

    def __init__(self, site, plan, random):
        self.site = site
        self.plan = plan
        self.random = random
        self.ledger = Ledger()
        self.bucket = site.bucket
        self.key = new_key() if plan.is_encrypted else None
        self.delivered = site.folder / "delivered"
        self.worked_jobs = set()
        self.relayed_hops = set()
        self.live = self.new_cluster({"bucket.url": UNSHARED_BUCKET} if plan.is_unshared else {})
        self.standby_bucket = site.new_bucket()
        self.standby = self.new_cluster({"bucket.url": self.standby_bucket}, "single")
        # Whether the standby is promoted, and so serves the linked topics.
        self.has_failed_over = False
        self.cluster_id = None
        self.restore_flags = ("--restore",)
        self._began = time.monotonic()

    def say(self, text):
        print(f"{time.monotonic() - self._began:6.1f} s  {text}", flush=True)

    def new_cluster(self, settings=None, shape=None):
        """Returns a cluster on empty disks that is not started. By default it has the shape and settings of `live`."""
        shape = shape or self.plan.shape
        own = {"encryption.key": self.key, "delivery.directories": self.delivered}
        cluster = self.site.cluster(SHAPES[shape], SETTINGS | own | (settings or {}))
        return cluster.dedicate_controllers() if shape == "split" else cluster

    def open(self):
        self.delivered.mkdir()
        self.standby.nodes[1].launch()
        self.live.start()
        self.standby.start()
        self.cluster_id = self.live.json("cluster", "describe")["cluster_id"]
        load.create_topics(self.live)
        if zones.MODE:
            zones.switch_on(self.live, load.TOPICS)
        files = ("--files", "--to", self.delivered / DELIVERY, "--interval", "1s", "--wait", "0s")
        self.live.weir("delivery", "create", DELIVERY, "--topic", load.DELIVERED_TOPIC, *files)
        self.standby.weir("link", "create", LINK, *self.link_options(self.live))

    @staticmethod
    def link_options(source):
        return "--from", source.bootstrap, "--topics", ",".join(load.LINKED_TOPICS)

    def command(self, cluster, *arguments):
        """Runs a command that must succeed, and returns its output."""
        status, text = self.attempt(cluster, *arguments)
        assert status == 0, f"weir {' '.join(map(str, arguments))} ends with status {status}: {text}"
        cluster.settle()
        return text

    def attempt(self, cluster, *arguments):
        status, text = cluster.attempt(*arguments)
        self.say(f"weir {' '.join(map(str, arguments))} -> {status}: {text[:600]}")
        return status, text

    def write(self, topics=load.TOPICS):
        """Writes at `live`, and returns the records."""
        with zones.writing(self.live, topics, self.relayed_hops):
            return load.write(self.live, self.ledger, topics)

    def write_safely(self):
        """Writes, and waits until the records are in a backup, at the standby, delivered, and off the disks if tiered."""
        written = self.write()
        self.until_off_disk(self.live)
        self.bucket.until_backups()
        self.until_copied(written)
        self.until_delivered(written)
        return written

    def until_off_disk(self, cluster, topics=load.TIERED_TOPICS):
        for topic in topics:
            cluster.until_uploaded(topic, off_disk=True)

    def until_copied(self, records):
        linked = of_topics(records, load.LINKED_TOPICS)
        eventually(lambda: linked <= load.read(self.standby, load.LINKED_TOPICS).keys())
        self.ledger.copied |= linked

    def until_delivered(self, records):
        def has_all():
            missing = of_topics(records, [load.DELIVERED_TOPIC]) - stored_in(self.delivered.rglob("*.jsonl"))
            assert not missing, f"the files lack {summary(missing)}. {self.live.attempt('delivery', 'describe', DELIVERY)[1]}"
            return True

        eventually(has_all)

    def let_harm_happen(self, behind_s=0):
        """Waits as long as a wrong deletion would take, because no condition marks its absence.

        A cluster whose metadata are `behind_s` old needs that long to reach the numbers of the newest objects.
        """
        time.sleep(HARM_S + behind_s)

    def files(self):
        """Returns the files of the disks and buckets of both clusters. The disks come first, because records move from them."""
        nodes = [*self.live.nodes.values(), *self.standby.nodes.values()]
        folders = [node.data for node in nodes] + [node.folder / "bucket" for node in nodes]
        for folder in [*folders, self.bucket.path, self.standby_bucket.path]:
            for parent, _, names in os.walk(folder):
                yield from (folder / parent / name for name in names)

    def stored(self):
        """Returns the records that have a lasting copy."""
        return stored_in(filter(is_lasting, self.files()))

    @contextmanager
    def destroying(self, at_risk):
        """Encloses the drill's own destruction of files. Of the records `at_risk`, those that lose their last copy are given up.

        Other records must survive it, because the cluster has promised a copy elsewhere.
        """
        yield
        readable = self.ledger.readable & at_risk
        self.ledger.give_up(at_risk - self.stored())
        # The caller decides whether the manual accounts for their absence.
        self.ledger.readable |= readable

    def lose_all_disks(self):
        """Destroys the disks of `live`. A restore does not serve the records of topics without a backup."""
        self.say("all disks are lost")
        self.live.kill()
        unsaved = of_topics(self.ledger.existing | self.ledger.readable, load.UNSAVED_TOPICS)
        with self.destroying(unsaved):
            for node in self.live.nodes.values():
                node.wipe()
        self.ledger.set_aside(unsaved)

    def backed_up(self):
        """Returns the readable records of the topics that backups cover."""
        return self.ledger.readable - of_topics(self.ledger.readable, load.UNSAVED_TOPICS)
