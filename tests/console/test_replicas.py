"""Changes of a topic's replication factor, by the command and by the form. Brokers 1 and 4 share a zone."""

import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import PATIENCE_S, eventually, unique
from scenes import commit, partitions, throttled, values


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster(4, settings={"console.history.interval.ms": 0})


def new_topic(cluster, factor, count=1, records=()):
    topic = unique("topic")
    cluster.weir("topic", "create", topic, "--partitions", count, "--replication-factor", factor)
    cluster.settle()
    cluster.produce(topic, [{"value": value, "partition": it} for it in range(count) for value in records])
    return topic


def large_topic(cluster, count=1):
    """A throttle of 1 KiB lets none of its moves end."""
    return new_topic(cluster, 1, count, [bytes(200_000)] * 30)


def alter(cluster, topic, factor, *options):
    answer = cluster.json("topic", "alter", topic, "--replication-factor", factor, *options)
    cluster.settle()
    return answer


def rejection(cluster, topic, factor, *options):
    done = cluster.weir("topic", "alter", topic, "--replication-factor", factor, *options, check=False)
    assert done.returncode != 0, done
    return done.stderr


def in_sync(cluster, topic):
    return [len(it.isrs) for it in partitions(cluster, topic)]


def test_replicas_go_up_and_down_across_zones_and_the_leaders_stay(cluster):
    topic = new_topic(cluster, 1, 4, ["kept"])
    leaders = [it.leader for it in partitions(cluster, topic)]
    assert len(alter(cluster, topic, 3, "--validate-only")["moves"]) == 4 and in_sync(cluster, topic) == [1] * 4
    for factor, *options in ((3, "--throttle=50MiB"), (4,), (2,), (1, "--set=min.insync.replicas=1")):
        alter(cluster, topic, factor, *options)
        found = partitions(cluster, topic)
        assert [(it.leader, len(it.replicas), len(it.isrs)) for it in found] == [(it, factor, factor) for it in leaders]
        assert all(len({broker % 3 for broker in it.replicas}) == min(factor, 3) for it in found)
        assert not throttled(cluster, topic)
    assert alter(cluster, topic, 1)["moves"] == [] and values(cluster, topic) == ["kept"] * 4
    alter(cluster, topic, 2, "--partitions=5")
    assert in_sync(cluster, topic) == [2] * 5


def test_a_rejected_factor_names_cause_and_remedy_and_changes_nothing(cluster):
    topic = new_topic(cluster, 3)
    for factor, cause, remedy in ((5, "only 4 brokers", "choose 4 at most"), (1, "replicas is 2", "--set min.insync.replicas=1")):
        page = cluster.visitor().act(f"topics/{topic}/replicas", replicas=factor, sure=True)
        for words in (rejection(cluster, topic, factor, "--set=retention.ms=1d"), page):
            assert cause in words and remedy in words
    assert "replicas is 3" in rejection(cluster, topic, 2, "--set=min.insync.replicas=3")
    assert "INVALID_PARTITIONS" in rejection(cluster, topic, 2, "--partitions=1")
    for fields in ({"replicas": 0}, {"replicas": 2**64 - 1}, {"replicas": 4, "throttle": "0"}):
        assert cluster.visitor().act(f"topics/{topic}/replicas", fields).status == 400
    commit(cluster, unique("group"), topic, [0])
    cluster.settle()
    assert "it is internal" in rejection(cluster, "__consumer_offsets", 2)
    assert in_sync(cluster, topic) == [3] and "86400000" not in cluster.weir("config", "get", "topic", topic)


@pytest.mark.parametrize("options", [[], ["--throttle=50MiB"]], ids=["unthrottled", "faster"])
def test_an_interrupted_change_is_finished_by_the_next_which_leaves_no_throttle(cluster, options):
    topic = large_topic(cluster, 2)
    line = f"topic alter {topic} -r 3 --throttle 1KiB --at-a-time 1 --bootstrap {cluster.bootstrap}"
    contexts = {"WEIR_CONTEXTS_FILE": cluster.folder / "contexts.toml"}
    with subprocess.Popen([cluster.binary, *line.split()], env=contexts, stderr=subprocess.PIPE, text=True) as command:
        try:
            eventually(lambda: topic in cluster.weir("partition", "moves"))
            command.send_signal(signal.SIGINT)
            assert "run the command again" in command.communicate(timeout=PATIENCE_S)[1]
        finally:
            command.kill()
    cluster.settle()
    assert topic in throttled(cluster, topic) and "weir partition cancel" in rejection(cluster, topic, 2)
    assert len(alter(cluster, topic, 3, *options)["moves"]) == 2
    assert in_sync(cluster, topic) == [3, 3] and not throttled(cluster, topic)


def test_a_throttle_outlasts_another_topics_moves_and_the_form_replaces_it(cluster):
    slow, quick, visitor = large_topic(cluster), new_topic(cluster, 1), cluster.visitor()
    cluster.weir("partition", "move", f"{quick}-0={partitions(cluster, slow)[0].leader}", "--throttle=50MiB")
    assert visitor.act(f"topics/{slow}/replicas", replicas=4, throttle="1KiB").status == 200
    cluster.settle()
    # The first fetch of each new replica uses up its broker's rate for a quarter of an hour.
    eventually(lambda: sum(it.stat().st_size > 0 for it in cluster.folder.glob(f"nodes/*/data/{slow}-0/*.log")) > 1)
    cluster.weir("partition", "move", f"{quick}-0=1,2,3,4", "--throttle=1KiB")
    cluster.settle()
    assert throttled(cluster, slow, quick) == {slow, "1", "2", "3", "4"}
    assert visitor.act(f"topics/{slow}/replicas", replicas=4, throttle="50MiB").status == 200
    eventually(lambda: in_sync(cluster, slow) == [4] and not throttled(cluster, slow))


@pytest.mark.parametrize("is_cancelled", [False, True], ids=["ended", "cancelled"])
def test_a_lasting_throttle_outlasts_the_moves_of_the_form(cluster, is_cancelled):
    topic = large_topic(cluster)
    visitor = cluster.visitor()
    cluster.weir("topic", "alter", topic, "--set=leader.replication.throttled.replicas=*")
    cluster.weir("config", "set", "broker", 1, "leader.replication.throttled.rate=9000001")
    cluster.settle()

    def settings():
        rate = cluster.json("config", "get", "broker", 1, "leader.replication.throttled.rate")
        return rate, cluster.json("config", "get", "topic", topic)

    before = settings()
    try:
        assert visitor.act(f"topics/{topic}/replicas", replicas=4, throttle="1KiB" if is_cancelled else "50MiB").status == 200
        if is_cancelled:
            assert visitor.act(f"moves/{topic}/0/cancel", sure=True).status == 200
        cluster.settle()
        eventually(lambda: throttled(cluster, topic) == {topic, "1"} and settings() == before)
    finally:
        cluster.weir("partition", "unthrottle")


def test_a_drain_outlasts_the_deletion_of_a_topic_that_it_moves(new_cluster):
    cluster = new_cluster(2)
    topic = large_topic(cluster, 4)
    with ThreadPoolExecutor() as pool:
        drain = pool.submit(cluster.weir, "cluster", "drain", 2, "--throttle=1KiB", "--at-a-time=1")
        eventually(lambda: topic in cluster.weir("partition", "moves"))
        cluster.weir("topic", "delete", topic, "--yes")
        assert "has no replicas any more" in drain.result()
    eventually(lambda: not throttled(cluster))


def test_a_lower_factor_drops_the_replica_that_is_down(cluster):
    topic, alone = new_topic(cluster, 4, 4), new_topic(cluster, 1)
    cluster.weir("partition", "move", f"{alone}-0=4", "--throttle=50MiB")
    cluster.nodes[4].stop()
    try:
        eventually(lambda: in_sync(cluster, topic) == [3] * 4)
        alter(cluster, topic, 3)
        assert [sorted(it.replicas) for it in partitions(cluster, topic)] == [[1, 2, 3]] * 4
        assert "only 3 brokers" in rejection(cluster, topic, 4) and "has no leader" in rejection(cluster, alone, 2)
    finally:
        cluster.nodes[4].start()


@pytest.mark.parametrize("end", ["stop", "kill"])
def test_commands_do_without_a_broker_that_has_just_ended(cluster, end):
    topic, moved = new_topic(cluster, 1), new_topic(cluster, 1)
    cluster.weir("partition", "move", f"{topic}-0=1", f"{moved}-0=1", "--throttle=50MiB")
    lines = ["cluster dirs", f"topic alter {topic} -r 3", f"partition move {moved}-0=2 --throttle=50MiB"]
    getattr(cluster.nodes[4], end)()
    try:
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda line: cluster.weir(*line.split()), lines))
    finally:
        cluster.nodes[4].start()
