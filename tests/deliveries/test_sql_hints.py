"""A query that mistakes the type of `_value` or `_headers` is told an expression that gives the right answer."""

import pytest
from harness import eventually
from test_sql_fresh import duckdb_stays_offline, sql  # noqa: F401

TEXT = "try(decode(_value))"
HEADER = "[h.value for h in _headers if h.key = 'NAME'][-1]"


@pytest.mark.parametrize("is_table", [False, True])
def test_a_remark_tells_how_to_read_text_and_headers(laptop, is_table):
    def run(columns):
        return laptop.weir("sql", f"select {columns} from {view}", check=False)

    topic = laptop.topic()
    view = topic.replace("-", "_") if is_table else f'"{topic}"'
    laptop.produce(topic, [{"value": 'für "x"', "headers": [("NAME", "1"), ("NAME", "2")]}, {"value": b"\xff"}])
    if is_table:
        laptop.weir("delivery", "create", topic, "--table")
        eventually(lambda: run("_value").returncode == 0)
    rows, remarks = sql(laptop, f"select {TEXT}, {HEADER} from {view} order by _offset")
    assert rows == [('für "x"', "2"), (None, None)] and "`" not in remarks
    assert TEXT in run("_value like '%für%'").stderr
    assert TEXT in run("_value::varchar like '%für%'").stderr
    assert HEADER in run("_headers['NAME']").stderr
