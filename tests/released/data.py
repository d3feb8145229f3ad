#!/usr/bin/env python3
"""Data that a released Weir wrote, and whether a later one opens it whole.

  data.py write HOST:PORT -               fills a fresh broker with a little of everything
  data.py note HOST:PORT EXPECTED.json    notes what a client sees
  data.py check HOST:PORT EXPECTED.json   compares what a client sees now with that; the last line is OK or what differs

From disk format 2 on, it also writes transactions, a group of the consumer protocol, a user and ACLs; the broker then needs Kafka's
authorizer, and a SASL_PLAINTEXT listener with SCRAM-SHA-512 200 ports above the one that is named.

Needs confluent-kafka. `open.sh` beside it starts a broker on a copy of the archived directory and runs the check.
"""
import hashlib
import json
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ConfigResource,
    NewPartitions,
    NewTopic,
    ResourcePatternType,
    ResourceType,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

TOPICS = {
    "plain": (3, {}),
    "keyed.compact": (2, {"cleanup.policy": "compact"}),
    "log-append-time": (1, {"message.timestamp.type": "LogAppendTime"}),
    "small_segments": (1, {"segment.bytes": "1048576", "retention.ms": "-1"}),
    "large-messages": (1, {"max.message.bytes": "3000000"}),
    "grown": (1, {}),
    "cut": (1, {}),
    "empty": (5, {"retention.ms": "123456789"}),
    "ledger": (2, {}),
    "cleaned": (2, {"cleanup.policy": "compact", "delete.retention.ms": "9000000000000"}),
}


def write(boot):
    admin = AdminClient({"bootstrap.servers": boot})
    made = admin.create_topics([NewTopic(n, p, -1, config=c) for n, (p, c) in TOPICS.items()])
    for future in made.values():
        future.result(30)
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        producer = Producer({
            "bootstrap.servers": boot, "compression.type": codec, "enable.idempotence": True,
            "message.max.bytes": 4000000, "linger.ms": 5,
        })
        for i in range(300):
            producer.produce("plain", value=f"{codec} {i} ".encode() * 9, key=str(i).encode(), partition=i % 3,
                             headers=[("codec", codec.encode()), ("nil", None), ("", b"\x00\xff")], timestamp=1700000000000 + i)
            producer.produce("keyed.compact", value=None if i % 7 == 0 else str(i).encode(), key=f"k{i % 20}".encode(),
                             partition=i % 2, timestamp=1700000000000 + i)
            producer.produce("log-append-time", value=b"x", partition=0)
            producer.produce("grown", value="ünïcode ✓".encode(), partition=0, timestamp=1700000000000 + i)
            producer.produce("cut", value=str(i).encode(), partition=0, timestamp=1700000000000 + i)
            producer.produce("small_segments", value=bytes([i % 251]) * 3000, partition=0, timestamp=1700000000000 + i)
        producer.produce("large-messages", value=codec.encode() * 400000, partition=0, timestamp=1700000000000)
        assert producer.flush(60) == 0
    admin.create_partitions([NewPartitions("grown", 3)])["grown"].result(30)
    from_there = TopicPartition("cut", 0, 700)
    admin.delete_records([from_there])[from_there].result(30)
    time.sleep(1)
    producer = Producer({"bootstrap.servers": boot})
    for p in range(3):
        producer.produce("grown", value=b"after", partition=p, timestamp=1700000000999)
    producer.flush(30)
    for group in ("billing", "späte Gruppe"):
        consumer = Consumer({"bootstrap.servers": boot, "group.id": group, "enable.auto.commit": False})
        offsets = [TopicPartition("plain", p, 10 * (p + 1), metadata=f"note {p}") for p in range(3)]
        consumer.commit(offsets=offsets, asynchronous=False)
        consumer.close()
    write_format_2(boot, admin)


def write_format_2(boot, admin):
    member = Consumer({"bootstrap.servers": boot, "group.id": "modern", "group.protocol": "consumer",
                       "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    member.subscribe(["plain"])
    while member.poll(1) is None:
        pass
    producer = Producer({"bootstrap.servers": boot, "transactional.id": "payments", "compression.type": "zstd"})
    producer.init_transactions(30)
    for n in range(30):
        producer.begin_transaction()
        for i in range(40):
            producer.produce("ledger", value=f"{n} {i}".encode(), partition=i % 2, timestamp=1700000000000 + n)
            producer.produce("cleaned", value=None if i == n else f"{n} {i}".encode(), key=f"k{i}".encode(), partition=i % 2)
        offsets = [TopicPartition("plain", p, n + 1) for p in range(3)]
        producer.send_offsets_to_transaction(offsets, member.consumer_group_metadata(), 30)
        producer.flush(30)
        (producer.abort_transaction if n % 3 == 2 else producer.commit_transaction)(30)
    member.close()
    user = UserScramCredentialUpsertion("alice", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096), b"made up for this test")
    admin.alter_user_scram_credentials([user])["alice"].result(30)
    acls = [
        AclBinding(ResourceType.TOPIC, "shop.", ResourcePatternType.PREFIXED, "User:alice", "*", AclOperation.READ, AclPermissionType.ALLOW),
        AclBinding(ResourceType.TOPIC, "ledger", ResourcePatternType.LITERAL, "User:alice", "*", AclOperation.ALL, AclPermissionType.DENY),
    ]
    for future in admin.create_acls(acls).values():
        future.result(30)


def rights(boot):
    """The ACLs, and the topics that alice is shown after her login."""
    admin = AdminClient({"bootstrap.servers": boot})
    everything = AclBindingFilter(ResourceType.ANY, None, ResourcePatternType.ANY, None, None, AclOperation.ANY, AclPermissionType.ANY)
    acls = admin.describe_acls(everything).result(30)
    host, port = boot.rsplit(":", 1)
    alice = AdminClient({
        "bootstrap.servers": f"{host}:{int(port) + 200}", "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "alice", "sasl.password": "made up for this test",
    })
    return {
        "acls": sorted([a.restype.name, a.name, a.resource_pattern_type.name, a.principal, a.operation.name, a.permission_type.name] for a in acls),
        "shown to alice": sorted(t for t in alice.list_topics(timeout=30).topics if not t.startswith("__")),
    }


def seen(boot, has_format_2):
    admin = AdminClient({"bootstrap.servers": boot})
    listed = admin.list_topics(timeout=30).topics
    result = {"topics": {}, "groups": {}}
    reader = Consumer({"bootstrap.servers": boot, "group.id": "reader", "enable.auto.commit": False,
                       "enable.partition.eof": True, "auto.offset.reset": "earliest", "fetch.message.max.bytes": 8000000})
    for topic in sorted(t for t in listed if not t.startswith("__")):
        partitions = sorted(listed[topic].partitions)
        digest = {p: [hashlib.sha256(), 0] for p in partitions}
        low_high = {p: reader.get_watermark_offsets(TopicPartition(topic, p), timeout=30) for p in partitions}
        reader.assign([TopicPartition(topic, p, low_high[p][0]) for p in partitions])
        open_partitions = set(partitions)
        deadline = time.time() + 60
        while open_partitions and time.time() < deadline:
            message = reader.poll(1)
            if message is None:
                continue
            if message.error():
                open_partitions.discard(message.partition())
                continue
            kind, when = message.timestamp()
            row = [message.offset(), kind, when, (message.key() or b"").hex(), message.key() is None,
                   hashlib.sha256(message.value() or b"").hexdigest(), message.value() is None,
                   [[k, None if v is None else v.hex()] for k, v in (message.headers() or [])]]
            digest[message.partition()][0].update(json.dumps(row).encode())
            digest[message.partition()][1] += 1
        assert not open_partitions, f"{topic} {open_partitions} not read to the end"
        resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
        configs = admin.describe_configs([resource])[resource].result(30)
        result["topics"][topic] = {
            "partitions": {str(p): [*low_high[p], digest[p][1], digest[p][0].hexdigest()] for p in partitions},
            "configs": {k: v.value for k, v in sorted(configs.items()) if k in TOPICS.get(topic, (0, {}))[1]},
        }
    reader.close()
    if has_format_2:
        result["rights"] = rights(boot)
    for group in ("billing", "späte Gruppe") + ("modern",) * has_format_2:
        consumer = Consumer({"bootstrap.servers": boot, "group.id": group})
        committed = consumer.committed([TopicPartition("plain", p) for p in range(3)], timeout=30)
        result["groups"][group] = [[c.partition, c.offset, c.metadata] for c in committed]
        consumer.close()
    return result


def main():
    action, boot, path = sys.argv[1:]
    if action == "write":
        write(boot)
        return
    if action == "note":
        with open(path, "w", encoding="utf-8") as file:
            json.dump(seen(boot, True), file, indent=1, ensure_ascii=False, sort_keys=True)
        return
    with open(path, encoding="utf-8") as file:
        expected = json.load(file)
    now = json.loads(json.dumps(seen(boot, "rights" in expected)))
    differences = []
    for part in expected:
        for name, value in expected[part].items():
            if now[part].get(name) != value:
                differences.append(f"{part} {name}: {json.dumps(value, ensure_ascii=False)[:150]} became "
                                   f"{json.dumps(now[part].get(name), ensure_ascii=False)[:150]}")
    print("\n".join(differences) or f"OK: {len(expected['topics'])} topics, {len(expected['groups'])} groups as they were written")
    sys.exit(bool(differences))


main()
