"""Redrives on Apache Kafka, which are ordinary transactions."""

import os

import pytest
from apache import Kafka, running
from gate import Gate, killed, stalled

PRODUCE, END_TXN, ALTER_SHARE_OFFSETS = 0, 26, 91
MOMENTS = [[PRODUCE], [END_TXN], [END_TXN, ALTER_SHARE_OFFSETS]]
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


def test_an_ordinary_or_refused_redrive_sends_each_letter_once(cluster):
    values = ["a", "b", os.urandom(1000).hex(), "d"]
    topic, redrive = with_letters(cluster, values)
    cluster.weir("config", "set", "topic", topic, "max.message.bytes=500")
    assert cluster.json(*redrive, "--max", 1)["sent"] == 1
    assert "MESSAGE_TOO_LARGE" in cluster.weir(*redrive, check=False).stderr
    cluster.weir("config", "unset", "topic", topic, "max.message.bytes")
    assert [cluster.json(*redrive)["sent"] for _ in range(2)] == [2, 0] and sent(cluster, topic) == values


@pytest.mark.parametrize("moment", MOMENTS)
def test_a_killed_redrive_is_completed(cluster, moment):
    topic, redrive = with_letters(cluster, "abc")
    with killed(cluster, moment, " ".join(redrive) + " --max 2"):
        cluster.weir(*redrive)
    assert cluster.json(*redrive)["sent"] == 0 and sent(cluster, topic) == list("abc")


@pytest.mark.parametrize("moment", MOMENTS)
def test_one_of_two_overlapping_redrives_sends(cluster, moment):
    topic, redrive = with_letters(cluster, "ab")
    with stalled(cluster, moment, *redrive):
        cluster.weir(*redrive, check=False)
    assert sent(cluster, topic) == ["a", "b"]
