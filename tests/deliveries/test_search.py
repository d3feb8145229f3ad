"""Deliveries to an index. A test that takes `server` runs against a model of `_bulk`, and by name against OpenSearch."""

import json
import os
import shutil
import subprocess
import time
from base64 import b64encode
from hashlib import sha256

import pytest
from calls import (
    assert_sigv4,
    aws_options,
    deliver,
    has_letters,
    letters,
    settled,
)
from harness import CACHE, eventually, register, secret_file, unique
from mocks import Call
from programs import Program
from rig import shows


class Model:
    """Keeps documents with their versions. The field `n` is a number."""

    def __init__(self, endpoint):
        self.url, self.stored, endpoint.answer = endpoint.url, {}, self.bulk

    def bulk(self, call):
        assert call.body.endswith(b"\n") and call.headers["Content-Type"] == "application/x-ndjson"
        lines, items = map(json.loads, call.body.splitlines()), []
        for line in lines:
            ((action, place),) = line.items()
            items.append({action: self.apply(action, place, None if action == "delete" else next(lines))})
        return 200, {"items": items}

    def apply(self, action, place, document):
        assert 0 < len(place["_id"].encode()) <= 512
        version, old = self.stored.get((place["_index"], place["_id"]), (0, None))
        if document and ("_id" in document or isinstance(document.get("n"), str)):
            return {"status": 400, "error": {"type": "mapper_parsing_exception", "reason": "failed to parse"}}
        if place.get("version", version + 1) <= version or (action == "create" and old):
            reason = f"[{place['_id']}]: version conflict, current version [{version}] is higher or equal to the one provided"
            return {"status": 409, "error": {"type": "version_conflict_engine_exception", "reason": reason}}
        self.stored[place["_index"], place["_id"]] = (place.get("version", version + 1), document)
        return {"status": 200 if old else 201 if document else 404}

    def documents(self, index):
        return {key: document for (name, key), (_, document) in self.stored.copy().items() if name == index and document}


class OpenSearch(Program):
    def command(self):
        home, folder = CACHE / "opensearch/libexec/opensearch", self.folder
        shutil.copytree(home / "config", folder / "config")
        settings = {"discovery.type": "single-node", "network.host": "127.0.0.1", "http.port": self.ports[0]}
        settings |= {"transport.port": self.ports[1], "path.data": folder / "data", "path.logs": folder / "logs"}
        settings["cluster.routing.allocation.disk.threshold_enabled"] = "false"
        (folder / "config/opensearch.yml").write_text("".join(f"{key}: {value}\n" for key, value in settings.items()))
        self.variables = {"HOME": folder, "OPENSEARCH_TMPDIR": folder, "OPENSEARCH_PATH_CONF": folder / "config"}
        self.variables["OPENSEARCH_JAVA_HOME"] = CACHE / "opensearch/lib/jvm"
        self.variables["OPENSEARCH_JAVA_OPTS"] = "-Xms512m -Xmx512m -XX:TieredStopAtLevel=1"
        for needed in ("plugins", "logs"):
            (home / needed).mkdir(exist_ok=True)
        if os.geteuid() != 0:
            return [home / "bin/opensearch"]
        # It does not run as root.
        subprocess.run(["chown", "-R", "nobody", folder, home / "logs"], check=True)
        return ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", home / "bin/opensearch"]

    def ask(self, method, path, body=None):
        status, answer, _ = Call(method, path, {"Content-Type": "application/json"}, body and json.dumps(body)).forward(self.url)
        assert status == 200, answer
        return json.loads(answer)

    def is_ready(self):
        return self.ask("GET", "/_cluster/health")

    def documents(self, index):
        self.ask("POST", f"/{index}/_refresh")
        return {hit["_id"]: hit["_source"] for hit in self.ask("GET", f"/{index}/_search?size=100")["hits"]["hits"]}


@pytest.fixture(scope="module")
def opensearch():
    with OpenSearch() as started:
        yield started


@pytest.fixture
def model(endpoint):
    return Model(endpoint)


@pytest.fixture(params=["model", pytest.param("opensearch", marks=pytest.mark.engines)])
def server(request):
    return request.getfixturevalue(request.param)


def keyed(key, n, **more):
    return {"key": key, "value": None if n is None else json.dumps({"n": n}, indent=1), **more}


def holds(server, index, numbers):
    """Waits for exactly these documents: their `n` by id, or as a sorted list."""

    def attempt():
        found = {key: document["n"] for key, document in server.documents(index).items()}
        assert (found if isinstance(numbers, dict) else sorted(found.values())) == numbers
        return True

    eventually(attempt)


def test_a_key_has_one_document_and_a_late_repetition_changes_nothing(laptop, server, new_endpoint):
    proxy, odd = new_endpoint(lambda call: call.forward(server.url)), [b"", b"\xff", b"k" * 513]
    sent = [keyed("a", 1), keyed("b", 2), keyed("a", 3), keyed("b", None), keyed("c", None), keyed('"\n', 4)]
    name = deliver(laptop, sent + [keyed(key, 5) for key in odd], "--opensearch", proxy.url, "--batch-records", 2)
    expected = {"a": 3, '"\n': 4} | {f"sha256:{sha256(key).hexdigest()}": 5 for key in odd}
    holds(server, name, expected)
    proxy.calls[0].forward(server.url)
    holds(server, name, expected)
    assert not has_letters(laptop, name)


def test_the_null_of_kafka_connect_deletes_a_document(laptop, model):
    nulls = [{"key": "a", "value": "null"}, {"key": "b", "value": '{"schema": null, "payload": null}'}]
    name = deliver(laptop, [keyed("a", 1), keyed("b", 2), *nulls, keyed("c", 3)], "--opensearch", model.url)
    holds(model, name, {"c": 3})
    assert not has_letters(laptop, name)


def test_a_bad_document_is_set_aside_and_its_neighbours_are_not(laptop, server):
    name = deliver(laptop, ['{"n": 1}', '{"n": "one"}', '{"_id": 1}', "[1]", "{", '{"n": 2}'], "--opensearch", server.url)
    causes = letters(laptop, name, 4)
    assert all("mapper_parsing_exception" in causes[value] for value in (b'{"n": "one"}', b'{"_id": 1}'))
    assert all("no JSON object" in causes[value] for value in (b"[1]", b"{"))
    holds(server, name, [1, 2])


def test_a_keyed_index_has_one_delivery_and_another_writers_version_is_reported(laptop, endpoint, model):
    def loses_the_first_answer(call):
        answer = model.bulk(call)
        return answer if len(endpoint.calls) > 1 else None

    endpoint.answer = loses_the_first_answer
    name = deliver(laptop, [keyed("a", 1), keyed("b", 1)], "--opensearch", model.url)
    settled(laptop, name)
    second = ["delivery", "create", f"{name}-2", "--topic", name, "--opensearch", model.url, "--wait", "0s"]
    assert f"delivery redrive {name}" in laptop.weir(*second, check=False).stderr
    laptop.weir(*second, "--index", "other")
    assert "by key" in laptop.weir("delivery", "alter", f"{name}-2", "--index", name, check=False).stderr

    model.stored[name, "a"] = (model.stored[name, "a"][0] + (1 << 20), {"n": 9})
    laptop.produce(name, [keyed("a", 2), keyed("b", 2)])
    assert "version conflict" in letters(laptop, name, 1)[keyed("a", 2)["value"].encode()]
    holds(model, name, {"a": 9, "b": 2})
    shows(laptop, name, '"records": 3', '"dead_letters": 1')


def test_schemas_are_decoded_and_masks_hold_for_documents_and_ids(laptop, server):
    schema = {"type": "record", "name": "R", "fields": [{"name": "n", "type": "long"}, {"name": "card", "type": "string"}]}
    key, value = register(laptop, "indexed-key", '"string"') + b"\x02a", register(laptop, "indexed-value", schema) + b"\x0e\x02x"
    sent, target = [{"key": key, "value": value}], ["--opensearch", server.url, "--schema-subject=*"]
    holds(server, deliver(laptop, sent, *target), {"a": 7})
    name = deliver(laptop, sent, *target, "--omit=value.card", "--hash=key", "--hash-key-file", secret_file(laptop, "k" * 32))
    assert [(len(key), document) for key, document in eventually(lambda: server.documents(name)).items()] == [(64, {"n": 7})]


def test_indexes_by_time_keep_each_record_once_and_wild_times_share_one(laptop, server):
    stem, now_s = unique("index"), int(time.time())
    sent = [keyed("a", n, timestamp=now_s * 1000) for n in (1, 2, None)] + [keyed("a", 3, timestamp=now_s)]
    name = deliver(laptop, sent, "--opensearch", server.url, "--index", stem + "-{yyyy}.{MM}.{dd}")
    holds(server, f"{stem}-1970.01.01", [3])
    laptop.weir("delivery", "alter", name, "--from", "beginning")
    laptop.produce(name, [keyed("a", 4, timestamp=now_s * 1000)])
    settled(laptop, name)
    holds(server, time.strftime(f"{stem}-%Y.%m.%d", time.gmtime(now_s)), [1, 2, 4])
    assert not has_letters(laptop, name)


@pytest.mark.parametrize("way", ["alter", "create"])
def test_the_low_offsets_of_a_topic_that_is_created_again_win(laptop, server, way):
    moment = {"timestamp": int(time.time()) * 1000}
    name = deliver(laptop, [keyed(None, 1, **moment), keyed("a", 2), keyed("a", 3)], "--opensearch", server.url)
    holds(server, name, [1, 3])
    if way == "create":
        laptop.weir("delivery", "delete", name, "--yes")
    laptop.weir("topic", "delete", name, "--yes")
    laptop.weir("topic", "create", name, "--partitions", 1)
    laptop.produce(name, [keyed(None, 4, **moment), keyed("a", 5)])
    laptop.weir("delivery", way, name, "--from", "beginning", "--opensearch", server.url)
    holds(server, name, [1, 4, 5])


def test_a_key_that_moves_when_the_topic_grows_is_still_updated(laptop, server):
    name = deliver(laptop, [keyed("a", n, partition=0) for n in (1, 2, 3)], "--opensearch", server.url, partitions=2)
    holds(server, name, {"a": 3})
    settled(laptop, name)
    laptop.weir("topic", "alter", name, "--partitions", 3)
    laptop.produce(name, [keyed("a", 4, partition=1)])
    holds(server, name, {"a": 4})


def test_throttling_and_nonsense_are_waited_for_and_a_large_request_is_split(laptop, endpoint, model):
    faults, apply, throttled = [(429, {}), (200, "<html>"), (200, {"items": []}), (400, {})], model.apply, {"b": {"status": 429}}
    model.apply = lambda action, place, document: throttled.pop(place["_id"], None) or apply(action, place, document)
    endpoint.answer = lambda call: faults.pop() if faults else (413, "") if call.body.count(b"\n") > 4 else model.bulk(call)
    name = deliver(laptop, [keyed(key, 1) for key in "abcd"], "--elasticsearch", endpoint.url)
    holds(model, name, dict.fromkeys("abcd", 1))
    assert not has_letters(laptop, name)


def test_each_login_reaches_the_server(laptop, new_endpoint):
    def first_call(*login):
        endpoint = new_endpoint()
        Model(endpoint)
        deliver(laptop, [keyed("a", 1)], "--opensearch", f"{endpoint.url}/search/", *login)
        return eventually(lambda: endpoint.calls[0])

    pair = b64encode(b"me:hunter2").decode()
    call = first_call("--basic-user", "me", "--basic-password-file", secret_file(laptop, "hunter2\n"))
    assert call.headers["Authorization"] == f"Basic {pair}" and call.path.startswith("/search/_bulk?")
    assert first_call("--api-key-file", secret_file(laptop, "me:hunter2")).headers["Authorization"] == f"ApiKey {pair}"
    assert_sigv4(first_call("--sigv4", "es", *aws_options(laptop)), "es")


def test_options_that_cannot_work_are_refused_at_once(laptop, endpoint):
    name = laptop.topic()
    refusals = {"--index=Orders": "capitals", "--index=_a": "begins with", "--sigv4=es": "own endpoints", "--omit=value": "no document"}
    for option, words in refusals.items():
        assert words in laptop.weir("delivery", "create", name, "--opensearch", endpoint.url, option, check=False).stderr
    assert not endpoint.calls


@pytest.mark.engines
def test_a_closed_index_and_a_missing_pipeline_are_waited_for(laptop, opensearch):
    index = unique("index")
    opensearch.ask("PUT", f"/{index}", {"settings": {"default_pipeline": index}})
    opensearch.ask("POST", f"/{index}/_close")
    name = deliver(laptop, [keyed("a", 1)], "--opensearch", opensearch.url, "--index", index)
    shows(laptop, name, "pipeline with id")
    opensearch.ask("PUT", f"/_ingest/pipeline/{index}", {"processors": []})
    shows(laptop, name, "index_closed_exception")
    opensearch.ask("POST", f"/{index}/_open")
    holds(opensearch, index, {"a": 1})


@pytest.mark.engines
def test_a_document_that_waits_for_its_pipeline_stays_deleted_and_a_refused_one_is_set_aside(laptop, opensearch):
    index = unique("index")
    opensearch.ask("PUT", f"/{index}", {"settings": {"default_pipeline": index, "gc_deletes": "0s"}})
    sent = [keyed("a", 1), keyed("a", None), keyed("b", 2), keyed("c", 3)]
    name = deliver(laptop, sent, "--opensearch", opensearch.url, "--index", index)
    shows(laptop, name, "pipeline with id")
    opensearch.ask("PUT", f"/_ingest/pipeline/{index}", {"processors": [{"fail": {"if": "ctx.n == 2", "message": "not two"}}]})
    assert "not two" in letters(laptop, name, 1).popitem()[1]
    settled(laptop, name)
    holds(opensearch, index, {"c": 3})


@pytest.mark.engines
def test_a_data_stream_takes_ids_by_offset(laptop, opensearch):
    index = unique("stream")
    opensearch.ask("PUT", f"/_index_template/{index}", {"index_patterns": [index], "data_stream": {}})
    sent, target = [{"key": "a", "value": '{"n": 1, "@timestamp": 1}'}], ["--opensearch", opensearch.url, "--index", index]
    shows(laptop, deliver(laptop, sent, *target), "needs a delivery with --id offset")
    deliver(laptop, sent, *target, "--id=offset")
    holds(opensearch, index, [1])
