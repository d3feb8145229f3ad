"""Compares docs/compatibility.md and the guides' code with the broker, the pinned versions and the examples."""

import re
import socket
import struct
import textwrap

import pytest
from harness import PATIENCE_S, ROOT

COMPATIBILITY = (ROOT / "docs/compatibility.md").read_text()
VERSION = r"\d+\.\d+\.\d+"
KAFKA = ("tests/clients/java/pom.xml", "<kafka.version>")
# For each name on the page: the file that pins it, and the text that precedes the version there.
PINS = {
    "kafka-clients": [KAFKA, ("docs/examples/java/pom.xml", ">kafka-clients<")],
    "confluent-kafka": [
        (f"{folder}/python/requirements.txt", "confluent-kafka==") for folder in ("tests/clients", "tests/schemas", "docs/examples")
    ],
    "kafka-python": [("tests/clients/python/requirements.txt", "kafka-python==")],
    "aiokafka": [("tests/clients/python/requirements.txt", "aiokafka==")],
    "Quix Streams": [("tests/clients/quix/requirements.txt", "quixstreams==")],
    "franz-go": [("tests/clients/go/go.mod", "twmb/franz-go v"), ("docs/examples/go/go.mod", "twmb/franz-go v")],
    "Sarama": [("tests/clients/go/go.mod", "IBM/sarama v"), ("tests/clients/go/sarama-1.43/go.mod", "IBM/sarama v")],
    "kafka-go": [("tests/clients/go/go.mod", "segmentio/kafka-go v")],
    "KafkaJS": [("tests/clients/node/package.json", '"kafkajs"'), ("docs/examples/javascript/package.json", '"kafkajs"')],
    "rdkafka": [("Cargo.lock", 'name = "rdkafka"')],
    "librdkafka": [("Cargo.lock", r'name = "rdkafka-sys"[^+]*\+')],
    "Confluent's Rust client": [("tests/clients/rust/Cargo.lock", 'name = "confluent-kafka"')],
    "Spring Kafka": [("tests/examples/spring/pom.xml", ">spring-kafka<")],
    "Kafka Streams": [KAFKA],
    "Kafka Connect": [KAFKA],
    "Kafka's scripts": [KAFKA],
    "MirrorMaker": [("tests/applications/mirror-maker/pom.xml", ">connect-mirror<")],
    "Flink": [("tests/applications/flink/pom.xml", "<flink.version>")],
    "Flink connector": [("tests/applications/flink/pom.xml", ">flink-connector-kafka<")],
    "Spark": [("tests/applications/spark/pom.xml", "<spark.version>")],
    "Java module": [("tests/testcontainers/java/pom.xml", ">testcontainers-kafka<")],
    "Python module": [("tests/testcontainers/python/requirements.txt", "testcontainers==")],
    "Node module": [("tests/testcontainers/node/package.json", '"@testcontainers/kafka"')],
    "confluent-kafka-go": [("tests/schemas/go/go.mod", "confluent-kafka-go/v2 v")],
    "@confluentinc/schemaregistry": [("tests/schemas/node/package.json", '"@confluentinc/schemaregistry"')],
    "@kafkajs/confluent-schema-registry": [
        (f"{folder}/package.json", '"@kafkajs/confluent-schema-registry"') for folder in ("tests/schemas/node", "docs/examples/javascript")
    ],
    "franz-go's sr": [("tests/schemas/go/go.mod", "pkg/sr v"), ("docs/examples/go/go.mod", "pkg/sr v")],
    "aws-msk-iam-auth": [("tests/clients/secured/pom.xml", ">aws-msk-iam-auth<")],
    "Amazon's Python signer": [("tests/clients/secured/requirements.txt", "signer-python==")],
}


def section(title):
    return COMPATIBILITY.split(f"\n## {title}\n")[1].split("\n## ")[0]


def advertised(address):
    """Returns the lowest and the highest version of each API key, from the answer to ApiVersions of version 0."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), PATIENCE_S) as connection, connection.makefile("rb") as answers:
        # Size, API key, version, correlation id, and no client id.
        connection.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))
        answer = answers.read(*struct.unpack(">i", answers.read(4)))
    # The correlation id, the error code and the number of APIs come first.
    return {key: (lowest, highest) for key, lowest, highest in struct.iter_unpack(">hhh", answer[10:])}


def test_the_apis_are_those_that_the_broker_advertises(laptop):
    descriptions = "".join(file.read_text() for file in (ROOT / "protocol/apis").glob("*.txt"))
    names = {int(key): name for name, key in re.findall(r"^(\w+) key=(\d+)", descriptions, re.MULTILINE)}
    listed = re.findall(r"\b([A-Z]\w+) (\d+)(?:–(\d+))?[,.]", re.search(r"^- .*?\n\n", section("APIs"), re.MULTILINE | re.DOTALL)[0])
    shown = {name: (int(lowest), int(highest or lowest)) for name, lowest, highest in listed}
    assert shown == {names[key]: versions for key, versions in advertised(laptop.bootstrap).items()}


def test_the_versions_of_clients_are_the_pinned_ones():
    pinned = {
        f"{name} {re.search(rf'{before}[^0-9]*({VERSION})', (ROOT / file).read_text())[1]}" for name, pins in PINS.items() for file, before in pins
    }
    assert set(re.findall(rf"(?:\| |, |\()([^|,(]+ {VERSION})", section("Tested clients and tools"))) == pinned


@pytest.mark.parametrize("page", ["docs/guides/clients.md", "docs/guides/testing.md"])
def test_each_block_of_the_guide_is_a_part_of_the_file_that_is_linked_above_it(page):
    guide = ROOT / page
    blocks = re.findall(r"\]\(([^)]+)\):\n\n```\w+\n(.*?)^```", guide.read_text(), re.MULTILINE | re.DOTALL)
    assert 0 < len(blocks) == guide.read_text().count("```") / 2
    for link, block in blocks:
        lines, length = (guide.parent / link).read_text().splitlines(keepends=True), block.count("\n")
        assert any(textwrap.dedent("".join(lines[first : first + length])) == block for first in range(len(lines))), f"{link} lacks:\n{block}"
