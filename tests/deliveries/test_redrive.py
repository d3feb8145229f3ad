"""Dead letters: one for a record, and their way back by `weir delivery redrive` and `weir topic redrive`."""

import json
import signal
from pathlib import Path

import pytest
from calls import deliver
from feeds import Feed
from harness import eventually
from rig import consume, described, rows, until

# No mask on a field can be applied to text, so such a value is a dead letter in every target.
MASK = ("--omit=card", "--optional-masks")
TIME_MS = 1_700_000_000_000


def counted(cluster, name, **counts):
    return described(cluster, name, lambda it: counts.items() <= it["counts"].items())


def redrive(cluster, name, *options, status=0, user=None):
    """Returns the letters that were found and their outcome, without the zeros."""
    done = cluster.weir("delivery", "redrive", name, "--wait", "60s", "-o", "json", *options, user=user, check=False)
    assert done.returncode == status, done
    answer = json.loads(done.stdout)
    parts = (answer["found"] or {}, (answer["redrive"] or {}).get("counts", {}))
    return [{kind: count for kind, count in part.items() if count} for part in parts]


def stored(cluster, topic):
    return len(cluster.weir("consume", topic, "--from", "earliest", "-e", "-o", "json").splitlines())


def copy_of(letter, **changes):
    return {"key": letter.key(), "value": letter.value(), "headers": letter.headers()} | changes


def events(endpoint):
    return [record for call in endpoint.calls for record in call.json()["records"]]


def test_files_get_each_letter_once_as_it_was_and_health_recovers(new_cluster, tmp_path):
    secured = new_cluster(nodes=3, secured=True, settings={"delivery.directories": tmp_path})
    topic, dead = secured.topic(partitions=3), secured.topic(partitions=2)
    sent = [{"key": "k", "value": f"text {n}", "partition": n % 3, "timestamp": TIME_MS + n, "headers": {"h": "1"}} for n in range(90)]
    secured.produce(topic, [*sent, {"value": '{"card": 1}', "partition": 0}])
    # The owner may not read the letters.
    owner = secured.user("--cluster --operation alter", f"--topic {topic} --operation read", f"--topic {dead} --operation write")
    place = ["--files", "--to", tmp_path, "--interval", "1s", "--dead-letters", dead, "--wait", "0s"]
    secured.weir("delivery", "create", topic, *place, *MASK, user=owner)
    counted(secured, topic, records=1, dead_letters=90)
    eventually(lambda: f"delivery {topic} rejects most" in secured.weir("health", check=False).stdout)
    assert secured.weir("health", check=False).returncode != 0
    assert f"Read on the topic {dead}" in secured.weir("delivery", "redrive", topic, user=owner, check=False).stderr

    first = consume(secured, dead, 90)[0]
    secured.produce(dead, [copy_of(first), copy_of(first, value="forged")])
    assert redrive(secured, topic, "--dry-run") == [{"letters": 90, "repeated": 1, "unsigned": 1}, {}]
    assert redrive(secured, topic, status=1)[1] == {"failed": 90}
    secured.weir("delivery", "alter", topic, "--unset", "omit", user=owner)
    assert redrive(secured, topic) == [{"letters": 90}, {"delivered": 90}]
    secured.produce(dead, [copy_of(first)])
    assert redrive(secured, topic) == [{"repeated": 1}, {}]

    description = counted(secured, topic, records=91, dead_letters=90)
    assert description["letters_to_redrive"] == 0 and stored(secured, topic) == 91
    lines = [json.loads(line) for file in Path(description["place"].removeprefix("file://")).rglob("*.jsonl") for line in file.open()]
    found = sorted((it["timestamp"], it["partition"], it["offset"], it["value"]) for it in lines if it["key"])
    assert found == [(TIME_MS + n, n % 3, n // 3, f"text {n}") for n in range(90)]
    assert "__dlq" not in json.dumps(lines)
    eventually(lambda: "rejects most" not in secured.weir("health", check=False).stdout)
    eventually(lambda: any(f"started redrive 2 of delivery {topic}" in it.get("detail", "") for it in secured.audit()))


@pytest.mark.debug_build
def test_a_record_has_one_letter_and_one_row_through_an_outage_and_kills(new_cluster):
    cluster = new_cluster()
    feed, node = Feed(cluster), cluster.nodes[1]
    feed.write()
    feed.create("--columns", "bytes", *MASK)
    counted(cluster, feed.topic, records=2)

    def dies_at(step, action):
        node.stop()
        node.variables["WEIR_KILL_AT"] = f"table-{step}"
        node.start()
        node.variables.clear()
        action()
        assert node.process.wait(60) == -signal.SIGKILL
        node.start()

    data = feed.folder() / "data"
    data.rename(data.with_suffix(".away"))
    data.touch()
    cluster.produce(feed.topic, [{"value": value, "partition": 1} for value in ("bad 1", "{}")])
    until(cluster, feed.topic, status="waiting")
    assert redrive(cluster, feed.topic)[0] == {"uncommitted": 1}
    # The record would pass now, but its letter is written.
    feed.command("alter", "--unset", "omit")
    data.unlink()
    data.with_suffix(".away").rename(data)
    counted(cluster, feed.topic, records=3, dead_letters=1)
    feed.command("alter", *MASK)

    dies_at("letters-sent", lambda: cluster.produce(feed.topic, [{"value": "bad 2", "partition": 0}]))
    counted(cluster, feed.topic, records=3, dead_letters=2)
    assert stored(cluster, f"{feed.topic}.dead-letters") == 2

    feed.command("alter", "--unset", "omit")
    dies_at("committed", lambda: feed.command("redrive", "--wait", "0s", check=False))
    described(cluster, feed.topic, lambda it: it["redrive"]["state"] == "finished")
    assert redrive(cluster, feed.topic) == [{}, {}]
    feed.write()
    places = [(row["_kafka_partition"], row["_offset"]) for row in rows(cluster, feed.name, 7)]
    assert places == [(0, 0), (0, 1), (0, 2), (1, 0), (1, 1), (1, 2), (1, 3)]


def test_an_endpoint_gets_no_older_state_of_a_key_and_a_stuck_redrive_can_be_stopped(laptop, endpoint):
    sent = [("trimmed", "bad"), ("a", "bad"), ("b", "bad"), ("c", "bad 1"), ("c", "bad 2"), (None, "bad"), ("a", "{}"), ("b", None)]
    name = deliver(laptop, [{"key": key, "value": value} for key, value in sent], "--http", endpoint.url, "--event=json", *MASK)
    counted(laptop, name, records=2, dead_letters=6)
    laptop.weir("topic", "trim", name, "--before", 1, "--yes")
    laptop.weir("delivery", "alter", name, "--unset", "omit")
    assert redrive(laptop, name, "--dry-run")[0] == {"letters": 6, "superseded": 3, "unverifiable": 1}
    assert redrive(laptop, name, "--dry-run", "--include-superseded")[0] == {"letters": 6}
    assert f"`weir delivery redrive {name} --skip-superseded`" in laptop.weir("delivery", "redrive", name, check=False).stderr

    endpoint.stop()
    laptop.weir("delivery", "redrive", name, "--skip-superseded", "--wait", "0s")
    until(laptop, name, status="waiting")
    assert "is stopped" in laptop.weir("delivery", "redrive", name, "--stop")
    endpoint.start()
    laptop.produce(name, [{"key": "d", "value": "{}"}])
    until(laptop, name, lag=0)
    assert redrive(laptop, name, status=1)[1] == {"delivered": 2, "superseded": 3, "unverifiable": 1}
    laptop.produce(name, [{"key": "c", "value": "{}"}])
    until(laptop, name, lag=0)
    assert [(it["partition"], it["offset"]) for it in events(endpoint)] == [(0, offset) for offset in (6, 7, 8, 4, 5, 9)]


def test_letters_beyond_the_memory_are_redriven_in_order_and_expired_ones_are_named(new_cluster, endpoint):
    cluster = new_cluster(settings={"delivery.memory.bytes": 16 << 20})
    sent = [{"key": str(n), "value": "x" * 20_000, "partition": n % 2} for n in range(300)]
    name = deliver(cluster, sent, "--http", endpoint.url, "--event=json", *MASK, partitions=2)
    counted(cluster, name, dead_letters=300)
    origins = [dict(it.headers()) for it in consume(cluster, f"{name}.dead-letters", 10)]
    expired = {str(2 * int(it["__dlq.errors.offset"]) + int(it["__dlq.errors.partition"])) for it in origins}
    cluster.weir("topic", "trim", f"{name}.dead-letters", "--before", 10, "--yes")
    cluster.weir("delivery", "alter", name, "--unset", "omit")
    assert redrive(cluster, name, status=1) == [{"letters": 290, "missing": 10}, {"delivered": 290}]
    for partition in (0, 1):
        keys = [it["key"] for it in events(endpoint) if it["partition"] == partition]
        assert keys == [str(n) for n in range(partition, 300, 2) if str(n) not in expired]


def test_a_redrive_to_the_topic_refuses_a_deliverys_letters_and_skips_superseded_ones(laptop, endpoint):
    name = deliver(laptop, ["bad"], "--http", endpoint.url, *MASK)
    counted(laptop, name, dead_letters=1)
    assert f"weir delivery redrive {name}" in laptop.weir("topic", "redrive", f"{name}.dead-letters", "--to", name, check=False).stderr
    assert stored(laptop, name) == 1

    compacted, dead = laptop.topic(settings={"cleanup.policy": "compact"}), laptop.topic()
    laptop.produce(compacted, [{"key": key, "value": "v"} for key in "aba"])
    origins = [{"topic": compacted, "partition": "0", "offset": offset} for offset in "01"]
    headers = [{f"__connect.errors.{field}": it for field, it in origin.items()} for origin in origins]
    laptop.produce(dead, [{"key": key, "value": "v", "headers": it} for key, it in zip("ab", headers, strict=True)])
    assert {"sent": 1, "superseded": 1}.items() <= laptop.json("topic", "redrive", dead, "--to", compacted).items()


def test_retention_waits_for_letters_until_they_are_redriven(new_cluster, endpoint, tmp_path):
    cluster = new_cluster(settings={"log.retention.check.interval.ms": 100, "bucket.url": tmp_path, "bucket.upload.interval.ms": 100})
    # For other topics, retention begins only half a minute after the start.
    dead, unheld = (cluster.topic(settings={"retention.ms": 2000, "remote.storage.enable": "true"}) for _ in range(2))
    name = deliver(cluster, ["bad"], "--http", endpoint.url, "--dead-letters", dead, *MASK)
    counted(cluster, name, dead_letters=1)
    cluster.produce(unheld, ["later"])
    eventually(lambda: stored(cluster, unheld) == 0)
    eventually(lambda: f"beyond the retention of topic {dead}" in cluster.weir("health", check=False).stdout)
    cluster.weir("delivery", "alter", name, "--unset", "omit")
    assert redrive(cluster, name) == [{"letters": 1}, {"delivered": 1}]
    eventually(lambda: stored(cluster, dead) == 0)


def test_a_table_gets_the_records_that_it_lacks_from_the_topic(new_cluster):
    cluster = new_cluster(settings={"delivery.memory.bytes": 16 << 20})
    feed = Feed(cluster, partitions=3)
    # They fill several windows of the redrive.
    feed.write(6000, time_of=lambda n: TIME_MS + n, text="x" * 500)
    feed.create("--filter", '{"value": {"id": [{"numeric": [">=", 4000]}]}}', "--partition-by", "none")
    counted(cluster, feed.topic, records=2000, filtered=4000)
    feed.command("alter", "--unset", "filter")
    assert redrive(cluster, feed.topic, "--dry-run", "--from-topic", "beginning") == [{"topic_offsets": 6000}, {}]
    assert redrive(cluster, feed.topic, "--from-topic", "2023-11-14T22:13:23Z")[1] == {"delivered": 1000, "present": 2000}
    assert redrive(cluster, feed.topic, "--from-topic", "beginning")[1] == {"delivered": 3000, "present": 3000}
    feed.write()
    feed.verify()

    feed.command("erase", "--key", "ann", "--yes")
    assert "give --despite-erasure" in feed.command("redrive", "--from-topic", "beginning", check=False).stderr
    assert redrive(cluster, feed.topic, "--from-topic", "beginning", "--despite-erasure")[1] == {"present": feed.count}
    assert "give --despite-erasure" in feed.command("redrive", "--from-topic", "beginning", check=False).stderr
    assert "say beginning" in feed.command("redrive", "--from-topic", "end", check=False).stderr
    mirror = Feed(cluster)
    mirror.create("--upsert")
    assert "only an appending table" in mirror.command("redrive", "--from-topic", "1h", check=False).stderr


def test_a_rescan_counts_no_record_twice_and_reports_the_letters_that_it_cannot_replace(laptop):
    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, [{"key": key, "value": value} for key, value in (("a", "text"), ("b", "{}"), ("c", "{}"), ("a", "{}"))])
    feed.create(*MASK, "--filter", '{"key": ["a"]}')
    counted(laptop, feed.topic, records=1, filtered=2, dead_letters=1)
    laptop.weir("topic", "trim", f"{feed.topic}.dead-letters", "--before", "latest", "--yes")
    laptop.weir("topic", "trim", feed.topic, "--partition", "0", "--before", "1", "--yes")
    feed.command("alter", "--filter", '{"key": ["a", "b"]}')
    outcome = redrive(laptop, feed.topic, "--from-topic", "beginning", status=1)
    assert outcome == [{"missing": 1, "topic_offsets": 3}, {"delivered": 1, "filtered": 1, "present": 1}]
    counted(laptop, feed.topic, records=2, filtered=2)


def test_an_unfinished_rescan_is_not_continued_for_an_earlier_time(laptop):
    feed = Feed(laptop, partitions=1)
    feed.write(4, time_of=lambda n: TIME_MS + 1000 * n)
    feed.create("--filter", '{"value": {"id": [3]}}', "--partition-by", "none")
    counted(laptop, feed.topic, records=1, filtered=3)
    feed.command("alter", "--unset", "filter")
    # Without its folder, the table cannot finish the redrive.
    data = feed.folder() / "data"
    data.rename(data.with_suffix(".away"))
    data.touch()
    third = "2023-11-14T22:13:22Z"
    for _ in range(2):
        feed.command("redrive", "--from-topic", third, "--wait", "0s")
    for wider in ("beginning", "2023-11-14T22:13:21Z"):
        assert "finish it without --from-topic" in feed.command("redrive", "--from-topic", wider, "--wait", "0s", check=False).stderr

    data.unlink()
    data.with_suffix(".away").rename(data)
    described(laptop, feed.topic, lambda it: it["redrive"]["state"] == "finished")
    assert redrive(laptop, feed.topic, "--from-topic", "beginning")[1] == {"delivered": 2, "present": 2}
    feed.verify()
