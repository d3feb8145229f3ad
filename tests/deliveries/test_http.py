"""Deliveries to endpoints and functions."""

import hmac
import itertools
import json
import socket
import ssl
import subprocess
import sys
import threading
from base64 import b64decode, b64encode

import pytest
from calls import (
    REGION,
    assert_sigv4,
    aws_options,
    deliver,
    has_letters,
    letters,
    settled,
)
from harness import CACHE, PATIENCE_S, eventually, register, secret_file
from programs import Program
from rig import shows

OK = (200, "")
ORDER = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "card", "type": "string"}]}
ORDER_BYTES = b"\x0e\x0ehunter2"


def records(call):
    found = call.json()["records"]
    return found if isinstance(found, list) else next(iter(found.values()))


def values(call):
    return [b64decode(record["value"]).decode() for record in records(call)]


def received(endpoint, count):
    """Waits for `count` different records, and returns them in the order of their first arrival."""

    def attempt():
        found = {(record["partition"], record["offset"]): record for call in endpoint.calls for record in records(call)}
        assert len(found) >= count
        return list(found.values())

    return eventually(attempt)


def test_the_event_is_lambdas_for_msk_and_powertools_parses_it(laptop, endpoint):
    from aws_lambda_powertools.utilities.parser.models import KafkaMskEventModel

    headers = [("trace", "hé"), ("trace", None)]
    name = deliver(laptop, [{"key": "k", "value": "v", "headers": headers, "timestamp": 1_700_000_000_000}], "--http", endpoint.url)
    common = {"topic": name, "partition": 0, "timestamp": 1_700_000_000_000, "timestampType": "CREATE_TIME"}
    first = {"offset": 0, "key": "aw==", "value": "dg==", "headers": [{"trace": [104, -61, -87]}, {"trace": []}]}
    assert received(endpoint, 1) == [common | first]
    event = KafkaMskEventModel.model_validate_json(endpoint.calls[0].body)
    assert (event.bootstrapServers, event.records[f"{name}-0"][0].value) == ([laptop.bootstrap], "v")
    laptop.produce(name, [{"timestamp": common["timestamp"]}])
    assert received(endpoint, 2)[1] == common | {"offset": 1, "headers": []}


def test_plain_json_is_filtered_batched_and_signed(laptop, endpoint):
    key = bytes(range(32))
    options = ["--signing-key-file", secret_file(laptop, f"whsec_{b64encode(key).decode()}\n"), "--event", "json"]
    options += ["--bearer-token-file", secret_file(laptop, "hunter2"), "--batch-records", 2, "--window", "300s"]
    options += ["--filter", '{"value": {"n": [{"numeric": [">", 0]}]}}']
    endpoint.answer = lambda _: (503, "") if len(endpoint.calls) == 1 else OK
    name = deliver(laptop, ['{"n": 0}', '{"n": 1}'], "--http", f"{endpoint.url}/hook?a=b", *options, wait="1s")
    laptop.produce(name, [f'{{"n": {n}}}' for n in (2, 3, 4)])
    received(endpoint, 4)
    batches = {call.headers["webhook-id"]: [record["value"]["n"] for record in records(call)] for call in endpoint.calls}
    assert list(batches.values()) == [[1, 2], [3, 4]]
    for call in endpoint.calls:
        signed = f"{call.headers['webhook-id']}.{call.headers['webhook-timestamp']}.".encode() + call.body
        assert call.headers["webhook-signature"] == "v1," + b64encode(hmac.digest(key, signed, "sha256")).decode()
        assert (call.path, call.headers["Authorization"]) == ("/hook?a=b", "Bearer hunter2")


@pytest.mark.parametrize("form", ["raw", "json", "source"])
def test_records_with_schemas_take_the_chosen_form(laptop, endpoint, form):
    avro = register(laptop, "pushed-avro", ORDER)
    proto = register(laptop, "pushed-proto", 'syntax = "proto3"; message A {} message B { int32 n = 1; }', "PROTOBUF")
    key = b"\x02\x02\x08\x05"
    deliver(laptop, [{"key": proto + key, "value": avro + ORDER_BYTES}], "--http", endpoint.url, "--schema-format", form, "--schema-subject=*")
    (record,) = received(endpoint, 1)
    expected = {
        "raw": [(proto + key, None), (avro + ORDER_BYTES, None)],
        "json": [(b'{"n":5}', "JSON"), (b'{"id":7,"card":"hunter2"}', "JSON")],
        "source": [(key, "PROTOBUF"), (ORDER_BYTES, "AVRO")],
    }
    for part, tag, (content, kind) in zip(("key", "value"), (proto, avro), expected[form]):
        metadata = kind and {"dataFormat": kind, "schemaId": str(int.from_bytes(tag, "big"))}
        assert (b64decode(record[part]), record.get(f"{part}SchemaMetadata")) == (content, metadata)


@pytest.mark.parametrize("shape", ["--schema-format=raw", "--schema-format=json", "--schema-format=source", "--event=json"])
def test_masks_hold_in_every_shape(laptop, endpoint, shape):
    contents = ["card: hunter2", register(laptop, "pushed-avro", ORDER) + ORDER_BYTES, '{"id": 7, "card": "hunter2"}']
    sent = [{"key": "hunter2", "value": value, "headers": {"card": "hunter2"}} for value in contents]
    masks = ["--omit=value.card", "--omit=key", "--omit=headers.card"]
    name = deliver(laptop, sent, "--http", endpoint.url, shape, "--schema-subject=pushed-avro", *masks)
    for record in received(endpoint, 2):
        value = record["value"] if shape == "--event=json" else json.loads(b64decode(record["value"]))
        assert (value, record.get("key"), record["headers"]) == ({"id": 7}, None, [])
    ((letter, cause),) = letters(laptop, name, 1).items()
    assert "masked" in cause and b"hunter2" not in letter


def test_only_the_records_that_a_handler_fails_on_are_set_aside(laptop, endpoint):
    taken = []

    def handle(call):
        batch, (key,) = values(call), call.json()["records"]
        if "crash" in batch or "huge" in batch:
            return 500 if "crash" in batch else 413, ""
        taken.extend(value for value in batch if value != "named")
        named = [record["offset"] for record, value in zip(records(call), batch) if value == "named"]
        return 200, {"batchItemFailures": [{"itemIdentifier": {"partition": key, "offset": offset}} for offset in named]}

    endpoint.answer = handle
    name = deliver(laptop, ["a", "named", "b", "c", "crash", "d", "huge", "e"], "--http", endpoint.url, "--max-attempts", 2)
    causes = letters(laptop, name, 3)
    assert "batchItemFailures" in causes[b"named"] and "500" in causes[b"crash"] and "too large" in causes[b"huge"]
    eventually(lambda: taken == list("abcde"))
    assert sum(values(call) == ["crash"] for call in endpoint.calls) == 2


@pytest.mark.parametrize("fault", ["cannot be reached", "is slow", "no usable answer", "longer than", "307 Temp", "401 Una", "429 Too"])
def test_an_endpoint_that_takes_nothing_is_waited_for(laptop, endpoint, fault):
    is_mended = threading.Event()
    faults = {
        "is slow": lambda _: is_mended.wait(PATIENCE_S) and None,
        "no usable answer": lambda _: (42, "hunter2"),
        "longer than": lambda _: (200, itertools.repeat(b" " * 65536)),
    }
    endpoint.answer = faults.get(fault, lambda _: (int(fault[:3]), "hunter2", {"Location": "/moved", "Retry-After": 0}))
    if fault == "cannot be reached":
        endpoint.stop()
    options = ["--max-attempts", 1, "--call-timeout", "1s" if fault == "is slow" else "30s"]
    name = deliver(laptop, ["a"], "--http", f"{endpoint.url}/?key=hunter2", *options)
    assert "hunter2" not in shows(laptop, name, fault) + laptop.nodes[1].log()
    taken = []
    endpoint.answer = lambda call: taken.extend(values(call)) or OK
    is_mended.set()
    if fault == "cannot be reached":
        endpoint.start()
    eventually(lambda: "a" in taken)
    assert not has_letters(laptop, name) and {call.path for call in endpoint.calls} == {"/?key=hunter2"}


def test_a_record_that_hangs_while_others_pass_is_set_aside(laptop, endpoint):
    is_overtaken = threading.Event()

    def handle(call):
        if values(call) == ["second"]:
            is_overtaken.set()
        return is_overtaken.wait(PATIENCE_S) and (504, "") if values(call) == ["hang"] else OK

    endpoint.answer = handle
    options = ["--http", endpoint.url, "--max-attempts=1", "--batch-records=1", "--call-timeout=900s"]
    name = deliver(laptop, [{"value": value, "partition": 0} for value in ("hang", "next")], *options, partitions=2)
    received(endpoint, 1)
    laptop.produce(name, [{"value": value, "partition": 1} for value in ("first", "second")])
    assert "takes other records" in letters(laptop, name, 1)[b"hang"]
    received(endpoint, 4)


def test_a_record_beyond_the_age_is_set_aside_without_a_call(laptop, endpoint):
    name = deliver(laptop, [{"value": "old", "timestamp": 1_700_000_000_000}, "new"], "--http", endpoint.url, "--max-age", "1h")
    assert "--max-age" in letters(laptop, name, 1)[b"old"]
    assert [record["offset"] for record in received(endpoint, 1)] == [1]


def test_partitions_are_called_in_parallel_up_to_the_limit(laptop, endpoint):
    is_open, sent = threading.Event(), [{"value": "a", "partition": n % 5} for n in range(10)]
    endpoint.answer = lambda _: is_open.wait(PATIENCE_S) and OK
    name = deliver(laptop, [], "--http", endpoint.url, "--max-calls=3", "--batch-records=1", "--call-timeout=900s", partitions=5)
    laptop.produce(name, sent)
    received(endpoint, 3)
    shows(laptop, name, "running")
    assert [record["offset"] for record in received(endpoint, 3)] == [0, 0, 0]
    is_open.set()
    received(endpoint, 10)


def test_stuck_partitions_with_more_records_than_memory_delay_no_other(new_cluster, endpoint):
    cluster, stuck, taken = new_cluster(settings={"delivery.memory.bytes": 16 << 20}), set(range(1, 12)), {n: [] for n in range(12)}

    def handle(call):
        batch = records(call)
        if batch[0]["partition"] in stuck:
            return 503, ""
        taken[batch[0]["partition"]] += [record["offset"] for record in batch]
        return OK

    endpoint.answer = handle
    sent = [{"value": "x" * 10_000, "partition": partition} for partition in stuck for _ in range(50)]
    name = deliver(cluster, sent, "--http", endpoint.url, partitions=12)
    eventually(lambda: {records(call)[0]["partition"] for call in endpoint.calls} == stuck)
    cluster.produce(name, [{"value": "free", "partition": 0}] * 50)
    eventually(lambda: 49 in taken[0])
    stuck.clear()
    eventually(lambda: all(list(dict.fromkeys(offsets)) == list(range(50)) for offsets in taken.values()))


def test_the_kill_of_a_node_in_a_call_keeps_the_order_and_loses_nothing(new_cluster, endpoint):
    cluster, is_killed, taken = new_cluster(nodes=3), threading.Event(), {n: [] for n in range(3)}

    def handle(call):
        batch = records(call)
        if batch[-1]["offset"] >= 50 and not is_killed.is_set():
            return is_killed.wait(PATIENCE_S) and None
        taken[batch[0]["partition"]] += [record["offset"] for record in batch]
        return OK

    endpoint.answer = handle
    sent = [{"value": "a", "partition": n % 3} for n in range(300)]
    name = deliver(cluster, sent, "--http", endpoint.url, "--batch-records=7", partitions=3)
    eventually(lambda: sum(record["offset"] == 50 for record in received(endpoint, 1)) == 3)
    caller = eventually(lambda: cluster.nodes[cluster.json("delivery", "describe", name)["partitions"][0]["node"]])
    caller.kill()
    is_killed.set()
    caller.start()
    eventually(lambda: all(99 in offsets for offsets in taken.values()))
    for offsets in taken.values():
        assert list(dict.fromkeys(offsets)) == list(range(100))


def test_a_private_ca_is_trusted_only_when_it_is_named(laptop, new_endpoint, tmp_path):
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out ca -subj /CN=hook"
    command += " -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE"
    subprocess.run(command.split(), cwd=tmp_path, check=True, capture_output=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "ca", tmp_path / "key")
    endpoint = new_endpoint(tls=tls)
    target = ["--http", f"https://localhost:{endpoint.port}"]
    name = deliver(laptop, ["a"], *target)
    shows(laptop, name, "needs --ca-file")
    laptop.weir("delivery", "alter", name, *target, "--ca-file", tmp_path / "ca")
    received(endpoint, 1)


def test_invoke_is_signed_and_only_the_functions_errors_use_up_attempts(laptop, endpoint):
    of_lambda = [(500, {}), (200, "<html>"), (429, {}, {"X-Amzn-ErrorType": "TooManyRequestsException"})]
    of_function = {
        "good": (200, "null"),
        "header": (200, {"errorMessage": "out of memory"}, {"X-Amz-Function-Error": "Unhandled"}),
        "body": (200, {"errorMessage": "total", "errorType": "KeyError"}),
    }
    endpoint.answer = lambda call: of_lambda.pop() if of_lambda else of_function[values(call)[0]]
    target = ["--lambda", f"arn:aws:lambda:{REGION}:1:function:f:$LATEST", "--endpoint", endpoint.url, *aws_options(laptop)]
    name = deliver(laptop, of_function, *target, "--max-attempts=1", "--batch-records=1")
    causes = letters(laptop, name, 2)
    assert "out of memory" in causes[b"header"] and "KeyError: total" in causes[b"body"]
    assert endpoint.calls[0].path == f"/2015-03-31/functions/arn%3Aaws%3Alambda%3A{REGION}%3A1%3Afunction%3Af%3A%24LATEST/invocations"
    assert_sigv4(endpoint.calls[0], "lambda")


HANDLER = """
from aws_lambda_powertools.utilities.batch import BatchProcessor, EventType, process_partial_response
from aws_lambda_powertools.utilities.parser.models import KafkaMskEventModel

def take(record):
    with open("taken", "a") as file:
        print(record.json_value["n"], record.decoded_headers["trace"].decode(), file=file)

def handler(event, context):
    KafkaMskEventModel.model_validate(event)
    return process_partial_response(event, take, BatchProcessor(EventType.Kafka), context)
"""


class Emulator(Program):
    """AWS's emulator of Lambda, with AWS's runtime for Python."""

    def command(self):
        (self.folder / "function.py").write_text(HANDLER)
        self.variables = {"PYTHONPATH": f"{CACHE / 'deliveries'}:{CACHE / 'engines'}"}
        addresses = [f"--runtime-{name}-address=127.0.0.1:{port}" for name, port in zip(("interface-emulator", "api"), self.ports)]
        return [CACHE / "lambda/aws-lambda-rie", *addresses, sys.executable, "-m", "awslambdaric", "function.handler"]

    def is_ready(self):
        with socket.create_connection(("127.0.0.1", self.ports[0])):
            return True


@pytest.mark.engines
def test_powertools_in_the_emulator_takes_our_events(laptop):
    with Emulator() as emulator:
        sent = [{"value": value, "headers": {"trace": "hé"}} for value in ('{"n": 1}', "{}", '{"n": 2}')]
        target = ["--lambda", "function", "--endpoint", emulator.url, *aws_options(laptop)]
        name = deliver(laptop, sent, *target, "--max-attempts=2", "--call-timeout=300s")
        assert "BatchProcessingError" in letters(laptop, name, 1)[b"{}"]
        settled(laptop, name)
        assert (emulator.folder / "taken").read_text() == "1 hé\n2 hé\n"
