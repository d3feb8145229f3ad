"""Writes a debit and a credit in one transaction."""

import os

from confluent_kafka import KafkaException, Producer

BOOTSTRAP = os.environ.get("WEIR_BOOTSTRAP", "localhost:9092")


def main() -> None:
    producer = Producer({"bootstrap.servers": BOOTSTRAP, "transactional.id": "transfers"})
    producer.init_transactions()
    producer.begin_transaction()
    try:
        producer.produce("debits", key="ada", value="10")
        producer.produce("credits", key="bob", value="10")
        producer.commit_transaction()
    except KafkaException as error:
        if error.args[0].txn_requires_abort():
            producer.abort_transaction()
        raise
    print("committed")


if __name__ == "__main__":
    main()
