"""Debezium captures PostgreSQL under load while nodes are killed. Three engines then read the database's rows from the mirrors."""

import json
import signal
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest
import rig
from capture import Debezium, Postgres
from confluent_kafka import TopicPartition
from harness import PATIENCE_S, eventually
from postgres_types import TABLES, create_samples, expected_rows
from pyarrow import parquet
from query_engines import spark_session
from test_table_faults import doom

pytestmark = [pytest.mark.debezium, pytest.mark.debug_build]

PARTITIONS = 3
UNWRAP = {"transforms": "unwrap", "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState"}
# The tables of each connector. Without a schema the types of `kinds` are lost, and ExtractNewRecordState drops truncates.
CAPTURED = {
    "json": list(TABLES),
    "avro": list(TABLES),
    "protobuf": list(TABLES),
    "schemaless": ["pgbench_accounts", "carts"],
    "schemaless_unwrapped": ["pgbench_accounts"],
    "avro_unwrapped": ["pgbench_accounts", "kinds"],
}
MIRRORS = {f"{connector}_{table}": f"{connector}.public.{table}" for connector, tables in CAPTURED.items() for table in tables}


def connectors(cluster):
    def converters(name, **settings):
        own = {"": name} | {f".{key.replace('_', '.')}": value for key, value in settings.items()}
        return {f"{part}.converter{key}": value for part in ("key", "value") for key, value in own.items()}

    registries = ",".join(node.url for node in cluster.nodes.values())
    avro = converters("AvroConverter", schema_registry_url=registries)
    schemaless = converters("org.apache.kafka.connect.json.JsonConverter", schemas_enable="false")
    settings = {
        "json": {},
        "avro": avro | {"tombstones.on.delete": "false"},
        # A list of Protobuf cannot hold a null.
        "protobuf": converters("ProtobufConverter", schema_registry_url=registries) | {"column.exclude.list": "public.kinds.gaps"},
        "schemaless": schemaless,
        "schemaless_unwrapped": schemaless | UNWRAP,
        "avro_unwrapped": avro | UNWRAP | {"transforms.unwrap.delete.tombstone.handling.mode": "rewrite"},
    }
    return {name: own | {"table.include.list": ",".join(f"public.{it}" for it in CAPTURED[name])} for name, own in settings.items()}


@pytest.fixture(scope="module")
def cluster(module_cluster, s3):
    return module_cluster(nodes=3, settings=s3.settings() | {"broker.session.timeout.ms": 6_000})


@pytest.fixture(scope="module")
def database():
    """The load leaves the first rows of each table as the snapshot has them."""
    with Postgres() as sql:
        sql.run("pgbench", "--initialize", "--init-steps=tp")
        create_samples(sql)
        sql("""
            INSERT INTO pgbench_accounts SELECT n, 1, 0, '' FROM generate_series(-500, 2000) n;
            CREATE SEQUENCE new_keys START 1000;
            CREATE TABLE kinds (id integer PRIMARY KEY, revision integer, LIKE samples);
            ALTER TABLE kinds REPLICA IDENTITY FULL;
            INSERT INTO kinds SELECT row_number() OVER (), 0, * FROM samples;
            CREATE TABLE carts (owner text, id integer, items integer, PRIMARY KEY (owner, id));
            INSERT INTO carts SELECT 'truncated', n, 1 FROM generate_series(1, 100) n;
        """)
        yield sql


def wait_for_debezium(database, debezium):
    """Waits until the cluster has acknowledged all changes so far."""
    end = database("SELECT pg_current_wal_lsn()")

    def has_confirmed():
        assert debezium.is_ready()
        # A slot moves on only with later events.
        database("UPDATE pgbench_accounts SET bid = bid WHERE aid = 0")
        return database(f"SELECT count(*) FROM pg_replication_slots WHERE confirmed_flush_lsn >= '{end}'") == str(len(CAPTURED))

    eventually(has_confirmed)


def wait_for_mirror(cluster, s3, name):
    """Returns the id of the first snapshot with all records so far, which mostly still has delete files."""
    with closing(cluster.consumer("ends")) as consumer:
        ends = [consumer.get_watermark_offsets(TopicPartition(MIRRORS[name], it), PATIENCE_S)[1] for it in range(PARTITIONS)]

    def is_complete(snapshot):
        positions = {it[0]: it[1] for it in json.loads(snapshot.summary.get("weir.ledger") or "{}").get("positions", [])}
        return all(positions.get(partition, 0) >= end for partition, end in enumerate(ends))

    return eventually(lambda: next(filter(is_complete, rig.table(cluster, name, s3).snapshots()), None)).snapshot_id


@pytest.fixture(scope="module")
def snapshots(cluster, database, s3):
    """Runs the load and the kills, and returns a snapshot of each mirror that has all changes."""
    for topic in MIRRORS.values():
        cluster.weir("topic", "create", topic, "--partitions", PARTITIONS)
    cluster.settle()
    for name, topic in MIRRORS.items():
        cluster.weir("delivery", "create", name, "--topic", topic, "--table", "--upsert", "--interval", "3s", "--wait", "0s")
    with Debezium(cluster, database, connectors(cluster)) as debezium:
        with database.pgbench(Path(__file__).with_name("debezium") / "load.sql", rate=5):
            wait_for_debezium(database, debezium)
            for step, node in zip(["deletes-written", "list-written", "pointer-swapped"], cluster.nodes.values()):
                node.kill()
                if node.id == 2:
                    database("TRUNCATE carts")
                doom(node, step)
                assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
                node.start()
        # Each sample is also streamed, and then updated without a change of its large values.
        database("INSERT INTO kinds SELECT 50 + row_number() OVER (), 0, * FROM samples")
        database("UPDATE kinds SET revision = 1 WHERE id BETWEEN 50 AND 99")
        wait_for_debezium(database, debezium)
    return {name: wait_for_mirror(cluster, s3, name) for name in MIRRORS}


@pytest.fixture(scope="module")
def pyiceberg(cluster, s3):
    return lambda name, snapshot: rig.table(cluster, name, s3).scan(snapshot_id=snapshot).to_arrow()


@pytest.fixture(scope="module")
def duckdb(cluster, s3):
    def read(name, snapshot):
        scan = f"FROM iceberg_scan('{rig.table(cluster, name, s3).metadata_location}', snapshot_from_id = {snapshot})"
        return connection.execute(scan).to_arrow_table()

    with closing(rig.duckdb(s3)) as connection:
        yield read


@pytest.fixture(scope="module")
def spark(cluster, s3):
    """PySpark's own rows have times in the machine's zone, so the result goes through a file."""

    def read(name, snapshot):
        folder = cluster.folder / "result"
        sql(f"INSERT OVERWRITE DIRECTORY '{folder}' USING parquet SELECT * FROM kafka.weir.{name} VERSION AS OF {snapshot}")
        return parquet.read_table(folder)

    with spark_session(cluster.folder / "spark", s3, [], {"kafka": {"uri": f"{cluster.url}/iceberg"}}) as sql:
        sql("SET spark.sql.parquet.outputTimestampType = TIMESTAMP_MICROS")
        yield read


def exact(row):
    """Returns a row in a form that tells types, scales and signs of zero apart, and in which NaN equals NaN."""
    return tuple((name, repr(it.astimezone(UTC) if isinstance(it, datetime) and it.tzinfo else it)) for name, it in row.items())


def comparable(row):
    own = {name: value for name, value in row.items() if not name.startswith("_")}
    return exact(own | {"_rest": dict(sorted(json.loads(row.get("_rest") or "{}").items()))})


@pytest.mark.parametrize(("connector", "table"), [(connector, table) for connector, tables in CAPTURED.items() for table in tables])
@pytest.mark.parametrize("engine", ["pyiceberg", "duckdb", "spark"])
def test_a_mirror_has_the_rows_of_the_database(request, cluster, database, s3, snapshots, engine, connector, table):
    name, read = f"{connector}_{table}", request.getfixturevalue(engine)
    expected = sorted(map(exact, expected_rows(database, table, connector == "protobuf")))
    for snapshot in {snapshots[name], rig.table(cluster, name, s3).current_snapshot().snapshot_id}:
        found = sorted(map(comparable, read(name, snapshot).to_pylist()))
        assert [row[:2] for row in found] == [row[:2] for row in expected]
        # Only the cells that differ, since a row can have many kilobytes.
        wrong = {(cell, right) for pair in zip(found, expected) for cell, right in zip(*pair, strict=True) if cell != right}
        assert not wrong, "\n".join(f"{cell!s:.200} instead of {right!s:.200}" for cell, right in sorted(wrong))


def test_no_record_has_become_a_dead_letter_and_delete_files_were_read(cluster, s3, snapshots):
    assert {name: rig.described(cluster, name)["counts"]["dead_letters"] for name in MIRRORS} == dict.fromkeys(MIRRORS, 0)
    summaries = [rig.table(cluster, name, s3).snapshot_by_id(snapshot).summary for name, snapshot in snapshots.items()]
    assert any(int(summary["total-delete-files"]) for summary in summaries)
