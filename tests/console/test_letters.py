"""Single dead letters of queues and topics: their page, and the forms and commands that retry and discard them."""

from concurrent.futures import ThreadPoolExecutor

import scenes
from harness import eventually
from test_queues import connect, queue_with, records


def with_letters(cluster, values):
    queue = queue_with(cluster, values)
    cluster.weir("consume", "--queue", queue, "--max", len(values), "--exec", "exit 65")
    eventually(lambda: dead(cluster, queue) == len(values))
    return queue


def dead(cluster, queue):
    return cluster.json("queue", "describe", queue)["dead"]


def values(cluster, topic):
    return [record["value"] for record in records(cluster, topic)]


def work(cluster, queue):
    """The values of the jobs that a queue has, which are finished afterwards."""
    return cluster.weir("consume", "--queue", queue, "-e").split()


def test_a_letter_is_corrected_or_discarded_and_no_redrive_sends_it_again(laptop):
    queue, visitor = with_letters(laptop, ["a", "b", "typo", "junk"]), laptop.visitor()
    letters = f"topics/dlq.{queue}/dead-letters/0"
    page = visitor.get(f"{letters}/2")
    assert "typo" in page and "rejected" in page.facts["Cause"] and page.link("Correct or retry").endswith("/2/retry")
    assert "--value fixed" in visitor.preview(f"{letters}/2/retry", value="fixed").commands[0]
    assert f"is in {queue}-0 again" in visitor.act(f"{letters}/2/retry", value="fixed")
    assert visitor.act(f"{letters}/3/discard").status == 400
    assert visitor.act(f"{letters}/3/discard", sure=True).status == 200
    assert [visitor.act(f"{letters}/{offset}/retry").status for offset in (2, 3, 9)] == [409, 409, 404]
    assert dead(laptop, queue) == 2
    states = [row["State"] for row in visitor.get(f"queues/{queue}/dead-letters").rows("letters")]
    assert states == ["Settled"] * 2 + ["Dead"] * 2

    assert "redrove 1 dead letter" in laptop.weir("queue", "redrive", queue, "--max", 1)
    assert "redrove 1 dead letter" in laptop.weir("queue", "redrive", queue)
    assert values(laptop, queue)[4:] == ["fixed"] and records(laptop, queue)[4]["headers"] == []
    assert dead(laptop, queue) == 0 and work(laptop, queue) == ["a", "b", "fixed"]


def test_simultaneous_retries_send_a_letter_once_and_its_mark_outlives_a_restart(new_cluster):
    cluster = new_cluster()
    queue = with_letters(cluster, ["a", "b"])
    with ThreadPoolExecutor() as pool:
        ends = pool.map(lambda _: cluster.weir("dead-letter", "retry", 1, "--queue", queue, check=False).returncode, range(4))
    assert sorted(ends) == [0, 1, 1, 1]
    cluster.nodes[1].stop()
    cluster.nodes[1].start()
    listed = eventually(lambda: cluster.json("dead-letter", "list", "--queue", queue))
    assert [(it["letter"], it["state"]) for it in listed] == [("1", "settled"), ("0", "dead")]
    assert cluster.json("dead-letter", "show", 0, "--queue", queue)["record"]["value"] == "a"
    assert work(cluster, queue) == ["b"]
    cluster.weir("queue", "redrive", queue)
    assert work(cluster, queue) == ["a"]


def test_send_again_of_a_letter_retries_it(laptop):
    queue, visitor = with_letters(laptop, ["a"]), laptop.visitor()
    form = f"topics/dlq.{queue}/records/0/0/again"
    assert visitor.get(form).select("[name=to]")[0]["value"] == queue
    assert visitor.act(form, to=queue).status == 200
    assert dead(laptop, queue) == 0 and work(laptop, queue) == ["a"] and len(records(laptop, f"dlq.{queue}")) == 1


def test_a_letter_replaces_no_later_record_of_a_compacted_topic(laptop):
    topic, dead_topic = laptop.topic(partitions=2), laptop.topic("dlt")
    laptop.weir("config", "set", "topic", topic, "cleanup.policy=compact")
    laptop.produce(topic, [{"key": "k", "value": value, "partition": 1} for value in ("old", "new")])
    laptop.produce(dead_topic, [{"key": "k", "value": "old", "headers": connect(topic, 0)}])
    refused = laptop.weir("dead-letter", "retry", 0, "--topic", dead_topic, check=False)
    assert "has a later record" in refused.stderr and values(laptop, topic) == ["old", "new"]
    laptop.weir("dead-letter", "retry", 0, "--topic", dead_topic, "--include-superseded")
    assert values(laptop, topic) == ["old", "new", "old"]


def test_a_form_that_writes_to_a_topic_names_its_deliveries_and_asks(laptop):
    queue, visitor = with_letters(laptop, ["a"]), laptop.visitor()
    scenes.delivery(laptop, f"{queue}-hook", queue)
    form = f"topics/dlq.{queue}/dead-letters/0/0/retry"
    assert f"{queue}-hook" in visitor.preview(form, value="fixed") and visitor.act(form, value="fixed").status == 400
    assert visitor.act(f"queues/{queue}/redrive").status == 200 and values(laptop, queue) == ["a"]
