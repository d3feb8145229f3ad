"""A queue's letters while its topic or its dead-letter topic is deleted and created again."""

import json

import pytest
from harness import eventually, unique


class Queue:
    def __init__(self, cluster):
        self.cluster, self.name = cluster, unique("jobs")
        self.run("queue create Q")

    def run(self, line, **options):
        return self.cluster.weir(*line.replace("Q", self.name).split(), **options)

    def kill(self, job):
        self.run(f"produce Q -v {job}")
        self.cluster.weir("consume", "--queue", self.name, "--max", 1, "--exec", "exit 65")
        eventually(lambda: " 1 dead" in self.run("queue describe Q"))

    def work(self):
        return self.run("consume --queue Q -e").split()


@pytest.fixture
def queue(new_cluster):
    return Queue(new_cluster(settings={"undo.retention.ms": 3_600_000, "undo.max.disk.percent": 100}))


def test_a_letter_stays_dead_while_its_queue_has_no_topic(queue):
    queue.kill("job")
    queue.run("topic delete Q -y")
    queue.run("topic create Q")
    assert "reads no topic" in queue.run("queue redrive Q", check=False).stderr
    queue.run("queue create Q")
    queue.run("queue redrive Q")
    assert queue.work() == ["job"]


def test_a_record_with_other_headers_is_not_the_original(queue):
    queue.kill("sync -H tenant=old")
    queue.run("topic delete Q -y")
    queue.run("queue create Q")
    queue.run("produce Q -v sync -H tenant=new")
    queue.run("queue redrive Q")
    jobs = map(json.loads, queue.run("consume --queue Q -e -o json").splitlines())
    assert sorted(job["headers"][0]["value"] for job in jobs) == ["new", "old"]


def test_the_letters_of_an_undone_deletion_are_redriven(queue):
    queue.kill("old")
    queue.run("topic delete dlq.Q -y")
    queue.run("queue create Q")
    queue.kill("new")
    queue.run("queue redrive Q")
    assert queue.work() == ["new"]
    queue.run("undo 1 --replace -y")
    queue.run("queue redrive Q")
    assert queue.work() == ["old"]


def test_a_peek_shows_an_added_partition(queue):
    queue.run("topic alter Q --partitions 2")
    queue.run("produce Q -p 1 -v job17")
    assert "job17" in queue.run("queue peek Q")
