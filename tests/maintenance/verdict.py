"""Compares a topic with what its writer has sent."""

from array import array
from bisect import bisect_right
from collections import Counter, defaultdict
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, TopicPartition
from harness import PATIENCE_S
from writer import PARTITIONS

END = b"end"


def read(cluster, topic):
    """Yields the partition, number and timestamp of every record."""
    # Records with acks=1 may be above the high watermark still, but not once a later one with acks=all is acknowledged.
    cluster.produce(topic, [{"value": END, "partition": index} for index in range(PARTITIONS)])
    unfinished = set(range(PARTITIONS))
    with closing(cluster.consumer("verdict", {"fetch.wait.max.ms": 10, "fetch.queue.backoff.ms": 10})) as consumer:
        consumer.assign([TopicPartition(topic, index, OFFSET_BEGINNING) for index in unfinished])
        while unfinished:
            message = consumer.poll(PATIENCE_S)
            assert message is not None and not message.error(), f"{topic} cannot be read: {message and message.error()}"
            if message.value() == END:
                unfinished.discard(message.partition())
            else:
                yield message.partition(), int(message.value()), message.timestamp()[1] / 1000


def judge(records, sent, failed, history):
    """Returns how many records had each harm, by the step of the history in which they were sent."""
    sent_at = array("d", [0]) * sent
    highest = [-1] * PARTITIONS
    harmed = defaultdict(list)
    for partition, number, timestamp in records:
        if sent_at[number]:
            harmed["doubled"].append(number)
            continue
        if number < highest[partition]:
            harmed["reordered"].append(number)
        highest[partition] = max(highest[partition], number)
        sent_at[number] = timestamp
    for number in range(sent):
        if number in failed:
            harmed[f"failed ({failed[number]})"].append(number)
        elif not sent_at[number]:
            harmed["lost"].append(number)
        # A missing record was sent just after the previous one.
        sent_at[number] = sent_at[number] or (sent_at[number - 1] if number else 0)

    def step(number):
        return history[max(bisect_right(history, (sent_at[number],)) - 1, 0)][1]

    return {harm: Counter(map(step, sorted(numbers))) for harm, numbers in harmed.items()}
