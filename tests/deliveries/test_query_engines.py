"""Spark and Trino read each record once from three secured nodes that are killed, while Spark compacts."""

import itertools
import json
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from harness import PATIENCE_S, eventually
from query_engines import JavaCatalog, Trino, spark_session
from test_table_faults import FLUSH_STEPS

pytestmark = pytest.mark.engines


@pytest.fixture(scope="module")
def cluster(module_cluster, s3):
    return module_cluster(nodes=3, secured=True, settings=s3.settings())


@pytest.fixture(scope="module")
def trust(cluster):
    """The options with which Java trusts the cluster's CA."""
    store = cluster.folder / "trust.p12"
    subprocess.run(["keytool", "-importcert", "-noprompt", "-file", cluster.ca, "-keystore", store, "-storepass", "changeit"], check=True)
    return [f"-Djavax.net.ssl.trustStore={store}", "-Djavax.net.ssl.trustStorePassword=changeit"]


@pytest.fixture(scope="module")
def lake(s3):
    with JavaCatalog(s3) as server:
        yield server


@pytest.fixture(scope="module")
def spark(cluster, lake, s3, trust):
    own = {"uri": f"{cluster.url}/iceberg", "credential": f"admin:{cluster.admin.password}"}
    with spark_session(cluster.folder / "spark", s3, trust, {"kafka": own, "lake": {"uri": lake.url}}) as sql:
        yield sql


@pytest.fixture(scope="module")
def trino(cluster, lake, s3, trust):
    own = {"uri": f"{cluster.url}/iceberg", "security": "OAUTH2", "oauth2.credential": f"admin:{cluster.admin.password}"}
    with Trino(s3, trust, {"kafka": own, "lake": {"uri": lake.url}}) as sql:
        yield sql


@contextmanager
def meanwhile(work, pause_s):
    stop = threading.Event()

    def repeat():
        while not stop.wait(pause_s):
            work()

    with ThreadPoolExecutor(1) as thread:
        repeated = thread.submit(repeat)
        try:
            yield
        finally:
            stop.set()
        repeated.result()


def order(n):
    """Later orders have more fields, and some have a wild time."""
    value = {"id": n, "total": 1.5, "buyer": {"name": "é", f"field{n // 60 % 200}": True}, "lines": [{"sku": "a"}, {"sku": None}]}
    wild = {"timestamp": n * 10**9} if n % 500 == 7 else {}
    return {"key": f"k{n % 9}", "value": json.dumps(value), "partition": n % 6, "headers": {"h": "v"}, **wild}


@pytest.fixture(scope="module")
def count(cluster, lake, s3, spark):
    """Fills a table in each catalog, and returns the number of records."""
    topic, numbers, producer, errors, compactions = cluster.topic(partitions=6), itertools.count(), cluster.producer(), [], []

    def write():
        for n in itertools.islice(numbers, 6):
            producer.produce(topic, on_delivery=lambda error, _: errors.append(error), **order(n))
        assert producer.flush(PATIENCE_S) == 0 and not any(errors)

    def compact():
        from py4j.protocol import Py4JJavaError

        try:
            compactions.append(spark("CALL lake.system.rewrite_data_files(table => 'sales.orders', options => map('rewrite-all', 'true'))"))
            spark("CALL lake.system.rewrite_manifests('sales.orders')")
            spark("CALL lake.system.expire_snapshots(table => 'sales.orders', older_than => TIMESTAMP '2999-01-01', retain_last => 30)")
        except Py4JJavaError as error:
            # It may lose against Weir's commits and merges.
            assert "CommitFailedException" in str(error) or "ValidationException" in str(error)

    write()
    shared = ["--topic", topic, "--table", "--interval"]
    cluster.weir("delivery", "create", "orders", *shared, "2s")
    # Spark must finish a compaction between two of Weir's merges.
    cluster.weir("delivery", "create", "lake", *shared, "5s", "--table-name", "sales.orders", "--catalog", lake.url, *s3.options())
    eventually(lambda: ["sales"] in spark("SHOW NAMESPACES IN lake") and spark("SHOW TABLES IN lake.sales"))
    with meanwhile(write, 0.7), meanwhile(compact, 1):
        for step, node in zip(FLUSH_STEPS, itertools.cycle(cluster.nodes.values())):
            node.kill()
            node.variables = {"WEIR_KILL_AT": f"table-{step}"}
            node.launch()
            node.process.wait(PATIENCE_S)
            node.variables = {}
            node.start()
        eventually(lambda: sum(rewritten > 0 for [[rewritten, *_]] in compactions) >= 2)
    assert "refused 400" not in lake.log()
    return next(numbers)


@pytest.mark.debug_build
@pytest.mark.parametrize("table", ["kafka.weir.orders", "lake.sales.orders"])
@pytest.mark.parametrize("engine", ["spark", "trino"])
def test_each_record_is_there_once(request, count, engine, table):
    sql = request.getfixturevalue(engine)
    eventually(lambda: sql(f"SELECT count(DISTINCT id) FROM {table}") == [[count]])
    assert sql(f"SELECT count(*), sum(total), sum(cardinality(lines)) FROM {table}") == [[count, 1.5 * count, 2 * count]]
    assert sql(f"SELECT buyer.name, buyer.field0, buyer.field1, _key FROM {table} WHERE id = 61") == [["é", None, True, "k7"]]
    assert sql(f"SELECT id FROM {table} WHERE _timestamp < TIMESTAMP '1971-01-01 00:00:00'") == [[7]]
    assert len(sql(f"SELECT * FROM {table}")) == count
    assert "orders" in sql(f"SHOW TABLES IN {table.removesuffix('.orders')}")[0]


def test_rows_that_spark_has_deleted_do_not_come_back_with_a_merge(cluster, lake, s3, spark):
    topic, table = cluster.topic(), "lake.people.visits"
    cluster.produce(topic, [json.dumps({"id": n}) for n in (0, 1)])
    target = ["--table", "--interval", "1s", "--table-name", "people.visits", "--catalog", lake.url, *s3.options()]
    cluster.weir("delivery", "create", topic, *target)
    eventually(lambda: ["people"] in spark("SHOW NAMESPACES IN lake") and spark("SHOW TABLES IN lake.people"))
    eventually(lambda: spark(f"SELECT count(*) FROM {table}") == [[2]])
    spark(f"ALTER TABLE {table} SET TBLPROPERTIES ('write.delete.mode' = 'merge-on-read')")
    spark(f"DELETE FROM {table} WHERE id = 0")
    numbers = itertools.count(2)
    with meanwhile(lambda: cluster.produce(topic, [json.dumps({"id": next(numbers)})]), 0.5):
        eventually(lambda: spark(f"SELECT 1 FROM {table}.snapshots WHERE summary['deleted-data-files'] > 1"))
    expected = [[n] for n in range(1, next(numbers))]
    eventually(lambda: spark(f"SELECT id FROM {table} ORDER BY id") == expected)
