"""Registers an Avro schema, and writes a record with it to the topic users."""

import os

from confluent_kafka import KafkaError, KafkaException, Message, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

BOOTSTRAP = os.environ.get("WEIR_BOOTSTRAP", "localhost:9092")
REGISTRY = os.environ.get("WEIR_REGISTRY", "http://localhost:9080")
USER = '{"type": "record", "name": "User", "fields": [{"name": "name", "type": "string"}, {"name": "age", "type": "int"}]}'


def report(error: KafkaError | None, message: Message) -> None:
    if error:
        raise KafkaException(error)
    print(f"wrote offset {message.offset()}")


def main() -> None:
    serialize = AvroSerializer(SchemaRegistryClient({"url": REGISTRY}), USER)
    value = serialize({"name": "ada", "age": 36}, SerializationContext("users", MessageField.VALUE))
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True})
    producer.produce("users", value=value, on_delivery=report)
    producer.flush()


if __name__ == "__main__":
    main()
