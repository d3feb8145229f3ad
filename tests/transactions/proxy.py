"""A proxy that holds one request back and delivers it later, as a stalled sidecar does."""

import socket
import struct
import threading
from contextlib import suppress

from harness.waiting import PATIENCE_S

ADD_PARTITIONS_TO_TXN = 24
END_TXN = 26


class Held:
    """The next request of one API. With `resets`, its client loses the connection at once; otherwise it waits for its timeout."""

    def __init__(self, api, resets):
        self.api = api
        self.resets = resets
        self.version = None
        self.released = threading.Event()
        self.handled = threading.Event()

    def deliver(self):
        """Returns once the broker has answered the request, or has closed its connection."""
        assert self.version is not None, "the client has sent no such request"
        self.released.set()
        assert self.handled.wait(PATIENCE_S)


class Proxy:
    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        # The number of connections that the broker has closed while their client used them.
        self.closed_by_broker = 0
        self._wanted = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        shut_down(self.listener)
        self.listener.close()

    def serve(self, target):
        host, port = target.split(":")
        in_background(self._accept, (host, int(port)))

    def hold(self, api, resets):
        self._wanted = Held(api, resets)
        return self._wanted

    def _accept(self, target):
        with suppress(OSError):
            while True:
                in_background(self._forward, self.listener.accept()[0], target)

    def _forward(self, client, target):
        with suppress(OSError), client, socket.create_connection(target) as broker:
            is_abandoned = threading.Event()
            answers = in_background(self._forward_answers, broker, client, is_abandoned)
            try:
                self._forward_requests(client, broker, is_abandoned, answers)
            finally:
                is_abandoned.set()
                shut_down(broker)

    def _forward_requests(self, client, broker, is_abandoned, answers):
        for frame in frames(client):
            api, version = struct.unpack_from(">hh", frame, 4)
            held = self._wanted
            if not held or api != held.api:
                broker.sendall(frame)
                continue
            self._wanted = None
            held.version = version
            is_abandoned.set()
            if held.resets:
                shut_down(client)
            held.released.wait()
            broker.sendall(frame)
            answers.join()
            held.handled.set()
            return

    def _forward_answers(self, broker, client, is_abandoned):
        """Ends with the first answer that its client does not await."""
        with suppress(OSError):
            for frame in frames(broker):
                if is_abandoned.is_set():
                    return
                client.sendall(frame)
            self.closed_by_broker += not is_abandoned.is_set()
            shut_down(client)


def frames(connection):
    with connection.makefile("rb") as stream:
        while len(prefix := stream.read(4)) == 4:
            yield prefix + stream.read(int.from_bytes(prefix, "big"))


def shut_down(connection):
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)


def in_background(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread
