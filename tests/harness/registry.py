"""The schema registry of a cluster."""

import json

from .waiting import eventually


def register(cluster, subject, schema, kind="AVRO"):
    """Registers a schema, and returns the five bytes with which its records begin."""
    body = json.dumps({"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": kind})

    def attempt():
        headers = {"Content-Type": "application/json", "Accept": "application/json"}
        answer = cluster.visitor().request("POST", f"/subjects/{subject}/versions", body, headers)
        assert answer.status < 500, answer
        return answer

    answer = eventually(attempt)
    assert answer.status == 200, answer
    return b"\0" + json.loads(answer.body)["id"].to_bytes(4, "big")
