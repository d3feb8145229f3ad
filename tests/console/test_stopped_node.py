"""An orderly stop of a node with an only replica. Unlike after a crash, the metadata still name it as the leader."""

from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
import shop
from confluent_kafka.admin import NewTopic
from harness import PATIENCE_S, eventually
from scenes import commit
from test_topics import create


@pytest.fixture(scope="module")
def cluster(module_cluster):
    """Node 2 has stopped, with the only replica of split-1. The group has a lag of 1 in each partition."""
    cluster = module_cluster(nodes=2, settings=shop.SQL)
    policies = {"split": "delete", "state": "compact"}
    create(cluster, [NewTopic(name, 2, replica_assignment=[[1], [2]], config={"cleanup.policy": it}) for name, it in policies.items()])
    cluster.produce("split", [{"value": "{}", "partition": index} for index in (0, 1)])
    commit(cluster, "readers", "split", [0, 0])
    cluster.weir("queue", "create", "split")
    cluster.nodes[2].stop()
    eventually(lambda: "1 of 2 partitions: no leader" in cluster.visitor().get("topics/split"))
    return cluster


def test_a_lag_without_the_offline_partition_is_a_lower_bound(cluster):
    visitor = cluster.visitor()
    # The coordinator may remember the end of split-1.
    eventually(lambda: visitor.get("groups/readers").facts.get("Lag") in ("≥ 1", "≥ 2"))


def test_the_sums_of_a_topic_say_that_they_lack_the_offline_partition(cluster):
    for path in ("topics/split", "topics/split/delete"):
        facts = cluster.visitor().get(path).facts
        assert facts["Offset count"] == "≥ 1" and facts["On disk"].startswith("≥ ")
    assert "compaction (1 of 2 partitions reported): " in cluster.weir("topic", "describe", "state")


def test_commands_show_the_other_partitions(cluster):
    assert [it["leader"] for it in cluster.json("topic", "describe", "split")[0]["partitions"]] == [1, None]
    assert [it["lag"] for it in cluster.json("group", "describe", "readers")[0]["partitions"]] == [1, None]


@pytest.mark.parametrize("command", [["list"], ["describe", "split"]])
def test_the_sums_of_a_queue_say_that_they_lack_the_offline_partition(cluster, command):
    assert "queue split: the sums omit 1 of 2 partitions" in cluster.weir("queue", *command, check=False).stderr


def test_a_query_names_the_offline_partition_and_the_next_step(cluster):
    page = cluster.visitor().get("sql", q="select count(*) from split")
    assert "split-1 has no leader" in page and "weir consume split --partition N" in page


def ask_stoppable(node, query=""):
    try:
        answer = urlopen(f"http://{node.settings['http.listener']}/health/stoppable{query}", timeout=PATIENCE_S)
    except HTTPError as refusal:
        answer = refusal
    with answer:
        return answer.status, answer.read().decode()


def test_a_node_is_not_stoppable_while_a_topic_or_the_quorum_cannot_spare_it(new_cluster):
    cluster = new_cluster(nodes=2)
    status, text = ask_stoppable(cluster.nodes[1])
    assert status == 503 and "the quorum has no voter to spare" in text
    assert ask_stoppable(cluster.nodes[2]) == (200, "stoppable\n")
    shapes = {"alone": ([2], 1), "strict": ([1, 2], 2), "safe": ([1, 2], 1), "elsewhere": ([1], 1)}
    create(cluster, [NewTopic(name, 1, replica_assignment=[on], config={"min.insync.replicas": n}) for name, (on, n) in shapes.items()])
    for query, expected in [("", 503), ("?allow=outage", 200)]:
        status, text = ask_stoppable(cluster.nodes[2], query)
        assert status == expected and "offline or reject acks=all: alone, strict\n" in text
