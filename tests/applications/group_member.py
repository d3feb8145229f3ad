"""A member of a group, with librdkafka, that appends the value of each committed record to a file, as a line. At SIGTERM it commits and leaves.

Arguments: BOOTSTRAP GROUP TOPIC OUTPUT_FILE LOGIN_FILE.
"""

import signal
import sys
import threading
from pathlib import Path

from confluent_kafka import Consumer

bootstrap, group, topic, output, login = sys.argv[1:]
settings = dict(line.split("=", 1) for line in Path(login).read_text().splitlines())
settings |= {
    "bootstrap.servers": bootstrap,
    "group.id": group,
    "isolation.level": "read_committed",
    "auto.offset.reset": "earliest",
    "auto.commit.interval.ms": 500,
    # While it closes, librdkafka would store the offset of a transaction marker that follows records which were never polled.
    "enable.auto.offset.store": False,
}
stopped = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopped.set())

consumer = Consumer(settings)
consumer.subscribe([topic])
with open(output, "ab", buffering=0) as lines:
    while not stopped.is_set():
        message = consumer.poll(0.2)
        if message is None:
            continue
        if message.error():
            print(message.error(), file=sys.stderr)
        else:
            lines.write(message.value() + b"\n")
            consumer.store_offsets(message)
consumer.close()
