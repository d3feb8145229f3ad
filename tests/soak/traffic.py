"""The writers and readers that last for the whole run. Every record is in a ledger."""

import itertools
import json
from contextlib import closing

from confluent_kafka import AcknowledgeType, ShareConsumer, TopicPartition
from harness import PATIENCE_S
from scene import KEYS, number_of, post, value_of

CLASSIC_TOPICS = ["orders", "tiered", "relayed", "compacted", "moved", "linked", "payments"]
PERIOD_S = 2


def writers(scene):
    def producer(settings=None):
        return scene.cluster.producer(settings, scene.user)

    return {
        "write orders": write(scene, "orders", producer({"compression.type": "lz4"}), 50),
        "write tiered": write(scene, "tiered", producer(), 100),
        "write relayed": write(scene, "relayed", producer({"client.id": "soak,zone=zone-b"}), 50),
        "write compacted": write(scene, "compacted", producer({"compression.type": "zstd"}), 50),
        "write moved": write(scene, "moved", producer(), 10),
        "write jobs": write(scene, "jobs", producer(), 20),
        "write linked": write(scene, "linked", scene.source.producer(), 20),
        "write payments": transact(scene, producer({"transactional.id": "payments"})),
        "write validated": write_over_http(scene),
    }


def readers(scene):
    return {
        "classic group": read(scene, "classic", {topic: topic for topic in CLASSIC_TOPICS}, {"client.rack": "zone-a"}),
        "consumer group": read(scene, "consumer", {"orders": "orders", "payments-copy": "payments"}, {"group.protocol": "consumer"}),
        "dead letters": read(scene, "dead-letters", {"dlq.jobs": "jobs"}, {}),
        "queue": work(scene),
        "read over HTTP": read_over_http(scene),
        "endpoint": take_calls(scene),
    }


def send(producer, topic, numbers):
    errors = []
    for number in numbers:
        producer.produce(topic, json.dumps(value_of(number)), str(number % KEYS), on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(PATIENCE_S) == 0 and not any(errors), (topic, errors)


def values_of(records):
    for record in records:
        assert not record.error(), record.error()
    return [json.loads(record.value()) for record in records]


def write(scene, topic, producer, per_second):
    ledger = scene.ledgers[topic]
    while True:
        numbers = ledger.draw(per_second * PERIOD_S)
        send(producer, topic, numbers)
        ledger.acknowledged.update(numbers)
        yield PERIOD_S


def transact(scene, producer):
    """Aborts every fourth transaction. Each also commits an offset."""
    ledger = scene.ledgers["payments"]
    with closing(scene.cluster.consumer("payer")) as consumer:
        group = consumer.consumer_group_metadata()
    producer.init_transactions(PATIENCE_S)
    for turn in itertools.count(1):
        numbers = ledger.draw(20)
        producer.begin_transaction()
        send(producer, "payments", numbers)
        producer.send_offsets_to_transaction([TopicPartition("compacted", 0, turn)], group, PATIENCE_S)
        if turn % 4:
            producer.commit_transaction(PATIENCE_S)
            ledger.acknowledged.update(numbers)
        else:
            producer.abort_transaction(PATIENCE_S)
        yield PERIOD_S


def write_over_http(scene):
    ledger = scene.ledgers["validated"]
    for visitor in scene.visitors():
        numbers = ledger.draw(20)
        answer = post(visitor, "/topics/validated?format=schema", {"records": [{"value": value_of(number)} for number in numbers]})
        assert answer.status in (200, 503), answer
        for number, outcome in itertools.zip_longest(numbers, json.loads(answer.body).get("offsets", [])):
            (ledger.acknowledged if outcome and not outcome["error_code"] else ledger.unknown).add(number)
        yield PERIOD_S


def read(scene, group, ledger_names, settings):
    """`ledger_names` has the name of a ledger for each topic to read."""
    with closing(scene.cluster.consumer(group, {"enable.auto.commit": True, **settings}, scene.user)) as consumer:
        consumer.subscribe(list(ledger_names))
        while True:
            records = consumer.consume(10_000, 0)
            for record, value in zip(records, values_of(records)):
                scene.ledgers[ledger_names[record.topic()]].arrive(group, [value])
            yield PERIOD_S


def is_bad_job(number):
    return number % 50 == 0


def work(scene):
    """Rejects the bad jobs, and releases some others once."""
    with ShareConsumer(scene.cluster.config({"group.id": "jobs", "share.acknowledgement.mode": "explicit"}, scene.user)) as worker:
        worker.subscribe(["jobs"])
        while True:
            jobs = list(worker.poll(1))
            for job, value in zip(jobs, values_of(jobs)):
                number = number_of(value)
                if is_bad_job(number):
                    worker.acknowledge(job, AcknowledgeType.REJECT)
                elif number % 7 == 0 and job.delivery_count() == 1:
                    worker.acknowledge(job, AcknowledgeType.RELEASE)
                else:
                    worker.acknowledge(job, AcknowledgeType.ACCEPT)
                    scene.ledgers["jobs"].arrive("worker", [value])
            worker.commit_sync()
            yield 0.1


def read_over_http(scene):
    offsets = [0, 0, 0]
    for visitor in scene.visitors():
        for partition, offset in enumerate(offsets):
            path = f"/topics/validated/partitions/{partition}/records"
            answer = visitor.get(path, offset=offset, format="schema", headers={"Accept": "application/json"})
            assert answer.status in (200, 503), answer
            if answer.status == 200:
                scene.ledgers["validated"].arrive("http", [record["value"] for record in json.loads(answer.body)])
                offsets[partition] = answer.headers["Weir-Next-Offset"]
        yield 3 * PERIOD_S


def take_calls(scene):
    while True:
        while scene.endpoint.calls:
            scene.ledgers["orders"].arrive("calls", [record["value"] for record in scene.endpoint.calls.pop().json()["records"]])
        yield PERIOD_S
