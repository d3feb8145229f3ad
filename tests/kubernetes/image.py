"""Runs the files that docker/build packs, in a chroot and as the chart's user. A stand-in for `docker` unpacks them."""

import os
import shutil
import ssl
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

from bucket import KEYS, Bucket
from machine import (
    ROOT,
    WEIR,
    Failure,
    certify,
    expect,
    free_ports,
    kill,
    run,
    start,
    until,
)

BUNDLE = "etc/ssl/certs/ca-certificates.crt"
# For the checks that start no node.
SMALL_BINARY = Path(shutil.which("true"))


def build(folder: Path, binary: Path, **variables: str) -> Path:
    """Returns the root of the image."""
    root = folder / "root"
    root.mkdir(parents=True)
    (folder / "docker").write_text(f'#!/bin/bash\ntar -xf "${{@: -1}}/rootfs.tar" -C {root}\n')
    (folder / "docker").chmod(0o755)
    run([ROOT / "docker/build"], {"PATH": f"{folder}:{os.environ['PATH']}", "WEIR_BINARY": str(binary), **variables})
    return root


def authorities_in(bundle: Path) -> list[bytes]:
    expect(bundle.exists(), f"{bundle} is missing")
    return sorted(ssl.create_default_context(cafile=bundle).get_ca_certs(binary_form=True))


def the_image_trusts_what_this_machine_trusts(folder: Path, _: ExitStack) -> None:
    expect(authorities_in(build(folder, SMALL_BINARY) / BUNDLE) == authorities_in(Path("/", BUNDLE)), "the bundles differ")


def the_build_fails_without_certificates(folder: Path, _: ExitStack) -> None:
    (folder / "empty").write_text("# No certificate.\n")
    for name in ("empty", "absent"):
        try:
            build(folder / f"with-{name}", SMALL_BINARY, SSL_CERT_FILE=str(folder / name))
        except Failure as failure:
            expect("install ca-certificates" in str(failure), f"the error names no remedy: {failure}")
        else:
            raise Failure(f"an image is built with an {name} bundle")


def a_node_backs_up_over_https_with_the_trust_of_the_image(folder: Path, cleanup: ExitStack) -> None:
    tls = folder / "tls"
    certify(tls, ["127.0.0.1"])
    bucket = Bucket(folder / "bucket", cleanup, tls)
    # The store's authority stands for a cloud's, among those of the machine that builds.
    (folder / "bundle.pem").write_text("".join(file.read_text() for file in (Path("/", BUNDLE), tls / "ca.crt", tls / "ca.key")))
    root = build(folder, WEIR, SSL_CERT_FILE=str(folder / "bundle.pem"))
    weir = [shutil.which("chroot"), "--userspec=1000:1000", root, "/usr/bin/weir-entrypoint"]
    [port] = free_ports(1)
    env = KEYS | {
        "PATH": "/usr/bin",
        "AWS_EC2_METADATA_DISABLED": "true",
        "WEIR_IMAGE_DEFAULTS": "/usr/share/weir/image.properties",
        "WEIR_LISTENERS": f"PLAINTEXT://127.0.0.1:{port}",
        "WEIR_HTTP_LISTENER": "",
        "WEIR_WEB_LISTENER": "",
        "WEIR_BUCKET_URL": "s3://weir/cluster",
        "WEIR_BUCKET_REGION": "us-east-1",
        "WEIR_BUCKET_ENDPOINT": bucket.endpoint,
    }
    node = start([*weir, "serve"], folder / "node.log", env, folder)
    cleanup.callback(kill, node)

    def command(line: str) -> str:
        return run([*weir, *line.split(), "--bootstrap", f"127.0.0.1:{port}"], {"PATH": "/usr/bin"})

    until("the node serves", lambda: node.poll() is not None or command("topic create orders --config backup.enable=true"))
    expect(node.poll() is None, f"the node has ended: {(folder / 'node.log').read_text()}")
    command("produce orders -v first")
    until("a backup is made", lambda: command("backup create"))
    expect("intact" in command("backup verify"), "the backup cannot be read")
    expect("PRIVATE KEY" not in (root / BUNDLE).read_text(), "the image has a key from the bundle")


CHECKS = [
    the_image_trusts_what_this_machine_trusts,
    the_build_fails_without_certificates,
    a_node_backs_up_over_https_with_the_trust_of_the_image,
]


def main() -> int:
    failed = 0
    for check in CHECKS:
        try:
            with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
                check(Path(folder), cleanup)
        except Failure as failure:
            print(f"FAILED {check.__name__}: {failure}")
            failed += 1
    print(f"image: {len(CHECKS) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
