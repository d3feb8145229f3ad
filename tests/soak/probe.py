"""Times acknowledgements, in a process of its own so that the suite's threads do not delay it.

Each write is followed by a bare probe: some hashing, and a byte's trip through three processes. That shows the machine's speed
without the nodes. The argument is a producer's settings as JSON. Each line of input gets the figures since the last one.
"""

import hashlib
import json
import select
import subprocess
import sys
import time
from statistics import quantiles

from confluent_kafka import Producer

PAUSE_S = 0.04


def main():
    producer = Producer(json.loads(sys.argv[1]))
    chain = subprocess.Popen(["sh", "-c", "cat | cat | cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def write():
        errors = []
        producer.produce("probe", bytes(100), on_delivery=lambda error, _: errors.append(error))
        while not errors:
            producer.poll(0.1)
        assert errors == [None], errors

    def bare():
        hashlib.sha256(bytes(100_000))
        chain.stdin.write(b".")
        chain.stdout.read(1)

    while True:
        times_ms = {write: [], bare: []}
        while not select.select([sys.stdin], [], [], 0)[0]:
            for probe, times in times_ms.items():
                time.sleep(PAUSE_S)
                began = time.monotonic()
                probe()
                times.append(1000 * (time.monotonic() - began))
        if not sys.stdin.readline():
            return
        figures = {
            f"{prefix}p{percent}_ms": round(quantiles(times_ms[probe], n=100)[percent - 1], 2)
            for prefix, probe in [("", write), ("bare_", bare)]
            for percent in (50, 99)
        }
        print(json.dumps(figures), flush=True)


if __name__ == "__main__":
    main()
