"""Share consumers, which need the true leader."""

import pytest
from confluent_kafka import KafkaException, ShareConsumer
from harness import eventually, unique
from topic import IN_ZONE


def join(topic, client_id):
    member = ShareConsumer(topic.region.config({"group.id": unique("queue"), "client.id": client_id}))
    member.subscribe([topic.name])
    return member


def until_served(topic, member):
    producer = topic.producer({"client.id": "app"})
    [message, *_] = eventually(lambda: topic.write(producer, 1) or list(member.poll(0.2)))
    assert message.value() in topic.expected[0]


def until_rejected(topic, member):
    with pytest.raises(KafkaException, match="Invalid request"):
        eventually(lambda: member.poll(0.2) and False)
    topic.region.until_health(f"A share consumer of the relayed topic {topic.name} names a zone")


def test_a_share_consumer_without_a_zone_is_served(topic):
    with join(topic, "app") as member:
        until_served(topic, member)


def test_a_share_consumer_with_a_zone_is_rejected(topic):
    until_rejected(topic, join(topic, IN_ZONE[2]))


def test_a_share_consumer_with_a_zone_is_rejected_after_a_switch(topic):
    topic.switch("direct")
    topic.until_leaders([1])
    member = join(topic, IN_ZONE[2])
    until_served(topic, member)
    topic.switch("bucket")
    until_rejected(topic, member)
