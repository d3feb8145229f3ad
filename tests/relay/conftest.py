"""The shared cluster. A file that needs other settings overrides `shared`."""

import os

import pytest

pytest_plugins = ["harness.fixtures"]
pytest.register_assert_rewrite("bucket", "connection", "region", "topic")

# The nodes get the keys of the test's store, and look for no others.
for variable in [name for name in os.environ if name.startswith("AWS_")]:
    del os.environ[variable]
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


@pytest.fixture(scope="session")
def shared():
    from region import running

    with running({"listener.zone.map": "ZONED:zone-b"}) as region:
        yield region


@pytest.fixture
def region(shared):
    yield shared
    shared.heal()


@pytest.fixture
def topic(region):
    return region.relayed()
