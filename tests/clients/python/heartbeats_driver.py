"""The answers to members of the consumer protocol (KIP-848), field by field: each step of a rebalance, each refusal, offsets, and classic members.

Each version of ConsumerGroupHeartbeat has groups of its own. The members ask for the range assignor, which has one answer for members with these ids.
"""

import re
import struct

from answers import answer, ask
from answers_topics import IDS, NOBODY, id_of, make
from outcome import line, until

NAME = "heartbeats"
OTHER = f"{NAME}-other"
GROUP_RESOURCE = 32
LEAVE, LEAVE_FOR_NOW = -1, -2
# Ends of expressions, where RE2 differs from other engines: first those that it takes, then those that it refuses.
EXPRESSIONS = (r"(?i)OTHER", r"\Qother\E", r"[[:alpha:]]+", r"\pL+", r"\p{Greek}*other", r"[^\p{Lu}]{5}", r"(?P<name>other)\z", r"[\w-.]{5}", r"o[a-z&&x]her", r"[[o]ther", r"[+--o]ther",
               r"other{", r"other{,3}", r"${name}", r"other\>", r"\157ther", r"\x{6f}ther", r"é?other", r"[éo]ther", r"\_?other", r"(?s).ther", r"(?U)o.{3}r",
               "(", "[a", "a)", "a\\", "(?=a)", "a**", "a++", r"(a)\1", "a{1001}", "a{2,1}", "(?x)other", r"\u006fther", r"other\Z")


def tidy(value, field=""):
    """Names topics instead of their ids, hides member ids that the broker made, and sorts the lists that Kafka keeps in hash tables."""
    if isinstance(value, dict):
        return {name: tidy(each, name) for name, each in value.items()}
    if isinstance(value, list):
        tidied = [tidy(each) for each in value]
        return sorted(tidied, key=repr) if field in ("members", "topicPartitions", "partitions", "subscribedTopicNames") else tidied
    if field == "topicId":
        return next((name for name, known in IDS.items() if known == value), value)
    return "MADE" if field == "memberId" and re.fullmatch(r"[\w-]{22}", value or "") else value


class Group:
    """A group for each version, or one for the latest alone. Its sessions outlast the driver, and its heartbeat interval is not the broker's."""

    def __init__(self, name, only_latest=False):
        self.name, self.since = name, int(only_latest)
        self.id = f"{NAME}-{name}" if only_latest else f"{NAME}-{name}-v{{v}}"
        self.latest = self.id.format(v=1)
        configs = [{"name": "consumer.session.timeout.ms", "value": "60000"}, {"name": "consumer.heartbeat.interval.ms", "value": "7000"}]
        groups = [{"resourceType": GROUP_RESOURCE, "resourceName": self.id.format(v=version)} for version in range(self.since, 2)]
        answer("IncrementalAlterConfigs", 1, resources=[{**group, "configs": configs} for group in groups])
        # Kafka's coordinator hears of a change after Metadata shows it, but before Metadata shows the next one.
        for step in (1, 2):
            make(f"{NAME}-after-{name}-{step}")

    def beat(self, case, member, epoch, owned=None, **fields):
        if owned is not None:
            fields["topicPartitions"] = [{"topicId": id_of(topic), "partitions": partitions} for topic, partitions in owned.items()]
        return ask("ConsumerGroupHeartbeat", f"{self.name}, {case}", tidy=tidy, **{"since": self.since, "groupId": self.id, "memberId": member, "memberEpoch": epoch, **fields})

    def join(self, case, member, epoch=0, **fields):
        return self.beat(case, member, epoch, **{"rebalanceTimeoutMs": 60_000, "subscribedTopicNames": [NAME], "serverAssignor": "range", "topicPartitions": [], **fields})

    def describe(self, case):
        return ask("ConsumerGroupDescribe", f"{self.name}, {case}", tidy=tidy, groupIds=[self.id], includeAuthorizedOperations=True)

    def commit(self, case, member, epoch, partition=0, **fields):
        ask("OffsetCommit", f"{self.name}, {case}", groupId=self.latest, memberId=member, generationIdOrMemberEpoch=epoch, **fields, topics=[
            {"name": NAME, "topicId": id_of(NAME), "partitions": [{"partitionIndex": partition, "committedOffset": 5, "committedMetadata": case}]}])

    def committed(self, case, member, epoch):
        ask("OffsetFetch", f"{self.name}, {case}", since=9, groups=[
            {"groupId": self.latest, "memberId": member, "memberEpoch": epoch, "topics": [{"name": NAME, "topicId": id_of(NAME), "partitionIndexes": [0, 3]}]}])

    def classic(self, api, case, version, **fields):
        """A request of the classic protocol, which is sent once, because it changes the group."""
        return ask(api, f"{self.name}, {case}", since=version, tidy=tidy, groupId=self.latest, **fields)[version]


def invalid_requests():
    group = Group("invalid")
    for case, fields in {
        "no group": {"groupId": ""}, "a blank group": {"groupId": " "}, "an empty instance": {"instanceId": ""}, "an empty rack": {"rackId": ""},
        "no rebalance timeout": {"rebalanceTimeoutMs": -1}, "null for partitions": {"topicPartitions": None}, "partitions": {"owned": {NAME: [0]}},
        "no subscription": {"subscribedTopicNames": None}, "an unknown assignor": {"serverAssignor": "no-such"}, "an empty assignor": {"serverAssignor": ""},
        "an assignor in capitals": {"serverAssignor": "RANGE"},
    }.items():
        group.join(f"joins with {case}", "a", **fields)
    for epoch in (1, LEAVE, LEAVE_FOR_NOW, -3):
        group.beat(f"no member id in epoch {epoch}", "", epoch)
        group.beat(f"no such group in epoch {epoch}", "a", epoch)
    group.beat("no such group for an instance", "a", LEAVE_FOR_NOW, instanceId="one")
    group.describe("was never made")
    ask("ConsumerGroupDescribe", "no groups", groupIds=[])
    ask("ConsumerGroupDescribe", "no name", groupIds=[""])
    ask("ConsumerGroupDescribe", "twice in one", groupIds=[group.latest] * 2)
    group.join("joins with a broken expression", "a", since=1, subscribedTopicRegex="(")
    group.join("joins without a member id", "")


def rebalance():
    group = Group("rebalance")
    first = group.join("a joins", "a", rackId="rack")[1]["memberEpoch"]
    group.beat("a acknowledges", "a", first, {NAME: [0, 1, 2, 3]})
    group.beat("a has no news", "a", first)
    group.join("a sends all fields", "a", first, owned={NAME: [0, 1, 2, 3]})
    group.describe("stable")
    group.commit("in the epoch", "a", first)
    second = group.join("b joins", "b")[1]["memberEpoch"]
    group.describe("b waits")
    group.beat("a is told to revoke", "a", first)
    group.beat("a has not revoked", "a", first, {NAME: [0, 1, 2, 3]})
    group.beat("b still waits", "b", second, {})
    group.describe("a revokes")
    ask("ListGroups", "reconciling", since=4, only=group.latest, statesFilter=["reconciling"])
    group.commit("while it revokes", "a", first, partition=3)
    group.beat("a has revoked", "a", first, {NAME: [0, 1]})
    group.beat("a lost that answer", "a", first, {NAME: [0, 1]})
    group.beat("b gets its partitions", "b", second)
    group.describe("stable again")

    group.beat("the epoch before, with partitions of b", "a", first, {NAME: [0, 1, 2]})
    group.beat("the epoch before, without partitions", "a", first)
    group.beat("an epoch to come", "a", second + 1)
    group.beat("an unknown member", "nobody", second)
    group.beat("an unknown member leaves", "nobody", LEAVE)
    group.beat("an unknown topic is owned", "b", second, topicPartitions=[{"topicId": NOBODY, "partitions": [0]}])
    for case, member, epoch in (("the epoch before", "a", first), ("an epoch to come", "a", second + 1), ("no epoch", "a", -1), ("an unknown member", "nobody", second),
                                ("no member", "", -1), ("the epoch", "a", second)):
        group.commit(f"with {case}", member, epoch)
        group.committed(f"with {case}", member, epoch)
    group.commit("a revoked partition with the epoch before", "a", first, partition=3)
    group.committed("with null for a member", None, -1)
    ask("DescribeGroups", "of the consumer protocol", groups=[group.latest])
    ask("DeleteGroups", "with members", groupsNames=[group.latest])
    ask("OffsetDelete", "of a subscribed topic", groupId=group.latest, topics=[{"name": name, "partitions": [{"partitionIndex": 0}]} for name in (NAME, OTHER)])
    for api in ("Heartbeat", "SyncGroup"):
        ask(api, "of a member of the consumer protocol", groupId=group.latest, memberId="a", generationId=second)

    group.join("a joins again", "a", rackId="rack")
    group.beat("b leaves", "b", LEAVE)
    group.describe("assigning")
    third = group.beat("a gets all", "a", second)[1]["memberEpoch"]
    fourth = group.beat("a adds topics", "a", third, subscribedTopicNames=[NAME, OTHER, f"{NAME}-unknown", OTHER])[1]["memberEpoch"]
    group.beat("a changes its rack and timeout", "a", fourth, rackId="another", rebalanceTimeoutMs=50_000)
    group.describe("two topics")
    group.beat("a drops all topics", "a", fourth, subscribedTopicNames=[])
    group.beat("a has revoked all", "a", fourth, {})
    group.beat("a leaves", "a", LEAVE)
    group.describe("empty")
    group.commit("of a simple consumer", "", -1)
    ask("DeleteGroups", "without members", since=2, groupsNames=[group.latest])
    group.committed("deleted", None, -1)


def slow_member():
    group = Group("slow")
    epoch = group.join("a joins", "a", rebalanceTimeoutMs=1)[1]["memberEpoch"]
    later = group.join("b joins", "b")[1]["memberEpoch"]
    group.beat("a is told to revoke", "a", epoch)
    for version in (0, 1):
        until("the end of a", lambda version=version: len(answer("ConsumerGroupDescribe", version, groupIds=[group.id])["groups"][0]["members"]) == 1)
    group.beat("a has revoked too late", "a", epoch, {NAME: [0, 1]})
    group.beat("b gets all", "b", later)


def static_members():
    group = Group("static")
    epoch = group.join("a joins", "a", instanceId="one")[1]["memberEpoch"]
    group.join("b takes an instance in use", "b", instanceId="one")
    for case, in_epoch in (("beats", epoch), ("leaves", LEAVE), ("leaves for now", LEAVE_FOR_NOW)):
        group.beat(f"b {case} as the instance of a", "b", in_epoch, instanceId="one")
        group.beat(f"a {case} as an unknown instance", "a", in_epoch, instanceId="two")
    group.commit("as another instance", "a", epoch, since=9, groupInstanceId="two")
    group.beat("a leaves for now", "a", LEAVE_FOR_NOW, instanceId="one")
    group.describe("a is away")
    group.beat("a beats while it is away", "a", epoch, instanceId="one")
    group.commit("while it is away", "a", epoch, since=9)
    group.join("b replaces a", "b", instanceId="one")
    group.describe("replaced")
    group.beat("a is fenced", "a", epoch, instanceId="one")
    group.commit("of the replaced member", "a", epoch, since=9, groupInstanceId="one")
    group.commit("of the new member", "b", epoch, since=9, groupInstanceId="one")
    group.join("c joins", "c", instanceId="two")
    group.join("d joins", "d")
    group.beat("b leaves for good", "b", LEAVE, instanceId="one")
    group.classic("LeaveGroup", "removed by an administrator", 5, members=[
        {"memberId": "d", "groupInstanceId": "two"}, {"groupInstanceId": "two"}, {"groupInstanceId": "no-such"}, {"memberId": "nobody"}])
    group.describe("one is left")


def expression():
    group = Group("expression", only_latest=True)
    matching = {"subscribedTopicRegex": f"{NAME}-o.*r", "serverAssignor": None}
    epoch = group.join("a joins", "a", subscribedTopicNames=None, **matching)[1]["memberEpoch"]
    until("the topics of the expression", lambda: answer("ConsumerGroupDescribe", 1, groupIds=[group.id])["groups"][0]["groupEpoch"] > epoch)
    epoch = group.beat("a gets the topics", "a", epoch)[1]["memberEpoch"]
    group.join("b joins with names and the same expression", "b", **matching)
    group.describe("resolved")
    ask("OffsetDelete", "of a matching topic", groupId=group.latest, topics=[{"name": OTHER, "partitions": [{"partitionIndex": 0}]}])
    group.beat("a drops the expression", "a", epoch, subscribedTopicRegex="")
    group.describe("dropped")


def deleted_topic():
    """A topic of an expression is deleted. Epochs are not compared: they depend on the moment of the next search for topics."""
    doomed = f"{NAME}-doomed"
    make(doomed)
    member = {"groupId": Group("deleted", only_latest=True).id, "memberId": "a"}
    epoch = answer("ConsumerGroupHeartbeat", 1, **member, rebalanceTimeoutMs=60_000, subscribedTopicRegex=f"{NAME}(-doomed)?", topicPartitions=[])["memberEpoch"]

    def next_assignment():
        answered = answer("ConsumerGroupHeartbeat", 1, **member, memberEpoch=epoch)
        return answered["assignment"] and tidy(answered)
    before = until("the topics of the expression", next_assignment)
    epoch = before["memberEpoch"]
    answer("DeleteTopics", 5, topicNames=[doomed], timeoutMs=20_000)
    line("deleted topic", f"{before['assignment']}, then {until('the loss of the topic', next_assignment)['assignment']}")


def syntax():
    """The topics of an expression, or its refusal. Each expression also matches the first topic, so that its resolution shows."""
    for number, tail in enumerate(EXPRESSIONS):
        member = {"groupId": f"{NAME}-syntax-{number}", "memberId": "a"}
        joined = answer("ConsumerGroupHeartbeat", 1, **member, rebalanceTimeoutMs=60_000, subscribedTopicRegex=f"{NAME}|{NAME}-{tail}", topicPartitions=[])
        if joined["errorCode"]:
            line(f"syntax.{tail}", f"error {joined['errorCode']}")
            continue
        assignment = until("topics", lambda: answer("ConsumerGroupHeartbeat", 1, **member, memberEpoch=joined["memberEpoch"])["assignment"])
        line(f"syntax.{tail}", [each["topicId"] for each in tidy(assignment)["topicPartitions"]])


def embedded(*partitions, owned=None):
    """A classic member's assignment of these partitions, or its subscription if `owned` is given. Both are of version 1."""
    def listed(numbers):
        return struct.pack(f">ih{len(NAME)}si{len(numbers)}i", 1, len(NAME), NAME.encode(), len(numbers), *numbers) if numbers else struct.pack(">i", 0)
    if owned is None:
        return struct.pack(">h", 1) + listed(partitions) + struct.pack(">i", -1)
    return struct.pack(f">hih{len(NAME)}si", 1, 1, len(NAME), NAME.encode(), -1) + listed(owned)


def classic_join(group, case, member="", owned=(), protocol="range", **fields):
    return group.classic("JoinGroup", case, 9, **{"memberId": member, "groupInstanceId": "old", "protocolType": "consumer", "sessionTimeoutMs": 60_000,
                         "rebalanceTimeoutMs": 60_000, "protocols": [{"name": protocol, "metadata": embedded(owned=owned)}], **fields})


def migration():
    group = Group("migration", only_latest=True)
    joined = classic_join(group, "old makes the group")
    old = {"memberId": joined["memberId"], "groupInstanceId": "old", "generationId": joined["generationId"]}
    everything = [{"memberId": old["memberId"], "assignment": embedded(0, 1, 2, 3)}]
    group.classic("SyncGroup", "old assigns", 5, **old, protocolType="consumer", protocolName="range", assignments=everything)
    group.beat("a beats in a classic group", "a", 1)
    epoch = group.join("a upgrades the group", "a")[1]["memberEpoch"]
    group.describe("upgraded")
    group.classic("Heartbeat", "old is told to join", 4, **old)
    group.commit("of old before it joins", old["memberId"], old["generationId"])
    classic_join(group, "old joins with all partitions", old["memberId"], owned=(0, 1, 2, 3))
    group.classic("SyncGroup", "old is told to revoke", 5, **old, protocolType="consumer", protocolName="range")
    group.classic("Heartbeat", "old is told to join again", 4, **old)
    stale, old["generationId"] = old["generationId"], classic_join(group, "old has revoked", old["memberId"], owned=(0, 1))["generationId"]
    group.classic("SyncGroup", "old names another protocol", 5, **old, protocolType="consumer", protocolName="other")
    group.classic("SyncGroup", "old gets its share", 5, **old, protocolType="consumer", protocolName="range")
    group.classic("Heartbeat", "old is in time", 4, **old)
    group.classic("Heartbeat", "old has a stale generation", 4, **{**old, "generationId": stale})
    group.classic("Heartbeat", "a stranger has the instance of old", 4, **{**old, "memberId": "nobody"})
    group.commit("of old with a stale generation", old["memberId"], stale, partition=3)
    group.commit("of old with a generation to come", old["memberId"], 99)
    group.beat("a gets its share", "a", epoch)
    group.describe("mixed")
    classic_join(group, "a stranger has another assignor", groupInstanceId="new", protocol="other")
    classic_join(group, "a stranger is no consumer", groupInstanceId="new", protocolType="connect")
    classic_join(group, "a stranger has a broken subscription", groupInstanceId="new", protocols=[{"name": "range", "metadata": b"m"}])
    classic_join(group, "a stranger needs a member id", groupInstanceId=None)
    group.beat("a leaves", "a", LEAVE)
    group.describe("downgraded")
    ask("DescribeGroups", "downgraded", groups=[group.latest])
    group.classic("Heartbeat", "old after the downgrade", 4, **old)
    old["generationId"] = classic_join(group, "old joins the classic group", old["memberId"], owned=(0, 1))["generationId"]
    group.classic("SyncGroup", "old assigns again", 5, **old, protocolType="consumer", protocolName="range", assignments=everything)
    group.join("b takes the instance of old", "b", instanceId="old", serverAssignor=None)
    group.describe("old is replaced")


def no_migration():
    for name, fields, assignment in (("connect", {"protocolType": "connect"}, b"a"), ("broken", {}, b"a"), ("user-data", {}, embedded(0)[:-4] + struct.pack(">ib", 1, 7))):
        group = Group(name, only_latest=True)
        joined = classic_join(group, "old makes the group", **fields)
        group.classic("SyncGroup", "old assigns", 5, memberId=joined["memberId"], generationId=joined["generationId"], protocolType=joined["protocolType"], protocolName="range",
                      assignments=[{"memberId": joined["memberId"], "assignment": assignment}])
        group.join("a cannot upgrade the group", "a")


answer("FindCoordinator", 4, coordinatorKeys=[NAME])
make(NAME, partitions=4)
make(OTHER)
for section in (invalid_requests, rebalance, slow_member, static_members, expression, deleted_topic, syntax, migration, no_migration):
    section()
