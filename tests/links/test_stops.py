"""Partitions that stop, their descriptions, and the ways out."""

import os

import pytest
import wire
from confluent_kafka.admin import AdminClient, NewTopic
from harness import PATIENCE_S, eventually, metric, unique
from link import (
    Link,
    commit,
    committed,
    filled,
    health,
    read,
    topic_names,
    trim,
    wait_for_offset,
    write,
    write_error,
)


def assert_stopped(link, topic, *words):
    """The description, `weir health`, the metrics and a promotion all tell that the topic is stopped."""
    link.problem(topic, *words)
    assert link.states()[topic] == "stopped"
    assert words[0] in link.refusal("promote", "--timeout", f"{PATIENCE_S:.0f}s")
    eventually(lambda: f"link {link.name} has a stopped partition" in health(link.here)[1])
    assert health(link.here)[0] != 0
    assert metric(link.here.nodes[1], "link_stopped_partitions", link.name) == 1


def test_the_copy_goes_on_when_the_source_is_back(new_source, here):
    source = new_source()
    topic, node = filled(source), here.nodes[1]
    link = Link(source, here, topic).create()
    link.has_copied(topic)
    eventually(lambda: health(here)[0] == 0)
    source.nodes[1].kill()
    link.problem("the source", "does not answer", "by itself")
    assert len(link.until(state="unreachable")["problems"]) == 1
    eventually(lambda: f"link {link.name} cannot reach its source" in health(here)[1])
    assert health(here)[0] != 0
    assert metric(node, "link_state", f'{link.name}",state="unreachable') == metric(node, "link_problems", link.name) == 1
    eventually(lambda: metric(node, "link_last_contact_age_seconds", link.name) >= 1)
    assert len(read(here, topic)) == 3
    source.nodes[1].start()
    write(source, topic)
    assert link.has_copied(topic).end == 6
    link.until(state="copying", problems=[])
    eventually(lambda: health(here)[0] == 0)


def test_another_cluster_at_the_sources_address_is_not_copied(new_cluster, here):
    source = new_cluster()
    topic, node = filled(source), source.nodes[1]
    link = Link(source, here, topic).create()
    before = link.has_copied(topic)
    node.kill()
    node.settings["log.dirs"] = "other"
    node.start()
    source.weir("topic", "create", topic, "--partitions", 1)
    write(source, topic, 3)
    write(source, topic, 3)
    link.problem(source.json("cluster", "describe")["cluster_id"])
    assert wire.log(here, topic) == before


def test_records_that_the_source_lost_in_an_unclean_election_stay_until_a_resync(new_source, here):
    source, topic, group = new_source(nodes=4), unique("topic"), unique("group")
    admin, settings = AdminClient(source.config()), {"unclean.leader.election.enable": "true", "min.insync.replicas": "1"}
    admin.create_topics([NewTopic(topic, 1, replica_assignment=[[3, 4]], config=settings)])[topic].result(PATIENCE_S)
    source.settle()
    values = write(source, topic, 3)
    link = Link(source, here, topic).create()
    source.nodes[4].stop()
    write(source, topic, 4)
    before = link.has_copied(topic)
    # The link sees the source only when that has grown beyond the copy again.
    link.command("pause")
    source.nodes[3].stop()
    source.nodes[4].start()
    eventually(lambda: wire.offset(source, topic) == 3)
    values += write(source, topic, 4) + write(source, topic, 2)
    commit(source, group, topic, 6)
    link.command("resume")
    assert_stopped(link, topic, "offsets 3 to 6", f"weir link resync {link.name}")
    assert wire.log(here, topic) == before and committed(here, group, topic) is None
    assert link.resync() == [f"{topic}-0"]
    link.has_copied(topic)
    assert read(here, topic) == values
    wait_for_offset(here, group, topic, 6)
    link.until(problems=[])


def test_a_tail_that_the_sources_only_replica_lost_in_a_power_cut_is_found(new_source, here):
    source = new_source()
    topic, node = source.topic(), source.nodes[1]
    values = write(source, topic)
    write(source, topic)
    link = Link(source, here, topic).create()
    before = link.has_copied(topic)
    link.command("pause")
    node.kill()
    (segment,) = node.folder.glob(f"data/{topic}-0/*.log")
    os.truncate(segment, len(before.batches[0].data))
    # Only a restart of the machine loses records, and Weir knows it by this file.
    (node.folder / "data/.weir-boot-id").write_text("another\n")
    node.start()
    values += write(source, topic) + write(source, topic)
    link.command("resume")
    assert_stopped(link, topic, "offsets 3 to 5")
    assert wire.log(here, topic) == before
    link.resync()
    link.has_copied(topic)
    assert read(here, topic) == values


def test_records_that_the_source_deleted_first_are_skipped_only_by_a_resync(source, here):
    topic, other = filled(source, partitions=2), filled(source)
    link = Link(source, here, topic, other).create()
    before = link.has_copied(topic, 2)
    link.command("pause")
    values = write(source, topic, 5, partitions=2)
    source.weir("topic", "trim", topic, "--partition", 0, "--before", 6, "--yes")
    link.command("resume")
    assert_stopped(link, topic, "deleted offsets 3 to 5", "weir link resync")
    eventually(lambda: wire.log(here, topic, 1) == wire.log(source, topic, 1))
    assert link.resync(other) == []
    assert wire.log(here, topic) == before
    assert link.resync(topic) == [f"{topic}-0"]
    link.has_copied(topic, 2)
    assert read(here, topic) == values[3:5]
    link.until(problems=[])


def test_an_empty_copy_is_overtaken_too_also_after_a_kill(weir, new_cluster):
    here, topic = new_cluster(), weir.topic()
    link = Link(weir, here, topic).create()
    link.until(lambda it: [partition["lag"] for topic in it["topics"] for partition in topic["partitions"]] == [0])
    link.command("pause")
    here.nodes[1].kill()
    here.nodes[1].start()
    write(weir, topic, 10)
    trim(weir, topic, 6)
    link.command("resume")
    assert_stopped(link, topic, "deleted offsets 0 to 5")


def test_a_repartition_topic_skips_deleted_records_by_itself(weir, here):
    topic = f"{unique('app')}-counts-repartition"
    weir.weir("topic", "create", topic, "--partitions", 1, "--config", "retention.ms=-1")
    write(weir, topic)
    link = Link(weir, here, topic).create()
    link.has_copied(topic)
    link.command("pause")
    write(weir, topic, 5)
    trim(weir, topic, 6)
    link.command("resume")
    assert link.has_copied(topic).start == 6
    link.until(problems=[])


def test_the_copy_of_a_deleted_topic_stays_and_can_be_kept(source, here):
    topic, other = filled(source), filled(source)
    link = Link(source, here, topic, other).create()
    before = link.has_copied(topic)
    source.weir("topic", "delete", topic, "--yes")
    assert_stopped(link, topic, "has deleted the topic", f"weir topic delete {topic}")
    assert link.resync() == []
    write(source, other)
    link.has_copied(other)
    assert topic not in topic_names(source)
    link.promote(topic, "--force")
    assert wire.log(here, topic) == before and write_error(here, topic) is None


@pytest.mark.parametrize("paused", [pytest.param(False, marks=pytest.mark.long), True], ids=["watched", "unseen"])
def test_a_topic_that_was_created_again_is_not_appended_to_the_copy(source, here, paused):
    topic, group = filled(source), unique("group")
    link = Link(source, here, topic).create()
    before = link.has_copied(topic)
    if paused:
        link.command("pause")
    source.weir("topic", "delete", topic, "--yes")
    # Apache Kafka answers before its broker has dropped the topic.
    eventually(lambda: topic not in topic_names(source))
    eventually(lambda: source.weir("topic", "create", topic, "--partitions", 1))
    values = write(source, topic) + write(source, topic)
    commit(source, group, topic, 2)
    link.command("resume")
    assert_stopped(link, topic, "created another", f"weir topic delete {topic}")
    assert link.resync() == []
    assert wire.log(here, topic) == before and committed(here, group, topic) is None
    here.weir("topic", "delete", topic, "--yes")
    link.has_copied(topic)
    assert read(here, topic) == values


def test_a_damaged_batch_stops_the_copy_after_the_good_ones(weir, here):
    topic = weir.topic()
    good, damaged, later = (write(weir, topic) for _ in range(3))
    (segment,) = weir.nodes[1].folder.glob(f"data/{topic}-0/*.log")
    with open(segment, "r+b") as file:
        file.seek(file.read().index(damaged[1]))
        file.write(b"?")
    link = Link(weir, here, topic).create()
    assert_stopped(link, topic, "offset 3 cannot be copied", "weir topic trim")
    assert read(here, topic) == good
    trim(weir, topic, 6)
    link.problem("deleted offsets 3 to 5")
    link.resync()
    link.has_copied(topic)
    assert read(here, topic) == later


@pytest.mark.long
@pytest.mark.parametrize(("magic", "version"), [(0, "0.9.0"), (1, "0.10.2")])
def test_batches_of_old_formats_stop_the_copy_until_they_are_trimmed(old_kafka, here, magic, version):
    topic = filled(old_kafka, 1, settings={"message.format.version": version})
    link = Link(old_kafka, here, topic).create()
    assert_stopped(link, topic, f"message format {magic}", "MirrorMaker")
    link.left_behind("message.format.version")
    assert wire.offset(here, topic) == 0
    old_kafka.weir("topic", "alter", topic, "--unset", "message.format.version")
    eventually(lambda: write(old_kafka, topic, settings={"enable.idempotence": True}))
    trim(old_kafka, topic, 1)
    link.problem("deleted offsets 0 to 0")
    link.resync()
    assert link.has_copied(topic).start == 1
    link.until(problems=[])


def test_a_topic_of_the_same_name_stays_as_it_is(weir, here):
    deleted, excluded, other = (filled(weir) for _ in range(3))
    for topic in (deleted, excluded):
        here.weir("topic", "create", topic, "--partitions", 1)
    own = write(here, deleted, 1)
    link = Link(weir, here, deleted, excluded, other).create()
    link.problem(f"topic {deleted}", "exists here", f"weir topic delete {deleted}", "--exclude-topics")
    link.has_copied(other)
    assert "exists here" in link.refusal("promote")
    link.command("alter", "--reverse", "--exclude-topics", excluded)
    link.until(lambda it: [problem["subject"] for problem in it["problems"]] == [f"topic {deleted}"])
    own += write(here, deleted, 1)
    assert read(here, deleted) == own
    here.weir("topic", "delete", deleted, "--yes")
    link.has_copied(deleted)
    link.until(problems=[])
    assert read(here, excluded) == []


def test_two_links_do_not_share_a_topic(weir, here):
    topic = filled(weir)
    first = Link(weir, here, topic).create()
    second = Link(weir, here, topic).create()
    second.problem(f"link {first.name} copies")
    second.command("delete", "--with-topics", "--yes")
    write(weir, topic)
    assert first.has_copied(topic).end == 6


def test_a_link_to_itself_is_refused(here):
    assert "own id" in Link(here, here).refusal("create", "--from", here.bootstrap)
    assert here.json("link", "list") == []


def test_no_topic_runs_in_a_circle_of_two_or_three_clusters(weir, here, new_cluster):
    third, topic, other = new_cluster(), filled(weir), filled(here)
    Link(weir, here, topic).create().has_copied(topic)
    onward = Link(here, third, topic, other).create()
    onward.has_copied(topic)
    for cluster in (here, third):
        back = Link(cluster, weir, topic, other).create("--reverse")
        back.left_behind(f"topic {topic}", "cycle")
        assert back.states() == {other: "copying"}
        write(weir, topic)
        back.command("delete", "--with-topics", "--yes")
    eventually(lambda: wire.log(third, topic) == wire.log(weir, topic))
