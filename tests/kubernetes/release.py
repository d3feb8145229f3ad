"""The release `weir` in a namespace of its own, which enforces the Pod Security level `restricted`, as its operator sees it."""

import json
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from container import address_of
from control_plane import ControlPlane
from kubelet import Kubelet, Pod
from load import PARTITIONS, TOPIC, Load
from machine import CHART, WEIR, Failure, expect, run, until

FIRST_NODES = ["weir-0", "weir-1", "weir-2"]


class Release:
    """Its processes end when `cleanup` is closed."""

    def __init__(self, plane: ControlPlane, namespace: str, folder: Path, cleanup: ExitStack) -> None:
        self.plane, self.namespace, self.folder, self.cleanup = plane, namespace, folder, cleanup
        # The options of `weir` commands, and the settings of clients, for a secured cluster.
        self.options: list[object] = []
        self.client: dict[str, object] = {}
        self.load: Load | None = None
        self._values: dict[str, object] = {"restarts": {"pauseSeconds": 0}}
        folder.mkdir()
        plane.kubectl("create", "namespace", namespace)
        self.kubelet = Kubelet(plane, namespace, folder)
        cleanup.callback(self.kubelet.close)

    def restrict(self) -> None:
        self.kubectl("label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")

    def kubectl(self, *arguments: object, stdin: str = "") -> str:
        return self.plane.kubectl("--namespace", self.namespace, *arguments, stdin=stdin)

    def helm(self, *arguments: object, stdin: str = "") -> str:
        return self.plane.helm("--namespace", self.namespace, *arguments, stdin=stdin)

    def deploy(self, *options: str, **values: object) -> None:
        """Installs or upgrades, with these values beside the earlier ones."""
        self.restrict()
        self.helm("upgrade", "--install", "weir", CHART, "--values", "-", *options, stdin=json.dumps(self._values | values))
        self._values |= values

    def refuses(self, words: str, **values: object) -> None:
        try:
            self.deploy(**values)
        except Failure as refusal:
            expect(words in str(refusal), f"the refusal lacks `{words}`: {refusal}")
        else:
            raise Failure(f"an upgrade with {values} was not refused")

    def create_secret(self, name: str, content: dict[str, str]) -> None:
        self.plane.call("POST", f"/api/v1/namespaces/{self.namespace}/secrets", {"metadata": {"name": name}, "stringData": content})

    def uids(self, kind: str) -> dict[str, str]:
        items = self.plane.call("GET", f"/api/v1/namespaces/{self.namespace}/{kind}")["items"]
        return {it["metadata"]["name"]: it["metadata"]["uid"] for it in items}

    def claims(self) -> dict[str, str]:
        return self.uids("persistentvolumeclaims")

    def weir(self, *arguments: object) -> str:
        return run([WEIR, *arguments, "--bootstrap", bootstrap(9092), *self.options], {"HOME": str(self.folder)})

    def ask(self, *arguments: object) -> Any:
        return json.loads(self.weir(*arguments, "--output", "json"))

    def brokers(self) -> dict[int, dict[str, Any]]:
        return {it["id"]: it for it in self.ask("cluster", "describe")["brokers"]}

    def partitions(self) -> list[dict[str, Any]]:
        return self.ask("topic", "describe", TOPIC)[0]["partitions"]

    def settles(self, added: int = 0, nodes: int = 3) -> None:
        """Waits until exactly these pods exist and are ready, the cluster knows no other broker, and all is well."""
        names = {f"weir-{it}" for it in range(nodes)} | {f"weir-added-{it}" for it in range(added)}

        def is_settled() -> bool:
            ready = {name for name, pod in self.kubelet.pods().items() if pod.is_ready and not pod.deleted.is_set()}
            expect(ready == names == self.uids("pods").keys(), f"of {sorted(self.uids('pods'))}, {sorted(ready)} are ready")
            expect(self.brokers().keys() == set(map(id_of, names)), "the cluster has other brokers")
            return bool(self.weir("health"))

        until(f"the cluster has {nodes} nodes and {added} added brokers", is_settled)

    def start_load(self, port: int = 9092) -> Load:
        self.weir("topic", "create", TOPIC, "--partitions", PARTITIONS, "--replication-factor", 3)
        self.load = Load(self.client | {"bootstrap.servers": bootstrap(port)})
        self.cleanup.callback(self.load.close)
        # The first writes wait for the producer's id, which says nothing about the case.
        self.load.goes_on()
        self.load.goes_on()
        self.load.longest_wait = 0.0
        return self.load

    def runs(self, image: str) -> None:
        until(f"all pods run {image}", lambda: {it.container["image"] for it in self.kubelet.pods().values()} == {image}, 240)

    @contextmanager
    def one_at_a_time(self) -> Iterator[list[str]]:
        """Gives the names of the pods that stop. Fails if one does while another is down, or before the last is in sync."""
        everyone, stopped, faults, lock = set(self.kubelet.pods()), [], [], threading.Lock()
        ended: list[Pod] = []

        def check(pod: Pod) -> None:
            with lock:
                running = {name for name, it in self.kubelet.pods().items() if it.runs and not any(it is old for old in ended)}
                if down := everyone - running:
                    faults.append(f"{pod.name} stops while {sorted(down)} are down")
                elif stopped:
                    last = id_of(stopped[-1])
                    if any(last in it["replicas"] and last not in it["isr"] for it in self.partitions()):
                        faults.append(f"{pod.name} stops before {stopped[-1]} is in sync")
                stopped.append(pod.name)
                ended.append(pod)

        before, self.kubelet.before_stop = self.kubelet.before_stop, check
        yield stopped
        self.kubelet.before_stop = before
        expect(not faults, "; ".join(faults))


def bootstrap(port: int) -> str:
    """What the Service `weir` leads to."""
    return ",".join(f"{address_of(pod)}:{port}" for pod in FIRST_NODES)


def id_of(pod: str) -> int:
    return (5000 if "-added-" in pod else 1) + int(pod.rsplit("-", 1)[1])
