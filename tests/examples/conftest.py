"""The fixtures `laptop` and `new_cluster` are in harness.fixtures."""

import pytest
from terminal import Terminal

pytest_plugins = ["harness.fixtures"]


@pytest.fixture
def terminal(tmp_path):
    with Terminal(tmp_path) as opened:
        yield opened
