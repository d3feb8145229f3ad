"""What the Python drivers of a secured broker share: its listeners, the secrets of the run, and the users that may log in."""

import os
import pathlib

FILES = pathlib.Path(os.environ["SECURED_FILES"])
AUTHORITY = str(FILES / "authority.pem")
# The user of each mechanism. Each user may write and read the topic of its own name, and no other.
USERS = {"PLAIN": "paula", "SCRAM-SHA-256": "sam", "SCRAM-SHA-512": "sam", "OAUTHBEARER": "olivia"}
FORBIDDEN = "forbidden"


def address(listener):
    return os.environ[f"{listener}_BOOTSTRAP"]


def secret(name):
    return (FILES / "secrets" / name).read_text()


def keep_secret(name, value):
    """Adds bytes to the secrets that the scan looks for. Both brokers' drivers write here, so the name gets the process id."""
    (FILES / "secrets" / f"{name}-{os.getpid()}").write_bytes(value)
