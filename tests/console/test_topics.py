"""Topics: the list, the tabs of one, and the actions."""

import pytest
from confluent_kafka.admin import AdminClient, NewTopic
from harness import PATIENCE_S, eventually, unique
from scenes import commit, open_transaction, values


def listed(visitor, topic):
    return visitor.get("topics", q=topic).rows("topics")[0]


def setting(visitor, topic, key):
    rows = visitor.get(f"topics/{topic}/settings", q=key).rows("settings")
    return {row["Setting"].split()[0]: row for row in rows}[key]


def create(cluster, topics):
    admin = AdminClient(cluster.config())
    for outcome in admin.create_topics(topics, operation_timeout=PATIENCE_S, request_timeout=PATIENCE_S).values():
        outcome.result()
    cluster.settle()


def test_a_topic_counts_its_offsets_once_and_the_bytes_of_all_replicas(secured):
    topic, visitor = secured.topic(partitions=3), secured.visitor()
    secured.produce(topic, [{"value": bytes(100_000), "partition": index} for index in range(3)])
    expected = {"Partitions": "3", "Replicas": "3", "Offset count": "3", "On disk": "901 kB"}
    eventually(lambda: expected.items() <= listed(visitor, topic).items())
    eventually(lambda: visitor.get(f"topics/{topic}").facts["On disk"] == "901 kB")
    expected = {"State": "in sync", "Start": "0", "End": "1", "On disk": "100 kB"}
    eventually(lambda: expected.items() <= visitor.get(f"topics/{topic}/partitions").rows("partitions")[2].items())


def test_the_list_shows_traffic(laptop):
    topic = laptop.topic()
    eventually(lambda: laptop.produce(topic, [bytes(1000)]) or listed(laptop.visitor(), topic)["In"] != "0 B/s")


@pytest.mark.complaint(4)
def test_offsets_are_never_passed_off_as_records(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    open_transaction(laptop, unique(), topic).commit_transaction(PATIENCE_S)
    eventually(lambda: listed(visitor, topic)["Offset count"] == "2")
    assert "Offset count 2 records and transaction markers" in visitor.get(f"topics/{topic}")

    topic = laptop.topic(settings={"cleanup.policy": "compact"})
    laptop.produce(topic, [{"key": "k", "value": "v"}] * 9)
    assert "Offset count 9 compaction leaves fewer records" in visitor.get(f"topics/{topic}")


@pytest.mark.complaint(13)
def test_a_thousand_topics_come_in_small_pages(new_cluster):
    cluster = new_cluster()
    visitor = cluster.visitor()
    visitor.get("topics").run_command()
    create(cluster, [NewTopic(f"t{number:03}", 1, 1) for number in range(999)])
    eventually(lambda: "1,000 topics" in visitor.get("topics"))
    page = visitor.get("topics")
    assert len(page.rows("topics")) == 50 and len(page.body) < 50_000
    assert visitor.get(page.link("Next")).rows("topics")[0]["Topic"] == "t049"
    assert listed(visitor, "T998")["Topic"] == "t998"

    cluster.produce("t998", ["a", "b"])
    commit(cluster, "last", "t998", [0])
    eventually(lambda: visitor.get(page.link("Lag")).rows("topics")[0]["Topic"] == "t998")
    eventually(lambda: visitor.get("topics", {"topics.page": 99}).rows("topics")[-1]["Lag"] == "2")
    assert "__consumer_offsets" not in visitor.get("topics") and "__consumer_offsets" in visitor.get(page.link("Internal"))


@pytest.mark.complaint(15)
def test_the_list_names_the_slowest_reader_with_its_lag(laptop):
    topic, visitor, quick, slow = laptop.topic(), laptop.visitor(), unique("quick"), unique("<b>slow")
    laptop.produce(topic, list("abcde"))
    commit(laptop, quick, topic, [5])
    commit(laptop, slow, topic, [2])
    eventually(lambda: {"Readers": f"{slow} +1", "Lag": "3"}.items() <= listed(visitor, topic).items())
    eventually(lambda: [(it["Group"], it["Lag"]) for it in visitor.get(f"topics/{topic}").rows("groups")] == [(slow, "3"), (quick, "0")])


def test_a_user_sees_only_what_the_rights_reach(secured):
    topic, other = secured.topic(settings={"cleanup.policy": "compact"}), secured.topic()
    commit(secured, unique("hidden"), topic, [0])
    visitor = secured.visitor(secured.user(f"--topic {topic} --operation describe"))
    eventually(lambda: [(it["Topic"], it["Readers"]) for it in visitor.get("topics").rows("topics")] == [(f"{topic} compacted", "–")])
    page = visitor.get(f"topics/{topic}")
    assert page.texts(".top :is(.tabs, .buttons) a") == ["Overview", "Partitions"]
    assert not {"Retention", "Compaction"} & set(page.texts("h2"))
    assert visitor.get(f"topics/{other}").status == visitor.act("new-topic", name=unique()).status == 403


def test_partitions_in_trouble_come_first_also_if_all_their_brokers_are_down(new_cluster):
    cluster = new_cluster(nodes=2)
    shapes = {"a": ([1], 1), "b": ([1, 2], 1), "c": ([1, 2], 2), "d": ([2], 1)}
    create(cluster, [NewTopic(name, 1, replica_assignment=[on], config={"min.insync.replicas": n}) for name, (on, n) in shapes.items()])
    cluster.nodes[2].stop()
    visitor, expected = cluster.visitor(), ["d offline", "c too few in sync", "b under-replicated", "a"]
    eventually(lambda: [row["Topic"] for row in visitor.get("topics").rows("topics")] == expected)
    page = visitor.get("topics/d")
    assert "1 of 1 partition: no leader" in page and any("figures of broker 2" in gap for gap in page.gaps)
    assert page.facts["Offset count"] == listed(visitor, "offline")["Offset count"] == "≥ 0"
    assert page.facts["On disk"] == visitor.get("topics/d/delete").facts["On disk"] == "≥ 0 B"
    page = visitor.get("topics")
    assert [row["On disk"] for row in page.rows("topics")] == ["≥ 0 B"] * 3 + ["0 B"] and "≥ 0 B on disk" in page
    eventually(lambda: visitor.get("topics/b/partitions").rows("partitions")[0]["Replicas"] == "1 2 is down")
    assert "d-0 has no leader" in visitor.act("topics/d/trim", before="latest", sure=True)


def test_a_compacted_topic_tells_its_last_pass(laptop):
    topic, visitor = laptop.topic(settings={"cleanup.policy": "compact"}), laptop.visitor()
    laptop.produce(topic, [{"key": "k", "value": "v"}] * 9)
    eventually(lambda: visitor.get(f"topics/{topic}").facts["Next pass"])
    page = visitor.get(f"topics/{topic}")
    assert page.facts["Records expire"] == "never"
    page.run_command(page.commands.index(f"weir topic clean {topic}"))
    eventually(lambda: "saved" in visitor.get(page.path).facts["Last pass"])


def test_a_tiered_topic_tells_its_size_in_the_bucket_and_its_backup(new_cluster, tmp_path):
    cluster = new_cluster(settings={"bucket.url": tmp_path.as_uri(), "bucket.upload.interval.ms": 1000})
    topic, visitor = eventually(lambda: cluster.topic(settings={"remote.storage.enable": "true"})), cluster.visitor()
    cluster.produce(topic, [bytes(100_000)])
    eventually(lambda: listed(visitor, topic)["In bucket"] == "100 kB")
    eventually(lambda: visitor.get(f"topics/{topic}").facts["To upload"] == "0 offsets")
    assert "only in the bucket will be deleted" in visitor.preview(f"topics/{topic}/change", unset="remote.storage.enable")
    left_out = cluster.topic(settings={"backup.enable": "false"})
    for name, copied in {topic: "its records", cluster.topic(): "its records", left_out: "none of its records"}.items():
        check = visitor.get(f"topics/{name}").link("Check whether it is backed up")
        assert visitor.get(check).facts["New backups have"] == copied


def test_form_and_command_create_the_same_topic(laptop):
    visitor, one, other = laptop.visitor(), unique(), unique("-dash")
    fields = {"partitions": 2, "replicas": 1, "retention.ms": "2h", "settings": "segment.bytes = 64MiB\r\n\r\n"}
    assert visitor.act("new-topic", fields, name=one).path == f"/console/topics/{one}"
    visitor.preview("new-topic", fields, name=other).run_command()
    for topic in (one, other):
        assert {"Partitions": "2", "Records expire": "after 2h"}.items() <= visitor.get(f"topics/{topic}").facts.items()
        row = setting(visitor, topic, "segment.bytes")
        assert "Maximum size of a segment" in row["Setting"]
        assert (row["Value"], row["Set by"].split()[0]) == ("67108864 (64.0 MiB)", "topic")
    assert "already exists" in visitor.act("new-topic", name=one)


@pytest.mark.parametrize(
    ("path", "fields", "cause"),
    [
        ("new-topic", {"name": "<b>"}, "<b>"),
        ("new-topic", {"name": "x" * 100_000}, "249"),
        ("new-topic", {"name": "x", "partitions": 0}, "from 1"),
        ("new-topic", {"name": "x", "replicas": 70_000}, "too large"),
        ("new-topic", {"name": "x", "replicas": 3}, "replication factor"),
        ("topics/{}/change", {}, "changes nothing"),
        ("topics/{}/change", {"settings": "retention"}, "KEY=VALUE"),
        ("topics/{}/change", {"settings": "retention.mss=1"}, "did you mean retention.ms"),
        ("topics/{}/change", {"settings": "\n".join(f"{number}=1" for number in range(101))}, "at most"),
        ("topics/{}/change", {"retention.ms": "x" * 100_000}, "too long"),
        ("topics/{}/change", {"retention.ms": "soon"}, "retention.ms"),
        ("topics/{}/change", {"retention.ms": "1d", "unset": "retention.ms"}, "twice"),
        ("topics/{}/grow", {"partitions": 1}, "never removed"),
        ("topics/{}/trim", {"before": "sometime"}, "earliest"),
        ("topics/{}/trim", {"before": 9}, "no offset 9"),
        ("topics/{}/trim", {"before": 0, "partition": 1}, "0 to 0"),
    ],
)
def test_bad_input_is_refused_with_its_cause(laptop, path, fields, cause):
    page = laptop.visitor().act(path.format(laptop.topic()), fields, sure=True)
    assert page.status == 400 and cause in page.texts("[role=alert]")[0], page


def test_a_mistyped_name_gets_a_suggestion(laptop):
    topic = laptop.topic("greetings")
    page = laptop.visitor().get(f"topics/{topic[1:]}")
    assert page.status == 404 and f"did you mean {topic}" in page


def test_only_a_change_that_deletes_records_asks_first(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    path = f"topics/{topic}/change"
    assert "Age at which segments are deleted" in visitor.get(path, key="retention.ms")
    assert visitor.act(path, key="retention.ms", value="30d").status == 200
    for fields in ({"retention.ms": "29d"}, {"unset": "retention.ms"}, {"settings": "retention.bytes=1GB"}, {"cleanup.policy": "compact"}):
        assert "Nothing was changed" in visitor.act(path, fields)
    assert setting(visitor, topic, "retention.ms")["Value"] == "2592000000 (30d)"
    visitor.act(path, {"retention.ms": "1d"}, sure=True)
    page = visitor.preview(path, unset="retention.ms")
    assert page.facts["retention.ms"] == "86400000 (1d) → 604800000 (7d)" and not page.select(".loss")
    page.run_command()
    assert {"Value": "604800000 (7d)", "Set by": "default"}.items() <= setting(visitor, topic, "retention.ms").items()


def test_partitions_are_added_after_a_warning_about_keys(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    page = visitor.act(f"topics/{topic}/grow", partitions=2)
    assert page.status == 400 and "Keys change their partition" in page
    page.run_command()
    assert len(visitor.act(page.path, partitions=3, sure=True).rows("partitions")) == 3


def test_a_trim_shows_the_offsets_that_it_deletes(laptop):
    topic, visitor = laptop.topic(partitions=2), laptop.visitor()
    laptop.produce(topic, [{"value": letter, "partition": index // 3} for index, letter in enumerate("abcxyz")])
    page = visitor.act(f"topics/{topic}/trim", before=-1, partition=1)
    assert page.facts == {"Partition 1": "loses the offsets 0 to 1"} and len(values(laptop, topic)) == 6
    laptop.shell(page.commands[0] + " --yes")
    visitor.act(page.path, before=1, sure=True)
    assert sorted(values(laptop, topic)) == list("bcz")

    topic = laptop.topic(settings={"cleanup.policy": "compact"})
    laptop.produce(topic, [{"key": "k", "value": "v"}])
    assert "add delete to its cleanup.policy" in visitor.act(f"topics/{topic}/trim", before="latest", sure=True)


def test_a_deletion_asks_first_and_spares_a_new_topic_of_the_same_name(laptop):
    topic, visitor = laptop.topic(), laptop.visitor()
    page = visitor.act(f"topics/{topic}/delete")
    laptop.shell(page.commands[0] + " --yes")
    laptop.weir("topic", "create", topic)
    assert "created again" in visitor.act(page.path, id=page.select("[name=id]")[0]["value"], sure=True)
    assert visitor.act(page.path, sure=True).path == "/console/topics"
    assert visitor.get(f"topics/{topic}").status == 404
