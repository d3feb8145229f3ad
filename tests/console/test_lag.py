"""Lag where offsets and records differ, and verdicts on consumers that come and go."""

import time
from contextlib import closing

import pytest
from harness import PATIENCE_S, eventually, unique
from scenes import commit


def hours_ago(hours):
    return int(time.time() - hours * 3600) * 1000


def verdict(cluster, group):
    return cluster.json("group", "list", group)[0]["verdict"]


def run_once(cluster, group, topic):
    """Joins, gets a record, and leaves without a commit."""
    with closing(cluster.consumer(group)) as consumer:
        consumer.subscribe([topic])
        assert not consumer.poll(PATIENCE_S).error()


def test_a_lag_that_omits_partitions_without_a_commit_is_a_lower_bound_everywhere(laptop):
    topic, group, visitor = laptop.topic(partitions=4), unique("group"), laptop.visitor()
    laptop.produce(topic, [{"value": "v", "partition": it % 3} for it in range(30)])

    def shown():
        tables = [
            visitor.get("groups", q=group).rows("groups"),
            visitor.get("topics", q=topic).rows("topics"),
            visitor.get(f"topics/{topic}").rows("groups"),
        ]
        return {visitor.get(f"groups/{group}").facts["Lag"], *(rows[0]["Lag"] for rows in tables)}

    with closing(laptop.consumer(group)) as consumer:
        consumer.subscribe([topic])
        consumer.commit(consumer.poll(PATIENCE_S), asynchronous=False)
        eventually(lambda: shown() == {"≥ 9"})
        eventually(lambda: visitor.get().facts["Lag"].startswith("≥ "))
        assert "omits 2 partitions without a commit" in visitor.get(f"groups/{group}")
        assert "≥9" in laptop.weir("group", "list", group)
        assert {"lag": 9, "lag_is_lower_bound": True}.items() <= laptop.json("group", "list", group)[0].items()
    eventually(lambda: "a lag of at least 9 offsets" in verdict(laptop, group)["reason"])
    commit(laptop, group, topic, [1, 0, 0])
    eventually(lambda: shown() == {"29"})
    assert "≥" not in laptop.weir("group", "list", group)


def test_deleted_records_are_neither_left_to_read_nor_the_time_lag(laptop):
    topic, group, visitor = laptop.topic(), unique("group"), laptop.visitor()
    laptop.produce(topic, [{"value": "v", "timestamp": hours_ago(9)}] * 4)
    laptop.produce(topic, [{"value": "v", "timestamp": hours_ago(1)}])
    commit(laptop, group, topic, [1])
    eventually(lambda: visitor.get("groups", q=group).rows("groups")[0]["Time lag"].startswith("9h"))
    assert visitor.act(f"topics/{topic}/trim", before=4, sure=True).status == 200
    eventually(lambda: visitor.get(f"groups/{group}").facts["Time lag"].startswith("1h"))
    for said in (visitor.get(f"groups/{group}"), laptop.weir("group", "describe", group)):
        assert "has missed up to 3 records" in said and "left to read" not in said
    assert [it["Verdict"].startswith("missed records") for it in visitor.get("groups", q=group).rows("groups")] == [True]
    eventually(lambda: f"whose unread records were deleted: {group}" in visitor.get(""))
    laptop.weir("group", "delete", group)


@pytest.mark.parametrize(("codec", "hours"), [("none", [9, 5, 1]), ("zstd", [1, 5, 9])])
def test_the_time_lag_inside_a_batch_is_that_of_the_next_record(laptop, codec, hours):
    topic, group, visitor = laptop.topic(), unique("group"), laptop.visitor()
    producer = laptop.producer({"linger.ms": 10_000, "batch.num.messages": 3, "compression.type": codec})
    for age in hours:
        producer.produce(topic, "v" * 500, partition=0, timestamp=hours_ago(age))
    # A flush could send the first record alone.
    eventually(lambda: producer.poll(0.1))
    commit(laptop, group, topic, [1])
    eventually(lambda: visitor.get(f"groups/{group}").facts["Time lag"].startswith("5h"))
    assert laptop.json("group", "describe", group)[0]["partitions"][0]["lag_ms"] // 3_600_000 == 5


def test_a_consumer_that_keeps_restarting_may_be_stuck_and_is_never_stopped(new_cluster):
    cluster = new_cluster()
    topic, group, returned = cluster.topic(), unique("looping"), unique("returned")
    cluster.produce(topic, ["poison"])
    for name in (returned, group):
        commit(cluster, name, topic, [0])
    levels = []

    def restart():
        run_once(cluster, group, topic)
        levels.append(verdict(cluster, group)["level"])
        return levels[-1] in ("maybe-stuck", "stopped") and len(levels) > 10

    eventually(restart)
    assert "stopped" not in levels
    page = cluster.visitor().get(f"groups/{group}")
    assert f"at offset 0 of {topic}-0" in page and "rebalances: at least " in page
    assert group in cluster.weir("health")
    assert verdict(cluster, returned)["level"] == "stopped"
    run_once(cluster, returned, topic)
    eventually(lambda: "A member left less than a minute ago" in verdict(cluster, returned)["reason"])
    assert verdict(cluster, returned)["level"] == "behind"


def test_a_group_that_has_left_a_topic_is_told_how_to_lose_its_lag(laptop):
    old, new, group = laptop.topic(), laptop.topic(), unique("group")
    for topic in (old, new):
        laptop.produce(topic, ["v"])
    commit(laptop, group, old, [0])
    eventually(lambda: "weir group delete-offsets GROUP --topic TOPIC" in laptop.visitor().get(f"groups/{group}/delete"))
    with closing(laptop.consumer(group)) as consumer:
        consumer.subscribe([new])
        consumer.commit(consumer.poll(PATIENCE_S), asynchronous=False)
        eventually(lambda: "weir group delete-offsets" in laptop.visitor().get(f"groups/{group}"))
        laptop.weir("group", "delete-offsets", group, "--topic", old)
        eventually(lambda: verdict(laptop, group)["level"] == "healthy")
