"""Every field of every answer, at every version that the broker offers, by requests that no client library shapes.

`ask` sends one request at each version in turn and prints a line for each field of the answers: `API.case.field = value`, or the values with their versions where
they differ between versions. `{v}` in a text of the request stands for the version, and a function for what it gives for the version.
"""

import os
import re
import socket
import struct
import uuid
import zlib

from kafka_messages import Layout, definitions
from outcome import line, until

REQUESTS, RESPONSES = definitions()
UUID = "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
NO_ID = str(uuid.UUID(int=0))
# Fields whose values differ from run to run or are worded differently by Weir, by field or by API and field.
NORMAL = {"clusterId", "port", "documentation", "logDir", "totalBytes", "usableBytes", "producerId", "sessionId", "transactionStartTimeMs",
          "ApiVersions.finalizedFeaturesEpoch", "DescribeQuorum.highWatermark", "DescribeQuorum.logEndOffset", "DescribeQuorum.lastFetchTimestamp",
          "DescribeQuorum.lastCaughtUpTimestamp"}
# Fields that are compared elsewhere, API by API and feature by feature.
LEFT_OUT = {"apiKeys", "supportedFeatures", "finalizedFeatures"}
# The fields that tell the elements of an array apart.
LABELS = ("name", "topic", "topicName", "groupId", "key", "resourceName", "partitionIndex", "partition", "index")
# Error codes of a coordinator that is still loading, or whose partitions are still being created.
NOT_YET = {14, 15, 16}
# The filter that matches every ACL.
EVERY_ACL = {"resourceTypeFilter": 1, "resourceNameFilter": None, "patternTypeFilter": 1, "principalFilter": None, "hostFilter": None, "operation": 1, "permissionType": 1}


class Broker:
    """One connection, opened again where the broker closes it."""

    def __init__(self, address):
        host, _, port = address.partition(":")
        self.address, self.stream, self.asked = (host, int(port)), None, 0

    def ask(self, api, version, fields):
        request, response = REQUESTS[api], RESPONSES[api]
        layout = Layout(request, version)
        self.asked += 1
        header = struct.pack(">hhih", request["apiKey"], version, self.asked, 7) + b"answers" + (b"\0" if layout.is_flexible else b"")
        frame = header + layout.encode(fields)
        if self.stream is None:
            self.stream = socket.create_connection(self.address, 30).makefile("rwb")
        try:
            self.stream.write(struct.pack(">i", len(frame)) + frame)
            self.stream.flush()
            length = self.stream.read(4)
        except ConnectionError:
            length = b""
        if len(length) < 4:
            self.stream = None
            return {"connection": "closed"}
        answer = self.stream.read(*struct.unpack(">i", length))
        assert struct.unpack(">i", answer[:4])[0] == self.asked, "an answer to another request"
        layout = Layout(response, version)
        # The header of an answer to ApiVersions has no tagged fields at any version.
        return layout.decode(answer[5 if layout.is_flexible and api != "ApiVersions" else 4:])


BROKER = Broker(os.environ["BOOTSTRAP"].split(",")[0])
OFFERED = {each["apiKey"]: range(each["minVersion"], each["maxVersion"] + 1) for each in BROKER.ask("ApiVersions", 0, {})["apiKeys"]}
CLUSTER_ID = BROKER.ask("Metadata", 2, {"topics": []})["clusterId"]
ASKED = set()


def at(value, version):
    """A part of a request as it is at one version."""
    if callable(value):
        return value(version)
    if isinstance(value, str):
        return value.replace("{v}", str(version))
    if isinstance(value, dict):
        return {name: at(each, version) for name, each in value.items()}
    return [at(each, version) for each in value] if isinstance(value, list) else value


def leaves(api, value, path="", name=""):
    """The innermost fields of an answer, each with its path."""
    if isinstance(value, dict):
        for field, each in value.items():
            if field not in LEFT_OUT:
                yield from leaves(api, each, f"{path}{field}" + "." * isinstance(each, dict), field)
    elif isinstance(value, list) and value and isinstance(value[0], dict):
        label = next((label for label in LABELS if label in value[0]), None)
        labels = [str(each.get(label))[:40] for each in value]
        if label is None or len(set(labels)) < len(labels):
            labels = range(len(value))
        for told, each in zip(labels, value):
            yield from leaves(api, {field: inner for field, inner in each.items() if field != label}, f"{path}[{told}].", name)
    else:
        yield path, plain(api, value, name)


def plain(api, value, name):
    if NORMAL & {name, f"{api}.{name}"} and value not in (None, "", -1, 0):
        return name.upper()
    if name == "records" and value:
        return f"{len(value)} bytes {zlib.crc32(value):08x}"
    return "no id" if value == NO_ID else re.sub(UUID, "UUID", repr(value)).replace(CLUSTER_ID, "CLUSTER")


def codes(value):
    """Every error code in an answer."""
    if isinstance(value, dict):
        return {value.get("errorCode", 0)}.union(*map(codes, value.values()))
    return set().union(*map(codes, value)) if isinstance(value, list) else set()


def answer(api, version, **fields):
    """Returns one answer, and prints no line about it."""
    def step():
        answered = BROKER.ask(api, version, at(fields, version))
        return None if codes(answered) & NOT_YET else answered
    return until(f"a coordinator for {api}", step)


def ask(api, case, since=0, only="", tidy=lambda answered: answered, **fields):
    """Asks at every version, and returns the answers by version.

    Where a request asks for everything, `only` is the prefix of the names that count. `tidy` turns an answer into the one that is printed.
    """
    ASKED.add(api)
    offered = [version for version in OFFERED.get(REQUESTS[api]["apiKey"], ()) if version >= since]
    answers = {version: answer(api, version, **fields) for version in offered}
    by_version, told = "{v}" in repr(fields), {}
    for version, answered in answers.items():
        for path, value in leaves(api, tidy(answered)):
            if by_version:
                path, value = path.replace(f"-v{version}", "-vN"), value.replace(f"-v{version}", "-vN")
            # Other drivers may fill a list at one broker before the other: an empty list does not count then.
            if not only or f"[{only}" in path or ("[" not in path and value != "[]"):
                told.setdefault(path, {}).setdefault(value, []).append(version)
    for path, values in told.items():
        spans = [f"{value} (v{of[0]}-{of[-1]})" if of[1:] else f"{value} (v{of[0]})" for value, of in values.items()]
        line(f"{api}.{case}.{path}", "; ".join(spans) if spans[1:] else next(iter(values)))
    return answers


def not_asked():
    return sorted(api for api, request in REQUESTS.items() if request["apiKey"] in OFFERED and api not in ASKED)
