"""The bucket stays as small as its data, and no rewrite changes what a consumer gets."""

import itertools
import re
from contextlib import closing, suppress

import pytest
from confluent_kafka import TopicPartition
from harness import PATIENCE_S, eventually, scrape
from rig import TIERED, values

OFTEN = {"bucket.upload.interval.ms": 200, "bucket.sweep.interval.ms": 1000}
NOTHING_KEPT = {**OFTEN, "bucket.backup.retention.ms": 0}
NO_REWRITES = {"bucket.rewrite.max.bytes.per.second": 0}
# The tests count uploads. A backup may copy records before their upload, into the same folder.
NOT_COPIED = {**TIERED, "backup.enable": "false"}


def metric(cluster, name):
    found = re.search(rf"^weir_bucket_{re.escape(name)} (\S+)$", scrape(cluster.nodes[1]), re.MULTILINE)
    return found and float(found[1])


def size(files):
    total = 0
    for file in files:
        with suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


def in_rounds(site, cluster, rounds, records):
    """Writes `records(round)`, which are topics with a partition and a value, and waits for an upload after each round."""
    producer = cluster.producer({"linger.ms": 0})
    for number in range(rounds):
        before = set(site.bucket.objects("data"))
        for topic, partition, value in records(number):
            producer.produce(topic, value, partition=partition)
        assert producer.flush(PATIENCE_S) == 0
        eventually(lambda before=before: set(site.bucket.objects("data")) - before)


def entries(count):
    return values("entry", count, 300)


def busy_beside_audit(site, cluster, rounds, clicks_bytes):
    """Gives objects that the topics `clicks` and `audit` share."""
    cluster.create("audit", NOT_COPIED)
    cluster.create("clicks", NOT_COPIED)
    click = b"personal-".ljust(clicks_bytes, b"x")
    in_rounds(site, cluster, rounds, lambda number: [("clicks", 0, click), ("audit", 0, entries(rounds)[number])])
    cluster.until_uploaded("clicks")
    cluster.until_uploaded("audit", off_disk=True)


def restart(cluster):
    """Empties the caches."""
    cluster.kill()
    cluster.start()


@pytest.mark.parametrize(
    ("clicks_bytes", "command"),
    [(20, ("delete", "clicks")), (100_000, ("trim", "clicks", "--before", 20))],
    ids=["a small topic is deleted", "a large topic is trimmed"],
)
def test_deleted_records_leave_objects_that_another_topic_needs(site, clicks_bytes, command):
    cluster = site.start(settings=NOTHING_KEPT)
    busy_beside_audit(site, cluster, 20, clicks_bytes)
    cluster.weir("topic", *command, "--yes")

    def is_small():
        usage = cluster.json("bucket", "usage")
        assert usage["stored_bytes"] == size(site.bucket.objects("data") + site.bucket.objects("manifests"))
        assert 20 * 300 < usage["live_bytes"] < 20 * 400 and usage["stored_bytes"] <= 1.3 * usage["live_bytes"], usage
        assert metric(cluster, "stored_bytes") == usage["stored_bytes"] and metric(cluster, "kept_bytes") == 0
        return not site.bucket.holds(b"personal-")

    eventually(is_small)
    restart(cluster)
    assert cluster.read("audit") == entries(20)
    assert cluster.attempt("log", "verify", site.bucket)[0] == 0


def test_a_kept_backup_keeps_its_objects_and_the_usage_names_them(site):
    cluster = site.start(settings=OFTEN)
    busy_beside_audit(site, cluster, 4, 100_000)
    site.bucket.until_backups()
    shared = site.bucket.objects("data")
    cluster.weir("topic", "delete", "clicks", "--yes")
    eventually(lambda: (cluster.json("bucket")["kept_bytes"] or 0) > 400_000)
    lists = metric(cluster, 'requests_total{kind="list"}')
    site.bucket.until_backups(12)
    assert metric(cluster, 'requests_total{kind="list"}') > lists
    assert all(file.exists() for file in shared)
    assert "only kept backups need" in cluster.attempt("bucket")[1]


def test_merged_parts_keep_aborted_records_hidden_and_give_up_trimmed_ones(site):
    cluster = site.start(settings={**NOTHING_KEPT, **NO_REWRITES})
    cluster.create("orders", NOT_COPIED)
    producer = cluster.producer({"transactional.id": "orders"})
    producer.init_transactions(PATIENCE_S)
    for number in range(20):
        before = set(site.bucket.objects("data"))
        producer.begin_transaction()
        producer.produce("orders", b"order-%02d" % number, partition=0)
        producer.flush(PATIENCE_S)
        (producer.commit_transaction if number % 2 else producer.abort_transaction)(PATIENCE_S)
        eventually(lambda before=before: set(site.bucket.objects("data")) - before)
    cluster.until_uploaded("orders", off_disk=True)
    committed, times = cluster.records("orders"), [it.timestamp()[1] for it in cluster.scan("orders")[0]]
    assert len(committed) == 10 and len(site.bucket.objects("data")) >= 20

    cluster.configure({"bucket.rewrite.max.bytes.per.second": None})
    restart(cluster)
    eventually(lambda: len(site.bucket.objects("data")) <= 3)
    assert cluster.records("orders") == committed
    assert len(cluster.read("orders", isolation="read_uncommitted")) == 20
    with closing(cluster.consumer("unused")) as consumer:
        [found] = consumer.offsets_for_times([TopicPartition("orders", 0, times[5])], PATIENCE_S)
    assert found.offset == list(committed)[5]

    cluster.weir("topic", "trim", "orders", "--before", found.offset, "--yes")
    eventually(lambda: not site.bucket.holds(b"order-01"))
    assert cluster.read("orders") == list(committed.values())[5:]


def test_a_damaged_part_is_not_copied_and_its_object_stays(site):
    cluster = site.start(settings={**NOTHING_KEPT, **NO_REWRITES})
    cluster.create("audit", NOT_COPIED)
    in_rounds(site, cluster, 6, lambda number: [("audit", 0, entries(6)[number])])
    cluster.until_uploaded("audit", off_disk=True)
    [damaged] = site.bucket.holding(b"entry-3")
    whole = damaged.read_bytes()
    damaged.write_bytes(whole.replace(b"entry-3", b"entry-9"))
    others = set(site.bucket.objects("data")) - {damaged}

    cluster.configure({"bucket.rewrite.max.bytes.per.second": None})
    restart(cluster)
    eventually(lambda: len(others & set(site.bucket.objects("data"))) <= 1)
    assert site.bucket.holding(b"entry-9") == [damaged]
    damaged.write_bytes(whole)
    assert cluster.read("audit") == entries(6)


def test_slow_partitions_share_the_requests_of_a_replay(site):
    # The backup at a start reads the heads of up to 32 kept ones, and may do so during the replay.
    cluster = site.start(settings={**NOTHING_KEPT, "bucket.sweep.interval.ms": 600_000})
    cluster.create("meters", NOT_COPIED, partitions=50)
    in_rounds(site, cluster, 15, lambda number: [("meters", partition, b"%d" % number) for partition in range(50)])
    cluster.until_uploaded("meters", off_disk=True)
    # Backups make requests too.
    cluster.configure({"bucket.upload.interval.ms": 600_000})
    restart(cluster)
    gets, found = metric(cluster, 'requests_total{kind="get"}'), []
    with closing(cluster.consumer("unused")) as consumer:
        consumer.assign([TopicPartition("meters", partition, 0) for partition in range(50)])
        eventually(lambda: found.extend(consumer.consume(1000, 0.05)) or len(found) == 750)
    assert metric(cluster, 'requests_total{kind="get"}') - gets <= 2 * len(site.bucket.objects("data")) + 20
    assert sorted((it.partition(), it.offset(), it.value()) for it in found) == [
        (partition, number, b"%d" % number) for partition in range(50) for number in range(15)
    ]


def test_a_slow_topic_keeps_no_expired_records_of_a_busy_one_in_the_backups(site):
    cluster = site.start(settings={"bucket.backup.retention.ms": 0, "bucket.backup.all.topics": "true"})
    cluster.create("busy", {"retention.ms": 3000, "segment.bytes": 1 << 20})
    cluster.create("slow", {"retention.ms": 3000})
    producer = cluster.producer()
    rounds = itertools.count()

    def write():
        number = next(rounds)
        for topic, size in (("busy", 50_000), ("slow", 4000)):
            producer.produce(topic, (b"%s-%d-" % (topic.encode(), number)).ljust(size, b"."))
        assert producer.flush(PATIENCE_S) == 0
        return True

    eventually(lambda: write() and site.bucket.holds(b"busy-0-"))
    eventually(lambda: write() and cluster.partitions("busy")[0]["start_offset"] > 0)
    eventually(lambda: write() and not site.bucket.holds(b"busy-0-"))
