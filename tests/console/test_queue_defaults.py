"""With default settings a queue loses no job and runs no aborted one, however it is made or looked at."""

import json

import pytest
from confluent_kafka.admin import NewTopic
from harness import eventually, unique
from test_letters import dead, values, work
from test_queues import queue_with
from test_topics import create

QUICK_RETENTION = {"log.retention.check.interval.ms": 100}


def declare(cluster, name, settings=None):
    document = {"topics": [{"name": name}], "queues": [{"name": name, "settings": settings or {}}]}
    cluster.weir("apply", "-", input=json.dumps(document))
    cluster.weir("apply", "-", "--check", input=json.dumps(document))


def test_a_declared_queue_is_the_same_as_a_created_one(laptop):
    declared, created, bare = unique("jobs"), unique("jobs"), unique("jobs")
    declare(laptop, declared)
    laptop.weir("queue", "create", created)
    settings = [json.dumps(laptop.json("queue", "describe", it)["settings"]).replace(it, "") for it in (declared, created)]
    assert settings[0] == settings[1]
    laptop.produce(declared, ["a"])
    laptop.weir("consume", "--queue", declared, "-e", "--exec", "exit 1")
    eventually(lambda: dead(laptop, declared) == 1)
    declare(laptop, bare, {"errors.deadletterqueue.topic.name": ""})
    assert dead(laptop, bare) is None


def test_no_command_reads_an_aborted_record(laptop):
    queue, joined = queue_with(laptop, []), unique("joined")
    laptop.weir("config", "set", "group", joined, "share.auto.offset.reset=earliest")
    producer = laptop.producer({"transactional.id": unique()})
    producer.init_transactions()
    for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction), ("open", None)]:
        producer.begin_transaction()
        producer.produce(queue, value)
        producer.flush()
        if end:
            end()
    read = laptop.weir("consume", queue, "--from", "earliest", "-e", check=False)
    assert read.stdout == "committed\n" and "an open transaction hides" in read.stderr
    assert [it["value"] for it in laptop.json("queue", "peek", queue)] == ["committed"]
    producer.abort_transaction()
    assert work(laptop, queue) == laptop.weir("consume", queue, "--queue", joined, "-e").split() == ["committed"]


def test_a_look_at_a_queue_finishes_only_what_was_read_and_costs_no_attempt(laptop):
    jobs = [str(n) for n in range(1000)]
    queue = queue_with(laptop, jobs, "--deliveries", 2)
    for job in jobs[:3]:
        assert laptop.shell(f'"$0" consume --queue {queue} | head -1') == f"{job}\n"
    assert [it["value"] for it in laptop.json("queue", "peek", queue, "--max", 2)] == jobs[3:5]
    assert laptop.weir("consume", "--queue", queue, "--max", 1, "--exec", "echo $RECORD_DELIVERY_COUNT") == "1\n"
    assert work(laptop, queue) == jobs[4:]


@pytest.mark.parametrize("limit", ["retention.ms=1", "retention.bytes=0"])
def test_retention_waits_for_unfinished_jobs_and_unsettled_letters(new_cluster, limit):
    cluster = new_cluster(settings=QUICK_RETENTION)

    def reports(text):
        health = cluster.weir("health", check=False)
        return health.returncode == 1 and text in health.stdout

    queue, expiring = queue_with(cluster, ["a"]), queue_with(cluster, ["a"], "--expire")
    for topic in (queue, f"dlq.{queue}", expiring):
        cluster.weir("config", "set", "topic", topic, limit, "--yes")
    eventually(lambda: values(cluster, expiring) == [] and reports(f'queue "{queue}" has unfinished records'))
    cluster.nodes[1].kill()
    cluster.nodes[1].start()
    assert cluster.weir("consume", "--queue", queue, "--max", 1, "--exec", "cat; exit 65") == "a"
    eventually(lambda: values(cluster, queue) == [] and reports(f'queue "{queue}" has not settled dead letters'))
    cluster.weir("queue", "redrive", queue)
    assert work(cluster, queue) == ["a"]
    eventually(lambda: values(cluster, f"dlq.{queue}") == [] and cluster.weir("health", check=False).returncode == 0)


def short_lived_queue(cluster, replicas):
    """A queue with the job `a`, whose topic keeps no finished job."""
    queue = unique("jobs")
    create(cluster, [NewTopic(queue, 1, replica_assignment=[replicas], config={"retention.ms": "1"})])
    cluster.weir("queue", "create", queue)
    cluster.settle()
    cluster.produce(queue, ["a"])
    return queue


def test_a_follower_keeps_a_dead_job_that_its_leader_can_revive(new_cluster):
    cluster = new_cluster(nodes=3, settings=QUICK_RETENTION, by_node={1: {"log.retention.check.interval.ms": 3_600_000}})
    # The leader applies retention once after its start, and then no more.
    first = unique()
    create(cluster, [NewTopic(first, 1, replica_assignment=[[1]], config={"retention.ms": "1"})])
    cluster.produce(first, ["a"])
    eventually(lambda: values(cluster, first) == [])
    queue = short_lived_queue(cluster, [1, 2, 3])
    cluster.weir("consume", "--queue", queue, "--max", 1, "--exec", "exit 65")
    eventually(lambda: dead(cluster, queue) == 1)
    for follower in (2, 3):
        # Once this queue's finished job is gone, the follower has heard of the other one too.
        witness = short_lived_queue(cluster, [follower])
        assert work(cluster, witness) == ["a"]
        eventually(lambda witness=witness: values(cluster, witness) == [])
    assert cluster.json("queue", "redrive", queue)["appended"] == 0
    cluster.nodes[1].stop()
    assert work(cluster, queue) == ["a"]


def test_a_worker_does_not_create_a_group_from_which_it_cannot_keep_aborted_records(secured):
    queue, joined = queue_with(secured, ["a"]), unique("joined")
    user = secured.user(f"--topic {queue} --operation read", *(f"--group {it} --operation read" for it in (queue, joined)))
    refused = secured.weir("consume", queue, "--queue", joined, "-e", user=user, check=False)
    assert refused.returncode == 1 and "weir queue create" in refused.stderr and joined not in secured.weir("group", "list")
    assert secured.weir("consume", "--queue", queue, "-e", user=user) == "a\n"
