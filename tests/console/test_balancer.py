"""The balancer on the Moves page and in the checks of health, and an operator's changes beside its moves."""

import pytest
from harness import eventually, unique
from scenes import partitions, throttled, values

# A rate at which no copy of RECORDS ends.
SLOW = {"balancer.interval.ms": 1000, "balancer.disk.max.percent": 99, "balancer.move.bytes.per.second": 1000}
RECORDS = [f"{number:020000}" for number in range(200)]


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster(3, secured=True, settings=SLOW)


def status(cluster):
    return cluster.json("cluster", "balancer")


@pytest.fixture
def moving(cluster):
    """A topic with two partitions on the brokers 1 and 2, and the index of the partition that the balancer copies to broker 3."""
    topic = unique("topic")
    cluster.weir("cluster", "drain", 3)
    cluster.weir("topic", "create", topic, "--partitions=2", "--replication-factor=2")
    cluster.settle()
    cluster.weir("cluster", "drain", 3)
    cluster.produce(topic, [{"value": value, "partition": it} for it in range(2) for value in RECORDS])
    cluster.weir("cluster", "undrain", 3)
    cluster.weir("config", "set", "brokers", "balancer.enable=true")
    [move] = eventually(lambda: status(cluster)["moving"])
    cluster.settle()
    yield topic, move["partition"]["partition"]
    cluster.weir("config", "set", "brokers", "balancer.enable=false")
    cluster.weir("topic", "delete", topic, "--yes")
    cluster.weir("partition", "unthrottle")


def test_the_page_explains_a_move_to_administrators_and_its_button_pins_the_partition(cluster, moving):
    topic, index = moving
    visitor = cluster.visitor()
    [decision] = eventually(lambda: visitor.get("moves").rows("decisions"))
    assert decision["Change"].startswith(f"{topic}-{index} moves from") and "broker 3 has 0" in decision["Reason"]
    page = visitor.get("moves")
    assert page.facts["State"].startswith("moving") and page.facts["Pinned by operators"] == "0 partitions"

    watcher = cluster.user("--cluster --operation describe")
    seen = cluster.visitor(watcher).get("moves")
    assert seen.status == 200 and "Balancer" not in seen and topic not in seen
    assert "needs Alter" in cluster.weir("partition", "unpin", "--all", user=watcher, check=False).stderr
    assert "needs Describe" in cluster.weir("cluster", "balancer", user=cluster.user(), check=False).stderr

    cluster.weir("config", "set", "broker", 3, "follower.replication.throttled.rate=1000")
    assert visitor.act(page.link("Cancel"), sure=True).status == 200
    eventually(lambda: visitor.get("moves").facts["Pinned by operators"] == "1 partition")
    assert throttled(cluster) == {"3"}
    cluster.weir("config", "set", "brokers", "balancer.enable=false")
    eventually(lambda: "Balancer" not in visitor.get("moves"))


@pytest.mark.parametrize("factor", [1, 3])
def test_another_replication_factor_replaces_the_balancers_move(cluster, moving, factor):
    topic, _ = moving
    assert [it["replication_factor"] for it in cluster.json("topic", "list")] == [2]
    assert cluster.visitor().get(f"topics/{topic}/replicas").select("[name=replicas]")[0]["value"] == "2"
    assert "2 replicas each" in cluster.visitor().get(f"topics/{topic}")
    assert cluster.json("topic", "alter", topic, "--replication-factor=2")["moves"] == []
    cluster.weir("topic", "alter", topic, "--replication-factor", factor, "--set=min.insync.replicas=1")
    eventually(lambda: [len(it.isrs) for it in partitions(cluster, topic)] == [factor] * 2)
    assert sorted(values(cluster, topic)) == sorted(RECORDS * 2) and status(cluster)["pinned"] == []


def test_a_throttled_move_counts_the_copy_that_it_takes_over(cluster, moving):
    topic, index = moving
    done = cluster.weir("partition", "move", f"{topic}-{index}=1,3", "--throttle=50MiB", check=False)
    assert done.returncode == 0 and "of 3.8 MiB" in done.stderr, done


def test_health_tells_of_a_problem_until_it_is_solved(new_cluster):
    cluster = new_cluster(2, settings=SLOW | {"balancer.enable": "true", "balancer.broker.lost.ms": 0})
    cluster.weir("topic", "create", "orders", "--partitions=1", "--replication-factor=2")
    cluster.nodes[2].stop()
    note = "Replicas of the lost broker 2 cannot be rebuilt"
    eventually(lambda: "the balancer has unsolved problems" in cluster.weir("health", check=False).stdout)
    assert note in cluster.weir("health", "-o", "json", check=False).stdout
    eventually(lambda: note in cluster.visitor().get())
    eventually(lambda: "orders-0 cannot be rebuilt" in cluster.visitor().get("moves"))
    cluster.nodes[2].start()
    eventually(lambda: "balancer" not in cluster.weir("health"))
