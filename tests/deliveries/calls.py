"""Shared steps of the tests of targets that are called, and a check of SigV4 that shares no code with the signer."""

import hashlib
import hmac
import re
from urllib.parse import parse_qsl, quote

from harness import secret_file
from rig import consume, until

KEY_ID, SECRET_KEY, REGION = "AKIDTEST", "hunter2/key", "eu-west-1"


def deliver(cluster, records, *options, partitions=1, wait="0s"):
    """Fills a new topic, creates its delivery from the beginning, and returns the name of both."""
    name = cluster.topic("push", partitions)
    # Records of one batch are read together.
    cluster.produce(name, records, {"linger.ms": 1000})
    cluster.weir("delivery", "create", name, "--from", "beginning", "--wait", wait, *options)
    return name


def settled(cluster, name):
    """Waits until nothing is left to deliver."""
    until(cluster, name, lag=0)


def letters(cluster, name, count):
    """Waits for dead letters, and returns their causes by their values."""
    found = consume(cluster, f"{name}.dead-letters", count)
    return {letter.value(): dict(letter.headers())["__dlq.errors.message"].decode() for letter in found}


def has_letters(cluster, name):
    return f"{name}.dead-letters" in cluster.weir("topic", "list", "-o", "json")


def aws_options(cluster):
    return ["--region", REGION, "--access-key-id", KEY_ID, "--secret-key-file", secret_file(cluster, SECRET_KEY)]


def assert_sigv4(call, service):
    moment = call.headers["X-Amz-Date"]
    scope = f"{moment[:8]}/{REGION}/{service}/aws4_request"
    pattern = rf"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, ?SignedHeaders=(\S*host\S*), ?Signature=(\w+)"
    names, signature = re.fullmatch(pattern, call.headers["Authorization"]).groups()
    path, _, query = call.path.partition("?")
    query = "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(parse_qsl(query)))
    headers = "".join(f"{name}:{call.headers[name]}\n" for name in names.split(";"))
    # Every service but S3 encodes the path a second time.
    request = "\n".join([call.method, quote(path), query, headers, names, hashlib.sha256(call.body).hexdigest()])
    key = f"AWS4{SECRET_KEY}".encode()
    for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{moment}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
        key = hmac.digest(key, part.encode(), "sha256")
    assert key.hex() == signature
