"""Clients that change between a stand-in and the leader with requests in flight."""

import itertools
import select
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from connection import Anonymous, Connection, Identity
from harness import PATIENCE_S, eventually
from topic import IN_ZONE

# More than a connection has in flight, so some stay in its socket.
BACKLOG = 300
# More than the connections that one broker opens to another for one purpose.
PRODUCERS = 70


def switch(topic, path, connection, leader):
    topic.switch(path)
    eventually(lambda: connection.leader() == leader)


@pytest.mark.parametrize("is_idempotent", [True, False])
def test_a_direct_batch_does_not_overtake_five_in_flight(region, topic, is_idempotent):
    identity = Identity(topic) if is_idempotent else Anonymous()
    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        # The second round returns to connections that were used before.
        for first in [0, 6]:
            switch(topic, "bucket", stand_in, 2)
            with region.bucket.holding_upload(lambda first=first: stand_in.produce(identity, *range(first, first + 5))):
                switch(topic, "direct", leader, 1)
                leader.produce(identity, first + 5)
            assert stand_in.offsets(5) + leader.offsets(1) == list(range(first, first + 6))


def test_a_direct_batch_waits_for_the_unread_ones_of_a_closed_connection(region, topic):
    def write_and_close():
        with Connection(topic) as stand_in:
            stand_in.produce(Anonymous(), *range(BACKLOG), acks=0)

    with Connection(topic, 1) as leader:
        with region.bucket.holding_upload(write_and_close):
            switch(topic, "direct", leader, 1)
            leader.produce(Anonymous(), BACKLOG)
        assert leader.offsets(1) == [BACKLOG]


def test_a_forwarded_batch_waits_for_those_in_the_leaders_socket(region, topic):
    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        with region.bucket.holding_upload(lambda: leader.produce(Anonymous(), *range(BACKLOG))):
            stand_in.produce(Anonymous(), BACKLOG)
        assert leader.offsets(BACKLOG) + stand_in.offsets(1) == list(range(BACKLOG + 1))


def test_a_direct_batch_waits_for_a_stand_in_that_is_silent_but_not_fenced(region, topic):
    process = region.nodes[2].process
    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        with region.bucket.holding_upload(lambda: stand_in.produce(Anonymous(), 0)):
            switch(topic, "direct", leader, 1)
            process.send_signal(signal.SIGSTOP)
            try:
                leader.produce(Anonymous(), 1, acks=1)
                # Only a batch that has overtaken is answered in this time.
                select.select([leader.socket], [], [], 2)
            finally:
                process.send_signal(signal.SIGCONT)
        assert stand_in.offsets(1) + leader.offsets(1) == [0, 1]


def test_a_direct_batch_waits_for_a_first_one_that_is_unread_behind_another_topic(region, topic):
    def write():
        stand_in.produce(Anonymous(), *range(BACKLOG))
        stand_in.partition = leader.partition
        stand_in.produce(Anonymous(), 0)

    with Connection(region.relayed()) as stand_in, Connection(topic, 1) as leader:
        with region.bucket.holding_upload(write):
            switch(topic, "direct", leader, 1)
            leader.produce(Anonymous(), 1)
            select.select([leader.socket], [], [], 0.3)
        assert leader.offsets(1) == [1]


def test_a_stuck_stand_in_is_given_up_within_the_requests_timeout(region, topic):
    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        with region.bucket.holding_upload(lambda: stand_in.produce(Anonymous(), 0)):
            switch(topic, "direct", leader, 1)
            leader.produce(Anonymous(), 1, acks=1, timeout_ms=200)
            assert leader.offsets(1) == [0]
        assert stand_in.offsets(1) == [1]


def test_each_of_many_waiting_producers_has_its_own_timeout(region, topic):
    with Connection(topic) as stand_in, ExitStack() as stack:
        impatient, *others = (stack.enter_context(Connection(topic, 1)) for _ in range(PRODUCERS))
        with region.bucket.holding_upload(lambda: stand_in.produce(Anonymous(), 0)):
            switch(topic, "direct", impatient, 1)
            for leader in others:
                leader.produce(Anonymous(), 1)
            impatient.produce(Anonymous(), 1, timeout_ms=3_000)
            assert impatient.offsets(1) == [0]
        assert stand_in.offsets(1) == [1]
        assert sorted(leader.produced().offset for leader in others) == list(range(2, PRODUCERS + 1))


def test_no_broker_names_the_old_route_after_one_has_named_the_new(topic):
    with Connection(topic, 1) as first, Connection(topic, 2) as second, Connection(topic, 3) as third, ThreadPoolExecutor() as pool:
        brokers = itertools.cycle([first, second, third])
        for path, leader in [("direct", 1), ("bucket", 2)] * 15:
            switched = pool.submit(topic.switch, path)
            while next(brokers).leader() != leader:
                assert not (switched.done() and switched.exception())
            assert [next(brokers).leader() for _ in range(2)] == [leader] * 2
            switched.result()


def test_metadata_behind_a_slow_write_names_the_new_route(region, topic):
    def write_and_ask():
        stand_in.produce(Anonymous(), 0)
        stand_in.ask_for_leader()

    with Connection(topic) as stand_in, Connection(topic, 1) as leader:
        with region.bucket.holding_upload(write_and_ask):
            switch(topic, "direct", leader, 1)
        assert (stand_in.offsets(1), stand_in.named_leader()) == ([0], 1)


def test_a_former_stand_in_sends_a_consumer_that_stays_to_the_leader(topic):
    with Connection(topic) as stand_in:
        switch(topic, "direct", stand_in, 1)
        eventually(lambda: stand_in.preferred_replica() == 1)


@pytest.mark.parametrize("acks", [-1, 0])
def test_librdkafka_keeps_its_order_without_idempotence(region, acks):
    """Two producers share a client id, and write to all partitions without awaiting answers."""
    topic = region.relayed(replicas=[(1, 2, 3), (3, 1, 2), (2, 3, 1)])
    refresh = {"topic.metadata.refresh.interval.ms": 50, "metadata.max.age.ms": 900_000}
    producers = [region.producer({"client.id": IN_ZONE[2], "enable.idempotence": False, "acks": acks} | refresh) for _ in range(2)]
    read = dict.fromkeys(itertools.product(range(len(producers)), range(3)), 0)
    is_over = threading.Event()
    sent = 0

    def load():
        nonlocal sent
        while not is_over.wait(0.001):
            for writer, partition in read:
                producers[writer].produce(topic.name, b"%200d" % sent, bytes([writer]), partition)
                producers[writer].poll(0)
            sent += 1

    def read_up_to(count):
        while min(read.values()) < count:
            message = consumer.poll(PATIENCE_S)
            assert message is not None, f"the consumer has stalled at {read}"
            stream = message.key()[0], message.partition()
            assert int(message.value()) == read[stream]
            read[stream] += 1

    with topic.consumer(2, refresh | {"enable.partition.eof": False, "fetch.error.backoff.ms": 20}) as consumer, ThreadPoolExecutor() as pool:
        loading = pool.submit(load)
        try:
            read_up_to(100)
            for path in ["direct", "bucket"] * 3:
                topic.switch(path)
                read_up_to(sent + 200)
        finally:
            is_over.set()
        loading.result()
        read_up_to(sent)
