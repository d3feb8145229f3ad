"""For each action in the table of routes: the state that it needs, its fields, and a way to see its effect."""

from collections.abc import Callable
from dataclasses import dataclass

import scenes
from harness import eventually


@dataclass(frozen=True)
class Case:
    """NAME in a text stands for the one name of the case's topic, group, subject or user; URL for a closed port."""

    # Takes the cluster and the name. Its result is kept until the case ends. A dictionary names parts of the address.
    prepare: Callable
    # The fields of the form, as a query.
    fields: str
    # A command whose output the action changes.
    probe: str
    # The rights that the action needs beside that of its row. For a `Named` row, the first one decides.
    needs: str = ""
    destroys: bool = False


def nothing(_cluster, _name):
    pass


def command(line):
    return lambda cluster, name: cluster.shell(line.replace("NAME", name))


def topic(cluster, name):
    cluster.weir("topic", "create", name)
    cluster.settle()
    cluster.produce(name, ["one"])


def deleted_topic(cluster, name):
    topic(cluster, name)
    cluster.weir("topic", "delete", name)
    cluster.settle()
    return {"change": cluster.json("undo")[0]["id"]}


def dead_letter_topic(cluster, name):
    cluster.weir("topic", "create", f"{name}-origin")
    cluster.weir("topic", "create", name)
    cluster.settle()
    origin = {"topic": f"{name}-origin", "partition": "0", "offset": "0"}
    cluster.produce(name, [{"value": "one", "headers": {f"__connect.errors.{key}": it for key, it in origin.items()}}])


def group(cluster, name):
    topic(cluster, name)
    scenes.commit(cluster, name, name, [0])


def queue(cluster, name):
    cluster.weir("queue", "create", name)
    cluster.settle()
    cluster.produce(name, ["one"])


def dead_letter(cluster, name):
    scenes.queue_with_dead_letters(cluster, name, ["one"])


def delivery(cluster, name):
    topic(cluster, name)
    scenes.delivery(cluster, name, name)


def paused_delivery(cluster, name):
    delivery(cluster, name)
    cluster.weir("delivery", "pause", name)


def delivery_with_dead_letter(cluster, name):
    """The topic's record is no JSON, and so cannot be masked."""
    topic(cluster, name)
    scenes.delivery(cluster, name, name, "--from", "beginning", "--omit", "card")
    eventually(lambda: cluster.json("delivery", "describe", name)["counts"]["dead_letters"] == 1)


def transaction(cluster, name):
    topic(cluster, name)
    return scenes.open_transaction(cluster, name, name)


def subject(cluster, name):
    scenes.register(cluster, name, '"int"')


user = command("weir user create NAME")

RECORDS = "weir consume NAME --from earliest --exit-at-end"
TOPICS = "weir topic list NAME"
GROUPS = "weir group list NAME"
DELIVERY = "weir delivery describe NAME -o json | grep -Eo '\"(name|paused|window)\"' || true"
SUBJECTS = "weir schema list NAME"
QUERIES = "weir consume __weir_queries --from earliest --exit-at-end -o json | grep NAME || true"
USERS = "weir user list"
ACLS = "weir acl list NAME"
QUOTAS = "weir quota list --for-user NAME"
# An owner also writes dead letters.
OF_OWNER = "Topic(Read) Topic(Write) Topic(Create)"
QUOTA = "for-user=NAME&quota=producer_byte_rate"
PASSWORD = "password=a-new-password&again=a-new-password"
LOGIN = "WEIR_PASSWORD=a-new-password weir topic list --user NAME; echo $?"

CASES = {
    "moves/{topic}/{partition}/cancel": Case(scenes.slow_move, "", "weir partition moves", destroys=True),
    "undo/{change}": Case(deleted_topic, "", TOPICS),
    "new-topic": Case(nothing, "name=NAME", TOPICS, "Topic(Create)"),
    "topics/{topic}/change": Case(topic, "retention.ms=400d", "weir config get topic NAME"),
    "topics/{topic}/grow": Case(topic, "partitions=2", TOPICS, destroys=True),
    "topics/{topic}/replicas": Case(
        topic, "replicas=2", TOPICS, "Topic(DescribeConfigs) Topic(Describe) Cluster(DescribeConfigs)", destroys=True
    ),
    "topics/{topic}/trim": Case(topic, "before=1", RECORDS, destroys=True),
    "topics/{topic}/delete": Case(topic, "", TOPICS, destroys=True),
    "topics/{topic}/write": Case(topic, "value=two", RECORDS),
    "topics/{topic}/records/{partition}/{offset}/again": Case(topic, "", RECORDS, "Topic(Write)"),
    "topics/{topic}/redrive": Case(
        dead_letter_topic, "to=NAME-origin&at-least-once=on", RECORDS.replace("NAME", "NAME-origin"), "Topic(Write) Group(Read)"
    ),
    "topics/{topic}/dead-letters/{partition}/{offset}/retry": Case(
        dead_letter_topic, "at-least-once=on", RECORDS.replace("NAME", "NAME-origin"), "Topic(Write) Group(Read)"
    ),
    "topics/{topic}/dead-letters/{partition}/{offset}/discard": Case(
        dead_letter_topic, "", "weir topic redrive NAME --to NAME-origin --dry-run", "Group(Read)", destroys=True
    ),
    "groups/{group}/reset": Case(group, "to=latest", GROUPS, "Topic(Read)", destroys=True),
    "groups/{group}/delete": Case(group, "", GROUPS, destroys=True),
    "queues/{group}/reset": Case(queue, "to=latest", GROUPS, "Topic(Read)", destroys=True),
    "queues/{group}/delete": Case(queue, "", GROUPS, destroys=True),
    "queues/{group}/redrive": Case(dead_letter, "", "weir queue redrive NAME --dry-run", "Topic(Read) Group(Read) Group(DescribeConfigs)"),
    "transactions/{transaction}/abort": Case(
        transaction, "", "weir transaction list NAME | awk '/Ongoing/ { print $1 }'", destroys=True
    ),
    "new-delivery": Case(topic, "topic=NAME&target=http&http=URL", DELIVERY, OF_OWNER),
    "deliveries/{delivery}/alter": Case(delivery, "window=1s", DELIVERY, OF_OWNER),
    "deliveries/{delivery}/pause": Case(delivery, "", DELIVERY, "Topic(Read)"),
    "deliveries/{delivery}/resume": Case(paused_delivery, "", DELIVERY, "Topic(Read)"),
    "deliveries/{delivery}/redrive": Case(
        delivery_with_dead_letter, "", "weir delivery describe NAME | grep ^redrive || true", "Topic(Read)"
    ),
    "deliveries/{delivery}/delete": Case(delivery, "", DELIVERY, "Topic(Read)", destroys=True),
    "new-schema": Case(nothing, 'subject=NAME&schema="int"', SUBJECTS, "Subject(Write)"),
    "compatibility": Case(nothing, "level=none", "weir schema config"),
    "schemas/{subject}/compatibility": Case(subject, "level=full", "weir schema config NAME"),
    "schemas/{subject}/delete": Case(subject, "", SUBJECTS, destroys=True),
    "sql/save": Case(nothing, "name=NAME&q=select+1", QUERIES, "Queries(Read) Queries(Create)"),
    "sql/delete": Case(scenes.saved_query, "saved=NAME", QUERIES, "Queries(Read)", destroys=True),
    "new-user": Case(nothing, f"name=NAME&{PASSWORD}", USERS),
    "users/{user}/password": Case(user, PASSWORD, LOGIN, destroys=True),
    "users/{user}/delete": Case(user, "", USERS, destroys=True),
    "new-acl": Case(nothing, "principal=NAME&operation=read&topic=NAME", ACLS),
    "acls/delete": Case(
        command("weir acl allow NAME --topic NAME --operation read"),
        "principal=User:NAME&operation=read&topic=NAME&host=*&permission=allow",
        ACLS,
        destroys=True,
    ),
    "new-quota": Case(nothing, f"{QUOTA}&value=1MB", QUOTAS),
    "quotas/delete": Case(command("weir quota set --for-user NAME producer_byte_rate=1MB"), QUOTA, QUOTAS, destroys=True),
}
