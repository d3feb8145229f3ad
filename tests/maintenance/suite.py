"""The suite `maintenance`: no client loses, doubles or reorders a record in a planned change. tests/README.md has the arguments."""

import math
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path

from changes import KINDS, REPLICAS, SPARE, Operator
from drills.store import Store
from harness import Cluster
from verdict import judge, read
from writer import CLIENTS, PARTITIONS, PATHS, Writer

STORE_LATENCY_S = 0.03
# The time between two bursts of all writers together. Requests cost the nodes more than records do.
TICK_MS = 2
# The changes of a run without a number or a kind. That of the balancer begins with a drain.
SLICE = ["restart", "elect", "move-leader", "move-follower", "balancer", "kafka-elect"]
SETTINGS = {
    "balancer.interval.ms": 1000,
    # The history must name every change of leader.
    "auto.leader.rebalance.enable": "false",
    "console.history.interval.ms": 10_000,
}


class Plan:
    """What the words of the argument choose."""

    def __init__(self, argument):
        words = [word for word in argument.split(",") if word]
        self.clients, self.topics, self.kinds = ([it for it in names if it in words] or list(names) for names in (CLIENTS, PATHS, KINDS))
        if not any(word.isdigit() or word in KINDS for word in words):
            self.kinds = SLICE
        elif "full-disk" not in words and os.geteuid() != 0:
            self.kinds = [kind for kind in self.kinds if kind != "full-disk"]
        self.changes = len(self.kinds)
        self.rate = 10_000
        self.seed = int(os.environ.get("WEIR_TESTS_SEED") or random.randrange(1 << 16))
        for word in words:
            if word.isdigit():
                self.changes = int(word)
            elif word.removeprefix("rate=").isdigit():
                self.rate = int(word.removeprefix("rate="))
            elif word not in CLIENTS | PATHS | KINDS:
                sys.exit(f"Error: {word} is not a number of changes, rate=NUMBER, or one of: {', '.join(CLIENTS | PATHS | KINDS)}")

    def schedule(self, generator):
        """Returns the changes: each kind once in a random order, and so on."""
        rounds = [generator.sample(self.kinds, len(self.kinds)) for _ in range(0, self.changes, len(self.kinds))]
        return [kind for kinds in rounds for kind in kinds][: self.changes]


def four_nodes(folder, store):
    cluster = Cluster(folder, REPLICAS + 1, settings=store.settings | SETTINGS)
    for node in cluster.brokers:
        node.variables["AWS_EC2_METADATA_DISABLED"] = "true"
        # The load may be too small to pay for uploads. Node 3 keeps the default, so that both ways are taken.
        if node.id != 3:
            node.settings["bucket.relay.min.bytes"] = 0
    return cluster


@contextmanager
def small_disk(folder):
    folder.mkdir(parents=True)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=3g", "tmpfs", folder], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", folder], check=True)


def report(cluster, writer, history):
    """Prints the verdict on one topic, and returns whether it is unharmed."""
    sent, failed = writer.outcome()
    harms = judge(read(cluster, writer.topic), sent, failed, history)
    print(f"{'FAILED' if harms else 'ok':6} {writer.topic}: {sent} records", flush=True)
    for harm, steps in harms.items():
        print(f"         {steps.total()} {harm}: {', '.join(f'{count} in {step}' for step, count in steps.items())}")
    return not harms


def run(plan, folder):
    """Returns whether each topic is unharmed."""
    generator = random.Random(plan.seed)
    with ExitStack() as stack:
        store = stack.enter_context(Store(lambda _: time.sleep(STORE_LATENCY_S)))
        if "full-disk" in plan.kinds:
            stack.enter_context(small_disk(folder / f"nodes/node-{SPARE}/data"))
        cluster = stack.enter_context(four_nodes(folder, store))
        count = len(plan.clients) * len(plan.topics)
        writers = [Writer(cluster, client, kind, math.ceil(plan.rate / count), count * TICK_MS) for client in plan.clients for kind in plan.topics]
        for writer in writers:
            cluster.weir("topic", "create", writer.topic, "--partitions", PARTITIONS, f"--config=replication.path={writer.path}")
        cluster.settle()
        operator = Operator(cluster, writers, generator)
        operator.until_in_sync()
        for writer in writers:
            stack.enter_context(writer)
        operator.until_written()
        for kind in plan.schedule(generator):
            operator.change(kind)
        for writer in writers:
            writer.stop()
        if plan.topics != ["direct"]:
            assert any(command == "GET" and "/relay/" in key for command, key in store.served), "no record took the bucket"
        return [report(cluster, writer, operator.history) for writer in writers]


def main():
    plan = Plan(",".join(sys.argv[1:]))
    folder = Path(tempfile.mkdtemp(prefix="weir-maintenance-"))
    print(f"{plan.changes} changes at {plan.rate} records a second, with WEIR_TESTS_SEED={plan.seed}")
    print(f"After a failure, the logs of nodes and writers stay in {folder}", flush=True)
    try:
        verdicts = run(plan, folder)
    finally:
        for data in folder.glob("nodes/*/data"):
            shutil.rmtree(data)
    print(f"maintenance: {sum(verdicts)} passed, {verdicts.count(False)} failed")
    if not all(verdicts):
        sys.exit(1)
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
