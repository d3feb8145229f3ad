"""The clusters of the tests. A test that stops a node or changes a broker's settings makes its own."""

import shutil
import tempfile
from contextlib import ExitStack, contextmanager

import pytest

from .cluster import Cluster


@contextmanager
def factory():
    """Yields a function that starts a cluster. At the end each is stopped, and fails the test if a node has panicked."""
    with ExitStack() as started:

        def start(nodes=1, secured=False, settings=None, by_node=None):
            folder = tempfile.mkdtemp(prefix="weir-cluster-")
            started.callback(shutil.rmtree, folder, ignore_errors=True)
            cluster = Cluster(folder, nodes, secured, settings)
            for node_id, own in (by_node or {}).items():
                cluster.nodes[node_id].settings |= own
            return started.enter_context(cluster)

        yield start


@pytest.fixture(scope="session")
def laptop():
    """One node without security."""
    with factory() as start:
        yield start()


@pytest.fixture(scope="session")
def secured():
    """Three nodes in three zones, as `weir security init` makes them: TLS, passwords, ACLs and an audit log."""
    with factory() as start:
        yield start(nodes=3, secured=True)


@pytest.fixture
def new_cluster():
    """Starts clusters for one test."""
    with factory() as start:
        yield start


@pytest.fixture(scope="module")
def module_cluster():
    """Starts clusters for the tests of one file."""
    with factory() as start:
        yield start


def pytest_terminal_summary(terminalreporter):
    """Prints the totals as tests/run counts them."""
    passed, failed, errors = (len(terminalreporter.stats.get(kind, [])) for kind in ("passed", "failed", "error"))
    terminalreporter.write_line(f"pytest: {passed} passed, {failed + errors} failed")
