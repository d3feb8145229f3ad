"""The clients whose requests are forwarded, and what an operator sees of them."""

import json

import pytest
from confluent_kafka import KafkaError
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource
from connection import Anonymous, Connection
from harness import PATIENCE_S, eventually
from region import running


@pytest.fixture(scope="module")
def audit_file(tmp_path_factory):
    return tmp_path_factory.mktemp("audit") / "audit.log"


@pytest.fixture(scope="module")
def shared(audit_file):
    with running({"listener.zone.map": "ZONED:zone-c", "audit.log.file": audit_file, "audit.log.events": "console,access"}) as region:
        yield region


def test_weirs_own_client_gets_the_true_leader(topic):
    topic.until_leaders([2])
    client = topic.producer({"client.software.name": "weir"})
    assert client.list_topics(topic.name, PATIENCE_S).topics[topic.name].partitions[0].leader == 1


@pytest.mark.parametrize("client_id", [None, "weir-console"])
def test_a_forwarded_write_is_not_audited_as_the_consoles(region, topic, audit_file, client_id):
    def kinds_at_leader():
        events = (json.loads(line) for line in audit_file.read_text().split("\n")[:-1] if topic.name in line)
        return {event["event"] for event in events if (event["node"], event["via"]) == (1, "Produce")}

    with Connection(topic, client_id=client_id, address=region.zoned_address) as stand_in:
        stand_in.produce(Anonymous(), 0)
        assert stand_in.offsets(1) == [0]
    assert eventually(kinds_at_leader) == {"access"}


def test_health_notes_a_channel_that_cannot_be_opened(region, topic):
    def limit_leader(count):
        entry = ConfigEntry("max.connections.per.ip", str(count), incremental_operation=AlterConfigOpType.SET)
        region.administer("incremental_alter_configs", ConfigResource("broker", "1", incremental_configs=[entry]))

    def is_rejected():
        with Connection(topic) as stand_in:
            stand_in.produce(Anonymous(), 0)
            return stand_in.produced().error == KafkaError.NOT_LEADER_FOR_PARTITION

    limit_leader(1)
    eventually(is_rejected)
    limit_leader(10_000)
    region.until_health("cannot be forwarded to broker 1")
