"""Queues on a standby: their settings, and each unfinished record."""

import time
from threading import Event

import pytest
from gate import Gate
from harness import PATIENCE_S, eventually, unique
from link import Link, filled, read, refusal, send

FETCH = 1


def queue_of(cluster, *options):
    name = unique("queue")
    cluster.weir("queue", "create", name, *options)
    return name


def add(cluster, queue, *jobs):
    send(cluster.producer(), queue, [job if isinstance(job, dict) else job.encode() for job in jobs])


def work(cluster, queue):
    """Accepts the available records, and returns them."""
    return cluster.weir("consume", "--queue", queue, "--exit-at-end").split()


def settings_of(cluster, queue):
    return {it["name"]: it["value"] for it in cluster.json("config", "get", "group", queue) if it["source"] == "group"}


def test_only_the_unfinished_records_are_delivered_after_a_failover(weir, here):
    queue = queue_of(weir, "--deliveries", 3, "--not-before-header", "due")
    later = {"value": b"later", "partition": 0, "headers": {"due": str(int(time.time() * 1000) + 3_600_000)}}
    add(weir, queue, "a", later, "b")
    assert weir.weir("consume", "--queue", queue, "--max", 2).split() == ["a", "b"]
    add(weir, queue, "c")
    link = Link(weir, here, f"(dlq.)?{queue}").create()
    link.until(queues=1)
    assert settings_of(here, queue) == settings_of(weir, queue) != {}
    weir.weir("config", "unset", "group", queue, "share.delivery.count.limit")
    link.until(lambda _: settings_of(here, queue) == settings_of(weir, queue))
    link.promote()
    add(here, queue, "d")
    assert here.weir("consume", "--queue", queue, "--max", 2).split() == ["c", "d"]
    link.until()
    assert "0 waiting, 0 held, 1 delayed" in here.weir("queue", "describe", queue)


def test_progress_beyond_the_copy_skips_none_of_the_standbys_records(weir, here):
    queue = queue_of(weir)
    add(weir, queue, "a")
    link = Link(weir, here, f"(dlq.)?{queue}").create()
    link.has_copied(queue)
    link.command("alter", "--throttle", "1KiB")
    add(weir, queue, "x" * 500_000)
    link.has_copied(queue)
    add(weir, queue, "lost", "lost")
    assert len(work(weir, queue)) == 4
    link.until(lambda it: it["lag"] == 2, queues=1)
    link.promote("--force")
    add(here, queue, "b", "c", "d")
    assert work(here, queue) == ["b", "c", "d"]


def test_a_queue_that_has_run_here_keeps_its_progress(weir, here):
    queue = queue_of(weir)
    add(weir, queue, "a", "b")
    link = Link(weir, here, f"(dlq.)?{queue}").create()
    link.has_copied(queue)
    link.until(queues=1)
    assert work(here, queue) == ["a", "b"]
    link.left_behind(f"share group {queue}", "has made progress here")
    assert work(here, queue) == []


def test_a_copied_queue_refuses_changes_until_its_promotion(weir, here):
    queue = queue_of(weir)
    add(weir, queue, "poison")
    weir.weir("consume", "--queue", queue, "--max", 1, "--exec", "exit 65")
    eventually(lambda: read(weir, f"dlq.{queue}"))
    add(weir, queue, "a", "b")
    link = Link(weir, here, f"(dlq.)?{queue}").create()
    link.has_copied(queue)
    link.has_copied(f"dlq.{queue}")
    link.until(queues=1)
    for command in (
        ["queue", "purge", queue, "--yes"],
        ["queue", "purge", queue, "--dead-letters", "--yes"],
        ["queue", "delete", queue, "--yes"],
        ["queue", "delete", queue, "--keep-topics", "--yes"],
        ["queue", "redrive", queue],
        ["dead-letter", "retry", 0, "--queue", queue],
        ["dead-letter", "discard", 0, "--queue", queue, "--yes"],
    ):
        words = refusal(here, *command)
        assert "copy that is not promoted" in words and "at the source" in words, command
    visitor, letter = here.visitor(), f"topics/dlq.{queue}/dead-letters/0/0"
    visitor.wait_for(f"queues/{queue}")
    for form in (f"{letter}/discard", f"{letter}/retry", *(f"queues/{queue}/{it}" for it in ("redrive", "reset", "delete"))):
        page = visitor.act(form, {"to": "latest"} if form.endswith("reset") else {}, sure=True)
        assert page.status == 409 and "copy that is not promoted" in page, form
    link.promote()
    assert here.json("queue", "purge", queue, "--dead-letters", "--yes")["purged"] == 1
    assert work(here, queue) == ["a", "b"]
    here.weir("queue", "delete", queue, "--yes")


def test_a_letter_stays_dead_until_the_copy_has_its_corrected_record(new_cluster, here):
    source = new_cluster()
    with Gate(source.nodes[1]) as gate:
        queue = queue_of(source)
        add(source, queue, "poison")
        source.weir("consume", "--queue", queue, "--max", 1, "--exec", "exit 65")
        eventually(lambda: read(source, f"dlq.{queue}"))
        link = Link(source, here, f"(dlq.)?{queue}").create()
        link.has_copied(queue)
        link.has_copied(f"dlq.{queue}")
        link.until(queues=1)
        # The link gets no more records, but its rounds go on.
        is_held, is_released = Event(), Event()

        def hold(key, request):
            if key == FETCH and link.name.encode() in request:
                is_held.set()
                is_released.wait()

        gate.on_request = hold
        assert is_held.wait(PATIENCE_S)
        source.weir("dead-letter", "retry", 0, "--queue", queue, "--value", "corrected", "--yes")
        source.weir("config", "set", "group", f"{queue}.redrive", "share.backoff.ms=7")
        eventually(lambda: settings_of(here, f"{queue}.redrive"))
        assert len(read(here, queue)) == 1 and here.json("queue", "describe", queue)["dead"] == 1
        is_released.set()
        eventually(lambda: here.json("queue", "describe", queue)["dead"] == 0)
        link.promote()


def test_a_redriven_record_is_delivered_after_a_failover(weir, here):
    queue = queue_of(weir)
    add(weir, queue, "poison")
    weir.weir("consume", "--queue", queue, "--max", 1, "--exec", "exit 65")
    link = Link(weir, here, f"(dlq.)?{queue}").create()
    link.until(queues=1)
    eventually(lambda: here.json("queue", "describe", queue)["dead"] == 1)
    weir.weir("queue", "redrive", queue)
    eventually(lambda: here.json("queue", "describe", queue)["dead"] == 0)
    link.promote()
    assert work(here, queue) == ["poison"]


def test_progress_follows_the_way_back_and_a_rewind(weir, here):
    queue = queue_of(weir)
    topics = f"(dlq.)?{queue}"
    add(weir, queue, "a")
    assert work(weir, queue) == ["a"]
    add(weir, queue, "b")
    link = Link(weir, here, topics).create()
    link.promote()
    add(here, queue, "test")
    assert work(here, queue) == ["b", "test"]
    assert link.json("rewind", "--yes")["groups"] == [queue]
    add(weir, queue, "c")
    link.promote()
    assert work(here, queue) == ["b", "c"]
    add(here, queue, "d")
    Link(here, weir, topics).create("--reverse").promote()
    assert work(weir, queue) == ["d"]


@pytest.mark.long
def test_a_share_group_of_apache_kafka_is_named_as_left_behind(new_kafka, here):
    kafka = new_kafka(settings={f"share.coordinator.state.topic.{key}": 1 for key in ("replication.factor", "min.isr", "num.partitions")})
    topic, group = filled(kafka), unique("workers")
    kafka.weir("config", "set", "group", group, "share.auto.offset.reset=earliest")
    kafka.weir("consume", "--queue", group, topic, "--max", 1)
    link = Link(kafka, here, topic).create()
    link.left_behind(f"share group {group}", "not copied", "weir group reset")
    link.promote()
