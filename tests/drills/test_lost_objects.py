"""A missing or corrupt object costs only its own offsets, which are named until they are repaired or skipped."""

import json
import time
import uuid

import pytest
from harness import PATIENCE_S, eventually
from rig import COMPACTED, IDEMPOTENT, TIERED, copy_folder, values


def upload(cluster, topic, *tags, off_disk=True):
    """Writes ten records for each tag into a part of their own, and returns all values."""
    written = []
    for tag in tags:
        written += cluster.write(topic, values(tag, 10))
        cluster.until_uploaded(topic)
    cluster.until_uploaded(topic, off_disk=off_disk)
    return written


def holding(bucket, text, folder="data"):
    found = bucket.holding(text, folder)
    assert found, f"no object holds {text}"
    return found


def lose(bucket, text, folder="data"):
    """Deletes the objects that hold the bytes, and returns their contents by path."""
    contents = {path: path.read_bytes() for path in holding(bucket, text, folder)}
    for path in contents:
        path.unlink()
    return contents


def id_bytes(cluster, topic):
    """Returns the topic's id as its manifests have it. Those of its backups' copies have another."""
    return uuid.UUID(cluster.json("topic", "describe", topic)[0]["topic_id"]).bytes


def consume(cluster, topic):
    """Returns the values as Weir's own consumer reads them."""
    return cluster.weir("consume", topic, "--from", "earliest", "--exit-at-end").encode().split()


def ranges(offsets):
    return [(it["topic"], it["first_offset"], it["last_offset"]) for it in offsets]


def test_a_lost_part_is_named_across_a_restart_and_only_its_offsets_are_skipped(site):
    cluster = site.start(settings={"bucket.sweep.interval.ms": 600_000})
    # A backup that comes before an upload would have the records too.
    cluster.create("orders", {**TIERED, "backup.enable": "false"})
    written = upload(cluster, "orders", "first", "second", "third")
    site.bucket.until_backups()
    assert cluster.attempt("backup", "verify")[0] == 0

    lost = lose(site.bucket, b"second-0")
    cluster.until_health(False, "offsets 10 to 19 of orders-0", "skip-lost")
    for path, content in lost.items():
        path.write_bytes(content)
    cluster.until_health(True)

    # No listing shows corruption.
    for path, content in lost.items():
        path.write_bytes(content.replace(b"second-5", b"second-X"))
    verified = cluster.weir("backup", "verify", "-o", "json", check=False)
    assert verified.returncode == 1 and ranges(json.loads(verified.stdout)["lost"]) == [("orders", 10, 19)]
    status, said = cluster.attempt("topic", "skip-lost", "orders")
    assert status == 1 and "--yes" in said and "orders 0 10 19" in said
    cluster.kill()
    cluster.start()
    cluster.until_health(False, "offsets 10 to 19 of orders-0")

    assert ranges(cluster.json("topic", "skip-lost", "orders", "--yes")["skipped"]) == [("orders", 10, 19)]
    cluster.until_health(True)
    kept = written[:10] + written[20:]
    assert cluster.read("orders") == kept
    assert consume(cluster, "orders") == kept


def test_a_leader_uploads_again_what_its_disk_has_and_rebuilds_a_manifest(site):
    cluster = site.start(settings={"bucket.sweep.interval.ms": 600_000})
    cluster.create("orders", {**TIERED, "local.retention.ms": 3_600_000})
    written = upload(cluster, "orders", "first", "second", off_disk=False)
    lose(site.bucket, b"first-0")
    eventually(lambda: site.bucket.holds(b"first-0"))
    cluster.weir("topic", "alter", "orders", "--set", "local.retention.ms=1")
    cluster.until_uploaded("orders", off_disk=True)

    cluster.kill()
    for path in site.bucket.objects("manifests"):
        path.unlink()
    cluster.start()
    written += upload(cluster, "orders", "third")
    assert cluster.read("orders") == written
    cluster.until_health(True)


def test_a_restore_survives_lost_objects_and_names_each_loss(site):
    former = site.start(settings={"bucket.sweep.interval.ms": 600_000})
    for topic, settings in {"idle": TIERED, "ledger": TIERED, "cache": COMPACTED}.items():
        former.create(topic, settings)
    former.write("cache", [b"cached"], key=b"key")
    idle = upload(former, "idle", "idle")
    ledger = upload(former, "ledger", "early", "late")
    site.bucket.until_backups()
    idle_id = id_bytes(former, "idle")
    former.kill()
    lose(site.bucket, idle_id, "manifests")
    late = lose(site.bucket, b"late-0")
    lose(site.bucket, b"cached")

    cluster = site.start("--restore", "--take-over")
    assert "offsets 10 to 19 of ledger-0" in cluster.nodes[1].said()
    assert cluster.read("idle") == idle
    assert cluster.read("ledger") == ledger[:10], "a consumer passes a hole at the end of the log"
    after = cluster.write("ledger", values("after", 10))
    assert cluster.read("ledger") == ledger[:10] + after
    cluster.until_health(False, "offsets 10 to 19 of ledger-0", "offsets 0 to 0 of cache-0")

    # The object arrives late, as in a replica of the bucket.
    for path, content in late.items():
        path.write_bytes(content)
    assert cluster.json("topic", "skip-lost", "ledger")["skipped"] == []
    assert cluster.read("ledger") == ledger + after

    cluster.weir("topic", "skip-lost", "cache", "--yes")
    assert cluster.write("cache", [b"new"], key=b"key") == cluster.read("cache")
    cluster.until_health(True)


def test_a_gap_after_the_metadata_went_back_keeps_the_log_start_and_is_repaired(site):
    cluster = site.cluster(nodes=4).dedicate_controllers().start()
    cluster.create("ledger", TIERED)
    written = upload(cluster, "ledger", "early")
    cluster.until_metadata_are_replicated()
    cluster.nodes[1].stop()
    written += upload(cluster, "ledger", "late")
    site.bucket.until_backups()
    cluster.kill()
    for node_id in (2, 3):
        cluster.nodes[node_id].wipe()
    properties = site.folder / "controller.properties"
    settings = cluster.nodes[1].settings | {"log.dirs": cluster.nodes[1].data}
    properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    cluster.weir("recover-quorum", "--config", properties, "--lost", "2,3")

    cluster.start()
    cluster.until_health(False, "offsets 10 to 19 of ledger-0")
    assert cluster.partitions("ledger")[0]["start_offset"] == 0
    found, ended = cluster.scan("ledger", stalls_after=10)
    assert [message.value() for message in found] == written[:10] and not ended

    cluster.weir("backup", "reclaim", "--yes")
    assert cluster.read("ledger") == written


def test_a_gap_that_nothing_fills_stays_until_it_is_skipped_however_long_it_is(site):
    end = 1 << 40
    cluster = site.start()
    cluster.create("ledger", TIERED)
    written = upload(cluster, "ledger", "early")
    cluster.stop()
    folder = cluster.nodes[1].data / "ledger-0"
    for path in folder.glob("0*"):
        path.unlink()
    (folder / f"{end:020}.log").touch()

    cluster.start()
    cluster.until_health(False, f"offsets 10 to {end - 1} of ledger-0")
    found, ended = cluster.scan("ledger", stalls_after=10)
    assert [message.value() for message in found] == written and not ended

    assert ranges(cluster.json("topic", "skip-lost", "ledger", "--yes")["skipped"]) == [("ledger", 10, end - 1)]
    assert cluster.read("ledger") == written == consume(cluster, "ledger")
    written += upload(cluster, "ledger", "late")
    assert cluster.read("ledger") == written == consume(cluster, "ledger")
    cluster.until_health(True)


def test_a_restore_takes_no_record_of_an_abandoned_history_for_a_lost_one(site):
    first = site.start()
    good = upload(first, first.create("orders", TIERED), "good", off_disk=False)
    at = first.json("backup", "create")["time"]
    upload(first, "orders", "undone", off_disk=False)
    first.stop()
    second = site.start("--restore", "--restore-at", at)
    lags = ["local.retention.ms=-2", "remote.copy.lag.ms=3600000"]
    second.weir("topic", "alter", "orders", *(f"--set={lag}" for lag in lags))
    second.write("orders", values("newer", 10))
    second.stop()
    lose(site.bucket, b"newer-")
    third = site.start("--restore")
    third.until_health(False, "offsets 10 to 19 of orders-0")
    assert third.read("orders") == good


def test_objects_that_arrive_after_a_restore_are_used_and_show_no_transaction_that_it_aborted(site):
    former = site.start()
    former.create("orders", TIERED)
    former.create("waiting", {"remote.storage.enable": "true", "retention.ms": -1, "remote.copy.lag.ms": 3_600_000})
    good = upload(former, "orders", "good", off_disk=False)
    tail = former.write("waiting", values("tail", 10))
    producer = former.producer({"transactional.id": "half"})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce("orders", b"half-1", partition=0)
    producer.flush(PATIENCE_S)
    at = former.json("backup", "create")["time"]
    producer.produce("orders", b"half-2", partition=0)
    producer.commit_transaction(PATIENCE_S)
    former.until_uploaded("orders")
    former.stop()
    late = lose(site.bucket, b"half-1")
    late |= lose(site.bucket, b"tail-0") if site.bucket.holds(b"tail-0") else {}

    restored = site.start("--restore", "--restore-at", at)
    restored.until_health(False, "offsets 0 to 9 of waiting-0")
    for path, content in late.items():
        path.write_bytes(content)
    for topic in ("orders", "waiting"):
        restored.weir("topic", "skip-lost", topic)
    assert restored.read("waiting") == tail
    assert restored.read("orders", isolation="read_uncommitted") == [*good, b"half-1"]
    # Each answer has one part, so that the part after the repaired one cannot name the transaction for it.
    assert restored.read("orders", settings={"max.partition.fetch.bytes": 1}) == good


def test_records_that_were_trimmed_before_a_topic_was_tiered_are_no_loss(site):
    cluster = site.start()
    cluster.stop()
    cluster.nodes[1].put_back(cluster.nodes[1].snapshot())
    (cluster.nodes[1].data / ".weir-boot-id").unlink()
    cluster.start().weir("backup", "reclaim", "--yes")
    cluster.until_health(True, "Deletions are on hold")
    written = cluster.write(cluster.create("people", {"backup.enable": "true"}), values("person", 10))
    cluster.weir("backup", "create")
    cluster.weir("topic", "trim", "people", "--before", 5, "--yes")
    cluster.weir("topic", "alter", "people", "--set", "remote.storage.enable=true")
    cluster.until_uploaded("people")
    assert cluster.read("people") == written[5:]


def lose_all(bucket, folder):
    for path in bucket.objects(folder):
        path.unlink()


def sweep_numbers(bucket):
    return [int(path.name.split("-")[0]) for path in bucket.objects("data")]


def test_skip_lost_first_takes_what_a_follower_has_on_disk(site):
    cluster = site.start(nodes=3, settings={"bucket.rewrite.max.bytes.per.second": 0, "bucket.sweep.interval.ms": 600_000})
    # The leader would otherwise find the records in a backup that has come before their upload.
    cluster.create("orders", {**TIERED, "local.retention.ms": 3_600_000, "backup.enable": "false"})
    written = upload(cluster, "orders", "first", "second", off_disk=False)
    [follower] = cluster.partitions("orders")[0]["replicas"][:1]
    for replicas in ((follower,), (follower % 3 + 1, follower)):
        cluster.weir("partition", "move", f"orders-0={','.join(map(str, replicas))}")
        eventually(lambda replicas=replicas: sorted(cluster.partitions("orders")[0]["isr"]) == sorted(replicas))
        cluster.settle()
    eventually(lambda: cluster.attempt("partition", "elect", "orders-0") and cluster.partitions("orders")[0]["leader"] != follower)
    cluster.settle()
    site.bucket.until_backups()
    assert b"first-0" not in cluster.nodes[follower % 3 + 1].segments("orders")

    # Each time, the leader is asked again before it may have learned of the follower's repair.
    for _ in range(15):
        assert lose(site.bucket, b"first-0")
        outcome = cluster.json("topic", "skip-lost", "orders")
        assert (ranges(outcome["recovered"]), outcome["skipped"], outcome["lost"]) == ([("orders", 0, 9)], [], [])
        assert holding(site.bucket, b"first-0", "data")
    assert cluster.read("orders") == written
    cluster.until_health(True)


def test_a_rebuilt_manifest_knows_the_last_batches_of_producers(site):
    cluster = site.start()
    cluster.create("orders", {**TIERED, "local.retention.ms": 3_600_000})
    written = cluster.write("orders", [b"once"], settings=IDEMPOTENT)
    batch = cluster.nodes[1].segments("orders")
    cluster.until_uploaded("orders")
    site.bucket.until_backups()
    cluster.kill()
    lose_all(site.bucket, "manifests")
    at_restore = site.start("--restore", settings={"bucket.url": site.new_bucket(copy_of=site.bucket)})
    cluster.start()
    eventually(lambda: "records were recovered" in cluster.nodes[1].said())
    cluster.stop()
    for restored in (at_restore, site.start("--restore")):
        assert eventually(lambda restored=restored: [restored.nodes[1].repeat("orders", batch)]) == [0]
        assert restored.read("orders") == written


def test_a_rebuilt_manifest_has_no_part_of_an_abandoned_history(site):
    first = site.start()
    good = upload(first, first.create("orders", TIERED), "good")
    at = first.json("backup", "create")["time"]
    upload(first, "orders", "undone")
    first.stop()
    second = site.start("--restore", "--restore-at", at)
    upload(second, "orders", "newer")
    second.kill()
    lose(site.bucket, b"newer-0")
    lose_all(site.bucket, "manifests")

    second.start().until_health(False, "offsets 10 to 19 of orders-0")
    assert ranges(second.json("topic", "skip-lost", "orders", "--yes")["skipped"]) == [("orders", 10, 19)]
    assert second.read("orders") == good


def test_a_rebuilt_manifest_has_no_abort_that_a_restore_has_written(site):
    cluster = site.start()
    cluster.create("orders", TIERED)
    producer = cluster.producer({"transactional.id": "open"})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce("orders", b"paid-1", partition=0)
    producer.flush(PATIENCE_S)
    at = cluster.json("backup", "create")["time"]
    producer.produce("orders", b"paid-2", partition=0)
    producer.commit_transaction(PATIENCE_S)
    cluster.until_uploaded("orders")
    written = [b"paid-1", b"paid-2", *upload(cluster, "orders", "later")]
    cluster.create("witness", TIERED)
    settled = max(sweep_numbers(site.bucket)) + 2
    eventually(lambda: upload(cluster, "witness", "tick", off_disk=False) and max(sweep_numbers(site.bucket)) >= settled)
    cluster.weir("topic", "restore", "orders", "--at", at, "--as", "copy")
    site.start("--restore", "--take-over", "--restore-at", at).kill()
    cluster.weir("backup", "reclaim", "--yes")
    cluster.kill()
    lose_all(site.bucket, "manifests")

    cluster.start()
    eventually(lambda: "of orders-0" in cluster.nodes[1].said())
    assert cluster.read("orders") == written


def test_retention_makes_no_gap_and_the_age_of_the_uploads_explains_none(site):
    cluster = site.start()
    for topic in ("expiring", "ledger"):
        cluster.create_aged(topic, TIERED, values("uploaded", 10), 7200)
        cluster.until_uploaded(topic, off_disk=True)
    settings = ["local.retention.ms=-2", "remote.log.copy.disable=true", "retention.ms=1h"]
    cluster.weir("topic", "alter", "expiring", *(f"--set={setting}" for setting in settings))
    cluster.write_aged("expiring", values("on disk", 10), 7200)
    eventually(lambda: not cluster.nodes[1].segments("expiring"))
    cluster.kill()
    # Only a step back in time makes such a gap. Its records may be young.
    folder = cluster.nodes[1].data / "ledger-0"
    for path in folder.glob("0*"):
        path.unlink()
    (folder / f"{20:020}.log").touch()

    cluster.start().write("ledger", [b"young"])
    cluster.weir("topic", "alter", "ledger", "--set", "retention.ms=1h")
    assert cluster.partitions("expiring")[0]["start_offset"] == 20
    site.bucket.until_backups(10)
    assert "expiring-0" not in cluster.until_health(False, "offsets 10 to 19 of ledger-0").text
    assert "expiring-0 (" not in cluster.nodes[1].said()


def test_records_that_left_with_tiering_stay_away_after_a_restart_during_a_hold(site):
    cluster = site.start()
    upload(cluster, cluster.create("people", TIERED), "erased")
    cluster.stop()
    cluster.nodes[1].put_back(cluster.nodes[1].snapshot())
    (cluster.nodes[1].data / ".weir-boot-id").unlink()
    cluster.start().weir("backup", "reclaim", "--yes")
    cluster.until_health(True, "Deletions are on hold")
    off = ["remote.storage.enable=false", "remote.log.delete.on.disable=true", "local.retention.ms=-2"]
    cluster.weir("topic", "alter", "people", *(f"--set={setting}" for setting in off))
    cluster.weir("topic", "alter", "people", "--set", "remote.storage.enable=true")
    site.bucket.until_backups(6)
    cluster.stop()
    cluster.start()
    written = upload(cluster, "people", "later", off_disk=False)
    assert cluster.read("people") == written


def test_the_copies_of_an_earlier_backup_bring_no_deleted_key_back(site):
    former = site.start(settings={"bucket.upload.interval.ms": 600_000})
    settings = {"segment.ms": 100, "min.cleanable.dirty.ratio": 0.01, "min.compaction.lag.ms": 3_600_000}
    former.write(former.create("table", {**COMPACTED, **settings}), [b"secret"], key=b"person")
    former.produce("table", [{"key": value[:8], "value": value} for value in values("kept", 50, size=100_000)])
    former.weir("backup", "create")
    former.write("table", [None], key=b"person")
    former.weir("topic", "alter", "table", "--set", "min.compaction.lag.ms=0", "--set", "delete.retention.ms=0")
    eventually(lambda: former.write("table", [b"roll"], key=b"roll") and not {b"secret", None} & {*former.read("table")})
    former.weir("backup", "create")
    former.kill()
    newest = holding(site.bucket, b"kept-1.")[-1]
    newest.write_bytes(newest.read_bytes().replace(b"kept-1.", b"kept-X."))

    cluster = site.start("--restore", "--take-over")
    cluster.until_health(False, "of table-0")
    cluster.weir("topic", "skip-lost", "table", "--yes")
    assert b"secret" not in cluster.read("table")


def test_a_skipped_copy_aborts_only_the_transactions_that_ended_in_it(site):
    former = site.start(settings={"bucket.upload.interval.ms": 600_000})
    former.write(former.create("orders", {"backup.enable": "true"}), [bytes(50_000)])
    producers = {name: former.producer({"transactional.id": name}) for name in ("first", "second", "third")}

    def begin(name, value):
        producers[name].begin_transaction()
        producers[name].produce("orders", value, partition=0)
        assert producers[name].flush(PATIENCE_S) == 0

    def until_end(offset):
        eventually(lambda: former.partitions("orders")[0]["end_offset"] == offset)
        former.weir("backup", "create")

    for name, producer in producers.items():
        producer.init_transactions(PATIENCE_S)
        begin(name, name.encode())
    until_end(4)
    former.write("orders", [b"lost".ljust(5_000)])
    producers["third"].abort_transaction(PATIENCE_S)
    until_end(6)
    begin("third", b"fourth")
    for producer in producers.values():
        producer.commit_transaction(PATIENCE_S)
    until_end(10)
    former.kill()
    lose(site.bucket, b"lost ")

    cluster = site.start("--restore", "--take-over")
    cluster.until_health(False, "offsets 4 to 5 of orders-0")
    cluster.weir("topic", "skip-lost", "orders", "--yes")
    assert cluster.read("orders")[1:] == [b"first", b"second", b"fourth"]


def test_a_gap_that_the_retention_of_an_earlier_release_has_left_ends(site):
    cluster = site.start()
    cluster.create_aged("ledger", TIERED, values("old", 10), 7200)
    cluster.until_uploaded("ledger", off_disk=True)
    cluster.stop()
    folder = cluster.nodes[1].data / "ledger-0"
    for path in folder.glob("0*"):
        path.unlink()
    (folder / f"{20:020}.log").touch()
    cluster.start().weir("topic", "alter", "ledger", "--set", "retention.ms=1h")
    eventually(lambda: cluster.partitions("ledger")[0]["start_offset"] == 20)
    cluster.until_health(True)


def test_a_trimmed_record_from_the_future_keeps_no_later_one_from_expiring(site):
    cluster = site.start()
    cluster.create("ledger", {"remote.storage.enable": "true", "retention.ms": 1000})
    cluster.write("ledger", [b"future"], timestamp=int(time.time() * 1000) + 1_800_000)
    cluster.until_uploaded("ledger")
    cluster.weir("topic", "trim", "ledger", "--before", "latest", "--yes")
    cluster.weir("topic", "alter", "ledger", "--set", "remote.log.copy.disable=true")
    eventually(lambda: not cluster.nodes[1].segments("ledger"))
    cluster.write("ledger", [b"later"])
    eventually(lambda: cluster.partitions("ledger")[0]["start_offset"] == 2)


def test_a_first_upload_that_the_metadata_have_forgotten_is_found_although_the_bucket_is_late(site):
    cluster = site.start()
    cluster.create("ledger", TIERED)
    cluster.stop()
    log = cluster.nodes[1].data / "__cluster_metadata-0"
    earlier = copy_folder(log, site.folder / "earlier")
    written = upload(cluster.start(), "ledger", "first")
    site.bucket.until_backups()
    cluster.stop()
    copy_folder(earlier, log)
    cluster.configure({"bucket.url": site.new_bucket()})
    cluster.start().until_health(False, "the bucket lacks the objects of this cluster")
    cluster.stop()
    cluster.configure({"bucket.url": site.bucket})
    cluster.start().weir("backup", "reclaim", "--yes")
    eventually(lambda: cluster.read("ledger") == written)


@pytest.mark.parametrize("harm", ["part", "manifests", "corruption"])
def test_a_damaged_copy_is_made_anew(site, harm):
    cluster = site.start(settings={"scrub.interval.ms": 1000})
    written = cluster.write(cluster.create("orders"), values("order", 10))
    site.bucket.until_backups()
    [path] = holding(site.bucket, b"order-5")
    if harm == "part":
        path.unlink()
    elif harm == "manifests":
        lose_all(site.bucket, "manifests")
    else:
        path.write_bytes(path.read_bytes().replace(b"order-5", b"order-X"))
    eventually(lambda: "the next backup copies it again" in cluster.nodes[1].said())
    site.bucket.until_backups()
    cluster.weir("backup", "verify")
    cluster.stop()
    assert site.start("--restore").read("orders") == written


def test_a_restore_finds_the_parts_of_a_copy_whose_manifests_are_lost(site):
    former = site.start(settings={"bucket.upload.interval.ms": 600_000})
    former.create("orders")
    written = []
    for tag in ("early", "late"):
        written += former.write("orders", values(tag, 10))
        former.weir("backup", "create")
    former.kill()
    lose_all(site.bucket, "manifests")
    assert site.start("--restore", "--take-over").read("orders") == written


def test_the_restore_of_a_topic_names_a_lost_part_below_a_page(site):
    cluster = site.start(settings={"bucket.upload.interval.ms": 600_000, "bucket.sweep.interval.ms": 600_000})
    cluster.create("orders")
    for number in range(20):
        cluster.write("orders", [b"order-%d." % number])
        at = cluster.json("backup", "create")["time"]
    lose(site.bucket, b"order-3.")
    assert cluster.json("topic", "restore", "orders", "--at", at, "--as", "copy")["missing"] == [{"partition": 0, "start": 3, "end": 4}]
