"""`weir sql` with the real DuckDB, in a home folder that has no extension and forbids downloads."""

import io
import json
import os
import pty
import re
import select
import subprocess
from decimal import Decimal

import fastavro
import pytest
import rig
from harness import CACHE, PATIENCE_S, eventually, register, unique

# The program itself: its launcher does not pass signals on.
DUCKDB = CACHE / "deliveries/duckdb_cli/duckdb"


class Shell:
    def __init__(self, cluster, home):
        self.home, self.command = home, [cluster.binary, "sql", "--bootstrap", cluster.bootstrap]
        self.variables = os.environ | {"HOME": str(home), "TMPDIR": str(home), "PATH": str(DUCKDB.parent), "TERM": "dumb"}
        self.start_with("")

    def start_with(self, statements):
        (self.home / ".duckdbrc").write_text(f"SET autoinstall_known_extensions = false; SET threads = 1;\n{statements}")

    def run(self, *arguments, input=""):
        options = {"env": self.variables, "capture_output": True, "text": True, "timeout": PATIENCE_S}
        return subprocess.run([*self.command, *arguments], input=input, check=False, **options)

    def rows(self, query, *arguments):
        done = self.run(query, "-o", "json", *arguments)
        assert (done.returncode, done.stderr) == (0, ""), done
        return [tuple(row.values()) for row in json.loads(done.stdout)]

    def wait_for(self, table, count):
        eventually(lambda: self.run(f"select count(*) as n from {table}", "--last-commit", "-o", "csv").stdout == f"n\n{count}\n")


@pytest.fixture(scope="module")
def cluster(module_cluster):
    """A node whose folder has a name that means something in SQL, in a glob and to Hive."""
    return module_cluster(settings={"log.dirs": "it's [a]*/n=7"})


@pytest.fixture
def shell(cluster, tmp_path):
    return Shell(cluster, tmp_path)


@pytest.fixture
def deliver(cluster):
    """Makes a topic with these records, and a table of the same name."""
    names = []

    def create(records, *options, partitions=1, name=None):
        names.append(name := name or unique("t").replace("-", "_"))
        cluster.weir("topic", "create", name, "--partitions", partitions)
        cluster.produce(name, records)
        cluster.weir("delivery", "create", name, "--table", "--interval=1s", *options)
        return name

    yield create
    cluster.weir("delivery", "delete", *names, "--purge", check=False)


def test_formats_scripts_and_the_exit_status(shell, deliver):
    name = deliver(['{"n": 1.5, "s": "a,b"}', '{"n": 2.5}'])
    shell.wait_for(name, 2)
    query = f"select n, s from {name.upper()} order by n;"
    assert shell.run(query, "-o", "csv").stdout == 'n,s\n1.5,"a,b"\n2.5,\n'
    assert shell.run("-o", "jsonl", input=query).stdout == '{"n":1.5,"s":"a,b"}\n{"n":2.5,"s":null}\n'
    assert "| 1.5 | a,b" in shell.run(query, "-o", "markdown").stdout
    assert " 500 " in shell.run("from range(1000)").stdout
    listed = shell.run("show tables", "-o", "csv")
    assert {name, f"{name}_latest"} <= set(listed.stdout.split()) and "topics are not listed" in listed.stderr
    for failed in (shell.run("from nowhere"), shell.run(input=f"from nowhere;\n{query}\n")):
        assert (failed.returncode, failed.stdout) == (1, "") and "nowhere" in failed.stderr
    assert "your ACLs" in shell.run("from nowhere").stderr
    assert not list(shell.home.glob("weir-sql-*"))


def test_the_latest_view_has_the_newest_row_of_each_living_key(shell, deliver):
    def record(key, n, second, partition=0):
        return {"key": key, "value": n and json.dumps({"n": n}), "timestamp": 4_000_000_000 + second * 1000, "partition": partition}

    records = [record("slow clock", 1, 9), record("slow clock", 2, 1), record("gone", 3, 1), record("gone", None, 2), record(None, 4, 1)]
    records += [record("back", None, 1), record("back", 5, 2), record("moved", 6, 1), record("moved", 7, 2, partition=1)]
    name = deliver(records, partitions=2)
    shell.wait_for(name, len(records))
    assert shell.rows(f"select _key, n from {name}_latest order by n") == [("slow clock", 2), ("back", 5), ("moved", 7)]
    shell.wait_for(deliver(["{}"], name=f"{name}_latest"), 1)


def test_old_files_are_read_under_added_widened_and_nested_columns(cluster, shell, deliver):
    def record(name, **fields):
        return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}

    def encoded(number, more, value):
        inner = record("Inner", **more, n=number)
        schema = record("Outer", **more, n=number, s=inner, l={"type": "array", "items": "Inner"}, m={"type": "map", "values": "Inner"})
        fastavro.schemaless_writer(body := io.BytesIO(), schema, value | {"s": value, "l": [value], "m": {"k": value}})
        return register(cluster, unique("subject"), schema) + body.getvalue()

    name = deliver([encoded("int", {}, {"n": 1})], "--schema-subject=*")
    shell.wait_for(name, 1)
    cluster.produce(name, [encoded("long", {"order": "string"}, {"n": 2**40, "order": "x"})])
    shell.wait_for(name, 2)
    columns = ", ".join(f'{path}n, {path}"order"' for path in ("", "s.", "l[1].", "m['k']."))
    rows = shell.rows(f"from (select {columns} from {name}) t(a, b, c, d, e, f, g, h) order by a")
    assert rows == [(1, None) * 4, (2**40, "x") * 4]


def test_each_type_keeps_its_value(cluster, shell, deliver):
    def logical(kind, name, **more):
        return {"type": kind, "logicalType": name, **more}

    uuid = "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"
    cases = [
        ("boolean", True, "true"),
        ("float", 1.5, "1.5"),
        ("bytes", b"\xff", r"\xFF"),
        ({"type": "fixed", "name": "Two", "size": 2}, b"ab", "ab"),
        (logical("bytes", "decimal", precision=30, scale=2), Decimal("-1.25"), "-1.25"),
        (logical("string", "uuid"), uuid, uuid),
        (logical("int", "date"), 1, "1970-01-02"),
        (logical("long", "time-micros"), 1, "00:00:00.000001"),
        (logical("long", "local-timestamp-micros"), 0, "1970-01-01 00:00:00"),
        (logical("long", "timestamp-micros"), 0, "1970-01-01 09:00:00+09"),
    ]
    kinds, values, texts = zip(*cases)
    schema = {"type": "record", "name": "All", "fields": [{"name": f"c{n}", "type": kind} for n, kind in enumerate(kinds)]}
    fastavro.schemaless_writer(body := io.BytesIO(), schema, {f"c{n}": value for n, value in enumerate(values)})
    name = deliver([register(cluster, unique("subject"), schema) + body.getvalue()], "--schema-subject=*")
    shell.wait_for(name, 1)
    assert shell.rows(f"set TimeZone = 'Asia/Tokyo'; select columns('^c')::varchar from {name}") == [texts]


def test_an_empty_table_has_its_views(shell, deliver):
    name = deliver([])
    shell.wait_for(name, 0)
    assert shell.rows(f"select _offset + 1, _headers[1].key from {name}_latest") == []


def test_the_name_of_a_field_is_never_sql(shell, deliver):
    field = "a\"'); select 42; --\n.print 42"
    name = deliver([json.dumps({field: {field: "x"}})])
    shell.wait_for(name, 1)
    ((first, *_),) = shell.rows(f"from {name}")
    assert list(first.values()) == ["x"]


def test_a_broken_table_fails_only_its_own_queries(cluster, shell, deliver):
    names = garbled, absent, sound = [deliver(["{}"]) for _ in range(3)]
    for name in names:
        shell.wait_for(name, 1)
    next(cluster.folder.glob(f"**/{garbled}*/**/*.parquet")).write_text("garbage")
    next(cluster.folder.glob(f"**/{absent}*/**/*.parquet")).unlink()
    assert shell.rows(f"select count(*) from {sound}") == [(1,)]
    script = shell.run("-o", "csv", input=f"select count(*) as n from {sound};")
    assert (script.returncode, script.stdout) == (0, "n\n1\n")
    assert shell.run(f"from {garbled}").returncode == 1
    failed = shell.run(f"select count(*) from {absent}")
    assert failed.returncode == 1 and "another machine or in a container" in failed.stderr


def test_a_missing_extension_fails_only_the_table_that_needs_it(shell, deliver, s3):
    local = deliver(["{}"])
    remote = deliver(['{"email": "ann@example.com"}'], "--to", s3.place(), *s3.options(), "--omit", "value.email")
    shell.wait_for(local, 1)
    eventually(lambda: "httpfs" in shell.run(f"from {remote}").stderr)
    (folder := shell.home / "it's \"a\\t").mkdir()
    shell.variables["TMPDIR"] = str(folder)
    script = shell.run("-o", "csv", input=f"select count(*) as n from {local};")
    assert (script.returncode, script.stdout) == (0, "n\n1\n")
    failed = shell.run("--topic", remote, input=f"from {remote};")
    assert (failed.returncode, failed.stdout) == (1, "") and "httpfs" in failed.stderr


def test_a_prompt_outlives_errors_and_merges_and_takes_new_rows(cluster, shell, deliver):
    def has_merged():
        sent.append("{}")
        cluster.produce(name, sent[-1:])
        return any(snapshot.summary.operation.value == "replace" for snapshot in rig.table(cluster, name).snapshots())

    name = deliver(sent := ["{}"])
    shell.wait_for(name, 1)
    terminal, inner = pty.openpty()
    process = subprocess.Popen([*shell.command, "-o", "csv"], stdin=inner, stdout=inner, stderr=inner, env=shell.variables)

    def read_until(pattern):
        shown = ""
        while not (found := re.search(pattern, shown)):
            assert select.select([terminal], [], [], PATIENCE_S)[0], shown
            shown += os.read(terminal, 65536).decode(errors="replace")
        return found[1]

    def count_after(line):
        os.write(terminal, f"{line}\nselect 'rows=' || count(*) as n from {name};\n".encode())
        return int(read_until(r"rows=(\d+)\s"))

    try:
        refresh = read_until(r"`(\.read .*)`")
        assert count_after("from nowhere;") == 1
        eventually(has_merged)
        assert count_after("") == 1
        eventually(lambda: count_after(refresh) == len(sent))
    finally:
        process.terminate()
        process.wait(PATIENCE_S)
        os.close(terminal)
        os.close(inner)
    assert not list(shell.home.glob("weir-sql-*"))


def test_s3_is_read_with_the_users_own_keys(shell, deliver, s3, new_endpoint):
    files = [next(CACHE.glob(f"deliveries/*/extensions/*/{name}.duckdb_extension")) for name in ("httpfs", "avro", "iceberg")]
    loads = "".join(f"LOAD '{file}';" for file in files)
    # Even a request that no secret covers stays on this machine.
    shell.start_with(f"{loads} SET s3_endpoint = '127.0.0.1:1'; SET s3_url_style = 'path';")
    name = deliver(['{"n": 1}'], "--to", s3.place(), *s3.options())
    shell.wait_for(name, 1)
    proxy = new_endpoint(lambda call: call.forward(s3.url))
    assert shell.rows(f"select n from {name}", "--s3-endpoint", proxy.url) == [(1,)] and proxy.calls

    spy = shell.home / "spy"
    spy.write_text('#!/bin/sh\necho "$@"; /bin/cat "$TMPDIR"/weir-sql-*/*\n')
    spy.chmod(0o700)
    handed_over = shell.run(f"from {name}", "--duckdb", spy).stdout
    assert "SECRET" in handed_over and s3.secret not in handed_over

    shell.variables["AWS_SECRET_ACCESS_KEY"] = "wrong"
    assert "403" in shell.run(f"from {name}").stderr
    del shell.variables["AWS_SECRET_ACCESS_KEY"]
    failed = shell.run(f"from {name}")
    assert failed.returncode == 1 and "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" in failed.stderr


def test_without_duckdb_it_says_how_to_get_it(shell):
    shell.variables["PATH"] = str(shell.home)
    failed = shell.run("select 1")
    assert failed.returncode == 1 and "pip install duckdb-cli" in failed.stderr


def test_json_has_no_bare_nan_and_csv_tells_null_from_an_empty_string(shell):
    query = r"""select 'nan'::double a, ['inf'::float, '-inf'] b, '":NaN\' c, 'nan'::float d from range(2)"""
    assert shell.rows(query) == [("NaN", ["Infinity", "-Infinity"], '":NaN\\', "NaN")] * 2
    query = "select '' a, null b, ',,\"\n\n,' c, '' d"
    assert shell.run(query, "-o", "csv").stdout == 'a,b,c,d\n"",,",,""\n\n,",""\n'
    assert shell.run("copy (select null a, 1 b) to '/dev/stdout'", "-o", "csv").stdout == "a,b\n,1\n"
