"""Files and tables in the nodes' store and in another, read by DuckDB."""

import json
import os
import subprocess

import pytest
from harness import CACHE, PATIENCE_S, eventually, secret_file, unique

DUCKDB = CACHE / "clouds/duckdb_cli/duckdb"
VALUES = [json.dumps({"n": number}) for number in range(100)]


@pytest.fixture(scope="module")
def cluster(store, module_cluster):
    return module_cluster(settings=store.place() | store.keys | {"console.sql.duckdb": DUCKDB, "console.sql.timeout.ms": 120_000})


@pytest.fixture(scope="module")
def topic(cluster):
    name = cluster.topic()
    cluster.produce(name, VALUES)
    return name


def sql(cluster, home, variables, query):
    files = [next(CACHE.glob(f"clouds/duckdb_extension_{name}/extensions/*/*.duckdb_extension")) for name in ("httpfs", "azure", "avro", "iceberg")]
    (home / ".duckdbrc").write_text("SET autoinstall_known_extensions = false;\n" + "".join(f"LOAD '{file}';\n" for file in files))
    command = [cluster.binary, "sql", query, "--last-commit", "-o", "csv", "--bootstrap", cluster.bootstrap]
    variables = os.environ | {"HOME": str(home), "PATH": str(DUCKDB.parent)} | variables
    return subprocess.run(command, env=variables, capture_output=True, text=True, timeout=PATIENCE_S, check=False)


def assert_files_arrive(cluster, topic, store, *flags):
    name = unique("files")
    place = ["--to", store.url("lake", name), *flags]
    cluster.weir("delivery", "create", name, "--topic", topic, "--files", "--file-format", "values", "--interval", "1s", *place)

    def lines():
        files = [file for file in store.names("lake", name + "/") if file.endswith(".txt")]
        return [line for file in sorted(files) for line in store.object("GET", "lake", file).decode().splitlines()]

    eventually(lambda: lines() == VALUES)
    assert store.url("lake", name) in cluster.weir("delivery", "describe", name)


def test_a_table_has_the_location_that_engines_expect_and_sql_reads_it(store, cluster, topic, tmp_path):
    cluster.weir("delivery", "create", "orders", "--topic", topic, "--table", "--table-name", "orders", "--interval", "1s")

    def committed():
        table = json.loads(cluster.visitor().get("/iceberg/v1/namespaces/weir/tables/orders").html)["metadata"]
        return table["snapshots"][-1]["summary"]["total-records"] == "100" and table

    assert eventually(committed)["location"].startswith(cluster.nodes[1].settings["bucket.url"] + "/tables/orders")
    query = "select sum(n) as total from orders"
    assert cluster.visitor().get("sql", q=query, format="csv").html.split()[1:] == ['"4950"']
    by_sas = [{"AZURE_STORAGE_SAS_TOKEN": store.sas("rl")}] if hasattr(store, "sas") else []
    for variables in [store.sql_variables, *by_sas]:
        done = sql(cluster, tmp_path, variables, query)
        assert done.stdout == "total\n4950\n", done.stderr
    assert f"set {next(iter(store.sql_variables))}" in sql(cluster, tmp_path, {}, query).stderr


def test_files_go_to_another_bucket_with_the_credentials_of_the_node(store, cluster, topic):
    assert_files_arrive(cluster, topic, store)


def test_files_go_to_another_cloud_with_a_key_of_their_own(store, cluster, topic, azure, google):
    other = google if store is azure else azure
    access = ["--endpoint", other.endpoint, "--access-key-id", other.account, "--secret-key-file", other.key_file]
    assert_files_arrive(cluster, topic, other, *access)


def test_a_delivery_gets_neither_the_objects_nor_the_identity_of_the_node(store, cluster, topic, google):
    def refusal(*flags):
        return cluster.weir("delivery", "create", "refused", "--topic", topic, "--files", "--to", *flags, check=False).stderr

    own = cluster.nodes[1].settings["bucket.url"]
    for url in (store.url("weir", ""), own + "/keys", own.replace("abfss", "wasbs").replace(".dfs.", ".blob.")):
        assert "overlaps" in refusal(url)
    assert store.url("none", "a") in refusal(store.url("none", "a"))
    elsewhere = [store.url("lake", "a"), "--endpoint", store.endpoint]
    assert "--access-key-id" in refusal(*elsewhere)
    assert store.account in refusal(*elsewhere, "--access-key-id", "other", "--secret-key-file", store.key_file)
    federation = {"type": "external_account", "audience": "a", "subject_token_type": "t", "token_url": cluster.closed_url}
    file = secret_file(cluster, json.dumps(federation | {"credential_source": {"file": str(store.key_file)}}))
    assert "configures a federation" in refusal("gs://lake/a", "--endpoint", google.endpoint, "--access-key-id", "a", "--secret-key-file", file)
