"""Promotion, and what producers and consumers find afterwards."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
import wire
from apache import Kafka
from confluent_kafka import KafkaError
from harness import PATIENCE_S, eventually, unique
from link import (
    ONE_BATCH,
    Link,
    commit,
    committed,
    filled,
    read,
    send,
    topic_names,
    transaction,
    wait_for_markers,
    wait_for_offset,
    write,
    write_error,
)
from proxy import Proxy


def test_a_group_goes_on_at_the_next_record_and_new_batches_have_their_own_ids_and_epochs(source, here):
    topic, group, values = source.topic(), unique("group"), [b"%d" % n for n in range(10)]
    send(source.producer(), topic, values[:8])
    link = Link(source, here, topic).create()
    with closing(source.consumer(group)) as member:
        member.subscribe([topic])
        assert [eventually(lambda: member.poll(0.2)).value() for _ in range(5)] == values[:5]
        member.commit(asynchronous=False)
    assert link.promote().items() >= {"topics": [topic], "aborted_transactions": 0, "missing": {}, "remarks": []}.items()
    assert committed(here, group, topic) == (5, "")
    assert send(here.producer(ONE_BATCH), topic, values[8:]) == [8, 9]
    with closing(here.consumer(group)) as member:
        member.subscribe([topic])
        assert [eventually(lambda: member.poll(0.2)).value() for _ in range(5)] == values[5:]
    *copied, own = wire.log(here, topic).batches
    assert copied == wire.log(source, topic).batches
    assert all(own.epoch >= it.epoch + 1_000_000 and own.producer > it.producer + 1_000_000 for it in copied)
    link.until(state="promoted")


def test_a_source_that_is_still_written_to_is_refused(source, here):
    topic = filled(source)
    link, producer = Link(source, here, topic).create(), source.producer()
    with ThreadPoolExecutor() as pool:
        refused = pool.submit(link.refusal, "promote", "--quiet-for", "30s")
        eventually(lambda: send(producer, topic, [b"more"]) and refused.done())
    assert f"still accepts records for {topic}" in refused.result()
    assert write_error(here, topic) == KafkaError.INVALID_REQUEST
    link.has_copied(topic)


@pytest.mark.long
def test_the_time_of_a_slow_round_does_not_count_as_quiet(new_cluster, here):
    source, describe_acls = new_cluster(), 29
    node = source.nodes[1]
    with Proxy(node) as proxy, ThreadPoolExecutor() as pool:
        node.stop()
        node.settings["advertised.listeners"] = f"PLAINTEXT://{proxy.address}"
        node.start()
        topic, source.bootstrap = filled(source), proxy.address
        link, producer = Link(source, here, topic).create(), source.producer()
        proxy.delays_s[describe_acls] = 3.5
        refused = pool.submit(link.refusal, "promote", "--quiet-for", "3s")
        eventually(lambda: send(producer, topic, [b"more"]) and refused.done())
    assert "still accepts records" in refused.result()


def test_a_promotion_waits_until_nothing_lags(weir, here):
    topic = weir.topic()
    send(weir.producer({"batch.size": 5000}), topic, [os.urandom(1000) for _ in range(2000)])
    link = Link(weir, here, topic).create("--throttle", "10KiB")
    link.until(lambda it: it["lag"] > 0)
    assert "offsets are left" in link.refusal("promote", "--quiet-for", "0s", "--timeout", "1s")
    assert link.states() == {topic: "copying"}
    with ThreadPoolExecutor() as pool:
        promotion = pool.submit(link.promote)
        link.command("alter", "--throttle", "1MiB")
    assert promotion.result()["missing"] == {}
    assert wire.log(here, topic) == wire.log(weir, topic)


def test_topics_are_promoted_one_by_one_and_the_last_promotion_ends_the_choice(weir, here):
    stem = unique("shop")
    first, second = filled(weir, stem=stem), filled(weir, stem=stem)
    link = Link(weir, here, f"{stem}.*").create()
    assert "has no topic nonsense" in link.refusal("promote", "nonsense")
    assert link.promote(first)["topics"] == [first]
    assert link.states() == {first: "promoted", second: "copying"}
    assert (write_error(here, first), write_error(here, second)) == (None, KafkaError.INVALID_REQUEST)
    write(weir, second)
    link.has_copied(second)
    assert "--with-topics" in link.refusal("delete", "--yes")
    assert "promoted 2 topics" in link.command("promote", "--quiet-for", "1s")
    late = filled(weir, stem=stem)
    link.until(state="promoted")
    assert late not in topic_names(here)
    link.left_behind(f"topic {late}", "since its promotion")
    here.weir("topic", "alter", first, "--partitions", 2, "--set", "retention.ms=7200000")
    link.command("delete", "--yes")
    write(here, first, partitions=2)
    assert [len(read(here, topic)) for topic in (first, second)] == [7, 6]


def test_a_paused_link_is_promoted_only_by_force(weir, here):
    topic = filled(weir)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    link.command("pause")
    write(weir, topic, 4)
    assert "weir link resume" in link.refusal("promote")
    assert link.promote("--force")["missing"] == {f"{topic}-0": [3, 6]}
    assert send(here.producer(), topic, [b"own"]) == [3]


def test_open_transactions_are_aborted(source, here):
    topic, name = source.topic(), unique("writer")
    transaction(source, topic, [b"committed"]).commit_transaction(PATIENCE_S)
    wait_for_markers(source, topic)
    writers = [transaction(source, topic, [b"open"], name), transaction(source, topic, [b"open too"])]
    after = write(source, topic, 1)
    link = Link(source, here, topic).create()
    assert link.promote()["aborted_transactions"] == len(writers)
    assert read(here, topic) == [b"committed", *after]
    transaction(here, here.topic(), [b"starts the coordinator"]).commit_transaction(PATIENCE_S)
    (batch,) = [it for it in wire.log(here, topic).batches if b"open" in it.data and b"too" not in it.data]
    eventually(lambda: wire.commit_transaction(here.nodes[1], name, batch) == KafkaError.PRODUCER_FENCED)
    transaction(here, topic, [b"restarted"], name).commit_transaction(PATIENCE_S)
    eventually(lambda: read(here, topic) == [b"committed", *after, b"restarted"])
    link.until(state="promoted", problems=[])


def test_a_forced_promotion_says_what_a_lost_source_had_beyond_the_copy(new_source, here):
    source, group = new_source(), unique("group")
    topic = source.topic()
    writer = transaction(source, topic, [b"open"])
    source.produce(topic, ["x" * 1000] * 2000, {"batch.size": 5000})
    commit(source, group, topic, 2001)
    link = Link(source, here, topic).create("--throttle", "10KiB")
    eventually(lambda: (committed(here, group, topic) or [0])[0] > 0)
    source.nodes[1].kill()
    link.until(state="unreachable")
    assert "--force" in link.refusal("promote")
    promotion = link.promote("--force")
    *copied, marker = wire.log(here, topic).batches
    assert marker.is_marker and promotion["aborted_transactions"] == 1
    assert promotion["missing"] == {f"{topic}-0": [copied[-1].last + 1, 2000]}
    assert "last answered" in promotion["remarks"][0]["reason"]
    assert promotion["remarks"][1]["subject"] == "transactions"
    assert committed(here, group, topic)[0] <= marker.base
    assert write_error(here, topic) is None and b"open" not in read(here, topic)
    eventually(lambda: here.weir("health", check=False).returncode == 0)
    del writer


def align_producer_ids(*clusters):
    """Uses up ids until the next producer of each cluster gets the same."""
    nodes = [cluster.nodes[1] for cluster in clusters]
    goal = max(wire.new_producer_id(node) for node in nodes) + 1
    for node in nodes:
        while wire.new_producer_id(node) < goal:
            pass


@pytest.mark.parametrize("restart", ["none", "kill", pytest.param("stop", marks=pytest.mark.long)])
def test_an_older_producer_with_the_id_of_a_copied_one_loses_nothing(new_cluster, restart):
    source, here = new_cluster(), new_cluster()
    topic, own = source.topic(), here.topic()
    align_producer_ids(source, here)
    theirs, ours = source.producer(ONE_BATCH), here.producer(ONE_BATCH)
    send(theirs, topic, [b"copied"] * 3)
    send(ours, own, [b"earlier"])
    link = Link(source, here, topic).create()
    link.promote()
    if restart != "none":
        getattr(here.nodes[1], restart)()
        here.nodes[1].start()
    # The batch has the id, the epoch and the sequence numbers of the copied one.
    assert send(ours, topic, [b"own"] * 3) == [3, 4, 5]
    first, second = wire.log(here, topic).batches
    assert first.data[43:61] == second.data[43:61]
    here.nodes[1].kill()
    here.nodes[1].start()
    assert send(ours, topic, [b"later"]) == [6]
    assert read(here, topic) == [b"copied"] * 3 + [b"own"] * 3 + [b"later"]


def test_an_older_transactional_producer_with_the_id_of_an_aborted_one_loses_nothing(new_cluster):
    source, here, name = new_cluster(), new_cluster(), unique("writer")
    topic, own = source.topic(), here.topic()
    for cluster in (source, here):
        transaction(cluster, cluster.topic(), [b"starts the coordinator"]).commit_transaction(PATIENCE_S)
    align_producer_ids(source, here)
    # The copied producer has the higher epoch, which would fence the other.
    transaction(source, topic, [b"aborted"], name).abort_transaction(PATIENCE_S)
    theirs, ours = transaction(source, topic, [b"open"], name), transaction(here, own, [b"earlier"])
    ours.commit_transaction(PATIENCE_S)
    assert Link(source, here, topic).create().promote()["aborted_transactions"] == 1
    here.nodes[1].kill()
    here.nodes[1].start()
    ours.begin_transaction()
    send(ours, topic, [b"own"])
    ours.commit_transaction(PATIENCE_S)
    eventually(lambda: read(here, topic) == [b"own"])
    assert len({batch.producer for batch in wire.log(here, topic).batches}) == 1
    del theirs


def test_a_group_that_still_runs_at_the_source_is_named(source, here):
    topic, group = filled(source), unique("group")
    link = Link(source, here, topic).create()
    with closing(source.consumer(group)) as member:
        member.subscribe([topic])
        member.commit(eventually(lambda: member.poll(0.2)), asynchronous=False)
        assert [it["subject"] for it in link.promote()["remarks"]] == [f"groups {group}"]
        member.commit(eventually(lambda: member.poll(0.2)), asynchronous=False)
    wait_for_offset(here, group, topic, 2)


def test_an_abort_at_the_source_is_no_late_write_but_a_commit_is(source, here):
    aborted, lost, group = filled(source), filled(source), unique("group")
    writers = transaction(source, aborted, [b"open"]), transaction(source, lost, [b"open"])
    link = Link(source, here, aborted, lost).create()
    link.promote()
    writers[0].abort_transaction(PATIENCE_S)
    eventually(lambda: wire.offset(source, aborted) == 5)
    commit(source, group, aborted, 2)
    wait_for_offset(here, group, aborted, 2)
    assert link.until()["problems"] == []
    writers[1].commit_transaction(PATIENCE_S)
    problem = link.problem(f"{lost}-0 from 3 to 4 (before 4,")
    assert ("--reverse" in problem) != isinstance(source, Kafka)


def test_open_transactions_are_shown_before_they_are_aborted(weir, here):
    topic = filled(weir)
    writer, link = transaction(weir, topic, [b"open"]), Link(weir, here, topic)
    open_ones = {f"{topic}-0": 3}
    assert link.json("create", *link.options(), "--dry-run")["open_transactions"] == open_ones
    link.create().until(open_transactions=open_ones)
    assert f"would abort PARTITION FIRST-OFFSET {topic}-0 3" in " ".join(link.command("describe").split())
    done = link.command("promote", "--quiet-for", "0s", "-o", "json", check=False)
    assert f"{topic}-0: from offset 3" in done.stderr and json.loads(done.stdout)["aborted_from"] == open_ones
    writer.abort_transaction(PATIENCE_S)


def test_a_standby_that_was_restarted_without_its_source_tells_the_age_of_its_copy(new_cluster):
    source, here = new_cluster(), new_cluster()
    topic = filled(source)
    link = Link(source, here, topic).create()
    link.has_copied(topic)
    source.nodes[1].kill()
    here.nodes[1].stop()
    here.nodes[1].start()
    link.until(lambda it: it["state"] == "unreachable" and it["topics"][0]["partitions"][0]["end"] == 3)
    assert "the last record was copied" in link.promote("--force")["remarks"][0]["reason"]


def test_a_promoted_topic_that_is_deleted_stays_deleted_until_a_resync(new_cluster, weir):
    here, moved, other = new_cluster(), filled(weir), filled(weir)
    link = Link(weir, here, moved, other).create()
    link.promote(moved)
    here.weir("topic", "delete", moved, "--yes")
    here.nodes[1].stop()
    here.nodes[1].start()
    link.left_behind(f"topic {moved}", "promoted, and then deleted", "weir link resync")
    assert moved not in topic_names(here)
    here.weir("topic", "create", moved, "--partitions", 1)
    assert write(here, moved) == read(here, moved)
    link.until(problems=[], is_stale=False)
    here.weir("topic", "delete", moved, "--yes")
    assert link.resync(moved) == [moved]
    link.has_copied(moved)


def test_a_revoked_acl_returns_neither_with_other_patterns_nor_with_a_second_link(new_cluster):
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    source, here = (new_cluster(settings={"authorizer.class.name": authorizer, "super.users": "User:ANONYMOUS"}) for _ in range(2))
    topic, later = filled(source), filled(source)
    source.weir("acl", "allow", "contractor", "--topic", topic, "--operation", "read")
    link = Link(source, here, topic).create()
    eventually(lambda: here.json("acl", "list", "contractor"))
    link.promote()
    here.weir("acl", "delete", "contractor", "--yes")
    link.command("alter", "--topics", f"{topic},{later}")
    link.has_copied(later)
    link.left_behind("ACLs and quotas", "revoked")
    link.command("delete", "--with-topics", "--yes")
    again = Link(source, here, topic).create()
    assert "weir topic delete" not in again.problem(f"topic {topic}", "promoted it")
    again.left_behind("ACLs and quotas", "revoked")
    assert here.json("acl", "list", "contractor") == []
