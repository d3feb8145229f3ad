"""Makes a process of a pod's container: its own command, variables and mounts, with only addresses and paths rewritten.

Each pod has a loopback address of its own, so ports stay as they are. A host name that begins with a pod's name becomes that
address. A volume is a folder, and that of a claim is named by the claim's uid: it is lost when the claim is deleted.
"""

import base64
import os
import re
import subprocess
import zlib
from pathlib import Path
from typing import Any

from control_plane import ControlPlane
from machine import ROOT, WEIR, expect, start

ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"
DEFAULTS = re.findall(r"^([\w.]+)=(.*)", (ROOT / "docker/image.properties").read_text(), re.MULTILINE)
# The image's defaults, and the keys whose default paths lie in a mount.
IMAGE_ENV = {
    **{"WEIR_" + key.upper().replace(".", "_"): value for key, value in DEFAULTS},
    "WEIR_SERVERLESS_KUBERNETES_CA_FILE": f"{ACCOUNT}/ca.crt",
    "WEIR_SERVERLESS_KUBERNETES_TOKEN_FILE": f"{ACCOUNT}/token",
    "WEIR_SERVERLESS_KUBERNETES_NAMESPACE_FILE": f"{ACCOUNT}/namespace",
    "AWS_EC2_METADATA_DISABLED": "true",
}


def address_of(pod: str) -> str:
    """The same for each pod of this name, and apart from those of another run of the suite."""
    group = next((number for number, word in enumerate(("-added-", "-controller-", "-restarter-"), 1) if word in pod), 0)
    return f"127.{1 + os.getpid() % 250}.{group}.{1 + ordinal_of(pod)}"


def is_restarter(pod: str) -> bool:
    return "-restarter-" in pod


def ordinal_of(pod: str) -> int:
    """A restarter has none, and gets a number from its random name."""
    return zlib.crc32(pod.encode()) % 250 if is_restarter(pod) else int(pod.rsplit("-", 1)[1])


class Container:
    """The only container of a pod that is bound to a node."""

    def __init__(self, plane: ControlPlane, pod: dict[str, Any], folder: Path) -> None:
        self._plane, self._pod, self._folder = plane, pod, folder
        self._name, self._namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
        self._root = folder / "pods" / pod["metadata"]["uid"]
        [self._spec] = pod["spec"]["containers"]
        self._paths = {ACCOUNT: self._root / "no-account"}

    def start(self) -> subprocess.Popen:
        (self._root / "bin").mkdir(parents=True, exist_ok=True)
        if not (self._root / "bin/weir").exists():
            (self._root / "bin/weir").symlink_to(WEIR)
        volumes = {volume["name"]: volume for volume in self._pod["spec"]["volumes"]}
        self._paths |= {mount["mountPath"]: self._mount(volumes[mount["name"]]) for mount in self._spec["volumeMounts"]}
        variables = self._variables()
        command = [self._rewrite(expand(word, variables)) for word in self._spec["command"] + self._spec["args"]]
        env = {name: self._rewrite(value) for name, value in (IMAGE_ENV | variables).items()}
        env |= {"HOSTNAME": self._name, "PATH": f"{self._root}/bin:/usr/bin:/bin"}
        env |= {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self._plane.port)}
        return start(command, self._folder / f"{self._name}.log", env, self._root)

    def _rewrite(self, text: str) -> str:
        own = address_of(self._name)
        text = text.replace("://:", f"://{own}:").replace("0.0.0.0", own).replace("$HOSTNAME.", f"{self._name}.")
        text = re.sub(r"^(?=:\d+$)|^127\.0\.0\.1(?=:9080$)", own, text)
        text = re.sub(r"\b(weir(?:-added|-controller)?-\d+)\.[\w.-]+", lambda host: address_of(host[1]), text)
        mounts = "|".join(map(re.escape, self._paths))
        return re.sub(rf"(?<![\w/])({mounts})\b", lambda path: str(self._paths[path[1]]), text)

    def _get(self, kind: str, name: str) -> dict[str, Any]:
        found = self._plane.call("GET", f"/api/v1/namespaces/{self._namespace}/{kind}/{name}")
        expect(found, f"{self._name} needs {kind}/{name}")
        return found

    def _secret(self, name: str) -> dict[str, str]:
        return {key: base64.b64decode(value).decode() for key, value in self._get("secrets", name)["data"].items()}

    def _variables(self) -> dict[str, str]:
        variables: dict[str, str] = {}
        for source in self._spec.get("envFrom", []):
            variables |= self._get("configmaps", source["configMapRef"]["name"])["data"]
        for entry in self._spec.get("env", []):
            match entry.get("valueFrom"):
                case {"fieldRef": {"fieldPath": path}}:
                    part, field = path.split(".")
                    variables[entry["name"]] = self._pod[part][field]
                case {"secretKeyRef": {"name": name, "key": key}}:
                    variables[entry["name"]] = self._secret(name)[key]
                case _:
                    variables[entry["name"]] = expand(entry.get("value", ""), variables)
        return variables

    def _mount(self, volume: dict[str, Any]) -> Path:
        folder, files = self._root / volume["name"], {}
        match volume:
            case {"persistentVolumeClaim": {"claimName": name}}:
                folder = self._folder / "volumes" / self._get("persistentvolumeclaims", name)["metadata"]["uid"]
            case {"secret": {"secretName": name}}:
                files = self._secret(name)
            case {"configMap": {"name": name}}:
                files = self._get("configmaps", name)["data"]
            case {"projected": _}:
                path = f"/api/v1/namespaces/{self._namespace}/serviceaccounts/{self._pod['spec']['serviceAccountName']}/token"
                request = self._plane.call("POST", path, {"spec": {}})
                expect(request, f"{self._name} needs its service account")
                files = self._get("configmaps", "kube-root-ca.crt")["data"]
                files |= {"token": request["status"]["token"], "namespace": self._namespace}
        folder.mkdir(parents=True, exist_ok=True)
        for name, content in files.items():
            (folder / name).write_text(content)
        return folder


def expand(text: str, variables: dict[str, str]) -> str:
    """As Kubernetes does: $(NAME) is a known variable's value, and $$ is $."""
    return re.sub(r"\$\$|\$\((\w+)\)", lambda it: variables.get(it[1], it[0]) if it[1] else "$", text)
