"""A stand-in cannot reach one leader, although both are in service and the client reaches both."""

import tempfile
import threading

import pytest
from bucket import Bucket
from links.gate import Gate
from region import Region

# The client would wait for longer than the test does.
PATIENT = {"request.timeout.ms": 600_000, "socket.timeout.ms": 300_000, "message.timeout.ms": 900_000}


@pytest.fixture
def region():
    """Other brokers reach node 1 through a gate, which holds the requests of node 2 unless `is_linked` is set."""
    with Bucket() as bucket, tempfile.TemporaryDirectory(prefix="weir-cluster-") as folder:
        region = Region(folder, bucket, False, {"replica.lag.time.max.ms": 4_000})
        with region, Gate(region.nodes[1]) as gate:
            region.is_linked = threading.Event()
            region.is_linked.set()
            connection = threading.local()

            def hold(_, request):
                # A channel has no client id of its own, and names its broker only in its first request.
                is_named = request[10:].startswith(b"broker-2-") or b'"sender":2' in request
                connection.is_of_stand_in = is_named or getattr(connection, "is_of_stand_in", False)
                if connection.is_of_stand_in:
                    region.is_linked.wait()

            gate.on_request = hold
            yield region
            region.is_linked.set()


def test_an_idle_stand_in_leaves_the_isr_and_its_clients_go_to_the_leader(region):
    topic = region.relayed(replicas=[(1, 2, 3), (2, 3, 1), (3, 1, 2)])
    topic.until_leaders([2, 2, 2])
    producer = topic.producer(PATIENT)
    topic.write(producer)
    region.is_linked.clear()
    topic.write(producer)
    topic.until_leaders([1, 2, 2])
    region.is_linked.set()
    topic.until_leaders([2, 2, 2])
    topic.write(producer)
    topic.verify()
