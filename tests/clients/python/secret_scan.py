"""The last driver at a secured Weir: looks for every secret of the run in its log, its metrics, its audit lines and its data directory.

A secret counts as found as it is, in hexadecimal, in base64, or as the list of numbers that Rust's `Debug` and JSON make of bytes. Each place must also hold a word
that belongs there, which proves that the scan reads it.
"""

import base64
import os
import pathlib
import sys
import time
import urllib.request

from answers import Broker
from outcome import line, until
from secured import FILES, address, secret
from secured_requests import add_users, scram

LAST_USER = "the-last-login"
# Of a longer secret, its last so many bytes are looked for: a token's beginning is no secret, and a log may cut it.
TAIL_BYTES = 24


def forms(value):
    tail = value[-TAIL_BYTES:]
    yield from (tail, tail.hex().encode(), tail.hex().upper().encode(), *(between.join(b"%d" % byte for byte in tail) for between in (b",", b", ")))
    # Inside a longer text in base64, a value begins at one of three places of a group.
    for skipped in range(3):
        whole_groups = tail[skipped:][:(len(tail) - skipped) // 3 * 3]
        yield from (base64.b64encode(whole_groups), base64.urlsafe_b64encode(whole_groups))


def secrets():
    found = {path.name: path.read_bytes() for path in (FILES / "secrets").iterdir()}
    found["sealing-key, decoded"] = base64.b64decode(found["sealing-key"])
    assert any(name.startswith("access-key") for name in found), "the secrets that the broker issued are missing"
    return found


def data():
    return b"".join(path.read_bytes().rstrip(b"\0") for path in pathlib.Path(os.environ["DATA_DIR"]).rglob("*") if path.is_file())


def audit_lines():
    return b"".join(path.read_bytes() for path in FILES.glob("audit.log*"))


def metrics():
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return direct.open(f"http://{os.environ['METRICS']}/metrics", timeout=30).read()


def main():
    add_users([LAST_USER], secret("sam"))
    broker = Broker(address("SASL_PLAINTEXT"))
    broker.ask("SaslHandshake", 1, {"mechanism": "SCRAM-SHA-256"})
    scram(broker, LAST_USER, secret("wrong"))
    principal = f"User:{LAST_USER}".encode()
    # Events are written in order: once this login stands in a place, all earlier ones do.
    places = {"log": (pathlib.Path(os.environ["BROKER_LOG"]).read_bytes, [LAST_USER.encode(), b" DEBUG "]), "metrics": (metrics, [b"login"]),
              "audit lines": (audit_lines, [principal]), "data directory": (data, [principal, b"User:paula"])}
    wanted = secrets()
    for place, (read, words) in places.items():
        def step():
            text = read()
            return text if all(word in text for word in words) else time.sleep(0.2)
        text = until(f"{words} in the {place}", step)
        print(f"{len(wanted)} secrets, {len(text)} bytes of the {place}", file=sys.stderr)
        line(f"secrets in the {place}", sorted(name for name, value in wanted.items() if any(form in text for form in set(forms(value)))))


main()
