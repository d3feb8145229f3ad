"""Redrives on Apache Kafka and on an earlier release, which store no shipments."""

import os

import pytest
from apache import Kafka, running
from gate import Gate, killed, stalled
from harness import Cluster

PRODUCE, OFFSET_COMMIT, SHARE_ACKNOWLEDGE, ALTER_SHARE_OFFSETS = 0, 8, 79, 91
SHARE_STATE = {f"share.coordinator.state.topic.{key}": 1 for key in ("replication.factor", "min.isr", "num.partitions")}


def start_earlier(cluster, node):
    current, cluster.binary = cluster.binary, os.environ["WEIR_EARLIER_BINARY"]
    node.stop()
    node.start()
    cluster.binary = current


@pytest.fixture(scope="module", params=["kafka", pytest.param("earlier", marks=pytest.mark.upgrade)])
def cluster(request):
    started = running(Kafka, settings=SHARE_STATE) if request.param == "kafka" else running(Cluster)
    with started as cluster, Gate(cluster.nodes[1]) as cluster.gate:
        if request.param == "earlier":
            start_earlier(cluster, cluster.nodes[1])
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
        assert sent(cluster, topic) == ["a", "b"] and "at 0 to 1: Kafka" in told
        cluster.weir(*redrive, "--in-doubt", decision)
        assert cluster.json(*redrive)["sent"] == 0 and sent(cluster, topic) == list(expected)


@pytest.mark.parametrize("moment", [[ALTER_SHARE_OFFSETS], [OFFSET_COMMIT], [OFFSET_COMMIT, ALTER_SHARE_OFFSETS], [PRODUCE]])
def test_one_of_two_overlapping_redrives_sends(cluster, moment):
    topic, redrive = with_letters(cluster, "ab")
    with stalled(cluster, moment, *redrive):
        cluster.weir(*redrive, check=False)
    assert sent(cluster, topic) == ["a", "b"]


@pytest.mark.upgrade
def test_a_claim_outlives_the_upgrade(new_cluster):
    cluster = new_cluster()
    node = cluster.nodes[1]
    with Gate(node) as cluster.gate:
        start_earlier(cluster, node)
        topic, redrive = with_letters(cluster, "a")
        with killed(cluster, [PRODUCE, ALTER_SHARE_OFFSETS], " ".join(redrive)):
            node.stop()
            node.start()
        assert "--in-doubt" in cluster.weir(*redrive, check=False).stderr
        assert cluster.json(*redrive, "--in-doubt=discard")["sent"] == 0 and sent(cluster, topic) == ["a"]


@pytest.mark.upgrade
def test_a_redrive_waits_for_the_upgrade_of_its_leader(new_cluster):
    cluster = new_cluster(nodes=3)
    start_earlier(cluster, cluster.nodes[3])
    topic, redrive = with_letters(cluster, "a")
    cluster.weir("partition", "move", f"{redrive[2]}-0=3", "--throttle=50MiB")
    cluster.settle()
    assert "finish the upgrade" in cluster.weir(*redrive, check=False).stderr and sent(cluster, topic) == []


@pytest.mark.upgrade
def test_a_user_without_the_right_to_claim_is_warned(new_cluster):
    cluster = new_cluster(secured=True)
    start_earlier(cluster, cluster.nodes[1])
    topic, redrive = with_letters(cluster, "a")
    reads = f"--group {topic}.topic.redrive --topic {redrive[2]} --operation read"
    user = cluster.user(reads, f"--topic {topic} --operation write")
    assert "can be sent twice" in cluster.weir(*redrive, user=user, check=False).stderr and sent(cluster, topic) == ["a"]


@pytest.mark.upgrade
@pytest.mark.parametrize(("decision", "expected"), [("send", "babc"), ("discard", "b"), (None, "bac")])
def test_a_retried_letter_is_not_sent_again_unasked_after_a_rollback(new_cluster, decision, expected):
    cluster = new_cluster()
    node = cluster.nodes[1]
    topic, redrive = with_letters(cluster, "abc")
    cluster.weir("dead-letter", "retry", 1, "--topic", redrive[2])
    start_earlier(cluster, node)
    assert "at 0 to 2: this earlier release" in cluster.weir(*redrive, check=False).stderr and sent(cluster, topic) == ["b"]
    if decision:
        cluster.weir(*redrive, "--in-doubt", decision)
    else:
        node.stop()
        node.start()
    cluster.weir(*redrive)
    assert sent(cluster, topic) == list(expected)


@pytest.mark.upgrade
def test_a_redrive_that_a_rollback_interrupts_leaves_its_letters_in_doubt(new_cluster):
    cluster = new_cluster()
    node = cluster.nodes[1]
    with Gate(node) as cluster.gate:
        topic, redrive = with_letters(cluster, "ab")
        with killed(cluster, [PRODUCE, SHARE_ACKNOWLEDGE], " ".join(redrive) + " --max 1"):
            start_earlier(cluster, node)
        assert "at 0 to 1: this earlier release" in cluster.weir(*redrive, check=False).stderr
        node.stop()
        node.start()
        assert cluster.json(*redrive)["sent"] == 1 and sent(cluster, topic) == ["a", "b"]


@pytest.mark.upgrade
@pytest.mark.parametrize("expired", [0, 2])
def test_an_earlier_command_is_rejected_only_while_it_would_repeat_a_letter(new_cluster, expired):
    cluster = new_cluster()
    topic, redrive = with_letters(cluster, "x" * expired + "abc")

    def earlier():
        current, cluster.binary = cluster.binary, os.environ["WEIR_EARLIER_BINARY"]
        done = cluster.weir(*redrive, check=False)
        cluster.binary = current
        return done

    cluster.weir("dead-letter", "retry", expired + 1, "--topic", redrive[2])
    if expired:
        cluster.weir("topic", "trim", redrive[2], "--before", expired, "--yes")
    assert "the brokers' release" in earlier().stderr and sent(cluster, topic) == ["b"]
    cluster.weir(*redrive, "--max", 1)
    assert earlier().returncode == 0 and sent(cluster, topic) == list("bac")


@pytest.mark.upgrade
@pytest.mark.parametrize(("action", "between"), [("retry", ["1100"]), ("discard", [])])
def test_a_mark_ahead_of_an_earlier_command_stops_it_and_nothing_is_sent_twice(new_cluster, action, between):
    cluster = new_cluster()
    values = list(map(str, range(1200)))
    with Gate(cluster.nodes[1]) as cluster.gate:
        topic, redrive = with_letters(cluster, values)
        current, cluster.binary = cluster.binary, os.environ["WEIR_EARLIER_BINARY"]
        with stalled(cluster, [PRODUCE, ALTER_SHARE_OFFSETS], *redrive) as earlier:
            cluster.binary = current
            cluster.weir("dead-letter", action, 1100, "--topic", redrive[2])
        assert "the brokers' release" in earlier.result().stderr
        assert cluster.json(*redrive)["sent"] == 199
        assert sent(cluster, topic) == values[:1000] + between + values[1000:1100] + values[1101:]


@pytest.mark.upgrade
def test_an_earlier_command_does_not_rewind_the_bookmark(new_cluster):
    cluster = new_cluster()
    with Gate(cluster.nodes[1]) as cluster.gate:
        topic, redrive = with_letters(cluster, "abc")
        current, cluster.binary = cluster.binary, os.environ["WEIR_EARLIER_BINARY"]
        with stalled(cluster, [ALTER_SHARE_OFFSETS], *redrive) as earlier:
            cluster.binary = current
            cluster.weir("dead-letter", "retry", 0, "--topic", redrive[2])
        told = earlier.result().stderr
        cluster.weir(*redrive)
        assert sent(cluster, topic) == list("abc") and "the brokers' release" in told
