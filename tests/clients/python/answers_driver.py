"""The answers to requests by hand, field by field: each API that the broker offers, its successes and its usual errors, nulls included."""

import answers_share
import answers_streams
import answers_telemetry
from answers import CLUSTER_ID, EVERY_ACL, answer, ask, not_asked
from answers_topics import NOBODY, id_of, look_up, make, topic
from kafka_batches import batch, message_set
from outcome import line

NAME = "answers"


def entries(**values):
    return [{"name": name.replace("_", "."), "value": value} for name, value in values.items()]


# Connections and the cluster.

ask("ApiVersions", "of a client", clientSoftwareName="tests", clientSoftwareVersion="1.0")
ask("ApiVersions", "software without a name", clientSoftwareName="", clientSoftwareVersion="!")
for case, cluster_id, node_id in [("this broker", CLUSTER_ID, 1), ("another broker", CLUSTER_ID, 99), ("another cluster", "other", 1), ("only a cluster", CLUSTER_ID, -1),
                                  ("only a broker", None, 1)]:
    ask("ApiVersions", f"meant for {case}", since=5, clientSoftwareName="tests", clientSoftwareVersion="1.0", clusterId=cluster_id, nodeId=node_id)
ask("DescribeCluster", "brokers", includeClusterAuthorizedOperations=True, includeFencedBrokers=True)
ask("DescribeCluster", "controllers", since=1, endpointType=2)
ask("DescribeCluster", "no such endpoints", since=1, endpointType=9)

# Topics.

ask("CreateTopics", "made", topics=[topic(f"{NAME}-v{{v}}", configs=entries(retention_ms="-1"))], timeoutMs=20_000)
make(NAME, partitions=2)
make(f"{NAME}-other", f"{NAME}.dotted", *(f"{NAME}-grown-v{version}" for version in range(4)))
ask("CreateTopics", "there already", topics=[topic(NAME)], timeoutMs=20_000)
ask("CreateTopics", "only checked", topics=[topic(f"{NAME}-checked")], timeoutMs=20_000, validateOnly=True)
ask("CreateTopics", "placed by hand", topics=[
    topic(f"{NAME}-placed-v{{v}}", numPartitions=-1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [1]}])], timeoutMs=20_000)
ask("CreateTopics", "refused", timeoutMs=20_000, topics=[
    topic("__cluster_metadata"), topic("bad/name"), topic(""), topic("."), topic("x" * 250), topic(f"{NAME}_dotted"), topic(f"{NAME}-none", numPartitions=0), topic(f"{NAME}-many", replicationFactor=9),
    topic(f"{NAME}-config", configs=entries(no_such="1")), topic(f"{NAME}-value", configs=entries(retention_ms="x")), topic(f"{NAME}-null", configs=entries(retention_ms=None)),
    topic(f"{NAME}-hand", numPartitions=-1, replicationFactor=-1, assignments=[{"partitionIndex": 0, "brokerIds": [9]}]),
    topic(f"{NAME}-both", assignments=[{"partitionIndex": 0, "brokerIds": [1]}]),
    topic(f"{NAME}-gap", numPartitions=-1, replicationFactor=-1, assignments=[{"partitionIndex": 1, "brokerIds": [1]}])])
ask("CreateTopics", "twice in one", topics=[topic(f"{NAME}-twice"), topic(f"{NAME}-twice")], timeoutMs=20_000)
ask("CreateTopics", "no topics", topics=[])

ask("Metadata", "a topic", topics=[{"name": NAME}, {"name": f"{NAME}-other"}], includeTopicAuthorizedOperations=True, includeClusterAuthorizedOperations=True)
ask("Metadata", "by id", since=10, topics=[{"topicId": id_of(NAME), "name": None}, {"topicId": NOBODY, "name": None}])
ask("Metadata", "both id and name", since=10, topics=[{"topicId": id_of(NAME), "name": NAME}])
ask("Metadata", "unknown", topics=[{"name": f"{NAME}-unknown"}], allowAutoTopicCreation=False, since=4)
ask("Metadata", "bad name", topics=[{"name": "bad/name"}, {"name": ""}])
ask("Metadata", "no topics", since=1, topics=[])
ask("Metadata", "all topics", since=1, only=f"{NAME}-other", topics=None)
ask("Metadata", "made by asking", topics=[{"name": f"{NAME}-auto-v{{v}}"}])

ask("DescribeTopicPartitions", "topics", topics=[{"name": NAME}, {"name": f"{NAME}-unknown"}])
ask("DescribeTopicPartitions", "a page", topics=[{"name": NAME}], responsePartitionLimit=1)
ask("DescribeTopicPartitions", "the next page", topics=[{"name": NAME}], cursor={"topicName": NAME, "partitionIndex": 1})
ask("DescribeTopicPartitions", "no such page", topics=[{"name": NAME}], cursor={"topicName": NAME, "partitionIndex": -1})
ask("DescribeTopicPartitions", "bad name", topics=[{"name": "bad/name"}])

ask("CreatePartitions", "more", topics=[{"name": f"{NAME}-grown-v{{v}}", "count": 3, "assignments": None}], timeoutMs=20_000)
ask("CreatePartitions", "refused", timeoutMs=20_000, topics=[
    {"name": NAME, "count": 1, "assignments": None}, {"name": f"{NAME}-unknown", "count": 3, "assignments": None},
    {"name": f"{NAME}-other", "count": 2, "assignments": [{"brokerIds": [9]}]}, {"name": f"{NAME}-v2", "count": 3, "assignments": [{"brokerIds": [1]}]}])
ask("CreatePartitions", "as many as there are", topics=[{"name": NAME, "count": 2, "assignments": None}], timeoutMs=20_000)
ask("CreatePartitions", "no topics", topics=[])

# Configurations.

TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32


def resource(kind, name, **more):
    return {"resourceType": kind, "resourceName": name, **more}


ask("IncrementalAlterConfigs", "set", resources=[resource(TOPIC, NAME, configs=[{"name": "retention.ms", "configOperation": 0, "value": "-1"}])])
ask("IncrementalAlterConfigs", "refused", resources=[
    resource(TOPIC, f"{NAME}-unknown", configs=[{"name": "retention.ms", "configOperation": 1, "value": None}]),
    resource(TOPIC, f"{NAME}-other", configs=[{"name": "no.such", "configOperation": 0, "value": "1"}]),
    resource(TOPIC, f"{NAME}-v2", configs=[{"name": "retention.ms", "configOperation": 2, "value": "1"}]),
    resource(TOPIC, f"{NAME}-v4", configs=[{"name": "retention.ms", "configOperation": 0, "value": None}]),
    resource(BROKER, "x", configs=[{"name": "log.retention.ms", "configOperation": 0, "value": "1"}]),
    resource(BROKER, "9", configs=[{"name": "log.retention.ms", "configOperation": 0, "value": "1"}])])
ask("IncrementalAlterConfigs", "an unknown operation", resources=[resource(TOPIC, NAME, configs=[{"name": "retention.ms", "configOperation": 9, "value": "1"}])])
ask("IncrementalAlterConfigs", "an unknown kind", resources=[resource(99, "x")])
ask("IncrementalAlterConfigs", "twice in one", resources=[resource(TOPIC, NAME, configs=[{"name": "retention.ms", "configOperation": 0, "value": "-1"}])] * 2)
ask("IncrementalAlterConfigs", "no resources", resources=[])
ask("AlterConfigs", "set", resources=[resource(TOPIC, NAME, configs=[{"name": "retention.ms", "value": "-1"}])])
ask("AlterConfigs", "refused", resources=[
    resource(TOPIC, f"{NAME}-unknown", configs=[]), resource(TOPIC, f"{NAME}-other", configs=[{"name": "no.such", "value": "1"}])])
ask("AlterConfigs", "an unknown kind", resources=[resource(99, "x")])
ask("DescribeConfigs", "a topic", includeSynonyms=True, includeDocumentation=True, resources=[resource(TOPIC, NAME, configurationKeys=None)])
ask("DescribeConfigs", "some keys", resources=[
    resource(TOPIC, f"{NAME}-other", configurationKeys=["retention.ms", "no.such"]), resource(BROKER, "1", configurationKeys=["log.retention.ms", "log.segment.bytes"]),
    resource(TOPIC, f"{NAME}-v2", configurationKeys=[])])
ask("DescribeConfigs", "refused", resources=[
    resource(TOPIC, f"{NAME}-unknown", configurationKeys=None), resource(TOPIC, "bad/name", configurationKeys=None), resource(BROKER, "x", configurationKeys=None),
    resource(BROKER, "9", configurationKeys=None)])
ask("DescribeConfigs", "a group and client metrics", includeSynonyms=True, resources=[
    resource(GROUP, NAME, configurationKeys=None), resource(CLIENT_METRICS, NAME, configurationKeys=None)])
ask("DescribeConfigs", "without a name", resources=[resource(kind, "", configurationKeys=None) for kind in (TOPIC, GROUP, CLIENT_METRICS)])
ask("DescribeConfigs", "an unknown kind", resources=[resource(99, "x", configurationKeys=None)])
ask("ListConfigResources", "topics", since=1, only=f"{NAME}-other", resourceTypes=[TOPIC])
ask("ListConfigResources", "no such kind", since=1, resourceTypes=[99])
ask("ListConfigResources", "client metrics", only=NAME, resourceTypes=[CLIENT_METRICS])

# Records.

STAMP = 1_600_000_000_000


def produce(case, records, acks=-1, name=NAME, partition=0, **more):
    return ask("Produce", case, acks=acks, timeoutMs=20_000, topicData=[
        {"name": name, "topicId": id_of(name), "partitionData": [{"index": partition, "records": records}]}], **more)


produce("one batch", batch([b"a", b"b"], stamp=STAMP))
produce("no such partition", batch([b"a"], stamp=STAMP), partition=9)
produce("no such topic", batch([b"a"], stamp=STAMP), name=f"{NAME}-unknown")
produce("bytes that are none", b"\0" * 70)
produce("acks that do not exist", batch([b"a"], stamp=STAMP), acks=5)


def fetch(case, name=NAME, partition=0, offset=0, epoch=-1, **more):
    return ask("Fetch", case, **{"maxWaitMs": 0, "sessionEpoch": -1, **more}, topics=[{"topic": name, "topicId": id_of(name), "partitions": [
        {"partition": partition, "currentLeaderEpoch": epoch, "fetchOffset": offset, "partitionMaxBytes": 100_000}]}])


fetch("records")
fetch("committed records", isolationLevel=1)
fetch("at the end", offset=lambda version: 20)
fetch("beyond the end", offset=1000)
fetch("no such partition", partition=9)
fetch("no such topic", name=f"{NAME}-unknown")
fetch("an epoch to come", epoch=9)
fetch("no such session", sessionId=77, sessionEpoch=3)
session = fetch("a session begins", sessionEpoch=0)
ask("Fetch", "a session goes on", since=7, sessionId=lambda version: session[version]["sessionId"], sessionEpoch=1)
ask("Fetch", "a session skips an epoch", since=7, sessionId=lambda version: session[version]["sessionId"], sessionEpoch=5)
ask("Fetch", "a session forgets all that it has", since=7, sessionId=lambda version: session[version]["sessionId"], sessionEpoch=2, forgottenTopicsData=[
    {"topic": NAME, "topicId": id_of(NAME), "partitions": [0]}])
ask("Fetch", "a session that has ended", since=7, sessionId=lambda version: session[version]["sessionId"], sessionEpoch=3)
ask("Fetch", "nothing", sessionEpoch=-1)


def offsets(case, name=NAME, partition=0, timestamp=-1, epoch=-1, **more):
    return ask("ListOffsets", case, replicaId=-1, topics=[{"name": name, "partitions": [
        {"partitionIndex": partition, "currentLeaderEpoch": epoch, "timestamp": timestamp}]}], **more)


for timestamp in (-1, -2, -3, -4, -5, -6, -7, 0, STAMP, STAMP + 1000):
    offsets(f"at {timestamp}", timestamp=timestamp)
offsets("committed records", isolationLevel=1)
offsets("an empty partition", partition=1, timestamp=0)
offsets("the end of an empty partition", partition=1)
offsets("no such partition", partition=9)
offsets("no such topic", name=f"{NAME}-unknown")
offsets("an epoch to come", epoch=9)


# Batches as older clients write them: the largest timestamp of a batch is -1 with sarama before 1.45.1, and may be too low with kafkajs.
OLDER = {
    "no largest timestamp": batch([b"a", b"b"], stamp=STAMP, stamps=[STAMP, STAMP + 1000], max_stamp=-1),
    "a largest timestamp too low": batch([b"a", b"b"], stamp=STAMP, stamps=[STAMP, STAMP + 1000], max_stamp=STAMP),
    "two batches": batch([b"a"], stamp=STAMP) + batch([b"b"], stamp=STAMP),
    "magic 0": message_set([b"a", b"b"], 0, STAMP),
    "magic 1": message_set([b"a", b"b"], 1, STAMP),
}
for number, (case, records) in enumerate(OLDER.items()):
    make(f"{NAME}-older-{number}")
    produce(case, records, name=f"{NAME}-older-{number}")
    fetch(case, name=f"{NAME}-older-{number}")
    for timestamp in (STAMP + 1, -3):
        offsets(f"{case}, at {timestamp}", name=f"{NAME}-older-{number}", timestamp=timestamp)


def end_of_epoch(case, name=NAME, partition=0, epoch=0, current=-1):
    return ask("OffsetForLeaderEpoch", case, replicaId=-1, topics=[{"topic": name, "partitions": [
        {"partition": partition, "currentLeaderEpoch": current, "leaderEpoch": epoch}]}])


end_of_epoch("of now")
end_of_epoch("an empty partition", partition=1)
end_of_epoch("to come", epoch=9)
end_of_epoch("none", epoch=-1)
end_of_epoch("believed to come", current=9)
end_of_epoch("no such partition", partition=9)
end_of_epoch("no such topic", name=f"{NAME}-unknown")

ask("DescribeProducers", "none", topics=[{"name": NAME, "partitionIndexes": [0, 9]}, {"name": f"{NAME}-unknown", "partitionIndexes": [0]}, {"name": "bad/name", "partitionIndexes": [0]}])
# The first id of a new cluster is 0, which would be printed as it is.
answer("InitProducerId", 0, transactionalId=None, transactionTimeoutMs=60_000)
ask("InitProducerId", "idempotent", transactionalId=None, transactionTimeoutMs=60_000)
ask("InitProducerId", "an id of its own", since=3, transactionalId=None, transactionTimeoutMs=60_000, producerId=7, producerEpoch=3)
ask("InitProducerId", "an empty transactional id", transactionalId="", transactionTimeoutMs=60_000)
ask("DeleteRecords", "some", timeoutMs=20_000, topics=[{"name": NAME, "partitions": [{"partitionIndex": 0, "offset": 1}, {"partitionIndex": 1, "offset": -1}]}])
ask("DeleteRecords", "refused", timeoutMs=20_000, topics=[
    {"name": NAME, "partitions": [{"partitionIndex": 0, "offset": 1000}, {"partitionIndex": 9, "offset": 0}]}, {"name": f"{NAME}-unknown", "partitions": [{"partitionIndex": 0, "offset": 0}]},
    {"name": f"{NAME}-other", "partitions": [{"partitionIndex": 0, "offset": -5}]}])

# Groups.

GROUP_NAME = f"{NAME}-v{{v}}"
ask("FindCoordinator", "of a group", key=NAME, coordinatorKeys=[NAME, f"{NAME}-two"])
# The coordinators' own topic, which exists by now.
INTERNAL = "__consumer_offsets"
look_up(INTERNAL)
ask("Metadata", "an internal topic", topics=[{"name": INTERNAL}])
ask("DescribeTopicPartitions", "an internal topic", topics=[{"name": INTERNAL}], responsePartitionLimit=1)
produce("to an internal topic", batch([b"a"], stamp=STAMP), name=INTERNAL)
ask("DeleteRecords", "of an internal topic", timeoutMs=20_000, topics=[{"name": INTERNAL, "partitions": [{"partitionIndex": 0, "offset": 0}]}])
ask("FindCoordinator", "of no name", key="", coordinatorKeys=[""])
ask("FindCoordinator", "of an unknown kind", since=1, key=NAME, keyType=9, coordinatorKeys=[NAME])
ask("FindCoordinator", "of nothing", since=4, coordinatorKeys=[])


def join(case, group=GROUP_NAME, member="", protocols=("range",), session=60_000, **more):
    return ask("JoinGroup", case, groupId=group, memberId=member, protocolType="consumer", sessionTimeoutMs=session, rebalanceTimeoutMs=60_000,
               protocols=[{"name": name, "metadata": b"m"} for name in protocols], **more)


joined = join("first")
member = {version: answer["memberId"] for version, answer in joined.items()}
joined = join("as told", member=member.get)


def of_member(version):
    return member[version]


def generation(version):
    return joined[version]["generationId"]


join("without a group", group="")
join("without protocols", protocols=())
join("other protocols", protocols=("other",))
join("a session too short", session=1)
join("a session too long", session=10**9)
join("an unknown member", member="nobody")

static = join("a static member", group=f"{NAME}-static-v{{v}}", since=5, groupInstanceId="one")
replaced = join("a static member again", group=f"{NAME}-static-v{{v}}", since=5, groupInstanceId="one")


def in_group(api, case, group=GROUP_NAME, member=of_member, generation=generation, **more):
    return ask(api, case, groupId=group, memberId=member, generationId=generation, **more)


in_group("SyncGroup", "as the leader", assignments=[{"memberId": of_member, "assignment": b"a"}], protocolType="consumer", protocolName="range")
in_group("SyncGroup", "other protocols", since=5, protocolType="x", protocolName="y")
for api in ("SyncGroup", "Heartbeat"):
    in_group(api, "an unknown group", group=f"{NAME}-unknown")
    in_group(api, "an unknown member", member="nobody")
    in_group(api, "an old generation", generation=0)
    in_group(api, "without a group", group="")
in_group("Heartbeat", "in time")
in_group("Heartbeat", "of a replaced instance", since=3, group=f"{NAME}-static-v5", member=lambda _: static[5]["memberId"], generation=1, groupInstanceId="one")
in_group("Heartbeat", "of an unknown instance", since=3, group=f"{NAME}-static-v5", member="", generation=1, groupInstanceId="two")


def commit(case, group, name=NAME, partition=0, metadata="note", **more):
    return ask("OffsetCommit", case, **{"groupId": group, "generationIdOrMemberEpoch": -1, **more}, topics=[{"name": name, "topicId": id_of(name), "partitions": [
        {"partitionIndex": partition, "committedOffset": 5, "committedLeaderEpoch": 0, "committedMetadata": metadata}]}])


commit("of a simple consumer", f"{NAME}-simple")
commit("of a member", f"{NAME}-v4", memberId=lambda _: member[4], generationIdOrMemberEpoch=lambda _: generation(4))
commit("of an unknown member", f"{NAME}-v4", memberId="nobody", generationIdOrMemberEpoch=lambda _: generation(4))
commit("of an old generation", f"{NAME}-v4", memberId=lambda _: member[4], generationIdOrMemberEpoch=0)
commit("into a group of members", f"{NAME}-v4")
commit("of an unknown group", f"{NAME}-unknown", generationIdOrMemberEpoch=3, memberId="nobody")
commit("no such partition", f"{NAME}-simple", partition=9)
commit("no such topic", f"{NAME}-simple", name=f"{NAME}-unknown")
commit("null for metadata", f"{NAME}-noted", metadata=None)
commit("to be kept for a time", f"{NAME}-timed", retentionTimeMs=60_000)
commit("too much metadata", f"{NAME}-simple", metadata="x" * 5000)
commit("without a group", "")


def committed(case, group, name=NAME, wanted=(0, 1), all_topics=False, **more):
    topics = [{"name": name, "partitionIndexes": list(wanted)}]
    by_id = [{**topics[0], "topicId": id_of(name)}]
    topics, by_id = (None, None) if all_topics else (topics, by_id)
    return ask("OffsetFetch", case, groupId=group, topics=topics, groups=[{"groupId": group, "topics": by_id}], **more)


committed("of a group", f"{NAME}-simple")
committed("null for metadata", f"{NAME}-noted")
committed("all of a group", f"{NAME}-simple", all_topics=True, since=2)
committed("of an unknown group", f"{NAME}-unknown")
committed("all of an unknown group", f"{NAME}-unknown", all_topics=True, since=2)
committed("no such topic", f"{NAME}-simple", name=f"{NAME}-unknown")
committed("no such partition", f"{NAME}-simple", wanted=(9,))
committed("without a group", "")
ask("OffsetFetch", "of an unknown member", since=9, groups=[{"groupId": f"{NAME}-v4", "memberId": "nobody", "memberEpoch": 3, "topics": None}])

ask("DescribeGroups", "groups", groups=[f"{NAME}-v4", f"{NAME}-simple", f"{NAME}-unknown", ""], includeAuthorizedOperations=True)
# heartbeats_driver.py has the groups of the consumer protocol.
ask("ConsumerGroupHeartbeat", "of an unknown group", groupId=f"{NAME}-unknown", memberId="nobody", memberEpoch=1)
ask("ConsumerGroupDescribe", "classic groups", groupIds=[f"{NAME}-v4", f"{NAME}-simple"], includeAuthorizedOperations=True)
ask("ListGroups", "all", only=NAME)
ask("ListGroups", "by state", since=4, only=NAME, statesFilter=["Stable"])
ask("ListGroups", "by an unknown state", since=4, only=NAME, statesFilter=["NoSuchState"])
ask("ListGroups", "by type", since=5, only=NAME, typesFilter=["consumer"])
ask("ListGroups", "by an unknown type", since=5, only=NAME, typesFilter=["nosuchtype"])
ask("OffsetDelete", "some", groupId=f"{NAME}-noted", topics=[{"name": NAME, "partitions": [{"partitionIndex": 0}, {"partitionIndex": 9}]}, {"name": f"{NAME}-unknown", "partitions": [{"partitionIndex": 0}]}])
ask("OffsetDelete", "an unknown group", groupId=f"{NAME}-unknown", topics=[{"name": NAME, "partitions": [{"partitionIndex": 0}]}])
ask("OffsetDelete", "without a group", groupId="", topics=[])


def leave(case, group, member):
    return ask("LeaveGroup", case, groupId=group, memberId=member, members=[{"memberId": member, "reason": "done"}])


leave("an unknown group", f"{NAME}-unknown", "nobody")
leave("an unknown member", GROUP_NAME, "nobody")
leave("a member", GROUP_NAME, of_member)
leave("without a group", "", "nobody")
ask("LeaveGroup", "nobody in particular", since=3, groupId=f"{NAME}-v6", members=[])
ask("LeaveGroup", "an unknown instance", since=3, groupId=f"{NAME}-v6", members=[{"groupInstanceId": "no-such", "memberId": ""}])
ask("DeleteGroups", "a group", groupsNames=[GROUP_NAME])
ask("DeleteGroups", "refused", groupsNames=[f"{NAME}-unknown", f"{NAME}-v9", ""])
ask("DeleteGroups", "none", groupsNames=[])

# Transactions. The Java driver has those of version 2; these use version 1, in which the producer's epoch stays.

TRANSACTION = f"{NAME}-transaction"
make(TRANSACTION)
ask("FindCoordinator", "of a transaction", since=1, key=TRANSACTION, keyType=1, coordinatorKeys=[TRANSACTION])
ask("InitProducerId", "a timeout too long", transactionalId=TRANSACTION, transactionTimeoutMs=10**9)
*_, owner = ask("InitProducerId", "transactional", transactionalId=TRANSACTION, transactionTimeoutMs=60_000).values()
OWNER = {"transactionalId": TRANSACTION, "producerId": owner["producerId"], "producerEpoch": owner["producerEpoch"]}
STRANGERS = {"an old epoch": {**OWNER, "producerEpoch": 0}, "another producer": {**OWNER, "producerId": 10**9}, "an unknown id": {**OWNER, "transactionalId": f"{NAME}-unknown"}}


def add_partitions(case, producer, partitions=(0,)):
    topics = [{"name": TRANSACTION, "partitions": list(partitions)}]
    below_v4 = {f"v3AndBelow{name[0].upper()}{name[1:]}": value for name, value in {**producer, "topics": topics}.items()}
    ask("AddPartitionsToTxn", case, transactions=[{**producer, "topics": topics}], **below_v4)


def commit_in_transaction(case, producer, name=TRANSACTION, group=TRANSACTION, **member):
    topics = [{"name": name, "topicId": id_of(name), "partitions": [{"partitionIndex": 0, "committedOffset": 5}]}]
    ask("TxnOffsetCommit", case, groupId=group, topics=topics, **producer, **member)


add_partitions("no such partition", OWNER, partitions=(0, 9))
add_partitions("a partition", OWNER)
ask("AddOffsetsToTxn", "a group", groupId=TRANSACTION, **OWNER)
commit_in_transaction("an offset", OWNER)
commit_in_transaction("no such topic", OWNER, name=f"{NAME}-unknown")
answer("AddOffsetsToTxn", 3, groupId=f"{NAME}-unknown", **OWNER)
commit_in_transaction("a member of no group", OWNER, group=f"{NAME}-unknown", since=3, generationIdOrMemberEpoch=3, memberId="nobody")
committed("pending", TRANSACTION, name=TRANSACTION, wanted=(0,), requireStable=True)
for case, stranger in STRANGERS.items():
    add_partitions(case, stranger)
    ask("AddOffsetsToTxn", case, groupId=TRANSACTION, **stranger)
    commit_in_transaction(case, stranger)
    ask("EndTxn", case, committed=True, **stranger)
ask("DescribeTransactions", "open and unknown", transactionalIds=[TRANSACTION, f"{NAME}-unknown", ""])
ask("ListTransactions", "by state", stateFilters=["Ongoing", "NoSuchState"], producerIdFilters=[OWNER["producerId"]])
ask("WriteTxnMarkers", "no such partition", markers=[{"producerId": OWNER["producerId"], "producerEpoch": OWNER["producerEpoch"], "topics": [
    {"name": TRANSACTION, "partitionIndexes": [9]}]}])

# Replicas and the quorum.

ask("DescribeLogDirs", "a topic", topics=[{"topic": NAME, "partitions": [0, 1]}])
ask("DescribeLogDirs", "no such topic", topics=[{"topic": f"{NAME}-unknown", "partitions": [0]}])
ask("DescribeLogDirs", "no topics", topics=[])
ask("DescribeLogDirs", "all", only=NAME, topics=None)
ask("AlterReplicaLogDirs", "refused", dirs=[{"path": "/no/such", "topics": [{"name": NAME, "partitions": [0, 9]}, {"name": f"{NAME}-unknown", "partitions": [0]}]}])
ask("AlterReplicaLogDirs", "none", dirs=[])
ask("ElectLeaders", "preferred", topicPartitions=[{"topic": NAME, "partitions": [0, 9]}, {"topic": f"{NAME}-unknown", "partitions": [0]}], timeoutMs=20_000)
ask("ElectLeaders", "unclean", since=1, electionType=1, topicPartitions=[{"topic": NAME, "partitions": [0]}], timeoutMs=20_000)
ask("ElectLeaders", "an unknown kind", since=1, electionType=9, topicPartitions=[{"topic": NAME, "partitions": [0]}], timeoutMs=20_000)
ask("ElectLeaders", "none", topicPartitions=[], timeoutMs=20_000)


def move(partition, replicas):
    return {"partitionIndex": partition, "replicas": replicas}


ask("AlterPartitionReassignments", "to where it is", topics=[{"name": NAME, "partitions": [move(0, [1])]}])
ask("AlterPartitionReassignments", "refused", topics=[
    {"name": NAME, "partitions": [move(0, [9]), move(1, []), move(9, [1])]}, {"name": f"{NAME}-other", "partitions": [move(0, [1, 1])]},
    {"name": f"{NAME}-unknown", "partitions": [move(0, [1])]}, {"name": f"{NAME}-v2", "partitions": [move(0, None)]}])
ask("AlterPartitionReassignments", "none", topics=[])
ask("ListPartitionReassignments", "of a topic", topics=[{"name": NAME, "partitionIndexes": [0]}, {"name": f"{NAME}-unknown", "partitionIndexes": [0]}])
ask("ListPartitionReassignments", "all", topics=None)
ask("DescribeQuorum", "the metadata", topics=[{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}])
ask("DescribeQuorum", "another partition", topics=[{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 1}]}])
ask("DescribeQuorum", "another topic", topics=[{"topicName": NAME, "partitions": [{"partitionIndex": 0}]}])
ask("DescribeQuorum", "nothing", topics=[])
VOTER = {"voterId": 9, "voterDirectoryId": NOBODY}
ask("AddRaftVoter", "of another cluster", clusterId="another", timeoutMs=5_000, listeners=[{"name": "CONTROLLER", "host": "127.0.0.1", "port": 1}], **VOTER)
ask("RemoveRaftVoter", "of another cluster", clusterId="another", **VOTER)
ask("RemoveRaftVoter", "an unknown voter", clusterId=None, **VOTER)
ask("UpdateFeatures", "an unknown feature", timeoutMs=20_000, featureUpdates=[{"feature": "no.such", "maxVersionLevel": 1, "upgradeType": 1}])
ask("UpdateFeatures", "a level too high", timeoutMs=20_000, featureUpdates=[{"feature": "metadata.version", "maxVersionLevel": 999, "upgradeType": 1}])
ask("UpdateFeatures", "nothing", timeoutMs=20_000, featureUpdates=[])
ask("UnregisterBroker", "an unknown broker", brokerId=99)
ask("UnregisterController", "an unknown controller", controllerId=99)

# Deleting.

ask("DeleteTopics", "a topic", topicNames=[f"{NAME}-v{{v}}"], topics=[{"name": f"{NAME}-v{{v}}"}], timeoutMs=20_000)
ask("DeleteTopics", "unknown", topicNames=[f"{NAME}-unknown"], topics=[{"name": f"{NAME}-unknown"}, {"topicId": NOBODY, "name": None}], timeoutMs=20_000)
ask("DeleteTopics", "twice in one", topicNames=[f"{NAME}-other"] * 2, topics=[{"name": f"{NAME}-other"}] * 2, timeoutMs=20_000)
ask("DeleteTopics", "neither id nor name", since=6, topics=[{"name": None}], timeoutMs=20_000)
ask("DeleteTopics", "none", topicNames=[], topics=[], timeoutMs=20_000)

# Logins, ACLs, users, tokens and quotas, at a broker without SASL and without an authoriser. Nothing is stored: other drivers list them all.

ask("SaslHandshake", "on a plaintext listener", mechanism="PLAIN")
ask("SaslAuthenticate", "on a plaintext listener", authBytes=b"")
ask("DescribeAcls", "all", **EVERY_ACL)
ask("DeleteAcls", "all", filters=[EVERY_ACL])
ask("CreateAcls", "one", creations=[
    {"resourceType": 2, "resourceName": NAME, "resourcePatternType": 3, "principal": f"User:{NAME}", "host": "*", "operation": 3, "permissionType": 3}])
ask("DescribeUserScramCredentials", "an unknown user", users=[{"name": NAME}])
ask("AlterUserScramCredentials", "an unknown user", deletions=[{"name": NAME, "mechanism": 1}])
ask("AlterUserScramCredentials", "few iterations", upsertions=[{"name": NAME, "mechanism": 1, "iterations": 1, "salt": b"salt", "saltedPassword": bytes(32)}])
ask("CreateDelegationToken", "without a login", ownerPrincipalType=None, ownerPrincipalName=None, maxLifetimeMs=-1)
ask("RenewDelegationToken", "without a login", hmac=b"none", renewPeriodMs=-1)
ask("ExpireDelegationToken", "without a login", hmac=b"none", expiryTimePeriodMs=-1)
ask("DescribeDelegationToken", "without a login", owners=None)
ask("DescribeClientQuotas", "an unknown user", components=[{"entityType": "user", "match": NAME}])
ask("AlterClientQuotas", "only checked", validateOnly=True, entries=[
    {"entity": [{"entityType": "user", "entityName": NAME}], "ops": [{"key": "producer_byte_rate", "value": 1e6}]}])

answers_share.run()
answers_streams.run()
answers_telemetry.run()

line("offered and not asked", not_asked())
