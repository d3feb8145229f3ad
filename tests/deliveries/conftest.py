"""The servers of the tests. The fixtures `laptop`, `secured`, `new_cluster` and `module_cluster` are in ../console/clusters.py."""

import os
from contextlib import ExitStack

import pytest
from mocks import Endpoint
from programs import CACHE, S3

pytest_plugins = ["clusters"]

# No SDK may look for credentials, a region or a service beyond this machine.
os.environ |= {
    "AWS_ACCESS_KEY_ID": S3.key_id,
    "AWS_SECRET_ACCESS_KEY": S3.secret,
    "AWS_REGION": S3.region,
    "AWS_DEFAULT_REGION": S3.region,
    "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
    "AWS_EC2_METADATA_DISABLED": "true",
    "PATH": f"{CACHE / 'deliveries/bin'}:{os.environ['PATH']}",
}
# These would take the place of the CA that a test gives PyIceberg.
for variable in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):
    os.environ.pop(variable, None)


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
def no_delivery_outlives_its_test(request):
    """Keeps the shared clusters idle and healthy."""
    shared = [request.getfixturevalue(name) for name in ("laptop", "secured") if name in request.fixturenames]
    yield
    for cluster in shared:
        for delivery in cluster.json("delivery", "list"):
            cluster.weir("delivery", "delete", delivery["name"], "--yes", check=False)
