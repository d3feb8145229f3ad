"""The ways to name a zone, and the settings of producers and topics."""

import subprocess
from pathlib import Path

import pytest
from harness import PATIENCE_S, eventually, register
from links.apache import JAVA, Kafka
from topic import IN_ZONE, VALUE_BYTES, new_value


@pytest.mark.parametrize("client_id", ["app,diskless_az=zone-b", "zone=zone-b|old->new|MirrorSourceConnector-0|replication-producer"])
def test_a_client_id_names_the_zone(region, topic, client_id):
    direct = region.total("relay_direct_bytes_total")
    uploaded = sum(region.bucket.upload_sizes)
    topic.write_through_bucket(topic.producer({"client.id": client_id}))
    assert region.total("relay_direct_bytes_total") == direct
    assert sum(region.bucket.upload_sizes) - uploaded < 1.5 * VALUE_BYTES * len(topic.expected[0]), "a batch is uploaded once"
    topic.verify()


def test_a_listener_names_the_zone(region, topic):
    topic.write_through_bucket(topic.producer({"client.id": "app", "bootstrap.servers": region.zoned_address}))
    topic.verify()


@pytest.mark.parametrize("client_id", ["app", IN_ZONE[2], "zone=zome-c"], ids=["unnamed", "without_replica", "misspelt"])
def test_other_zones_get_the_true_leader(region, client_id):
    topic = region.relayed(replicas=[(1, 3)])
    topic.until_leaders([1], client_id)
    topic.write_through_bucket(topic.producer({"client.id": client_id}), ["follower"])
    topic.verify()
    if "zome" in client_id:
        region.until_health('names the zone "zome-c", which no broker has')


@pytest.mark.parametrize("acks", [0, 1])
def test_fewer_acks_keep_the_order(region, topic, acks):
    with region.through_bucket(24 * VALUE_BYTES):
        topic.write(topic.producer({"acks": acks, "enable.idempotence": False}), 24)
        topic.verify()


def test_the_leader_recompresses(region):
    topic = region.relayed({"compression.type": "uncompressed"})
    with region.through_bucket(1):
        topic.write_through_bucket(topic.producer({"compression.type": "zstd"}), ["follower"])
    topic.verify()


def test_the_leader_validates(region):
    topic = region.relayed({"schema.validation.value": "payload"})
    valid = register(region, f"{topic.name}-value", '"string"') + b"\x0ahello"
    with region.through_bucket(len(valid), ["producer"]), pytest.raises(AssertionError, match="INVALID_RECORD"):
        region.produce(topic.name, [valid[:-1]], {"client.id": IN_ZONE[2]})
    with region.through_bucket(len(valid)):
        region.produce(topic.name, [valid], {"client.id": IN_ZONE[2]})
    topic.expected[0].append(valid)
    topic.verify()


def test_the_console_marks_a_relayed_topic(region, topic):
    def is_marked():
        return "Between zones" in region.visitor().get(f"/console/topics/{topic.name}").text

    assert is_marked()
    topic.switch("direct")
    eventually(lambda: not is_marked())


def test_java_commits_aborts_and_reads_across_switches(region, topic):
    def begin(ending):
        values = [new_value() for _ in range(24)]
        java.stdin.write(b" ".join([ending, *values]) + b"\n")
        java.stdin.flush()
        if ending == b"commit":
            topic.expected[0] += values

    def until_done():
        assert b"done\n" in java.stdout

    command = [*JAVA, "-cp", Kafka.jars, Path(__file__).with_name("Transactions.java"), region.bootstrap, IN_ZONE[2], topic.name]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as java:
        try:
            for ending in [b"commit", b"abort"]:
                with region.through_bucket(24 * VALUE_BYTES):
                    begin(ending)
                    until_done()
            with region.bucket.holding_upload(lambda: begin(b"commit")):
                topic.switch("direct")
                topic.until_leaders([1])
            until_done()
            begin(b"commit")
            topic.switch("bucket")
            until_done()
            assert java.communicate(timeout=PATIENCE_S)[0].split() == topic.expected[0]
        finally:
            java.kill()
    topic.verify()
