"""A dead letter is sent once, whichever command overlaps its redrive, and wherever that is stalled or killed."""

import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from harness import unique
from links.gate import Gate, killed, stalled
from test_letters import dead, values, with_letters
from test_queues import connect

PRODUCE, WRITE_TXN_MARKERS, SHARE_ACKNOWLEDGE, DELIVERIES = 0, 27, 79, 20_018
BEFORE_WRITE, AFTER_WRITE = [PRODUCE], [PRODUCE, SHARE_ACKNOWLEDGE]
both_moments = pytest.mark.parametrize("moment", [BEFORE_WRITE, AFTER_WRITE], ids=["before-write", "after-write"])


@pytest.fixture(scope="module")
def cluster(module_cluster):
    """A node behind `cluster.gate`."""
    cluster = module_cluster()
    with Gate(cluster.nodes[1]) as cluster.gate:
        yield cluster


@contextmanager
def expired_producers(cluster):
    """A log forgets its producers when it is opened within the block."""
    cluster.weir("config", "set", "brokers", "producer.id.expiration.ms=1")
    try:
        cluster.nodes[1].stop()
        cluster.nodes[1].start()
        yield
    finally:
        cluster.weir("config", "unset", "brokers", "producer.id.expiration.ms")


@both_moments
def test_a_stalled_redrive_meets_a_retry_and_a_discard(cluster, moment):
    queue = with_letters(cluster, ["a", "b", "c"])
    with stalled(cluster, moment, "queue", "redrive", queue) as redrive:
        retry = cluster.weir("dead-letter", "retry", 1, "--queue", queue, "--value", "fixed", check=False)
        discard = cluster.weir("dead-letter", "discard", 2, "--queue", queue, "--yes", check=False)
    sent, status = (["fixed", "a"], 0) if moment == BEFORE_WRITE else (["a", "b", "c"], 1)
    assert values(cluster, queue)[3:] == sent and dead(cluster, queue) == 0
    assert [it.returncode for it in (retry, discard, redrive.result())] == [status, status, 0]


@both_moments
def test_a_stalled_retry_meets_a_redrive(cluster, moment):
    queue = with_letters(cluster, ["a", "b"])
    with stalled(cluster, moment, "dead-letter", "retry", 1, "--queue", queue, "--value", "fixed") as retry:
        assert cluster.visitor().act(f"queues/{queue}/redrive").status == 200
    expected = (["a", "b"], 1) if moment == BEFORE_WRITE else (["fixed", "a"], 0)
    assert (cluster.weir("consume", "--queue", queue, "-e").split(), retry.result().returncode) == expected


def test_a_redrive_that_is_killed_between_two_batches_is_completed_after_a_restart(cluster):
    topic, letters = cluster.topic(partitions=2), cluster.topic("dlt")
    cluster.produce(letters, [{"value": str(n) * 150_000, "headers": connect(topic, n)} for n in range(5)])
    line = f"topic redrive {letters} --to {topic}"
    # The second run dies after it has fenced the first.
    with killed(cluster, [PRODUCE, PRODUCE], line), killed(cluster, [WRITE_TXN_MARKERS, SHARE_ACKNOWLEDGE], line):
        cluster.nodes[1].kill()
        cluster.nodes[1].start()
        assert cluster.json(*line.split())["sent"] == 3
    assert [value[0] for value in values(cluster, topic)] == list("01234")


def test_a_killed_redrive_is_not_repeated_after_its_producer_has_expired(cluster):
    queue = with_letters(cluster, ["a", "b"])
    with killed(cluster, AFTER_WRITE, f"queue redrive {queue} --max 1"):
        with expired_producers(cluster):
            assert values(cluster, queue)[2:] == ["a"]
        cluster.weir("queue", "redrive", queue)
    assert values(cluster, queue)[2:] == ["a", "b"]


def test_a_fenced_redrive_writes_nothing_after_its_fence_has_expired(cluster):
    queue = with_letters(cluster, ["a"])
    with stalled(cluster, BEFORE_WRITE, "queue", "redrive", queue) as late:
        cluster.weir("queue", "redrive", queue)
        # The restart makes it repeat its batch.
        with expired_producers(cluster):
            told = late.result().stderr
    assert values(cluster, queue) == ["a", "a"] and "producer.id.expiration.ms ago" in told


@pytest.mark.parametrize("decision", ["send", "discard"])
def test_letters_in_doubt_are_named_and_wait_for_a_decision(cluster, decision):
    queue, visitor = with_letters(cluster, list("abcd")), cluster.visitor()
    with killed(cluster, AFTER_WRITE, f"queue redrive {queue} --max 3"), expired_producers(cluster):
        cluster.weir("topic", "trim", queue, "--before", 7, "--yes")
    for line in (f"queue redrive {queue}", f"dead-letter retry 0 --queue {queue}"):
        told = cluster.weir(*line.split(), check=False).stderr
        assert f"dlq.{queue}-0 at 0 to 2: {queue}-0 no longer has" in told and "--in-doubt send" in told
    cluster.weir("dead-letter", "discard", 1, "--queue", queue, "--yes")
    page = visitor.act(f"queues/{queue}/redrive")
    assert page.status == 409 and "at 0, 2:" in page and values(cluster, queue) == [] and dead(cluster, queue) == 3
    if decision == "send":
        cluster.weir("queue", "redrive", queue, "--in-doubt", decision)
    else:
        assert "at 0, 2, which were in doubt" in visitor.act(f"queues/{queue}/redrive", {"in-doubt": decision}, sure=True)
    assert values(cluster, queue) == list("acd" if decision == "send" else "d") and dead(cluster, queue) == 0


def test_a_record_that_is_refused_does_not_make_the_next_run_repeat_the_others(laptop):
    large = os.urandom(1000).hex()
    queue = with_letters(laptop, ["a", large, "c"])
    laptop.weir("config", "set", "topic", queue, "max.message.bytes=500")
    assert "MESSAGE_TOO_LARGE" in laptop.weir("queue", "redrive", queue, check=False).stderr
    laptop.weir("config", "unset", "topic", queue, "max.message.bytes")
    laptop.weir("queue", "redrive", queue)
    assert values(laptop, queue)[3:] == ["a", large, "c"]


def test_simultaneous_redrives_share_the_letters(laptop):
    topic, letters = laptop.topic(partitions=2), laptop.topic("dlt")
    sent = [str(n) for n in range(3500)]
    laptop.produce(letters, [{"value": value, "headers": connect(topic, value)} for value in sent])
    with ThreadPoolExecutor() as pool:
        counts = pool.map(lambda _: laptop.json("topic", "redrive", letters, "--to", topic)["sent"], range(3))
    assert sum(counts) == len(sent) and values(laptop, topic) == sent


def test_a_closed_connection_does_not_pass_for_a_cluster_without_deliveries(cluster):
    def close(key, _):
        if key == DELIVERIES:
            raise ConnectionError

    topic, letters, queue = cluster.topic(partitions=2), cluster.topic("dlt"), unique("jobs")
    cluster.produce(letters, [{"value": "a", "headers": connect(topic, 0)}])
    cluster.weir("queue", "create", queue)
    cluster.gate.on_request = close
    for command in (["topic", "redrive", letters, "--to", topic], ["queue", "delete", queue, "--yes"]):
        assert "it closed the connection" in cluster.weir(*command, check=False).stderr
    assert values(cluster, topic) == []


def test_a_user_who_cannot_see_the_queues_topic_loses_no_letter_and_needs_only_write_on_it(secured):
    queue = with_letters(secured, ["a"])
    user = secured.user(
        f"--group {queue} --operation describe --operation describe-configs",
        f"--group {queue}.redrive --operation read",
        f"--topic dlq.{queue} --operation read",
    )
    for operation in ("describe", "write"):
        assert secured.weir("queue", "redrive", queue, user=user, check=False).returncode == 1
        assert dead(secured, queue) == 1
        secured.allow(user, f"--topic {queue} --operation {operation}")
    secured.weir("queue", "redrive", queue, user=user)
    assert values(secured, queue) == ["a", "a"]
