"""`weir export` and `weir apply` carry the items of Apache Kafka to Weir, and declare links."""

import json

from harness import eventually
from harness.paths import ROOT
from link import Link, filled, login_file, refusal, topic_names

EVERYTHING = (ROOT / "cli/tests/commands/apply/everything.yaml").read_text()
SETTINGS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
SHARE_STATE = {f"share.coordinator.state.topic.{key}": 1 for key in ("num.partitions", "replication.factor", "min.isr")}


def test_an_applied_export_is_the_same_at_kafka_and_at_weir(new_kafka, new_cluster):
    exported = EVERYTHING
    for cluster in new_kafka(settings=SETTINGS | SHARE_STATE), new_cluster(settings=SETTINGS):
        cluster.shell("PASSWORD_ALICE=secret weir apply /dev/stdin", input=exported)
        exported = cluster.weir("export")
        assert exported == EVERYTHING


def declared(link, others=None, **keys):
    entry = {"name": link.name, "from": link.source.bootstrap, "topics": link.patterns} | keys
    return json.dumps({"set": link.name, "links": [entry]} | (others or {}))


def apply(cluster, text, *options):
    return cluster.weir("apply", "/dev/stdin", *options, input=text).strip()


def test_a_declared_link_is_created_altered_exported_and_never_pruned(weir, new_cluster):
    here, other, topic = new_cluster(), new_cluster(), filled(weir)
    link = Link(weir, here, topic)
    twice = declared(link, {"topics": [{"name": topic}]})
    assert "the files declare too" in refusal(here, "apply", "/dev/stdin", input=twice)
    assert topic not in topic_names(here)
    apply(here, declared(link, throttle="1MiB", without=["acls", "users"]))
    link.has_copied(topic)
    link.until(lambda it: it["topics"])

    exported = here.weir("export", "--links")
    apply(other, exported)
    Link(weir, other).has_copied(topic)
    assert other.weir("export", "--links") == exported

    link.command("pause")
    assert apply(here, declared(link)) == "no changes"
    assert apply(here, declared(link, throttle="none")).startswith(f"update link {link.name}: throttle 1048576 -> none\n")
    link.until(lambda it: it["settings"]["throttle"] is None, state="paused")
    assert "delete" not in apply(here, declared(link, {"links": [], "topics": [{"name": "own"}]}), "--prune", "--yes")
    link.has_copied(topic)


def test_a_declared_link_keeps_its_login(new_cluster):
    source, here = new_cluster(secured=True), new_cluster(secured=True)
    topic = filled(source)
    link = Link(source, here, topic)
    text = declared(link, commandConfig=str(login_file(source, source.admin)))
    assert source.admin.password not in apply(here, text) + here.weir("export", "--links")
    link.until(lambda it: it["topics"])
    assert apply(here, text) == "no changes"
    assert "update link" in apply(here, text, "--reset-secrets")
    moved = declared(link, **{"from": here.bootstrap})
    assert "would lose its TLS" in refusal(here, "apply", "/dev/stdin", input=moved)


def test_exclusions_are_split_at_commas_and_copied_queues_are_not_exported(weir, here):
    topics = [filled(weir) for _ in range(3)]
    weir.weir("queue", "create", topics[0])
    link = Link(weir, here, *topics)
    apply(here, declared(link, excludeTopics=",".join(topics[1:])))
    assert [it["name"] for it in link.until(lambda it: it["topics"] and it["queues"])["topics"]] == topics[:1]
    eventually(lambda: f"topics: [{topics[0]}]" in here.weir("export"))
    assert f"name: {topics[0]}\n" not in here.weir("export", "--links")


def test_the_update_of_a_link_is_validated_before_any_change(weir, new_cluster):
    here, other, topic = new_cluster(), new_cluster(), filled(weir)
    link = Link(weir, here, topic)
    apply(here, declared(link, without=["acls"]))
    link.has_copied(topic)
    for keys, cause in [
        ({"excludeTopics": "*.tmp"}, "not a regular expression"),
        ({"from": other.bootstrap}, "another cluster"),
        ({"from": here.closed_url.removeprefix("http://")}, "cannot use the source"),
    ]:
        assert cause in refusal(here, "apply", "/dev/stdin", input=declared(link, {"topics": [{"name": "own"}]}, **keys))
        assert "own" not in topic_names(here)
    text = declared(link, without="none", **{"from": [weir.bootstrap, here.closed_url.removeprefix("http://")]})
    assert "applied 1 change" in apply(here, text)
    assert apply(here, text) == "no changes"


def test_a_plan_says_that_a_link_resets_the_settings_of_its_copy(weir, here):
    topic = filled(weir)
    link = Link(weir, here, topic)
    apply(here, declared(link))
    link.has_copied(topic)
    text = json.dumps({"topics": [{"name": topic, "settings": {"max.message.bytes": 5_000_000}}]})
    assert f"a link copies {topic}" in here.weir("apply", "/dev/stdin", "--check", input=text, check=False).stderr
