"""The pages of links, and the page of a copied topic."""

import pytest
import scenes
from harness import eventually, unique


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster()


def test_a_link_is_created_as_the_empty_list_says_and_shows_what_the_command_does(new_cluster):
    cluster, source = new_cluster(), new_cluster()
    topic, visitor = source.topic(partitions=2), cluster.visitor()
    source.produce(topic, [{"value": "one", "partition": 1}])
    source.user(name="alice")
    cluster.shell(visitor.get("links").commands[0].replace("NAME", "old").replace("HOST:PORT", source.bootstrap))

    def ends():
        return {it["Partition"]: (it["End here"], it["End at the source"]) for it in visitor.get("links/old").rows("partitions")}

    eventually(lambda: ends() == {f"{topic}-0": ("0", "0"), f"{topic}-1": ("1", "1")})
    page = visitor.get(visitor.get("links").link("old"))
    assert page.rows("topics") == [{"Topic": topic, "State": "copying", "Partitions": "2", "Lag": "0"}]
    assert source.bootstrap in page.facts["Source"] and page.facts["Lag"] == "0"
    left_behind = [[it["subject"], it["reason"], it["next"]] for it in cluster.json("link", "describe", "old")["left_behind"]]
    assert [list(row.values()) for row in page.rows("remarks")] == left_behind and "alice" in page
    assert visitor.get("links/other").status == 404


def test_a_copy_is_called_read_only_until_its_promotion(cluster):
    name, visitor = unique("link"), cluster.visitor()
    with scenes.link(cluster, name):
        page = visitor.wait_for(f"topics/{name}-copy")
        assert f"The link {name} copies" in page and "read-only" in page
        assert "Nothing can be trimmed: a link copies" in visitor.preview(f"topics/{name}-copy/trim", {"before": "latest"})
        cluster.weir("link", "pause", name)
        visitor.get(page.link("Show the link")).run_command()
        cluster.weir("link", "promote", name, "--quiet-for", "0s")
        assert "read-only" not in visitor.get(f"topics/{name}-copy")
        assert {row["Link"]: (row["State"], row["Promoted"]) for row in visitor.get("links").rows("links")}[name] == ("promoted", "1")


def test_each_problem_comes_with_its_next_step(cluster):
    name, visitor = unique("link"), cluster.visitor()
    with scenes.link(cluster, name) as source:
        taken = [cluster.topic() for _ in range(7)]
        for topic in taken:
            source.weir("topic", "create", topic)
        eventually(lambda: all(f"weir topic delete {it}" in visitor.get(f"links/{name}") for it in taken))
        page = visitor.get(f"links/{name}")
        assert page.texts(".remark") == ["troubled"] and len(page.rows("problems")) == 2
    page = eventually(lambda: "does not answer" in (page := visitor.get(f"links/{name}")) and page)
    assert page.texts(".remark") == ["unreachable"] and page.facts["Its last answer"].endswith("ago")
    assert page.facts["Lag"] == "unknown" and {row["Lag"] for row in page.rows("topics")} == {"unknown"}
    for command in (["list"], ["describe", name], ["describe", name, "--partitions"]):
        assert "unknown" in cluster.weir("link", *command).split()
