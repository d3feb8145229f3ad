"""Lines for partitions, the charts of deliveries, and sums that lack a broker."""

import scenes
from confluent_kafka import TopicPartition
from harness import eventually, unique


def lines(page):
    """Returns the values of each line by its label, oldest first."""
    return {key.bdi.get_text(): key.b["data-values"].split("|") for key in page.select(".chart .key")}


def newest(page):
    return {label: values[-1] for label, values in lines(page).items()}


def is_flat(values):
    return not set("".join(values)) & set("123456789")


def test_the_partitions_with_the_most_lag_have_their_own_lines(laptop):
    topic, group, visitor = laptop.topic(partitions=12), unique("group"), laptop.visitor()
    laptop.produce(topic, [{"value": "v", "partition": it} for it in range(12) for _ in range(it)])
    scenes.commit(laptop, group, topic, [0] * 12)
    address = visitor.get(f"groups/{group}").link("By partition")
    expected = {f"partition {it}": str(it) for it in range(4, 12)}
    eventually(lambda: newest(visitor.get(address)) == expected)

    laptop.produce(topic, [{"value": "v", "partition": 0}] * 50)
    del expected["partition 4"]
    eventually(lambda: newest(visitor.get(address)) == expected | {"partition 0": "50"})
    assert lines(visitor.get(address))["partition 0"][0] == "–", "its past is unknown, and no 0"


def test_no_line_shows_the_partition_of_a_hidden_topic(secured):
    shown, hidden, group = secured.topic(), secured.topic(), unique("group")
    secured.produce(shown, ["v"])
    secured.produce(hidden, ["v"] * 2)
    secured.commit(group, [TopicPartition(topic, 0, 0) for topic in (shown, hidden)])
    visitor = secured.visitor(secured.user(f"--group {group} --topic {shown} --operation describe"))
    address = visitor.get(f"groups/{group}").link("By partition")
    eventually(lambda: newest(secured.visitor().get(address)) == {f"{shown}-0": "1", f"{hidden}-0": "2"})
    assert newest(visitor.get(address)) == {"partition 0": "1"}
    assert "No sum is shown" in visitor.get(f"groups/{group}")


def test_a_hot_partition_stands_out_among_those_of_all_brokers(secured):
    topic, visitor = secured.topic(partitions=3), secured.visitor()
    address = visitor.get(f"topics/{topic}").link("By partition")

    def write_and_look():
        secured.produce(topic, [{"value": bytes(50_000), "partition": 1}, *({"value": "v", "partition": it} for it in (0, 2))])
        is_hot = {label: "K" in "".join(values).upper() for label, values in lines(visitor.get(address)).items()}
        assert is_hot == {"partition 0": False, "partition 1": True, "partition 2": False}
        return True

    eventually(write_and_look)


def test_a_delivery_shows_its_records_its_dead_letters_and_its_lag_over_time(new_cluster):
    cluster = new_cluster()
    topic, visitor = cluster.topic(), cluster.visitor()
    cluster.weir("delivery", "create", "table", "--topic", topic, "--table", "--interval", "1s")
    scenes.delivery(cluster, "blocked", topic)
    assert visitor.get("deliveries/table").select(".chart")
    cluster.produce(topic, ['{"total": 1}', '{"total": 2}', '{"total": '])
    eventually(lambda: not any(is_flat(lines(visitor.get("deliveries/table"))[it]) for it in ("delivered", "dead letters")))
    eventually(lambda: [newest(visitor.get(f"deliveries/{it}"))["lag"] for it in ("table", "blocked")] == ["0", "3"])
    assert is_flat(lines(visitor.get("deliveries/blocked"))["delivered"])


def test_a_sum_that_lacks_the_past_of_a_restarted_broker_is_a_lower_bound(new_cluster):
    cluster = new_cluster(nodes=2, settings={"console.history.interval.ms": 2000})
    topic, visitor = cluster.topic(partitions=2), cluster.visitor()

    def bounds(path):
        return "".join("≥" if "≥" in value else "=" for value in lines(visitor.get(path))["in"])

    eventually(lambda: bounds("").endswith("===="))
    cluster.nodes[2].stop()
    cluster.nodes[2].start()
    for path in ("", f"topics/{topic}"):
        eventually(lambda path=path: "≥≥" in (found := bounds(path)) and found.endswith("="))
        page = visitor.get(path)
        assert page.select(".chart .incomplete path") and "lower bound" in page
    assert "≥" not in bounds("brokers/1")


def test_lag_is_a_lower_bound_while_a_broker_is_down(new_cluster):
    cluster = new_cluster(nodes=3)
    topic, group, visitor = cluster.topic(), unique("group"), cluster.visitor()
    cluster.produce(topic, ["v"] * 5)
    scenes.commit(cluster, group, topic, [0])
    eventually(lambda: newest(visitor.get(f"groups/{group}"))["lag"] == "5")
    cluster.nodes[3].stop()
    for path in ("", f"groups/{group}"):
        eventually(lambda path=path: newest(visitor.get(path)).get("lag", "").startswith("≥"))


def test_a_group_with_a_hidden_topic_is_not_called_healthy(secured):
    shown, hidden, group = secured.topic(), secured.topic(), unique("group")
    secured.produce(hidden, ["v"])
    secured.commit(group, [TopicPartition(topic, 0, 0) for topic in (shown, hidden)])
    visitor = secured.visitor(secured.user(f"--group {group} --topic {shown} --operation describe"))
    eventually(lambda: [(it["Verdict"], it["Lag"]) for it in visitor.get("groups", q=group).rows("groups")] == [("unknown", "≥ 0")])
    assert "The whole lag is not known" in visitor.get(f"groups/{group}")
