"""Writes one record to the topic purchases."""

import os

from confluent_kafka import KafkaError, KafkaException, Message, Producer

BOOTSTRAP = os.environ.get("WEIR_BOOTSTRAP", "localhost:9092")


def report(error: KafkaError | None, message: Message) -> None:
    if error:
        raise KafkaException(error)
    print(f"wrote offset {message.offset()}")


def main() -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "enable.idempotence": True})
    producer.produce("purchases", key="ada", value="tea", on_delivery=report)
    producer.flush()


if __name__ == "__main__":
    main()
