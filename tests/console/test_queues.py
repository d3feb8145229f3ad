"""Queues, and dead letters with their way back."""

import json
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import eventually, unique


def queue_with(cluster, values, *options):
    name = unique("jobs")
    cluster.weir("queue", "create", name, *options)
    cluster.produce(name, values)
    return name


def records(cluster, topic):
    return [json.loads(line) for line in cluster.weir("consume", topic, "--from", "earliest", "-e", "-o", "json").splitlines()]


def spring(topic, offset):
    return {
        "kafka_dlt-original-topic": topic,
        "kafka_dlt-original-partition": struct.pack(">i", 1),
        "kafka_dlt-original-offset": struct.pack(">q", offset),
        "kafka_dlt-exception-message": "<b>no stock</b>",
        "kafka_dlt-exception-stacktrace": "at a.b.C\n" * 5000,
    }


def connect(topic, offset):
    fields = {"topic": topic, "partition": "1", "offset": str(offset), "exception.message": "<b>no stock</b>"}
    return {f"__connect.errors.{name}": value for name, value in fields.items()}


def test_a_queue_shows_the_record_that_blocks_it_and_what_that_waits_for(laptop, tmp_path):
    queue, visitor = queue_with(laptop, ["poison"], "--backoff", "10m"), laptop.visitor()

    def first_is(*words):
        row = visitor.get(f"queues/{queue}").rows("partitions")[0]
        return row["Offset"] == "0" and "poison" in row["Value"] and all(word in row["State"] for word in words)

    eventually(lambda: first_is("Waiting"))
    assert "has no consumers" in visitor.get(f"groups/{queue}")
    eventually(lambda: visitor.get("queues", q=queue).rows("queues")[0]["Waiting"] == "1")
    work = f"until [ -e {tmp_path}/go ]; do sleep 0.1; done; exit 1"
    with ThreadPoolExecutor() as pool:
        pool.submit(laptop.weir, "consume", "--queue", queue, "--max", 1, "--exec", work, check=False)
        try:
            eventually(lambda: first_is("Held", "127.0.0.1"))
        finally:
            (tmp_path / "go").touch()
        eventually(lambda: first_is("Delayed", "1 failure"))
    eventually(lambda: f"got {queue} [0]" in visitor.get(f"queues/{queue}/rebalances"))


@pytest.mark.complaint(9)
def test_the_dead_letters_of_a_queue_go_back_many_at_once_and_each_only_once(laptop):
    values = [f"job-{number}" for number in range(5)]
    queue, visitor = queue_with(laptop, values), laptop.visitor()
    laptop.weir("consume", "--queue", queue, "--exit-at-end", "--exec", "exit 65", check=False)
    letters, redrive = f"queues/{queue}/dead-letters", f"queues/{queue}/redrive"
    rows = eventually(lambda: len(rows := visitor.get(letters).rows("letters")) == 5 and rows)
    assert all("rejected" in row["Cause"] and "job-" in row["Value"] and row["State"] == "Dead" for row in rows)
    assert visitor.act(redrive, max="0").status == 400
    assert "redrove 1 dead letter" in visitor.preview(redrive, max="1").run_command()
    eventually(lambda: visitor.get(f"queues/{queue}").facts["Dead letters"] == "4")
    assert "Redrove 4 dead letters" in visitor.act(redrive)
    assert "Redrove 0 dead letters" in visitor.act(redrive)
    assert len(records(laptop, queue)) == 5
    assert sorted(laptop.weir("consume", "--queue", queue, "--exit-at-end").split()) == values
    eventually(lambda: {row["State"] for row in visitor.get(letters).rows("letters")} == {"Settled"})
    assert [row["Queue"] for row in visitor.get("queues", q=queue).rows("queues")] == [queue], "a bookmark is no queue"


@pytest.mark.complaint(9)
@pytest.mark.parametrize("headers", [spring, connect])
def test_letters_of_spring_and_connect_go_back_only_to_the_topic_that_is_named(laptop, headers):
    topic, other, dead, visitor = laptop.topic(partitions=2), laptop.topic(partitions=2), laptop.topic("dlt"), laptop.visitor()
    letters = [{"key": "k", "value": str(offset), "headers": {"trace": "t", **headers(topic, offset)}} for offset in range(3)]
    strays = [{"value": "other", "headers": headers(other, 0)}, {"value": "lost", "headers": headers(topic, -1)}, "plain"]
    laptop.produce(dead, letters + strays)
    path = eventually(lambda: visitor.get(f"topics/{dead}").link("Dead letters"))
    page = eventually(lambda: len((page := visitor.get(path)).rows("letters")) == 5 and page)
    assert {row["Cause"] for row in page.rows("letters")} == {"<b>no stock</b>"} and f"{topic}-1 at 2" in page
    assert "redrove 1 dead letter" in visitor.get(page.link(f"Redrive to {topic}"), max=1).run_command()
    done = visitor.act(f"topics/{dead}/redrive", to=topic)
    assert "Redrove 2 dead letters" in done and "its headers name no record" in done
    sent = records(laptop, topic)
    assert [(it["partition"], it["key"], it["value"], len(it["headers"])) for it in sent] == [(1, "k", n, 1) for n in "012"]
    assert records(laptop, other) == []
    assert "Redrove 1 dead letter" in visitor.act(f"topics/{dead}/redrive", to=other)


def test_a_letter_whose_headers_are_cut_is_listed_and_a_large_plain_record_is_not(laptop):
    topic, dead, visitor = laptop.topic(partitions=2), laptop.topic("dlt"), laptop.visitor()
    own = {f"trace-{number}": "t" * 200 for number in range(200)}
    laptop.produce(dead, ["plain" * 10_000, {"value": "crowded", "headers": own | connect(topic, 0)}])
    [row] = eventually(lambda: visitor.get(f"topics/{dead}/dead-letters").rows("letters"))
    assert row["Value"] == "crowded" and "headers are too large" in row["Cause"]
