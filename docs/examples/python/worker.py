"""Works on the queue photos, until Ctrl-C. A job is the number of a photo."""

import os
import sys

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

BOOTSTRAP = os.environ.get("WEIR_BOOTSTRAP", "localhost:9092")


def main() -> None:
    config = {"bootstrap.servers": BOOTSTRAP, "group.id": "photos", "share.acknowledgement.mode": "explicit"}
    with ShareConsumer(config) as worker:
        worker.subscribe(["photos"])
        while True:
            for job in worker.poll(1):
                if job.error():
                    raise KafkaException(job.error())
                try:
                    print(f"resized photo {int(job.value() or b'')}", flush=True)
                    worker.acknowledge(job, AcknowledgeType.ACCEPT)
                except ValueError:
                    worker.acknowledge(job, AcknowledgeType.REJECT)
            for error in filter(None, worker.commit_sync().values()):
                print(error, file=sys.stderr)


if __name__ == "__main__":
    main()
