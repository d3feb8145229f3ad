"""The search on the leaders, through `weir consume`."""

import base64
import json
import os
import re
import signal
import socket
import socketserver
import struct
import subprocess
import threading
import time
from contextlib import contextmanager, suppress

import pytest
from harness import PATIENCE_S, eventually, unique
from scenes import register

BEGAN_MS = int(time.time() * 1000) - 3_600_000
SEARCH_KEY = 20_016
FORWARDS, BACKWARDS = "--until=latest", "--newest-first"


class Search:
    """One run. `keys` are those of its matches, and `told` is its standard error."""

    def __init__(self, cluster, topic, *options, user=None, status=0):
        done = cluster.weir(
            "consume", topic, "--format", r"%k\n", *options, user=user, check=False
        )
        assert done.returncode == status, done.stderr
        self.keys, self.told = [int(key) for key in done.stdout.split()], done.stderr
        self.rest = re.findall(r"--continue \S+|$", self.told)[0].split()


def order(number, partitions=1, padding=0):
    value = json.dumps(
        {
            "id": 2**62 + number,
            "customer": {"tier": number % 7},
            "note": f"note-{number}." + "x" * padding,
        }
    )
    fields = {
        "key": str(number),
        "value": value,
        "headers": {"parity": str(number % 2)},
    }
    return fields | {"partition": number % partitions, "timestamp": BEGAN_MS + number}


def assert_finds(cluster, topic, expected, *options, told="the whole range"):
    """Checks both directions, in three pages each."""
    expected = list(expected)
    size = len(expected) // 3 + 1
    for direction, keys in ((FORWARDS, expected), (BACKWARDS, expected[::-1])):
        rest = []
        for start in range(0, len(keys) + 1, size):
            page = Search(cluster, topic, direction, *options, "--max", size, *rest)
            assert page.keys == keys[start : start + size], direction
            if not (rest := page.rest):
                break
        assert start + size >= len(keys) and told in page.told


@contextmanager
def following(cluster, topic, *options):
    """Yields a search that follows the end, and a function that returns the keys that it has printed."""
    path = cluster.folder / unique("matches")
    command = [
        cluster.binary,
        "consume",
        topic,
        "--bootstrap",
        cluster.bootstrap,
        "--follow",
        "--format",
        r"%k\n",
        *options,
    ]
    with (
        open(path, "w") as output,
        subprocess.Popen(
            command, stdout=output, stderr=subprocess.PIPE, text=True, env={}
        ) as process,
    ):
        try:
            yield process, lambda: sorted(map(int, path.read_text().split()))
        finally:
            process.kill()


@pytest.fixture(scope="module")
def orders(laptop):
    """3,000 records in three partitions, with every codec."""
    topic = laptop.topic(partitions=3)
    for index, codec in enumerate(["none", "gzip", "snappy", "lz4", "zstd"]):
        records = [order(number, 3) for number in range(600 * index, 600 * index + 600)]
        laptop.produce(
            topic, records, {"compression.type": codec, "batch.num.messages": 37}
        )
    return topic


@pytest.fixture(scope="module")
def archive(module_cluster):
    """One node that encrypts its disk and its bucket, and that compacts and uploads at once."""
    intervals = [
        "bucket.upload.interval.ms",
        "log.retention.check.interval.ms",
        "log.cleaner.backoff.ms",
    ]
    settings = {
        "bucket.url": "./bucket",
        "encryption.key": "MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY=",
    }
    settings |= {"audit.log.file": "audit.log", "audit.log.events": "access"}
    settings |= {"log.initial.task.delay.ms": 0, "log.segment.delete.delay.ms": 0}
    return module_cluster(settings=settings | dict.fromkeys(intervals, 400))


def test_a_record_must_meet_every_condition(laptop, orders):
    assert Search(laptop, orders, "--key", 170).keys == [170]
    assert Search(laptop, orders, "--contains", "note-299").keys == [
        299,
        *range(2990, 3000),
    ]
    assert Search(laptop, orders, "--field", f"id={2**62 + 1001}").keys == [1001]
    assert Search(
        laptop, orders, "--field", "customer.tier=0", "--header", "parity=1"
    ).keys == list(range(7, 3000, 14))


@pytest.mark.complaint(1)
def test_a_search_stops_and_continues_without_a_gap_or_a_repetition(laptop, orders):
    assert_finds(laptop, orders, range(3, 3000, 7), "--field", "customer.tier=3")
    assert "has a value in the field customer.teir." in Search(laptop, orders, "--field", "customer.teir=3").told
    assert "has a value in the field header.party." in Search(laptop, orders, "--header", "party=1").told
    assert "left to search" in Search(laptop, orders, BACKWARDS, "--max", 5).told


@pytest.mark.complaint(2)
def test_a_search_without_a_match_tells_its_range(laptop, orders):
    assert (
        "0 records in 3000 offsets of 3 partitions, the whole range"
        in Search(laptop, orders, "--key", "none").told
    )
    assert (
        "offsets 10 to 19 of partition 1"
        in Search(laptop, orders, "--key=none", "-p1", "--from=10", "--until=20").told
    )


def test_a_text_is_found_however_json_has_escaped_it(laptop):
    topic = laptop.topic()
    values = ["R&D/😀", r"R\u0026D/😀", r"R&D\/\ud83d\uDE00", r"R\\u0026D/😀\u0"]
    laptop.produce(topic, [{"key": str(key), "value": it} for key, it in enumerate(values)])
    assert Search(laptop, topic, "--contains", values[0]).keys == [0, 1, 2]


def test_keys_whose_schema_is_missing_are_no_whole_range(laptop):
    topic = laptop.topic()
    keys = [b"\0\x7f\0\0\0\x0aorder", struct.pack(">q", 2**40)]
    laptop.produce(topic, [{"key": key, "value": "x"} for key in keys])
    told = Search(laptop, topic, "--key", "order").told
    assert "1 record only as bytes" in told and "whole range" not in told


def test_a_range_of_time_is_read_from_its_first_record_to_the_end(laptop, orders):
    search = Search(
        laptop,
        orders,
        "--from",
        f"@{BEGAN_MS + 1000}",
        "--until",
        f"@{BEGAN_MS + 1010}",
        BACKWARDS,
    )
    assert search.keys == list(range(1009, 999, -1)) and "in 2000 offsets" in search.told


def test_bad_options_are_refused_with_their_cause(laptop, orders):
    rest = Search(laptop, orders, BACKWARDS, "--max", 1).rest
    for options, cause in [
        ([FORWARDS, *rest], "another topic, order"),
        ([BACKWARDS, "--continue", rest[1][:-2]], "copy all of it"),
        (["--field", "id>=3"], "PATH=VALUE"),
        (["--contains", "x" * 5000], "4096 bytes"),
        (["--from=9", "--until=3"], "ends before it begins"),
        (["--key=1", "--group=g"], "cannot be used with"),
        (["--key=1", "other"], "one topic"),
    ]:
        assert cause in Search(laptop, orders, *options, status=2).told


def test_a_thousand_partitions_are_merged_by_time(new_cluster):
    cluster = new_cluster()
    topic = cluster.topic(partitions=1000)
    numbers = range(0, 3000, 8)
    cluster.produce(topic, [order(number, 1000) for number in numbers])
    assert_finds(cluster, topic, numbers)


def test_the_thread_starts_at_the_first_search_with_a_low_priority(new_cluster):
    cluster = new_cluster()
    pid = cluster.nodes[1].process.pid

    def priorities():
        for thread in os.listdir(f"/proc/{pid}/task"):
            # Other threads may end meanwhile.
            with suppress(OSError), open(f"/proc/{pid}/task/{thread}/comm") as name:
                if name.read() == "weir-search\n":
                    yield os.getpriority(os.PRIO_PROCESS, int(thread))

    assert not list(priorities())
    Search(cluster, cluster.topic(), BACKWARDS)
    assert list(priorities()) == [min(os.getpriority(os.PRIO_PROCESS, pid) + 10, 19)]


def test_a_followed_search_takes_up_new_partitions(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [order(0)])
    rest = Search(laptop, topic, "--follow", "--max", 1).rest
    laptop.weir("topic", "alter", topic, "--partitions", 2)
    laptop.produce(topic, [order(1, 2)])
    assert Search(laptop, topic, "--from=latest", "--max", 1, *rest).keys == [1]


def test_records_that_are_larger_than_an_answer_come_whole(laptop):
    topic = laptop.topic(partitions=2, settings={"max.message.bytes": 4_000_000})
    records = [
        order(number, 2, padding=2_200_000 * (number < 2)) for number in range(4)
    ]
    laptop.produce(topic, records, {"message.max.bytes": 4_000_000})
    assert laptop.weir("consume", topic, BACKWARDS).splitlines() == [
        record["value"] for record in reversed(records)
    ]


def write_transactions(cluster, topic):
    """Commits 0 to 9 and 20 to 29, aborts 10 to 19 and 30 to 39, and returns the producer."""
    producer = cluster.producer({"transactional.id": unique("search")})
    producer.init_transactions(PATIENCE_S)
    for first in range(0, 40, 10):
        producer.begin_transaction()
        for number in range(first, first + 10):
            producer.produce(topic, **order(number))
        producer.flush(PATIENCE_S)
        (producer.abort_transaction if first % 20 else producer.commit_transaction)(
            PATIENCE_S
        )
    return producer


def test_only_committed_records_count_unless_others_are_asked_for(laptop):
    topic = laptop.topic()
    producer = write_transactions(laptop, topic)
    producer.begin_transaction()
    producer.produce(topic, **order(40))
    producer.flush(PATIENCE_S)
    assert_finds(laptop, topic, [*range(10), *range(20, 30)], told="an open transaction hides")
    assert_finds(laptop, topic, range(41), "--uncommitted")
    producer.abort_transaction(PATIENCE_S)


@pytest.mark.parametrize(
    ("ending", "schema"),
    [
        (
            "avsc",
            '{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}',
        ),
        ("proto", 'syntax = "proto3"; message Order { int64 id = 1; }'),
        ("json", '{"type":"object","properties":{"id":{"type":"integer"}}}'),
    ],
    ids=["avro", "protobuf", "json"],
)
def test_records_are_searched_by_a_schema_of_their_own_topic(laptop, ending, schema):
    topic, other = laptop.topic(), laptop.topic()
    file = laptop.folder / f"{topic}.{ending}"
    file.write_text(schema)
    laptop.weir("schema", "register", f"{topic}-value", file)
    lines = "".join(f'{number}|{{"id":{2**62 + number}}}\n' for number in range(3))
    for name in (topic, other):
        laptop.weir(
            "produce",
            name,
            "--schema=latest",
            "--subject",
            f"{topic}-value",
            "--key-separator",
            "|",
            input=lines,
        )
    eventually(lambda: Search(laptop, topic, "--field", f"id={2**62 + 1}").keys == [1])
    eventually(lambda: Search(laptop, topic, "--contains", 2**62 + 2).keys == [2])
    foreign = Search(laptop, other, "--field", f"id={2**62 + 1}")
    assert foreign.keys == [] and "Searched 3 records only as bytes" in foreign.told


def test_a_continued_search_tells_of_deleted_offsets(laptop):
    topic = laptop.topic()
    laptop.produce(topic, map(order, range(20)))
    rest = Search(laptop, topic, FORWARDS, "--max", 5).rest
    laptop.weir("topic", "trim", topic, "--before", 12, "--yes")
    search = Search(laptop, topic, *rest)
    assert (
        search.keys == list(range(12, 20))
        and "Skipped 7 offsets of partition 0: deleted" in search.told
    )


@pytest.mark.complaint(14)
def test_pages_of_a_compacted_topic_are_full(archive):
    settings = {
        "cleanup.policy": "compact",
        "segment.bytes": 1 << 20,
        "min.cleanable.dirty.ratio": 0,
    }
    topic = archive.topic(settings=settings)
    kept = range(500, 6000, 500)
    records = [
        order(number, padding=500) | ({} if number in kept else {"key": "5999"})
        for number in range(6000)
    ]
    # The last two records do not fit into one segment, so all others can be compacted.
    records += [order(number, padding=600_000) for number in (6000, 6001)]
    archive.produce(topic, records, {"batch.num.messages": 50})
    expected = [*kept, 5999, 6000, 6001]
    eventually(
        lambda: (
            Search(archive, topic, "--from=earliest", "--exit-at-end").keys == expected
        )
    )
    assert_finds(archive, topic, expected)


def test_a_search_goes_through_an_encrypted_bucket_and_disk(archive):
    topic = archive.topic(
        settings={
            "remote.storage.enable": "true",
            "local.retention.bytes": 1,
            "segment.bytes": 1 << 20,
        }
    )
    write_transactions(archive, topic)
    # The markers have the present time, and the index finds them too.
    later_ms = int(time.time() * 1000) + 600_000
    records = [
        order(number, padding=1000) | {"timestamp": later_ms + number}
        for number in range(40, 3000)
    ]
    archive.produce(topic, records, {"batch.num.messages": 20})
    folder = archive.nodes[1].folder / "data" / f"{topic}-0"
    eventually(
        lambda: (
            min((int(file.name[:20]) for file in folder.glob("0*")), default=0) > 1500
        )
    )
    assert_finds(
        archive,
        topic,
        [0, 7, 21, 28, *range(42, 3000, 7)],
        "--field",
        "customer.tier=0",
    )
    assert Search(
        archive, topic, "--from", f"@{later_ms + 500}", "--until", f"@{later_ms + 503}"
    ).keys == [500, 501, 502]


def test_the_audit_log_hears_of_a_search(archive):
    topic = archive.topic()
    Search(archive, topic, "--key", 1)
    eventually(
        lambda: any(
            (event.get("via"), event.get("resource")) == ("Search", topic)
            for event in archive.audit()
        )
    )


def test_a_search_needs_the_right_to_read(secured):
    topic = secured.topic(partitions=3)
    secured.produce(topic, [order(number, 3) for number in range(9)])
    user = secured.user(f"--topic {topic} --operation describe")
    refused = Search(secured, topic, BACKWARDS, user=user, status=1)
    assert refused.keys == [] and "weir acl allow" in refused.told
    secured.allow(user, f"--topic {topic} --operation read")
    assert sorted(Search(secured, topic, BACKWARDS, user=user).keys) == list(range(9))


def test_a_search_uses_only_schemas_that_its_user_may_read(secured):
    topic, name = secured.topic(), unique("Order").replace("-", "")
    schema_id = register(secured, name, {"type": "record", "name": name, "fields": [{"name": "id", "type": "long"}]})
    secured.produce(topic, [{"key": "1", "value": struct.pack(">bi", 0, schema_id) + b"\x0e"}])
    user = secured.user(f"--topic {topic} --operation read")
    eventually(lambda: Search(secured, topic, "--field", "id=7").keys == [1])
    assert Search(secured, topic, "--field", "id=7", user=user).keys == []
    secured.allow(user, f"--topic {name} --operation read")
    eventually(lambda: Search(secured, topic, "--field", "id=7", user=user).keys == [1])


def read_frame(stream):
    size = stream.read(4)
    return size + stream.read(int.from_bytes(size, "big"))


class WithoutSearch(socketserver.StreamRequestHandler):
    """Passes requests on to a node, and closes the connection at a search, as Apache Kafka does."""

    def handle(self):
        with (
            suppress(OSError),
            socket.create_connection(self.server.node) as node,
            node.makefile("rb") as answers,
        ):
            while (request := read_frame(self.rfile)) and request[4:6] != struct.pack(
                ">h", SEARCH_KEY
            ):
                node.sendall(request)
                self.wfile.write(read_frame(answers))


def test_brokers_that_cannot_search_are_named_with_a_way_out(new_cluster):
    cluster = new_cluster()
    topic, node = cluster.topic(), cluster.nodes[1]
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), WithoutSearch) as proxy:
        proxy.node, proxy.daemon_threads = node.address.split(":"), True
        threading.Thread(target=proxy.serve_forever, args=(0.05,), daemon=True).start()
        node.stop()
        node.settings["advertised.listeners"] = (
            f"PLAINTEXT://127.0.0.1:{proxy.server_address[1]}"
        )
        node.start()
        told = Search(cluster, topic, "--key", 1, status=1).told
        of_query = Search(cluster, topic, "--where", "a = 1", status=1).told
        proxy.shutdown()
    assert "Apache Kafka" in told and "grep" in told
    assert "Apache Kafka" in of_query and "Found" not in of_query


def steps(cluster, name, topic_id, client_id, count=1, spans=1):
    """Asks at once for steps that match nothing, and returns their outcomes."""
    span = {
        "partition": 0,
        "from": "Start",
        "until": "End",
        "max_matches": 1,
        "min_one": True,
    }
    question = {
        "topic": name,
        "topic_id": topic_id,
        "client_id": client_id,
        "direction": "OldestFirst",
        "spans": [span] * spans,
    }
    question |= {
        "filter": {"key": "none", "headers": [], "fields": []},
        "uncommitted": False,
        "max_bytes": 1000,
    }
    frame = struct.pack(">hhih", SEARCH_KEY, 0, 1, -1) + json.dumps(question).encode()
    with (
        socket.create_connection(
            cluster.bootstrap.split(":"), PATIENCE_S
        ) as connection,
        connection.makefile("rb") as answer,
    ):
        connection.sendall((struct.pack(">i", len(frame)) + frame) * count)
        return [json.loads(read_frame(answer)[8:]) for _ in range(count)]


def step(*arguments, **options):
    return steps(*arguments, **options)[0]


def id_of(cluster, topic):
    text = (
        cluster.nodes[1].folder / "data" / f"{topic}-0" / "partition.metadata"
    ).read_text()
    return base64.urlsafe_b64decode(text.split()[-1] + "==").hex()


def test_scanned_bytes_count_against_the_quota_even_without_a_match(laptop):
    topic, client_id = laptop.topic(), unique("client")
    laptop.produce(topic, [order(0, padding=500_000)])
    laptop.weir("quota", "set", "--for-client-id", client_id, "consumer_byte_rate=1024")
    topic_id = id_of(laptop, topic)
    eventually(
        lambda: (
            step(laptop, topic, topic_id, client_id)["Ok"]
            == {"partitions": [], "throttle_time_ms": 250}
        )
    )
    assert step(laptop, topic, topic_id, "another")["Ok"]["partitions"]


def test_steps_that_are_sent_together_do_not_outrun_the_quota(laptop):
    topic = laptop.topic()
    laptop.produce(topic, [order(0, padding=500_000)])

    def only_the_first_reads():
        client_id = unique("client")
        laptop.weir("quota", "set", "--for-client-id", client_id, "consumer_byte_rate=1024")
        outcomes = steps(laptop, topic, id_of(laptop, topic), client_id, count=3)
        return [len(outcome["Ok"]["partitions"]) for outcome in outcomes] == [1, 0, 0]

    eventually(only_the_first_reads)


def test_a_step_names_each_partition_once(laptop, orders):
    assert "twice" in step(laptop, orders, id_of(laptop, orders), "", spans=2)["Err"]["message"]


def test_the_name_of_one_topic_does_not_open_the_id_of_another(laptop, orders):
    assert "Err" in step(laptop, laptop.topic(), id_of(laptop, orders), "")


@pytest.mark.complaint(2)
def test_a_search_follows_a_new_leader_and_names_a_partition_without_one(new_cluster):
    cluster = new_cluster(nodes=3)
    safe, lone = unique("safe"), unique("lone")
    for topic, replicas in ((safe, 3), (lone, 1)):
        cluster.weir(
            "topic",
            "create",
            topic,
            "--partitions",
            3,
            "--replication-factor",
            replicas,
        )
        cluster.settle()
        cluster.produce(
            topic,
            [order(number, 3) for number in range(30)],
            {"enable.idempotence": True},
        )
    with following(cluster, safe, "--header", "parity=0") as (process, keys):
        eventually(lambda: keys() == list(range(0, 30, 2)))
        cluster.nodes[3].stop()
        cluster.produce(
            safe,
            [order(number, 3) for number in range(30, 60)],
            {"enable.idempotence": True},
        )
        eventually(lambda: keys() == list(range(0, 60, 2)))
        process.send_signal(signal.SIGTERM)
        assert re.search(
            r"Found 30 records.*\n.*--continue",
            process.communicate(timeout=PATIENCE_S)[1],
        )

    def without_one_partition():
        search = Search(cluster, lone, BACKWARDS, "--timeout", "1s", status=1)
        return len(search.keys) == 20 and search.rest and search

    partial = eventually(without_one_partition)
    assert (
        "Could not finish partition" in partial.told
        and "the whole range" not in partial.told
    )
    cluster.nodes[3].start()
    assert sorted(
        partial.keys + Search(cluster, lone, BACKWARDS, *partial.rest).keys
    ) == list(range(30))


def test_a_path_that_is_read_as_escapes_gets_a_remark(laptop):
    topic, remark = laptop.topic(), "a backslash begins an escape"
    laptop.produce(topic, [json.dumps({"path": r"C:\temp"})])
    for path, is_found in [(r'"C:\temp"', False), (r'"\\host"', False), (r'"C:\\temp"', True), (r"C:\temp", True)]:
        page = laptop.visitor().get(f"topics/{topic}/records", where=f"path = {path}")
        told = Search(laptop, topic, "--where", f"path = {path} and key = none").told
        assert [remark in page, remark in told, "No record matches" in page] == [not is_found] * 3, path
