"""The fixtures `laptop`, `secured`, `new_cluster` and `module_cluster` are in harness.fixtures."""

pytest_plugins = ["harness.fixtures"]
