"""The writers for librdkafka and aiokafka. `writer.py` describes the arguments and the output."""

import asyncio
import sys
import threading
import time

CLIENT, BOOTSTRAP, CLIENT_ID, TOPIC = sys.argv[1:5]
PARTITIONS, RATE, TICK_MS = map(int, sys.argv[5:])
TICK_S = TICK_MS / 1000


def ticks():
    """Yields the numbers that are due, until the input ends."""
    reader = threading.Thread(target=sys.stdin.read, daemon=True)
    reader.start()
    began = time.monotonic()
    sent = 0
    while reader.is_alive():
        due = min(int((time.monotonic() - began) * RATE), sent + RATE)
        yield range(sent, due)
        sent = due
    print("sent", sent)


def librdkafka():
    from confluent_kafka import Producer

    def delivered(error, message):
        if error:
            print("failed", int(message.value()), error.name())

    producer = Producer({"bootstrap.servers": BOOTSTRAP, "client.id": CLIENT_ID})
    for numbers in ticks():
        for number in numbers:
            # Half of the client's queue.
            while len(producer) > 50_000:
                producer.poll(TICK_S)
            producer.produce(TOPIC, b"%0100d" % number, partition=number % PARTITIONS, on_delivery=delivered)
        producer.poll(0)
        time.sleep(TICK_S)
    producer.flush()


async def aiokafka():
    from aiokafka import AIOKafkaProducer
    from aiokafka.errors import KafkaError

    def delivered(number, result):
        if error := result.exception():
            print("failed", number, type(error).__name__)

    async with AIOKafkaProducer(bootstrap_servers=BOOTSTRAP, client_id=CLIENT_ID) as producer:
        for numbers in ticks():
            for number in numbers:
                try:
                    result = await producer.send(TOPIC, b"%0100d" % number, partition=number % PARTITIONS)
                    result.add_done_callback(lambda result, number=number: delivered(number, result))
                except KafkaError as error:
                    print("failed", number, type(error).__name__)
            await asyncio.sleep(TICK_S)


if CLIENT == "librdkafka":
    librdkafka()
else:
    asyncio.run(aiokafka())
