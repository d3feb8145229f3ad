"""A process that writes numbered records to one topic, with the defaults of its client.

Its arguments are the brokers, the client id, the topic, the number of partitions, the records a second, and the milliseconds between
two bursts of records. Record N goes to the partition N modulo their number, and its value is N in 100 digits.

The writer ends with its input, once every record has an outcome. It prints `sent COUNT`, and `failed N REASON` for each record that it
could not write. All others were acknowledged.
"""

import os
import subprocess
from pathlib import Path

from harness import CACHE, PATIENCE_S
from links.apache import JAVA

PARTITIONS = 3
PROGRAMS = Path(__file__).with_name("writers")
# A JVM takes seconds to start log4j.
JARS = ":".join(str(jar) for jar in sorted(CACHE.glob("java/lib/*.jar")) if not jar.name.startswith("log4j"))
CLIENTS = {
    "java": [*JAVA, "-cp", f"{CACHE}/java/classes:{JARS}", "SteadyWriter"],
    "librdkafka": [CACHE / "python/bin/python", PROGRAMS / "python.py", "librdkafka"],
    "sarama": [CACHE / "go/maintenance", "sarama"],
    "franz-go": [CACHE / "go/maintenance", "franz-go"],
    "aiokafka": [CACHE / "python/bin/python", PROGRAMS / "python.py", "aiokafka"],
    "kafkajs": ["node", PROGRAMS / "kafkajs.js"],
}
# The `replication.path` of each kind of topic. The writer of a `zoned` topic names its zone, and so gets stand-ins.
PATHS = {"direct": "direct", "relayed": "bucket", "zoned": "bucket"}


class Writer:
    def __init__(self, cluster, client, kind, rate, tick_ms):
        self.cluster = cluster
        self.topic = f"{client}.{kind}"
        self.path = PATHS[kind]
        self.output = cluster.folder / f"{self.topic}.out"
        self.log = cluster.folder / f"{self.topic}.log"
        zone = "abc"[list(CLIENTS).index(client) % 3]
        client_id = f"{client},zone=zone-{zone}" if kind == "zoned" else client
        self.command = [*CLIENTS[client], cluster.bootstrap, client_id, self.topic, str(PARTITIONS), str(rate), str(tick_ms)]

    def __enter__(self):
        environment = os.environ | {"NODE_PATH": str(CACHE / "node/node_modules")}
        with open(self.output, "wb") as output, open(self.log, "wb") as log:
            self.process = subprocess.Popen(self.command, env=environment, stdin=subprocess.PIPE, stdout=output, stderr=log)
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def check(self):
        if self.process.poll():
            raise RuntimeError(f"the writer of {self.topic} has ended:\n{self.log.read_text()[-3000:]}")

    def stop(self):
        self.process.stdin.close()

    def outcome(self):
        """Waits for the end. Returns the number of records, and the reason for each that failed."""
        self.process.wait(PATIENCE_S)
        self.check()
        lines = [line.split(" ", 2) for line in self.output.read_text().splitlines()]
        [sent] = [int(line[1]) for line in lines if line[0] == "sent"]
        return sent, {int(line[1]): line[2] for line in lines if line[0] == "failed"}
