"""Each way in which Weir decodes the records of a topic's first partition."""

import json
from base64 import b64encode

from harness import eventually


def consumed(cluster, topic, *options, user=None):
    lines = cluster.weir("consume", topic, "--from", "earliest", "--exit-at-end", "--decode", "-o", "json", *options, user=user)
    return [json.loads(line)["value"] for line in lines.splitlines()]


def over_http(cluster, topic, user=None, **parameters):
    path = f"/topics/{topic}/partitions/0/records"
    page = cluster.visitor(user).get(path, {"offset": 0, "format": "schema", **parameters}, headers={"Accept": "application/json"})
    assert page.status == 200, page
    return json.loads(page.body)


def exported(cluster, topic):
    """The console's download of decoded records."""
    page = cluster.visitor().get(f"topics/{topic}/export", format="decoded", order="oldest")
    assert page.status == 200, page
    return [json.loads(line)["value"] for line in page.body.splitlines()]


def assert_read_everywhere(cluster, topic, values):
    assert consumed(cluster, topic) == values
    assert [record.get("value", record) for record in over_http(cluster, topic)] == values
    assert exported(cluster, topic) == values


def refusal(cluster, topic, value):
    """Returns the reason for which a broker rejects a value, as soon as it does."""

    def attempt():
        line = json.dumps({"value": {"base64": b64encode(value).decode()}})
        done = cluster.weir("produce", topic, "--records", input=line, check=False)
        assert done.returncode != 0, "it was written"
        return done.stderr

    return eventually(attempt)
