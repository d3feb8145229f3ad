"""Three nodes whose clean stops leave producers and leader epochs in `stop-checkpoint`."""

import struct
from contextlib import closing

from confluent_kafka import OFFSET_BEGINNING, KafkaError, TopicPartition
from harness import PATIENCE_S, eventually
from links import wire
from rig import TIERED, values

OFFSET_FOR_LEADER_EPOCH, ALTER_REPLICA_LOG_DIRS = (23, 2), (34, 1)
# A directory needs 256 logs for the checkpoint, also after the move.
PARTITIONS = {"orders": 260, "tiered": 2}
ALL = [(topic, index) for topic, count in PARTITIONS.items() for index in range(count)]
QUICK = {"reconnect.backoff.max.ms": 200, "retry.backoff.max.ms": 200}


def write(producer, tag, partitions=ALL):
    """Writes two records to each partition, and returns their values by topic, partition and offset."""
    answers = []
    for topic, index in partitions:
        for value in values(f"{tag}-{topic}-{index}", 2):
            producer.produce(topic, value, partition=index, on_delivery=lambda _, message: answers.append(message))
    assert producer.flush(PATIENCE_S) == 0 and not any(message.error() for message in answers)
    return {(it.topic(), it.partition(), it.offset()): it.value() for it in answers}


def read(cluster):
    """Returns the committed records, in the same form."""
    found, ended = {}, set()
    with closing(cluster.consumer("unused", {"enable.partition.eof": True, "fetch.wait.max.ms": 50})) as consumer:
        consumer.assign([TopicPartition(*partition, OFFSET_BEGINNING) for partition in ALL])
        while len(ended) < len(ALL):
            message = consumer.poll(PATIENCE_S)
            if not message.error():
                found[message.topic(), message.partition(), message.offset()] = message.value()
            elif message.error().code() == KafkaError._PARTITION_EOF:
                ended.add((message.topic(), message.partition()))
    return found


def end_of_epoch(node, topic, index, epoch):
    body = struct.pack(">ih", 1, len(topic)) + topic.encode() + struct.pack(">iiii", 1, index, -1, epoch)
    return struct.unpack(">q", wire.ask(node, OFFSET_FOR_LEADER_EPOCH, body)[-8:])[0]


def check(cluster, committed, retries):
    """Each retry gets its first offset, each epoch ends with its batches, and consumers get exactly `committed`."""

    def attempt():
        leaders = {topic: [cluster.nodes[it["leader"]] for it in cluster.partitions(topic)] for topic in PARTITIONS}
        for (topic, index), batch in retries.items():
            assert leaders[topic][index].repeat(topic, batch.data, index) == batch.base
            for epoch, end in {it.epoch: it.last + 1 for it in wire.log(cluster, topic, index).batches}.items():
                assert end_of_epoch(leaders[topic][index], topic, index, epoch) == end
        found = read(cluster)
        # Markers may arrive late, so missing records are awaited. Surplus ones fail at once.
        return found.keys() >= committed.keys() and found

    assert eventually(attempt) == committed


def restart(cluster, node):
    node.stop()
    assert (node.data / "stop-checkpoint").exists()
    node.start()
    cluster.until_health(True)


def move_first_partition(node, topic):
    target = node.folder / "second"
    names = b"".join(struct.pack(">ih", 1, len(name)) + name for name in (bytes(target), topic.encode()))
    assert wire.ask(node, ALTER_REPLICA_LOG_DIRS, names + struct.pack(">ii", 1, 0)).endswith(b"\0\0")
    eventually((target / f"{topic}-0").exists)


def test_records_outlast_restarts_a_kill_tiering_and_a_move(site):
    cluster = site.start(nodes=3)
    cluster.shell(f'(exec -a kafka-features.sh "$0" --bootstrap-server {cluster.bootstrap} upgrade --feature weir.storage.version=1)')
    for topic, count in PARTITIONS.items():
        cluster.create(topic, None, "--replication-factor", 3, partitions=count)
    committed = write(cluster.producer(), "first")
    retries = eventually(lambda: {partition: wire.log(cluster, *partition).batches[-1] for partition in ALL})
    transactional = cluster.producer({"transactional.id": "drill", "transaction.timeout.ms": 900_000, **QUICK})
    transactional.init_transactions(PATIENCE_S)
    transactional.begin_transaction()
    # A log with a transaction keeps its own snapshot.
    write(transactional, "aborted", ALL[1::2])

    cluster.configure({"log.dirs": "data,second"})
    for node in cluster.brokers:
        restart(cluster, node)
        assert not all(any(node.data.glob(f"{topic}-{index}/*.snapshot")) for topic, index in ALL)
    check(cluster, committed, retries)

    for node in cluster.brokers:
        for topic in PARTITIONS:
            move_first_partition(node, topic)
    transactional.abort_transaction(PATIENCE_S)
    transactional.begin_transaction()
    pending = write(transactional, "committed")
    cluster.kill()
    cluster.start().until_health(True)
    check(cluster, committed, retries)

    transactional.commit_transaction(PATIENCE_S)
    committed |= pending
    # Tiering begins late, because its roll writes the snapshot that the stops have omitted.
    cluster.weir("config", "set", "topic", "tiered", *(f"{key}={value}" for key, value in TIERED.items()))
    cluster.until_uploaded("tiered", off_disk=True)
    for node in cluster.brokers:
        restart(cluster, node)
    committed |= write(cluster.producer(), "last")
    check(cluster, committed, retries)
    for index in range(1, PARTITIONS["orders"]):
        assert len({node.segments("orders", index) for node in cluster.brokers}) == 1
