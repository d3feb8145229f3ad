"""Workers of `weir consume --exec` and their queues, when a node freezes, a deploy stops them or the queue changes."""

import os
import signal
import subprocess
import time
from contextlib import contextmanager

import pytest
from harness import eventually, unique
from test_queues import queue_with


@contextmanager
def worker(cluster, queue, command, folder):
    """Runs a worker in `folder`, with its messages in the file `told`."""
    line = [cluster.binary, "consume", "--bootstrap", cluster.bootstrap, "--queue", queue, "--exec", command]
    with open(folder / "told", "ab") as told:
        process = subprocess.Popen(line, cwd=folder, stdin=subprocess.DEVNULL, stderr=told, start_new_session=True)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def lines(path):
    return path.read_text().splitlines() if path.exists() else []


def test_workers_leave_a_frozen_leader_before_their_requests_time_out(new_cluster, tmp_path):
    cluster = new_cluster(nodes=3)
    queue, log = queue_with(cluster, ["long"], "--lock", "1h", "--replication-factor", 3), tmp_path / "log"
    work = "if mkdir once; then trap 'echo stopped >> log; exit' TERM; echo first >> log; sleep 200 & wait; else echo second >> log; fi"
    frozen = cluster.nodes[cluster.json("topic", "describe", queue)[0]["partitions"][0]["leader"]].process
    with worker(cluster, queue, work, tmp_path), worker(cluster, queue, work, tmp_path):
        eventually(lambda: lines(log) == ["first"] and len(cluster.json("queue", "describe", queue)["consumers"]) == 2)
        frozen.send_signal(signal.SIGSTOP)
        try:
            eventually(lambda: sorted(set(lines(log))) == ["first", "second", "stopped"])
        finally:
            frozen.send_signal(signal.SIGCONT)
    assert "did not answer" not in (tmp_path / "told").read_text()


def test_a_worker_that_is_told_to_stop_keeps_the_lock_until_its_script_has_ended(laptop, tmp_path):
    queue, log = queue_with(laptop, ["job"]), tmp_path / "log"
    script = "trap 'echo signalled >> log' TERM; echo begun >> log; until [ -e go ]; do sleep 0.1; done"
    (tmp_path / "work.sh").write_text(script)
    for command, waiting in [("sh work.sh; true", 1), ("exec sh work.sh", 0)]:
        with worker(laptop, queue, command, tmp_path) as running:
            try:
                eventually(lambda: lines(log) == ["begun"])
                running.terminate()
                eventually(lambda: lines(log) == ["begun", "signalled"])
                assert not laptop.shell(f"timeout 3 {laptop.binary} consume --queue {queue} --max 1", check=False).stdout
                assert running.poll() is None
            finally:
                (tmp_path / "go").touch()
            running.wait()
        eventually(lambda waiting=waiting: [laptop.json("queue", "describe", queue)[it] for it in ("waiting", "held")] == [waiting, 0])
        for name in ("log", "go"):
            (tmp_path / name).unlink()


@pytest.mark.parametrize("end", [signal.SIGKILL, signal.SIGHUP], ids=["killed", "hung-up"])
def test_all_processes_of_a_command_end_with_their_worker(laptop, tmp_path, request, end):
    # Under nohup, the worker would inherit that SIGHUP is ignored.
    inherited = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    request.addfinalizer(lambda: signal.signal(signal.SIGHUP, inherited))
    queue, log = queue_with(laptop, ["job"]), tmp_path / "log"
    script = "trap 'echo signalled >> log' TERM; cat > value; echo begun >> log; until [ -e go ]; do sleep 0.1; done"
    (tmp_path / "work.sh").write_text(script)
    with worker(laptop, queue, "flock alive sh work.sh; true", tmp_path) as running:
        try:
            eventually(lambda: lines(log) == ["begun"])
            os.killpg(running.pid, end)
            eventually(lambda: lines(log) == ["begun", "signalled"])
            eventually(lambda: laptop.shell(f"flock -n {tmp_path}/alive true", check=False).returncode == 0)
        finally:
            (tmp_path / "go").touch()
    assert laptop.weir("consume", "--queue", queue, "--max", 1) == "job\n"


def test_a_queue_without_workers_counts_the_records_of_added_partitions(laptop):
    queue = queue_with(laptop, ["a"])
    laptop.weir("topic", "alter", queue, "--partitions", 3)
    laptop.settle()
    laptop.produce(queue, [{"value": "b", "partition": partition} for partition in (1, 2, 2)])
    eventually(lambda: laptop.json("queue", "describe", queue)["waiting"] == 4)
    assert laptop.json("queue", "purge", queue, "--yes")["purged"] == 4
    assert laptop.weir("consume", "--queue", queue, "--exit-at-end") == ""


def test_a_due_time_may_be_in_microseconds_or_nanoseconds_or_have_a_decimal_comma(laptop):
    now_ns = time.time_ns()
    times = [now_ns // 1000, now_ns, (now_ns + 3600 * 10**9) // 1000, now_ns + 3600 * 10**9, "2999-01-05T08:00:00,123456789+00:00"]
    records = [{"value": str(place), "headers": {"due": str(due)}} for place, due in enumerate(times)]
    queue = queue_with(laptop, [*records, "last"], "--not-before-header", "due")
    assert laptop.weir("consume", "--queue", queue, "--max", 3).split() == ["0", "1", "last"]
    eventually(lambda: laptop.json("queue", "describe", queue)["delayed"] == 3)


def test_a_queue_that_gets_another_topic_names_the_one_that_it_keeps(laptop):
    queue, other = queue_with(laptop, ["a"]), laptop.topic()
    told = laptop.weir("queue", "create", queue, "--topic", other, check=False).stderr
    assert f"also keeps topic {queue};" in told
    laptop.shell(told.split("`")[1])
    laptop.produce(other, ["b"])
    assert laptop.weir("consume", "--queue", queue, "--exit-at-end") == "b\n"


def test_the_bookmark_of_a_queue_is_not_lost_by_accident(laptop):
    queue = queue_with(laptop, ["a"])
    bookmark = f"{queue}.redrive"
    laptop.weir("consume", "--queue", queue, "--max", 1, "--exec", "exit 65")
    eventually(lambda: laptop.json("queue", "describe", queue)["dead"] == 1)
    laptop.weir("queue", "redrive", queue)
    for action in ("delete", "purge"):
        assert f"dead letters of queue {queue} " in laptop.weir("queue", action, bookmark, "--yes", check=False).stderr
    loss = f"redrive of queue {queue} sends settled dead letters again"
    assert loss in laptop.weir("group", "delete", bookmark, check=False).stderr
    assert loss in laptop.weir("group", "delete-offsets", bookmark, "--topic", f"dlq.{queue}", check=False).stderr
    assert "sends settled dead letters again" in laptop.visitor().preview(f"groups/{bookmark}/delete").html
    assert laptop.json("queue", "describe", queue)["dead"] == 0
    laptop.weir("group", "delete", bookmark, "--yes")
    eventually(lambda: laptop.json("queue", "describe", queue)["dead"] == 1)


def test_a_queue_whose_topic_was_deleted_tells_how_it_gets_one(laptop):
    topic, queue = laptop.topic(), unique("archive")
    laptop.weir("queue", "create", queue, "--topic", topic)
    remedy = f"`weir queue create {queue} --topic TOPIC`"
    laptop.weir("topic", "delete", topic, "--yes")
    eventually(lambda: remedy in laptop.weir("queue", "describe", queue, check=False).stdout)
    laptop.weir("topic", "create", topic)
    laptop.produce(topic, ["a"])
    assert remedy in laptop.weir("consume", "--queue", queue, "--exit-at-end", check=False).stderr
    assert remedy in laptop.weir("queue", "purge", queue, "--yes", check=False).stderr
    laptop.weir("queue", "create", queue, "--topic", topic)
    assert laptop.weir("consume", "--queue", queue, "--exit-at-end") == "a\n"
    laptop.weir("topic", "delete", topic, "--yes")
    eventually(lambda: remedy in laptop.weir("queue", "describe", queue, check=False).stdout)
    assert f"has no topic, and gets topic {queue};" in laptop.weir("queue", "create", queue, check=False).stderr


def test_a_record_that_no_worker_has_reached_is_not_called_due(laptop):
    queue = queue_with(laptop, ["a"], "--delay", "1h")
    note = "not due yet counts as waiting"
    eventually(lambda: note in laptop.weir("queue", "describe", queue))
    assert note in laptop.weir("queue", "list", queue, check=False).stderr
    page = laptop.visitor().get(f"queues/{queue}")
    assert note in page and "that is due" not in page
