"""The planned changes. Each returns when it has had its effect, and every replica is in sync again."""

import json
import os
import shutil
import subprocess
import time

from confluent_kafka import KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec
from harness import PATIENCE_S, eventually
from links.apache import JAVA
from writer import JARS, PARTITIONS

REPLICAS = 3
# The broker that is no controller.
SPARE = 4
# The share of a disk that stays free. Below 4 % its leaderships go, and below 2 % it rejects writes.
LEFT_FREE = 0.039
# A request to a node that has stopped is repeated after this time.
REQUEST_TIMEOUT_S = 5


class Operator:
    """`history` has the time at which each step began, with its description."""

    def __init__(self, cluster, writers, random):
        self.cluster = cluster
        self.writers = writers
        self.random = random
        self.admin = AdminClient(cluster.config({"reconnect.backoff.max.ms": 500}))
        self.history = [(time.time(), "the start")]
        self.number = 0

    def change(self, kind):
        self.number += 1
        KINDS[kind](self)
        self.until_in_sync()
        self.until_written()

    def begin(self, step):
        self.history.append((time.time(), f"{self.number} ({step})"))
        print(f"{time.strftime('%H:%M:%S', time.gmtime())} change {self.history[-1][1]}", flush=True)

    def partitions(self):
        """Returns the metadata of the writers' partitions, by topic and index."""
        try:
            topics = self.admin.list_topics(timeout=REQUEST_TIMEOUT_S).topics
        except KafkaException as error:
            raise AssertionError(error) from error
        return {(it.topic, index): topics[it.topic].partitions[index] for it in self.writers for index in range(PARTITIONS)}

    def until(self, holds):
        """Waits until the condition holds for the key and the metadata of every partition."""

        def check():
            behind = {key: (it.leader, it.replicas, it.isrs) for key, it in self.partitions().items() if not holds(key, it)}
            assert not behind, f"leaders, replicas and ISRs: {behind}"
            return True

        eventually(check)

    def until_in_sync(self):
        self.until(lambda _, it: len(it.replicas) == len(it.isrs) == REPLICAS)

    def end_offsets(self):
        for writer in self.writers:
            writer.check()
        wanted = {TopicPartition(it.topic, index): OffsetSpec.latest() for it in self.writers for index in range(PARTITIONS)}
        try:
            results = self.admin.list_offsets(wanted, request_timeout=REQUEST_TIMEOUT_S)
            return {(key.topic, key.partition): result.result().offset for key, result in results.items()}
        except KafkaException as error:
            raise AssertionError(error) from error

    def until_written(self):
        """Waits until every partition has new records, so that the next step meets every writer at work."""
        before = eventually(self.end_offsets)

        def check():
            stalled = [key for key, offset in self.end_offsets().items() if offset <= before[key]]
            assert not stalled, f"no writes to {stalled}"
            return True

        eventually(check)

    def restart(self):
        node = self.random.choice(self.cluster.brokers)
        self.begin(f"stop of node {node.id}")
        node.stop()
        self.until(lambda _, it: node.id not in it.isrs)
        self.until_written()
        self.begin(f"start of node {node.id}")
        node.start()

    def elect(self, by_kafka=False):
        self.begin("new order of replicas")
        replicas = {key: [*self.followers(it), it.leader] for key, it in eventually(self.partitions).items()}
        self.reassign(replicas, by_kafka=False)
        self.begin("election by Kafka's tool" if by_kafka else "election")
        if by_kafka:
            self.kafka_tool("LeaderElectionCommand", "--election-type", "preferred", "--all-topic-partitions")
        else:
            self.cluster.weir("partition", "elect")
        self.until(lambda key, it: it.leader == replicas[key][0])

    def move(self, leaders, followers, by_kafka=False):
        """In each topic, moves the leader's replica of so many partitions, and a follower's replica of so many others."""
        moved = " and ".join(name for name, count in [("leaders", leaders), ("followers", followers)] if count)
        self.begin(f"move of {moved} by Kafka's tool" if by_kafka else f"move of {moved}")
        indexes = self.random.sample(range(PARTITIONS), leaders + followers)
        replicas = {}
        for (topic, index), partition in eventually(self.partitions).items():
            [spare] = set(self.cluster.nodes) - set(partition.replicas)
            if index in indexes[:leaders]:
                replicas[topic, index] = self.random.sample([spare, *self.followers(partition)], REPLICAS)
            elif index in indexes:
                replicas[topic, index] = [partition.leader, spare, *self.followers(partition)[1:]]
        self.reassign(replicas, by_kafka)

    def followers(self, partition):
        return self.random.sample([it for it in partition.replicas if it != partition.leader], REPLICAS - 1)

    def reassign(self, replicas, by_kafka):
        if by_kafka:
            plan = self.cluster.folder / "reassignment.json"
            moves = [{"topic": topic, "partition": index, "replicas": brokers} for (topic, index), brokers in replicas.items()]
            plan.write_text(json.dumps({"version": 1, "partitions": moves}))
            self.kafka_tool("reassign.ReassignPartitionsCommand", "--execute", "--reassignment-json-file", plan)
        else:
            moves = [f"{topic}-{index}={','.join(map(str, brokers))}" for (topic, index), brokers in replicas.items()]
            self.cluster.weir("partition", "move", *moves)
        self.until(lambda key, it: it.replicas == replicas.get(key, it.replicas))

    def kafka_tool(self, name, *arguments):
        tool = [*JAVA, "-cp", JARS, f"org.apache.kafka.tools.{name}", "--bootstrap-server", self.cluster.bootstrap]
        done = subprocess.run([*tool, *arguments], capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert done.returncode == 0, f"{name}: {done.stdout}{done.stderr}"

    def drain(self):
        """Empties a broker that has replicas, and returns its id."""
        broker = self.random.choice(sorted({broker for it in eventually(self.partitions).values() for broker in it.replicas}))
        self.begin(f"drain of node {broker}")
        self.cluster.weir("cluster", "drain", broker, "--at-a-time", 100)
        self.until(lambda _, it: broker not in it.replicas)
        self.cluster.weir("cluster", "undrain", broker)
        return broker

    def balance(self):
        self.drain()
        self.until_written()
        self.begin("weir cluster balance")
        self.cluster.weir("cluster", "balance", "--sample", 0, "--at-a-time", 100)

    def balancer(self):
        broker = self.drain()
        self.until_written()
        self.begin("balancer")
        self.cluster.weir("partition", "unpin", "--all")
        self.cluster.weir("config", "set", "brokers", "balancer.enable=true")
        eventually(lambda: any(broker in it.isrs for it in self.partitions().values()))
        eventually(lambda: self.cluster.json("cluster", "balancer")["state"] != "moving")
        self.cluster.weir("config", "set", "brokers", "balancer.enable=false")
        eventually(lambda: not self.cluster.json("partition", "moves"))

    def scale(self):
        """Removes the broker that has no vote, and adds it again."""
        node = self.cluster.nodes[SPARE]
        self.begin("scale-in")
        self.cluster.weir("cluster", "drain", SPARE, "--at-a-time", 100)
        self.until(lambda _, it: SPARE not in it.replicas)
        node.stop()
        self.cluster.weir("cluster", "unregister", SPARE)
        self.until_written()
        self.begin("scale-out")
        node.start()
        self.cluster.weir("cluster", "undrain", SPARE)
        self.cluster.weir("cluster", "balance", "--sample", 0, "--at-a-time", 100)

    def fill_disk(self):
        """Lets the broker with the small disk lead a partition of each topic, and nearly fills it."""
        self.begin(f"move of leaders to node {SPARE}")
        firsts = {key: it for key, it in eventually(self.partitions).items() if key[1] == 0}
        self.reassign({key: [SPARE, *[id for id in it.replicas if id != SPARE][: REPLICAS - 1]] for key, it in firsts.items()}, by_kafka=False)
        self.cluster.weir("partition", "elect")
        self.until(lambda key, it: key not in firsts or it.leader == SPARE)
        self.until_written()
        self.begin("full disk")
        filler = self.cluster.nodes[SPARE].folder / "data/filler"

        def is_handed_over():
            # The node makes room by deleting the replicas that have moved away, so the filler must grow again.
            disk = shutil.disk_usage(filler.parent)
            surplus = disk.free - int(disk.total * LEFT_FREE)
            if surplus > 0:
                with open(filler, "ab") as file:
                    os.posix_fallocate(file.fileno(), file.tell(), surplus)
            return all(it.leader != SPARE for it in self.partitions().values())

        eventually(is_handed_over)
        self.until_written()
        self.begin("election after the disk has room")
        filler.unlink()
        # The node is refused as a leader until it has checked its disk again.
        eventually(lambda: self.cluster.weir("partition", "elect", check=False).returncode == 0)
        self.until(lambda key, it: key not in firsts or it.leader == SPARE)
        eventually(lambda: self.cluster.weir("health", check=False).returncode == 0)


KINDS = {
    "restart": Operator.restart,
    "elect": Operator.elect,
    "move-leader": lambda operator: operator.move(leaders=1, followers=0),
    "move-follower": lambda operator: operator.move(leaders=0, followers=1),
    "drain": Operator.drain,
    "balance": Operator.balance,
    "balancer": Operator.balancer,
    "scale": Operator.scale,
    "full-disk": Operator.fill_disk,
    "kafka-elect": lambda operator: operator.elect(by_kafka=True),
    "kafka-move": lambda operator: operator.move(leaders=1, followers=1, by_kafka=True),
}
