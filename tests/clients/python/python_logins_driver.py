"""confluent-python, kafka-python and aiokafka at a secured broker: each mechanism on both listeners, and a certificate."""

import os
import pathlib
from concurrent.futures import ThreadPoolExecutor

from outcome import line
from python_logins import CLIENTS, Confluent, Login, accepted, refused
from secured import USERS, secret


def login(listener, mechanism, is_right=True):
    user = USERS[mechanism]
    if mechanism == "OAUTHBEARER":
        return Login(listener, user, mechanism, token=lambda: secret("token-good" if is_right else "token-wrong-key"))
    return Login(listener, user, mechanism, secret(user if is_right else "wrong"))


def run(client):
    for mechanism in USERS:
        for listener in ("SASL_PLAINTEXT", "SASL_SSL"):
            accepted(client, f"{listener}.{mechanism}", login(listener, mechanism))
        # The other two only log a failed login, and try again until their time is up.
        if client is Confluent:
            refused(client, f"refused.{mechanism}", login("SASL_SSL", mechanism, is_right=False))
    accepted(client, "certificate", Login("SSL", "carol", has_certificate=True))


# The clients wait more than they work.
with ThreadPoolExecutor() as pool:
    list(pool.map(run, CLIENTS))

# Only the run at Weir has the node that `weir security init` has made.
if folder := os.environ.get("INIT_CLIENTS"):
    confluent = Confluent.of_file(pathlib.Path(folder, "librdkafka.properties"))
    assert confluent.read("greetings", confluent.write("greetings", b"hello")) == b"hello"
    line("file of init", "written and read")
