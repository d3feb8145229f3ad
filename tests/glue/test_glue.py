"""Records of AWS's serializer, after `weir schema import` from Glue."""

import json
import uuid
import zlib

import pytest
from harness import eventually, register, unique
from readers import assert_read_everywhere, consumed, over_http, refusal

ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "string"}, {"name": "email", "type": "string"}]}
WITH_NOTE = ORDER | {"fields": [*ORDER["fields"], {"name": "note", "type": "string", "default": ""}]}
OF_JSON = {"type": "object", "properties": {"id": {"type": "string"}, "email": {"type": "string"}}, "required": ["id"]}
# Glue counts Basket, Basket.CountsEntry, Basket.Order, Order.
PROTO = """syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
message Order { string id = 1; string email = 2; google.protobuf.Timestamp at = 3; }
message Basket { map<string, int32> counts = 1; optional string note = 2; message Order { string email = 1; string id = 2; } }"""
ORDERS = [{"id": "a", "email": "ann@shop.test"}, {"id": "b", "email": "bob@shop.test"}]
KINDS = ["AVRO", "JSON", "PROTOBUF"]


def orders(registry, topic, kind):
    """The two ORDERS. The second is compressed, and in Protobuf it is a nested message."""
    schema = {"AVRO": ORDER, "JSON": OF_JSON, "PROTOBUF": PROTO}[kind]
    values = [f'id: "{it["id"]}" email: "{it["email"]}"' if kind == "PROTOBUF" else it for it in ORDERS]
    return [
        registry.serialize(topic, kind, schema, values[0], "Order"),
        registry.serialize(topic, kind, schema, values[1], "Basket.Order", "ZLIB"),
    ]


def delivered(cluster, topic, *options):
    """Runs a delivery to another topic over two records. Returns the values that arrive, and the dead letters."""
    name = unique("delivery")
    target = cluster.topic("target")
    cluster.weir("delivery", "create", name, "--topic", topic, "--to-topic", target, *options)

    def read(topic):
        lines = cluster.weir("consume", topic, "--from", "earliest", "--exit-at-end", "-o", "json", check=False).stdout
        return [json.loads(line) for line in lines.splitlines()]

    return (lambda: [it["value"] for it in read(target)]), (lambda: read(f"{name}.dead-letters"))


@pytest.mark.parametrize("kind", KINDS)
def test_every_reader_decodes_plain_and_compressed_records_after_the_import(laptop, registry, kind):
    topic = laptop.topic()
    records = orders(registry, topic, kind)
    assert [it[:2] for it in records] == [b"\3\0", b"\3\5"]
    laptop.produce(topic, records)
    before = laptop.weir("consume", topic, "--from", "earliest", "--exit-at-end", "--decode", check=False)
    assert "weir schema import glue:" in before.stderr
    assert "weir schema import glue:" in over_http(laptop, topic)[0]["value_error"]

    assert "versions: 1 new" in laptop.weir("schema", "import", registry.source)
    assert_read_everywhere(laptop, topic, ORDERS)
    for order in ORDERS:
        assert consumed(laptop, topic, "--field", f"email={order['email']}") == [order]
    assert "bob@shop.test" in laptop.visitor().get(f"topics/{topic}/records")


def test_a_message_with_a_map_and_an_optional_field_is_decoded(laptop, registry):
    topic = laptop.topic()
    laptop.produce(topic, [registry.serialize(topic, "PROTOBUF", PROTO, 'counts { key: "a" value: 2 } note: ""', "Basket")])
    laptop.weir("schema", "import", registry.source)
    assert consumed(laptop, topic) == [{"counts": {"a": 2}, "note": ""}]


@pytest.mark.parametrize("kind", KINDS)
def test_validation_takes_imported_versions_and_checks_compressed_payloads(laptop, registry, kind):
    topic = laptop.topic(settings={"schema.validation.value": "payload"})
    records = orders(registry, topic, kind)
    assert "weir schema import" in refusal(laptop, topic, records[0])
    laptop.weir("schema", "import", registry.source)
    laptop.produce(topic, records)
    tag = records[1][:18]
    assert "does not fit" in refusal(laptop, topic, tag + zlib.compress(b"\3\xff"))
    assert "corrupt" in refusal(laptop, topic, records[1][:-1])
    assert "decompresses to more than" in refusal(laptop, topic, tag + zlib.compress(bytes(100 << 20)))


@pytest.mark.parametrize("kind", KINDS)
def test_a_delivery_masks_and_filters_and_lets_nothing_out_before_the_import(laptop, registry, kind):
    topic = laptop.topic()
    laptop.produce(topic, orders(registry, topic, kind))
    mask = ["--omit", "email"]
    only_b = ["--filter", json.dumps({"value": {"id": ["b"]}})]
    for options in (mask, only_b):
        values, letters = delivered(laptop, topic, *options)
        eventually(lambda letters=letters: len(letters()) == 2)
        assert values() == [] and "weir schema import" in json.dumps(letters())

    laptop.weir("schema", "import", registry.source)
    values, _ = delivered(laptop, topic, *mask, *only_b)
    [value] = eventually(values)
    assert json.loads(value)["id"] == "b" and "shop.test" not in value


def test_an_import_is_repeated_and_goes_on_beside_versions_that_clients_register_here(laptop, glue, registry):
    topic = laptop.topic()
    subject = f"{topic}-value"
    first = registry.serialize(topic, "AVRO", ORDER, ORDERS[0])
    # The same text has another UUID in each schema.
    twins = [registry.serialize(f"{topic}-twin{number}", "AVRO", ORDER, ORDERS[1]) for number in range(2)]
    glue.client.update_schema(SchemaId={"RegistryName": registry.name, "SchemaName": topic}, Compatibility="FULL_ALL")
    assert str(uuid.UUID(bytes=first[2:18])) in laptop.weir("schema", "import", registry.source, "--dry-run")
    glue.throttled = 3
    assert "versions: 3 new" in laptop.weir("schema", "import", registry.source)
    assert "FULL_TRANSITIVE" in laptop.weir("schema", "config", subject)

    register(laptop, subject, ORDER | {"doc": "of a client of this registry"})
    second = registry.serialize(topic, "AVRO", WITH_NOTE, ORDERS[1] | {"note": "soon"})
    assert laptop.json("schema", "import", registry.source)["versions"] == [{"subject": subject, "version": 3}]
    assert "versions: 0 new, 4 there already" in laptop.weir("schema", "import", registry.source)
    laptop.produce(topic, [first, *twins, second])
    assert_read_everywhere(laptop, topic, [ORDERS[0], ORDERS[1], ORDERS[1], ORDERS[1] | {"note": "soon"}])
    assert len(consumed(laptop, topic, "--field", "id=b")) == 3


def test_the_uuids_survive_a_restart_an_import_from_weir_and_a_link(new_cluster, registry):
    first, imported, linked = new_cluster(), new_cluster(), new_cluster()
    topic = first.topic()
    records = orders(registry, topic, "PROTOBUF")
    first.produce(topic, records)
    first.weir("schema", "import", registry.source, "--keep-names", "--into", "aws")
    first.nodes[1].stop()
    first.nodes[1].start()
    eventually(lambda: consumed(first, topic) == ORDERS)

    imported.weir("schema", "import", first.url)
    imported.weir("topic", "create", topic)
    imported.produce(topic, records)
    assert consumed(imported, topic) == ORDERS

    linked.weir("link", "create", "old", "--from", first.bootstrap)
    eventually(lambda: consumed(linked, topic) == ORDERS)


def test_a_failed_import_names_its_remedy_and_shows_no_secret(laptop, glue, registry):
    def failure(variables, source=registry.source):
        done = laptop.shell(f"{variables} weir schema import {source}", check=False)
        assert done.returncode != 0 and "of-the-tests" not in done.stderr
        return done.stderr

    requests = glue.requests
    assert "aws configure export-credentials" in failure("AWS_ACCESS_KEY_ID=")
    assert "--region" in failure("AWS_REGION=")
    assert "glue:default-registry" in failure("", "glue:")
    assert glue.requests == requests
    assert "InvalidSignatureException" in failure("AWS_SECRET_ACCESS_KEY=wrong")
    assert "the registry's name" in failure("", "glue:missing")
    assert "cannot reach Glue" in failure(f"AWS_ENDPOINT_URL_GLUE={laptop.closed_url}")
