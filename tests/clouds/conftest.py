"""The stores of the tests. The suite runs only in a network without a way out."""

import json
import os
import subprocess

import pytest

pytest_plugins = ["harness.fixtures"]
pytest.register_assert_rewrite("stores")

# A node gets the credentials that its test gives, and finds no others.
for variable in list(os.environ):
    if variable.startswith(("AWS_", "AZURE_", "AZURITE_", "GOOGLE_", "FAKE_GCS_")) or variable.lower().endswith("_proxy"):
        del os.environ[variable]
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def pytest_configure():
    links = json.loads(subprocess.check_output(["ip", "-json", "link", "show", "up"]))
    if [link["ifname"] for link in links if link] != ["lo"]:
        raise pytest.UsageError("this network has more than loopback: run pytest through tests/clouds/offline")


@pytest.fixture(scope="session")
def azure(tmp_path_factory):
    from stores import Azure

    yield from Azure(tmp_path_factory.mktemp("azure")).running()


@pytest.fixture(scope="session")
def azure_with_tokens(tmp_path_factory):
    """Azurite accepts tokens only over TLS."""
    from stores import Azure

    yield from Azure(tmp_path_factory.mktemp("azure"), has_tls=True).running()


@pytest.fixture(scope="session")
def google(tmp_path_factory):
    from stores import Google

    yield from Google(tmp_path_factory.mktemp("google")).running()


@pytest.fixture(scope="module", params=["azure", "google"])
def store(request):
    return request.getfixturevalue(request.param)
