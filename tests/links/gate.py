"""A proxy that shows each request to a test, which can hold it or close its connection."""

import os
import signal
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

from harness import PATIENCE_S
from links.proxy import Connection, Proxy


class Gate(Proxy):
    """Restarts a node behind it. `on_request` gets each API key and request, and closes the connection with an OSError."""

    def __init__(self, node):
        super().__init__(node)
        self.RequestHandlerClass = GatedConnection
        self.on_request = lambda _key, _request: None
        node.stop()
        node.settings["advertised.listeners"] = f"PLAINTEXT://{self.address}"
        node.start()


class GatedConnection(Connection):
    def handle(self):
        host, port = self.server.node.address.split(":")
        with suppress(OSError), socket.create_connection((host, int(port))) as broker:
            threading.Thread(target=self.pass_answers, args=[broker], daemon=True).start()
            while size := self.rfile.read(4):
                request = self.rfile.read(int.from_bytes(size, "big"))
                self.server.on_request(int.from_bytes(request[:2], "big"), request)
                broker.sendall(size + request)
            broker.shutdown(socket.SHUT_RDWR)


@contextmanager
def holding(cluster, moment):
    """Holds the last of these requests at `cluster.gate` until the block ends. Yields an event that is set when it has come."""
    awaited, is_held, is_released = list(moment), threading.Event(), threading.Event()

    def hold(key, _):
        if awaited[:1] == [key]:
            awaited.pop(0)
            if not awaited:
                is_held.set()
                is_released.wait()

    cluster.gate.on_request = hold
    try:
        yield is_held
    finally:
        is_released.set()


@contextmanager
def stalled(cluster, moment, *command):
    """Yields the future of a command that goes on only after the block."""
    with ThreadPoolExecutor() as pool, holding(cluster, moment) as is_held:
        future = pool.submit(cluster.weir, *command, check=False)
        assert is_held.wait(PATIENCE_S)
        yield future


@contextmanager
def killed(cluster, moment, line):
    with holding(cluster, moment) as is_held:
        process = int(cluster.shell(f'"$0" {line} >/dev/null 2>&1 & echo $!'))
        assert is_held.wait(PATIENCE_S)
        os.kill(process, signal.SIGKILL)
        yield
