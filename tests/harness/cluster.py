"""Real nodes, with the commands and Kafka clients that reach them."""

import http.client
import json
import os
import re
import subprocess
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka import Consumer, KafkaException, Producer

from .names import numbers, unique
from .paths import BINARY
from .ports import claim_ports
from .visitor import Visitor
from .waiting import PATIENCE_S, eventually

SETTINGS = {
    # A busy machine must cause no election, and no replica may fall out of sync.
    "broker.session.timeout.ms": 15_000,
    "controller.quorum.fetch.timeout.ms": 4_000,
    "replica.lag.time.max.ms": 30_000,
    "console.history.interval.ms": 500,
    "group.initial.rebalance.delay.ms": 0,
    **{f"group.{kind}.{bound}heartbeat.interval.ms": 500 for kind in ("consumer", "share") for bound in ("", "min.")},
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
}


@dataclass(frozen=True)
class User:
    name: str
    password: str


class Node:
    """One process. `settings` replace those of its file. They and its `variables` may be changed between starts."""

    def __init__(self, cluster, node_id, address, url, settings):
        self.cluster = cluster
        self.id = node_id
        self.address = address
        self.url = url
        self.settings = settings
        self.folder = cluster.folder / "nodes" / f"node-{node_id}"
        self.folder.mkdir(parents=True, exist_ok=True)
        self.process = None
        self.variables = {}

    @property
    def runs(self):
        return self.process is not None and self.process.poll() is None

    def launch(self, *flags):
        command = [self.cluster.binary, "serve", *flags]
        if self.cluster.admin:
            command += ["--config", self.folder / "server.properties"]
        for key, value in self.settings.items():
            command += ["-o", f"{key}={value}"]
        with open(self.folder / "weir.log", "ab") as log:
            self.process = subprocess.Popen(
                command, cwd=self.folder, env=os.environ | self.variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def is_ready(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"node {self.id} has ended:\n{self.log()[-3000:]}")
        connection = http.client.HTTPConnection(self.settings["http.listener"], timeout=PATIENCE_S)
        try:
            connection.request("GET", "/health/ready")
            return connection.getresponse().status == 200
        finally:
            connection.close()

    def start(self):
        self.launch()
        eventually(self.is_ready)

    def stop(self):
        """Lets the node hand over its partitions first."""
        self.process.terminate()
        self.process.wait(PATIENCE_S)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def log(self):
        return (self.folder / "weir.log").read_text(errors="replace")


class Cluster:
    """Nodes 1 to `nodes`; several lie in the zones zone-a, zone-b and zone-c. The default user is the administrator."""

    def __init__(self, folder, nodes=1, secured=False, settings=None):
        self.folder = Path(folder)
        self.binary = BINARY
        self.admin = self.ca = self.next_steps = None
        self._claim, self._ports = claim_ports()
        self._environment = {**os.environ, "WEIR_CONTEXTS_FILE": str(self.folder / "contexts.toml")}
        self._environment.pop("WEIR_BINARY", None)
        self.nodes = {node.id: node for node in (self._secured_nodes if secured else self._plain_nodes)(nodes)}
        for node in self.nodes.values():
            zone = {"broker.rack": f"zone-{'abc'[(node.id - 1) % 3]}"} if nodes > 1 else {}
            node.settings |= {"http.listener": self._free_address(), **zone, **SETTINGS, **(settings or {})}
        self.bootstrap = ",".join(node.address for node in self.nodes.values())
        self.url = self.nodes[1].url
        # The port is claimed, so nothing answers there.
        self.closed_url = f"http://{self._free_address()}"
        if not secured:
            self._environment |= {"WEIR_BOOTSTRAP": self.bootstrap, "WEIR_REGISTRY": self.url}

    @property
    def brokers(self):
        return [node for node in self.nodes.values() if node.settings.get("process.roles") != "controller"]

    def free_port(self):
        return self._ports.pop()

    def _free_address(self):
        return f"127.0.0.1:{self.free_port()}"

    def _plain_nodes(self, count):
        voters = {node_id: self._free_address() for node_id in range(1, 4 if count >= 3 else 2)}
        for node_id in range(1, count + 1):
            address = self._free_address()
            web = self._free_address()
            voter = voters.get(node_id)
            settings = {"node.id": node_id, "listeners": f"PLAINTEXT://{address}", "web.listener": web, "log.dirs": "data"}
            if count > 1:
                settings["listeners"] += f",CONTROLLER://{voter}" if voter else ""
                settings["process.roles"] = "broker,controller" if voter else "broker"
                settings["controller.listener.names"] = "CONTROLLER"
                settings["controller.quorum.voters"] = ",".join(f"{key}@{value}" for key, value in voters.items())
            yield Node(self, node_id, address, f"http://{web}", settings)

    def _secured_nodes(self, count):
        made = self.json("security", "init", "--dir", "nodes", "--nodes", count, "--first-port", self._ports[0])
        del self._ports[: 4 * count]
        self._environment["WEIR_CONTEXT"] = made["context"]
        self.next_steps = made["next"]
        self.ca = self.folder / "nodes/clients/ca.pem"
        self.admin = User("admin", self.ca.with_name("admin.password").read_text().strip())
        for node_id, (address, url) in enumerate(zip(made["bootstrap"].split(","), made["registry"].split(",")), 1):
            yield Node(self, node_id, address, url, {})

    def __enter__(self):
        try:
            for node in self.nodes.values():
                node.launch()
            for node in self.nodes.values():
                eventually(node.is_ready)
            for node in self.nodes.values():
                eventually(lambda node=node: self._sees_all(node))
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for node in self.nodes.values():
            node.kill()
        self._claim.close()
        self.assert_no_panic()

    def _sees_all(self, node):
        assert not self.admin or self._knows(node, self.admin)
        client = self.producer({"bootstrap.servers": node.address})
        return len(client.list_topics(timeout=PATIENCE_S).brokers) >= len(self.brokers)

    def _knows(self, node, user):
        return Visitor(self, node, user).get("/schemas/types").status != 401

    def assert_no_panic(self):
        for node in self.nodes.values():
            panic = re.search(r".*panicked.*(\n.*){0,3}", node.log())
            assert not panic, f"node {node.id}: {panic[0]}"

    def _run(self, command, text, check):
        data = text.encode() if isinstance(text, str) else text
        done = subprocess.run(
            command, input=data, cwd=self.folder, env=self._environment, capture_output=True, timeout=2 * PATIENCE_S, check=False
        )
        done.stdout = done.stdout.decode(errors="replace")
        done.stderr = done.stderr.decode(errors="replace")
        assert done.returncode == 0 or not check, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout if check else done

    def weir(self, *arguments, input="", user=None, check=True):
        """Runs a command, and returns its output. With `check=False` it may fail, and the CompletedProcess is returned."""
        if user:
            arguments += ("--user", user.name, "--password-file", secret_file(self, user.password))
        return self._run([self.binary, *map(str, arguments)], input, check)

    def json(self, *arguments, **options):
        return json.loads(self.weir(*arguments, "-o", "json", **options))

    def shell(self, line, input="", check=True):
        """Runs a command line as a user would paste it."""
        return self._run(["bash", "-o", "pipefail", "-c", f'weir() {{ "$0" "$@"; }}\n{line}', self.binary], input, check)

    def config(self, settings=None, user=None):
        """Returns the settings of a confluent-kafka client."""
        config = {"bootstrap.servers": self.bootstrap, "log_level": 0}
        if user := user or self.admin:
            config |= {"security.protocol": "SASL_SSL", "ssl.ca.location": str(self.ca), "sasl.mechanism": "SCRAM-SHA-512"}
            config |= {"sasl.username": user.name, "sasl.password": user.password}
        return config | (settings or {})

    def producer(self, settings=None, user=None):
        return Producer(self.config({"enable.idempotence": True, **(settings or {})}, user))

    def consumer(self, group, settings=None, user=None):
        defaults = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
        return Consumer(self.config(defaults | (settings or {}), user))

    def topic(self, stem="topic", partitions=1, settings=None):
        """Creates a topic, and returns its unique name."""
        name = unique(stem)
        options = [f"--config={key}={value}" for key, value in (settings or {}).items()]
        self.weir("topic", "create", name, "--partitions", partitions, *options)
        self.settle()
        return name

    def produce(self, topic, records, settings=None, user=None):
        """Writes records. Each is a value, or a dict with any of key, value, headers, partition and timestamp."""
        producer = self.producer({"enable.idempotence": False, "max.in.flight": 1, **(settings or {})}, user)
        errors = []
        for record in records:
            fields = record if isinstance(record, dict) else {"value": record}
            producer.produce(topic, on_delivery=lambda error, _: errors.append(error), **fields)
        assert producer.flush(PATIENCE_S) == 0 and not any(errors), next(filter(None, errors), "no answer")

    def commit(self, group, offsets):
        """Commits a list of TopicPartition for a group without members, as soon as its coordinator is ready."""

        def attempt():
            try:
                return consumer.commit(offsets=offsets, asynchronous=False)
            except KafkaException as error:
                raise AssertionError(error) from error

        with closing(self.consumer(group)) as consumer:
            eventually(attempt)

    def user(self, *acls, name=None):
        """Creates a user. Each ACL is the options of `weir acl allow`, such as "--topic orders --operation read"."""
        name = name or unique("user")
        user = User(name, self.weir("user", "create", name).strip())
        self.allow(user, *acls)
        return user

    def allow(self, user, *acls):
        for acl in acls:
            self.weir("acl", "allow", f"User:{user.name}", *(acl.split() if isinstance(acl, str) else acl))
        self.settle()

    def settle(self):
        """Waits until every running broker has applied the changes of the metadata so far."""
        running = [node for node in self.brokers if node.runs]
        if len(running) == 1:
            return
        # Nodes apply changes in order, so a harmless last one stands for all.
        key = "producer.id.expiration.ms"
        usual = max((int(node.settings.get(key, 86_400_000)) for node in running), default=86_400_000)
        mark = str(usual + next(numbers))
        self.weir("config", "set", "brokers", f"{key}={mark}")
        for node in running:
            eventually(lambda node=node: mark in self.weir("config", "get", "broker", node.id, key, "-o", "json"))

    def audit(self):
        """Returns the events in the audit logs of all nodes."""
        files = self.folder.glob("nodes/*/audit.log")
        return [json.loads(line) for file in files for line in file.read_text().split("\n")[:-1]]

    def visitor(self, user=None, node=1):
        """Returns a visitor that sends its password with each request."""
        return Visitor(self, self.nodes[node], user or self.admin)

    def stranger(self, node=1):
        """Returns a visitor that has not signed in."""
        return Visitor(self, self.nodes[node], None)


def secret_file(cluster, text):
    """Returns the path of a new file with this text."""
    file = cluster.folder / unique("secret")
    file.write_text(text)
    return file
