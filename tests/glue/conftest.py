"""The stand-in for AWS Glue, and AWS's serializer. The fixtures of clusters are in harness.fixtures."""

import os

import pytest
from aws import Glue, Registry, Serializer

pytest_plugins = ["harness.fixtures"]

# No SDK may look for credentials, a region or a service beyond this machine.
for variable in list(os.environ):
    if variable.startswith("AWS_") or variable.upper().endswith(("_PROXY", "_CA_BUNDLE")):
        del os.environ[variable]
os.environ |= {
    "AWS_ACCESS_KEY_ID": "AKIATESTS",
    "AWS_SECRET_ACCESS_KEY": "secret-of-the-tests",
    "AWS_SESSION_TOKEN": "token-of-the-tests",
    "AWS_REGION": "eu-west-1",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    "AWS_ENDPOINT_URL": "http://127.0.0.1:1",
    "AWS_EC2_METADATA_DISABLED": "true",
}


@pytest.fixture(scope="session", autouse=True)
def glue():
    """Starts before the clusters, whose commands inherit its address."""
    with Glue() as server:
        os.environ["AWS_ENDPOINT_URL_GLUE"] = server.url
        yield server


@pytest.fixture(scope="session")
def serializer(glue):
    with Serializer(glue.url) as program:
        yield program


@pytest.fixture
def registry(glue, serializer):
    """A new registry in Glue, which allows only ten at a time."""
    registry = Registry(glue, serializer)
    yield registry
    glue.client.delete_registry(RegistryId={"RegistryName": registry.name})
