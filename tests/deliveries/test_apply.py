"""Files that are applied again lose and repeat no records."""

import json

import pytest
from calls import settled
from harness import eventually


@pytest.mark.parametrize("start", ["beginning", "end"])
def test_a_changed_option_does_not_restart_a_delivery(laptop, endpoint, start):
    name = laptop.topic()

    def apply(batch):
        options = {"http": endpoint.url, "event": "json", "from": start, "batch-records": batch}
        laptop.weir("apply", "/dev/stdin", input=json.dumps({"deliveries": [{"name": name, "options": options}]}))

    def offsets():
        return [record["offset"] for call in endpoint.calls for record in call.json()["records"]]

    apply(1)
    laptop.produce(name, ["delivered"])
    eventually(offsets)
    settled(laptop, name)
    laptop.weir("delivery", "pause", name)
    laptop.produce(name, ["waiting"])
    apply(2)
    laptop.weir("delivery", "resume", name)
    laptop.produce(name, ["last"])
    eventually(lambda: 2 in offsets())
    assert offsets() == [0, 1, 2]


@pytest.mark.parametrize(("text", "logged"), [("[{name: a, settings: {retention.ms: 1s}}]", "data could be lost"), ("[", "invalid YAML")])
def test_a_restart_with_harmful_files_keeps_serving_all_records(new_cluster, text, logged):
    cluster = new_cluster()
    cluster.weir("topic", "create", "a")
    cluster.produce("a", ["record"])
    before = cluster.weir("export")
    node = cluster.nodes[1]
    node.stop()
    (node.folder / "files.yaml").write_text(f"topics: {text}")
    node.launch("--apply", "files.yaml")
    eventually(lambda: logged in node.log())
    assert cluster.weir("export") == before


@pytest.mark.parametrize("nodes", [1, 3])
def test_a_secured_broker_creates_schemas_and_deliveries_at_its_start(new_cluster, endpoint, nodes):
    cluster = new_cluster(nodes=nodes, secured=True)
    files = {
        "set": "shop",
        "topics": [{"name": "a"}],
        "schemas": [{"subject": "b-value", "type": "json", "schema": "{}", "compatibility": "FULL"}],
        "deliveries": [{"name": "a", "options": {"http": endpoint.url, "from": "beginning"}}],
    }
    node = cluster.nodes[1]
    node.stop()
    (node.folder / "files.yaml").write_text(json.dumps(files))
    node.launch("--apply", "files.yaml")
    eventually(lambda: "the files are applied" in node.log())
    eventually(lambda: cluster.weir("apply", node.folder / "files.yaml", "--check"))
    assert cluster.json("delivery", "list")[0]["owner"] == "CN=weir-node"
    assert cluster.stranger().get("/subjects").status == 401
    cluster.produce("a", ["record"])
    eventually(lambda: endpoint.calls)


def test_an_export_has_no_pattern_without_the_mask_of_its_child(laptop):
    topic = laptop.topic()
    laptop.weir("delivery", "create", "shop", "--topic-pattern", f"{topic}*", "--files", "--wait", "0s")
    eventually(lambda: laptop.weir("delivery", "pause", f"shop.{topic}"))
    exported = laptop.weir("export", check=False)
    assert "name: shop\n" in exported.stdout
    assert exported.stderr.count("is left out") == 1 and "the pause of delivery shop" in exported.stderr
    assert "no file names the owner of delivery shop" in exported.stderr
    laptop.weir("delivery", "alter", f"shop.{topic}", "--omit", "card", "--yes")
    exported = laptop.weir("export", check=False)
    assert "name: shop\n" not in exported.stdout
    assert f"the omit of its child shop.{topic}" in exported.stderr


def test_an_empty_topic_does_not_block_the_files_at_the_start(new_cluster):
    cluster = new_cluster()
    cluster.weir("topic", "create", "a")
    node = cluster.nodes[1]
    node.stop()
    (node.folder / "files.yaml").write_text("topics: [{name: a, settings: {cleanup.policy: compact}}]")
    node.launch("--apply", "files.yaml")
    eventually(lambda: "cleanup.policy: compact" in cluster.weir("export"))
