"""Tables in a user's REST catalog, beside another writer and behind a network that fails."""

import itertools
import json
from urllib.parse import parse_qs

import pytest
from harness import eventually, secret_file
from lake import Lake, refusal
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.types import StringType
from rig import shows

NAME = "sales.orders"


class Scene:
    """A topic and a catalog. Weir reaches the catalog through `front`, and the other writer directly."""

    def __init__(self, cluster, s3, new_endpoint):
        self.cluster, self.s3, self.lake, self.count = cluster, s3, Lake(s3), 0
        self.topic, self.front, self.back = cluster.topic(partitions=2), new_endpoint(self.lake), new_endpoint(self.lake)

    def create(self, *options, check=True, endpoint=None):
        target = ["--table", "--table-name", NAME, "--interval", "1s", "--catalog", self.front.url, *self.s3.options(endpoint)]
        return self.cluster.weir("delivery", "create", self.topic, *target, "--wait", "0s", *options, check=check)

    def write(self, **fields):
        numbers, self.count = range(self.count, self.count + 4), self.count + 4
        self.cluster.produce(self.topic, [{"value": json.dumps({"id": n, **fields}), "partition": n % 2} for n in numbers])

    def table(self):
        return self.lake.table(self.back.url, NAME)

    def delivered(self, without=()):
        """Waits for all records, checks that each is there once, and returns the rows."""
        expected = [n for n in range(self.count) if n not in without]

        def complete():
            found = self.table().scan().to_arrow().to_pylist()
            return {row.get("id") for row in found} >= set(expected) and found

        found = sorted(eventually(complete), key=lambda row: row["id"])
        assert [row["id"] for row in found] == expected
        return found

    def change(self, change):
        """Commits as the other writer, while Weir's requests wait."""

        def attempt():
            try:
                change(self.table())
            except CommitFailedException:
                return False
            return True

        self.front.answer = lambda _: refusal(503, "ServiceUnavailableException")
        eventually(attempt)
        self.front.answer = self.lake

    def shows(self, words):
        return shows(self.cluster, self.topic, words)


@pytest.fixture
def scene(laptop, s3, new_endpoint):
    scene = Scene(laptop, s3, new_endpoint)
    yield scene
    scene.front.answer = scene.lake
    laptop.weir("delivery", "delete", scene.topic, "--purge", "--yes", check=False)


def is_append(call):
    return call.method == "POST" and b'"append"' in call.body


def test_ids_are_the_catalogs_and_offsets_survive_another_writer(scene):
    scene.write(buyer={"name": "a", "tags": ["x"]}, total=1.5)
    scene.create("--warehouse", "a b")
    assert scene.delivered()[0]["buyer"] == {"name": "a", "tags": ["x"]}
    assert scene.front.calls[0].path == "/v1/config?warehouse=a+b"

    def expire(table):
        old = [it.snapshot_id for it in table.snapshots() if it != table.current_snapshot()]
        table.maintenance.expire_snapshots().by_ids(old).commit()

    scene.change(lambda table: table.update_schema().add_column("theirs", StringType()).commit())
    scene.change(lambda table: table.delete("id >= 0"))
    scene.change(expire)
    scene.write(ours="new")
    last = scene.delivered(without=range(4))[-1]
    assert (last["ours"], last["theirs"]) == ("new", None)
    scene.cluster.weir("delivery", "delete", scene.topic, "--purge", "--yes")
    assert scene.lake.metadata is None


@pytest.mark.parametrize("answer", [None, refusal(502, "CommitStateUnknownException"), refusal(409, "CommitFailedException")])
def test_a_commit_that_happened_is_not_repeated_whatever_the_answer(scene, answer):
    hidden = []

    def hide_one(call):
        real = scene.lake(call)
        if hidden or not is_append(call):
            return real
        hidden.append(call)
        return answer

    scene.front.answer = hide_one
    scene.write()
    scene.create(check=False)
    eventually(lambda: hidden)
    scene.write()
    scene.delivered()


def test_a_commit_that_lands_just_before_its_repetition_counts_once(scene):
    appends = []

    def delay_one(call):
        if is_append(call):
            appends.append(call)
            if len(appends) == 1:
                return 504, b""
            scene.lake(appends[0])
        return scene.lake(call)

    scene.front.answer = delay_one
    scene.write()
    scene.create(check=False)
    eventually(lambda: len(appends) > 1)
    scene.write()
    scene.delivered()


def test_a_catalog_that_is_away_or_talks_nonsense_is_waited_for(scene):
    scene.write()
    scene.create()
    scene.delivered()
    for answer, words in [
        ((404, "default backend"), "answers 404"),
        ((200, "<html>"), "not that of a REST catalog"),
        ((200, itertools.repeat(b" " * 65536)), "longer than"),
    ]:
        scene.front.answer = lambda _, answer=answer: answer
        scene.write()
        scene.shows(words)
    scene.front.answer = scene.lake
    scene.delivered()


def test_a_dropped_table_stops_the_delivery(scene):
    scene.write()
    scene.create()
    scene.delivered()
    with scene.lake.lock:
        scene.lake.metadata = None
    scene.write()
    scene.shows('"stopped"')
    assert scene.lake.metadata is None


def test_a_token_of_oauth_is_renewed_and_never_shown(scene):
    tokens = {"given": "token-one", "taken": "token-one"}

    def guarded(call):
        if call.path == "/v1/oauth/tokens":
            is_right = parse_qs(call.body.decode())["client_secret"] == ["s&cret"]
            return (200, {"access_token": tokens["given"], "expires_in": 3600}) if is_right else (401, {"error": "invalid_client"})
        sent = call.headers["Authorization"]
        return scene.lake(call) if sent == f"Bearer {tokens['taken']}" else refusal(401, "NotAuthorizedException", f"bad {sent}")

    scene.front.answer = guarded
    login = ["--oauth-client", "weir", "--oauth-secret-file"]
    assert "--oauth-secret-file" in scene.create(*login, secret_file(scene.cluster, "wrong"), check=False).stderr
    scene.write()
    scene.create(*login, secret_file(scene.cluster, "s&cret"))
    scene.delivered()
    tokens["taken"] = "token-two"
    scene.write()
    shown = scene.shows("bad Bearer ***") + scene.cluster.nodes[1].log()
    assert "token-one" not in shown and "s&cret" not in shown
    tokens["given"] = "token-two"
    scene.delivered()
