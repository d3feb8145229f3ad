"""The fixtures `laptop` and `new_cluster` are in ../console/clusters.py."""

import pytest
from terminal import Terminal

pytest_plugins = ["clusters"]


@pytest.fixture
def terminal(tmp_path):
    with Terminal(tmp_path) as opened:
        yield opened
