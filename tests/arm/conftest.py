"""Loads the harness."""

import pytest

pytest_plugins = ["harness.fixtures"]
pytest.register_assert_rewrite("workload")
