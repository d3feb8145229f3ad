"""The topics that requests by hand name, and their ids."""

from answers import answer
from outcome import until

NOBODY = "00000000-0000-0000-0000-00000000002a"
IDS = {}


def topic(name, **more):
    return {"name": name, "numPartitions": 1, "replicationFactor": 1, **more}


def make(*names, partitions=1):
    """Creates topics for requests, and waits until they have leaders."""
    answer("CreateTopics", 5, timeoutMs=20_000, topics=[topic(name, numPartitions=partitions) for name in names])
    look_up(*names)


def look_up(*names):
    """Waits until the topics have leaders, and notes their ids."""
    def step():
        topics = answer("Metadata", 12, topics=[{"name": name} for name in names], allowAutoTopicCreation=False)["topics"]
        IDS.update({each["name"]: each["topicId"] for each in topics})
        return all(each["errorCode"] == 0 and all(partition["errorCode"] == 0 for partition in each["partitions"]) for each in topics)
    until(f"leaders of {names}", step)


def id_of(name):
    return IDS.get(name, NOBODY)
