"""Runs the steps of test_late_requests.py with librdkafka."""

import sys

from confluent_kafka import KafkaException, Producer

bootstrap, topic = sys.argv[1:]
# By default a request times out only 100 ms before its transaction does.
producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": topic, "socket.timeout.ms": 20_000})


def send(partition, value):
    errors = []
    producer.produce(topic, value, partition=int(partition), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])


steps = {"begin": producer.begin_transaction, "send": send, "commit": producer.commit_transaction, "abort": producer.abort_transaction}
producer.init_transactions()
for line in sys.stdin:
    step, *arguments = line.split()
    try:
        steps[step](*arguments)
        print("ok", flush=True)
    except KafkaException as error:
        print(error, flush=True)
