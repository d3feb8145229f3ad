"""Kafka's requests and responses at every version, by the definitions that Apache Kafka's own jar carries.

Nothing here knows a message: a request is a dict of the fields that differ from their defaults, a response is a dict of all the fields that its version has, nulls
included. Bytes that the definition does not account for are an error.
"""

import functools
import json
import os
import pathlib
import struct
import uuid
import zipfile

NUMBERS = {"int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "uint32": ">I", "int64": ">q", "float64": ">d"}


def definitions():
    """The definitions of requests and of responses, by the name of the API."""
    cache = pathlib.Path(os.environ.get("WEIR_TESTS_CACHE") or pathlib.Path(__file__).parents[2] / ".cache")
    jar = zipfile.ZipFile(next((cache / "java" / "lib").glob("kafka-clients-*.jar")))
    found = {"request": {}, "response": {}}
    for name in jar.namelist():
        if name.startswith("common/message/") and name.endswith(("Request.json", "Response.json")):
            lines = jar.read(name).decode().splitlines()
            message = json.loads("\n".join(text for text in lines if not text.lstrip().startswith("//")))
            found[message["type"]][message["name"].removesuffix("Request").removesuffix("Response")] = message
    return found["request"], found["response"]


@functools.cache
def versions(text):
    """The versions in `3`, `3-5`, `3+` or `none`."""
    if text == "none":
        return range(0)
    first, _, last = text.rstrip("+").partition("-")
    return range(int(first), 1000 if text.endswith("+") else int(last or first) + 1)


@functools.cache
def camel(name):
    return name[0].lower() + name[1:]


def varint(number):
    out = b""
    while number > 127:
        out, number = out + bytes([number & 127 | 128]), number >> 7
    return out + bytes([number])


class Layout:
    """One message at one version."""

    def __init__(self, message, version):
        self.version, self.fields = version, message["fields"]
        self.structs = {shared["name"]: shared["fields"] for shared in message.get("commonStructs", [])}
        self.is_flexible = version in versions(message["flexibleVersions"])

    def has(self, field, key):
        return self.version in versions(field.get(key, "none"))

    def split(self, fields):
        """The fields of this version: the untagged ones, and the tagged ones by tag."""
        tagged = {field["tag"]: field for field in fields if self.has(field, "taggedVersions")}
        return [field for field in fields if self.has(field, "versions") and field not in tagged.values()], tagged

    def inner(self, field):
        return field.get("fields") or self.structs[field["type"]]

    @staticmethod
    def element(field):
        return {**field, "type": field["type"][2:], "nullableVersions": "none"}

    def default(self, field):
        kind, default = field["type"], field.get("default")
        if default == "null" and self.has(field, "nullableVersions"):
            return None
        if kind in NUMBERS:
            return int(str(default or 0), 0)
        if kind == "string":
            return "" if default == "null" else default or ""
        return {"bool": default in (True, "true"), "uuid": str(uuid.UUID(int=0)), "bytes": b"", "records": None}.get(kind, [] if kind.startswith("[]") else {})

    def encode(self, values, fields=None):
        """The bytes of a request; fields that this version does not have are left out."""
        fields = fields or self.fields
        unknown = values.keys() - {camel(field["name"]) for field in fields}
        assert not unknown, f"no such fields: {unknown}"
        plain, tagged = self.split(fields)
        out = b"".join(self.encode_field(field, values.get(camel(field["name"]), self.default(field))) for field in plain)
        if self.is_flexible:
            sent = {tag: self.encode_field(field, values[camel(field["name"])]) for tag, field in sorted(tagged.items()) if camel(field["name"]) in values}
            out += varint(len(sent)) + b"".join(varint(tag) + varint(len(value)) + value for tag, value in sent.items())
        return out

    def encode_field(self, field, value):
        kind = field["type"]
        if kind in NUMBERS:
            return struct.pack(NUMBERS[kind], value)
        if kind == "bool":
            return bytes([value])
        if kind == "uuid":
            return uuid.UUID(value).bytes
        if kind in ("string", "bytes", "records"):
            value = value.encode() if isinstance(value, str) else value
            return self.encode_length(value, ">h" if kind == "string" else ">i") + (value or b"")
        if kind.startswith("[]"):
            return self.encode_length(value, ">i") + b"".join(self.encode_field(self.element(field), each) for each in value or [])
        if self.has(field, "nullableVersions"):
            return b"\xff" if value is None else b"\1" + self.encode(value, self.inner(field))
        return self.encode(value, self.inner(field))

    def encode_length(self, value, old):
        if self.is_flexible:
            return varint(0 if value is None else len(value) + 1)
        return struct.pack(old, -1 if value is None else len(value))

    def decode(self, data):
        """Every field of a response."""
        reader = Reader(data)
        values = self.decode_struct(reader, self.fields)
        assert not reader.data, f"{len(reader.data)} bytes after the response"
        return values

    def decode_struct(self, reader, fields):
        plain, tagged = self.split(fields)
        values = {camel(field["name"]): self.decode_field(reader, field) for field in plain}
        for _ in range(reader.varint() if self.is_flexible else 0):
            tag, part = reader.varint(), Reader(reader.take(reader.varint()))
            values[camel(tagged[tag]["name"])] = self.decode_field(part, tagged[tag])
            assert not part.data, f"bytes after the tagged field {tag}"
        return values

    def decode_field(self, reader, field):
        kind = field["type"]
        if kind in NUMBERS:
            return reader.number(NUMBERS[kind])
        if kind == "bool":
            return reader.take(1) != b"\0"
        if kind == "uuid":
            return str(uuid.UUID(bytes=reader.take(16)))
        if kind in ("string", "bytes", "records"):
            length = self.decode_length(reader, ">h" if kind == "string" else ">i")
            value = None if length < 0 else reader.take(length)
            return value.decode() if kind == "string" and value is not None else value
        if kind.startswith("[]"):
            length = self.decode_length(reader, ">i")
            return None if length < 0 else [self.decode_field(reader, self.element(field)) for _ in range(length)]
        if self.has(field, "nullableVersions") and reader.number(">b") < 0:
            return None
        return self.decode_struct(reader, self.inner(field))

    def decode_length(self, reader, old):
        return reader.varint() - 1 if self.is_flexible else reader.number(old)


class Reader:
    """The unread rest of some bytes."""

    def __init__(self, data):
        self.data = data

    def take(self, count):
        assert count <= len(self.data), "the response is cut short"
        taken, self.data = self.data[:count], self.data[count:]
        return taken

    def number(self, form):
        return struct.unpack(form, self.take(struct.calcsize(form)))[0]

    def varint(self):
        value, shift = 0, 0
        while True:
            byte, = self.take(1)
            value, shift = value | (byte & 127) << shift, shift + 7
            if byte < 128:
                return value
