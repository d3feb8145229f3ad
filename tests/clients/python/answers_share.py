"""The answers to members of share groups (KIP-932), field by field: heartbeats, sessions, acknowledgements and offsets, with their refusals."""

from answers import answer, ask
from answers_topics import NOBODY, id_of, make
from kafka_batches import batch
from outcome import until

NAME = "answers-share"
# Each version of ShareFetch and of ShareAcknowledge has a group of its own.
GROUP = f"{NAME}-v{{v}}"
ACCEPT, RELEASE, REJECT, RENEW = 1, 2, 3, 4
OPEN, CLOSE = 0, -1


def heartbeats() -> None:
    joining = {"groupId": NAME, "memberId": "a", "memberEpoch": 0, "subscribedTopicNames": [NAME]}
    for case, fields in {
        "no group": {"groupId": ""},
        "no member": {"memberId": ""},
        "no topics": {"subscribedTopicNames": None},
        "an empty rack": {"rackId": ""},
        "an epoch below -1": {"memberEpoch": -2},
        "an unknown group": {"memberEpoch": 1},
    }.items():
        ask("ShareGroupHeartbeat", case, **joining | fields)
    # Apache Kafka assigns a partition only in a later heartbeat, and with a later epoch.
    answer("ShareGroupHeartbeat", 1, **joining)
    ask("ShareGroupHeartbeat", "an unknown member", **joining | {"memberId": "b", "memberEpoch": 1})
    ask("ShareGroupHeartbeat", "an epoch ahead", **joining | {"memberEpoch": 99})
    ask("ShareGroupDescribe", "unknown", groupIds=[f"{NAME}-unknown"], includeAuthorizedOperations=True)
    ask("ShareGroupDescribe", "without a name", groupIds=[""])


def starts(offset: int, topic: str = NAME, partition: int = 0) -> list[dict]:
    return [{"topicName": topic, "partitions": [{"partitionIndex": partition, "startOffset": offset}]}]


def partition(*ranges: tuple[int, int, list[int]]) -> list[dict]:
    """The one partition, with acknowledgements: first offset, last offset, types."""
    batches = [{"firstOffset": first, "lastOffset": last, "acknowledgeTypes": types} for first, last, types in ranges]
    return [{"topicId": id_of(NAME), "partitions": [{"partitionIndex": 0, "acknowledgementBatches": batches}]}]


def fetch(case: str, epoch: int, member: str = "a", **fields: object) -> None:
    sizes = {"maxWaitMs": 0, "minBytes": 1, "maxRecords": 100, "batchSize": 100}
    ask("ShareFetch", case, groupId=GROUP, memberId=member, shareSessionEpoch=epoch, **sizes | fields)


def acknowledge(case: str, epoch: int, *ranges: tuple[int, int, list[int]], member: str = "a", **fields: object) -> None:
    ask("ShareAcknowledge", case, groupId=GROUP, memberId=member, shareSessionEpoch=epoch, topics=partition(*ranges), **fields)


def sessions() -> None:
    fetch("without a session", 1)
    fetch("closing without a session", CLOSE)
    fetch("opening with acknowledgements", OPEN, topics=partition((0, 0, [ACCEPT])))
    fetch("without a member", OPEN, member="")
    acknowledge("without a session", 1, (0, 0, [ACCEPT]))
    acknowledge("opening", OPEN, (0, 0, [ACCEPT]))
    fetch("an unknown topic", OPEN, member="lost", topics=[{"topicId": NOBODY, "partitions": [{"partitionIndex": 0}]}])

    fetch("opening", OPEN, topics=partition(), maxWaitMs=20_000)
    fetch("an epoch ahead", 9)
    acknowledge("an epoch ahead", 9, (0, 0, [ACCEPT]))
    steps = {
        "accepted": [(0, 0, [ACCEPT])],
        "overlapping": [(1, 3, [ACCEPT]), (2, 4, [ACCEPT])],
        "out of order": [(3, 3, [ACCEPT]), (1, 1, [ACCEPT])],
        "backwards": [(3, 1, [ACCEPT])],
        "too few types": [(1, 3, [ACCEPT, ACCEPT])],
        "no type": [(1, 1, [])],
        "an unknown type": [(1, 1, [9])],
        "a renewal without its flag": [(1, 1, [RENEW])],
        "beyond the delivered": [(50, 50, [ACCEPT])],
        "a type for each": [(2, 4, [ACCEPT, RELEASE, REJECT])],
        "twice": [(2, 2, [ACCEPT])],
    }
    for epoch, (case, ranges) in enumerate(steps.items(), 1):
        acknowledge(case, epoch, *ranges)
    epoch = len(steps) + 1
    fetch("the released one", OPEN, member="b", topics=partition(), maxWaitMs=20_000)
    acknowledge("of another member's record", epoch, (3, 3, [ACCEPT]))
    acknowledge("renewed", epoch + 1, (1, 1, [RENEW]), since=2, isRenewAck=True)
    fetch("a renewal with sizes", epoch + 2, since=2, isRenewAck=True, topics=partition((1, 1, [RENEW])))
    acknowledge("closing", CLOSE, (1, 1, [ACCEPT]))
    fetch("after the close", epoch + 2)


def offsets() -> None:
    group, unknown = f"{NAME}-offsets", f"{NAME}-unknown"
    ask("AlterShareGroupOffsets", "of a new group", groupId=group, topics=starts(2))
    ask("AlterShareGroupOffsets", "an unknown topic", groupId=group, topics=starts(0, topic=unknown))
    ask("AlterShareGroupOffsets", "an unknown partition", groupId=group, topics=starts(0, partition=9))
    ask("AlterShareGroupOffsets", "with members", groupId=NAME, topics=starts(0))
    ask("AlterShareGroupOffsets", "without a name", groupId="", topics=starts(0))
    ask("DescribeShareGroupOffsets", "all topics", groups=[{"groupId": group, "topics": None}])
    ask("DescribeShareGroupOffsets", "an unknown topic", groups=[{"groupId": group, "topics": [{"topicName": unknown, "partitions": [0]}]}])
    ask("DescribeShareGroupOffsets", "an unknown group", groups=[{"groupId": unknown, "topics": [{"topicName": NAME, "partitions": [0]}]}])
    ask("DeleteShareGroupOffsets", "an unknown topic", groupId=group, topics=[{"topicName": unknown}])
    ask("DeleteShareGroupOffsets", "an unknown group", groupId=unknown, topics=[{"topicName": NAME}])
    ask("DeleteShareGroupOffsets", "with members", groupId=NAME, topics=[{"topicName": NAME}])
    ask("DeleteShareGroupOffsets", "a topic", groupId=group, topics=[{"topicName": NAME}])
    ask("DeleteShareGroupOffsets", "again", groupId=group, topics=[{"topicName": NAME}])


def start_at_zero(group: str) -> None:
    """Apache Kafka may fail to store a group's start while it creates the topic for that state."""

    def is_stored() -> bool:
        answer("AlterShareGroupOffsets", 0, groupId=group, topics=starts(0))
        described = answer("DescribeShareGroupOffsets", 0, groups=[{"groupId": group, "topics": [{"topicName": NAME, "partitions": [0]}]}])
        return [each["startOffset"] for topic in described["groups"][0]["topics"] for each in topic["partitions"]] == [0]

    until(f"the start of {group}", is_stored)


def run() -> None:
    make(NAME)
    records = batch([b"a", b"b", b"c", b"d", b"e"], stamp=1_600_000_000_000)
    answer("Produce", 9, acks=-1, timeoutMs=20_000, topicData=[{"name": NAME, "partitionData": [{"index": 0, "records": records}]}])
    for version in (1, 2):
        start_at_zero(GROUP.format(v=version))
    heartbeats()
    offsets()
    sessions()
