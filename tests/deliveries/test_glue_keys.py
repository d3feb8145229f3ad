"""Keys in AWS Glue's format are decoded, also in a target that has other keys already."""

import json
import uuid

from feeds import Feed
from harness import eventually
from rig import described, rows
from test_search import Model

VERSION = uuid.UUID("b7b4a7f0-9c96-4e4a-a687-fb5de9ef0c63")
# The Avro string "ann".
KEY = b"\3\0" + VERSION.bytes + b"\x06ann"


def import_key_schema(cluster, topic):
    """Stores the version as `weir schema import glue:` does."""
    headers = {"Content-Type": "application/json", "Accept": "application/json"}

    def send(method, path, body):
        answer = cluster.visitor().request(method, path, json.dumps(body), headers)
        assert answer.status == 200, answer
        return True

    eventually(lambda: send("PUT", f"/mode/{topic}-key", {"mode": "IMPORT"}))
    send("POST", f"/subjects/{topic}-key/versions", {"schema": '"string"', "version": 1, "guid": str(VERSION)})


def write(cluster, topic, n, key=KEY):
    cluster.produce(topic, [{"key": key, "value": json.dumps({"n": n})}])


def wait_for_records(cluster, name, count):
    described(cluster, name, lambda it: it["counts"]["records"] >= count)


def keys_of(feed, count):
    return [row["_key"] for row in rows(feed.cluster, feed.name, count)]


def test_targets_decode_keys_of_glue_that_follow_other_keys(new_cluster, endpoint):
    cluster = new_cluster()
    feed, index = Feed(cluster, partitions=1), Model(endpoint)
    write(cluster, feed.topic, 1, "bob")
    feed.create()
    cluster.weir("delivery", "create", "index", "--topic", feed.topic, "--opensearch", index.url, "--wait", "0s")
    wait_for_records(cluster, "index", 1)
    keys_of(feed, 1)
    cluster.nodes[1].stop()
    cluster.nodes[1].start()
    feed.command("delete", "--yes")
    feed.create()
    import_key_schema(cluster, feed.topic)
    write(cluster, feed.topic, 2)
    wait_for_records(cluster, "index", 2)
    assert index.documents(feed.topic) == {"bob": {"n": 1}, "ann": {"n": 2}}
    assert keys_of(feed, 2) == ["bob", "ann"]
