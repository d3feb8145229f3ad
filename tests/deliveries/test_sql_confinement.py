"""The console's queries: the rights of their users, their limits, and the files and servers that they must not reach."""

import csv
import io
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from feeds import Feed
from harness import CACHE, PATIENCE_S, eventually, unique
from test_mirrors import Database, delivered

DUCKDB = CACHE / "deliveries/duckdb_cli/duckdb"
ON = {"console.sql.duckdb": DUCKDB, "console.sql.timeout.ms": 120_000}
ENDLESS = "select sleep_ms(3600000)"
SECRET = "not-for-queries"


@pytest.fixture(scope="module")
def cluster(module_cluster):
    """A node whose folder has a name that means something in SQL and in a glob."""
    return module_cluster(settings=ON | {"console.sql.memory.bytes": 256 << 20, "console.sql.max.rows": 100, "log.dirs": "it's [a]*"})


def ask(cluster, query, user=None):
    return cluster.visitor(user).get("sql", q=query, format="csv")


def rows(cluster, query, user=None):
    page = ask(cluster, query, user)
    assert page.status == 200, page
    return [tuple(row) for row in csv.reader(io.StringIO(page.html))][1:]


def refusal(cluster, query, user=None):
    page = ask(cluster, query, user)
    assert page.status >= 400 and SECRET not in page.html, page
    return page.text


def children(cluster):
    """The processes of the first node that have become DuckDB."""
    found = []
    for folder in Path("/proc").glob("[0-9]*"):
        try:
            name, _, rest = (folder / "stat").read_text().rpartition(") ")
        except OSError:
            continue
        if int(rest.split()[1]) == cluster.nodes[1].process.pid and name.endswith("(duckdb"):
            found.append(folder)
    return found


def test_tables_and_topics_are_read_up_to_now(cluster):
    feed = Feed(cluster)
    feed.write(2, secret=SECRET)
    feed.create("--omit", "value.secret")
    feed.wait()
    feed.command("pause")
    feed.write(1, secret=SECRET)
    assert rows(cluster, f'select a.id from {feed.name} a join "{feed.topic}" b using (id) order by 1') == [("0",), ("1",), ("2",)]
    assert SECRET not in str(rows(cluster, f"from {feed.name}"))
    assert {(feed.name,), (feed.topic,)} <= set(rows(cluster, "show tables"))
    assert rows(cluster, "select list_transform([1], lambda x: x + 1), 'a\n.print b', null -- end") == [("[2]", "a\n.print b", "")]


def test_the_node_downloads_a_mirror_from_s3(cluster, s3):
    feed = Feed(cluster, s3=s3)
    database = Database(feed)
    feed.create("--upsert", "--to", s3.place(), *s3.options())
    for is_committed in (True, True, False):
        if not is_committed:
            feed.command("pause")
        database.churn(50, 40)
        database.send()
        if is_committed:
            eventually(lambda: delivered(feed.table()) == feed.count)
        expected = [(str(number), text) for number, text in sorted(database.rows.items())]
        assert rows(cluster, f"select id, v from {feed.name} order by id") == expected


def test_no_other_file_is_read_or_written(cluster, tmp_path):
    (file := tmp_path / "file.csv").write_text(f"word\n{SECRET}\n")
    feed = Feed(cluster)
    feed.write()
    feed.create()
    feed.wait()
    data = next(feed.folder().glob("data/*.parquet"))
    before, quoted = data.read_bytes(), str(data).replace("'", "''")
    for query in (f"from '{file}'", f"from '{tmp_path}/*.csv'", f"from '{quoted}'"):
        assert "disabled by configuration" in refusal(cluster, query)
    for call in (f"read_text('{file}')", f"glob('{tmp_path}/*')", "query('from range(1)')", "duckdb_settings()"):
        assert "is not allowed" in refusal(cluster, f"with a as (select (from system.main.{call} limit 1)) from a")
    for call in (f"Enable_Logging(storage = 'file', storage_path = '{quoted}')", f"enable_profiling(save_location = '{quoted}')"):
        assert "is not allowed" in refusal(cluster, f"from {feed.name}, {call}")
    for query in (f"copy {feed.name} to '{quoted}'", f"attach '{tmp_path}/new.db'", f"export database '{tmp_path}/all'"):
        assert "one statement that reads" in refusal(cluster, query)
    assert data.read_bytes() == before and list(tmp_path.iterdir()) == [file]


def test_no_server_is_called_and_no_extension_is_loaded(cluster, endpoint):
    extension = next(CACHE.glob("deliveries/*/extensions/*/httpfs.duckdb_extension"))
    for query in (f"from '{endpoint.url}/a.csv'", f"from read_json('{endpoint.url}')", f"install x from '{endpoint.url}'", f"load '{extension}'"):
        refusal(cluster, query)
    assert not endpoint.calls and not endpoint.connections
    settings = "current_setting('autoload_known_extensions'), current_setting('autoinstall_known_extensions')"
    assert rows(cluster, f"select {settings}, current_setting('temp_directory')") == [("false", "false", "")]


def test_a_query_is_no_command_and_changes_no_setting(cluster, tmp_path):
    mark = tmp_path / "mark"
    for query in (f".shell touch {mark}", f"select 1;\n.shell touch {mark}", f"')));\n.output {mark}\nselect 1"):
        assert "Parser Error" in refusal(cluster, query)
    for query in ("set enable_external_access = true", "select 1; set memory_limit = '9GB'", "select 1; select 2", "pragma enable_profiling"):
        assert "one statement that reads" in refusal(cluster, query)
    assert "disabled" in refusal(cluster, "select getenv('PATH')")
    assert "NUL" in refusal(cluster, "select 1\0") and not mark.exists()


def test_a_result_is_cut_at_16_mib(new_cluster):
    """The shared node has too little memory for such a result."""
    cluster = new_cluster(settings=ON)
    assert "first-16-rows" in ask(cluster, "select repeat('x', 1000000) from range(20)").headers["Content-Disposition"]


def test_a_file_from_a_part_of_a_topic_says_so_in_its_name(cluster):
    """The shared node has 64 MiB for topics."""
    topic = cluster.topic()
    query = f'select count(*) from "{topic}"'
    assert ask(cluster, query).headers.get_filename() == "query.csv"
    for _ in range(7):
        cluster.produce(topic, ["x" * 100_000] * 100)
    assert f"topic {topic} exceeds console.sql.memory.bytes" in ask(cluster, query)
    assert ask(cluster, query.replace("from ", "from newest.")).headers.get_filename() == "query-of-some-records.csv"


def test_rows_and_memory_are_limited(cluster):
    assert "first-100-rows" in ask(cluster, "from range(1000000000)").headers["Content-Disposition"]
    assert "first" not in ask(cluster, "from range(100)").headers["Content-Disposition"]
    # DuckDB counts the memory of the first, and only the kernel that of the second.
    for query in ("select len(list(range)) from range(100000000)", "select len(repeat('x', 400000000 + range::int)) from range(1)"):
        assert "memory" in refusal(cluster, query).lower()
    assert rows(cluster, "select 1") == [("1",)]


def test_the_process_has_no_environment_and_ends_with_its_node(new_cluster):
    cluster = new_cluster(settings=ON)
    assert "AWS_SECRET_ACCESS_KEY" in os.environ
    topic = cluster.topic()
    cluster.produce(topic, ["{}"])
    with ThreadPoolExecutor() as pool:
        pool.submit(ask, cluster, f'{ENDLESS} from "{topic}"')
        (process,) = eventually(lambda: children(cluster))
        assert (process / "environ").read_bytes() == b""
        opened = [os.readlink(link) for link in (process / "fd").iterdir() if link.exists()]
        assert any("memfd:" in it for it in opened) and not any(it.startswith(("socket:", str(cluster.folder))) for it in opened)
        cluster.nodes[1].kill()
    eventually(lambda: not process.exists() or ") Z " in (process / "stat").read_text())


def test_queries_take_turns_and_are_stopped_at_their_time(new_cluster):
    cluster = new_cluster(settings=ON | {"console.sql.timeout.ms": 3000, "console.sql.max.queries": 1})
    with ThreadPoolExecutor() as pool:
        refusals = [pool.submit(refusal, cluster, ENDLESS) for _ in range(3)]
        while not all(it.done() for it in refusals):
            assert len([child for child in children(cluster) if child.exists()]) <= 1
            time.sleep(0.05)
    texts = [it.result() for it in refusals]
    assert any("was stopped after 3s" in it for it in texts) and any("keep this node busy" in it for it in texts)
    eventually(lambda: not children(cluster))


def test_a_program_that_does_not_confirm_its_confinement_gets_no_query(new_cluster, tmp_path):
    program, seen = tmp_path / "program", tmp_path / "seen"
    cluster = new_cluster(settings=ON | {"console.sql.duckdb": program})
    assert "cannot be started" in refusal(cluster, "select 1")
    for answer in ('["v1.1.3","false","true","[]"]', '["v1.5.5","true","true","[]"]', "hello"):
        # It would leave a mark if it got more than the settings.
        script = f"while read line; do case $line in *version*) echo '{answer}';; *from_hex*) : > {seen};; esac; done"
        program.write_text(f"#!/bin/sh\n{script}\n")
        program.chmod(0o700)
        assert "has not confirmed its confinement" in refusal(cluster, "select 1")
    program.write_text("#!/bin/sh\necho 'unrecognized configuration parameter' >&2; exit 1\n")
    assert "unrecognized configuration parameter" in refusal(cluster, "select 1") and not seen.exists()


def test_a_user_reads_only_what_the_acls_allow(new_cluster):
    cluster = new_cluster(secured=True, settings=ON)
    own, other = Feed(cluster), Feed(cluster)
    for feed, word in ((own, "mine"), (other, SECRET)):
        feed.write(1, word=word)
        feed.create()
        feed.wait()
    user = cluster.user(f"--topic {own.topic} --operation read", f"--topic {other.topic} --operation describe")
    assert eventually(lambda: rows(cluster, f"select word from {own.name}", user)) == [("mine",)]
    assert set(rows(cluster, "show tables", user)) == {(own.name,), (f"{own.name}_latest",), (own.topic,)}
    assert "does not exist" in refusal(cluster, f"from {other.name}", user)
    for name in (other.name, "missing"):
        assert "your ACLs" in refusal(cluster, f"from {name}", user)
    assert f"did you mean {own.topic}" in refusal(cluster, f'from "{own.topic}x"', user)
    assert "Did you mean" not in refusal(cluster, "from ordrs", user)
    assert "your ACLs" not in refusal(cluster, f"select missing from {own.name}", user)
    assert "needs Read on the topic" in refusal(cluster, f'from "{other.topic}"', user)
    data = next(other.folder().glob("data/*.parquet"))
    assert "disabled by configuration" in refusal(cluster, f"from {own.name}, '{data}'", user)
    refusal(cluster, "from __weir_deliveries", user)
    assert any("ran a SQL query" in str(event) and user.name in str(event) for event in cluster.audit())


def test_true_answers_in_a_csv_file(cluster):
    topic = cluster.topic(partitions=1)
    cluster.produce(topic, ['{"kg": 2.5, "n": "x"}'] * 500 + ['{"kg": 2, "n": 1}'] * 1000)
    assert rows(cluster, query := f'select sum(kg) from "{topic}"') == [("3250.0",)]
    assert "lacks values" in refusal(cluster, f'select count(n) from "{topic}"')
    assert ask(cluster, query).headers.get_filename() == "query.csv"
    producer = cluster.producer({"transactional.id": unique("writer")})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce(topic, '{"broken')
    producer.flush(PATIENCE_S)
    assert ask(cluster, query).headers.get_filename() == "query-of-some-records.csv"
    producer.commit_transaction(PATIENCE_S)
    eventually(lambda: rows(cluster, f'select count(*) from "{topic}"') == [("1501",)])
    assert ask(cluster, query).headers.get_filename() == "query-of-some-records.csv"


def test_true_answers_describe_no_view_that_has_failed(cluster):
    for topic in ("Twin", "twin"):
        cluster.weir("topic", "create", topic)
    assert "several topics" in refusal(cluster, "describe TWIN")
    assert "several topics" in refusal(cluster, "show TWIN")
    assert "several topics" in refusal(cluster, "describe select * from TWIN")


def test_true_answers_list_only_real_columns(cluster):
    feed = Feed(cluster)
    feed.write(kg=1)
    feed.create()
    feed.wait()
    columns = {row[2]: row[3] for row in rows(cluster, "show all tables")}
    assert "kg" in columns[feed.name] and "_offset" in columns[feed.topic] and "cannot be read" not in str(columns)
