"""Answers of the console and of commands that are easy to get wrong: who may read, what is down, how many records stay."""

import pytest
from confluent_kafka import TopicPartition
from harness import PATIENCE_S, eventually, metric, unique


def principals(page):
    return {row["Principal"].removeprefix("User:") for row in page.rows("acls")}


def test_a_topic_shows_the_wildcards_and_prefixes_that_cover_it(secured):
    topic, admin = secured.topic("payments"), secured.visitor()
    resources = (topic, "*", "pay --prefix", "salaries")
    *readers, other = (secured.user(f"--operation read --topic {resource}").name for resource in resources)
    for page in (admin.get(admin.get(f"topics/{topic}").select(f"a[href$='{topic}/acls']")[0]["href"]), admin.get("acls", q=topic)):
        assert set(readers) <= principals(page) and other not in principals(page)


def test_the_acls_of_a_missing_topic_say_that_it_is_missing(secured):
    admin = secured.visitor()
    assert "does not exist" in admin.get(f"topics/{unique()}/acls")
    assert "does not exist" not in admin.get(f"topics/{secured.topic()}/acls")


def test_an_empty_list_does_not_deny_what_the_user_may_not_see(secured):
    secured.commit(unique("group"), [TopicPartition(secured.topic(), 0, 0)])
    visitor = secured.visitor(secured.user())
    for section in ("topics", "groups"):
        assert f"No {section} to show" in visitor.get(section)


def test_the_button_of_a_user_lists_no_longer_name(secured):
    user, admin = secured.user("--operation read --topic a"), secured.visitor()
    secured.user("--operation read --topic b", name=f"{user.name}2")
    assert principals(admin.get(admin.get("users", q=user.name).link("ACLs"))) == {user.name}


def test_the_form_of_acls_remarks_on_names_that_do_not_exist(secured):
    user, topic, admin = secured.user(), secured.topic(), secured.visitor()
    assert not admin.preview("new-acl", principal=user.name, topic=topic).select("#plan .warning")
    page = admin.preview("new-acl", principal="nobody", topic="nothing")
    assert "No user nobody" in page and "There is no topic nothing" in page


def test_the_lag_of_a_group_counts_no_hidden_topic(secured):
    shown, hidden, group = secured.topic(), secured.topic(), unique("group")
    secured.produce(shown, ["v"])
    secured.produce(hidden, ["v"] * 7776)
    secured.commit(group, [TopicPartition(topic, 0, 0) for topic in (shown, hidden)])
    visitor = secured.visitor(secured.user(f"--group {group} --topic {shown} --operation describe"))
    eventually(lambda: "7.8k" in secured.visitor().get(f"groups/{group}").html)
    assert all("7.8k" not in page.html and "7,777" not in page for page in (visitor.get(), visitor.get(f"groups/{group}")))
    assert not visitor.get(f"topics/{shown}/partitions").select("main a[href*='/brokers/']")


def test_a_lost_majority_has_one_cause_and_one_remedy(new_cluster):
    cluster = new_cluster(nodes=3)
    cluster.commit("billing", [TopicPartition(cluster.topic(partitions=6), 0, 0)])
    for node in (2, 3):
        cluster.nodes[node].kill()
    page = eventually(lambda: "no active controller" in (page := cluster.visitor().get()).text.lower() and page)
    assert "start brokers 2, 3 again" in page and (page.facts["Brokers"], page.facts["Lag"]) == ("1", "–")
    assert "not mounted" not in page and "--unclean" not in page and len(page.gaps) == 2
    assert "No groups to show" not in cluster.visitor().get("groups")


def test_the_partition_of_a_stopped_sole_replica_is_offline(new_cluster):
    cluster = new_cluster(nodes=3)
    cluster.weir("topic", "create", "alone", "--partitions", 3, "--replication-factor", 1)
    cluster.settle()
    cluster.nodes[3].stop()
    eventually(lambda: metric(cluster.nodes[1], "partitions_offline") == 1)


@pytest.fixture
def with_markers(laptop):
    """A topic with the records 0 to 19, each in a transaction of its own. An aborted record follows each fifth."""
    topic, producer = laptop.topic(), laptop.producer({"transactional.id": unique("shop")})
    producer.init_transactions(PATIENCE_S)
    for number in range(20):
        producer.begin_transaction()
        producer.produce(topic, str(number))
        producer.commit_transaction(PATIENCE_S)
        if number % 5 == 4:
            producer.begin_transaction()
            producer.produce(topic, "aborted")
            producer.flush(PATIENCE_S)
            producer.abort_transaction(PATIENCE_S)
    eventually(lambda: laptop.weir("topic", "offsets", topic).split()[-1] == "48")
    return topic


def test_the_last_records_are_counted_without_markers_and_aborted_records(laptop, with_markers):
    def read(start):
        return [int(value) for value in laptop.weir("consume", with_markers, "--from", start, "-e", "--read-committed").split()]

    assert (read("-1"), read("-30"), read("-0")) == ([19], list(range(20)), [])
    laptop.weir("topic", "trim", with_markers, "--before", "-10", "--yes")
    assert read("earliest") == list(range(10, 20))
    assert laptop.visitor().act(f"topics/{with_markers}/trim", before="-3", sure=True).status == 200
    assert read("earliest") == [17, 18, 19]
