"""Azurite and fake-gcs-server on loopback. Each has the buckets `weir` and `lake`."""

import base64
import hmac
import http.client
import json
import os
import re
import ssl
import subprocess
import time
from contextlib import closing, contextmanager
from urllib.parse import quote, urlencode

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from harness import BINARY, CACHE, PATIENCE_S, claim_ports, eventually, unique
from stand_in import StandIn, error

BUCKETS = ("weir", "lake")


def check(settings, variables=None):
    """Runs `weir bucket check`, and returns whether the bucket works, and all output."""
    command = [BINARY, "bucket", "check", *(f"--override={key}={value}" for key, value in settings.items())]
    done = subprocess.run(command, env=os.environ | (variables or {}), capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    output = " ".join((done.stdout + done.stderr).split())
    assert "panicked" not in output and "hunter2" not in output, output
    return done.returncode == 0, output


class Store:
    """A subclass has the `endpoint`, the `account` with its `key_file`, the node's `keys`, and the `sql_variables` of a user."""

    tls = None

    def __init__(self, folder):
        self.folder = folder
        self.key_file = folder / "key"
        self.claim, (self.port, *_) = claim_ports()

    def place(self):
        """The settings for a new prefix, without credentials."""
        return {"bucket.url": self.url("weir", unique("cluster")), "bucket.endpoint": self.endpoint}

    @contextmanager
    def process(self, command, variables):
        with self.claim, open(self.folder / "log", "wb") as log:
            process = subprocess.Popen(command, cwd=self.folder, env=os.environ | variables, stdout=log, stderr=log)
            try:
                for bucket in BUCKETS:
                    eventually(lambda bucket=bucket: process.poll() is not None or self.create(bucket))
                assert process.poll() is None, (self.folder / "log").read_text()
                yield
            finally:
                process.kill()
                process.wait()

    def call(self, method, target, body=None, headers=None):
        if self.tls:
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=PATIENCE_S, context=self.tls)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        with closing(connection):
            connection.request(method, target, body, headers or {})
            answer = connection.getresponse()
            return answer.status, {name: value for name, value in answer.getheaders() if name != "Transfer-Encoding"}, answer.read()


class Azure(Store):
    account = "company"
    key = base64.b64encode(bytes(range(64))).decode()

    def __init__(self, folder, has_tls=False):
        super().__init__(folder)
        self.endpoint = f"{'https' if has_tls else 'http'}://127.0.0.1:{self.port}/{self.account}"
        self.key_file.write_text(self.key + "\n")
        self.keys = {"bucket.azure.key": self.key}
        self.sql_variables = {"AZURE_STORAGE_KEY": self.key}
        if has_tls:
            request = "openssl req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.pem -subj /CN=store"
            extensions = " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=critical,CA:FALSE"
            subprocess.run((request + extensions).split(), cwd=folder, capture_output=True, check=True)
            self.tls = ssl.create_default_context(cafile=folder / "tls.pem")

    def running(self):
        # Azurite sends telemetry unless it is told not to.
        flags = f"--disableTelemetry --blobHost 127.0.0.1 --blobPort {self.port} --inMemoryPersistence --skipApiVersionCheck"
        flags += " --oauth basic --cert tls.pem --key tls.key" if self.tls else ""
        program = CACHE / "azurite/node_modules/azurite/dist/src/blob/main.js"
        with self.process(["node", program, *flags.split()], {"AZURITE_ACCOUNTS": f"{self.account}:{self.key}"}):
            yield self

    def place(self):
        return super().place() | ({"bucket.ca.location": self.folder / "tls.pem"} if self.tls else {})

    def url(self, bucket, path):
        return f"abfss://{bucket}@{self.account}.dfs.core.windows.net/{path}"

    def sas(self, permissions="rwdl"):
        """A shared access signature for the account. The fields are in the order in which they are signed."""
        fields = {"sp": permissions, "ss": "b", "srt": "co", "st": "", "se": "2099-01-01T00:00:00Z", "sip": "", "spr": "", "sv": "2019-12-12"}
        signed = "\n".join([self.account, *fields.values(), ""])
        fields["sig"] = base64.b64encode(hmac.digest(base64.b64decode(self.key), signed.encode(), "sha256"))
        return urlencode({name: value for name, value in fields.items() if value})

    @property
    def token(self):
        """An access token. Azurite checks its claims, but not its signature."""
        claims = {"aud": "https://storage.azure.com", "iss": "https://sts.windows.net/tenant/", "iat": 1, "nbf": 1, "exp": 2**32}
        parts = [base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in ({"alg": "RS256"}, claims)]
        return ".".join([*parts, "hunter2"])

    def create(self, bucket):
        return self.call("PUT", f"/{self.account}/{bucket}?restype=container&{self.sas()}")[0] == 201

    def names(self, bucket, prefix):
        listing = self.call("GET", f"/{self.account}/{bucket}?restype=container&comp=list&prefix={quote(prefix)}&{self.sas()}")
        return re.findall("<Name>(.*?)</Name>", listing[2].decode())

    def object(self, method, bucket, name):
        return self.call(method, f"/{self.account}/{bucket}/{quote(name)}?{self.sas()}")[2]


class Google(Store):
    """fake-gcs-server behind a front that adds what its XML API lacks: authentication, plain PUTs and error codes."""

    account = "weir@project.iam.gserviceaccount.com"
    token = "ya29.hunter2"

    def __init__(self, folder):
        super().__init__(folder)
        self.public_key = self.write_key(self.key_file)
        self.keys = {"bucket.google.key.file": self.key_file}
        self.sql_variables = {"GOOGLE_OAUTH_ACCESS_TOKEN": self.token}

    def write_key(self, file):
        key = rsa.generate_private_key(65537, 2048)
        pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        fields = {"type": "service_account", "private_key_id": "one", "private_key": pem.decode(), "client_email": self.account}
        file.write_text(json.dumps(fields, indent=2))
        return key.public_key()

    def running(self):
        flags = f"-scheme http -host 127.0.0.1 -port {self.port} -public-host 127.0.0.1 -backend memory"
        with self.process([CACHE / "fake-gcs-server/fake-gcs-server", *flags.split()], {}), StandIn(self.front) as front:
            self.endpoint = front.url
            yield self

    def front(self, request):
        if not self._accepts(request.headers.get("Authorization", "").removeprefix("Bearer ")):
            return error(401, "AuthenticationRequired")
        if request.path.split("/")[1] not in BUCKETS:
            return error(404, "NoSuchBucket")
        target = request.target + ("?X-Goog-Algorithm=none" if request.method == "PUT" else "")
        passed = {name: request.headers[name] for name in ("Range", "Content-Type") if name in request.headers}
        status, headers, body = self.call(request.method, target, request.body, passed)
        return error(404, "NoSuchKey") if status == 404 else (status, {"Etag": '"0"'} | headers, body)

    def _accepts(self, token):
        """Whether this is the access token, or a valid JWT of the service account."""
        if token == self.token:
            return True
        try:
            header, claims, signature = (base64.urlsafe_b64decode(part + "==") for part in token.split("."))
            self.public_key.verify(signature, token.rpartition(".")[0].encode(), padding.PKCS1v15(), hashes.SHA256())
        except (ValueError, InvalidSignature):
            return False
        claims = json.loads(claims)
        is_current = claims["iat"] <= time.time() < claims["exp"] <= claims["iat"] + 3600
        return is_current and json.loads(header)["kid"] == "one" and claims["iss"] == claims["sub"] == self.account

    def url(self, bucket, path):
        return f"gs://{bucket}/{path}"

    def create(self, bucket):
        return self.call("POST", "/storage/v1/b", json.dumps({"name": bucket}))[0] == 200

    def names(self, bucket, prefix):
        return re.findall("<Key>(.*?)</Key>", self.call("GET", f"/{bucket}?prefix={quote(prefix)}")[2].decode())

    def object(self, method, bucket, name):
        return self.call(method, f"/{bucket}/{quote(name)}")[2]
