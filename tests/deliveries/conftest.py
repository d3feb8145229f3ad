"""The servers of the tests. The fixtures `laptop`, `secured`, `new_cluster` and `module_cluster` are in harness.fixtures."""

import os
from contextlib import ExitStack
from functools import partial

import pytest
from harness import CACHE, SETTINGS, eventually
from mocks import Endpoint
from programs import S3

pytest_plugins = ["harness.fixtures"]

# Many records bear an old time, and retention would overtake their delivery.
SETTINGS["log.retention.ms"] = -1

# The machine's logins, proxies and CAs would take the place of those that a test gives.
for variable in list(os.environ):
    if variable.startswith(("AWS_", "PYICEBERG_")) or variable.upper().endswith(("_PROXY", "_CA_BUNDLE")):
        del os.environ[variable]
# No SDK may look for credentials, a region or a service beyond this machine.
os.environ |= {
    "AWS_ACCESS_KEY_ID": S3.key_id,
    "AWS_SECRET_ACCESS_KEY": S3.secret,
    "AWS_REGION": S3.region,
    "AWS_DEFAULT_REGION": S3.region,
    "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
    "AWS_EC2_METADATA_DISABLED": "true",
    "PATH": f"{CACHE / 'deliveries/duckdb_cli'}:{os.environ['PATH']}",
}


@pytest.fixture(scope="session")
def s3():
    with S3() as server:
        yield server


@pytest.fixture
def new_endpoint():
    """Starts endpoints for one test."""
    with ExitStack() as started:
        yield lambda *arguments, **options: started.enter_context(Endpoint(*arguments, **options))


@pytest.fixture
def endpoint(new_endpoint):
    return new_endpoint()


@pytest.fixture(autouse=True)
def no_delivery_outlives_its_test(request, new_endpoint):
    """Keeps the shared clusters idle and healthy. It ends before the endpoints, whose ports then go to other tests."""
    shared = [request.getfixturevalue(name) for name in ("laptop", "secured", "trio") if name in request.fixturenames]
    yield
    for cluster in shared:
        eventually(partial(delete_all, cluster))


def delete_all(cluster):
    names = [delivery["name"] for delivery in cluster.json("delivery", "list")]
    return not names or cluster.weir("delivery", "delete", *names, "--yes")
