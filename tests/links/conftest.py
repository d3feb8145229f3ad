"""The clusters of the tests. `laptop`, `secured`, `new_cluster` and `module_cluster` are in harness.fixtures."""

import os
from contextlib import ExitStack
from functools import partial

import pytest
from apache import Kafka, OldKafka, running
from harness import SETTINGS, Cluster, eventually

pytest_plugins = ["harness.fixtures"]
pytest.register_assert_rewrite("link", "wire")

SETTINGS["log.cleaner.backoff.ms"] = 300

# A login with IAM gets the keys that its test gives, and looks for no others.
for variable in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[variable]
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


@pytest.fixture(scope="session")
def here(laptop):
    """The node that gets the copies."""
    return laptop


@pytest.fixture(scope="session")
def weir():
    """Another node, as a source."""
    with running(Cluster) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def kafka():
    with running(Kafka) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def old_kafka():
    with running(OldKafka) as cluster:
        yield cluster


@pytest.fixture(params=["kafka", *(pytest.param(kind, marks=pytest.mark.long) for kind in ("weir", "old_kafka"))])
def source(request):
    """Each kind of source in turn. Most other tests copy Weir."""
    return request.getfixturevalue(request.param)


@pytest.fixture
def new_kafka():
    """Starts Apache Kafka for one test."""
    with ExitStack() as started:
        yield lambda **options: started.enter_context(running(Kafka, **options))


@pytest.fixture(params=["weir", pytest.param("kafka", marks=pytest.mark.long)])
def new_source(request):
    """Starts sources for one test, of each kind in turn."""
    return request.getfixturevalue("new_cluster" if request.param == "weir" else "new_kafka")


@pytest.fixture(autouse=True)
def no_link_outlives_its_test(request):
    """Keeps the shared clusters idle and healthy."""
    shared = [request.getfixturevalue(name) for name in ("here", "weir", "safe") if name in request.fixturenames]
    yield
    for cluster in shared:
        eventually(partial(delete_all, cluster))


def delete_all(cluster):
    return all(cluster.weir("link", "delete", link["name"], "--with-topics", "--yes") for link in cluster.json("link", "list"))
