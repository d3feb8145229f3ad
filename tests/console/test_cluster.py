"""The overview, the history behind its charts, brokers and moves."""

import re
import time

import pytest
from harness import eventually, unique, words
from scenes import commit, slow_move

HOUR_MS = 3_600_000


def line(page, title):
    """Returns the values of a chart's first line, as the pointer shows them."""
    charts = {words(chart.strong): chart for chart in page.select(".chart")}
    return charts[title].b["data-values"].split("|")


def has_traffic(page):
    return set(line(page, "Bytes")) - {"0 B/s", "–", ""}


def old_records(count):
    return [{"value": b"x", "timestamp": int(time.time() * 1000) - 2 * HOUR_MS}] * count


def while_written(cluster, topics, look):
    """Repeats `look` beside a trickle of records, because a present rate lasts for one sample."""
    producer = cluster.producer()

    def attempt():
        for _ in range(5):
            for topic in topics:
                producer.produce(topic, bytes(1000))
            producer.flush(0.1)
            time.sleep(0.1)
        return look()

    return eventually(attempt)


@pytest.fixture(scope="module")
def lone(module_cluster):
    """A node on which no other file's topics and groups take the first ranks."""
    return module_cluster()


@pytest.mark.complaint(6)
def test_traffic_and_lag_are_drawn_over_time_without_another_server(lone):
    visitor, topic, group = lone.visitor(), lone.topic(), unique("group")
    lone.produce(topic, old_records(40))
    commit(lone, group, topic, [3])
    eventually(lambda: line(visitor.get(f"groups/{group}"), "Lag in offsets")[-1] == "37")
    eventually(lambda: line(visitor.get(f"groups/{group}"), "Lag in time")[-1].startswith("2h"))
    eventually(lambda: {row["Group"]: row["Lag"] for row in visitor.get().rows("groups")}[group] == "37")
    page = visitor.get()
    assert "offsets of all groups and deliveries" in page
    assert not (page.select("#health > .notice + .notice") and "is well" in page)

    commit(lone, group, topic, [40])
    eventually(lambda: line(visitor.get(f"groups/{group}"), "Lag in offsets")[-1] == "0")
    past = {"period": "long"}
    eventually(lambda: set(line(visitor.get(f"groups/{group}", past), "Lag in offsets")) - {"0", "–"})
    for path in ("", f"topics/{topic}", "brokers/1"):
        eventually(lambda path=path: has_traffic(visitor.get(path, past)))
    assert not has_traffic(visitor.get(f"topics/{lone.topic()}", past))
    assert visitor.get(period="long").texts(".choices [aria-current]") == ["36m"]
    assert visitor.get(period="<nonsense>").texts(".choices [aria-current]") == ["45s"]


def test_a_group_that_is_far_behind_is_named_and_its_name_stays_text(lone):
    visitor, topic, group = lone.visitor(), lone.topic(), unique("<i>`weir topic delete x`")
    lone.produce(topic, old_records(5))
    commit(lone, group, topic, [0])
    eventually(lambda: group in visitor.get())
    assert "with high lag" not in visitor.get(), "a group without members is no finding"
    consumer = lone.consumer(group)
    consumer.subscribe([topic])
    try:
        eventually(lambda: consumer.poll(0.2))
        page = eventually(lambda: f"with high lag: {group}" in (page := visitor.get()) and page)
    finally:
        consumer.close()
    assert not page.select("main i, #health p code")


def test_the_first_steps_work_and_a_history_that_is_off_says_so(new_cluster):
    cluster = new_cluster(settings={"console.history.interval.ms": 0})
    create, write, read = cluster.visitor().get().texts("#first-steps code")
    assert "hello" in cluster.shell(f"{create} && {write} && {read} --exit-at-end")
    page = cluster.visitor().get()
    assert "First steps" not in page and "The history is switched off" in page and page.facts["In"] == "–"


def test_the_rankings_deny_no_lag_or_traffic_before_the_first_sample(new_cluster):
    cluster = new_cluster(settings={"console.history.interval.ms": HOUR_MS})
    cluster.topic()
    page = cluster.visitor().get()
    # Samples follow the clock, so the hour may just have ended.
    assert page.texts(".empty strong").count("Not measured yet") == (2 if page.facts["In"] == "–" else 0)


def test_a_user_with_one_topic_sees_it_alone_and_is_denied_nothing(secured):
    mine, other, group = secured.topic(partitions=3), secured.topic(), unique("group")
    user = secured.user(f"--topic {mine} --operation read")
    visitor, admin = secured.visitor(user), secured.visitor()
    commit(secured, group, other, [0])
    while_written(secured, [other], lambda: line(admin.get(f"groups/{group}"), "Lag in offsets")[-1] not in ("0", "–"))
    assert not has_traffic(visitor.get())

    page = while_written(secured, [mine, other], lambda: (page := visitor.get()).rows("topics") and has_traffic(page) and page)
    assert [row["Topic"] for row in page.rows("topics")] == [mine] and page.facts["Topics"] == "1"
    assert other not in page.html and group not in page.html and "On disks" not in page
    assert page.texts("#zones h3") == ["zone-a", "zone-b", "zone-c"] and not page.select("#zones a")
    assert admin.get("clients/refusals", q=user.name).rows("refusals") == []


def test_a_broker_shows_its_role_directories_and_settings(secured):
    visitor = secured.visitor()
    roles = ["active controller", "voter", "voter"]
    eventually(lambda: sorted(visitor.get(f"brokers/{node}").facts["Metadata quorum"] for node in secured.nodes) == roles)
    eventually(lambda: len(visitor.get("brokers/2").rows("directories")) == 1)
    page = visitor.get("brokers/2/settings", q="broker.rack")
    assert page.rows("settings")[0]["Value"] == "zone-b" and "zone-b" in page.run_command()
    assert [visitor.get(f"brokers/{path}").status for path in ("9", "x", "9/settings")] == [404] * 3


def test_a_move_is_watched_and_called_off_and_a_broker_that_is_down_is_named(new_cluster):
    cluster = new_cluster(nodes=3)
    visitor = cluster.visitor()
    assert "Nothing moves" in visitor.get("moves")
    slow_move(cluster, "orders")
    [move] = eventually(lambda: visitor.get("moves").rows("moves"))
    assert (move["Partition"], move["From"], move["To"]) == ("orders-0", "brokers 1, 2", "brokers 1, 3")
    eventually(lambda: re.fullmatch(r"\d\d? %", visitor.get("moves").rows("moves")[0]["Copied"]))
    eventually(lambda: "1 partition moving" in visitor.get())
    eventually(lambda: visitor.get("brokers").rows("brokers")[2]["State"] == "in service")
    # Two brokers have 8 MB each, so only their sum is that large.
    eventually(lambda: (size := line(visitor.get(), "On disks")[-1]).endswith(" MB") and float(size[:-3]) >= 16)

    cluster.nodes[3].stop()
    eventually(lambda: visitor.get("moves").rows("moves")[0]["Copied"] == "waits for broker 3")
    gap = "This page lacks the figures of broker 3: it is down."
    page = eventually(lambda: gap in (page := visitor.get()).gaps and "1 broker out of service" in page and page)
    assert "weir cluster unregister 3" in page.texts("#health code")
    eventually(lambda: visitor.get().texts(".tile.down strong") == ["Broker 3"])
    eventually(lambda: visitor.get("brokers").rows("brokers")[2]["State"] == "down")
    eventually(lambda: all("Broker 3 is down" in visitor.get(path) for path in ("brokers/3", "brokers/3/settings")))

    form = eventually(lambda: visitor.get("moves").link("Cancel"))
    assert visitor.get(form).commands == ["weir partition cancel orders-0"]
    assert visitor.act(form).status == 400, "it asks first"
    assert visitor.act(form, sure=True).status == 200
    eventually(lambda: "Nothing moves" in visitor.get("moves"))
    eventually(lambda: "0:3" not in cluster.weir("config", "get", "topic", "orders"))
    assert visitor.act(form, sure=True).status == 400, "there is no move any more"


def test_a_serverless_cluster_shows_its_size_over_time_and_the_reason_for_each_change(new_cluster, lone):
    cluster = new_cluster(settings={"serverless.enable": "true", "serverless.brokers.max": 2})
    visitor = cluster.visitor()
    eventually(lambda: line(visitor.get(), "Brokers")[-1] == "1")
    cluster.weir("config", "set", "brokers", "serverless.brokers.min=2")
    reason = eventually(lambda: {row["Change"]: row["Reason"] for row in visitor.get().rows("decisions")}["1 → 2 brokers"])
    assert reason in cluster.weir("cluster", "autoscale")
    eventually(lambda: line(visitor.get(), "Brokers")[-1] == "2")
    assert not lone.visitor().get().select("#decisions")
    cluster.nodes[1].stop()
