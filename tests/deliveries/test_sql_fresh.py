"""`weir sql` over topics without a table, over dead letters, and over the records that a table has not committed yet."""

import io
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import fastavro
import pytest
import rig
from feeds import Feed
from harness import CACHE, PATIENCE_S, eventually, register, unique
from lake import Lake
from test_mirrors import PLACEHOLDER, Database, delivered


@pytest.fixture(autouse=True)
def duckdb_stays_offline(laptop, tmp_path, monkeypatch):
    files = [next(CACHE.glob(f"deliveries/*/extensions/*/{name}.duckdb_extension")) for name in ("httpfs", "avro", "iceberg")]
    start = "SET autoinstall_known_extensions = false; SET threads = 1;"
    (tmp_path / ".duckdbrc").write_text(start)
    monkeypatch.setitem(laptop._environment, "HOME", str(tmp_path))
    loads = "".join(f"LOAD '{file}';" for file in files)
    return lambda: (tmp_path / ".duckdbrc").write_text(f"{start}{loads} SET s3_endpoint = '127.0.0.1:1'; SET s3_url_style = 'path';")


def sql(cluster, query, *options, **more):
    """Returns the rows and the remarks."""
    done = cluster.weir("sql", "-o", "jsonl", query, *options, check=False, **more)
    assert done.returncode == 0, done.stderr
    return [tuple(json.loads(line).values()) for line in done.stdout.splitlines() if line], done.stderr


def test_a_topic_has_the_columns_of_a_table_and_names_its_range(laptop):
    topic = laptop.topic(partitions=3)
    assert sql(laptop, f'select _key from "{topic}"') == ([], f"topic {topic}: read from its beginning (0 records)\n")
    laptop.produce(topic, [{"key": str(n), "value": json.dumps({"n": n, "in": {"s": f"s{n % 2}"}}), "partition": n % 3} for n in range(5000)])
    laptop.produce(topic, ['{"broken', "text", {"key": "gone", "value": None}])
    rows, remarks = sql(laptop, f'select count(*), count(distinct n), max("in".s), count(_value), count_if(_tombstone)::int from "{topic}"')
    assert rows == [(5003, 5000, "s1", 2, 1)]
    assert "from its beginning (5003 records)" in remarks and "2 of them cannot be decoded" in remarks
    assert sql(laptop, f'select count(*) from topics."{topic.upper()}"')[0] == [(5003,)]
    assert laptop.weir("sql", "--topic", topic, "-o", "csv", input=f'select max(n) n from "{topic}";') == "n\n4999\n"
    assert "--topic" in laptop.weir("sql", input=f'from "{topic}";', check=False).stderr


def test_a_script_may_create_a_table_with_the_name_of_a_topic(new_cluster):
    # A query that names no table gets the remarks about all tables.
    laptop = new_cluster()
    topic = laptop.topic()
    assert sql(laptop, f'create table "{topic}" as select 7; from "{topic}"') == ([(7,)], "")


def test_records_with_schemas_are_decoded(laptop):
    topic = laptop.topic()
    schema = {"type": "record", "name": "Order", "fields": [{"name": "total", "type": "double"}]}
    fastavro.schemaless_writer(body := io.BytesIO(), schema, {"total": 2.5})
    laptop.produce(topic, [register(laptop, unique("subject"), schema) + body.getvalue()] * 2)
    assert sql(laptop, f'select sum(total) from "{topic}"')[0] == [(5.0,)]


def test_a_large_topic_is_read_from_its_end_and_the_remark_is_true(laptop):
    topic = laptop.topic(partitions=2)
    records = [{"value": json.dumps({"n": n, "pad": "x" * 1000}), "partition": n % 2, "timestamp": 1000 * (n + 1)} for n in range(6000)]
    laptop.produce(topic, records)
    query = f'select _kafka_partition, min(_offset), max(_offset), count(n) from newest."{topic}" group by 1 order by 1'
    whole = laptop.weir("sql", query.replace("newest.", ""), "--max-bytes", "3MB", check=False)
    assert (whole.returncode, whole.stdout) == (1, "") and f'newest."{topic}"' in whole.stderr and "only the newest" not in whole.stderr
    for limit, least, most in (("3MB", 2000, 3000), ("200kB", 100, 200)):
        rows, remarks = sql(laptop, query, "--max-bytes", limit)
        starts = [int(start) for start in re.findall(r"from offset (\d+)", remarks)]
        assert rows == [(partition, start, 2999, 3000 - start) for partition, start in enumerate(starts)]
        count = 6000 - sum(starts)
        assert least <= count <= most and f"only the newest {count} records" in remarks and f"{sum(starts)} older offsets" in remarks
        assert "some before 1970" in remarks
    laptop.produce(topic, ['{"n": -1}'])
    rows, remarks = sql(laptop, f'select n from "{topic}"', "--since", "1h")
    assert rows == [(-1,)] and "(1 record)" in remarks


def test_only_committed_transactions_count(laptop):
    feed = Feed(laptop, partitions=1)
    feed.create()
    feed.write(1)
    feed.wait()
    feed.command("pause")
    producer = laptop.producer({"transactional.id": unique("writer")})
    producer.init_transactions(PATIENCE_S)
    for number, end in ((1, producer.commit_transaction), (2, producer.abort_transaction), (3, producer.commit_transaction), (4, None)):
        producer.begin_transaction()
        producer.produce(feed.topic, json.dumps({"id": number}))
        producer.flush(PATIENCE_S)
        if end:
            end(PATIENCE_S)
    for name in (feed.name, f'"{feed.topic}"'):
        eventually(lambda name=name: sql(laptop, f"select id from {name} order by id")[0] == [(0,), (1,), (3,)])
    assert sql(laptop, f'select count(*) from "{feed.topic}"')[0] == [(3,)]
    producer.abort_transaction(PATIENCE_S)


def test_uncommitted_rows_equal_those_of_the_later_commit(laptop):
    feed = Feed(laptop)
    feed.write(4, mail="a@b", secret="s", kind="kept")
    feed.create("--hash", "value.mail", "--omit", "value.secret", "--filter", '{"value": {"kind": ["kept"]}}')
    feed.wait()
    feed.command("pause")
    feed.write(3, mail="c@d", secret="t", kind="kept", new=1.5)
    feed.write(2, kind="dropped")
    files = set(feed.folder().rglob("*"))
    query = f"from {feed.name} order by id"
    rows, remarks = sql(laptop, query)
    assert [row[0] for row in rows] == list(range(7)) and not remarks
    assert not re.search("@|'[st]'", str(rows)) and len(sql(laptop, query, "--last-commit")[0]) == 4
    assert set(feed.folder().rglob("*")) == files
    feed.command("resume")
    eventually(lambda: feed.total() == 7)
    assert sql(laptop, query, "--last-commit")[0] == rows == sql(laptop, query)[0]


def test_each_record_counts_once_while_the_table_commits(laptop):
    feed = Feed(laptop, partitions=3)
    feed.write()
    feed.create()
    feed.wait()

    def has_committed_often():
        feed.write(7)
        rows, remarks = sql(laptop, f"select count(*), count(distinct id) from {feed.name}")
        if (rows, remarks) != ([(feed.count, feed.count)], ""):
            pytest.fail(f"{feed.count} records, but {rows} {remarks}")
        return len(feed.table().snapshots()) >= 5

    eventually(has_committed_often)


@pytest.mark.parametrize("store", ["folder", "s3"])
def test_a_mirror_shows_uncommitted_updates_deletes_and_truncates(laptop, request, duckdb_stays_offline, store):
    s3 = request.getfixturevalue("s3") if store == "s3" else None
    feed = Feed(laptop, partitions=2, s3=s3)
    if s3:
        duckdb_stays_offline()
    database = Database(feed)

    def check():
        database.send()
        for view in (feed.name, f"{feed.name}_latest"):
            assert sql(laptop, f"select id, v from {view} order by id") == (sorted(database.rows.items()), "")

    database.churn(200, 50)
    database.event("c", 99, "large")
    database.send()
    feed.create("--upsert", *(["--to", s3.place(), *s3.options()] if s3 else []))
    eventually(lambda: delivered(feed.table()) == feed.count)
    feed.command("pause")
    database.churn(60, 70)
    database.event("u", 99, PLACEHOLDER)
    check()
    database.event("t")
    database.event("c", 1, "after", partition=1)
    check()
    assert delivered(feed.table()) < feed.count


def test_a_table_in_s3_has_its_uncommitted_rows(laptop, s3, duckdb_stays_offline):
    duckdb_stays_offline()
    feed = Feed(laptop, s3=s3)
    feed.write(2)
    feed.create("--to", s3.place(), *s3.options())
    feed.wait()
    feed.command("pause")
    feed.write(1, new="x")
    assert sql(laptop, f"select id, new from {feed.name} order by id") == ([(0, None), (1, None), (2, "x")], "")


def test_a_table_that_is_far_behind_says_so(new_cluster):
    cluster = new_cluster(settings={"delivery.memory.bytes": 16 << 20})
    feed = Feed(cluster)
    feed.write()
    feed.create()
    feed.wait()
    feed.command("pause")
    feed.write(1000, pad="x" * 10_000)
    ((count,),), remarks = sql(cluster, f"select count(distinct id) from {feed.name}")
    assert f"may lack its newest records: its delivery is far behind, and {feed.count - count} offsets" in remarks


def test_uncommitted_rows_that_do_not_fit_leave_the_committed_ones_readable(laptop):
    feed = Feed(laptop)
    feed.write(2)
    feed.create()
    feed.wait()
    feed.command("pause")
    feed.write(1)
    rows, remarks = sql(laptop, f"select count(*) from {feed.name}", "--max-bytes", "100")
    assert rows == [(2,)] and "may lack its newest records" in remarks and "--max-bytes" in remarks


def test_dead_letters_have_their_cause_and_origin(laptop):
    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, ['{"id": 0}', '{"broken'])
    feed.create()
    rig.consume(laptop, letters := f"{feed.topic}.dead-letters", 1)
    ((error, *rest),), _ = sql(laptop, f'select _error, _source_topic, _source_partition, _source_offset, decode(_value) from "{letters}"')
    assert "JSON" in error and rest == [feed.topic, 0, 1, '{"broken']


def test_a_topic_needs_the_right_to_read_it(secured):
    topic = secured.topic()
    secured.produce(topic, ['{"word": "hidden"}'])
    user = secured.user(f"--topic {topic} --operation describe")
    failed = secured.weir("sql", f'from "{topic}"', user=user, check=False)
    assert failed.returncode == 1 and f"needs Read on the topic {topic}" in failed.stderr and "hidden" not in failed.stdout
    secured.allow(user, f"--topic {topic} --operation read")
    assert sql(secured, f'select word from "{topic}"', user=user)[0] == [("hidden",)]


def test_no_copy_of_a_record_is_written_to_a_folder(laptop, tmp_path, monkeypatch):
    topic = laptop.topic()
    laptop.produce(topic, ['{"n": 1}'])
    monkeypatch.setitem(laptop._environment, "TMPDIR", str(folder := tmp_path / "temporary"))
    folder.mkdir()
    assert sql(laptop, f"""select parse_filename(file) from glob('{folder}/**'), "{topic}" order by 1""")[0] == [("start",), ("views",)]


def test_a_table_that_is_not_made_yet_does_not_mean_its_unmasked_topic(new_cluster, s3, new_endpoint):
    cluster, lake = new_cluster(), Lake(s3)
    catalog = new_endpoint(lambda call: (503, b"") if call.method == "POST" else lake(call))
    cluster.weir("topic", "create", "orders")
    cluster.produce("orders", ['{"email": "ann@example.com"}'])
    target = ["--table", "--catalog", catalog.url, *s3.options()]
    cluster.weir("delivery", "create", "orders", *target, "--omit", "value.email", "--wait", "0s")
    for options in (["from orders"], ["from orders_latest"], ["from orders", "--last-commit"], ["--topic", "orders"]):
        failed = cluster.weir("sql", *options, input="from orders;", check=False)
        assert failed.returncode == 1 and "has not made it yet" in failed.stderr and "ann@" not in failed.stdout
    assert sql(cluster, "select email from topics.orders")[0] == [("ann@example.com",)]


def test_timestamps_out_of_order_falsify_neither_since_nor_the_remark(laptop):
    topic = laptop.topic(settings={"retention.ms": -1})
    now_ms = int(time.time() * 1000)
    laptop.produce(topic, [{"value": json.dumps({"pad": "x" * 1000}), "timestamp": 1000 if n % 2 else now_ms} for n in range(400)])
    rows, remarks = sql(laptop, query := f'select count(*) from newest."{topic}"', "--since", "1h")
    assert rows == [(200,)] and "(200 records)" in remarks
    remarks = sql(laptop, query, "--max-bytes", "100kB")[1]
    assert "only the newest" in remarks and "before 1970" not in remarks


def test_more_queries_than_turns_all_get_their_rows(laptop):
    feed = Feed(laptop)
    feed.write(2)
    feed.create()
    feed.wait()
    feed.command("pause")
    feed.write(3)
    query = f'select count(*) from {feed.name} join "{feed.topic}" using (id)'
    with ThreadPoolExecutor(10) as pool:
        assert list(pool.map(lambda _: sql(laptop, query)[0], range(10))) == [[(5,)]] * 10


def test_a_script_on_standard_input_ends_at_the_last_commit_and_says_so(laptop):
    feed = Feed(laptop)
    feed.write(2)
    feed.create()
    feed.wait()
    feed.command("pause")
    feed.write(1)
    script = f"select count(*) n from {feed.name};"
    for options in ([], ["--last-commit"]):
        done = laptop.weir("sql", "-o", "csv", *options, input=script, check=False)
        assert (done.returncode, done.stdout, "last commit" in done.stderr) == (0, "n\n2\n", not options)
    assert laptop.weir("sql", "-o", "csv", script) == "n\n3\n"


def test_a_topic_with_a_dot_leaves_an_attached_database_its_name(laptop):
    shop = unique("shop").replace("-", "_")
    laptop.weir("topic", "create", topic := f"{shop}.orders")
    laptop.produce(topic, ['{"n": 1}'])
    script = f"""attach ':memory:' as {shop}; create table {shop}.main.orders as select 2 n; from {topic}; select n from "{topic}";"""
    assert sql(laptop, script)[0] == [(2,), (1,)]
    failed = laptop.weir("sql", f"from {topic}", check=False)
    assert failed.returncode == 1 and "needs double quotes" in failed.stderr


def test_a_table_that_no_longer_follows_its_topic_says_so(new_cluster):
    cluster = new_cluster()
    cluster.weir("topic", "create", "orders")
    cluster.produce("orders", ['{"a": 1}'])
    cluster.weir("delivery", "create", "orders", "--table", "--interval", "1s")
    eventually(lambda: cluster.weir("sql", "-o", "csv", input="select a from orders;") == "a\n1\n")
    cluster.weir("topic", "delete", "orders", "--yes")
    cluster.weir("topic", "create", "orders")
    assert "its topic was deleted and created again" in sql(cluster, "from orders")[1]
    cluster.weir("delivery", "delete", "orders", "--yes")
    assert "its delivery was deleted" in sql(cluster, "from orders")[1]


def failure(cluster, *words, **more):
    done = cluster.weir("sql", *words, check=False, **more)
    assert (done.returncode, done.stdout) == (1, ""), done
    return done.stderr


def topic_with(cluster, values):
    """Returns the quoted name of a new topic."""
    topic = cluster.topic(partitions=1)
    cluster.produce(topic, [json.dumps(value) for value in values])
    return f'"{topic}"'


def test_true_answers_name_the_offsets_behind_an_open_transaction(laptop):
    feed = Feed(laptop, partitions=1)
    feed.write(1)
    feed.create()
    feed.wait()
    feed.command("pause")
    producer = laptop.producer({"transactional.id": unique("writer")})
    producer.init_transactions(PATIENCE_S)
    # The second time, the table has uncommitted rows too.
    for visible, first in ((1, 1), (4, 6)):
        producer.begin_transaction()
        producer.produce(feed.topic, "{}")
        producer.flush(PATIENCE_S)
        feed.write(3)
        for name, *options in ([feed.name], [f'"{feed.topic}"'], [f'"{feed.topic}"', "--since", "1h"]):
            rows, remarks = sql(laptop, f"select count(*) from {name}", *options)
            assert rows == [(visible,)] and f"hides 4 offsets until it ends, in partition 0 from offset {first};" in remarks
        producer.abort_transaction(PATIENCE_S)
        eventually(lambda: sql(laptop, f"select count(*) from {feed.name}") == ([(feed.count,)], ""))


@pytest.mark.parametrize(("old", "new"), [(2.5, 2), (2, 2.5), (2**70 + 1, 2), (0.5, 2**53 + 1), (2**60 + 1, 0.5)])
def test_true_answers_have_types_for_all_numbers_of_a_topic(laptop, old, new):
    topic = topic_with(laptop, [{"kg": n, "total": n, "box": {"a.b": [n]}} for n in [old] * 5 + [new] * 1000])
    (sums,), remarks = sql(laptop, f"select sum(kg)::varchar, sum(total)::varchar, sum(box.a_b[1])::varchar from {topic}")
    assert set(map(Decimal, sums)) == {5 * Decimal(old) + 1000 * Decimal(new)} and remarks.endswith("(1005 records)\n")


def test_true_answers_fail_at_a_value_of_another_type(laptop):
    topic = topic_with(laptop, [{"n": 1, "kg": it, "a\nb": it, "box": {"w": it, "h": 1}, "l": [it]} for it in ["5"] + [2] * 1000])
    remedy = re.search("use (.*) instead", failure(laptop, f"select sum(kg) from {topic}"))[1]
    assert sql(laptop, f"select sum({remedy}), count(n), count(box.h) from {topic}")[0] == [(2005, 1001, 1001)]
    assert sql(laptop, f"select sum(kg)::int from {topic} where _offset > 0")[0] == [(2000,)]
    assert len(sql(laptop, f"from {topic}")[0]) == 1001
    for part in ("count(kg)", "sum(box.w)", "sum(box['w'])", "sum(l[1])", "max(columns('k.'))", f"sum({remedy}), sum(a_b)"):
        assert "lacks values" in failure(laptop, f"select {part} from {topic}")
    assert "lacks values" in failure(laptop, f"select count(*) from {topic} where kg > 4")
    feed = Feed(laptop, partitions=1)
    feed.create()
    for kg in (2000, "5"):
        feed.write(kg=kg)
        feed.wait()
    for name, *options in ([topic, "--topic", topic.strip('"')], [feed.name]):
        done = laptop.weir("sql", "-ocsv", *options, input=f"select sum({remedy}) n from {name}; from {name};", check=False)
        assert done.returncode == 0 and done.stdout.startswith("n\n2005.0\n") and f"use {remedy} instead" in done.stderr
        assert "lacks values" in sql(laptop, f"select * from {name} order by 1")[1]


def test_true_answers_keep_fields_with_similar_names_apart(laptop):
    one, other = {"userId": 1, "a_b": 1, "o": {"x": 1}}, {"userID": 2, "a-b": 2, "o": {"X": 2}}
    for values in ([one] * 5 + [other] * 1000, [other] * 1000 + [one] * 5):
        topic = topic_with(laptop, values)
        assert "userId is the column userId_5" in failure(laptop, f'select sum("userId") from {topic}')
        counts = ", ".join(f"count({name})" for name in ("userId_5", "userID_5_6", "a_b", '"a-b"', "o.x_0", "o.X_1"))
        assert sql(laptop, f"select {counts} from {topic}")[0] == [(5, 1000) * 3]


def test_true_answers_of_a_table_take_no_other_field_and_miss_no_value(laptop):
    feed = Feed(laptop, partitions=1)
    feed.write(userId=1, userID=2, kg=1)
    feed.create()
    feed.wait()
    assert 'is the column "userID_2"' in failure(laptop, f"select userID from {feed.name}")
    assert sql(laptop, f"select userId, userID_2 from {feed.name}") == ([(1, 2)], "")
    laptop.produce(feed.topic, [{"key": "k", "value": '{"kg": 1.5}'}])
    assert "lacks values" in failure(laptop, query := f"select max(kg) from {feed.name}_latest")
    laptop.produce(feed.topic, [{"key": "k", "value": '{"kg": 7}'}])
    assert sql(laptop, query) == ([(7,)], "")


@pytest.mark.parametrize(
    "query",
    [
        "-- it's a=b\nselect a from {}",
        "--report\rselect a from {}",
        "/* a /* b */ it's */ select a from {}",
        "select a from main.{}",
        "select a from memory.main . {}",
        "select a from memory.topics.{}",
        r"select a * (E'it''s \'\\' > '')::int from {}",
        "select a * ($x$it's $$ $x$ > '')::int as a$b$ from {}",
        "select a from\ufeff{}",
    ],
)
def test_true_answers_for_each_spelling_of_a_query(laptop, query):
    assert sql(laptop, query.format(topic_with(laptop, [{"a": 7}])))[0] == [(7,)]


def test_true_answers_miss_no_record_that_is_kept_whole(laptop):
    large = {"kg": 5, "n": None, "l": ["x"] * 100_001}
    feed = Feed(laptop, partitions=1)
    feed.write(kg=2, n=1, l=[1])
    feed.create()
    feed.wait()
    laptop.produce(feed.topic, [json.dumps(large)])
    remedy = re.search("use (.*) instead", failure(laptop, f"select sum(kg) from {feed.name}"))[1]
    assert sql(laptop, f"select sum({remedy}), count(n) from {feed.name}")[0] == [(7, 1)]


def test_true_answers_warn_of_a_column_beside_its_other_values(laptop):
    topic = topic_with(laptop, [{"kg": it} for it in ["5"] + [2] * 1000])
    total = "sum(coalesce(kg, (_rest->>'kg')::double))"
    for query in (f"{total}, count(kg) from {topic}", f"{total} from {topic} where kg > 4", f"sum(kg), count(_rest) from {topic}"):
        assert "lacks values" in sql(laptop, f"select {query}")[1]
    assert sql(laptop, f"select sum(kg) + sum((_rest->>'kg')::double) from {topic}")[0] == [(2005,)]
    assert sql(laptop, f"select {total} as kg from {topic}")[0] == [(2005,)]
    assert sql(laptop, f"select kg, _rest from {topic} where kg is null")[0] == [(None, '{"kg":"5"}')]


def test_true_answers_name_the_offsets_that_were_trimmed_before_delivery(new_cluster):
    feed = Feed(cluster := new_cluster(), partitions=1)
    feed.write(1)
    feed.create()
    feed.wait()
    feed.command("pause")
    feed.write(4)
    cluster.weir("topic", "trim", feed.topic, "--before", 4, "--yes")
    expected = ([(2,)], f"table {feed.name} lacks at least 3 offsets that its topic deleted before delivery\n")
    assert sql(cluster, query := f"select count(*) from {feed.name}") == expected
    feed.command("resume")
    eventually(lambda: feed.total() == 2)
    assert sql(cluster, query) == sql(cluster, query, "--last-commit") == expected


def test_a_view_that_has_failed_has_no_columns(laptop):
    name = unique("twin")
    for topic in (name, name.capitalize()):
        laptop.weir("topic", "create", topic)
    for query in ("describe {}", "describe select * from {}", "select kg from {}", "from {} limit 0"):
        assert "Error: several topics" in failure(laptop, query.format(f'"{name.upper()}"'))


def test_a_name_with_a_dash_gets_a_hint(laptop):
    assert "needs double quotes" in failure(laptop, "from page-views")
    assert "needs double quotes" not in failure(laptop, "select a-b from absent")


def test_true_answers_take_the_latest_row_from_a_recreated_topic(laptop):
    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, [{"key": "a", "value": json.dumps({"n": n})} for n in (1, 2, 3)])
    feed.create()
    eventually(lambda: feed.total() == 3)
    query = f"select n from {feed.name}_latest"
    assert sql(laptop, query) == ([(3,)], "")
    laptop.weir("topic", "delete", feed.topic, "--yes")
    laptop.weir("topic", "create", feed.topic, "--partitions", 1)
    laptop.produce(feed.topic, [{"key": "a", "value": json.dumps({"n": 4})}])
    feed.shows('"stopped"')
    feed.command("alter", "--from", "beginning")
    eventually(lambda: feed.total() == 4)
    rows, remarks = sql(laptop, query)
    assert rows == [(4,)] and "chooses rows by timestamp" in remarks


def test_a_quiet_period_has_the_columns_of_earlier_records(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [{"value": '{"total": 1}', "timestamp": int(time.time() - 7200) * 1000}])
    assert sql(laptop, f'select count(total) from "{topic}"', "--since", "1h")[0] == [(0,)]


def test_a_compacted_topic_tells_how_to_keep_the_newest_row_of_a_key(laptop):
    topic = laptop.topic(settings={"cleanup.policy": "compact"})
    laptop.produce(topic, [{"key": "k", "value": json.dumps({"n": n})} for n in (1, 2)] + [{"key": "gone", "value": None}])
    _, remarks = sql(laptop, query := f'select n from "{topic}" ')
    assert sql(laptop, query + remarks.split("`")[1])[0] == [(2,)]


def test_empty_values_before_the_first_typed_one_are_not_null(laptop):
    empty, full = {"items": [], "box": {}}, {"items": [1], "box": {"h": 1}}
    for records in ([empty, full, empty], [full] + [empty] * 1500):
        query = f"select count(*) filter(len(items) = 0), count(box) from {topic_with(laptop, records)}"
        assert sql(laptop, query)[0] == [(len(records) - 1, len(records))]


def test_empty_values_come_back_at_any_depth_or_fail_their_query(laptop):
    feed = Feed(laptop, partitions=1)
    early = {"a-b": [], "box": {}, "lines": [{"n": 1, "tags": []}, None], "grid": [[], None], "kg": [], "o": {"n": 1, "w": {}}}
    full = {"a-b": [1], "box": {"h": 1}, "lines": [{"n": 2, "tags": ["x"]}], "grid": [[1]], "kg": 1, "o": {"w": 1}, "s": "x"}
    laptop.produce(feed.topic, [json.dumps(it) for it in (early, full, {"s": {}})])
    feed.create()
    eventually(lambda: feed.total() == 3)
    expected = [([], {"h": None}, early["lines"], [[], None]), tuple(full.values())[:4], (None,) * 4]
    for name in (feed.name, f'"{feed.topic}"'):
        assert [row[0] for row in sql(laptop, f"select len(x) from (select a_b x from {name} order by _offset)")[0]] == [0, 1, None]
        assert sql(laptop, f"select a_b, box, lines, grid from (from {name}) order by _offset")[0] == expected
        assert sql(laptop, f"select count(lines[1].tags), count(o.n) from {name}")[0] == [(2, 1)]
        for column in ("kg", "o.w", "s"):
            assert "lacks values" in failure(laptop, f"select count({column}) from {name}")


def test_the_fields_of_an_empty_object_from_php_are_null(laptop):
    empty, full = ({"box": it, "o": {"n": 1, "part": it}} for it in ([], {"w": 2}))
    for records in ([empty, full], [full, empty]):
        topic = topic_with(laptop, records)
        assert sql(laptop, f"select count(box.w), max(box['w']), count(o.part.w) from {topic}")[0] == [(1, 2, 1)]
        assert "lacks values" in failure(laptop, f"select count(box) from {topic}")
    assert "lacks values" in failure(laptop, f"select box.w from {topic_with(laptop, [full, full, {'box': [{'w': 3}]}])}")


def test_an_early_empty_list_in_a_map_is_not_silently_null(laptop):
    topic, item = laptop.topic(partitions=1), {"type": "object", "properties": {"n": {"type": "integer"}}}
    schema = {"type": "object", "properties": {"m": {"type": "object", "additionalProperties": item}}}
    first = register(laptop, f"{topic}-value", schema, "JSON") + b'{"m": {"a": {"n": 1}}}'
    laptop.produce(topic, [first] + [json.dumps({"m": {"a": {"n": 1, "tags": it}}}) for it in ([], ["x"])])
    assert "tags may have NULL for a []" in sql(laptop, f'select m from "{topic}"')[1]
    assert "lacks values" in failure(laptop, f"""select count(m['a'].tags) from "{topic}" """)


def test_topics_that_differ_in_case_get_one_error_with_a_remedy(laptop):
    lower = topic_with(laptop, [{"n": 1}])
    upper = lower.upper()
    laptop.weir("topic", "create", upper.strip('"'))
    laptop.produce(upper.strip('"'), ['{"n": 2}'])
    assert sql(laptop, f"select n from {lower} union select n from topics.{upper} order by n")[0] == [(1,), (2,)]
    assert failure(laptop, f"select n from {lower} union select n from {upper}").count("as topics.NAME") == 1


def test_a_whole_struct_warns_of_the_values_that_its_fields_lack(laptop):
    topic = topic_with(laptop, [{"box": {"w": it}} for it in (1, 2, "n/a")])
    assert "box.w lacks values" in sql(laptop, f"select count(distinct box) from {topic}")[1]


def test_an_object_with_more_keys_than_columns_gets_a_warning(laptop):
    topic, told = topic_with(laptop, [{"n": 1, "m": {f"u{it}": it for it in range(301)}}]), "m has columns for only 300 keys"
    assert told in sql(laptop, f"select to_json(m)->>'u300' from {topic}")[1]
    assert told in failure(laptop, f"select m.u300 from {topic}")
    rows, remarks = sql(laptop, f"select n, _rest->'/m'->>'u300' from {topic}")
    assert rows == [(1, "300")] and told not in remarks


def test_the_limits_of_columns_and_levels_get_a_warning(laptop):
    deep, fitting = (json.loads('{"a":' * levels + "1" + "}" * levels) for levels in (21, 3))
    for fields, warnings in (({f"c{it}": it for it in range(2001)}, 1), (deep, 1), (fitting, 0)):
        rows, remarks = sql(laptop, f"select n from {topic_with(laptop, [{'n': 1, **fields}])}")
        assert rows == [(1,)] and remarks.count("beyond 2000 columns or 20 levels") == warnings


def test_a_whole_object_of_a_table_warns_of_fields_that_are_too_deep(laptop):
    feed = Feed(laptop, partitions=1)
    feed.write(box={"w": 1, "deep": json.loads('{"a":' * 21 + "1" + "}" * 21)})
    feed.create()
    feed.wait()
    assert sql(laptop, f"select box.w from {feed.name}") == ([(1,)], "")
    assert "deep" in failure(laptop, f"select box.deep from {feed.name}")
    rows, remarks = sql(laptop, f"select box from {feed.name}")
    assert rows == [({"w": 1},)] and "20 levels" in remarks


def test_show_tables_says_that_it_omits_topics(laptop):
    assert "topics are not listed" in laptop.weir("sql", "show tables", check=False).stderr


def test_a_query_gets_the_columns_that_it_uses_without_naming_them(laptop):
    topic = topic_with(laptop, [{"Ab": 7, "other": {"l": [1]}}])
    for query in ("aB from {0}", "ab.abs() from {0}", "#1 from {0}", "columns('^A') from {0}", "{0}['Ab'] from {0}", "x from {0} t(x)"):
        assert sql(laptop, "select " + query.format(topic))[0] == [(7,)]
    assert '"other"' in failure(laptop, f"select othr from {topic}")


def test_the_reads_of_a_query_have_their_own_client_id(laptop):
    topic = topic_with(laptop, [{"n": 1}])
    sql(laptop, f"from {topic}")
    clients = laptop.weir("client", "list", "--topic", topic.strip('"'), "-o", "json")
    assert "weir-sql" in clients and "delivery" not in clients and '"http"' not in clients


def test_a_missing_column_is_explained_if_no_schema_is_known(laptop):
    topic = laptop.topic()
    laptop.produce(topic, ["\0\0\x7f\x7f\x7f\x02x", "\x01" + "g" * 18, b"\x03\0" + b"\x8a" * 18, "\0" * 12])
    assert "3 of them cannot be decoded" in laptop.weir("sql", f'select n from "{topic}"', check=False).stderr
