"""Seventeen everyday tasks. Chromium clicks its way from the overview, and librdkafka checks the outcome.

Tasks 2, 10 and 14 need groups that were observed for a minute, and are in test_tasks_groups.py.
"""

import json
import struct
import time
from contextlib import closing

import pytest
import scenes
from confluent_kafka import OFFSET_BEGINNING, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource
from harness import PATIENCE_S, User, eventually, unique
from playwright.sync_api import expect
from test_browser import follow, go, submit, visit

ROWS = "#records tr[data-time]"


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster(3, True, {"console.history.interval.ms": 5000})


def records(cluster, topic):
    with closing(cluster.consumer(unique("check"), {"enable.partition.eof": True})) as consumer:
        unread = set(consumer.list_topics(topic, PATIENCE_S).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, it, OFFSET_BEGINNING) for it in unread])
        found = []
        while unread:
            record = consumer.poll(PATIENCE_S)
            if record.error():
                assert record.error().code() == KafkaError._PARTITION_EOF
                unread.discard(record.partition())
            else:
                found.append(record)
        return found


def next_value(cluster, topic, group, user=None):
    """Returns the first value that a new member of the group gets, or None if it lacks a right."""
    with closing(cluster.consumer(group, user=user)) as consumer:
        consumer.list_topics(topic, PATIENCE_S)
        consumer.subscribe([topic])
        try:
            record = consumer.poll(PATIENCE_S)
            error = record.error()
        except KafkaException as raised:
            error = raised.args[0]
        assert not error or error.name().endswith("AUTHORIZATION_FAILED"), error
        return None if error else record.value()


def search(tab, query):
    tab.get_by_role("searchbox", name="Query").fill(query)
    go(tab.locator(".query-bar").get_by_role("button", name="Search"))


def test_task_01_who_writes_to_this_topic(tab, cluster):
    topic = cluster.topic()
    user = cluster.user(f"--producer --topic {topic}")
    cluster.produce(topic, ["order"], {"client.id": "checkout"}, user)
    cluster.produce(cluster.topic(), ["other"], {"client.id": "bystander"})
    visit(tab, "Topics", topic)
    for words in ("checkout", user.name):
        expect(tab.locator("#writers tbody tr")).to_contain_text(words)


def test_task_03_find_the_orders_of_customer_42(tab, cluster):
    topic = cluster.topic()
    cluster.produce(topic, [json.dumps({"total": 42, "customer": {"id": it}}) for it in (42, 420, 7, 42, 142)])
    visit(tab, "Topics", topic, "Records")
    search(tab, "customer.id = 42")
    offsets = [str(it.offset()) for it in records(cluster, topic) if json.loads(it.value())["customer"]["id"] == 42]
    expect(tab.locator(f"{ROWS} .offset")).to_have_text(offsets[::-1])
    expect(tab.locator(f"{ROWS} .column mark")).to_have_text(["42", "42"])


def test_task_04_replay_all_dead_letters(tab, cluster):
    queue = unique("jobs")
    scenes.queue_with_dead_letters(cluster, queue, ["photo 17", "photo 18"])
    visit(tab, "Queues", queue, "Dead letters")
    expect(tab.locator("#letters")).to_contain_text("photo 17")
    follow(tab, f"Redrive to {queue}")
    submit(tab, f"weir queue redrive {queue}")
    assert sorted(cluster.weir("consume", "--queue", queue, "--exit-at-end").splitlines()) == ["photo 17", "photo 18"]


def test_task_05_create_a_user_and_let_it_read_a_topic(tab, cluster):
    topic, group, user = cluster.topic(), unique("group"), User(unique("user"), unique("password"))
    cluster.produce(topic, ["hello"])
    visit(tab, "Users", "Create a user")
    for name, value in {"name": user.name, "password": user.password, "again": user.password}.items():
        tab.locator(f"input[name={name}]").fill(value)
    submit(tab, f"weir user create {user.name}")
    follow(tab, "ACLs", "Add ACLs")
    tab.locator("[name=operation]").select_option(label="Consumer: read")
    for name, value in {"principal": user.name, "topic": topic, "group": group}.items():
        tab.locator(f"input[name={name}]").fill(value)
    submit(tab, group)
    other = cluster.topic()
    assert [next_value(cluster, it, group, user) for it in (topic, other)] == [b"hello", None]


def test_task_06_move_a_group_to_a_time(tab, cluster):
    topic, group = cluster.topic(), unique("group")
    cluster.produce(topic, [{"value": f"{age}h old", "timestamp": int(time.time() - age * 3600) * 1000} for age in (5, 3, 1)])
    scenes.commit(cluster, group, topic, [3])
    visit(tab, "Groups", group)
    go(tab.locator(".top a[href$=reset]"))
    tab.get_by_label("Continue at").fill(time.strftime("%Y-%m-%dT%H:%M", time.gmtime(time.time() - 4 * 3600)))
    expect(tab.locator("#offsets")).to_contain_text("repeats 2")
    assert scenes.committed(cluster, group, topic) == 3
    submit(tab, f"weir group reset {group}", sure=True)
    assert next_value(cluster, topic, group) == b"3h old"


def test_task_07_shorten_a_retention(tab, cluster):
    topic = cluster.topic()
    visit(tab, "Topics", topic, "Change")
    tab.locator("[name='retention.ms']").fill("1d")
    submit(tab, "retention.ms=86400000", sure=True)
    cluster.settle()
    admin = AdminClient(cluster.config())
    [described] = admin.describe_configs([ConfigResource("topic", topic)]).values()
    assert described.result()["retention.ms"].value == "86400000"


def test_task_08_is_this_schema_compatible(tab, cluster):
    def order(*fields):
        return json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, *fields]})

    subject, added = unique("orders"), {"name": "currency", "type": "string"}
    scenes.register(cluster, subject, order())
    visit(tab, "Schemas", subject, "New version")
    for field, tone, words in ((added, "bad", "currency"), (added | {"default": "EUR"}, "good", "and compatible")):
        tab.locator("[name=schema]").fill(order(field))
        expect(tab.locator(f"#plan .notice.{tone}")).to_contain_text(words)
        answer = scenes.call(cluster, f"/compatibility/subjects/{subject}/versions/latest", {"schema": order(field)})
        assert answer["is_compatible"] == (tone == "good")
    assert "currency" not in cluster.weir("schema", "get", subject)


def test_task_09_a_broker_has_died_what_now(tab, cluster):
    topic = cluster.topic(partitions=3)
    # The death of the active controller would take a whole session to notice.
    dead = next(it for it in (3, 2) if cluster.visitor().get(f"brokers/{it}").facts["Metadata quorum"] == "voter")
    cluster.nodes[dead].kill()
    try:
        eventually(lambda: all(dead not in it.isrs for it in scenes.partitions(cluster, topic)))
        visit(tab)
        for words in (f"1 broker out of service: {dead}", "start it again", f"weir cluster unregister {dead}"):
            expect(tab.locator("#health")).to_contain_text(words)
        expect(tab.locator("#health .finding")).to_have_count(1)
        expect(tab.locator("#health")).to_contain_text("well on the brokers and disks that work")
        follow(tab, "Topics", topic)
        expect(tab.locator("main")).to_contain_text("reads and writes continue")
        cluster.produce(topic, [{"value": "meanwhile", "partition": it} for it in range(3)])
        assert len(records(cluster, topic)) == 3
    finally:
        cluster.nodes[dead].start()
    eventually(lambda: all(dead in it.isrs for it in scenes.partitions(cluster, topic)))
    visit(tab)
    expect(tab.locator("#health")).not_to_contain_text("out of service")


def test_task_11_correct_and_replay_one_dead_letter(tab, cluster):
    queue = unique("jobs")
    scenes.queue_with_dead_letters(cluster, queue, ["junk", "tpyo"])
    visit(tab, "Queues", queue, "Dead letters")
    go(tab.get_by_role("row").filter(has_text="tpyo").get_by_role("link", name="Retry"))
    tab.locator("[name=value]").fill("typo")
    submit(tab, "--value typo")
    assert sorted(it.value() for it in records(cluster, queue)) == [b"junk", b"tpyo", b"typo"]
    assert cluster.json("queue", "describe", queue)["dead"] == 1


def test_task_12_let_a_refused_consumer_in(tab, cluster):
    topic, group, user = cluster.topic(), unique("group"), cluster.user()
    cluster.produce(topic, ["hello"])
    for resource in (topic, group):
        assert next_value(cluster, topic, group, user) is None
        visit(tab, "Clients", "Refusals")
        go(tab.get_by_role("row").filter(has_text=resource).get_by_role("link", name="Allow as consumer").first)
        submit(tab, resource)
        cluster.settle()
    assert next_value(cluster, topic, group, user) == b"hello"


def test_task_13_raise_a_topics_replicas_from_1_to_3(tab, cluster):
    topic = unique("topic")
    cluster.weir("topic", "create", topic, "--partitions", 3, "--replication-factor", 1)
    cluster.settle()
    cluster.produce(topic, [{"value": "kept", "partition": it} for it in range(3)])
    visit(tab, "Topics", topic, "Partitions", "Change replicas")
    tab.get_by_label("Replicas of each partition").fill("3")
    tab.get_by_label("Throttle").fill("50MiB")
    submit(tab, f"weir topic alter {topic} --replication-factor 3 --throttle 50MiB")
    expect(tab.locator("#partitions .badge.good")).to_have_text(["in sync"] * 3)
    eventually(lambda: [sorted(it.isrs) for it in scenes.partitions(cluster, topic)] == [[1, 2, 3]] * 3)
    eventually(lambda: not scenes.throttled(cluster, topic))
    assert [it.value() for it in records(cluster, topic)] == [b"kept"] * 3


def test_task_15_find_account_1042_by_its_long_key(tab, cluster):
    topic = cluster.topic()
    cluster.produce(topic, [{"key": struct.pack(">q", number), "value": "open"} for number in (1041, 1042)])
    visit(tab, "Topics", topic, "Records")
    for query in ("1042", "key = 1042"):
        search(tab, query)
        expect(tab.locator(f"{ROWS} .key")).to_have_text(["1042"])
    tab.locator("summary", has_text="Show").click()
    tab.get_by_label("Key as").select_option("hex")
    go(tab.get_by_role("button", name="Apply"))
    expect(tab.locator(f"{ROWS} .key")).to_have_text([records(cluster, topic)[1].key().hex(" ")])


def test_task_16_erase_customer_7_where_librdkafka_has_put_the_key(tab, cluster):
    topic = cluster.topic(partitions=6, settings={"cleanup.policy": "compact"})
    cluster.produce(topic, [{"key": "cust-7", "value": "personal data"}])
    home = records(cluster, topic)[0].partition()
    visit(tab, "Topics", topic, "Write a record")
    tab.locator("[name=key]").fill("cust-7")
    tab.get_by_label("Value as").select_option("null")
    expect(tab.locator(".loss")).to_contain_text(f"its key in partition {home}")
    submit(tab, "--tombstone", sure=True)
    cluster.weir("topic", "clean", topic)
    eventually(lambda: [(it.partition(), it.value()) for it in records(cluster, topic)] == [(home, None)])


def test_task_17_who_may_read_payments(tab, cluster):
    topic, group = cluster.topic("payments"), unique("group")
    cluster.produce(topic, ["paid"])
    users = [cluster.user(f"--consumer --group {group} --topic {it}") for it in (topic, "pay --prefix", "*", f"{topic}-old")]
    readers = [f"User:{it.name}" for it in users if next_value(cluster, topic, group, it)]
    visit(tab, "Topics", topic)
    go(tab.locator("main").get_by_role("link", name="ACLs", exact=True))
    assert len(readers) == 3 and sorted(tab.locator("#acls tbody tr > :first-child").all_inner_texts()) == sorted(readers)
