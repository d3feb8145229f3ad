"""Real servers on loopback. tests/run installs them."""

import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
from contextlib import suppress
from pathlib import Path

from harness import CACHE, claim_ports, eventually, unique


class Program:
    """A server with a folder and ports of its own. A subclass has `command` and `is_ready`, which may raise OSError."""

    def __init__(self):
        self.folder, self.variables = Path(tempfile.mkdtemp(prefix="weir-program-")), {}
        self._claim, self.ports = claim_ports()
        self.url = f"http://127.0.0.1:{self.ports[0]}"

    def __enter__(self):
        command = list(map(str, self.command()))
        with open(self.folder / "output", "wb") as log:
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            self.process = subprocess.Popen(command, cwd=self.folder, env=os.environ | self.variables, start_new_session=True, **streams)
        try:
            eventually(self._has_started)
        except BaseException:
            self.__exit__()
            raise
        return self

    def _has_started(self):
        if self.process.poll() is not None:
            raise RuntimeError(f"{type(self).__name__} has ended:\n{self.log()[-3000:]}")
        with suppress(OSError):
            return self.is_ready()

    def __exit__(self, *_):
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        self._claim.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def log(self):
        return (self.folder / "output").read_text(errors="replace")


class S3(Program):
    """SeaweedFS with one bucket. `files` is PyArrow's view of it."""

    key_id, secret, region, bucket = "test", "testsecret", "us-east-1", "lake"

    def command(self):
        user = {"name": "test", "credentials": [{"accessKey": self.key_id, "secretKey": self.secret}]}
        (self.folder / "s3.json").write_text(json.dumps({"identities": [user | {"actions": ["Admin", "Read", "Write", "List"]}]}))
        (self.folder / "secret").write_text(self.secret)
        names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
        options = "-dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -filer -s3 -s3.port.iceberg=0 -s3.config=s3.json"
        options += " -master.volumeSizeLimitMB=256 -volume.max=200 -volume.minFreeSpace=0"
        return [CACHE / "seaweedfs/bin/weed", "server", *options.split(), *(f"-{n}={p}" for n, p in zip(names, self.ports))]

    def is_ready(self):
        from pyarrow.fs import S3FileSystem

        keys = {"access_key": self.key_id, "secret_key": self.secret, "region": self.region}
        self.files = S3FileSystem(**keys, endpoint_override=self.url, allow_bucket_creation=True)
        self.files.create_dir(self.bucket)
        # In its first 15 seconds the master makes only one volume. One write may pass, and the next waits for the others.
        time.sleep(16)
        with self.files.open_output_stream(f"{self.bucket}/ready") as file:
            return file.write(b"yes")

    def __exit__(self, *_):
        for port in self.ports:
            for socket in Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
                socket.unlink()
        super().__exit__()

    def place(self):
        """Returns the URL of a new folder."""
        return f"s3://{self.bucket}/{unique('place')}"

    def names(self, url):
        """Returns the URLs of all objects below `url`."""
        from pyarrow.fs import FileSelector

        found = self.files.get_file_info(FileSelector(url.removeprefix("s3://"), allow_not_found=True, recursive=True))
        return sorted(f"s3://{file.path}" for file in found if file.is_file)

    def settings(self, endpoint=None):
        """Returns a node's settings for a bucket of its own. The keys are in the environment."""
        return {"bucket.url": self.place(), "bucket.endpoint": endpoint or self.url, "bucket.region": self.region}

    def options(self, endpoint=None):
        """Returns a delivery's options for this store."""
        keys = ["--access-key-id", self.key_id, "--secret-key-file", self.folder / "secret"]
        return ["--endpoint", endpoint or self.url, "--region", self.region, *keys]

    @property
    def properties(self):
        """The settings of Iceberg's libraries."""
        keys = {"s3.access-key-id": self.key_id, "s3.secret-access-key": self.secret}
        return {"s3.endpoint": self.url, "s3.region": self.region, "client.region": self.region, "s3.path-style-access": "true", **keys}
