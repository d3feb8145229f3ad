"""What `weir produce` and HTTP check before they write."""

import gzip
import json

from harness import register, unique
from readers import consumed

JSON = {"Content-Type": "application/json", "Accept": "application/json"}


def record(field):
    return {"type": "record", "name": "R", "fields": [{"name": field, "type": "int"}]}


def post(cluster, topic, value, query="", **fields):
    body = json.dumps({"records": [{"value": value}], **fields})
    return cluster.visitor().request("POST", f"/topics/{topic}?format=schema{query}", body, JSON)


def test_an_id_that_readers_would_take_for_another_schema_is_not_written(new_cluster):
    cluster = new_cluster()
    assert register(cluster, ":.us:o", record("right")) == register(cluster, "o", record("wrong"))
    assert register(cluster, ":.us:same", record("same")) == register(cluster, "same", record("same"))
    topic = cluster.topic()

    done = cluster.weir("produce", topic, "--schema", "latest", "--subject", ":.us:o", input='{"right":1}', check=False)
    assert done.returncode != 0 and "schema.validation.context=.us" in done.stderr
    assert post(cluster, topic, {"right": 1}, "&value_subject=:.us:o").status == 422
    assert post(cluster, topic, {"same": 2}, "&value_subject=:.us:same").status == 200
    assert consumed(cluster, topic) == [{"same": 2}]


def test_v3_writes_nothing_of_a_body_with_a_wrong_gzip_checksum(laptop):
    topic = laptop.topic()
    cluster_id = json.loads(laptop.visitor().request("GET", "/v3/clusters", None, JSON).body)["data"][0]["cluster_id"]
    body = gzip.compress(b'{"value":{"type":"JSON","data":{"n":1000}}}', 0)

    def send(body):
        path = f"/v3/clusters/{cluster_id}/topics/{topic}/records"
        return json.loads(laptop.visitor().request("POST", path, body, JSON | {"Content-Encoding": "gzip"}).body)

    for broken in (body.replace(b"1000", b"7000"), body[:-4]):
        assert "cut off or corrupt" in send(broken)["message"]
    assert send(body)["offset"] == 0


def test_http_writes_with_a_pinned_version_that_is_soft_deleted(laptop):
    subject = unique("subject")
    register(laptop, subject, record("n"))
    topic = laptop.topic(settings={"schema.value.subject": f"{subject}:1"})
    assert laptop.visitor().request("DELETE", f"/subjects/{subject}/versions/1", None, JSON).status == 200
    assert post(laptop, topic, {"n": 7}).status == 200
    assert consumed(laptop, topic) == [{"n": 7}]


def produce(cluster, topic, value, *options, **more):
    return cluster.weir("produce", topic, *options, input=json.dumps(value), check=False, **more)


def alias(cluster, name, subject):
    assert cluster.visitor().request("PUT", f"/config/{name}", json.dumps({"alias": subject}), JSON).status == 200


def test_an_id_that_can_get_another_meaning_later_is_not_written(new_cluster):
    cluster = new_cluster()
    topic = cluster.topic()
    register(cluster, f":.us:{topic}-value", record("n"))
    register(cluster, ":.us:o", record("n") | {"name": "Other"})
    alias(cluster, "nickname", ":.us:o")
    ways = [(["--schema=latest", "--subject", it], {"query": f"&value_subject={it}"}) for it in (":.us:o", f":.us:{topic}-value", "nickname")]
    ways.append((["--schema=id:1"], {"value_schema_id": 1}))
    for options, fields in ways:
        done, answer = produce(cluster, topic, {"n": 1}, *options), post(cluster, topic, {"n": 1}, **fields)
        assert (done.returncode, answer.status) == (2, 422), options
        assert "schema.validation.context=.us" in done.stderr and b"schema.validation.context=.us" in answer.body

    alias(cluster, f"{topic}-value", f":.us:{topic}-value")
    for options, fields in ways:
        assert (produce(cluster, topic, {"n": 1}, *options).returncode, post(cluster, topic, {"n": 1}, **fields).status) == (0, 200)
    register(cluster, "later", record("wrong"))
    assert consumed(cluster, topic) == [{"n": 1}] * 8
    done = produce(cluster, cluster.topic(settings={"schema.validation.context": "us"}), {"n": 1}, *ways[0][0])
    assert (done.returncode, done.stderr) == (0, "")


def test_the_topics_subject_in_another_context_hides_no_written_id(new_cluster):
    cluster = new_cluster()
    before, after = cluster.topic(), cluster.topic()
    assert register(cluster, f":.us:{before}-value", record("wrong")) == register(cluster, "o", record("n"))
    options = ["--schema=latest", "--subject=o"]
    assert "in another context" in produce(cluster, before, {"n": 1}, *options).stderr
    assert post(cluster, before, {"n": 1}, "&value_subject=o").status == 422

    assert produce(cluster, after, {"n": 1}, *options).returncode == 0
    register(cluster, f":.eu:{after}-value", record("wrong"))
    register(cluster, f":.us:{after}-value", record("wrong"))
    assert consumed(cluster, after) == [{"n": 1}]


def test_an_import_names_the_id_that_it_hides_and_a_remedy_that_works(new_cluster):
    old, cluster = new_cluster(), new_cluster()
    topic = cluster.topic()
    assert register(old, f"{topic}-value", record("wrong")) == register(cluster, "o", record("n"))
    assert produce(cluster, topic, {"n": 1}, "--schema=latest", "--subject=o").returncode == 0
    command = ["schema", "import", old.nodes[1].url, "--into", "old"]
    assert f"register that schema in {topic}-value" in cluster.weir(*command, "--dry-run", check=False).stderr
    register(cluster, f"{topic}-value", record("n"))
    done = cluster.weir(*command, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert consumed(cluster, topic) == [{"n": 1}]
    assert "existing records" in cluster.weir("config", "set", "topic", topic, "schema.validation.context=old", check=False).stderr


def test_a_header_names_no_other_schema_for_a_value_that_weir_encodes(laptop):
    topic = laptop.topic()
    register(laptop, f"{topic}-value", record("n"))
    assert produce(laptop, topic, {"n": 1}, "--schema=latest", "--header=__value_schema_id=stale").returncode == 0
    body = json.dumps({"records": [{"value": {"n": 2}, "headers": [{"key": "__value_schema_id", "value": "AAAAAAk="}]}]})
    assert laptop.visitor().request("POST", f"/topics/{topic}?format=schema", body, JSON).status == 200
    assert consumed(laptop, topic) == [{"n": 1}, {"n": 2}]


def test_the_console_sends_no_edited_record_into_another_context(new_cluster):
    cluster = new_cluster()
    source, target = cluster.topic(settings={"schema.validation.context": "us"}), cluster.topic()
    cluster.produce(source, [register(cluster, f":.us:{source}-value", record("n")) + b"\x02"])
    form = f"topics/{source}/records/0/0/again"
    assert "schema.validation.context=.us" in cluster.visitor().act(form, to=target, value='{"n": 2}')
    cluster.visitor().act(form, value='{"n": 2}')
    assert (consumed(cluster, source), consumed(cluster, target)) == ([{"n": 1}, {"n": 2}], [])


def test_a_writer_that_cannot_see_the_topics_context_does_not_guess_between_two(new_cluster):
    cluster = new_cluster(secured=True)
    topic = cluster.topic(settings={"schema.validation.context": "us"})
    for context, field in (("", "n"), (":.us:", "other")):
        register(cluster, f"{context}{topic}-value", record(field))
    done = produce(cluster, topic, {"n": 1}, "--schema=latest", user=cluster.user(f"--operation write --topic {topic}"))
    assert done.returncode == 2 and "DescribeConfigs" in done.stderr
