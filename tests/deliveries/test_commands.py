"""`weir delivery` as a user types it."""

import json
from pathlib import Path

import pytest
from harness import PATIENCE_S, eventually, secret_file, unique

WAIT = f"--wait={PATIENCE_S:.0f}s"


def refusal(cluster, status, *arguments, **options):
    done = cluster.weir("delivery", *arguments, check=False, **options)
    assert (done.returncode, done.stdout) == (status, ""), done
    return done.stderr


def test_a_table_a_query_and_a_hook_work_in_a_row(laptop, endpoint):
    # One partition gives one commit. For a second one, `create` waits only two seconds.
    topic = laptop.topic()
    table = topic.replace("-", "_")
    laptop.produce(topic, [json.dumps({"country": "se", "total": n}) for n in range(10)])
    created = laptop.weir("delivery", "create", topic, "--table", WAIT)
    assert f"/tables/{table}" in created and "10 delivered" in created and "`weir sql " in created
    assert laptop.json("sql", f"select country, sum(total) as sum from {table} group by 1") == [{"country": "se", "sum": 45}]
    assert "se" in laptop.shell(created.split("`")[1])

    hook = laptop.weir("delivery", "create", topic, "--http", endpoint.url, "--filter", '{"value": {"total": [{"numeric": [">", 100]}]}}', WAIT)
    assert f"created delivery {topic}-http\n" in hook and f"the name {topic} is taken" in hook and "new records" in hook
    laptop.produce(topic, ['{"total": 101}'])
    eventually(lambda: endpoint.calls)
    assert [(it["name"], it["target"]) for it in laptop.json("delivery", "list", topic)] == [(topic, "table"), (f"{topic}-http", "http")]


def test_each_command_says_what_it_has_changed(laptop):
    name = laptop.topic()
    assert f"files/{name}" in laptop.weir("delivery", "create", name, "--files", WAIT)
    assert laptop.json("delivery", "create", name, "--files") == {"name": name, "changed": False}
    assert laptop.weir("delivery", "pause", name) == f"paused delivery {name}\n"
    assert laptop.weir("delivery", "pause", name) == f"delivery {name} is paused already\n"
    laptop.produce(name, ["a", "b"])
    eventually(lambda: laptop.weir("deliveries", "ls", name).split()[7:] == [name, name, "files", "paused", "2", "0", "0"])

    def described():
        return " ".join(laptop.weir("delivery", "describe", name).split())

    assert laptop.weir("delivery", "alter", name, "--interval", "5s") == f"altered delivery {name}\n"
    assert "--interval 5s" in described() and f"`weir delivery resume {name}`" in described()
    laptop.weir("delivery", "alter", name, "--unset", "--interval")
    assert "--interval 60s (default)" in described()
    assert "--to cannot be altered" in refusal(laptop, 1, "alter", name, "--to", laptop.folder)
    assert "the target stays --files" in refusal(laptop, 1, "alter", name, "--table")
    assert laptop.json("delivery", "resume", name) == {"name": name, "changed": True}

    assert laptop.shell("_WEIR_COMPLETE=bash weir -- 'weir delivery create a --file-format p' p") == "parquet\n"
    eventually(lambda: name in laptop.shell("_WEIR_COMPLETE=bash weir -- 'weir delivery pause t' t"))
    assert f"did you mean {name}" in refusal(laptop, 1, "describe", name[:-1])
    assert laptop.weir("delivery", "delete", name) == f"deleted delivery {name}\n"
    assert laptop.json("delivery", "delete", name, "--if-exists") == [{"name": name, "deleted": False}]
    assert name in refusal(laptop, 1, "delete", name)


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("a", "name a target"),
        ("../a --table", "the name of a delivery"),
        ("a --table --index b", "--index is for --opensearch, not for --table"),
        ("a --table --interval 5", "with its unit"),
        ("a --table --filter {", "--filter: "),
        ("a --elasticsearch 127.0.0.1:1", "write a URL"),
        ("a --http http://127.0.0.1:1 --bearer-token-file - --signing-key-file -", "only one option can read standard input"),
        ("a --http http://127.0.0.1:1 --bearer-token-file /dev/zero", "is too long"),
    ],
)
def test_wrong_options_are_refused_before_a_broker_is_asked(laptop, line, words):
    assert words in refusal(laptop, 2, "create", *line.split(), "--bootstrap", "127.0.0.1:1")


def test_create_tells_the_first_error(laptop, new_endpoint):
    name, endpoint = laptop.topic(), new_endpoint(lambda _: (503, b""))
    laptop.produce(name, ["a"])
    done = laptop.weir("delivery", "create", name, "--http", endpoint.url, "--from", "beginning", WAIT, check=False)
    assert done.returncode == 0 and "waiting" in done.stderr and "503" in done.stderr, done
    eventually(lambda: "503" in laptop.weir("delivery", "describe", name))


def test_a_secret_comes_from_a_file_and_is_never_shown(laptop, endpoint):
    name, secret = laptop.topic(), unique("hunter")
    create = ["create", name, "--http", f"{endpoint.url}/hook?code={secret}", "--bearer-token-file"]
    said = refusal(laptop, 1, *create, secret) + laptop.weir("delivery", *create, "-", input=f"{secret}\n")
    laptop.produce(name, ["a"])
    call = eventually(lambda: endpoint.calls[0])
    assert (call.path, call.headers["Authorization"]) == (f"/hook?code={secret}", f"Bearer {secret}")
    for output in ("table", "json"):
        said += laptop.weir("delivery", "describe", name, "-o", output) + laptop.weir("delivery", "list", "-o", output)
    assert secret not in said

    move = ["alter", name, "--http", f"{endpoint.url}/other"]
    assert "give --bearer-token-file again" in refusal(laptop, 1, *move)
    laptop.weir("delivery", *move, "--bearer-token-file", secret_file(laptop, secret))


def test_a_secret_loses_what_an_editor_has_put_around_it(laptop, endpoint):
    name = laptop.topic()
    laptop.weir("delivery", "create", name, "--http", endpoint.url, "--bearer-token-file", "-", input="\ufeffhunter2 \r\n \r\n")
    laptop.produce(name, ["a"])
    assert eventually(lambda: endpoint.calls[0]).headers["Authorization"] == "Bearer hunter2"


@pytest.mark.parametrize("mask", ["--omit", "--hash"])
def test_a_further_mask_uncovers_no_field(laptop, endpoint, mask):
    name = laptop.topic()
    laptop.weir("delivery", "create", name, "--http", endpoint.url, mask, "card")
    assert 'would unmask "card"' in refusal(laptop, 1, "alter", name, mask, "phone")
    laptop.weir("delivery", "alter", name, mask, "card", mask, "phone")
    laptop.weir("delivery", "alter", name, mask, "phone")


def test_fields_of_csv_may_be_spelt_as_in_a_prefix(laptop):
    name = laptop.topic()
    laptop.produce(name, ['{"a": 1}', '{"a": 2, "value": {"a": 3}}', '{"a": 4, "value": {}}'])
    laptop.weir("delivery", "create", name, "--files", "--file-format=csv", "--fields=a,value.a", "--interval=1s")
    folder = Path(laptop.json("delivery", "describe", name)["place"].removeprefix("file://"))
    eventually(lambda: {row for file in folder.rglob("*.csv") for row in file.read_bytes().split()[1:]} == {b"1,1", b"2,3", b"4,"})
