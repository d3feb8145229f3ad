"""The store, with faults for the relay's objects. A fault takes a request, and may return its rejection."""

import threading
import time
from contextlib import contextmanager

from drills.store import Store
from harness import PATIENCE_S

DENIED = (403, "AccessDenied")


class Bucket(Store):
    request_queue_size = 128

    def __init__(self):
        self.fault = None
        self.upload_sizes = []
        self.listed_at = 0
        super().__init__(self._rule)

    def _rule(self, request):
        if "list-type" in request.path and "relay" in request.path:
            self.listed_at = time.monotonic()
        if "/relay/" not in request.key:
            return None
        fault = self.fault
        rejection = fault and fault(request)
        if request.command == "PUT" and not rejection:
            self.upload_sizes.append(int(request.headers["Content-Length"]))
        return rejection

    def relayed(self):
        """Returns the relay's objects by their keys."""
        return {key: content for key, content in self.objects.copy().items() if "/relay/" in key}

    @contextmanager
    def holding_upload(self, start, rejection=None):
        """Calls `start`, and holds the upload that follows until the block ends. Later uploads pass."""
        is_held = threading.Event()
        is_released = threading.Event()

        def hold(request):
            if request.command != "PUT":
                return None
            self.fault = None
            is_held.set()
            is_released.wait()
            return rejection

        self.fault = hold
        try:
            start()
            assert is_held.wait(PATIENCE_S)
            yield
        finally:
            is_released.set()


def slow(_):
    time.sleep(0.3)


def silent(request):
    while request.server.fault is silent:
        time.sleep(0.1)


def unavailable(_):
    raise ConnectionResetError


def throttling(_):
    return 503, "SlowDown"


def forgetful(request):
    request.server.objects.pop(request.key, None)


def corrupting(request):
    if content := request.server.objects.get(request.key):
        middle = len(content) // 2
        request.server.objects[request.key] = content[:middle] + b"flip" + content[middle + 4 :]
