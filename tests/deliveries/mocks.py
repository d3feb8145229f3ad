"""An HTTP server that answers as a test tells it. With `Call.forward` it is a proxy that delays, refuses or loses answers."""

import http.client
import json
import socket
import threading
from contextlib import closing, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

from harness import PATIENCE_S, claim_ports


@dataclass
class Call:
    method: str
    path: str
    headers: http.client.HTTPMessage
    body: bytes

    def json(self):
        return json.loads(self.body)

    def forward(self, url):
        """Returns the answer of another server. `Host` stays, and with it the signature."""
        with closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=PATIENCE_S)) as connection:
            connection.request(self.method, self.path, self.body, dict(self.headers))
            response = connection.getresponse()
            headers = {name.title(): value for name, value in response.getheaders() if name.lower() != "transfer-encoding"}
            return response.status, response.read(), headers


class Endpoint:
    """`answer(call)` returns (status, body) or (status, body, headers), or None to close the connection instead.

    A body is bytes, a text, a dict or list for JSON, or an iterator of bytes, which need not end. `tls` is an SSLContext.
    """

    def __init__(self, answer=lambda _: (200, b""), tls=None):
        self.answer, self.tls, self.calls, self.connections, self._server = answer, tls, [], [], None
        self._claim, (self.port, *_) = claim_ports()
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"

    def start(self):
        self._server = _Server(("127.0.0.1", self.port), _Handler)
        self._server.endpoint = self
        if self.tls:
            self._server.socket = self.tls.wrap_socket(self._server.socket, server_side=True)
        threading.Thread(target=self._server.serve_forever, args=(0.02,), daemon=True).start()

    def stop(self):
        """Refuses connections until `start`."""
        if self._server:
            self._server.shutdown()
            self._server.server_close()
            self._server = None
        while self.connections:
            with suppress(OSError):
                self.connections.pop().shutdown(socket.SHUT_RDWR)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()
        self._claim.close()


class _Server(ThreadingHTTPServer):
    request_queue_size = 256

    def process_request(self, request, client_address):
        self.endpoint.connections.append(request)
        super().process_request(request, client_address)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with suppress(OSError):
            super().handle()

    def serve(self):
        length = int(self.headers.get("Content-Length", 0))
        call = Call(self.command, self.path, self.headers, self.rfile.read(length))
        if len(call.body) < length:
            raise ConnectionError("the caller has gone")
        self.server.endpoint.calls.append(call)
        if answer := self.server.endpoint.answer(call):
            self.reply(*answer)
        else:
            self.close_connection = True

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = serve

    def reply(self, status, body, headers=None):
        body = json.dumps(body) if isinstance(body, dict | list) else body
        body = body.encode() if isinstance(body, str) else body
        is_whole = isinstance(body, bytes)
        framing = {"Content-Length": len(body)} if is_whole else {"Connection": "close"}
        self.send_response_only(status)
        for name, value in {"Content-Type": "application/json", **framing, **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        for part in [body] if is_whole else body:
            self.wfile.write(part)

    def log_message(self, *_):
        pass
