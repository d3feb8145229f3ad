"""Consumers of a copy that a resync truncates."""

from contextlib import closing

import pytest
from harness import PATIENCE_S, eventually, unique
from link import (
    Link,
    diverge,
    filled,
    pending_offset,
    read,
    stopped_way_back,
    wait_for_offset,
    write,
)


@pytest.mark.parametrize("common", [3, 0], ids=["tail", "all"])
@pytest.mark.parametrize("pauses", [True, False], ids=["paused", "fetching"])
def test_a_consumer_gets_the_records_that_replace_the_dropped_ones(new_cluster, here, common, pauses):
    first = new_cluster()
    topic = first.topic()
    kept = write(first, topic, common) if common else []
    link = Link(first, here, topic).create()
    link.has_copied(topic)
    link.command("pause")
    tail = write(first, topic, 2)
    link.promote("--force")
    own = [value for _ in range(4) for value in write(here, topic, 1)]
    back = Link(here, first, topic).create("--reverse")
    back.problem(topic, "weir link resync")
    with closing(first.consumer(unique("group"))) as consumer:
        seen = []

        def has_seen(value):
            seen.extend(record.value() for record in consumer.consume(100, 0.2) if not record.error())
            return value in seen

        consumer.subscribe([topic])
        eventually(lambda: has_seen(tail[-1]))
        if pauses:
            consumer.pause(consumer.assignment())
        back.resync()
        back.has_copied(topic)
        if pauses:
            consumer.resume(consumer.assignment())
        eventually(lambda: has_seen(own[-1]))
    assert seen == kept + tail + own
    assert read(first, topic) == kept + own


def test_a_resync_is_refused_while_a_transaction_has_an_offset_in_the_partition(new_cluster, here):
    first, group = new_cluster(), unique("group")
    topic = filled(first)
    diverge(first, here, topic)
    producer = pending_offset(first, group, topic, 5)
    back = stopped_way_back(first, here, topic)
    assert f"has offsets of group {group}" in back.refusal("resync", "--yes")
    producer.commit_transaction(PATIENCE_S)
    wait_for_offset(first, group, topic, 5)
    back.resync()
    wait_for_offset(first, group, topic, 3)
