"""A keyed topic with a mirror, a table with a retention and a copy in another topic, and the values that each must have.

A pattern of topics makes the mirror.
"""

import hashlib
import itertools
import json
import re
import time
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass

from harness import PATIENCE_S, eventually
from rig import TIERED

SOURCE = "people"
PATTERN = "current"
MIRROR = f"{PATTERN}.{SOURCE}"
HISTORY = "history"
COPY = "people-copy"
# The table of each delivery that has one.
TABLES = {MIRROR: SOURCE, HISTORY: HISTORY}
PARTITIONS = 2
KEYS = 20
HOUR_MS = 3_600_000
# The table keeps rows for 24 hours, and may take a quarter longer.
YOUNG_H = 23
OLD_H = 31
# No mask on a field can be applied to text, so such a value is a dead letter until the mask is removed.
MASK = ("--omit=card", "--optional-masks")


@dataclass(frozen=True)
class Record:
    partition: int
    key: str
    value: bytes | None
    age_h: int = 0


class Outlets:
    """`delivered` and `copied` are the committed records that the tables and the copy must account for, in order."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.delivered = []
        self.copied = []
        self.letters = set()
        self.erased = set()
        self.may_keep_old_rows = False
        self._numbers = itertools.count(1000)
        for topic in (SOURCE, COPY):
            cluster.create(topic, TIERED, partitions=PARTITIONS)
        table = ("--table", "--columns", "bytes", *MASK, "--interval", "1s", "--wait", "0s")
        cluster.weir("delivery", "create", PATTERN, "--topic-pattern", f"{SOURCE}*", "--exclude-topic", COPY, *table, "--upsert")
        cluster.weir("delivery", "create", HISTORY, "--topic", SOURCE, *table, "--keep-rows", "1d", "--partition-by", "none")
        cluster.weir("delivery", "create", COPY, "--topic", SOURCE, "--to-topic", COPY, "--wait", "0s")

    def write(self, count=60):
        """Aborts a transaction, and commits one with updates, tombstones, old records, dead letters and a key to erase."""
        producer = self.cluster.producer({"transactional.id": "clerk", "retry.backoff.ms": 20})
        producer.init_transactions(PATIENCE_S)
        producer.list_topics(SOURCE, PATIENCE_S)
        for end in (producer.abort_transaction, producer.commit_transaction):
            records = [self._draw(next(self._numbers)) for _ in range(count)]
            producer.begin_transaction()
            for it in records:
                timestamp = int(time.time() * 1000) - it.age_h * HOUR_MS
                producer.produce(SOURCE, it.value, it.key, partition=it.partition, timestamp=timestamp)
            assert producer.flush(PATIENCE_S) == 0
            end(PATIENCE_S)
        self.delivered += records
        self.copied += records
        self.letters |= {it for it in records if it.key.startswith("text")}

    def _draw(self, number):
        value = b'{"n":%d}' % number
        if number % 13 == 0:
            return Record(number % PARTITIONS, f"text-{number}", b"text %d" % number)
        if number % 11 == 0:
            return Record(0, self._secret(), b'{"n":%d,"of":"%s"}' % (number, self._secret().encode()))
        age_h = {0: OLD_H, 1: YOUNG_H}.get(number % 9, 0)
        return Record(number % KEYS % PARTITIONS, f"user-{number % KEYS}", None if number % 7 == 0 else value, age_h)

    def _secret(self):
        """The key of the next erasure. It is short and sorts first, so that the bounds in manifests have it too.

        Keys that differ only in a digit would be found by chance in each other's compressed bytes.
        """
        return "A" + hashlib.sha256(bytes(len(self.erased))).hexdigest()[:12]

    def redrive(self, lost=0, lacks_erasure=False):
        """Repairs the dead letters of both tables. The command must name as many as a restore has `lost`."""
        for name in TABLES:
            self.cluster.weir("delivery", "alter", name, "--unset", "omit")
            command = ["delivery", "redrive", name, "--wait", f"{PATIENCE_S:.0f}s"]
            if lacks_erasure:
                assert "a backup that lacks an erasure" in self.cluster.weir(*command, check=False).stderr
                command.append("--despite-erasure")
            done = self.cluster.weir(*command, check=False)
            assert done.returncode == bool(lost), done
            assert not lost or f"{lost} dead letters could not be found, so the target may lack" in done.stderr
            self.cluster.weir("delivery", "alter", name, *MASK)
        self.letters.clear()

    def erase(self):
        key = self._secret()
        for name in TABLES:
            assert self.files_with(name, key)
            self.cluster.weir("delivery", "erase", name, "--key", key, "--wait", f"{PATIENCE_S:.0f}s")
            assert not self.files_with(name, key)
        self.erased.add(key)

    def verify(self, remedy=lambda: None):
        """Waits until each target has exactly its records. `remedy` runs before each look."""
        due = [it for it in self.delivered if it not in self.letters and it.key not in self.erased]
        current = {it.key: it.value for it in due}
        young = Counter((it.key, it.value) for it in due if it.age_h != OLD_H)
        old = Counter((it.key, it.value) for it in due if it.age_h == OLD_H and self.may_keep_old_rows)

        def attempt():
            remedy()
            _compare(MIRROR, self.rows(MIRROR), Counter(it for it in current.items() if it[1] is not None))
            rows = self.rows(HISTORY)
            _compare(HISTORY, rows, young + (old & (rows - young)))
            return self.verify_copy()

        eventually(attempt)
        for name, key in itertools.product(TABLES, self.erased):
            assert not (files := self.files_with(name, key)), f"{name} has the erased key {key} again, in {files}"

    def verify_copy(self):
        for partition in range(PARTITIONS):
            copied = [(it.key().decode(), it.value()) for it in self.cluster.scan(COPY, partition)[0]]
            assert copied == [(it.key, it.value) for it in self.copied if it.partition == partition]
        return True

    def stopped(self):
        """Returns the names of the deliveries that have stopped, without the pattern that sums them up."""
        return {it["name"] for it in self.cluster.json("delivery", "list") if it["status"] == "stopped"} - {PATTERN}

    def follow_advice(self):
        advice = json.dumps([it["obstacles"] for it in self.cluster.json("delivery", "list")])
        for command in dict.fromkeys(re.findall(r"`weir (delivery (?:resume \S+|alter \S+ --from beginning))`", advice)):
            print(command, self.cluster.attempt(*command.split()))

    def rows(self, name):
        from pyiceberg.catalog.rest import RestCatalog
        from pyiceberg.exceptions import NoSuchTableError, ServiceUnavailableError

        try:
            table = RestCatalog("weir", uri=f"{self.cluster.url}/iceberg").load_table(("weir", TABLES[name]))
            return Counter((row["_key"], row.get("_value")) for row in table.scan().to_arrow().to_pylist())
        except (NoSuchTableError, ServiceUnavailableError, OSError) as error:
            raise LookupError(name) from error

    def files_with(self, name, text):
        """Returns the names of a table's files that have `text`, also compressed or as a bound."""
        found = []
        for path in (self.cluster.nodes[1].settings["bucket.url"].path / "tables" / TABLES[name]).rglob("*"):
            with suppress(FileNotFoundError, IsADirectoryError):
                if text.encode() in path.read_bytes() or text in _decoded(path):
                    found.append(path.name)
        return found


def _compare(name, rows, expected):
    assert rows == expected, f"{name} lacks {list((expected - rows).elements())}, and has too many of {list((rows - expected).elements())}"


def _decoded(path):
    import fastavro
    from pyarrow.parquet import ParquetFile

    with path.open("rb") as file:
        if path.suffix == ".avro":
            return repr(list(fastavro.reader(file)))
        return repr(ParquetFile(file).read().to_pylist()) if path.suffix in (".parquet", ".tombstones") else ""
