"""What the suite needs of this machine: its programs, processes, ports and certificates, and a way to wait."""

import os
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "docker/chart"
MANIFEST = ROOT / "docker/kubernetes.yaml"
CACHE = Path(os.environ.get("WEIR_TESTS_CACHE", ROOT / "tests/.cache"))
PROGRAMS = CACHE / "kubernetes/bin"
WEIR = Path(os.environ.get("WEIR_BINARY", ROOT / "target/debug/weir")).resolve()

T = TypeVar("T")


class Failure(Exception):
    """A promise that was broken."""


def expect(holds: object, otherwise: str) -> None:
    if not holds:
        raise Failure(otherwise)


def refused(words: str, attempt: Callable[[], object]) -> None:
    """Fails unless Helm refuses the attempt, with these words."""
    try:
        attempt()
    except Failure as refusal:
        expect(words in str(refusal).partition("Error:")[2], f"the refusal lacks `{words}`: {refusal}")
    else:
        raise Failure(f"there is no refusal with `{words}`")


def until(what: str, look: Callable[[], T], seconds: float = 120) -> T:
    """The first true result of `look`. A failure of it counts as a false one."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            if seen := look():
                return seen
        except (Failure, OSError) as error:
            seen = error
        expect(time.monotonic() < deadline, f"waited {seconds} s until {what}; last seen: {seen}")
        time.sleep(0.25)


def run(command: list[object], env: dict[str, str], stdin: str = "") -> str:
    """The output of a command that must succeed."""
    words = [str(word) for word in command]
    done = subprocess.run(words, env=env, input=stdin, capture_output=True, text=True, timeout=360, check=False)
    expect(done.returncode == 0, f"{' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout


def start(command: list[object], log: Path, env: dict[str, str], cwd: Path) -> subprocess.Popen:
    with log.open("a") as output:
        words = [str(word) for word in command]
        return subprocess.Popen(words, env=env, cwd=cwd, stdin=subprocess.DEVNULL, stdout=output, stderr=output)


def kill(process: subprocess.Popen) -> None:
    process.kill()
    process.wait()


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [it.getsockname()[1] for it in sockets]
    for it in sockets:
        it.close()
    return ports


def openssl(*arguments: object) -> None:
    run(["openssl", *arguments], {"PATH": os.environ["PATH"]})


def certify(folder: Path, addresses: list[str]) -> None:
    """Writes a new authority, ca.crt, and its certificate for these addresses, tls.crt with tls.key."""
    folder.mkdir(parents=True, exist_ok=True)
    new = ["req", "-x509", "-days", 2, "-noenc", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    authority, key = folder / "ca.crt", folder / "ca.key"
    openssl(*new, "-subj", "/CN=authority", "-addext", "keyUsage=keyCertSign", "-out", authority, "-keyout", key)
    names = "subjectAltName=" + ",".join(f"IP:{address}" for address in addresses)
    signed = ["-CA", authority, "-CAkey", key, "-addext", "basicConstraints=CA:FALSE", "-addext", names]
    openssl(*new, *signed, "-subj", "/CN=server", "-out", folder / "tls.crt", "-keyout", folder / "tls.key")
