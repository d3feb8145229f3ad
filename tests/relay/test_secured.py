"""A stand-in with SASL, TLS, ACLs, quotas and encryption at rest."""

import base64
import os

import pytest
from bucket import slow
from harness import PATIENCE_S, eventually, metric, unique
from region import running
from topic import IN_ZONE


@pytest.fixture(scope="module")
def shared():
    with running({"encryption.key": base64.b64encode(os.urandom(32)).decode(), "quota.window.num": 2}, secured=True) as region:
        yield region


def test_a_user_needs_only_its_usual_rights(region, topic):
    name = unique("transaction")
    user = region.user(f"--topic {topic.name} --operation write", f"--transactional-id {name} --operation write")
    producer = topic.producer({"transactional.id": name}, user)
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    topic.write_through_bucket(producer)
    producer.commit_transaction(PATIENCE_S)
    topic.verify()


def test_a_denied_write_is_not_uploaded(region, topic):
    reader = region.user(f"--topic {topic.name} --operation read")
    uploads = len(region.bucket.upload_sizes)
    with pytest.raises(AssertionError, match="TOPIC_AUTHORIZATION_FAILED"):
        region.produce(topic.name, ["denied"], {"client.id": IN_ZONE[2]}, reader)
    assert len(region.bucket.upload_sizes) == uploads
    topic.verify()


def test_the_stand_in_applies_the_quota(region, topic):
    user = region.user(f"--topic {topic.name} --operation write")
    region.weir("quota", "set", "--for-user", user.name, "producer_byte_rate=6000")
    throttles = []
    producer = topic.producer({"throttle_cb": throttles.append}, user)
    eventually(lambda: topic.write_through_bucket(producer) or throttles)
    # librdkafka also reports the first answer without a throttle time, from whichever broker it comes.
    assert {throttle.broker_id for throttle in throttles if throttle.throttle_time > 0} == {2}
    topic.verify()


def test_objects_are_encrypted(region, topic):
    topic.write_through_bucket(topic.producer())
    stored = b"".join(region.bucket.relayed().values())
    assert stored and not any(value[:32] in stored for value in topic.expected[0])
    topic.verify()


def test_ring_keys_that_together_outlast_the_timeout_do_not_stop_the_relay(region, topic, monkeypatch):
    bucket = region.bucket
    topic.write_through_bucket(topic.producer())
    name = next(key for key in bucket.objects.copy() if key.startswith("keys/"))
    others = [f"keys/{number:016x}-{name.partition('-')[2]}" for number in range(1, 21)]
    for other in others:
        monkeypatch.setitem(bucket.objects, other, bucket.objects[name])
    usual = bucket.rule
    monkeypatch.setattr(bucket, "rule", lambda request: slow(request) if request.key in others else usual(request))
    region.nodes[2].stop()
    region.heal()
    topic.until_leaders([2])
    producer = topic.producer()
    eventually(lambda: topic.write(producer) or metric(region.nodes[2], "relay_bytes_total", "producer"))
