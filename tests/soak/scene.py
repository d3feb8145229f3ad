"""Three secured nodes with every feature on, the source of their link, and the ledgers of their records."""

import base64
import itertools
import json
import os
import random
from collections import Counter, defaultdict
from contextlib import contextmanager

from deliveries.mocks import Endpoint
from drills.store import Store
from harness import CACHE, Cluster, eventually, register

RETENTION_S = 180
# Whatever has a setting for its expiry or size levels off before the tenth minute.
EXPIRY = {
    "log.retention.ms": RETENTION_S * 1000,
    "log.retention.check.interval.ms": 5_000,
    "log.roll.ms": 30_000,
    "log.segment.delete.delay.ms": 1_000,
    "log.cleaner.delete.retention.ms": 60_000,
    "offsets.retention.minutes": 1,
    "undo.retention.ms": 60_000,
    "offsets.retention.check.interval.ms": 10_000,
    "producer.id.expiration.ms": 120_000,
    "transactional.id.expiration.ms": 120_000,
    "transaction.remove.expired.transaction.cleanup.interval.ms": 10_000,
}
SETTINGS = EXPIRY | {
    "auto.create.topics.enable": "false",
    "audit.log.file.max.bytes": 1_000_000,
    "audit.log.topic": "audit",
    "balancer.enable": "true",
    "balancer.interval.ms": 2_000,
    "bucket.backup.retention.ms": 60_000,
    "bucket.cache.bytes": 2_000_000,
    "bucket.relay.min.bytes": 0,
    "bucket.relay.timeout.ms": 5_000,
    "bucket.sweep.interval.ms": 20_000,
    "bucket.upload.interval.ms": 10_000,
    # The charts span 4,320 samples, which makes nine minutes.
    "console.history.interval.ms": 125,
    "console.session.idle.ms": 60_000,
    "console.sql.duckdb": CACHE / "deliveries/duckdb_cli/duckdb",
    "scrub.interval.ms": 45_000,
}
TIERED = {"remote.storage.enable": "true", "local.retention.ms": 10_000}
TOPICS = {
    "probe": {},
    "scratch": {},
    "orders": {"backup.enable": "true"},
    "tiered": TIERED,
    "relayed": {"replication.path": "bucket"},
    # The lag lets a reader see every record.
    "compacted": {"cleanup.policy": "compact", "min.compaction.lag.ms": 60_000},
    "payments": {},
    "payments-copy": {},
    "validated": {"schema.validation.value": "payload"},
}
MOVED_PARTITIONS = 18
TABLE = "--table --to {lake} --interval 10s --keep-snapshots 1m"
DELIVERIES = {
    "table": f"--topic orders {TABLE}",
    "mirror": f"--topic compacted --upsert {TABLE}",
    "files": "--topic validated --files --to {lake} --interval 10s",
    "calls": "--topic orders --http {endpoint} --event json --from beginning --window 1s",
    "copy": "--topic payments --to-topic payments-copy",
}
SCHEMA = {"type": "record", "name": "Entry", "fields": [{"name": "number", "type": "long"}, {"name": "text", "type": "string"}]}
PLAINTEXT = "text of a record"
KEYS = 500


def value_of(number):
    return {"number": number, "text": f"{PLAINTEXT} {random.Random(number).randbytes(100).hex()}"}


def number_of(value):
    """Also checks the rest of the value."""
    assert value["text"] == value_of(value["number"])["text"], value
    return value["number"]


class Ledger:
    """The numbers of one topic's records. `arrivals` counts them for each reader."""

    def __init__(self):
        self._numbers = itertools.count()
        self.acknowledged = set()
        self.unknown = set()
        self.arrivals = defaultdict(Counter)

    def draw(self, count):
        return list(itertools.islice(self._numbers, count))

    def arrive(self, reader, values):
        self.arrivals[reader].update([number_of(value) for value in values])


class Scene:
    """`user` is that of the applications, which has ACLs and a quota."""

    def __init__(self, cluster, source, store, endpoint, lake):
        self.cluster = cluster
        self.source = source
        self.store = store
        self.endpoint = endpoint
        self.lake = lake
        self.ledgers = {topic: Ledger() for topic in [*TOPICS, "moved", "jobs", "linked"]}
        self.user = cluster.user("--topic * --group * --transactional-id * --operation read,write")
        cluster.weir("quota", "set", "--for-user", self.user.name, "--for-client-id", "*", "producer_byte_rate=10MiB")
        register(cluster, "validated-value", SCHEMA)
        for topic, settings in TOPICS.items():
            self.create(topic, settings)
        cluster.weir("topic", "create", "moved", "--partitions", MOVED_PARTITIONS, "--replication-factor", 2)
        # Nothing here settles its dead letters, for which retention would wait.
        cluster.weir("queue", "create", "jobs", "--partitions", 3, "--backoff", "1s", "--order-by-key", "--expire")
        source.weir("topic", "create", "linked", "--partitions", 3)
        cluster.weir("link", "create", "source", "--from", source.bootstrap, "--topics", "linked", "--without", "acls,quotas,schemas,users")
        eventually(lambda: cluster.weir("topic", "describe", "linked"))
        for name, options in DELIVERIES.items():
            self.deliver(name, options)
        # This topic keeps its tombstones for a day, whatever the broker's default is.
        cluster.weir("config", "set", "topic", "__weir_deliveries", f"delete.retention.ms={EXPIRY['log.cleaner.delete.retention.ms']}")

    def create(self, topic, settings):
        self.cluster.weir("topic", "create", topic, "--partitions", 3, *(f"--config={key}={value}" for key, value in settings.items()))

    def deliver(self, name, options):
        words = [word.format(lake=self.lake / name, endpoint=self.endpoint.url) for word in options.split()]
        self.cluster.weir("delivery", "create", name, "--wait", "0s", *words)

    def visitors(self):
        """Returns the administrator at each node in turn."""
        return itertools.cycle([self.cluster.visitor(node=node) for node in self.cluster.nodes])


def post(visitor, path, body):
    return visitor.request("POST", path, json.dumps(body), {"Content-Type": "application/json", "Accept": "application/json"})


@contextmanager
def running(folder):
    lake = folder / "lake"
    for name in ("lake", "cluster"):
        (folder / name).mkdir()
    with Store() as store, Endpoint() as endpoint, Cluster(folder / "source", settings=EXPIRY) as source:
        settings = SETTINGS | store.settings | {"delivery.directories": lake, "encryption.key": base64.b64encode(os.urandom(32)).decode()}
        with Cluster(folder / "cluster", nodes=3, secured=True, settings=settings) as cluster:
            yield Scene(cluster, source, store, endpoint, lake)
