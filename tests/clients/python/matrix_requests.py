"""The requests of the matrix of rights, by API: at resources that exist, and at some that do not.

A request that is allowed changes nothing that a later one sees, or has an `undo`: it only validates, or it fails after its authorisation.
"""

import dataclasses

from answers import EVERY_ACL, NO_ID, codes
from answers_streams import joining
from answers_topics import id_of, look_up, topic
from kafka_batches import batch
from outcome import until
from secured import keep_secret, secret
from secured_requests import LoggedIn, acl, add_users, succeed

PREFIX = "matrix-"
# Each name is that of a topic, of a group and of a transactional id.
THERE, MISSING, DOOMED, MODERN, FRESH, INVALID, SHARED, IDLE, STREAMS, CHANGELOG = NAMES = [
    PREFIX + name for name in ("there", "missing", "doomed", "modern", "fresh", "in/valid", "shared", "idle", "streams", "changelog")]
OWNER = PREFIX + "owner"
NO_DIRECTORY = "00000000-0000-0000-0000-00000000002a"
RECORDS = batch([b"a"], stamp=1_600_000_000_000)
STRANGER = {"producerId": 10**9, "producerEpoch": 0}
CASES = {}


@dataclasses.dataclass
class Case:
    name: str
    fields: dict
    versions: range
    # Whether an answer without a refusal counts only as "allowed": its contents differ between the brokers, or between runs.
    is_coarse: bool
    # What the super user does before each request, and after it with its answer.
    first: object
    undo: object


def case(api, name, since=0, before=1000, is_coarse=False, first=None, undo=None, **fields):
    CASES.setdefault(api, []).append(Case(name, fields, range(since, before), is_coarse, first, undo))


def create(name):
    """Creates a topic, also one whose deletion the broker has yet to learn of."""
    made = succeed("CreateTopics", 7, timeoutMs=20_000, topics=[topic(name)])["topics"][0]["topicId"]
    until(f"the new {name}", lambda: look_up(name) or id_of(name) == made)


def commit(group):
    succeed("OffsetCommit", 8, groupId=group, generationIdOrMemberEpoch=-1, topics=[{"name": THERE, "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}])


def heartbeat(member, epoch):
    return {"groupId": MODERN, "memberId": member, "memberEpoch": epoch}


def join():
    """Gives the consumer group a member with a partition, for one session timeout."""
    succeed("ConsumerGroupHeartbeat", 1, **heartbeat("member", 0), rebalanceTimeoutMs=900_000, subscribedTopicNames=[THERE], topicPartitions=[])


def join_share_group():
    """Gives the share group a member with a partition, for one session timeout."""
    def has_partition():
        joined = succeed("ShareGroupHeartbeat", 1, groupId=SHARED, memberId="member", memberEpoch=0, subscribedTopicNames=[THERE])
        return joined["assignment"] and joined["assignment"]["topicPartitions"]
    until("a partition of the share group", has_partition)


def open_share_session():
    succeed("ShareFetch", 1, groupId=SHARED, memberId="member", shareSessionEpoch=0, maxRecords=1, batchSize=1)


def set_share_offset():
    """Gives the share group without members an offset."""
    succeed("AlterShareGroupOffsets", 0, groupId=IDLE, topics=[{"topicName": THERE, "partitions": [{"partitionIndex": 0, "startOffset": 0}]}])


def streams_member():
    """The joining of a member whose changelog cannot be created even with the right to do so, because it asks for too many replicas."""
    return {"groupId": STREAMS, **joining("member", THERE, {"name": CHANGELOG, "replicationFactor": 9})}


def join_streams_group():
    succeed("StreamsGroupHeartbeat", 0, **streams_member())


def prepare():
    """Makes the resources that exist. Returns the delegation token."""
    create(THERE)
    create(DOOMED)
    succeed("Produce", 9, acks=-1, timeoutMs=20_000, topicData=[{"name": THERE, "partitionData": [{"index": 0, "records": RECORDS}]}])
    commit(THERE)
    commit(DOOMED)
    # Uses up the id 0, which an answer could not tell from an empty field.
    succeed("InitProducerId", 4, transactionalId=None, producerId=-1, producerEpoch=-1)
    started = succeed("InitProducerId", 4, transactionalId=THERE, transactionTimeoutMs=900_000)
    succeed("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=THERE, v3AndBelowProducerId=started["producerId"], v3AndBelowProducerEpoch=started["producerEpoch"],
            v3AndBelowTopics=[{"name": THERE, "partitions": [0]}])
    join()
    join_share_group()
    set_share_offset()
    join_streams_group()
    add_users([OWNER], secret("matrix"))
    token = LoggedIn(OWNER, secret("matrix")).ask("CreateDelegationToken", 3, {"ownerPrincipalType": None, "ownerPrincipalName": None, "maxLifetimeMs": -1})
    keep_secret("matrix-token", token["hmac"])
    return token


def of_topics(name, label):
    one = {"name": name, "topicId": id_of(name)}
    for transaction in (None, THERE):
        case("Produce", label + " in a transaction" * bool(transaction), transactionalId=transaction, acks=-1, timeoutMs=20_000, topicData=[
            {**one, "partitionData": [{"index": 9, "records": batch([b"a"], 0, producer=(10**9, 0, 0), is_transactional=True)} if transaction else {"index": 0, "records": RECORDS}]}])
    wanted = [{"topic": name, "topicId": id_of(name), "partitions": [{"partition": 0, "currentLeaderEpoch": -1, "fetchOffset": 0, "partitionMaxBytes": 1}]}]
    case("Fetch", label, maxBytes=1, sessionEpoch=-1, topics=wanted)
    case("Fetch", f"{label} as a follower", is_coarse=True, maxBytes=1, sessionEpoch=-1, topics=wanted, replicaId=9, replicaState={"replicaId": 9, "replicaEpoch": 1})
    case("ListOffsets", label, replicaId=-1, topics=[{"name": name, "partitions": [{"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": -2}]}])
    operations = {"includeTopicAuthorizedOperations": True, "includeClusterAuthorizedOperations": True}
    case("Metadata", label, since=4, topics=[{"name": name}], allowAutoTopicCreation=False, **operations)
    case("Metadata", f"{label} by id", since=12, topics=[{"name": None, "topicId": id_of(name)}], **operations)
    case("CreateTopics", label, validateOnly=True, timeoutMs=20_000, topics=[topic(name)])
    case("DeleteRecords", label, timeoutMs=20_000, topics=[{"name": name, "partitions": [{"partitionIndex": 0, "offset": 0}]}])
    case("OffsetForLeaderEpoch", label, replicaId=-1, topics=[{"topic": name, "partitions": [{"partition": 0, "currentLeaderEpoch": -1, "leaderEpoch": 0}]}])
    case("CreatePartitions", label, validateOnly=True, timeoutMs=20_000, topics=[{"name": name, "count": 2, "assignments": None}])
    case("DescribeProducers", label, topics=[{"name": name, "partitionIndexes": [0]}])
    case("DescribeTopicPartitions", label, topics=[{"name": name}])
    case("WriteTxnMarkers", label, markers=[{**STRANGER, "topics": [{"name": name, "partitionIndexes": [9]}]}])
    case("AlterReplicaLogDirs", label, dirs=[{"path": "/no/such", "topics": [{"name": name, "partitions": [0]}]}])
    case("ElectLeaders", label, timeoutMs=20_000, topicPartitions=[{"topic": name, "partitions": [0]}])
    case("AlterPartitionReassignments", label, timeoutMs=20_000, topics=[{"name": name, "partitions": [{"partitionIndex": 0, "replicas": None}]}])
    case("ListPartitionReassignments", label, topics=[{"name": name, "partitionIndexes": [0]}])
    partitions = [{"name": name, "partitions": [0]}]
    case("AddPartitionsToTxn", label, transactions=[{"transactionalId": THERE, **STRANGER, "verifyOnly": True, "topics": partitions}],
         v3AndBelowTransactionalId=THERE, v3AndBelowProducerId=STRANGER["producerId"], v3AndBelowTopics=partitions)
    offsets = [{"partitionIndex": 0, "committedOffset": 1}]
    case("OffsetCommit", label, groupId=THERE, generationIdOrMemberEpoch=-1, retentionTimeMs=-1, topics=[{**one, "partitions": offsets}])
    case("TxnOffsetCommit", label, transactionalId=THERE, groupId=THERE, **STRANGER, topics=[{**one, "partitions": offsets}])
    case("OffsetFetch", label, groupId=THERE, topics=[{"name": name, "partitionIndexes": [0]}], groups=[{"groupId": THERE, "topics": [{**one, "partitionIndexes": [0]}]}])
    case("OffsetDelete", label, groupId=THERE, topics=[{"name": name, "partitions": [{"partitionIndex": 9}]}])
    case("ConsumerGroupHeartbeat", label, **heartbeat("nobody", 5), subscribedTopicNames=[name])


def of_groups_and_transactions(name, label):
    member = {"groupId": name, "memberId": "nobody"}
    case("FindCoordinator", f"{label} group", key=name, coordinatorKeys=[name])
    case("FindCoordinator", f"{label} transaction", since=1, key=name, keyType=1, coordinatorKeys=[name])
    case("JoinGroup", label, **member, sessionTimeoutMs=60_000, rebalanceTimeoutMs=60_000, protocolType="consumer", protocols=[{"name": "range"}])
    case("Heartbeat", label, **member, generationId=1)
    case("SyncGroup", label, **member, generationId=1, protocolType="consumer", protocolName="range")
    case("LeaveGroup", label, **member, members=[{"memberId": "nobody"}])
    case("DescribeGroups", label, groups=[name], includeAuthorizedOperations=True)
    case("OffsetFetch", f"{label} group, all topics", since=2, groupId=name, topics=None, groups=[{"groupId": name, "topics": None}])
    case("AddOffsetsToTxn", label, transactionalId=name, groupId=name, **STRANGER)
    case("EndTxn", label, transactionalId=name, **STRANGER)
    case("DescribeTransactions", label, transactionalIds=[name])


def of_share_groups(name, label):
    case("ShareGroupHeartbeat", label, groupId=SHARED, memberId="nobody", memberEpoch=5, subscribedTopicNames=[name])
    case("DescribeShareGroupOffsets", label, first=set_share_offset, groups=[{"groupId": IDLE, "topics": [{"topicName": name, "partitions": [0]}]}])
    case("AlterShareGroupOffsets", label, groupId=IDLE, topics=[{"topicName": name, "partitions": [{"partitionIndex": 0, "startOffset": 0}]}])
    case("DeleteShareGroupOffsets", label, groupId=IDLE, topics=[{"topicName": name}], undo=if_done(set_share_offset))


def of_share_sessions():
    session = {"groupId": SHARED, "memberId": "member"}

    def topics(**more):
        return [{"topicId": id_of(THERE), "partitions": [{"partitionIndex": 0, **more}]}]
    case("ShareFetch", "existing topic", is_coarse=True, **session, shareSessionEpoch=0, maxRecords=1, batchSize=1, topics=topics())
    case("ShareAcknowledge", "of a record that is not held", is_coarse=True, first=open_share_session, **session, shareSessionEpoch=1,
         topics=topics(acknowledgementBatches=[{"firstOffset": 0, "lastOffset": 0, "acknowledgeTypes": [1]}]))
    case("ShareGroupDescribe", "missing", groupIds=[MISSING], includeAuthorizedOperations=True)
    case("ShareGroupDescribe", "existing", first=join_share_group, groupIds=[SHARED], includeAuthorizedOperations=True)
    case("DescribeShareGroupOffsets", "all topics", first=set_share_offset, groups=[{"groupId": IDLE, "topics": None}])


def of_streams_groups_and_telemetry():
    case("StreamsGroupHeartbeat", "joining", **streams_member())
    case("StreamsGroupDescribe", "missing", groupIds=[MISSING], includeAuthorizedOperations=True)
    case("StreamsGroupDescribe", "existing", first=join_streams_group, groupIds=[STREAMS], includeAuthorizedOperations=True)
    case("StreamsGroupTopologyDescriptionUpdate", "missing", is_coarse=True, groupId=MISSING, memberId="nobody")
    case("GetTelemetrySubscriptions", "of a new client", is_coarse=True, clientInstanceId=NO_ID)
    case("PushTelemetry", "without an id", clientInstanceId=NO_ID)


def of_configs():
    resources = {"existing topic": (2, THERE, "retention.ms"), "missing topic": (2, MISSING, "retention.ms"), "broker": (4, "1", "log.retention.ms"),
                 "all brokers": (4, "", "log.retention.ms"), "logger": (8, "1", "root"), "group": (32, THERE, "consumer.session.timeout.ms")}
    for label, (kind, name, key) in resources.items():
        resource, is_coarse = {"resourceType": kind, "resourceName": name}, kind != 2
        case("DescribeConfigs", label, is_coarse=is_coarse, resources=[{**resource, "configurationKeys": [key]}])
        change = [{**resource, "configs": [{"name": key, "value": "WARN" if kind == 8 else "50000"}]}]
        case("IncrementalAlterConfigs", label, is_coarse=is_coarse, validateOnly=True, resources=change)
        if kind != 8:
            case("AlterConfigs", label, is_coarse=is_coarse, validateOnly=True, resources=change)
    case("ListConfigResources", "topics", is_coarse=True, resourceTypes=[2])


def of_the_cluster():
    case("ApiVersions", "any", is_coarse=True, clientSoftwareName="tests", clientSoftwareVersion="1")
    case("SaslHandshake", "after the login", mechanism="PLAIN")
    case("SaslAuthenticate", "after the login", authBytes=b"")
    case("DescribeCluster", "brokers", includeClusterAuthorizedOperations=True)
    case("DescribeCluster", "controllers", since=1, endpointType=2)
    case("DescribeLogDirs", "one topic", is_coarse=True, topics=[{"topic": THERE, "partitions": [0]}])
    case("DescribeQuorum", "the metadata", is_coarse=True, topics=[{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}])
    case("UpdateFeatures", "unknown", is_coarse=True, timeoutMs=20_000, featureUpdates=[{"feature": "no.such", "maxVersionLevel": 1, "upgradeType": 1}])
    case("UnregisterBroker", "unknown", brokerId=99)
    case("UnregisterController", "unknown", is_coarse=True, controllerId=99)
    voter = {"clusterId": "another", "voterId": 9, "voterDirectoryId": NO_DIRECTORY}
    case("AddRaftVoter", "of another cluster", is_coarse=True, **voter, timeoutMs=5_000, listeners=[{"name": "CONTROLLER", "host": "127.0.0.1", "port": 1}])
    case("RemoveRaftVoter", "of another cluster", is_coarse=True, **voter)
    nobody = {**EVERY_ACL, "principalFilter": f"User:{MISSING}"}
    case("DescribeAcls", "of nobody", **nobody)
    case("DeleteAcls", "of nobody", filters=[nobody])
    case("CreateAcls", "one", creations=[acl(OWNER, "Read", "Topic", MISSING)])
    case("DescribeUserScramCredentials", "existing user", users=[{"name": OWNER}])
    case("DescribeUserScramCredentials", "missing user", users=[{"name": MISSING}])
    case("AlterUserScramCredentials", "missing user", deletions=[{"name": MISSING, "mechanism": 1}])
    case("DescribeClientQuotas", "missing user", components=[{"entityType": "user", "match": MISSING}])
    case("AlterClientQuotas", "missing user", validateOnly=True, entries=[
        {"entity": [{"entityType": "user", "entityName": MISSING}], "ops": [{"key": "producer_byte_rate", "value": 1e6}]}])


def of_tokens(token):
    owner = {"principalType": "User", "principalName": OWNER}
    case("CreateDelegationToken", "for another user", since=3, ownerPrincipalType="User", ownerPrincipalName=FRESH, maxLifetimeMs=-1)
    case("DescribeDelegationToken", "of another user", owners=[owner])
    for label, hmac in (("of another user", token["hmac"]), ("missing", b"no such token")):
        case("RenewDelegationToken", label, hmac=hmac, renewPeriodMs=-1)
        case("ExpireDelegationToken", label, hmac=hmac, expiryTimePeriodMs=3_600_000)


def if_done(step):
    return lambda answered: step() if codes(answered) == {0} else None


def of_changes_and_lists():
    case("Metadata", "all topics", since=1, topics=None)
    case("Metadata", "created by asking", topics=[{"name": INVALID}], allowAutoTopicCreation=True)
    case("DescribeTopicPartitions", "all topics", topics=[])
    case("ListGroups", "all")
    case("ListTransactions", "all", durationFilter=-1, transactionalIdPattern=None)
    case("InitProducerId", "idempotent", transactionalId=None, producerId=-1, producerEpoch=-1, is_coarse=True)
    case("InitProducerId", "transactional", transactionalId=MISSING, transactionTimeoutMs=2**31 - 1)
    case("ConsumerGroupDescribe", "missing", groupIds=[MISSING], includeAuthorizedOperations=True)
    case("ConsumerGroupDescribe", "existing", first=join, groupIds=[MODERN], includeAuthorizedOperations=True)
    case("DeleteGroups", "missing", groupsNames=[MISSING])
    case("DeleteGroups", "existing", groupsNames=[DOOMED], undo=if_done(lambda: commit(DOOMED)))
    for label, name, undo in (("missing", MISSING, None), ("existing", DOOMED, if_done(lambda: create(DOOMED)))):
        case("DeleteTopics", label, since=5, undo=undo, timeoutMs=20_000, topicNames=[name], topics=[{"name": name}])
        case("DeleteTopics", f"{label} by id", since=6, undo=undo, timeoutMs=20_000, topics=lambda _, name=name: [{"name": None, "topicId": id_of(name)}])


def define(token):
    """Fills CASES."""
    for label, name in (("existing", THERE), ("missing", MISSING)):
        of_topics(name, f"{label} topic")
        of_groups_and_transactions(name, label)
        of_share_groups(name, f"{label} topic")
    of_share_sessions()
    of_streams_groups_and_telemetry()
    of_configs()
    of_the_cluster()
    of_tokens(token)
    of_changes_and_lists()
