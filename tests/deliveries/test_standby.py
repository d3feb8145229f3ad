"""Deliveries that a link copies to a standby, and their resumption there."""

import base64
import json
import os

import pytest
from harness import PATIENCE_S, eventually, secret_file, unique
from lake import Lake
from rig import described, until

PROMOTION = ("--quiet-for", "0s", "--timeout", f"{PATIENCE_S:.0f}s", "--yes")


class Pair:
    """Two clusters that may write one folder, and a topic at `west`."""

    def __init__(self, west, east, folder):
        self.west, self.east, self.folder = west, east, folder
        self.topic, self.count = west.topic(), 0

    def write(self, cluster):
        cluster.produce(self.topic, [json.dumps({"id": n}) for n in range(self.count, self.count + 3)])
        self.count += 3

    def create(self, *options):
        self.west.weir("delivery", "create", self.topic, *options, "--wait", "0s")

    def link(self, here, source, *options):
        here.weir("link", "create", "link", "--from", source.bootstrap, *options)

    def look(self, here):
        return here.json("link", "describe", "link")

    def until_copied(self, here):
        """Waits until the copy has the source's progress."""
        eventually(lambda: self.look(here)["lag"] == 0 and described(here, self.topic)["lag"] == 0)

    def resume(self, here):
        """Returns the warnings of the first attempt that succeeds."""

        def attempt():
            done = here.weir("delivery", "resume", self.topic, check=False)
            assert done.returncode == 0, done.stderr
            return done.stdout + done.stderr

        return eventually(attempt)

    def in_files(self):
        lines = [line for file in self.folder.rglob("*.jsonl") for line in file.read_text().splitlines()]
        return sorted(json.loads(line)["value"]["id"] for line in lines)

    def until_in_files(self):
        eventually(lambda: set(self.in_files()) == set(range(self.count)))
        return self.in_files()


@pytest.fixture
def new_pair(new_cluster, tmp_path):
    def start(shares_key=True):
        folder, key = tmp_path / "delivered", tmp_path / "key"
        folder.mkdir()
        key.write_bytes(base64.b64encode(os.urandom(32)))
        settings = {"delivery.directories": folder, **({"secrets.key.file": key} if shares_key else {})}
        return Pair(new_cluster(settings=settings), new_cluster(settings=settings), folder)

    return start


def refusal(cluster, *arguments):
    done = cluster.weir("delivery", *arguments, check=False)
    assert done.returncode != 0, done
    return " ".join(done.stderr.split())


def test_files_get_each_record_once_across_a_planned_switch_and_back(new_pair):
    pair = new_pair()
    west, east, name = pair.west, pair.east, pair.topic
    pair.create("--files", "--to", pair.folder / "out", "--interval", "1s")
    pair.write(west)
    pair.until_in_files()
    pair.link(east, west)
    until(east, name, status="paused")
    assert "weir link promote" in refusal(east, "resume", name)
    assert "stay paused" in east.weir("link", "promote", "link", *PROMOTION)
    assert "pause it there" in refusal(east, "resume", name)
    west.weir("delivery", "pause", name)
    pair.write(east)
    assert "again" not in pair.resume(east)
    assert pair.until_in_files() == list(range(6))

    # The first cluster's run must not deliver the records that it copies back.
    west.weir("delivery", "resume", name)
    pair.link(west, east, "--reverse")
    until(west, name, status="paused")
    pair.write(east)
    pair.until_in_files()
    east.weir("delivery", "pause", name)
    west.weir("link", "promote", "link", *PROMOTION)
    pair.write(west)
    pair.resume(west)
    assert pair.until_in_files() == list(range(12))


def test_a_table_in_an_outside_catalog_continues_where_the_lost_source_has_ended(new_pair, s3, new_endpoint):
    def ids():
        found = sorted(row["id"] for row in lake.table(catalog.url, "sales.orders").scan().to_arrow().to_pylist())
        return set(found) == set(range(pair.count)) and found

    pair, lake = new_pair(), Lake(s3)
    catalog = new_endpoint(lake)
    pair.create("--table", "--table-name", "sales.orders", "--interval", "1s", "--catalog", catalog.url, *s3.options())
    pair.write(pair.west)
    pair.link(pair.east, pair.west)
    until(pair.east, pair.topic, status="paused")
    pair.until_copied(pair.east)
    pair.east.weir("link", "pause", "link")
    pair.write(pair.west)
    described(pair.west, pair.topic, lambda it: it["counts"]["records"] == 6)
    pair.west.nodes[1].kill()
    pair.east.weir("link", "promote", "link", "--force", "--yes")
    # These records get the offsets of those that only the table has.
    pair.write(pair.east)
    assert "never reached this cluster" in pair.resume(pair.east)
    assert eventually(ids) == list(range(9))


def test_an_endpoint_needs_its_secret_again_and_is_warned_of_repetitions(new_pair, endpoint):
    pair, token = new_pair(shares_key=False), unique("token")
    west, east, name = pair.west, pair.east, pair.topic
    secret = ("--bearer-token-file", secret_file(west, token))
    pair.create("--http", endpoint.url, *secret)
    pair.write(west)
    pair.link(east, west)
    until(east, name, status="paused")
    assert "without its secrets" in json.dumps(pair.look(east)["left_behind"])
    assert not [file for file in east.folder.rglob("*") if file.is_file() and token.encode() in file.read_bytes()]
    east.weir("delivery", "alter", name, *secret)
    eventually(lambda: "without its secrets" not in json.dumps(pair.look(east)))
    pair.until_copied(east)
    west.nodes[1].kill()
    east.weir("link", "promote", "link", "--force", "--yes")
    assert "gets again" in pair.resume(east)
    pair.write(east)
    described(east, name, lambda it: it["counts"]["records"] == 3 and it["lag"] == 0)


def test_a_pattern_follows_its_source_and_makes_its_own_tables_after_the_promotion(new_pair):
    pair = new_pair()
    west, east, child = pair.west, pair.east, f"all.{pair.topic}"
    west.weir("delivery", "create", "all", "--topic-pattern", "topic*", "--table", "--interval", "1s", "--wait", "0s")
    west.weir("delivery", "create", "gone", "--topic", pair.topic, "--files", "--wait", "0s")
    pair.write(west)
    pair.link(east, west)
    until(east, child, status="paused")
    until(east, "gone", status="paused")
    assert "is a copy" in refusal(east, "alter", child, "--from", "beginning")
    west.weir("delivery", "delete", "gone", "--yes")
    eventually(lambda: pair.look(east)["deliveries"] == 2 and "gone" not in east.weir("delivery", "list"))
    west.weir("delivery", "pause", "all")
    east.weir("link", "promote", "link", *PROMOTION)
    topic, pair.topic = pair.topic, "all"
    assert "makes a new one" in pair.resume(east)
    described(east, child, lambda it: it["counts"]["records"] == 3)
    until(east, f"all.{east.topic()}", status="running")
    assert topic in east.weir("delivery", "describe", "all")
    east.weir("link", "alter", "link", "--exclude-topics", "nothing")
    eventually(lambda: not pair.look(east)["is_stale"])
    until(east, f"all.{east.topic()}", status="running")


def test_a_failback_to_a_table_of_its_own_warns_of_the_other_clusters_erasures(new_pair):
    pair = new_pair()
    west, east, name = pair.west, pair.east, pair.topic
    pair.create("--table", "--interval", "1s")
    pair.write(west)
    described(west, name, lambda it: it["counts"]["records"] == 3)
    west.weir("delivery", "pause", name)
    pair.link(east, west)
    until(east, name, status="paused")
    east.weir("link", "promote", "link", *PROMOTION)
    assert "makes a new one" in pair.resume(east)
    east.weir("delivery", "pause", name)
    pair.link(west, east, "--reverse")
    eventually(lambda: pair.look(west)["deliveries"] == 1)
    west.weir("link", "promote", "link", *PROMOTION)
    assert "Repeat here the erasures" in " ".join(pair.resume(west).split())


def test_the_copy_of_a_promoted_topic_outlives_its_original(new_pair):
    pair = new_pair()
    west, east, name = pair.west, pair.east, pair.topic
    pair.create("--files")
    west.weir("delivery", "create", "gone", "--topic", west.topic(), "--files", "--wait", "0s")
    pair.link(east, west)
    until(east, name, status="paused")
    until(east, "gone", status="paused")
    east.weir("link", "promote", "link", name, *PROMOTION)
    for delivery in (name, "gone"):
        west.weir("delivery", "delete", delivery, "--yes")
    eventually(lambda: "gone" not in east.weir("delivery", "list"))
    pair.resume(east)
