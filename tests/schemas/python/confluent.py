"""The serializers of confluent-kafka. tests/src/bin/suites/schemas/driver.rs describes the requests and the answers."""

import json
import sys
import traceback
from base64 import b64decode, b64encode

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    json_format,
    message_factory,
)

HEADER = "__value_schema_id"


def message_class(shape):
    """Returns the class that protoc would generate."""
    pool = descriptor_pool.DescriptorPool()
    for file in descriptor_pb2.FileDescriptorSet.FromString(b64decode(shape["descriptors"])).file:
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(shape["message"]))


def write(client, shape, request):
    value = request["value"]
    conf = {"schema.id.serializer": header_schema_id_serializer} if request["inHeader"] else {}
    if shape["format"] == "PROTOBUF":
        value = json_format.ParseDict(value, message_class(shape)())
        serializer = ProtobufSerializer(type(value), client, conf)
    else:
        name = shape["referenceName"]
        version = client.register_schema_full_response(name, Schema(shape["reference"], shape["format"])).version
        schema = Schema(shape["schema"], shape["format"], [SchemaReference(name, name, version)])
        kind = AvroSerializer if shape["format"] == "AVRO" else JSONSerializer
        serializer = kind(schema_registry_client=client, schema_str=schema, conf=conf)
    context = SerializationContext(shape["topic"], MessageField.VALUE, {})
    payload = serializer(value, context)
    if shape["format"] == "PROTOBUF":
        # A program that reads what it writes has one client, whose cache now has the answer to the registration.
        ProtobufDeserializer(type(value), {}, client)(payload, context)
    header = context.headers.get(HEADER)
    return {"payload": b64encode(payload).decode(), "header": header and b64encode(header).decode()}


def read(client, shape, record):
    headers = {HEADER: b64decode(record["header"])} if record["header"] else {}
    context, payload = SerializationContext(shape["topic"], MessageField.VALUE, headers), b64decode(record["payload"])
    if shape["format"] == "PROTOBUF":
        return json_format.MessageToDict(ProtobufDeserializer(message_class(shape), {}, client)(payload, context))
    kind = AvroDeserializer if shape["format"] == "AVRO" else JSONDeserializer
    return kind(schema_registry_client=client, schema_str=None)(payload, context)


def answer(request):
    try:
        with SchemaRegistryClient({"url": request["url"], "max.retries": 0}) as client:
            if "record" in request:
                return {"ok": read(client, request["shape"], request["record"])}
            return {"ok": write(client, request["shape"], request)}
    except Exception as error:  # noqa: BLE001 (the suite judges every error)
        return {"error": traceback.format_exc(-2), "status": getattr(error, "http_status_code", None)}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
