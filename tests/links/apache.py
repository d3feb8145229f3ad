"""Apache Kafka from its jars, with the interface of a cluster of Weir. tests/run installs the jars."""

import base64
import socket
import subprocess
import tempfile
import uuid
from contextlib import contextmanager

from harness import CACHE, PATIENCE_S, Cluster, Node, eventually

JAVA = ["java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]


@contextmanager
def running(kind, **options):
    """Runs a cluster of this class in a temporary folder."""
    with tempfile.TemporaryDirectory(prefix="weir-cluster-") as folder, kind(folder, **options) as cluster:
        yield cluster


def listens(address):
    host, port = address.split(":")
    socket.create_connection((host, int(port)), PATIENCE_S).close()
    return True


class Broker(Node):
    def launch(self):
        file = self.folder / "server.properties"
        with open(file, "a") as lines:
            # Later lines win over those of `weir security init`.
            lines.writelines(f"{key}={value}\n" for key, value in self.settings.items())
        if not (self.folder / "data").exists():
            self.cluster.format(self, file)
        self.process = self.cluster.java(self.folder, "kafka.Kafka", file)

    def is_ready(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"Kafka's node {self.id} has ended:\n{self.log()[-3000:]}")
        return listens(self.address) and self.cluster.weir("topic", "list", check=False).returncode == 0


class Kafka(Cluster):
    """The version that the suite `clients` compares with. A secured one runs on the files of `weir security init`."""

    jars = CACHE / "java/lib/*"

    def __init__(self, folder, nodes=1, secured=False, settings=None):
        replicas = min(nodes, 3)
        own = {f"{topic}.replication.factor": replicas for topic in ("offsets.topic", "transaction.state.log")}
        own |= {"transaction.state.log.min.isr": 1, "log.cleaner.dedupe.buffer.size": 2 << 20}
        if secured:
            jaas = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
            own |= {"sasl.enabled.mechanisms": "SCRAM-SHA-512", "listener.name.clients_tls.scram-sha-512.sasl.jaas.config": jaas}
        super().__init__(folder, nodes, secured, own | (settings or {}))
        self.id = base64.b64encode(uuid.uuid4().bytes, b"AA").decode().rstrip("=")
        self.nodes = {it.id: Broker(self, it.id, it.address, it.url, it.settings) for it in self.nodes.values()}
        if nodes == 1 and not secured:
            self.add_controller(self.nodes[1].settings)

    def add_controller(self, settings):
        address = self._free_address()
        settings["listeners"] += f",CONTROLLER://{address}"
        settings |= {"process.roles": "broker,controller", "controller.listener.names": "CONTROLLER"}
        settings["controller.quorum.voters"] = f"1@{address}"

    def java(self, folder, *arguments):
        with open(folder / "weir.log", "ab") as log:
            command = [*JAVA, "-cp", self.jars, *map(str, arguments)]
            return subprocess.Popen(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def format(self, node, file):
        admin = ["--add-scram", f"SCRAM-SHA-512=[name=admin,password={self.admin.password}]"] if self.admin else []
        tool = self.java(node.folder, "kafka.tools.StorageTool", "format", "-t", self.id, "-c", file, *admin)
        assert tool.wait(PATIENCE_S) == 0, node.log()

    def _knows(self, node, user):
        return True


class OldKafka(Kafka):
    """One broker of Kafka 2.8, with ZooKeeper."""

    jars = CACHE / "old-kafka/lib/*"
    zookeeper = None

    def add_controller(self, settings):
        settings["zookeeper.connect"] = self._free_address()
        settings["broker.id"] = settings.pop("node.id")

    def format(self, node, file):
        address, config = node.settings["zookeeper.connect"], self.folder / "zoo.cfg"
        config.write_text(f"dataDir={self.folder}/zookeeper\nclientPortAddress=127.0.0.1\nclientPort={address.split(':')[1]}\n")
        options = ["-Dzookeeper.admin.enableServer=false", "-Dzookeeper.forceSync=no"]
        self.zookeeper = self.java(self.folder, *options, "org.apache.zookeeper.server.ZooKeeperServerMain", config)
        eventually(lambda: listens(address))

    def __exit__(self, *details):
        if self.zookeeper:
            self.zookeeper.kill()
            self.zookeeper.wait()
        super().__exit__(*details)
