"""SeaweedFS as the S3 server, on free ports of loopback and without telemetry."""

import http.client
import json
from contextlib import ExitStack
from pathlib import Path

from machine import CACHE, free_ports, kill, start, until

WEED = CACHE / "seaweedfs/bin/weed"
KEYS = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "secret-of-the-tests"}
FLAGS = """-ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=64
    -volume.max=50 -volume.minFreeSpace=100MiB -filer -s3 -s3.port.iceberg=0 -s3.config=s3.json -dir=."""
PORT_FLAGS = [f"{part}.port{kind}" for kind in ("", ".grpc") for part in ("s3", "filer", "master", "volume")]


class Bucket:
    """A server with the bucket `weir`. Only the holder of KEYS may write there, except below `ready/`.

    With `tls`, a folder that `certify` has filled, its endpoint is one of https.
    """

    def __init__(self, folder: Path, cleanup: ExitStack, tls: Path | None = None) -> None:
        folder.mkdir()
        credentials = [{"accessKey": KEYS["AWS_ACCESS_KEY_ID"], "secretKey": KEYS["AWS_SECRET_ACCESS_KEY"]}]
        identities = [
            {"name": "brokers", "credentials": credentials, "actions": ["Read", "Write", "List"]},
            {"name": "anonymous", "actions": ["Write:weir/ready/*"]},
        ]
        (folder / "s3.json").write_text(json.dumps({"identities": identities}))
        *ports, https = free_ports(len(PORT_FLAGS) + 1)
        command = [WEED, "server", *FLAGS.split(), *(f"-{flag}={port}" for flag, port in zip(PORT_FLAGS, ports, strict=True))]
        if tls:
            command += [f"-s3.port.https={https}", f"-s3.cert.file={tls}/tls.crt", f"-s3.key.file={tls}/tls.key"]
        cleanup.callback(remove_sockets, ports)
        cleanup.callback(kill, start(command, folder / "weed.log", {}, folder))
        self.endpoint = f"https://127.0.0.1:{https}" if tls else f"http://127.0.0.1:{ports[0]}"
        until("the bucket is made", lambda: succeeds(ports[1], "POST", "/buckets/weir/", b""))
        until("the bucket takes objects", lambda: succeeds(ports[0], "PUT", "/weir/ready/probe", b"ready"))


def succeeds(port: int, method: str, path: str, body: bytes) -> bool:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request(method, path, body)
        return connection.getresponse().status < 300
    finally:
        connection.close()


def remove_sockets(ports: list[int]) -> None:
    """A killed server leaves them behind."""
    for port in ports:
        for socket in Path("/tmp").glob(f"seaweedfs-*-{port}.sock"):
            socket.unlink()
