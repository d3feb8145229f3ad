"""Reads the topic purchases in the group shipping, until Ctrl-C."""

import os
from contextlib import closing

from confluent_kafka import Consumer, KafkaException

BOOTSTRAP = os.environ.get("WEIR_BOOTSTRAP", "localhost:9092")


def main() -> None:
    config = {
        "bootstrap.servers": BOOTSTRAP,
        "group.id": "shipping",
        "group.protocol": "consumer",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
    }
    with closing(Consumer(config)) as consumer:
        consumer.subscribe(["purchases"])
        while True:
            if (message := consumer.poll(1)) is None:
                continue
            if message.error():
                raise KafkaException(message.error())
            key, value = message.key() or b"", message.value() or b""
            print(f"{key.decode()} bought {value.decode()}", flush=True)
            consumer.commit(message=message, asynchronous=False)


if __name__ == "__main__":
    main()
