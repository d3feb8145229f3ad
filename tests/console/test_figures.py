"""Figures and warnings in states where a plain number, or silence, would mislead."""

import pytest
from harness import eventually, metric, unique
from scenes import commit


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster()


def test_an_offset_beyond_the_end_has_no_lag(cluster):
    topic, group, visitor = cluster.topic(partitions=2), unique(), cluster.visitor()
    cluster.produce(topic, [{"value": "v", "partition": n % 2} for n in range(10)])
    commit(cluster, group, topic, [100, 5])
    eventually(lambda: [it["Lag"] for it in visitor.get(f"groups/{group}").rows("partitions")] == ["–", "0"])
    assert visitor.get(f"groups/{group}").facts["Lag"] == "–"
    assert [it["lag"] for it in cluster.json("group", "describe", group)[0]["partitions"]] == [None, 0]
    commit(cluster, group, topic, [100, 2])
    eventually(lambda: visitor.get(f"groups/{group}").facts["Lag"] == "≥ 3")


def test_a_mask_that_matches_nothing_is_refused_before_any_record_is_delivered(cluster):
    topic, visitor = cluster.topic(), cluster.visitor()
    cluster.produce(topic, ['{"customer": {"email": "a@example.com"}}'])
    fields = {"topic": topic, "target": "http", "http": cluster.closed_url}
    assert "No match" not in visitor.preview("new-delivery", fields, omit="customer.email")
    refused = visitor.act("new-delivery", fields, omit="email")
    assert refused.status == 400 and "email matches none of the topic's newest records (1 checked)" in refused
    assert visitor.get(f"deliveries/{topic}").status == 404
    assert "“Batch window” (--window)" in visitor.act("new-delivery", fields, window="soon")
    assert visitor.act("new-delivery", fields | {"optional-masks": "on"}, omit="email").status == 200


def test_more_replicas_in_sync_than_there_are_get_a_remark(cluster):
    for count in (1, 5):
        topic = cluster.topic(settings={"min.insync.replicas": count})
        for path in (f"topics/{topic}", f"topics/{topic}/settings"):
            assert (f"min.insync.replicas={count} acts as 1" in cluster.visitor().get(path)) == (count == 5)


def test_a_delivery_does_not_apply_its_positions_to_a_recreated_topic(cluster):
    topic, visitor = cluster.topic(), cluster.visitor()
    cluster.produce(topic, ["v"] * 5)
    cluster.weir("delivery", "create", topic, "--to-topic", cluster.topic())
    eventually(lambda: visitor.get(f"deliveries/{topic}").facts["Delivered"] == "5")
    cluster.weir("topic", "delete", topic)
    cluster.weir("topic", "create", topic)
    cluster.produce(topic, ["v"] * 3)
    eventually(lambda: "Stopped" in visitor.get(f"deliveries/{topic}"))
    eventually(lambda: not visitor.get(f"topics/{topic}").select("#groups tbody a"))
    eventually(lambda: metric(cluster.nodes[1], "delivery_lag", topic) == 3)
