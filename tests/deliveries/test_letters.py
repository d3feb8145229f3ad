"""Dead letters, redrives and counts where they meet rollbacks, new starts, kills and erasures."""

import json
import signal
import time
from pathlib import Path

import pytest
from feeds import Feed
from harness import PATIENCE_S, eventually
from rig import consume, described, until
from test_redrive import MASK, copy_of, counted, redrive, stored
from test_table_faults import SharedFeed
from test_topics import read


def offsets(feed):
    return sorted(feed.table().scan(selected_fields=("_offset",)).to_arrow()["_offset"].to_pylist())


def dies_at(cluster, step, action):
    node = cluster.nodes[1]
    node.stop()
    node.variables["WEIR_KILL_AT"] = step
    node.start()
    node.variables.clear()
    action()
    assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
    node.start()


def values(cluster, name):
    place = Path(described(cluster, name)["place"].removeprefix("file://"))
    return sorted(str(json.loads(line)["value"]) for file in place.rglob("*.jsonl") for line in file.read_text().splitlines())


def test_each_record_has_one_row_after_rollbacks_and_redrives(laptop, s3, new_endpoint):
    feed = SharedFeed(laptop, s3, new_endpoint)
    laptop.produce(feed.topic, ["{}", "bad 1"])
    feed.create("--columns", "bytes", *MASK, *feed.options)
    counted(laptop, feed.topic, records=1, dead_letters=1)
    first = feed.table().current_snapshot().snapshot_id
    for count in (2, 3):
        laptop.produce(feed.topic, [f"bad {count}", "{}"])
        counted(laptop, feed.topic, records=count, dead_letters=count)
    feed.command("alter", "--unset", "omit")

    def roll_back():
        feed.change(lambda table: table.manage_snapshots().rollback_to_snapshot(first).commit())
        eventually(lambda: 5 in offsets(feed))

    # The record at offset 2 is read again, and passes now. The second rollback also undoes the first redrive.
    for _ in range(2):
        roll_back()
        found, outcome = redrive(laptop, feed.topic)
        assert found == {"letters": 3} and outcome.keys() == {"delivered", "present"}
        assert offsets(feed) == list(range(6))
        assert redrive(laptop, feed.topic) == [{}, {}]
    feed.command("delete", "--purge", "--yes")


def test_a_redrive_brings_back_no_erased_key_and_no_expired_row(laptop):
    feed = Feed(laptop, partitions=1)
    old_ms = int(time.time() * 1000) - 7_200_000
    sent = [{"key": "ann", "value": "{}"}, *({"key": key, "value": "bad"} for key in ("ann", '{"a": 1, "b": 2}', "bob"))]
    laptop.produce(feed.topic, [*sent, {"key": "cy", "value": "bad", "timestamp": old_ms}])
    feed.create("--columns", "bytes", *MASK, "--keep-rows", "1h")
    counted(laptop, feed.topic, records=1, dead_letters=4)
    assert "will skip them" in feed.command("erase", "--key", "ann", "--yes", check=False).stderr
    feed.command("erase", "--key", '{"b":2,"a":1}', "--yes")
    laptop.produce(feed.topic, [{"key": "ann", "value": "bad"}])
    counted(laptop, feed.topic, dead_letters=5)
    feed.command("alter", "--unset", "omit")
    assert redrive(laptop, feed.topic)[1] == {"delivered": 2, "removed": 3}
    assert offsets(feed) == [3, 5]
    eventually(lambda: f"delivery {feed.topic} has written" not in laptop.weir("health", check=False).stdout)
    assert "no dead letters" in feed.command("redrive") and described(laptop, feed.topic)["redrive"]["counts"]["delivered"] == 2


def test_a_forged_letter_adds_no_row_and_fails_the_command(laptop):
    feed = Feed(laptop, partitions=1)
    laptop.produce(feed.topic, ["bad"])
    feed.create("--columns", "bytes", *MASK)
    counted(laptop, feed.topic, dead_letters=1)
    dead = f"{feed.topic}.dead-letters"
    letter = consume(laptop, dead, 1)[0]
    laptop.produce(dead, [copy_of(letter, value="forged"), copy_of(letter, headers=letter.headers()[:-1])])
    feed.command("alter", "--unset", "omit")
    assert redrive(laptop, feed.topic, status=1) == [{"letters": 1, "unsigned": 2}, {"delivered": 1}]
    assert feed.query("SELECT decode(_value) FROM t") == [("bad",)]


def test_a_topic_without_compaction_gets_every_event(secured):
    source, events, states = secured.topic(), secured.topic("events"), secured.topic("states")
    secured.produce(source, [{"key": "a", "value": value} for value in ("bad", "{}")])
    for target, options, outcome in [(events, [], "delivered"), (states, ["--skip-superseded"], "superseded")]:
        secured.weir("delivery", "create", target, "--topic", source, "--to-topic", target, *MASK)
        counted(secured, target, records=1, dead_letters=1)
        secured.weir("delivery", "alter", target, "--unset", "omit")
        assert redrive(secured, target, *options)[1] == {outcome: 1}
    assert [[it.value() for it in read(secured, target)] for target in (events, states)] == [[b"{}", b"bad"], [b"{}"]]


def test_a_new_start_at_the_beginning_counts_the_records_that_are_gone(laptop, endpoint):
    topic, target = laptop.topic(), laptop.topic("target")
    kinds = {"table": ["--interval", "1s"], "files": ["--interval", "1s"], "to-topic": [target], "http": [endpoint.url]}
    laptop.produce(topic, ["{}"] * 2)
    for kind, options in kinds.items():
        laptop.weir("delivery", "create", f"{topic}-{kind}", "--topic", topic, f"--{kind}", *options, "--from", "beginning")
        counted(laptop, f"{topic}-{kind}", records=2)
        laptop.weir("delivery", "pause", f"{topic}-{kind}")
    laptop.produce(topic, ["{}"] * 8)
    laptop.weir("topic", "trim", topic, "--before", 7, "--yes")
    for name in (f"{topic}-{kind}" for kind in kinds):
        assert "lack up to 5 offsets" in laptop.weir("delivery", "alter", name, "--from", "beginning", check=False).stderr
        laptop.weir("delivery", "resume", name)
        counted(laptop, name, records=5, skipped=5)


@pytest.mark.debug_build
@pytest.mark.parametrize("step", ["table-committed", "files-committed", "topic-settled"])
def test_a_kill_after_a_commit_loses_no_count(new_cluster, step):
    cluster = new_cluster()
    topic = cluster.topic()
    kind = step.partition("-")[0]
    target = ["--to-topic", cluster.topic("target")] if kind == "topic" else [f"--{kind}", "--interval", "1s"]
    cluster.weir("delivery", "create", topic, *target, *MASK)
    dies_at(cluster, step, lambda: cluster.produce(topic, ['{"n": 1}', "bad", '{"n": 2}'], {"linger.ms": 1000}))
    assert counted(cluster, topic, records=2, dead_letters=1)["letters_to_redrive"] == 1


@pytest.mark.debug_build
def test_files_get_no_record_twice_if_its_letter_is_late_or_uncommitted(new_cluster):
    cluster = new_cluster()
    name, dead = cluster.topic(), cluster.topic(settings={"max.message.bytes": 100})
    cluster.weir("delivery", "create", name, "--files", "--interval", "1s", "--dead-letters", dead, *MASK)

    # The letter is announced and not written, as by a frozen node that may yet write it.
    cluster.produce(name, ["bad 0"])
    until(cluster, name, status="waiting")
    cluster.weir("delivery", "alter", name, "--unset", "omit")
    cluster.weir("topic", "alter", dead, "--set", "max.message.bytes=100000")
    counted(cluster, name, records=0, dead_letters=1)
    cluster.weir("delivery", "alter", name, *MASK)

    # This letter is written and not committed. The first new start delivers its record, and the second begins after it.
    def write_and_lose_the_commit():
        cluster.produce(name, ["bad 1", "{}"], {"linger.ms": 1000})
        assert cluster.nodes[1].process.wait(PATIENCE_S) == -signal.SIGKILL
        staged.rename(staged.with_suffix(".away"))
        staged.touch()

    staged = Path(described(cluster, name)["place"].removeprefix("file://")) / "_staged"
    dies_at(cluster, "files-letters-sent", write_and_lose_the_commit)
    cluster.weir("delivery", "pause", name)
    staged.unlink()
    cluster.weir("topic", "trim", name, "--before", 1, "--yes")
    cluster.weir("delivery", "alter", name, "--from", "beginning", "--unset", "omit")
    cluster.weir("delivery", "resume", name)
    counted(cluster, name, records=2)
    cluster.weir("delivery", "pause", name)
    cluster.weir("delivery", "alter", name, "--from", "end")
    cluster.weir("delivery", "resume", name)
    assert redrive(cluster, name) == [{"letters": 1, "repeated": 1}, {"delivered": 1}]
    assert stored(cluster, dead) == 2
    eventually(lambda: values(cluster, name) == ["bad 0", "bad 1", "{}"])


def test_files_do_not_return_to_a_topic_that_may_have_an_uncommitted_letter(laptop):
    name, first, second = laptop.topic(), laptop.topic(settings={"max.message.bytes": 100}), laptop.topic()
    laptop.weir("delivery", "create", name, "--files", "--interval", "1s", "--dead-letters", first, *MASK)
    laptop.produce(name, ["bad"])
    until(laptop, name, status="waiting")
    laptop.weir("delivery", "alter", name, "--dead-letters", second, "--unset", "omit")
    counted(laptop, name, records=1, dead_letters=0)
    assert "their records twice" in laptop.weir("delivery", "alter", name, "--dead-letters", first, check=False).stderr
    for topic in (laptop.topic(), second):
        laptop.weir("delivery", "alter", name, "--dead-letters", topic)
