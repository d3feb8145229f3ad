"""The fixtures of the tests. rig.py describes what they offer."""

import os

import pytest

pytest_plugins = ["harness.fixtures"]
pytest.register_assert_rewrite("rig")

# A node gets the keys that its test gives, and looks for no others.
for variable in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[variable]
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


@pytest.fixture
def site():
    """A folder with a bucket, in which one test starts its clusters."""
    from rig import Site

    with Site() as made:
        yield made


@pytest.fixture(scope="module")
def module_site():
    """The same for the tests of one file."""
    from rig import Site

    with Site() as made:
        yield made
