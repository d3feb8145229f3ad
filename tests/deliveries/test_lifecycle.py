"""A delivery from its creation to its deletion, and through failures and changes of the cluster."""

import base64
import shutil
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import PATIENCE_S, eventually, metric, unique
from rig import nodes_of, rows, until


def create(cluster, name, endpoint, *options):
    return cluster.json("delivery", "create", name, "--http", endpoint.url, "--wait", "0s", *options)


def refusal(cluster, *arguments, user=None):
    done = cluster.weir("delivery", *arguments, user=user, check=False)
    assert done.returncode, done.stdout
    return " ".join(done.stderr.split())


def values(endpoint):
    batches = [batch for call in list(endpoint.calls) for batch in call.json()["records"].values()]
    return [base64.b64decode(record["value"]).decode() for batch in batches for record in batch]


def passes(cluster, topic, endpoint, partitions=1):
    """Writes a record to each partition, and waits for their calls. Returns their values."""
    sent = [unique("value") for _ in range(partitions)]
    cluster.produce(topic, [{"value": value, "partition": index} for index, value in enumerate(sent)])
    eventually(lambda: set(sent) <= set(values(endpoint)))
    return sent


def health(cluster):
    return " ".join(cluster.weir("health", check=False).stdout.split())


def test_the_start_is_fixed_at_creation_and_later_partitions_start_at_zero(laptop, endpoint):
    name = laptop.topic()
    laptop.produce(name, ["old"])
    create(laptop, name, endpoint)
    laptop.weir("delivery", "pause", name)
    laptop.weir("topic", "alter", name, "--partitions", 2)
    laptop.produce(name, [{"value": "a", "partition": 0}, {"value": "b", "partition": 1}])
    until(laptop, name, status="paused", lag=2)
    eventually(lambda: metric(laptop.nodes[1], "delivery_lag", name) == 2)
    assert not endpoint.calls
    laptop.weir("delivery", "resume", name)
    until(laptop, name, status="running", lag=0)
    laptop.weir("topic", "alter", name, "--partitions", 3)
    sent = passes(laptop, name, endpoint, 3)
    assert set(values(endpoint)) == {"a", "b", *sent}


def test_a_start_at_a_time_and_a_new_start(laptop, endpoint):
    name, now_ms = laptop.topic(), int(time.time() * 1000)
    laptop.produce(name, [{"value": "early", "timestamp": now_ms - 7_200_000}, "late"])
    create(laptop, name, endpoint, "--from", "1h")
    until(laptop, name, lag=0)
    laptop.weir("delivery", "alter", name, "--batch-records", 5)
    laptop.weir("delivery", "alter", name, "--from", "beginning")
    assert until(laptop, name, lag=0)["counts"]["records"] == 3
    assert values(endpoint) == ["late", "early", "late"]


def test_a_new_start_does_not_double_the_rows_of_a_table(laptop):
    name = laptop.topic()
    laptop.produce(name, ['{"n": 0}'])
    laptop.weir("delivery", "create", name, "--table", "--interval", "1s", "--wait", "0s")
    until(laptop, name, lag=0)
    assert "delivery pause" in refusal(laptop, "alter", name, "--from", "end")
    laptop.weir("delivery", "pause", name)
    assert "twice" in refusal(laptop, "alter", name, "--from", "beginning")
    laptop.produce(name, ['{"n": 1}'])
    laptop.weir("delivery", "alter", name, "--from", "end")
    laptop.weir("delivery", "resume", name)
    laptop.produce(name, ['{"n": 2}'])
    assert [row["n"] for row in rows(laptop, name.replace("-", "_"), 2)] == [0, 2]


def test_racing_creations_make_one_delivery(secured, endpoint):
    name = secured.topic()
    with ThreadPoolExecutor(6) as pool:
        outcomes = list(pool.map(lambda _: create(secured, name, endpoint), range(6)))
    assert sum(outcome["changed"] for outcome in outcomes) == 1
    assert "exists with other options" in refusal(secured, "create", name, "--http", endpoint.url, "--window", "1s")


def test_dead_letters_form_no_circle(laptop, endpoint):
    one, other = laptop.topic(), laptop.topic()
    create(laptop, one, endpoint, "--dead-letters", other)
    assert "cycle" in refusal(laptop, "create", other, "--http", endpoint.url, "--dead-letters", one)
    create(laptop, other, endpoint)
    assert "cycle" in refusal(laptop, "alter", other, "--dead-letters", one)


def test_delete_returns_after_a_stuck_job_has_ended_and_leaves_nothing(laptop, endpoint):
    name, release = laptop.topic(), threading.Event()
    create(laptop, name, endpoint)
    passes(laptop, name, endpoint)
    eventually(lambda: name in laptop.weir("group", "describe", f"__weir_delivery.{name}"))
    endpoint.answer = lambda _: release.wait(PATIENCE_S) and (200, b"")
    passes(laptop, name, endpoint)
    laptop.weir("delivery", "delete", name, "--yes")
    assert metric(laptop.nodes[1], "delivery_state", name) == 0
    release.set()
    assert "no delivery" in refusal(laptop, "describe", name)
    create(laptop, name, endpoint)
    assert until(laptop, name, lag=0)["counts"]["records"] == 0


def test_health_tells_of_a_wait_and_of_dead_letters(laptop, endpoint):
    name = laptop.topic()
    create(laptop, name, endpoint, "--max-attempts", 1)
    endpoint.stop()
    laptop.produce(name, ["a"])
    until(laptop, name, status="waiting", lag=1)
    eventually(lambda: f"delivery {name} waits" in health(laptop))
    endpoint.answer = lambda _: (400, b"")
    endpoint.start()
    assert until(laptop, name, status="running", lag=0)["counts"]["dead_letters"] == 1
    eventually(lambda: f"delivery {name} has written dead letters" in health(laptop))


def test_small_deliveries_spread_over_the_nodes(secured, endpoint):
    topic = secured.topic()
    for number in range(8):
        create(secured, f"spread-{number}", endpoint, "--topic", topic)
    eventually(lambda: {delivery["partitions"][0]["node"] for delivery in secured.json("delivery", "list")} == {1, 2, 3})


def test_a_node_has_no_threads_before_the_first_delivery_and_goes_on_after_restarts(new_cluster, endpoint):
    # The settings for the groups of applications must not hold a delivery up.
    cluster = new_cluster(settings={"group.initial.rebalance.delay.ms": 250_000, "group.min.session.timeout.ms": 250_000})
    name, node = cluster.topic(), cluster.nodes[1]

    def has_threads():
        names = cluster.shell(f"cat /proc/{node.process.pid}/task/*/comm", check=False).stdout
        return "weir-delivery" in names

    assert cluster.json("delivery", "list") == [] and not has_threads()
    create(cluster, name, endpoint)
    assert has_threads()
    sent = passes(cluster, name, endpoint)
    node.stop()
    node.start()
    sent += passes(cluster, name, endpoint)
    until(cluster, name, lag=0)
    node.kill()
    node.start()
    sent += passes(cluster, name, endpoint)
    assert until(cluster, name, lag=0)["counts"]["records"] == 3
    assert values(endpoint) == sent


@pytest.mark.parametrize("blow", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "frozen"])
def test_others_take_over_from_the_leader_of_the_state_until_it_is_back(new_cluster, endpoint, blow):
    cluster = new_cluster(nodes=3, settings={"broker.session.timeout.ms": 5_000})
    name = cluster.topic(partitions=6)
    eventually(lambda: create(cluster, name, endpoint))
    eventually(lambda: nodes_of(cluster, name) == {1, 2, 3})
    passes(cluster, name, endpoint, 6)
    state = cluster.producer().list_topics(timeout=PATIENCE_S).topics["__weir_deliveries"]
    victim = cluster.nodes[state.partitions[0].leader]
    others = {1, 2, 3} - {victim.id}
    cluster.bootstrap = cluster._environment["WEIR_BOOTSTRAP"] = cluster.nodes[min(others)].address
    victim.process.send_signal(blow)
    eventually(lambda: nodes_of(cluster, name) == others)
    until(cluster, name, lag=0, silent_nodes=[victim.id])
    passes(cluster, name, endpoint, 6)
    eventually(lambda: f"Node {victim.id} has not confirmed" in cluster.shell(f"weir delivery pause {name} 2>&1"))
    eventually(lambda: cluster.json("delivery", "resume", name))
    if blow == signal.SIGKILL:
        victim.kill()
        victim.start()
    else:
        victim.process.send_signal(signal.SIGCONT)
    eventually(lambda: nodes_of(cluster, name) == {1, 2, 3})
    passes(cluster, name, endpoint, 6)
    until(cluster, name, status="running", lag=0)


def test_a_node_that_joins_gets_a_share_and_hands_it_back(new_cluster, endpoint):
    cluster = new_cluster(nodes=4)
    cluster.nodes[4].stop()
    name = cluster.topic(partitions=4)
    create(cluster, name, endpoint)
    for change, nodes in ((cluster.nodes[4].start, {1, 2, 3, 4}), (cluster.nodes[4].stop, {1, 2, 3})):
        change()
        eventually(lambda nodes=nodes: nodes_of(cluster, name) == nodes)
        passes(cluster, name, endpoint, 4)


def test_a_restored_cluster_calls_nobody_until_a_user_resumes(new_cluster, endpoint, tmp_path):
    cluster = new_cluster(settings={"bucket.url": tmp_path, "bucket.upload.interval.ms": 1000})
    name, node = cluster.topic(), cluster.nodes[1]
    create(cluster, name, endpoint)
    sent = passes(cluster, name, endpoint)
    until(cluster, name, lag=0)
    stored_s = time.time()
    eventually(lambda: metric(node, "backup_timestamp_seconds") > stored_s + 1)
    node.kill()
    shutil.rmtree(node.folder / "data")
    node.launch("--restore")
    eventually(node.is_ready)
    cluster.produce(name, ["after"])
    until(cluster, name, status="stopped", lag=1)
    eventually(lambda: f"weir delivery resume {name}" in health(cluster))
    assert values(endpoint) == sent
    cluster.weir("delivery", "resume", name)
    until(cluster, name, status="running", lag=0)
    assert values(endpoint) == [*sent, "after"]
