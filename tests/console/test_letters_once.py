"""A dead letter is sent once and to its own queue, whichever command overlaps its redrive, and wherever that is stalled or killed."""

import os

import pytest
from harness import eventually, unique
from links.gate import Gate, killed, stalled
from test_letters import dead, values, with_letters, work
from test_queues import connect

PRODUCE, END_TXN, SHARE_ACKNOWLEDGE, DELIVERIES = 0, 26, 79, 20_018
# A redrive's first settlement proves its right to the bookmark, and its second revives the records.
BEFORE_REVIVAL, AFTER_REVIVAL = [SHARE_ACKNOWLEDGE] * 2, [SHARE_ACKNOWLEDGE] * 3
BEFORE_COMMIT, AFTER_COMMIT = [END_TXN], [END_TXN, SHARE_ACKNOWLEDGE]


@pytest.fixture(scope="module")
def cluster(module_cluster):
    """A node behind `cluster.gate`."""
    cluster = module_cluster()
    with Gate(cluster.nodes[1]) as cluster.gate:
        yield cluster


def crash(cluster):
    cluster.nodes[1].kill()
    cluster.nodes[1].start()


def connect_letters(cluster, sent):
    """Returns a topic, and the command that redrives these values to it."""
    topic, letters = cluster.topic(partitions=2), cluster.topic("dlt")
    cluster.produce(letters, [{"value": value, "headers": connect(topic, n)} for n, value in enumerate(sent)])
    return topic, ["topic", "redrive", letters, "--to", topic]


def test_a_second_queue_a_group_and_a_delivery_see_each_record_once(laptop):
    queue, copy = with_letters(laptop, ["a", "b"]), laptop.topic()
    laptop.weir("queue", "create", f"{queue}-archive", "--topic", queue)
    laptop.weir("delivery", "create", queue, "--to-topic", copy)
    laptop.weir("dead-letter", "retry", 1, "--queue", queue)
    assert {"sent": 1, "appended": 0}.items() <= laptop.json("queue", "redrive", queue).items()
    laptop.produce(queue, ["c"])
    assert work(laptop, queue) == work(laptop, f"{queue}-archive") == list("abc")
    assert laptop.weir("consume", queue, "--group", unique(), "--from", "earliest", "-e").split() == list("abc")
    eventually(lambda: values(laptop, copy) == list("abc"))


@pytest.mark.parametrize("moment", [BEFORE_REVIVAL, AFTER_REVIVAL], ids=["before", "after"])
def test_a_stalled_redrive_does_not_revive_jobs_that_are_done_since(cluster, moment):
    queue = with_letters(cluster, list("abc"))
    with stalled(cluster, moment, "queue", "redrive", queue) as late:
        cluster.weir("dead-letter", "retry", 1, "--queue", queue, check=False)
        assert cluster.visitor().act(f"queues/{queue}/redrive").status == 200
        assert work(cluster, queue) == list("abc")
    assert late.result().returncode == 0 and work(cluster, queue) == [] and dead(cluster, queue) == 0


def test_a_killed_redrive_is_not_repeated_after_a_crash(cluster):
    queue = with_letters(cluster, list("abc"))
    with killed(cluster, AFTER_REVIVAL, f"queue redrive {queue} --max 2"):
        assert work(cluster, queue) == ["a", "b"] and dead(cluster, queue) == 3
        crash(cluster)
        assert {"sent": 1, "redriven_before": 2}.items() <= cluster.json("queue", "redrive", queue).items()
    assert work(cluster, queue) == ["c"]


def test_only_a_letter_whose_original_is_gone_is_appended_and_the_command_says_so(laptop):
    queue = with_letters(laptop, list("abc"))
    laptop.weir("topic", "trim", queue, "--before", 1, "--yes")
    assert laptop.json("queue", "redrive", queue, "--dry-run")["appended"] == 1
    assert "as a new record, which every reader" in laptop.weir("queue", "redrive", queue, check=False).stderr
    assert work(laptop, queue) == values(laptop, queue) == list("bca")


def test_a_letter_does_not_revive_another_record_at_its_offset(laptop):
    queue = with_letters(laptop, ["failed"])
    laptop.weir("topic", "delete", queue, "--yes")
    laptop.weir("queue", "create", queue)
    laptop.produce(queue, ["paid"])
    assert work(laptop, queue) == ["paid"]
    laptop.weir("queue", "redrive", queue)
    assert work(laptop, queue) == ["failed"]


def test_a_correction_that_is_killed_after_its_commit_is_not_followed_by_its_original(cluster):
    queue = with_letters(cluster, ["a", "typo"])
    with killed(cluster, AFTER_COMMIT, f"dead-letter retry 1 --queue {queue} --value fixed"):
        eventually(lambda: values(cluster, queue)[2:] == ["fixed"])
        cluster.weir("queue", "redrive", queue)
    assert work(cluster, queue) == ["a", "fixed"]


@pytest.mark.parametrize(("moment", "left"), [(BEFORE_COMMIT, 3), (AFTER_COMMIT, 1)], ids=["before", "after"])
def test_a_killed_redrive_to_a_topic_is_completed_after_a_crash(cluster, moment, left):
    topic, redrive = connect_letters(cluster, "abc")
    with killed(cluster, moment, " ".join(redrive) + " --max 2"):
        crash(cluster)
        assert cluster.json(*redrive)["sent"] == left
    assert values(cluster, topic) == list("abc")


@pytest.mark.parametrize("moment", [[PRODUCE], BEFORE_COMMIT, AFTER_COMMIT], ids=["write", "commit", "bookmark"])
def test_a_redrive_to_a_topic_fences_one_that_is_stalled(cluster, moment):
    topic, redrive = connect_letters(cluster, "ab")
    with stalled(cluster, moment, *redrive) as late:
        cluster.weir(*redrive)
    assert moment == AFTER_COMMIT or "has taken over" in late.result().stderr
    assert values(cluster, topic) == ["a", "b"]


def test_a_letter_that_the_bookmark_cannot_mark_is_not_sent(laptop):
    topic, letters = laptop.topic(), laptop.topic("dlt")
    laptop.shell(f'seq 2000000 | "$0" produce {letters}')
    laptop.produce(letters, [{"value": "a", "headers": connect(topic, 0)}])
    assert "two million" in laptop.weir("dead-letter", "retry", 2_000_000, "--topic", letters, check=False).stderr
    assert values(laptop, topic) == []


def test_a_deleted_bookmark_lets_all_letters_of_a_topic_be_sent_again(laptop):
    topic, redrive = connect_letters(laptop, "ab")
    laptop.weir(*redrive)
    laptop.weir("group", "delete", f"{topic}.topic.redrive", "--yes")
    laptop.weir(*redrive)
    eventually(lambda: values(laptop, topic) == list("abab"))


def test_a_record_that_is_rejected_does_not_make_the_next_run_repeat_the_others(laptop):
    sent = ["a", "x" * 3000, os.urandom(1000).hex(), "d"]
    topic, redrive = connect_letters(laptop, sent)
    laptop.weir("config", "set", "topic", topic, "max.message.bytes=500")
    for _ in range(2):
        assert "MESSAGE_TOO_LARGE" in laptop.weir(*redrive, check=False).stderr
    laptop.weir("config", "unset", "topic", topic, "max.message.bytes")
    assert laptop.json(*redrive)["sent"] == 2
    assert laptop.weir("consume", topic, "--from", "earliest", "-e", "--read-uncommitted").split() == sent


def test_a_closed_connection_does_not_pass_for_a_cluster_without_deliveries(cluster):
    def close(key, _):
        if key == DELIVERIES:
            raise ConnectionError

    (topic, redrive), queue = connect_letters(cluster, "a"), unique("jobs")
    cluster.weir("queue", "create", queue)
    cluster.gate.on_request = close
    for command in (redrive, ["queue", "delete", queue, "--yes"]):
        assert "it closed the connection" in cluster.weir(*command, check=False).stderr
    assert values(cluster, topic) == []


def test_a_user_who_cannot_see_the_queues_topic_loses_no_letter_and_needs_only_read_on_it(secured):
    queue = with_letters(secured, ["a"])
    user = secured.user(
        f"--group {queue} --operation read --operation describe-configs",
        f"--group {queue}.redrive --operation read",
        f"--topic dlq.{queue} --operation read",
    )
    for operation in ("describe", "read"):
        assert secured.weir("queue", "redrive", queue, user=user, check=False).returncode == 1
        assert dead(secured, queue) == 1
        secured.allow(user, f"--topic {queue} --operation {operation}")
    secured.weir("queue", "redrive", queue, user=user)
    assert work(secured, queue) == ["a"]


def test_without_the_right_to_a_transaction_a_redrive_to_a_topic_needs_a_flag(secured):
    topic, redrive = connect_letters(secured, "a")
    user = secured.user(
        f"--group {topic}.topic.redrive --operation read",
        f"--topic {redrive[2]} --operation read",
        f"--topic {topic} --operation write",
        "--cluster --operation describe",
    )
    told = secured.weir(*redrive, user=user, check=False).stderr
    assert f"{topic}.topic.redrive.transaction" in told and "--at-least-once" in told and values(secured, topic) == []
    secured.weir(*redrive, "--at-least-once", user=user)
    assert values(secured, topic) == ["a"]
