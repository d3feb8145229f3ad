"""`weir dead-letter` on the letters of deliveries."""

import json

from calls import deliver
from harness import eventually
from rig import described, rows, shows
from test_redrive import MASK, counted, events, redrive, stored

# A record that is no JSON becomes a letter. With a mask it would be encrypted, and could not go back to its topic.
FILTER = ("--filter", '{"value": {"n": [1]}}')


def letter(cluster, name, action, place, *options):
    return cluster.weir("dead-letter", action, place, "--delivery", name, *options, check=False)


def states(cluster, name):
    return [it["state"] for it in reversed(cluster.json("dead-letter", "list", "--delivery", name))]


def awaits(cluster, name, count):
    described(cluster, name, lambda it: it["letters_to_redrive"] == count)


def test_an_endpoint_gets_single_letters_once_and_the_next_redrive_takes_the_rest(laptop, endpoint):
    name = deliver(laptop, ["bad 0", "bad 1", "bad 2", "bad 3"], "--http", endpoint.url, "--event=json", *MASK)
    counted(laptop, name, dead_letters=4)
    assert "1 delivered" in letter(laptop, name, "retry", 0, "--value", '{"card": 1, "n": 0}').stdout
    told = letter(laptop, name, "retry", 1).stderr
    cause = laptop.json("dead-letter", "show", 5, "--delivery", name)["cause"]
    assert f"failed again, and is now dead letter 5: {cause}" in told
    assert letter(laptop, name, "discard", 2, "--yes").returncode == 0
    assert "retried already" in letter(laptop, name, "retry", 0).stderr
    assert "discarded already" in letter(laptop, name, "retry", 2).stderr
    assert states(laptop, name) == ["retried", "retried", "discarded", "dead", "retried", "dead"]
    awaits(laptop, name, 2)

    page = laptop.visitor().act(f"topics/{name}.dead-letters/dead-letters/0/5/retry", value="still bad")
    cause = laptop.json("dead-letter", "show", 7, "--delivery", name)["cause"]
    assert f"failed again, and is now letter 7: {cause}" in page
    awaits(laptop, name, 2)
    laptop.weir("delivery", "alter", name, "--unset", "omit")
    assert redrive(laptop, name) == [{"letters": 2}, {"delivered": 2}]
    assert [(it["offset"], it["value"]) for it in events(endpoint)] == [(0, {"n": 0}), (1, "still bad"), (3, "bad 3")]
    assert "dead" not in states(laptop, name) and stored(laptop, name) == 4
    awaits(laptop, name, 0)


def test_a_letter_neither_replaces_a_newer_row_nor_undoes_an_erasure(laptop):
    sent = [("old", "bad"), ("old", '{"n": 1}'), ("erased", "bad"), ("good", "bad")]
    name = deliver(laptop, [{"key": key, "value": value} for key, value in sent], "--table", "--upsert", "--interval=1s", *MASK)
    counted(laptop, name, dead_letters=3)
    laptop.weir("delivery", "erase", name, "--key", "erased", "--yes")
    fixed = ["--value", '{"n": 2}', "--include-superseded"]
    assert "has a later record" in letter(laptop, name, "retry", 0, *fixed).stderr
    assert "an erasure" in letter(laptop, name, "retry", 1, *fixed).stderr
    assert letter(laptop, name, "retry", 2, *fixed).returncode == 0
    assert [(row["_key"], row["n"]) for row in rows(laptop, name.replace("-", "_"), 2)] == [("old", 1), ("good", 2)]
    assert states(laptop, name)[:3] == ["dead", "dead", "retried"]


def test_the_letters_of_a_deleted_delivery_go_to_their_topic_although_a_new_one_has_its_name(laptop, endpoint):
    name = deliver(laptop, ["bad 0", "bad 1"], "--http", endpoint.url, *FILTER)
    counted(laptop, name, dead_letters=2)
    laptop.weir("delivery", "delete", name, "--yes")
    laptop.weir("delivery", "create", name, "--from", "latest", "--wait", "0s", "--http", endpoint.url, *FILTER)
    source = ["--topic", f"{name}.dead-letters"]
    assert "with --topic" in letter(laptop, name, "retry", 0).stderr
    laptop.weir("dead-letter", "discard", 1, *source, "--yes")
    laptop.weir("dead-letter", "retry", 0, *source)
    assert stored(laptop, name) == 3
    counted(laptop, name, dead_letters=1)
    assert [state == "dead" for state in states(laptop, name)] == [False, False, True]
    assert letter(laptop, name, "discard", 2, "--yes").returncode == 0
    assert states(laptop, name)[2] == "discarded"


def test_a_discarded_letter_stays_so_after_its_delivery_is_deleted(laptop, endpoint):
    name = deliver(laptop, ["bad 0", "bad 1"], "--http", endpoint.url, *FILTER)
    counted(laptop, name, dead_letters=2)
    assert letter(laptop, name, "discard", 1, "--yes").returncode == 0
    laptop.weir("delivery", "delete", name, "--yes")
    assert laptop.json("topic", "redrive", f"{name}.dead-letters", "--to", name)["sent"] == 1


def test_a_failing_handler_is_reported_with_its_status_and_the_record(laptop, endpoint):
    endpoint.answer = lambda _: (422, b"")
    name = deliver(laptop, ["one"], "--http", endpoint.url, "--max-attempts=100")
    shows(laptop, name, "offset 0 of partition 0", "422")
    eventually(lambda: "--http" not in json.dumps(laptop.visitor().get(f"deliveries/{name}").facts))
