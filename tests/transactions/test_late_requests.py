"""Five clients use transaction protocol 1 while a request is delayed beyond its repetition.

A program in `producers` or `clients/go/transactions` takes the bootstrap server and a topic. Each line of its input is a step:
`begin`, `commit`, `abort`, or `send PARTITION VALUE`, which awaits the acknowledgement. It prints `ok` or the error after each.
"""

import os
import subprocess
import sys
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, TopicPartition
from harness.paths import CACHE
from harness.waiting import PATIENCE_S, eventually
from proxy import ADD_PARTITIONS_TO_TXN, END_TXN

PRODUCERS = Path(__file__).with_name("producers")
CLIENTS = {
    "java": ["java", "-Xmx200m", "-XX:TieredStopAtLevel=1", "-cp", CACHE / "java/lib/*", PRODUCERS / "Steps.java"],
    "librdkafka": [sys.executable, PRODUCERS / "librdkafka.py"],
    "sarama": [CACHE / "go/transactions", "sarama"],
    "franz-go": [CACHE / "go/transactions", "franz-go"],
    "kafkajs": ["node", PRODUCERS / "kafkajs.js"],
}
FIRST_END_OF_PROTOCOL_2 = 5

pytestmark = pytest.mark.parametrize("client", CLIENTS)


@contextmanager
def producer(client, proxy, topic):
    """Yields a function that runs steps."""
    environment = os.environ | {"NODE_PATH": str(CACHE / "node/node_modules")}
    command = [*CLIENTS[client], proxy.address, topic]
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def run(*steps, may_fail=False):
            for step in steps:
                print(step, file=process.stdin, flush=True)
                outcome = process.stdout.readline()
                assert outcome == "ok\n" or may_fail, f"{step}: {outcome}"

        try:
            yield run
        finally:
            process.kill()


def committed(cluster, topic):
    """Returns the committed values of both partitions. Every transaction must end first."""
    eventually(lambda: not cluster.json("transaction", "list"))
    values = []
    with closing(cluster.consumer("reader", {"enable.partition.eof": True})) as consumer:
        for partition in (0, 1):
            consumer.assign([TopicPartition(topic, partition, 0)])
            while not (record := consumer.poll(PATIENCE_S)).error():
                values.append(record.value().decode())
            assert record.error().code() == KafkaError._PARTITION_EOF
    return values


@pytest.mark.parametrize(("late", "resets"), [("commit", True), ("abort", True), ("commit", False)], ids=["commit", "abort", "timeout"])
def test_a_late_end_does_not_end_the_next_transaction(cluster, proxy, client, late, resets):
    topic = cluster.topic(partitions=2)
    with producer(client, proxy, topic) as run:
        run("begin", "send 0 first")
        held = proxy.hold(END_TXN, resets)
        # KafkaJS does not repeat an EndTxn. Its successor aborts the transaction.
        is_repeated = client != "kafkajs"
        run(late, may_fail=not is_repeated)
        run("begin", "send 0 debit")
        held.deliver()
        run("send 1 credit", "abort" if late == "commit" else "commit")
        run("begin", "send 1 last", "commit")
    expected = ["debit", "credit"] if late == "abort" else ["first"] if is_repeated else []
    assert committed(cluster, topic) == [*expected, "last"]
    assert held.version < FIRST_END_OF_PROTOCOL_2 and proxy.closed_by_broker == 0


def test_a_late_addition_begins_no_transaction(cluster, proxy, client):
    topic = cluster.topic(partitions=2)
    with producer(client, proxy, topic) as run:
        held = proxy.hold(ADD_PARTITIONS_TO_TXN, resets=True)
        run("begin", "send 0 first", "commit")
        assert committed(cluster, topic) == ["first"]
        held.deliver()
        assert not cluster.json("transaction", "list")
        run("begin", "send 1 last", "commit")
    assert committed(cluster, topic) == ["first", "last"]
    assert proxy.closed_by_broker == 0
