"""Readers of descriptions, tables and topics."""

import hmac
import json
from contextlib import closing
from functools import cache

from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from harness import CACHE, PATIENCE_S, eventually, secret_file, unique

HASH_KEY = "pepper and salt!"


def described(cluster, name, holds=lambda _: True):
    """Waits for a description of a delivery for which `holds` is true, and returns it."""

    def attempt():
        description = cluster.json("delivery", "describe", name)
        assert holds(description), json.dumps(description)
        return description

    return eventually(attempt)


def until(cluster, name, **fields):
    """Waits for a description with these fields, and returns it."""
    return described(cluster, name, lambda it: fields.items() <= it.items())


def shows(cluster, name, *words):
    """Waits until the JSON of the description has these words, and returns that text."""
    return json.dumps(described(cluster, name, lambda it: all(word in json.dumps(it) for word in words)))


def wait_for_obstacle(cluster, name, words):
    described(cluster, name, lambda it: words in json.dumps(it["obstacles"]))


def nodes_of(cluster, name):
    """Returns the nodes that have a partition of the delivery, with None if one has no node."""
    return {partition["node"] for partition in described(cluster, name)["partitions"]}


def duckdb(s3=None):
    """Returns a connection that reads Iceberg, and downloads nothing."""
    from duckdb import connect

    connection = connect(config={"autoinstall_known_extensions": False, "threads": 1})
    for name in ("httpfs", "avro", "iceberg"):
        (file,) = CACHE.glob(f"deliveries/duckdb_extension_{name}/extensions/*/{name}.duckdb_extension")
        connection.load_extension(str(file))
    connection.execute("SET TimeZone = 'UTC'")
    if s3:
        keys = f"KEY_ID '{s3.key_id}', SECRET '{s3.secret}', REGION '{s3.region}'"
        connection.execute(f"CREATE SECRET (TYPE s3, {keys}, ENDPOINT '127.0.0.1:{s3.ports[0]}', URL_STYLE 'path', USE_SSL false)")
    return connection


@cache
def _shared_duckdb(s3):
    """Loading the extensions takes longer than most tests."""
    connection = duckdb(s3)
    connection.execute("SET enable_external_file_cache = false")
    return connection


def scan(loaded, sql, s3=None):
    """Returns DuckDB's answer to `sql`, in which this version of a table is called `t`."""
    connection = _shared_duckdb(s3)
    connection.execute(f"CREATE OR REPLACE VIEW t AS FROM iceberg_scan('{loaded.metadata_location}')")
    return connection.execute(sql).fetchall()


def catalog(cluster, s3=None, user=None, node=1):
    """Returns PyIceberg's client of a node's catalog."""
    from pyiceberg.catalog.rest import RestCatalog

    properties = dict(s3.properties) if s3 else {}
    if user := user or cluster.admin:
        properties["auth"] = {"type": "basic", "basic": {"username": user.name, "password": user.password}}
        properties["ssl"] = {"cabundle": str(cluster.ca)}
    return RestCatalog("weir", uri=f"{cluster.nodes[node].url}/iceberg", **properties)


def table(cluster, name, s3=None, node=1):
    """Returns PyIceberg's table. While the catalog lacks it or is away, the error is one that `eventually` waits out."""
    from pyiceberg.exceptions import NoSuchTableError, ServiceUnavailableError

    try:
        return catalog(cluster, s3, node=node).load_table(("weir", name))
    except (NoSuchTableError, ServiceUnavailableError, OSError) as error:
        raise LookupError(name) from error


def rows(cluster, name, count, s3=None, node=1):
    """Waits for at least `count` rows, and returns all as PyIceberg reads them, in the order of partition and offset."""

    def filled():
        loaded = table(cluster, name, s3, node)
        snapshot = loaded.current_snapshot()
        assert snapshot and int(snapshot.summary["total-records"]) >= count, snapshot and snapshot.summary
        return loaded

    return sorted(eventually(filled).scan().to_arrow().to_pylist(), key=lambda row: (row["_kafka_partition"], row["_offset"]))


def query(cluster, name, sql, s3=None, node=1):
    """Scans the present version of a table."""
    return scan(eventually(lambda: table(cluster, name, s3, node)), sql, s3)


def consume(cluster, topic, count):
    """Waits for a topic, and returns its first `count` records."""
    with closing(cluster.consumer(unique("reader"), {"fetch.wait.max.ms": 50})) as consumer:
        partitions = eventually(lambda: consumer.list_topics(timeout=PATIENCE_S).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in partitions])
        found = []

        def has_all():
            found.extend(record for record in consumer.consume(count - len(found), 0.2) if not record.error())
            return len(found) == count

        eventually(has_all)
        return found


def hash_key(cluster):
    """Returns the options with which a delivery's hashes are those of `hashed`."""
    return "--hash-key-file", secret_file(cluster, HASH_KEY)


def hashed(text):
    return hmac.new(HASH_KEY.encode(), text.encode(), "sha256").hexdigest()
