"""A table with PostgreSQL's common types, and the values that a mirror must have for them."""

import json
import struct
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from itertools import zip_longest

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
MICROSECOND = timedelta(microseconds=1)
INFINITIES = ("infinity", "-infinity")
# 12 kB that do not compress, so PostgreSQL stores them outside the row.
TOASTED = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 375) n)"


def single(text):
    return struct.unpack("f", struct.pack("f", float(text)))[0]


def day(text):
    return {"infinity": date.max, "-infinity": date.min}.get(text) or date.fromisoformat(text)


def instant(text):
    ends = {"infinity": "9999-12-31T23:59:59.999999", "-infinity": "0001-01-01"}
    return datetime.fromisoformat(ends.get(text, text)).replace(tzinfo=UTC)


def debezium_days(text):
    return {"infinity": 2146033979, "-infinity": -2147472691}.get(text) or (day(text) - EPOCH.date()).days


def debezium_micros(text):
    return {"infinity": 2**63 - 1, "-infinity": -(2**63)}.get(text) or (instant(text) - EPOCH) // MICROSECOND


def micros_of_day(text):
    hours, minutes, seconds = map(Decimal, text.split(":"))
    return int(((hours * 60 + minutes) * 60 + seconds) * 10**6)


def debezium_zoned(text):
    return text if text in INFINITIES else instant(text).isoformat(timespec="microseconds").replace("+00:00", "Z")


def each(parse):
    return lambda items: [None if item is None else parse(item) for item in items]


@dataclass
class Column:
    type: str
    # Expressions of SQL.
    samples: list
    # Makes a mirror's value from the JSON of `selected`, in which numbers are strings.
    parse: Callable = str
    # Replaces `parse` for Protobuf, whose converter drops the types of Debezium's dates and times.
    untyped: Callable | None = None
    selected: str = "{}"


def quoted(*texts):
    return [f"$${text}$$" for text in texts]


DAYS = quoted("1990-01-02", "1969-12-31", "9999-12-31", *INFINITIES)
TIMES = quoted("2024-02-29 12:34:56.789012", "1969-12-31 23:59:59.999999", "9999-12-31 23:59:59.999999", *INFINITIES)
KINDS = {
    "small": Column("smallint", [1, -(2**15), 2**15 - 1, 0], int),
    "medium": Column("integer", [1, -(2**31), 2**31 - 1, 0], int),
    "large": Column("bigint", [2**53 + 1, -(2**63), 2**63 - 1, 0], int),
    "price": Column("numeric(10, 2)", ["99.99", "-0.01", "99999999.99", "0"], Decimal),
    "whole": Column("numeric(38)", [10**38 - 1, 1 - 10**38, 128, 0], Decimal),
    # Debezium itself drops the zeros at the end of such a fraction.
    "unscaled": Column("numeric", ["1.50", "-0.000000000000000000001", f"{10**45}.5", "0", "1000"], selected="trim_scale({})"),
    "single": Column("real", quoted("0.1", "-3.4028235e38", "NaN", "Infinity", "-Infinity"), single),
    "precise": Column("double precision", quoted("0.1", "5e-324", "NaN", "Infinity", "-0"), float),
    "words": Column("text", quoted('é 🌊 "a" \\ \n', "", "null", "2024-01-01", "__debezium")),
    "bounded": Column("varchar(8)", quoted("abc", "", "12")),
    "padded": Column("char(4)", quoted("ab", "")),
    "toasted": Column("text", [TOASTED, "'short'", TOASTED]),
    "octets": Column("bytea", [*quoted("\\x00ff80", "", "abc"), f"{TOASTED}::bytea"], lambda text: bytes.fromhex(text[2:])),
    "flag": Column("boolean", ["true", "false"], bool),
    "day": Column("date", DAYS, day, debezium_days),
    "clock": Column("time", quoted("12:34:56.789012", "00:00:00", "23:59:59.999999", "24:00:00"), str, micros_of_day),
    "wall": Column("timestamp", TIMES, lambda text: instant(text).replace(tzinfo=None), debezium_micros),
    "zoned": Column("timestamptz", [*quoted("2024-06-01 00:30:00+05:30"), *TIMES[1:]], instant, debezium_zoned),
    "span": Column("interval", quoted("1 day 02:03:04.000005", "-1 hour", "0"), int, selected="(extract(epoch FROM {}) * 1e6)::bigint"),
    "token": Column("uuid", quoted("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "00000000-0000-0000-0000-000000000000")),
    "address": Column("inet", quoted("192.0.2.1", "2001:db8::/32")),
    "document": Column("json", quoted('{"b": 1,  "a": [1.0, null]}', "null", '"text"', "[]"), selected="{}::text"),
    "parsed": Column("jsonb", quoted('{"b": 1, "a": {"op": "d"}}', "null", "12345678901234567890", "{}"), selected="{}::text"),
    "mood": Column("mood", quoted("glad", "sad")),
    "numbers": Column("integer[]", quoted("{1,-2,3}", "{}"), each(int)),
    "tags": Column("text[]", quoted('{a,"b,c",""}', "{}"), each(str)),
    "prices": Column("numeric(10, 2)[]", quoted("{1.50,-99.99}", "{}"), each(Decimal)),
    "gaps": Column("bigint[]", quoted("{1,NULL}", "{NULL}"), each(int)),
}
INTEGER, TEXT = Column("integer", [], int), Column("text", [])
TABLES = {
    "kinds": {"id": INTEGER, "revision": INTEGER, **KINDS},
    "carts": {"owner": TEXT, "id": INTEGER, "items": INTEGER},
    "pgbench_accounts": {"aid": INTEGER, "bid": INTEGER, "abalance": INTEGER, "filler": TEXT},
}


def create_samples(database):
    """Fills the table `samples`. Its last row has only nulls."""
    rows = [*zip_longest(*(column.samples for column in KINDS.values()), fillvalue="NULL"), ["NULL"] * len(KINDS)]
    database("CREATE TYPE mood AS ENUM ('sad', 'glad')")
    database(f"CREATE TABLE samples ({', '.join(f'{name} {column.type}' for name, column in KINDS.items())})")
    database("".join(f"INSERT INTO samples VALUES ({', '.join(map(str, row))});" for row in rows))


def expected_rows(database, table, is_protobuf):
    """Returns the database's rows as a mirror must have them. `_rest` tells an infinite time from the last or first one."""
    columns = {name: column for name, column in TABLES[table].items() if not (is_protobuf and name == "gaps")}
    selected = ", ".join(f"{column.selected.format(name)} AS {name}" for name, column in columns.items())
    rows = json.loads(database(f"SELECT json_agg(t) FROM (SELECT {selected} FROM {table}) t"), parse_int=str, parse_float=str)

    def value(column, found):
        if found is None:
            # Protobuf has no null list.
            return [] if is_protobuf and column.type.endswith("[]") else None
        return (is_protobuf and column.untyped or column.parse)(found)

    def rest(row):
        return {name: found for name, found in sorted(row.items()) if found in INFINITIES and not is_protobuf}

    return [{name: value(column, row[name]) for name, column in columns.items()} | {"_rest": rest(row)} for row in rows]
