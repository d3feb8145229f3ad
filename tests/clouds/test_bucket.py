"""The cluster's own bucket: its requests and errors, tiering, backups, restores and the relay."""

import pytest
from harness import eventually, metric
from stand_in import StandIn, error
from stores import check


def test_every_kind_of_request_works_under_a_prefix_that_needs_escapes(store):
    url = store.url("weir", "a b+ü=%41")
    works, output = check(store.place() | store.keys | {"bucket.url": url})
    assert works and f"{url} works store: {store.endpoint}, credentials: keys" in output, output
    assert store.names("weir", "a b") == []


def test_a_missing_bucket_is_named(store):
    works, output = check(store.place() | store.keys | {"bucket.url": store.url("none", "a")})
    assert not works and "the bucket does not exist" in output and "create the" in output, output


@pytest.mark.parametrize(
    ("cloud", "answer", "words"),
    [
        ("azure", error(403, "AuthenticationFailed", "No.\nRequestId:hunter2"), "bucket.azure.key"),
        ("azure", error(503, "ServerBusy"), "overloaded"),
        ("azure", error(409, "BlobArchived"), "lifecycle rule"),
        ("azure", (200, {}, b"<html>a proxy's page</html>"), "no listing"),
        ("google", error(403, "AccessDenied"), "roles/storage.objectUser"),
        ("google", error(429, "SlowDown"), "overloaded"),
        ("google", (404, {}, b"a proxy's page"), "bucket.endpoint"),
    ],
)
def test_an_error_has_the_remedy_of_its_cloud(request, cloud, answer, words):
    store = request.getfixturevalue(cloud)
    with StandIn(lambda _: answer) as failing:
        works, output = check(store.place() | store.keys | {"bucket.endpoint": failing.url})
    assert not works and words in output and "s3" not in output.lower(), output


def test_tiered_and_backed_up_records_survive_the_loss_of_all_disks(store, new_cluster):
    settings = store.place() | store.keys | {"bucket.upload.interval.ms": 2000}
    values = [f"{number:0200}" for number in range(1000)]
    lost = new_cluster(settings=settings)
    topics = [lost.topic(settings={"remote.storage.enable": "true"}), lost.topic()]
    for topic in topics:
        lost.produce(topic, values)
    lost.weir("backup", "create")
    lost.nodes[1].stop()

    restored = new_cluster(settings=settings | {"restore": "true", "restore.take.over": "true"})
    for topic in topics:
        assert restored.weir("consume", topic, "--from", "earliest", "--exit-at-end").split() == values
    restored.weir("backup", "verify")
    (restored.folder / "store").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    restored.weir("log", "verify", settings["bucket.url"], "--config", "store")

    for name in store.names("weir", settings["bucket.url"].rpartition("/")[2] + "/"):
        if "/data/" in name:
            store.object("DELETE", "weir", name)
    eventually(lambda: "missing" in str(restored.weir("backup", "verify", check=False)))


def test_followers_in_other_zones_read_records_from_the_bucket(store, new_cluster):
    cluster = new_cluster(nodes=3, settings=store.place() | store.keys | {"bucket.relay.min.bytes": 0, "bucket.relay.timeout.ms": 7000})
    topic = cluster.topic(settings={"replication.path": "bucket"})
    written = []

    def is_relayed():
        values = [f"{len(written) + number:01000}" for number in range(100)]
        cluster.produce(topic, values)
        written.extend(values)
        return sum(metric(node, "relay_requests_total", "get") > 0 for node in cluster.brokers) == 2

    eventually(is_relayed)
    assert [metric(node, "relay_errors_total") for node in cluster.brokers] == [0, 0, 0]
    (leader,) = [node for node in cluster.brokers if metric(node, "relay_bytes_total") > 0]
    leader.stop()
    assert cluster.weir("consume", topic, "--from", "earliest", "--max", len(written)).split() == written
