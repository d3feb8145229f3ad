"""A real control plane on loopback: etcd, the API server with RBAC and admission, and the controller manager.

Its nodes are only objects. There is no scheduler, no DNS and no kubelet.
"""

import http.client
import json
import secrets
import ssl
import threading
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from machine import (
    PROGRAMS,
    certify,
    expect,
    free_ports,
    kill,
    openssl,
    run,
    start,
    until,
)

# The nodes, with their zones.
NODES = {"node-a": "a", "node-b": "b", "node-c": "c", "node-without-zone": None}
# The API server closes a connection that is idle for 90 s.
REUSE_SECONDS = 30
CONTROLLERS = "statefulset,deployment,replicaset,garbagecollector,serviceaccount,pvc-protection,disruption,root-ca-cert-publisher"


class ControlPlane:
    """Runs until `cleanup` is closed."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.port, etcd_port, peer_port = free_ports(3)
        certify(folder, ["127.0.0.1"])
        self._tls = ssl.create_default_context(cafile=folder / "ca.crt")
        self._token = secrets.token_hex(16)
        self._of_thread = threading.local()
        self._env = {"HOME": str(folder), "KUBECONFIG": str(folder / "kubeconfig")}
        self._write_credentials(folder)

        def launch(program: str, flags: str) -> None:
            cleanup.callback(kill, start([PROGRAMS / program, *flags.split()], folder / f"{program}.log", {}, folder))

        etcd, peer = f"http://127.0.0.1:{etcd_port}", f"http://127.0.0.1:{peer_port}"
        launch(
            "etcd",
            f"""--data-dir etcd --listen-client-urls {etcd} --advertise-client-urls {etcd} --listen-peer-urls {peer}
            --initial-advertise-peer-urls {peer} --initial-cluster default={peer}""",
        )
        # Only without a reconciler of endpoints does the server advertise a loopback address.
        launch(
            "kube-apiserver",
            f"""--etcd-servers {etcd} --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port {self.port}
            --endpoint-reconciler-type none --tls-cert-file tls.crt --tls-private-key-file tls.key --client-ca-file ca.crt
            --token-auth-file tokens.csv --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/16
            --service-account-issuer https://127.0.0.1:{self.port} --service-account-key-file accounts.key
            --service-account-signing-key-file accounts.key""",
        )
        until("the API server is ready", lambda: self.kubectl("get", "--raw", "/readyz"))
        launch(
            "kube-controller-manager",
            f"--kubeconfig kubeconfig --secure-port 0 --leader-elect=false --root-ca-file ca.crt --controllers {CONTROLLERS}",
        )
        for name, zone in NODES.items():
            labels = {"topology.kubernetes.io/zone": zone} if zone else {}
            self.call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}})
        until("the controllers work", lambda: self.call("GET", "/api/v1/namespaces/default/serviceaccounts/default"))

    def _write_credentials(self, folder: Path) -> None:
        openssl("genrsa", "-out", folder / "accounts.key", 2048)
        (folder / "tokens.csv").write_text(f"{self._token},admin,1,system:masters\n")
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(folder / "ca.crt")}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "tests",
            "contexts": [{"name": "tests", "context": {"cluster": "tests", "user": "admin"}}],
            "clusters": [{"name": "tests", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self._token}}],
        }
        (folder / "kubeconfig").write_text(json.dumps(config))

    def call(self, method: str, path: str, body: object = None) -> Any:
        """The answer to a request; None if the object is gone, or another has its name."""
        if time.monotonic() > getattr(self._of_thread, "reuse_until", 0):
            self._of_thread.connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=60, context=self._tls)
        self._of_thread.reuse_until = time.monotonic() + REUSE_SECONDS
        connection = self._of_thread.connection
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self._token}", "Content-Type": kind}
        connection.request(method, path, None if body is None else json.dumps(body).encode(), headers)
        response = connection.getresponse()
        answer = json.load(response)
        if response.status in (404, 409):
            return None
        expect(response.status < 300, f"{method} {path}: {answer}")
        return answer

    def kubectl(self, *arguments: object, stdin: str = "") -> str:
        return run([PROGRAMS / "kubectl", *arguments], self._env, stdin)

    def helm(self, *arguments: object, stdin: str = "") -> str:
        return run([PROGRAMS / "helm", *arguments], self._env, stdin)
