"""Redrives on Apache Kafka, which stores no shipments."""

import os

import pytest
from apache import Kafka, running
from gate import Gate, killed, stalled

PRODUCE, OFFSET_COMMIT, ALTER_SHARE_OFFSETS = 0, 8, 91
SHARE_STATE = {f"share.coordinator.state.topic.{key}": 1 for key in ("replication.factor", "min.isr", "num.partitions")}


@pytest.fixture(scope="module")
def cluster():
    with running(Kafka, settings=SHARE_STATE) as cluster, Gate(cluster.nodes[1]) as cluster.gate:
        yield cluster


def with_letters(cluster, values):
    """Returns a topic, and the command that redrives these values to it."""
    topic, letters = cluster.topic(partitions=1), cluster.topic("dlt", partitions=1)
    origin = {"__connect.errors.topic": topic, "__connect.errors.partition": "0"}
    cluster.produce(letters, [{"value": it, "headers": origin | {"__connect.errors.offset": str(n)}} for n, it in enumerate(values)])
    return topic, ["topic", "redrive", letters, "--to", topic]


def sent(cluster, topic):
    return cluster.weir("consume", topic, "--from", "earliest", "-e").split()


def test_an_ordinary_or_refused_redrive_leaves_no_doubt(cluster):
    values = ["a", "b", os.urandom(1000).hex(), "d"]
    topic, redrive = with_letters(cluster, values)
    cluster.weir("config", "set", "topic", topic, "max.message.bytes=500")
    assert cluster.json(*redrive, "--max", 1)["sent"] == 1
    assert "MESSAGE_TOO_LARGE" in cluster.weir(*redrive, check=False).stderr
    cluster.weir("config", "unset", "topic", topic, "max.message.bytes")
    assert [cluster.json(*redrive)["sent"] for _ in range(2)] == [2, 0] and sent(cluster, topic) == values


@pytest.mark.parametrize(("decision", "expected"), [("send", "ababc"), ("discard", "abc")])
def test_the_letters_of_a_killed_redrive_wait_for_a_decision(cluster, decision, expected):
    topic, redrive = with_letters(cluster, "abc")
    with killed(cluster, [PRODUCE, ALTER_SHARE_OFFSETS], " ".join(redrive) + " --max 2"):
        told = cluster.weir(*redrive, check=False).stderr
        assert sent(cluster, topic) == ["a", "b"] and "at 0 to 1: these brokers can neither stop" in told
        cluster.weir(*redrive, "--in-doubt", decision)
        assert cluster.json(*redrive)["sent"] == 0 and sent(cluster, topic) == list(expected)


@pytest.mark.parametrize("moment", [[ALTER_SHARE_OFFSETS], [OFFSET_COMMIT], [OFFSET_COMMIT, ALTER_SHARE_OFFSETS], [PRODUCE]])
def test_one_of_two_overlapping_redrives_sends(cluster, moment):
    topic, redrive = with_letters(cluster, "ab")
    with stalled(cluster, moment, *redrive):
        cluster.weir(*redrive, check=False)
    assert sent(cluster, topic) == ["a", "b"]
