"""Groups and transactions: lag, the reason for a standstill, rebalances, resets."""

import time
from contextlib import closing

import pytest
import scenes
from confluent_kafka import KafkaException, TopicPartition
from harness import PATIENCE_S, eventually, segment, unique


def group_at(cluster, topic, offset, name=None):
    """Returns a group without members that has committed `offset` in each partition."""
    name = name or unique("group")
    cluster.weir("group", "reset", name, "--topic", topic, "--to", offset, "--execute")
    return name


def described(cluster, group, field):
    return [partition[field] for partition in cluster.json("group", "describe", group)[0]["partitions"]]


def polling(consumer, condition):
    """Lets a consumer take part in its group until `condition` holds."""

    def attempt():
        consumer.poll(0.02)
        return condition()

    return eventually(attempt)


def transactional(cluster, name):
    producer = cluster.producer({"transactional.id": name, "transaction.timeout.ms": 600_000})
    producer.init_transactions(PATIENCE_S)
    return producer


def begin(producer, topic, partitions):
    producer.begin_transaction()
    for partition in partitions:
        producer.produce(topic, "paid", partition=partition)
    assert producer.flush(PATIENCE_S) == 0


def test_a_group_shows_its_lag_in_records_and_time_and_says_that_it_has_no_members(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    laptop.produce(topic, [{"value": "v", "timestamp": int(time.time() - 3.5 * 3600) * 1000}] * 5)
    group = group_at(laptop, topic, 2)
    page = eventually(lambda: (page := visitor.get(f"groups/{group}")).facts["Time lag"].startswith("3h") and page)
    assert "no members, and a lag of 3 offsets" in page.texts("#verdict")[0]
    assert [(row["Committed"], row["End"], row["Lag"]) for row in page.rows("partitions")] == [("2", "5", "3")]
    assert [(row["Group"], row["Lag"]) for row in visitor.get("groups", q=topic).rows("groups")] == [(group, "3")]
    assert visitor.get(f"queues/{group}").status == 404


def test_an_emptied_partition_loses_its_time_lag(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    laptop.produce(topic, [{"value": "v", "timestamp": int(time.time() - 3.5 * 3600) * 1000}] * 5)
    group = group_at(laptop, topic, 2)
    # The survey of all groups keeps the record's time.
    eventually(lambda: [row["Time lag"][:2] for row in visitor.get("groups", q=topic).rows("groups")] == ["3h"])
    laptop.weir("topic", "trim", topic, "--before", 5, "--yes")
    eventually(lambda: not visitor.get(f"groups/{group}").facts["Time lag"].startswith("3h"))
    assert (described(laptop, group, "lag"), described(laptop, group, "lag_ms")) == ([3], [None])


@pytest.mark.complaint(5)
def test_lag_reaches_zero_behind_a_transaction_marker_in_the_console_and_in_commands(secured):
    # The coordinator leads one of the partitions, and asks other brokers about the rest.
    topic, visitor = secured.topic(partitions=3), secured.visitor()
    producer = transactional(secured, unique("payments"))
    begin(producer, topic, range(3))
    producer.commit_transaction(PATIENCE_S)
    group = group_at(secured, topic, 1)
    eventually(lambda: described(secured, group, "end_offset") == [2, 2, 2])

    def all_show(lags):
        assert [row["Lag"] for row in visitor.get(f"groups/{group}").rows("partitions")] == list(map(str, lags))
        assert visitor.get("groups", q=group).rows("groups")[0]["Lag"] == str(sum(lags))
        return described(secured, group, "lag") == lags and secured.json("group", "list", group)[0]["lag"] == sum(lags)

    eventually(lambda: all_show([0, 0, 0]))
    eventually(lambda: "The group is up to date." in visitor.get(f"groups/{group}"))
    secured.produce(topic, [{"value": "later", "partition": 1}])
    eventually(lambda: all_show([0, 2, 0]))


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_the_timeline_tells_who_caused_a_rebalance_and_what_moved(laptop, protocol):
    topic, group, visitor = laptop.topic(partitions=2), unique("group"), laptop.visitor()

    def settled_after(cause, move):
        rows = visitor.get(f"groups/{group}/rebalances").rows("rebalances")
        rows = [row for row in rows if "till" in row["Cause"] and "till" in row["Moved"]]
        return any(cause in row["Cause"] and move in row["Moved"] and row["Duration"] != "Running" for row in rows)

    with closing(laptop.consumer(group, {"group.protocol": protocol, "client.id": "<b>till</b>"})) as consumer:
        consumer.subscribe([topic])
        polling(consumer, lambda: settled_after("joined", f"got {topic} [0, 1]"))
        [member] = visitor.get(f"groups/{group}").rows("members")
        assert (member["Client"], member["Partitions"]) == ("<b>till</b>", "2")
        for action in ("reset", "delete"):
            refused = visitor.act(f"groups/{group}/{action}", to="earliest", topic=topic, sure=True)
            assert refused.status == 400 and "in use by 1 member" in refused
    eventually(lambda: settled_after("left", f"lost {topic} [0, 1]"))


def test_a_reset_shows_its_effect_first_and_its_command_does_the_same(laptop):
    topic, visitor = laptop.topic(partitions=2), laptop.visitor()
    laptop.produce(topic, [{"value": "v", "partition": index % 2} for index in range(10)])
    group = group_at(laptop, topic, 3)
    path = f"groups/{group}/reset"
    rows = visitor.preview(path, to="earliest").rows("offsets")
    assert [(row["Old"], row["New"], row["Effect"]) for row in rows] == [("3", "0", "repeats 3")] * 2
    assert "5 instead of 99" in visitor.preview(path, to="99")
    assert visitor.act(path, to="earliest").status == 400
    wrong = [{}, {"to": "soon"}, {"to": "1", "shift": "1"}, {"to": "1", "topic": topic, "partitions": "0,7"}]
    assert [visitor.act(path, fields, sure=True).status for fields in wrong] == [400] * len(wrong)
    assert visitor.act(path, to="1", topic=unique(), sure=True).status == 404
    assert described(laptop, group, "committed_offset") == [3, 3]
    visitor.preview(path, shift="-2", topic=topic, partitions="1").run_command()
    assert described(laptop, group, "committed_offset") == [3, 1]
    assert visitor.act(path, to="latest", sure=True).status == 200
    assert described(laptop, group, "committed_offset") == [5, 5]


def test_a_group_with_any_name_is_deleted_only_after_a_confirmation(laptop):
    group, visitor = group_at(laptop, laptop.topic(), 0, unique("<script>a/../b")), laptop.visitor()
    path = f"groups/{segment(group)}"
    assert visitor.act(f"{path}/delete").status == 400
    page = visitor.get(path)
    assert page.status == 200 and group in page and "<script>a" not in page.html
    visitor.act(f"{path}/delete", sure=True)
    assert visitor.get(path).status == 404


def test_a_user_sees_no_group_and_no_topic_without_the_right_to_it(secured):
    shown, hidden = secured.topic(), secured.topic()
    group, other = group_at(secured, hidden, 0), group_at(secured, shown, 0)
    visitor = secured.visitor(secured.user(f"--group {group} --topic {shown} --operation describe"))
    with closing(secured.consumer(group)) as consumer:
        consumer.subscribe([shown, hidden])
        polling(consumer, lambda: len(consumer.assignment()) == 2)
        for path in ("groups", f"groups/{group}", f"groups/{group}/rebalances"):
            page = eventually(lambda path=path: shown in (page := visitor.get(path)) and page)
            assert hidden not in page.html and other not in page.html


def test_an_open_transaction_names_the_groups_that_it_holds_up_until_it_is_aborted(laptop):
    topic, name, visitor = laptop.topic(), unique("payments"), laptop.visitor()
    laptop.produce(topic, ["a", "b", "c"])
    producer = transactional(laptop, name)
    begin(producer, topic, [0, 0])
    early, held, beyond = (group_at(laptop, topic, offset) for offset in (0, 3, 5))
    assert held in visitor.get("transactions", q=name).rows("transactions")[0]["May block"]
    effects = {row["Group"]: row["Effect"] for row in visitor.get(f"transactions/{name}").rows("readers")}
    assert effects == {early: "Not reached yet", held: "Reached, no members", beyond: "Already past it"}
    with closing(laptop.consumer(held)) as consumer:
        consumer.subscribe([topic])
        polling(consumer, lambda: f"waits for the transaction {name}" in visitor.get(f"groups/{held}"))
        polling(consumer, lambda: "Blocked" in visitor.get(f"transactions/{name}"))
        assert visitor.act(f"transactions/{name}/abort").status == 400
        assert visitor.act(f"transactions/{name}/abort", sure=True).status == 200
        eventually(lambda: consumer.get_watermark_offsets(TopicPartition(topic, 0), PATIENCE_S) == (0, 6))
    with pytest.raises(KafkaException):
        producer.commit_transaction(PATIENCE_S)
    assert "no open transaction" in visitor.act(f"transactions/{name}/abort", sure=True)


def test_a_reset_to_the_last_records_counts_no_aborted_ones(laptop):
    topic, producer = laptop.topic(), transactional(laptop, unique())
    for end in [producer.commit_transaction, producer.commit_transaction, producer.abort_transaction]:
        begin(producer, topic, [0])
        end(PATIENCE_S)
    with closing(laptop.consumer(unique("group"))) as consumer:
        eventually(lambda: consumer.get_watermark_offsets(TopicPartition(topic, 0), PATIENCE_S)[1] == 6)
    with closing(laptop.consumer(group_at(laptop, topic, -1))) as consumer:
        assert consumer.committed([TopicPartition(topic, 0)], PATIENCE_S)[0].offset == 2


def test_names_of_30_kb_give_small_pages_and_each_link_leads_to_its_own_group(new_cluster):
    cluster = new_cluster()
    topic, visitor, long = cluster.topic(), cluster.visitor(), "<" * 30_000
    cluster.produce(topic, ["v"] * 3)
    for offset in (1, 2):
        scenes.commit(cluster, f"{long}{offset}", topic, [offset])
    producer = cluster.producer({"transactional.id": long})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce(topic, "v")
    producer.flush(PATIENCE_S)
    first, second = (link["href"] for link in visitor.get("groups").select("td a[href*='/groups/']"))
    [transaction] = [link["href"] for link in visitor.get("transactions").select("td a[href*='/transactions/']")]
    paths = ["", "groups", "search?q=%3C", f"topics/{topic}", "transactions", transaction]
    for page in map(visitor.get, paths + [first + tab for tab in ("", "/rebalances", "/reset", "/delete")]):
        assert (page.status, len(page.body) < 60_000) == (200, True), page.path[:100]
    assert visitor.get("sign-in", next=first, follow=False).location == first
    assert visitor.act(f"{first}/delete", sure=True).status == 200
    assert visitor.get(first).status == 404 and visitor.get(second).rows("partitions")[0]["Committed"] == "2"
    producer.purge()
