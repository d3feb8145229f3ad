"""A store with S3's API on loopback, in memory, whose rules a test sets. It checks no signature."""

import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.sax.saxutils import escape


class Store(ThreadingHTTPServer):
    """`rule(request)` returns status, code and message of a rejection, or a false value. `settings` name the bucket."""

    daemon_threads = True

    def __init__(self, rule=lambda request: None):
        super().__init__(("127.0.0.1", 0), Request)
        self.rule, self.objects, self.served = rule, {}, []
        # Keys that a bulk deletion reports as throttled.
        self.undeletable = set()
        self.settings = {
            "bucket.url": "s3://store",
            "bucket.endpoint": f"http://127.0.0.1:{self.server_port}",
            "bucket.region": "us-east-1",
            "bucket.access.key.id": "test",
            "bucket.secret.access.key": "secret",
        }
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """A node that is killed breaks its connections."""


class Request(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def answer(self, status, body=b"", headers=None):
        body = body.encode() if isinstance(body, str) else body
        self.send_response(status)
        usual = {"Content-Length": len(body), "ETag": '"0"', "Last-Modified": "Mon, 01 Jan 2024 00:00:00 GMT"}
        for name, value in (usual | (headers or {})).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def reject(self, status, code, message=""):
        self.answer(status, f"<Error><Code>{code}</Code><Message>{message}</Message></Error>")

    def serve(self):
        url, objects = urlsplit(self.path), self.server.objects
        self.key = unquote(url.path).removeprefix("/store").lstrip("/")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if rejection := self.server.rule(self):
            return self.reject(*rejection)
        self.server.served.append((self.command, self.key))
        if self.command == "PUT":
            objects[self.key] = body
            return self.answer(200)
        if self.command == "POST":
            keys = re.findall("<Key>(.*?)</Key>", body.decode())
            return self.answer(200, f"<DeleteResult>{''.join(map(self.deletion, keys))}</DeleteResult>")
        if not self.key:
            return self.listing(dict(parse_qsl(url.query)))
        content = objects.pop(self.key, None) if self.command == "DELETE" else objects.get(self.key)
        if content is None:
            return self.reject(404, "NoSuchKey")
        if self.command == "DELETE":
            return self.answer(204)
        if asked := re.match(r"bytes=(\d+)-(\d+)", self.headers.get("Range", "")):
            first, last = int(asked[1]), min(int(asked[2]), len(content) - 1)
            return self.answer(206, content[first : last + 1], {"Content-Range": f"bytes {first}-{last}/{len(content)}"})
        return self.answer(200, content)

    def deletion(self, key):
        if key in self.server.undeletable:
            return f"<Error><Key>{key}</Key><Code>SlowDown</Code><Message>Slow down.</Message></Error>"
        self.server.objects.pop(key, None)
        return f"<Deleted><Key>{key}</Key></Deleted>"

    def listing(self, query):
        prefix, entries = query.get("prefix", ""), set()
        for key, content in self.server.objects.copy().items():
            if not key.startswith(prefix) or key <= query.get("start-after", ""):
                continue
            folder, slash, _ = key[len(prefix) :].partition("/")
            if slash and "delimiter" in query:
                entries.add(f"<CommonPrefixes><Prefix>{escape(prefix + folder)}/</Prefix></CommonPrefixes>")
            else:
                modified = "<LastModified>2024-01-01T00:00:00Z</LastModified>"
                entries.add(f"<Contents><Key>{escape(key)}</Key><Size>{len(content)}</Size>{modified}</Contents>")
        self.answer(200, f"<ListBucketResult>{''.join(sorted(entries))}</ListBucketResult>")

    do_GET = do_PUT = do_POST = do_DELETE = serve
