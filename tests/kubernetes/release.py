"""The release `weir` in a namespace of its own, which enforces the Pod Security level `restricted`, as its operator sees it."""

import json
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from container import address_of, is_restarter, ordinal_of
from control_plane import ControlPlane
from kubelet import Kubelet, Pod
from load import PARTITIONS, TOPIC, Load
from machine import CHART, WEIR, expect, refused, run, until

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
        refused(words, lambda: self.deploy(**values))

    def apply(self, name: str, chart: Path, values: object) -> None:
        """Renders without a look at the cluster, and applies, as Argo CD does."""
        self.kubectl("apply", "--filename", "-", stdin=self.helm("template", name, chart, "--values", "-", stdin=json.dumps(values)))

    def get(self, kind: str, name: str) -> dict[str, Any]:
        return json.loads(self.kubectl("get", kind, name, "--output", "json"))

    def selected(self, kind: str, name: str) -> set[str]:
        """The pods that a Service or a disruption budget selects."""
        selector = self.get(kind, name)["spec"]["selector"]
        terms = [f"{key}={value}" for key, value in selector.get("matchLabels", selector).items()]
        terms += [f"{it['key']} in ({','.join(it['values'])})" for it in selector.get("matchExpressions", [])]
        return set(self.kubectl("get", "pods", "--selector", ",".join(terms), "--output", "jsonpath={.items[*].metadata.name}").split())

    def restarter_says(self, words: str) -> None:
        """Waits until the last line in the log of the restarter has these words."""
        logs = lambda: [(self.folder / f"{it.name}.log").read_text() for it in self.kubelet.restarters()]
        until(f"the restarter says `{words}`", lambda: any(words in log.strip().rpartition("\n")[2] for log in logs()))

    def create_secret(self, name: str, content: dict[str, str]) -> None:
        self.plane.call("POST", f"/api/v1/namespaces/{self.namespace}/secrets", {"metadata": {"name": name}, "stringData": content})

    def uids(self, kind: str) -> dict[str, str]:
        """By the objects' names, and without the restarter's pods."""
        items = self.plane.call("GET", f"/api/v1/namespaces/{self.namespace}/{kind}")["items"]
        return {it["metadata"]["name"]: it["metadata"]["uid"] for it in items if not is_restarter(it["metadata"]["name"])}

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

    def settles(self, added: int = 0, nodes: int = 3, controllers: int = 0) -> None:
        """Waits until exactly these pods exist and are ready, the cluster knows no other broker, and all is well."""
        brokers = {f"weir-{it}" for it in range(nodes)} | {f"weir-added-{it}" for it in range(added)}
        names = brokers | {f"weir-controller-{it}" for it in range(controllers)}

        def is_settled() -> bool:
            ready = {name for name, pod in self.kubelet.pods().items() if pod.is_ready and not pod.deleted.is_set()}
            expect(ready == names == self.uids("pods").keys(), f"of {sorted(self.uids('pods'))}, {sorted(ready)} are ready")
            expect(self.brokers().keys() == set(map(id_of, brokers)), "the cluster has other brokers")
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
    return (5000 if "-added-" in pod else 1001 if "-controller-" in pod else 1) + ordinal_of(pod)
