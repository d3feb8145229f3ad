"""Quix Streams recovers its state from a changelog that was compacted while the application was away.

Its recovery ends when the consumer's position has reached the end offset, so it needs the changelog's last record. That is
a tombstone with at-least-once processing, and the marker of a transaction with exactly-once.
"""

import tempfile
import time

import outcome
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewTopic,
)
from quixstreams import Application

GUARANTEES = ["at-least-once", "exactly-once"]
WITNESS = "quix-witness"
# The age from which a record is cleaned. Apache Kafka begins a new segment with a record that is so much later.
LAG_MS = 100
EAGER = {
    "cleanup.policy": "compact",
    "min.cleanable.dirty.ratio": "0",
    "max.compaction.lag.ms": str(LAG_MS),
    "delete.retention.ms": "1",
}
QUIET = {"enable.metrics.push": False}
CLIENT = {"bootstrap.servers": outcome.BOOTSTRAP, **QUIET}

admin = AdminClient(CLIENT)
producer = Producer(CLIENT)


def send(topic, key, value):
    producer.produce(topic, key=key, value=value)
    if producer.flush(outcome.PATIENCE_S):
        raise TimeoutError(f"{topic} takes no record")


def count(command, key, _timestamp, _headers, state):
    total = 0 if command == "forget" else state.get("total", 0) + 1
    if total:
        state.set("total", total)
    else:
        state.delete("total")
    return {"total": f"{key}:{total}"}


def run(guarantee, commands):
    """Starts the application without local state, and lets it process the commands."""
    name = f"quix-{guarantee}"
    for key, command in commands:
        send(name, key, command)
    with tempfile.TemporaryDirectory() as state_dir:
        app = Application(
            broker_address=outcome.BOOTSTRAP,
            consumer_group=name,
            auto_offset_reset="earliest",
            processing_guarantee=guarantee,
            commit_every=1,
            consumer_poll_timeout=0.1,
            state_dir=state_dir,
            loglevel="WARNING",
            consumer_extra_config={**QUIET, "fetch.wait.max.ms": 100},
            producer_extra_config=QUIET,
        )
        topic = app.topic(name, key_deserializer="str", value_deserializer="str")
        app.dataframe(topic).apply(count, stateful=True, metadata=True)
        rows = app.run(count=len(commands), timeout=outcome.PATIENCE_S)
    return [row["total"] for row in rows]


def witness_has(consumer, key):
    """Writes to the witness, because Apache Kafka cleans only a log that is written to, and reads it to its end."""
    time.sleep(2 * LAG_MS / 1000)
    send(WITNESS, b"tick", b"tock")
    first = TopicPartition(WITNESS, 0, OFFSET_BEGINNING)
    _, end = consumer.get_watermark_offsets(first, outcome.PATIENCE_S)
    consumer.assign([first])
    keys = set()
    while True:
        message = outcome.until("a record of the witness", lambda: consumer.consume(timeout=0.1))[0]
        keys.add(message.key())
        if message.offset() == end - 1:
            return key in keys


def clean():
    """Returns when the cleaner has had the time to remove tombstones and markers of the changelogs: it has removed two
    later tombstones in turn."""
    topics = admin.list_topics(timeout=outcome.PATIENCE_S).topics
    changelogs = sorted(name for name in topics if name.startswith("changelog__quix-"))
    entries = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET) for name, value in EAGER.items()]
    resources = [ConfigResource("topic", name, incremental_configs=entries) for name in changelogs]
    for altered in admin.incremental_alter_configs(resources).values():
        altered.result()
    consumer = Consumer({**CLIENT, "group.id": WITNESS, "enable.auto.commit": False, "fetch.wait.max.ms": 10})
    for key in [b"first", b"second"]:
        send(WITNESS, key, None)
        outcome.until("the removal of a tombstone", lambda key=key: not witness_has(consumer, key))
    consumer.close()
    return changelogs


def main():
    topics = [NewTopic(f"quix-{guarantee}", 1) for guarantee in GUARANTEES] + [NewTopic(WITNESS, 1, config=EAGER)]
    for created in admin.create_topics(topics).values():
        created.result()
    before = [("kept", "add"), ("gone", "add"), ("kept", "add"), ("gone", "forget")]
    for guarantee in GUARANTEES:
        outcome.of(f"{guarantee}.first", lambda guarantee=guarantee: run(guarantee, before))
    outcome.of("changelogs", clean)
    after = [("kept", "add"), ("gone", "add")]
    for guarantee in GUARANTEES:
        outcome.of(f"{guarantee}.recovered", lambda guarantee=guarantee: run(guarantee, after))


main()
