"""A link from Weir to Weir that is turned round."""

import wire
from confluent_kafka import KafkaError
from harness import PATIENCE_S, eventually, metric, register, unique
from link import (
    Link,
    commit,
    filled,
    read,
    transaction,
    wait_for_offset,
    write,
    write_error,
)


def test_a_standby_turns_round_again_and_again_and_fetches_only_what_is_new(new_cluster):
    active, standby, group = new_cluster(), new_cluster(), unique("group")
    topic = active.topic()
    values, ids = write(active, topic, 100), [register(active, "first-value", '"string"')]
    link = Link(active, standby).create()
    for turn, kind in enumerate(("int", "long", "float")):
        commit(active, group, topic, 10 + turn)
        link.promote()
        wait_for_offset(standby, group, topic, 10 + turn)
        active, standby = standby, active
        values += write(active, topic, 1)
        transaction(active, topic, [kind.encode()], "writer").commit_transaction(PATIENCE_S)
        values.append(kind.encode())
        ids.append(register(active, f"{kind}-value", f'"{kind}"'))
        earlier, link = link, Link(active, standby).create("--reverse")
        first = link.has_copied(topic).batches[0]
        link.has_copied("_schemas")
        assert metric(standby.nodes[1], "link_bytes_total", link.name) < len(first.data)
        assert write_error(standby, topic) == KafkaError.INVALID_REQUEST
        eventually(lambda standby=standby, values=values: read(standby, topic) == values)
        link.until(state="copying", problems=[])
        earlier.until(problems=[])
    assert ids == sorted(set(ids))
    epochs = [batch.epoch for batch in wire.log(standby, topic).batches]
    assert epochs == sorted(epochs) and len(set(epochs)) == 4


def test_the_way_back_needs_reverse(weir, here):
    topic = filled(weir)
    Link(weir, here, topic).create().promote()
    write(here, topic)
    back = Link(here, weir, topic).create()
    back.problem(topic, "--reverse")
    assert wire.offset(weir, topic) == 3
    back.command("alter", "--reverse")
    assert back.has_copied(topic).end == 6


def test_a_promoted_link_turns_round_with_alter(weir, here):
    topic = filled(weir)
    link = Link(weir, here, topic).create()
    link.promote()
    Link(here, weir, topic).create("--reverse").promote()
    write(weir, topic)
    link.command("alter", "--reverse")
    assert link.has_copied(topic).end == 6
    assert write_error(here, topic) == KafkaError.INVALID_REQUEST
    link.until(state="copying", problems=[])


def test_a_producer_that_stays_behind_on_the_way_back_is_reported(weir, here):
    topic = filled(weir)
    Link(weir, here, topic).create().promote()
    back = Link(here, weir, topic).create("--reverse")
    back.promote()
    write(here, topic)
    back.problem(topic, "after the promotion")


def test_a_tail_that_never_reached_the_standby_stays_until_a_resync(new_cluster, here):
    first, group, stayed = new_cluster(), unique("group"), unique("stayed")
    topic, whole = first.topic(), filled(first)
    values = write(first, topic, 3)
    link = Link(first, here, topic, whole).create()
    link.has_copied(topic)
    link.has_copied(whole)
    link.command("pause")
    tail = write(first, topic, 2)
    commit(first, group, topic, 5)
    commit(first, stayed, topic, 5)
    first.nodes[1].kill()
    link.promote("--force")
    own = write(here, topic, 2) + write(here, topic, 2)
    write(here, whole)
    commit(here, group, topic, 4)
    first.nodes[1].start()
    back = Link(here, first, topic, whole).create("--reverse")
    back.problem(topic, "offsets 3 to 4", "weir link resync")
    back.has_copied(whole)
    assert read(first, topic) == values + tail
    assert back.resync() == [f"{topic}-0"]
    back.has_copied(topic)
    assert read(first, topic) == values + own
    wait_for_offset(first, group, topic, 4)
    wait_for_offset(first, stayed, topic, 3)
    back.promote()
    assert read(first, topic) + write(first, topic, 1) == read(first, topic)


def test_a_transaction_that_the_promotion_aborted_is_aborted_at_the_first_cluster_too(new_cluster, here):
    first = new_cluster()
    topic = first.topic()
    writer = transaction(first, topic, [b"open"])
    Link(first, here, topic).create().promote()
    own = write(here, topic)
    back = Link(here, first, topic).create("--reverse")
    back.has_copied(topic)
    writer.abort_transaction(PATIENCE_S)
    own += write(here, topic)
    back.has_copied(topic)
    assert read(first, topic) == own
