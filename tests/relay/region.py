"""Three nodes in three zones, with a bucket."""

import tempfile
from contextlib import contextmanager
from functools import cached_property

from bucket import Bucket
from confluent_kafka.admin import AdminClient, NewTopic
from harness import PATIENCE_S, Cluster, eventually, metric, scrape, unique
from topic import Topic

SETTINGS = {
    # Even one small batch takes the bucket, and a busy machine causes no fallback.
    "bucket.relay.min.bytes": 0,
    "bucket.relay.interval.ms": 20,
    "bucket.relay.timeout.ms": 5_000,
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",
    "log.cleaner.backoff.ms": 500,
    "console.history.interval.ms": 10_000,
}


@contextmanager
def running(settings=None, secured=False):
    with Bucket() as bucket, tempfile.TemporaryDirectory(prefix="weir-cluster-") as folder:
        region = Region(folder, bucket, secured, settings or {})
        with region:
            yield region


class Region(Cluster):
    def __init__(self, folder, bucket, secured, settings):
        super().__init__(folder, 3, secured, bucket.settings | SETTINGS | settings)
        self.bucket = bucket
        for node in self.brokers:
            node.variables["WEIR_HOLD_POINTS"] = str(node.folder)
            if "serverless.enable" in settings:
                node.settings["serverless.process.dir"] = self.folder / "added"
            if "listener.zone.map" in settings:
                self.zoned_address = self._free_address()
                node.settings["listeners"] += f",ZONED://{self.zoned_address}"
                node.settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,ZONED:PLAINTEXT"

    @cached_property
    def client(self):
        return AdminClient(self.config())

    def administer(self, operation, argument):
        """Calls a method of the admin client for one resource, and returns its result."""
        [future] = getattr(self.client, operation)([argument]).values()
        return future.result(PATIENCE_S)

    def relayed(self, settings=None, replicas=((1, 2, 3),)):
        """Creates a topic with these replicas of each partition. By default, node 1 leads and node 2 stands in for `zone-b`."""
        topic = Topic(self, unique("relayed"), len(replicas))
        config = {"replication.path": "bucket"} | (settings or {})
        self.administer("create_topics", NewTopic(topic.name, len(replicas), replica_assignment=list(map(list, replicas)), config=config))
        self.until_relaying()
        topic.until_leaders([brokers[0] for brokers in replicas], "no-zone")
        return topic

    def until_relaying(self):
        eventually(lambda: all("\nweir_relay_fallback 0" in scrape(node) for node in self.brokers if node.runs))

    def total(self, name, label=""):
        return sum(metric(node, name, label) for node in self.brokers if node.runs)

    @contextmanager
    def through_bucket(self, size_bytes, hops=("producer", "follower")):
        """Checks that the store gets at least so many bytes within the block, and that they take these hops through it."""

        def counters():
            return [sum(self.bucket.upload_sizes), *(self.total("relay_bytes_total", hop) for hop in hops)]

        before = counters()
        yield
        grown = [now - earlier for now, earlier in zip(counters(), before)]
        assert min(grown) >= size_bytes

    def until_health(self, words):
        eventually(lambda: words in " ".join(self.weir("health", check=False).stdout.split()))

    def heal(self):
        self.bucket.fault = None
        for node in self.brokers:
            if not node.runs:
                node.start()
