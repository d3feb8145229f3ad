"""Records as clients write them, newer and older ones, byte by byte."""

import struct
import zlib

CASTAGNOLI = []
for remainder in range(256):
    for _ in range(8):
        remainder = remainder >> 1 ^ (0x82F63B78 if remainder & 1 else 0)
    CASTAGNOLI.append(remainder)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CASTAGNOLI[(crc ^ byte) & 255] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def varint(number):
    number, out = (number << 1 ^ number >> 63) & (1 << 64) - 1, b""
    while number > 127:
        out, number = out + bytes([number & 127 | 128]), number >> 7
    return out + bytes([number])


def batch(values, stamp, stamps=None, max_stamp=None, producer=(-1, -1, -1), is_transactional=False):
    """A record batch (magic 2) of records without keys. `max_stamp` is the largest timestamp that its header claims, where that is wrong."""
    stamps = stamps or [stamp] * len(values)
    records = b""
    for index, (value, at) in enumerate(zip(values, stamps)):
        record = b"\0" + varint(at - stamp) + varint(index) + varint(-1) + varint(len(value)) + value + varint(0)
        records += varint(len(record)) + record
    body = struct.pack(">hiqqqhii", 0x10 * is_transactional, len(values) - 1, stamp, max(stamps) if max_stamp is None else max_stamp, *producer, len(values)) + records
    head = struct.pack(">ibI", -1, 2, crc32c(body))
    return struct.pack(">qi", 0, len(head) + len(body)) + head + body


def message_set(values, magic, stamp):
    """A message set as clients before Kafka 0.11 wrote it: magic 0 has no timestamps."""
    out = b""
    for index, value in enumerate(values):
        body = bytes([magic, 0]) + (struct.pack(">q", stamp) if magic else b"") + struct.pack(">ii", -1, len(value)) + value
        out += struct.pack(">qiI", index, len(body) + 4, zlib.crc32(body)) + body
    return out
