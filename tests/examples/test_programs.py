"""Runs each program of docs/examples, and a Spring application, and checks the effect at the broker."""

import json
import sys

import pytest
from harness import CACHE, ROOT, eventually

EXAMPLES = ROOT / "docs/examples"
# A short run is cheaper without the optimising compiler.
JAVA = "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
ROLES = ("producer", "consumer", "transaction", "worker", "schema")
# For each language: the command that runs a program, and the program of each role.
LANGUAGES = {
    "java": (
        f"{JAVA} -cp '{CACHE}/examples-java/lib/*' '{EXAMPLES}'/java/",
        ("Producer.java", "Consumer.java", "Transaction.java", "Worker.java", "WithSchema.java"),
    ),
    "python": (
        f"PYTHONPATH='{CACHE}/examples-python' '{sys.executable}' '{EXAMPLES}'/python/",
        ("producer.py", "consumer.py", "transaction.py", "worker.py", "with_schema.py"),
    ),
    "go": (f"'{CACHE}'/examples-go/", ROLES),
    # A module finds its packages only in a folder above it.
    "javascript": (
        f"cp '{EXAMPLES}'/javascript/*.js* . && ln -sfn '{CACHE}/examples-node/node_modules' . && node ",
        ("producer.js", "consumer.js", "transaction.js", "worker.js", "with-schema.js"),
    ),
}


@pytest.fixture
def cluster(new_cluster, terminal):
    """A broker for one test. The terminal's programs connect to it."""
    started = new_cluster()
    terminal.export(WEIR_BOOTSTRAP=started.bootstrap, WEIR_REGISTRY=started.url)
    return started


@pytest.fixture(params=LANGUAGES)
def command(request):
    """The commands of one language, by role."""
    start, programs = LANGUAGES[request.param]
    return {role: start + program for role, program in zip(ROLES, programs, strict=True)}


def records(cluster, topic, *options):
    return cluster.weir("consume", topic, "--from", "earliest", "--exit-at-end", *options).splitlines()


def assert_printed(output, *lines):
    assert set(lines) <= set(output.splitlines()), output
    return True


def has_no_lag(cluster, group):
    described = cluster.weir("group", "describe", group, "-o", "json", check=False)
    return described.returncode == 0 and [partition["lag"] for partition in json.loads(described.stdout)[0]["partitions"]] == [0]


def test_every_example_has_a_role():
    for language, (_, programs) in LANGUAGES.items():
        found = [path for path in (EXAMPLES / language).iterdir() if path.suffix in (".java", ".py", ".js") or (path / "main.go").exists()]
        assert {path.name for path in found} == set(programs)


def test_the_consumer_reads_and_commits_what_the_producer_wrote(cluster, terminal, command):
    cluster.weir("topic", "create", "purchases")
    assert_printed(terminal.check(command["producer"]), "wrote offset 0")
    output = terminal.start(command["consumer"])
    eventually(lambda: assert_printed(output(), "ada bought tea"))
    eventually(lambda: has_no_lag(cluster, "shipping"))


def test_the_transaction_commits_both_records(cluster, terminal, command):
    for topic in ("debits", "credits"):
        cluster.weir("topic", "create", topic)
    assert_printed(terminal.check(command["transaction"]), "committed")
    eventually(lambda: "CompleteCommit" in cluster.weir("transaction", "list", "transfers", "--all"))
    eventually(lambda: records(cluster, "debits", "--read-committed", "--show", "key") == ["ada\t10"])
    eventually(lambda: records(cluster, "credits", "--read-committed", "--show", "key") == ["bob\t10"])


def test_the_worker_accepts_good_jobs_and_rejects_a_bad_one(cluster, terminal, command):
    cluster.weir("queue", "create", "photos")
    cluster.produce("photos", ["17", "oops", "18"])
    output = terminal.start(command["worker"])
    eventually(lambda: assert_printed(output(), "resized photo 17", "resized photo 18"))
    eventually(lambda: "0 waiting, 0 held, 0 delayed, 1 dead" in cluster.weir("queue", "describe", "photos"))
    assert records(cluster, "dlq.photos") == ["oops"]


def test_the_record_with_a_schema_passes_validation_and_is_decoded(cluster, terminal, command):
    cluster.weir("topic", "create", "users", "--config", "schema.validation.value=payload")
    assert_printed(terminal.check(command["schema"]), "wrote offset 0")
    assert [json.loads(value) for value in records(cluster, "users", "--decode")] == [{"name": "ada", "age": 36}]


def test_spring_creates_topics_listens_in_transactions_and_writes_dead_letters(new_cluster, terminal):
    cluster = new_cluster(settings={"auto.create.topics.enable": "false"})
    cluster.weir("topic", "create", "orders")
    cluster.produce("orders", ["tea", "broken", "coffee"])
    terminal.export(WEIR_BOOTSTRAP=cluster.bootstrap)
    output = terminal.start(f"{JAVA} -cp '{CACHE}/examples-spring/classes:{CACHE}/examples-spring/lib/*' Shop")
    try:
        eventually(lambda: records(cluster, "invoices", "--read-committed") == ["tea", "coffee"])
    finally:
        print(output())
    assert "broken" in records(cluster, "invoices", "--read-uncommitted")
    eventually(lambda: records(cluster, "orders-dlt", "--read-committed") == ["broken"])
    eventually(lambda: has_no_lag(cluster, "billing"))
