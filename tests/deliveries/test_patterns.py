"""A delivery for each topic that matches a pattern."""

import hashlib
import hmac
import json
from pathlib import Path

import pytest
import rig
from harness import PATIENCE_S, eventually, register, secret_file, unique
from test_table_restores import back_up, restore

HASH_KEY = "a-key-that-no-file-may-show"


class Shop:
    """A pattern for the topics `PREFIX.*`. Tests name topics without the prefix."""

    def __init__(self, cluster, user=None):
        self.cluster, self.user = cluster, user
        self.prefix = unique("db").replace("-", "")
        self.name = f"{self.prefix}-all"

    def topic(self, stem):
        return f"{self.prefix}.{stem}"

    def child(self, stem):
        return f"{self.name}.{self.topic(stem)}"

    def table(self, stem):
        return self.topic(stem).replace(".", "_").lower()

    def add(self, stem, ids=(), **fields):
        self.cluster.weir("topic", "create", self.topic(stem), "--partitions", 2)
        self.write(stem, ids, **fields)

    def write(self, stem, ids, **fields):
        records = [{"key": str(n), "value": json.dumps({"id": n, **fields})} for n in ids]
        self.cluster.produce(self.topic(stem), records, {"enable.idempotence": len(self.cluster.nodes) > 1})

    def command(self, verb, *options, check=True):
        return self.cluster.weir("delivery", verb, self.name, *options, user=self.user, check=check)

    def create(self, *options, wait="0s", check=True):
        return self.command("create", "--topic-pattern", self.topic("*"), "--interval", "1s", "--wait", wait, *options, check=check)

    def has_states(self, states):
        """Waits until the pattern has exactly these topics, and returns its description."""
        expected = {self.topic(stem): state for stem, state in states.items()}
        return rig.described(self.cluster, self.name, lambda it: {each["topic"]: each["status"] for each in it["topics"]} == expected)

    def has_rows(self, stem, columns, expected, s3=None):
        def attempt():
            node = next(node.id for node in self.cluster.nodes.values() if node.runs)
            loaded = rig.table(self.cluster, self.table(stem), s3, node)
            assert set(columns) <= set(loaded.schema().column_names)
            assert rig.scan(loaded, f"SELECT {', '.join(columns)} FROM t ORDER BY id", s3) == expected
            return loaded

        return eventually(attempt)

    def has_ids(self, stem, ids, s3=None):
        return self.has_rows(stem, ["id"], [(n,) for n in ids], s3)


def health(cluster):
    return " ".join(cluster.weir("health", check=False).stdout.split())


def assert_fails(done, words):
    assert done.returncode != 0 and words in done.stderr, done


def test_present_and_later_topics_are_mirrored_and_commands_reach_them_all(laptop):
    shop = Shop(laptop)
    shop.add("customers", range(100), email="a@example.com", city="Oslo")
    shop.add("audit", [1])
    created = shop.create("--table", "--upsert", "--exclude-topic", "*.audit", "--omit", "email", wait=f"{PATIENCE_S:.0f}s")
    assert shop.child("customers") in created and shop.topic("audit") not in created
    assert laptop.json("sql", f"select count(*) as n from {shop.table('customers')}") == [{"n": 100}]
    assert "exists already" in shop.create("--table", "--upsert", "--exclude-topic", "*.audit", "--omit", "email")
    assert_fails(shop.command("create", "--table", "--topic", shop.topic("audit"), check=False), "with a pattern")

    shop.add("orders", range(50), total=1)
    shop.write("orders", range(50), total=2)
    shop.has_rows("orders", ["id", "total"], [(n, 2) for n in range(50)])
    assert "email" not in shop.has_ids("customers", range(100)).schema().column_names
    rig.described(laptop, shop.name, lambda it: [each["matched_masks"] for each in it["topics"]] == [["email"], []])
    rig.until(laptop, shop.name, status="running", lag=0)
    listed = [(it["name"], it.get("parent")) for it in laptop.json("delivery", "list", shop.name)]
    assert listed == [(shop.name, None), (shop.child("customers"), shop.name), (shop.child("orders"), shop.name)]

    # A mask of one child outlasts a change of the pattern's masks. Only one that matches in no topic is reported.
    laptop.weir("delivery", "alter", shop.child("customers"), "--omit", "email", "--omit", "city")
    assert_fails(shop.command("alter", "--omit", "email", "--omit", "phone", check=False), "--omit phone matches none")
    shop.command("alter", "--omit", "email", "--omit", "phone", "--optional-masks")
    assert laptop.json("delivery", "describe", shop.child("customers"))["options"]["omit"] == ["email", "phone", "city"]
    assert "has its own --omit" in shop.command("describe")
    shop.write("orders", [50], total=2)
    eventually(lambda: f"delivery {shop.name}: --omit phone has matched no record" in health(laptop))
    assert "--omit email" not in health(laptop) and f"delivery {shop.child('orders')}:" not in health(laptop)

    shop.command("pause")
    shop.add("items", range(10))
    assert shop.has_states({"customers": "paused", "items": "paused", "orders": "paused"})["status"] == "paused"
    assert_fails(laptop.weir("delivery", "delete", shop.child("orders"), "--yes", check=False), "--exclude-topic")
    assert_fails(shop.command("alter", "--exclude-topic", "*.orders", check=False), "name the present globs too")
    shop.command("alter", "--exclude-topic", "*.audit", "--exclude-topic", "*.orders")
    shop.command("resume")
    shop.has_ids("items", range(10))
    shop.has_states({"customers": "running", "items": "running", "orders": "paused"})
    shop.write("orders", [51], total=2)
    shop.command("alter", "--unset", "exclude-topic")
    shop.has_ids("orders", range(52))
    shop.has_ids("audit", [1])

    assert_fails(shop.command("erase", "--key", "1", "--yes", check=False), "name the delivery of one topic")
    shop.command("delete", "--purge", "--yes")
    assert laptop.json("delivery", "list", shop.name) == [] and not list(laptop.folder.glob(f"**/tables/{shop.prefix}_*/**/*.parquet"))


def test_no_table_gets_the_rows_of_two_topics(laptop):
    shop = Shop(laptop)
    long = "x" * 200
    for stem, ids in {"A": [1], "a": [2], long: [3]}.items():
        shop.add(stem, ids)
    shop.create("--table")
    waiting = shop.has_states({"A": "running", "a": "waiting", long: "waiting"})
    assert waiting["status"] == "waiting" and f"is fed by the delivery {shop.child('A')}" in json.dumps(waiting["obstacles"])
    eventually(lambda: f"the topic {shop.topic('a')} is not delivered" in health(laptop))
    shop.command("alter", "--exclude-topic", shop.topic("a"), "--exclude-topic", "*xxx")
    assert shop.has_states({"A": "running"})["status"] == "running"
    eventually(lambda: "is not delivered" not in health(laptop))
    shop.has_ids("A", [1])

    laptop.weir("topic", "delete", shop.topic("A"), "--yes")
    shop.add("A", [4, 5, 6])
    shop.has_states({"A": "stopped"})
    laptop.weir("delivery", "delete", shop.child("A"), "--yes")
    rig.wait_for_obstacle(laptop, shop.name, "an earlier one with this name")
    shop.has_ids("A", [1])
    laptop.weir("delivery", "delete", shop.child("A"), "--purge", "--yes")
    shop.command("resume")
    shop.has_ids("A", [4, 5, 6])


def test_no_change_of_the_pattern_or_of_a_topic_delivers_what_a_child_has_held_back(laptop):
    shop = Shop(laptop)
    shop.add("people", [1], ssn="1")
    assert "No present topic is left out" in shop.create("--table", "--exclude-topic", "audit", check=False).stderr
    shop.has_ids("people", [1])
    child = ("delivery", "alter", shop.child("people"))
    laptop.weir(*child, "--omit", "ssn", "--filter", '{"key": ["2"]}', "--dead-letters", shop.topic("bad"))
    assert_fails(shop.command("alter", "--filter", '{"key": ["3"]}', check=False), "its own --filter")

    laptop.produce(shop.topic("people"), [{"key": "2", "value": '{"ssn": "2"'}])
    rig.consume(laptop, shop.topic("bad"), 1)
    laptop.weir("topic", "delete", shop.topic("people"), "--yes")
    shop.add("people", [3], ssn="3")
    shop.has_states({"people": "stopped"})
    assert "begins paused" in laptop.weir("delivery", "delete", shop.child("people"), "--purge", "--yes", check=False).stderr
    shop.has_states({"bad": "waiting", "people": "paused"})
    rig.wait_for_obstacle(laptop, shop.name, "it has the dead letters of a delivery")
    laptop.weir(*child, "--omit", "ssn")
    laptop.weir("delivery", "resume", shop.child("people"))
    assert "ssn" not in shop.has_ids("people", [3]).schema().column_names


def test_a_change_overtakes_the_creation_of_the_children_and_reaches_them_all(laptop):
    shop, stems = Shop(laptop), [f"t{n}" for n in range(30)]
    for stem in stems:
        laptop.weir("topic", "create", shop.topic(stem))
    shop.create("--table")
    shop.command("alter", "--omit", "email", "--optional-masks", "--interval", "1m")
    shop.has_states(dict.fromkeys(stems, "running"))
    assert [it["options"]["omit"] for it in laptop.json("delivery", "list", shop.name)] == [["email"]] * 31


def test_a_mask_must_fit_one_of_the_schemas(laptop):
    shop = Shop(laptop)
    for stem, field in {"customers": "email", "orders": "total"}.items():
        shop.add(stem)
        register(laptop, f"{shop.topic(stem)}-value", {"type": "record", "name": stem, "fields": [{"name": field, "type": "string"}]})
    assert_fails(shop.create("--table", "--omit", "emial", check=False), "has no such field")
    shop.create("--table", "--omit", "email", "--hash", "total")
    shop.has_states({"customers": "running", "orders": "running"})


def test_files_take_neither_internal_topics_nor_dead_letters_and_a_restore_takes_no_new_topic(new_cluster, tmp_path):
    bucket, lake = tmp_path / "bucket", tmp_path / "lake"
    bucket.mkdir()
    lake.mkdir()
    cluster = new_cluster(settings={"bucket.url": bucket, "bucket.upload.interval.ms": 1000, "delivery.directories": lake})
    shop = Shop(cluster)

    def ids(stem):
        return sorted(json.loads(line)["id"] for file in Path(lake, shop.topic(stem)).rglob("*.txt") for line in file.read_text().splitlines())

    assert_fails(shop.create("--files", "--to", tmp_path / "other", check=False), "may not write")
    shop.create("--topic-pattern", "*", "--files", "--file-format", "values", "--to", lake)
    shop.add("a", range(10))
    cluster.weir("config", "set", "topic", shop.topic("a"), "remote.storage.enable=true")
    cluster.produce(shop.topic("a"), [{"key": "deleted", "value": None}])
    rig.consume(cluster, f"{shop.child('a')}.dead-letters", 1)
    rig.until(cluster, shop.name, lag=0, letters_to_redrive=1)
    shop.command("alter", "--tombstones", "skip")
    assert "1 filtered out" in shop.command("redrive")
    shop.has_states({"a": "running"})
    assert ids("a") == list(range(10))

    back_up(cluster.nodes[1], bucket, tmp_path / "copy")
    restore(cluster.nodes[1])
    shop.add("b", [1])
    assert shop.has_states({"a": "stopped", "b": "waiting"})["status"] == "stopped"
    shop.command("resume")
    shop.has_states({"a": "running", "b": "running"})
    eventually(lambda: ids("b") == [1])
    assert ids("a") == list(range(10))


@pytest.mark.debug_build
def test_a_node_dies_while_it_creates_the_children_and_while_it_deletes_them(new_cluster, s3):
    cluster = new_cluster(nodes=3, settings=s3.settings() | {"broker.session.timeout.ms": 6_000})
    shop, first, stems = Shop(cluster), cluster.nodes[1], "abcd"
    first.stop()
    first.variables["WEIR_KILL_AT"] = "pattern-child-created"
    first.start()
    for stem in stems[:-1]:
        shop.add(stem, range(200))
    cluster.settle()
    shop.create("--table", check=False)
    first.process.wait(PATIENCE_S)
    for stem in stems[:-1]:
        shop.write(stem, range(200, 400))
    for stem in stems[:-1]:
        shop.has_ids(stem, range(400), s3)

    for node in cluster.nodes.values():
        if node.runs:
            node.stop()
        node.variables["WEIR_KILL_AT"] = "pattern-table-purged"
        node.start()
    shop.add(stems[-1], range(400))
    for stem in stems:
        shop.has_ids(stem, range(400), s3)
    assert shop.command("delete", "--purge", "--yes", check=False).returncode != 0
    rig.wait_for_obstacle(cluster, shop.name, "its deletion has not finished")
    assert_fails(shop.command("resume", check=False), "repeat")
    for node in cluster.nodes.values():
        node.kill()
        node.variables.clear()
        node.launch()
    eventually(lambda: shop.command("delete", "--purge", "--yes"))
    assert cluster.json("delivery", "list") == []
    assert eventually(lambda: rig.catalog(cluster, s3)).list_tables("weir") == []


def test_a_pattern_takes_only_what_its_owner_may_read(secured, s3):
    shop = Shop(secured)
    owner = secured.user("--cluster --operation alter", f"--prefix --topic {shop.prefix} --operation all")
    guest = secured.user("--cluster --operation alter", f"--topic {shop.topic('open')} --operation read")
    secured.weir("acl", "deny", owner.name, "--topic", shop.topic("listed"), "--operation", "read")
    secured.weir("acl", "deny", owner.name, "--topic", shop.topic("hidden"), "--operation", "all")
    secured.settle()
    shop.user = owner
    shop.add("open", [1], email="a@example.com")
    shop.add("listed", [2])
    shop.create("--table", "--to", s3.place(), *s3.options(), "--hash", "email", "--hash-key-file", secret_file(secured, HASH_KEY))
    shop.add("hidden", [3])
    shop.add("later", [4], email="a@example.com")
    hashed = hmac.new(HASH_KEY.encode(), b"a@example.com", hashlib.sha256).hexdigest()
    for stem in ("open", "later"):
        shop.has_rows(stem, ["email"], [(hashed,)], s3)
    described = shop.has_states({"later": "running", "listed": "waiting", "open": "running"})
    assert f"{owner.name} needs Read" in json.dumps(described["obstacles"]) and HASH_KEY not in json.dumps(described)
    assert not secured.shell(f"grep -rls {HASH_KEY} nodes", check=False).stdout
    audited = [it.get("detail", "") for it in secured.audit() if it.get("principal") == f"User:{owner.name}"]
    assert any(f"created delivery {shop.child('later')}" in detail for detail in audited)

    seen = secured.weir("delivery", "list", "-o", "json", user=guest)
    assert shop.topic("open") in seen and not any(shop.topic(stem) in seen for stem in ("later", "listed", "hidden"))
    for verb, *more in (["pause"], ["alter", "--interval", "2s"], ["delete", "--yes"]):
        assert_fails(secured.weir("delivery", verb, shop.name, *more, user=guest, check=False), "needs Read on each topic")
    assert secured.json("delivery", "list", user=secured.user()) == []

    secured.weir("user", "delete", owner.name, "--yes")
    rig.wait_for_obstacle(secured, shop.name, "it takes no new topic")
    shop.user = None
    assert_fails(shop.command("alter", "--interval", "2s", check=False), f"would also deliver {shop.topic('hidden')}")
    assert f"not those of {owner.name}" in shop.command("alter", "--topic-pattern", shop.topic("*"), check=False).stderr
    shop.has_ids("listed", [2], s3)
    shop.has_ids("hidden", [3], s3)
