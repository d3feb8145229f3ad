"""Who is connected, and which requests were refused."""

import resource
import socket
import struct
from contextlib import ExitStack

import pytest
from confluent_kafka import libversion
from harness import PATIENCE_S, User, eventually, segment, unique
from scenes import call, receive


def write(producer, topic, partitions=(0,), value=b"x" * 100):
    for partition in partitions:
        producer.produce(topic, value, partition=partition)
    assert producer.flush(PATIENCE_S) == 0


def connect(cluster, client_id):
    """Returns a socket whose ApiVersions request was answered."""
    host, port = cluster.nodes[1].address.split(":")
    connection = socket.create_connection((host, int(port)), PATIENCE_S)
    request = struct.pack(">hhih", 18, 0, 1, len(client_id.encode())) + client_id.encode()
    connection.sendall(struct.pack(">i", len(request)) + request)
    assert connection.recv(1)
    return connection


def is_refused(cluster, user, topic):
    return cluster.weir("produce", topic, "-v", "x", user=user, check=False).returncode != 0


@pytest.mark.complaint(7)
def test_a_topic_names_its_writers_over_all_brokers(secured):
    topic, other, name = secured.topic(partitions=3), secured.topic(), unique("till")
    user = secured.user(f"--producer --topic {topic} --topic {other}")
    producer = secured.producer({"client.id": name}, user)
    write(producer, topic, [0, 1, 2, 2])
    write(producer, other)
    page = secured.visitor().get(f"topics/{topic}")
    [row] = page.rows("writers")
    assert row["Client"].startswith(name) and libversion()[0] in row["Library"]
    assert (row["User"], row["Acks"], row["Records"]) == (f"{user.name} 127.0.0.1", "all", "4")
    assert page.rows("readers") == [], "followers are no readers"
    one = secured.visitor().get(page.link(name))
    assert {row["Topic"]: row["Records"] for row in one.rows("writes")} == {topic: "4", other: "1"}
    partitions = producer.list_topics(topic, PATIENCE_S).topics[topic].partitions.values()
    assert {row["Broker"] for row in one.rows("connections")} >= {str(partition.leader) for partition in partitions}
    [listed] = secured.json("client", "list", "--topic", topic)
    assert (listed["identity"]["client_id"], [flow["records"] for flow in listed["writes"]]) == (name, [4])
    assert name in secured.visitor().get("clients", q=name).run_command()


def test_a_reader_is_listed_before_its_first_record_and_after_it_has_left(laptop):
    topic, name = laptop.topic(), unique("reader")
    consumer = laptop.consumer(unique("group"), {"client.id": name})
    consumer.subscribe([topic])

    def reader():
        return laptop.json("client", "list", name, "--topic", topic)[0]

    assert eventually(lambda: consumer.poll(0) or reader())["reads"][0]["records"] == 0
    eventually(lambda: laptop.produce(topic, ["x"]) or reader()["reads"][0]["bytes_per_second"])
    consumer.close()
    eventually(lambda: reader()["connections"] == 0)
    [row] = laptop.visitor().get(f"topics/{topic}").rows("readers")
    assert (row["Client"], row["Rate"]) == (f"{name} left", "0 B/s") and row["Records"] != "0"


def test_writers_over_http_and_workers_of_a_queue_are_listed(laptop):
    queue = unique("queue")
    laptop.weir("queue", "create", queue)
    call(laptop, f"/topics/{queue}", {"records": [{"value": "x"}]})
    receive(laptop, queue)
    [client] = laptop.json("client", "list", "--topic", queue)
    assert (client["identity"]["kind"], client["writes"][0]["records"], client["reads"][0]["records"]) == ("http", 1, 1)


def test_nodes_and_the_console_are_told_apart_and_no_client_passes_for_one(secured):
    topic = secured.topic()
    user = secured.user(f"--producer --topic {topic}")
    producers = [secured.producer({"client.id": name}, user) for name in ("broker-1-fetcher", "weir-console")]
    for producer in producers:
        write(producer, topic)
    assert [client["identity"]["kind"] for client in secured.json("client", "list", user.name)] == ["kafka", "kafka"]
    assert "console" in secured.visitor().get("clients", internal="yes", q="admin console").texts(".badge")
    assert "node" in {client["identity"]["kind"] for client in secured.json("client", "list", "--internal")}
    assert {client["identity"]["kind"] for client in secured.json("client", "list")} <= {"kafka", "http"}
    own = secured.visitor().get("clients/admin/weir-console").rows("connections")
    assert [(row["Broker"], row["Host"]) for row in own] == [(broker, "127.0.0.1 console") for broker in "123"]


def test_a_throttled_client_names_its_quota(laptop):
    topic, name = laptop.topic(), unique("greedy")
    laptop.weir("quota", "set", "--for-client-id", name, "producer_byte_rate=1000")
    producer = laptop.producer({"client.id": name, "enable.idempotence": False, "acks": 1})
    write(producer, topic, value=bytes(200_000))
    [row] = laptop.visitor().get("clients", q=name).rows("clients")
    assert (row["Client"], row["Acks"]) == (f"{name} throttled by producer_byte_rate", "1")
    assert "producer_byte_rate" in laptop.weir("client", "list", name)
    laptop.weir("quota", "delete", "--for-client-id", name)


def test_a_throttled_client_names_the_limit_of_a_serverless_cluster(new_cluster):
    limit = "serverless.limit.partition.bytes.in"
    cluster = new_cluster(settings={"serverless.enable": "true", "serverless.brokers.max": 1, limit: 10_000})
    producer = cluster.producer({"client.id": "greedy"})
    write(producer, cluster.topic(), value=bytes(900_000))
    assert f"lately been throttled by {limit}" in cluster.visitor().get("clients/ANONYMOUS/greedy")


def test_a_user_sees_only_own_clients_and_no_name_of_a_closed_topic(secured):
    topic, closed, name = secured.topic(), secured.topic(), unique("other")
    user, watcher = secured.user(f"--producer --topic {topic}"), secured.user("--cluster --operation describe")
    producer = secured.producer({"client.id": name})
    write(producer, topic)
    secured.produce(topic, ["x"], user=user)
    assert is_refused(secured, user, closed) and is_refused(secured, watcher, closed)

    assert {client["identity"]["user"] for client in secured.json("client", "list", "--internal", user=user)} == {user.name}
    page = secured.visitor(user).get(f"topics/{topic}")
    assert [row["User"] for row in page.rows("writers")] == [f"{user.name} 127.0.0.1"] and "your own user" in page
    assert secured.visitor(user).get(f"clients/admin/{name}").status == 404
    page = secured.visitor(user).get("clients/refusals")
    assert {row["User"] for row in page.rows("refusals")} == {user.name}
    assert "a topic that you may not see" in page and closed not in page.html

    [seen] = secured.json("client", "list", name, user=watcher)
    assert [(flow["topic"], flow["records"]) for flow in seen["writes"]] == [(None, 1)]
    assert secured.json("client", "list", topic, user=watcher) == []
    assert "authorization failed" in secured.weir("client", "list", "--topic", topic, user=watcher, check=False).stderr
    told = secured.weir("client", "refusals", "-o", "json", user=watcher)
    assert user.name in told and closed not in told


def test_a_missing_acl_is_counted_and_one_click_leads_to_its_form(secured):
    topic, admin = secured.topic(), secured.visitor()
    user = secured.user(f"--operation describe --topic {topic}", "--cluster --operation idempotent-write")
    assert is_refused(secured, user, topic) and is_refused(secured, user, topic)
    page = admin.get("clients/refusals", q=f"{user.name} {topic}")
    [row] = page.rows("refusals")
    assert (row["Rejected"], row["Cause"], row["Count"]) == (f"write on topic {topic} Produce", "no ACL allows it", "2")
    assert f"write on topic {topic}" in page.run_command()
    form = admin.get(page.link("Allow"))
    assert form.commands == [f"weir acl allow User:{user.name} --topic {topic} --operation write"]
    form.run_command()
    secured.settle()
    assert not is_refused(secured, user, topic)
    assert [(row["Cause"], row["Actions"]) for row in admin.get(page.path).rows("refusals")] == [("it is allowed now", "")]


def test_the_right_to_describe_promises_no_write(secured):
    topic, user = secured.topic(), secured.user("--cluster --operation idempotent-write")
    assert is_refused(secured, user, topic)
    secured.weir("acl", "allow", user.name, "--operation", "describe", "--topic", topic)
    secured.settle()
    rows = secured.visitor().get("clients/refusals", q=f"{user.name} {topic}").rows("refusals")
    assert {row["Cause"] for row in rows} == {"describe is allowed now, but a read or write may still be denied"}


def test_the_acls_of_a_user_are_found_without_its_type(secured):
    user, admin = secured.user("--cluster --operation idempotent-write"), secured.visitor()
    for typed in (f"User:{user.name}", f"user:{user.name}", user.name):
        assert [row["Principal"] for row in admin.get("acls", principal=typed).rows("acls")] == [f"User:{user.name}"]


def test_a_denying_acl_is_named_only_to_those_who_may_read_acls(secured):
    topic = secured.topic()
    user = secured.user("--producer --topic *")
    secured.weir("acl", "deny", user.name, "--producer", "--topic", topic[:-1], "--prefix")
    secured.settle()
    assert is_refused(secured, user, topic)
    acl = f"deny User:{user.name} write on topic {topic[:-1]} (prefix)"
    page = secured.visitor().get("clients/refusals", q=user.name)
    assert acl in page and acl in secured.visitor().get(page.link("Remove the ACL"))
    own = secured.visitor(user).get("clients/refusals")
    assert f"write on topic {topic}" in own and acl not in own


def test_a_refusal_never_offers_the_right_to_all_topics(secured):
    user = secured.user()
    secured.producer(user=user).list_topics("*", timeout=PATIENCE_S)
    rows = secured.visitor().get("clients/refusals", q=f"{user.name} *").rows("refusals")
    assert [row["Actions"] for row in rows] == [""]


def test_a_failed_login_is_listed_without_its_secret(secured):
    user, secret = secured.user(), unique("secret")
    for login in (User(user.name, secret), User(secret, user.name)):
        assert secured.weir("topic", "list", user=login, check=False).returncode != 0
    eventually(lambda: secured.visitor().get("clients/refusals", q=user.name).rows("refusals")[0]["Cause"] == "wrong password")
    told = eventually(lambda: "no such user" in (told := secured.weir("client", "refusals", "-o", "json")) and told)
    assert secret not in told
    assert secured.json("client", "refusals", user=user) == []


def test_refused_records_name_their_subject_and_cause(laptop):
    topic = laptop.topic(settings={"schema.validation.key": "payload"})
    assert laptop.weir("produce", topic, "-k", "private", "-v", "x", check=False).returncode != 0
    page = laptop.visitor().get("clients/refusals", q=topic)
    [row] = page.rows("refusals")
    assert row["Cause"].startswith(f"subject {topic}-key: The key has no schema id") and "private" not in page.html


@pytest.mark.parametrize(
    ("settings", "cause"),
    [
        ({"cleanup.policy": "compact"}, "INVALID_RECORD: Compacted topic cannot accept message without key"),
        ({"message.timestamp.before.max.ms": 1000}, "INVALID_TIMESTAMP: Timestamp 500 "),
        ({"max.message.bytes": 200}, "MESSAGE_TOO_LARGE: The record batch size"),
    ],
    ids=["key", "time", "size"],
)
def test_records_that_break_a_rule_of_their_topic_are_counted_in_one_row(laptop, settings, cause):
    topic, producer = laptop.topic(settings=settings), laptop.producer({"enable.idempotence": False})
    for number in (500, 5000):
        producer.produce(topic, "x" * number, timestamp=number)
        assert producer.flush(PATIENCE_S) == 0
    page = laptop.visitor().get("clients/refusals", q=topic)
    [row] = page.rows("refusals")
    assert row["Cause"].startswith(cause) and row["Count"] == "2"
    assert cause in page.run_command()


@pytest.mark.parametrize("name", ["", "refusals", "../<script>\u202e\n", "é" * 15_000], ids=range(4))
def test_any_client_id_stays_text_and_has_a_page(laptop, name):
    kept = name if len(name) < 100 else name[:125] + "…"
    path = f"/console/clients/ANONYMOUS/{segment(kept)}"
    with connect(laptop, name):
        listed, one = laptop.visitor().get("clients", q=kept[:8]), laptop.visitor().get(path)
        assert (path in listed.html or not name) and one.facts["Connections"] == "1"
        assert not any(page.select("main script") or "\u202e" in page.html for page in (listed, one))
    eventually(lambda: laptop.visitor().get(path).status == 404)


def test_clients_beyond_the_limit_are_counted_and_the_filter_finds_them(new_cluster):
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    cluster = new_cluster()
    with ExitStack() as connections:
        for number in range(2100):
            connections.enter_context(connect(cluster, f"many-{number:04}"))
        page = cluster.visitor().get("clients", q="many")
        assert page.facts["Connections"] == "2,100" and "100 connections are left out" in page and len(page.body) < 110_000
        assert len(cluster.visitor().get("clients", q="MANY-2099").rows("clients")) == 1
    assert "16 words at most" in cluster.visitor().get("clients", q="a " * 17)


def test_a_broker_that_is_down_is_named_beside_the_clients_of_the_others(new_cluster):
    cluster = new_cluster(nodes=2)
    cluster.nodes[2].kill()
    with connect(cluster, "survivor"):
        page, done = cluster.visitor().get("clients"), cluster.weir("client", "list", check=False)
    assert "survivor" in page and "figures of broker 2" in page.gaps[0]
    assert done.returncode == 1 and "survivor" in done.stdout and "cannot query broker 2" in done.stderr
