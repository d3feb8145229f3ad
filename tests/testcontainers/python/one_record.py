"""one_record.py IMAGE MODE VALUE: starts the image with Testcontainers, writes a record, and prints what a group reads."""

import sys

from confluent_kafka import Consumer, Producer
from testcontainers.community.kafka import KafkaContainer

TOPIC = "greetings"
PATIENCE_SECONDS = 30

image, mode, value = sys.argv[1:]
container = KafkaContainer(image)
with container.with_kraft() if mode == "kraft" else container as kafka:
    settings = {"bootstrap.servers": kafka.get_bootstrap_server()}
    producer = Producer(settings)
    producer.produce(TOPIC, value)
    producer.flush(PATIENCE_SECONDS)
    consumer = Consumer({**settings, "group.id": "readers", "auto.offset.reset": "earliest"})
    consumer.subscribe([TOPIC])
    print(consumer.poll(PATIENCE_SECONDS).value().decode())
    consumer.close()
