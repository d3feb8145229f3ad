"""The clients suite's driver for confluent-kafka (librdkafka), which uses the client as applications do."""

import sys
from time import sleep

from confluent_kafka import (
    OFFSET_BEGINNING, OFFSET_END, OFFSET_INVALID, Consumer, ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer, TopicPartition)
from confluent_kafka.admin import (
    AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic, OffsetSpec, ResourceType)

from outcome import BOOTSTRAP, SSL_BOOTSTRAP, SSL_CA, digest, line, of, until, without_restarts_if

TOPIC = "confluent-topic"
# Errors of librdkafka for brokers that it cannot reach at the moment.
AWAY = {KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN}
# Errors of a broker that has just become a coordinator, or is none any more.
MOVED = {KafkaError.NOT_COORDINATOR, KafkaError.COORDINATOR_LOAD_IN_PROGRESS, KafkaError.COORDINATOR_NOT_AVAILABLE}
# Errors of a partition whose leader changes.
NEW_LEADER = {KafkaError.NOT_LEADER_FOR_PARTITION, KafkaError.LEADER_NOT_AVAILABLE, KafkaError.FENCED_LEADER_EPOCH, KafkaError.UNKNOWN_LEADER_EPOCH,
              KafkaError.OFFSET_NOT_AVAILABLE}


def describe(problem):
    """librdkafka's own name of the error."""
    inner = problem.args[0] if problem.args else None
    return inner.name() if hasattr(inner, "name") else f"{type(problem).__name__} {problem}"


def producer(**more):
    return Producer({"bootstrap.servers": BOOTSTRAP, "message.timeout.ms": 60000, **{k.replace("_", "."): v for k, v in more.items()}})


def consumer(group, **more):
    return Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                     **{k.replace("_", "."): v for k, v in more.items()}})


def results(futures):
    return [future.result(30) for future in futures.values()]


def send(client, topic, records):
    """Sends (key, value, headers, partition) records, and returns their delivery reports in order of sending."""
    reports = {}
    for index, (key, value, headers, partition) in enumerate(records):
        def report(problem, message, index=index):
            reports[index] = problem.name() if problem else f"{message.partition()}@{message.offset()}"
        client.produce(topic, value=value, key=key, headers=headers, partition=partition, timestamp=1_600_000_000_000 + index, on_delivery=report)
        client.poll(0)
    client.flush(60)
    return [reports.get(index) for index in range(len(records))]


def send_without_restarts(client, topic, records):
    """For a producer without idempotence, which is this client's default."""
    with without_restarts_if(True):
        return send(client, topic, records)


def read(topic, count, partitions=1, **more):
    client = consumer("confluent-reader", **more)
    client.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    messages = []

    def step():
        messages.extend(m for m in client.consume(500, 0.2) if m.error() is None)
        return len(messages) >= count
    until(f"{count} messages of {topic}", step)
    client.close()
    return sorted(messages, key=lambda message: (message.partition(), message.offset()))


def next_message(client):
    """The next message. The client also reports an unreachable broker as a message; it goes on by itself, so this one is skipped."""
    def step():
        message = client.poll(0.2)
        problem = message.error() if message else None
        if problem:
            print(f"poll: {problem}", file=sys.stderr)
            if problem.code() not in AWAY:
                raise KafkaException(problem)
        return None if problem else message
    return until("a message", step)


def topics(admin):
    results(admin.create_topics([NewTopic(TOPIC, 3, -1), NewTopic("confluent-one", 1, -1), NewTopic("confluent-large", 1, -1, config={"max.message.bytes": "70000000"})]))

    def names():
        return sorted(name for name in retried(lambda: admin.list_topics(timeout=10)).topics if name.startswith("confluent-"))
    until("three topics", lambda: len(names()) >= 3)
    line("created", names())
    for name, topic in {"again": NewTopic(TOPIC, 3, 1), "name": NewTopic("bad/name", 1, 1), "replication": NewTopic("confluent-bad", 1, 7),
                        "config": NewTopic("confluent-bad", 1, 1, config={"retention.ms": "x"})}.items():
        of(f"create.refused.{name}", lambda topic=topic: retried(lambda: results(admin.create_topics([topic]))), describe)


def codecs():
    for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
        for idempotent in [False, True]:
            client = producer(compression_type=codec, enable_idempotence=idempotent, linger_ms=20)
            topic = f"confluent-{codec}-{'idempotent' if idempotent else 'plain'}"
            with without_restarts_if(not idempotent):
                reports = send(client, topic, [(b"k%d" % i, b"value %d " % i * 20, None, 0) for i in range(200)])
            line(f"codec.{topic}", f"{reports[0]} to {reports[-1]} {digest([m.value() for m in read(topic, 200)])}")


def shapes():
    headers = [("same", b"1"), ("same", b"2"), ("null", None), ("empty", b"")]
    reports = send_without_restarts(producer(), "confluent-one", [(None, b"no key", None, 0), (b"no value", None, None, 0), (b"", b"", headers, 0)])
    line("shapes.sent", reports)
    for message in read("confluent-one", 3):
        line(f"shapes.{message.offset()}", f"{(message.key(), message.value(), message.headers(), message.timestamp())} epoch {message.leader_epoch()}")


def large():
    value = bytes(range(256)) * (64 * 4096)
    client = producer(message_max_bytes=70_000_000)
    line("large.sent", send_without_restarts(client, "confluent-large", [(None, value, None, 0), (None, b"small", None, 0)]))
    line("large.read", digest([m.value() for m in read("confluent-large", 2)]))
    line("large.refused", send_without_restarts(client, "confluent-one", [(None, bytes(3_000_000), None, 0), (None, b"next", None, 0)])[0])


def partitioning():
    for partitioner in ["consistent", "murmur2", "fnv1a"]:
        records = [(b"key%d" % i, b"v", None, -1) for i in range(20)]
        line(f"partitioner.{partitioner}", send_without_restarts(producer(partitioner=partitioner), TOPIC, records))


def acknowledgements():
    for acks in ["0", "1", "all"]:
        with without_restarts_if(True):
            client = producer(acks=acks)
            reports = send(client, f"confluent-acks-{acks}", [(None, b"v%d" % i, None, 0) for i in range(50)])
            line(f"acks.{acks}", f"{reports[-1] if acks != '0' else 'sent'} {digest([m.value() for m in read(f'confluent-acks-{acks}', 50)])}")


def positions():
    client = consumer("confluent-positions")
    partition = TopicPartition("confluent-none-plain", 0)
    line("watermarks", of_leader(client, partition.topic, lambda: client.get_watermark_offsets(partition, timeout=10)))
    line("watermarks.unknown", describe_of(lambda: client.get_watermark_offsets(TopicPartition("confluent-no-such", 0), timeout=2)))
    for time in [0, 1_600_000_000_100, 1_700_000_000_000]:
        wanted = [TopicPartition(partition.topic, 0, time)]
        line(f"times.{time}", of_leader(client, partition.topic, lambda: client.offsets_for_times(wanted, timeout=10))[0].offset)
    client.assign([TopicPartition(partition.topic, 0, 150)])
    message = next_message(client)
    line("assigned.at", message.offset())
    client.pause([partition])
    client.seek(TopicPartition(partition.topic, 0, 20))
    client.resume([partition])
    line("seek", next_message(client).offset())
    line("committed.none", retried(lambda: client.committed([partition], timeout=10)[0].offset))
    note = TopicPartition(partition.topic, 0, 21, metadata="note")
    line("commit", retried(lambda: [p.offset for p in client.commit(offsets=[note], asynchronous=False)]))
    committed = retried(lambda: client.committed([partition], timeout=10)[0])
    line("committed", (committed.offset, committed.metadata))
    client.close()
    again = consumer("confluent-positions")
    again.assign([partition])
    line("resumed", next_message(again).offset())
    again.close()


def retried(body):
    """Repeats a call that met a restart: librdkafka leaves that to its users. Never for writing or reading records."""
    def step():
        try:
            return [body()]
        except KafkaException as problem:
            if problem.args[0].code() not in AWAY | MOVED | NEW_LEADER:
                raise
            print(f"retried: {problem}", file=sys.stderr)
            sleep(0.1)
            return None
    return until("an answer", step)[0]


def of_leader(client, topic, body):
    """The answer of a partition's leader. Each attempt refreshes the metadata, which may name a former leader."""
    def attempt():
        client.list_topics(topic, timeout=10)
        return body()
    return retried(attempt)


def describe_of(body):
    try:
        return body()
    except KafkaException as problem:
        return describe(problem)


def groups(strategy, **more):
    members = [consumer(f"confluent-{strategy}", partition_assignment_strategy=strategy, client_id=name, session_timeout_ms=6000, heartbeat_interval_ms=300, **more)
               for name in "ab"]

    def settle(live, sizes):
        def step():
            for member in live:
                member.poll(0.05)
            return sorted(len(member.assignment()) for member in live) == sizes
        until(f"assignments of {sizes}", step)
    members[0].subscribe([TOPIC])
    settle(members[:1], [3])
    members[1].subscribe([TOPIC])
    settle(members, [1, 2])
    members[1].close()
    settle(members[:1], [3])
    line(f"group.{strategy}", sorted(p.partition for p in members[0].assignment()))
    members[0].close()


def consumer_protocol(admin):
    """A group of the consumer protocol (KIP-848). librdkafka leaves an expression that begins with ^ to the broker."""
    name = "confluent-kip848"
    results(admin.create_topics([NewTopic(name, 4, -1)]))
    writer, got = producer(), []

    def member(client_id, topic, **more):
        client = consumer(name, group_protocol="consumer", client_id=client_id, enable_auto_commit=True, fetch_wait_max_ms=100, **more)
        client.subscribe([topic])
        return client

    def settle(live, records):
        def step():
            got.extend((m.partition(), m.offset()) for client in live for m in client.consume(100, 0.05) if m.error() is None)
            return all(len(client.assignment()) == 4 // len(live) for client in live) and len(set(got)) >= records
        until(f"shares of {len(live)} members", step)

    def share(live):
        """Waits for equal shares, and then for ten more records of each partition."""
        before = len(set(got))
        settle(live, before)
        send_without_restarts(writer, name, [(None, b"v", None, index % 4) for index in range(40)])
        settle(live, before + 40)
        for client in live:
            retried(lambda client=client: client.commit(offsets=client.position(client.assignment()), asynchronous=False))

    def described():
        group, = results(admin.describe_consumer_groups([name]))
        members = sorted((m.client_id, len(m.assignment.topic_partitions), len(m.target_assignment.topic_partitions)) for m in group.members)
        return group.state.name == "STABLE" and (group.type.name, group.partition_assignor, members)
    first = member("a", name, group_remote_assignor="range")
    share([first])
    second = member("b", "^confluent-kip8.8")
    share([first, second])
    line("kip848.described", until("a stable group", lambda: retried(described)))
    first.close()
    share([second])
    line("kip848.read", f"{len(got)} records, {len(set(got))} different")
    line("kip848.committed", retried(lambda: [p.offset for p in second.committed([TopicPartition(name, index) for index in range(4)], timeout=10)]))
    second.close()


def read_a_group(topic):
    client = consumer("confluent-auto", enable_auto_commit=True)
    client.subscribe([topic])
    got = []
    until("200 messages", lambda: got.extend(client.consume(100, 0.2)) or len(got) >= 200)
    client.close()
    again = consumer("confluent-auto")
    line("auto-commit", [p.offset for p in retried(lambda: again.committed([TopicPartition(topic, 0)], timeout=10))])
    again.close()


def administration(admin):
    def case(name, body):
        of(name, lambda: retried(body), describe)
    case("partitions", lambda: results(admin.create_partitions([NewPartitions(TOPIC, 4)])))
    case("partitions.fewer", lambda: results(admin.create_partitions([NewPartitions(TOPIC, 2)])))

    def altered():
        resource = ConfigResource(ResourceType.TOPIC, TOPIC)
        resource.add_incremental_config(ConfigEntry("retention.ms", "55555", incremental_operation=AlterConfigOpType.SET))
        results(admin.incremental_alter_configs([resource]))
        read_back = ConfigResource(ResourceType.TOPIC, TOPIC)
        return until("the change", lambda: [(e.name, e.value, e.source) for r in results(admin.describe_configs([read_back])) for e in r.values()
                                            if e.name == "retention.ms" and e.value == "55555"])
    case("configs.altered", altered)
    case("configs.names", lambda: sorted(results(admin.describe_configs([ConfigResource(ResourceType.TOPIC, TOPIC)]))[0]))
    partition = TopicPartition("confluent-none-plain", 0)

    def answered(offset):
        # librdkafka can report a failed request as a result without an offset.
        if offset == OFFSET_INVALID:
            raise KafkaException(KafkaError(KafkaError._TRANSPORT, "a result without an offset"))
        return offset

    def offsets(spec):
        return [(answered(r.offset), r.timestamp) for r in results(admin.list_offsets({partition: spec}))]

    def delete_records():
        return [answered(r.low_watermark) for r in results(admin.delete_records([TopicPartition(partition.topic, 0, 77)]))]

    def whole_cluster():
        cluster = admin.describe_cluster().result(30)
        # A broker is not listed while it restarts.
        if len(cluster.nodes) < len(BOOTSTRAP.split(",")):
            sleep(0.1)
            return None
        return f"id of {len(cluster.cluster_id)}, {[n.id for n in cluster.nodes]}, controller {cluster.controller.id}"

    def listed_groups():
        listed = admin.list_consumer_groups().result(30)
        if listed.errors:
            raise KafkaException(listed.errors[0])
        return sorted((g.group_id, g.state.name, g.is_simple_consumer_group) for g in listed.valid if g.group_id.startswith("confluent-"))
    for name, spec in {"earliest": OffsetSpec.earliest(), "latest": OffsetSpec.latest(), "max": OffsetSpec.max_timestamp(),
                       "time": OffsetSpec.for_timestamp(1_600_000_000_010)}.items():
        of(f"offsets.{name}", lambda spec=spec: of_leader(admin, partition.topic, lambda: offsets(spec)), describe)
    of("records.deleted", lambda: of_leader(admin, partition.topic, delete_records), describe)
    case("cluster", lambda: until("every broker", whole_cluster))
    case("groups.listed", listed_groups)
    case("groups.described", lambda: [(g.group_id, g.state.name, g.partition_assignor, len(g.members)) for g in
                                      results(admin.describe_consumer_groups(["confluent-positions"]))])
    case("groups.offsets", lambda: [[(p.topic, p.partition, p.offset) for p in r.topic_partitions] for r in results(
        admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions("confluent-positions")]))])
    case("groups.altered", lambda: [[(p.partition, p.offset) for p in r.topic_partitions] for r in results(admin.alter_consumer_group_offsets(
        [ConsumerGroupTopicPartitions("confluent-positions", [TopicPartition("confluent-none-plain", 0, 5)])]))])
    case("groups.deleted", lambda: results(admin.delete_consumer_groups(["confluent-positions"])))
    case("groups.deleted-again", lambda: results(admin.delete_consumer_groups(["confluent-positions"])))
    case("topics.deleted", lambda: results(admin.delete_topics(["confluent-acks-0"])))
    case("topics.deleted-unknown", lambda: results(admin.delete_topics(["confluent-no-such"])))


def transactions(admin):
    """Transactions of version 1: the producer adds partitions and groups by requests of its own."""
    name = "confluent-transactions"
    results(admin.create_topics([NewTopic(name, 2, -1)]))
    member = consumer(name, fetch_wait_max_ms=20)
    member.subscribe([name])
    until("an assignment", lambda: member.poll(0.02) or member.assignment())

    def started():
        client = producer(transactional_id=name, retry_backoff_ms=20)
        # Without the topic's metadata the first record waits for a scan that runs once a second.
        retried(lambda: client.list_topics(name, timeout=30))
        client.init_transactions(30)
        return client

    def begin(client, value, offset):
        client.begin_transaction()
        line(f"transactions.{value}.sent", send(client, name, [(None, value, None, 0), (None, value, None, 1)]))
        client.send_offsets_to_transaction([TopicPartition(name, 0, offset)], member.consumer_group_metadata(), 30)
    first = started()
    begin(first, "aborted", 1)
    first.abort_transaction(30)
    begin(first, "fenced", 2)
    second = started()
    of("transactions.fenced.commit", lambda: first.commit_transaction(30), describe)
    begin(second, "committed", 3)
    second.commit_transaction(30)
    for level, count in {"read_committed": 2, "read_uncommitted": 6}.items():
        line(f"transactions.{level}", [(m.partition(), m.offset(), m.value()) for m in read(name, count, 2, isolation_level=level, fetch_wait_max_ms=20)])
    line("transactions.offset", retried(lambda: member.committed([TopicPartition(name, 0)], timeout=30)[0].offset))
    member.close()


def tls():
    client = producer(bootstrap_servers=SSL_BOOTSTRAP, security_protocol="SSL", ssl_ca_location=SSL_CA)
    line("tls.sent", send_without_restarts(client, "confluent-tls", [(None, bytes(10_000), None, 0)] * 100)[-1])
    line("tls.read", digest([m.value() for m in read("confluent-tls", 100, bootstrap_servers=SSL_BOOTSTRAP, security_protocol="SSL", ssl_ca_location=SSL_CA)]))


def main():
    admin = AdminClient({"bootstrap.servers": BOOTSTRAP})
    steps = {
        "topics": lambda: topics(admin), "codecs": codecs, "shapes": shapes, "large": large, "partitioning": partitioning, "acknowledgements": acknowledgements,
        "positions": positions, "range": lambda: groups("range"), "cooperative": lambda: groups("cooperative-sticky"), "roundrobin": lambda: groups("roundrobin"),
        "auto": lambda: read_a_group("confluent-gzip-plain"), "administration": lambda: administration(admin), "tls": tls,
        "transactions": lambda: transactions(admin), "kip848": lambda: consumer_protocol(admin),
    }
    for name, step in steps.items():
        of(f"section.{name}", lambda step=step: step() or "done", describe)
    line("beginning-and-end", (OFFSET_BEGINNING, OFFSET_END))


main()
