"""A node that offers only transaction protocol 1, and that clients reach only through a proxy."""

import subprocess

import pytest
from harness.cluster import Cluster
from harness.paths import BINARY
from harness.waiting import eventually
from proxy import Proxy

pytest_plugins = ["harness.fixtures"]


@pytest.fixture
def proxy():
    with Proxy() as listening:
        yield listening


@pytest.fixture
def cluster(tmp_path, proxy):
    cluster = Cluster(tmp_path, settings={"advertised.listeners": f"PLAINTEXT://{proxy.address}"})
    proxy.serve(cluster.bootstrap)
    with cluster:
        features = ["kafka-features.sh", "--bootstrap-server", cluster.bootstrap]

        def run(*arguments):
            return subprocess.run([*features, *arguments], executable=BINARY, capture_output=True, check=False).returncode == 0

        # The downgrade fails until the cluster has finalized level 2.
        eventually(lambda: run("downgrade", "--feature", "transaction.version=1"))
        yield cluster
