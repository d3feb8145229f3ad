"""The pages of deliveries."""

import pytest
import scenes
from harness import eventually

TOKEN = "a-token-that-no-page-may-show"


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster()


def options(cluster, name):
    return cluster.json("delivery", "describe", name)["options"]


def as_sent(page):
    """Returns the fields that a browser sends for an untouched form."""
    fields = {it["name"]: it.get("value", "") for it in page.select("main input:not([type=checkbox])")}
    fields |= {it["name"]: it.get_text().replace("\n", "\r\n") for it in page.select("main textarea")}
    return fields | {it["name"]: (it.select_one("[selected]") or it.option)["value"] for it in page.select("main select")}


def test_a_table_is_created_from_its_topic_shows_its_letters_and_is_purged(cluster):
    topic, visitor = cluster.topic(), cluster.visitor()
    cluster.produce(topic, ['{"total": 1}', '{"total": '])
    fields = as_sent(visitor.get(visitor.get(f"topics/{topic}").link("Create a delivery"))) | {"interval": "1s"}
    assert visitor.preview("new-delivery", fields).commands == [f"weir delivery create {topic} --interval 1s --table"]
    assert visitor.act("new-delivery", fields).status == 200

    path = f"deliveries/{topic}"
    eventually(lambda: {"Lag": "0", "Delivered": "1", "Dead letters": "1"}.items() <= visitor.get(path).facts.items())
    letters = visitor.get(path).link("up to 1 to retry or discard")
    eventually(lambda: "total" in visitor.get(letters))
    eventually(lambda: visitor.get(f"topics/{topic}").select(f"#groups a[href$='{path}']"))
    assert visitor.preview(f"{path}/delete", purge="on").commands == [f"weir delivery delete {topic} --purge"]
    assert visitor.act(f"{path}/delete", purge="on", sure=True).status == 200
    assert visitor.get(path).status == 404 and not list(cluster.folder.rglob("*.parquet"))


def test_a_delivery_that_waits_shows_its_cause_and_the_next_step(cluster):
    topic, visitor = cluster.topic(partitions=2), cluster.visitor()
    scenes.delivery(cluster, topic, topic)
    cluster.produce(topic, [{"value": "one", "partition": 1}])

    def is_held_up():
        page = visitor.get(f"deliveries/{topic}")
        assert "Retrying" in page and "Next:" in page, page
        return [(row["Partition"], row["Lag"]) for row in page.rows("partitions")] == [("0", "0"), ("1 blocked", "1")]

    eventually(is_held_up)
    assert visitor.get(f"deliveries/{topic}").texts(".stats dd.muted")[0].split(",")[0] == "offset"
    visitor.preview(f"deliveries/{topic}/pause").run_command()
    assert {row["Delivery"]: row["State"] for row in visitor.get("deliveries").rows("deliveries")}[topic] == "paused"


def test_a_form_changes_only_what_was_edited_and_shows_no_secret(cluster):
    topic, visitor = cluster.topic(), cluster.visitor()
    given = {"topic": topic, "target": "http", "http": cluster.closed_url, "bearer-token-file": TOKEN}
    refused = visitor.act("new-delivery", given, window="soon")
    assert refused.status == 400 and "--window" in refused.texts("[role=alert]")[0] and TOKEN not in refused.html
    given |= {"http": f"{cluster.closed_url}/?key={TOKEN}", "from": "end", "omit": "a\r\nb", "event": "json", "window": "1s"}
    assert TOKEN not in visitor.act("new-delivery", given).html

    path, before = f"deliveries/{topic}/alter", options(cluster, topic)
    form = visitor.get(path)
    assert TOKEN not in form.html and before["omit"] == ["a", "b"]
    assert visitor.preview(path, as_sent(form)).commands == [f"weir delivery alter {topic}"]
    assert visitor.act(path, as_sent(form) | {"from": "beginning"}).status == 400
    assert visitor.act(path, as_sent(form) | {"omit": "b", "window": "", "unset-bearer-token-file": "on"}).status == 200
    del before["window"], before["bearer-token-file"]
    assert options(cluster, topic) == before | {"omit": ["b"]}


def test_options_without_a_value_are_shown_and_can_be_turned_off(cluster):
    topic, visitor = cluster.topic(), cluster.visitor()
    mirror, files = f"deliveries/{topic}", f"deliveries/{topic}-files"
    cluster.weir("delivery", "create", topic, "--table", "--upsert", "--wait", "0s")
    cluster.weir("delivery", "create", topic, "--files", "--exact", "--wait", "0s")
    assert {"Target": "Mirror", "Mirror each key": "on"}.items() <= visitor.get(mirror).facts.items()
    assert not visitor.get(f"{mirror}/alter").select("[name=keep-rows]")
    described = " ".join(cluster.weir("delivery", "describe", topic).split())
    assert "to a mirror" in described and "--upsert on" in described and "--partition-by" not in described

    form = visitor.get(f"{files}/alter")
    assert visitor.get(files).facts["Exact"] == "on" and form.select("[name=exact][checked]")
    assert visitor.preview(f"{files}/alter", as_sent(form), exact="on").commands == [f"weir delivery alter {topic}-files"]
    assert visitor.act(f"{files}/alter", as_sent(form)).status == 200
    assert "exact" not in options(cluster, f"{topic}-files")


def test_a_pattern_is_created_and_shows_its_topics(cluster):
    topic, visitor = cluster.topic(), cluster.visitor()
    cluster.produce(topic, ['{"total": 1}'])
    assert visitor.act("new-delivery", {"name": "all", "topic-pattern": f"{topic}*", "interval": "1s"}).status == 200
    eventually(lambda: [(row["Delivery"], row["Delivered"]) for row in visitor.get("deliveries/all").rows("topics")] == [(f"all.{topic}", "1")])
    assert visitor.get(f"deliveries/all.{topic}").facts["Pattern"] == "all"
    assert visitor.act("deliveries/all/delete", purge="on", sure=True).status == 200
    assert visitor.get(f"deliveries/all.{topic}").status == 404


def test_the_preview_checks_the_filters_and_says_which_records_are_taken(cluster):
    topic, visitor = cluster.topic(), cluster.visitor()
    given = {"topic": topic, "target": "http", "http": cluster.closed_url}
    wrong = visitor.preview("new-delivery", given, filter='status = "PAID"')
    assert "not an object of JSON" in wrong and not wrong.commands
    indented = '{\r\n  "value": {"status": ["PAID"]}\r\n}'
    page = visitor.preview("new-delivery", given, filter=indented)
    assert page.commands[0].count("--filter") == 1
    assert "present records are not delivered" in page and "must match at least one filter" in page
    assert visitor.act("new-delivery", given, filter='{"key": ["a"]}\r\n{"key": ["b"]}').status == 200
    assert visitor.get(f"deliveries/{topic}").facts["Filters"] == '{"key": ["a"]} or {"key": ["b"]}'
