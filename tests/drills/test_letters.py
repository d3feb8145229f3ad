"""Dead letters in doubt, across crashes. The crossings remove no record of a queue, so a lasting doubt is a failure there."""

import pytest
from harness import eventually
from links.gate import Gate, killed

PRODUCE = 0


@pytest.mark.parametrize(("decision", "expected"), [("send", "abc"), ("discard", "c")])
def test_a_doubt_and_its_decision_outlive_a_crash(new_cluster, decision, expected):
    cluster = new_cluster()
    node = cluster.nodes[1]
    redrive = ["queue", "redrive", "jobs"]

    def crash():
        node.kill()
        node.start()

    def sent():
        return cluster.weir("consume", "jobs", "--from", "earliest", "-e").split()

    with Gate(node) as cluster.gate:
        cluster.weir("queue", "create", "jobs", "-p", 1)
        cluster.produce("jobs", [{"value": it} for it in "abc"])
        cluster.weir("consume", "--queue", "jobs", "--max", 3, "--exec", "exit 65")
        eventually(lambda: cluster.json("queue", "describe", "jobs")["dead"] == 3)
        with killed(cluster, [PRODUCE], "queue redrive jobs --max 2"):
            # The trim removes the offset at which the redrive could have written.
            cluster.produce("jobs", [{"value": "other"}])
            cluster.weir("topic", "trim", "jobs", "--before", 4, "--yes")
            for _ in range(2):
                told = cluster.weir(*redrive, check=False).stderr
                assert "dlq.jobs-0 at 0 to 1: jobs-0 no longer has" in told and sent() == []
                crash()
        cluster.weir(*redrive, "--in-doubt", decision)
        crash()
        assert cluster.json(*redrive, "--in-doubt", "send")["sent"] == 0 and sent() == list(expected)
