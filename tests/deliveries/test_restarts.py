"""Deliveries over logs that were cut or changed on disk, and beside nodes that stay away."""

import json
import re
import signal
import struct
from pathlib import Path

import pytest
from harness import PATIENCE_S, eventually, secret_file
from rig import nodes_of, rows, shows, until, wait_for_obstacle


def create(cluster, name, *options):
    eventually(lambda: cluster.json("delivery", "create", name, "--wait", "0s", *options))
    cluster.settle()


def write(cluster, topic, *numbers):
    """Writes each number to the partition that its tens name."""
    cluster.produce(topic, [{"value": json.dumps({"id": n}), "partition": n // 10} for n in numbers])


def segment(node, topic):
    return node.folder / "data" / f"{topic}-0" / f"{0:020}.log"


def batches(data):
    while length := int.from_bytes(data[8:12], "big"):
        yield data[: 12 + length]
        data = data[12 + length :]


def with_checksum(batch):
    crc = 0xFFFFFFFF
    for byte in batch[21:]:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return batch[:17] + struct.pack(">I", crc ^ 0xFFFFFFFF) + batch[21:]


def test_after_a_cut_a_table_and_files_lose_and_repeat_nothing_in_any_partition(new_cluster):
    cluster, names = new_cluster(), {"table": [], "files": ["--compression", "none"]}
    topic, node = cluster.topic(partitions=2), cluster.nodes[1]
    write(cluster, topic, 0, 10)
    write(cluster, topic, 1, 11)
    for name, options in names.items():
        create(cluster, name, f"--{name}", "--topic", topic, "--interval", "1s", *options)
        until(cluster, name, lag=0)
        cluster.weir("delivery", "pause", name)

    # A power cut takes the last record of one partition, and others take its offset.
    node.kill()
    log = segment(node, topic)
    log.write_bytes(next(batches(log.read_bytes())))
    (node.folder / "data/.weir-boot-id").unlink(missing_ok=True)
    node.start()
    write(cluster, topic, 2, 3, 12)
    for name in names:
        cluster.weir("delivery", "resume", name)
        shows(cluster, name, "stopped", "was truncated", "--from beginning")
        cluster.weir("delivery", "alter", name, "--from", "beginning")

    wanted = [0, 1, 2, 3, 10, 11, 12]
    until(cluster, "table", lag=0)
    assert sorted(row["id"] for row in rows(cluster, "table", len(wanted))) == wanted
    place = Path(until(cluster, "files", lag=0)["place"].removeprefix("file://"))
    # This publishes the last commit.
    cluster.weir("delivery", "delete", "files", "--yes")
    lines = [line for file in place.rglob("*.jsonl") for line in file.read_text().splitlines()]
    assert sorted(json.loads(line)["value"]["id"] for line in lines) == wanted


@pytest.mark.debug_build
def test_a_new_start_respects_a_commit_that_a_kill_has_kept_from_the_checkpoint(new_cluster, tmp_path):
    cluster = new_cluster(settings={"delivery.directories": tmp_path})
    topic, node = cluster.topic(), cluster.nodes[1]
    create(cluster, topic, "--table", "--to", tmp_path / "table", "--interval", "1s")

    def restart(directories):
        node.kill()
        node.settings["delivery.directories"] = directories
        node.launch()

    # Without its folder, the job neither commits nor reads the table's offsets.
    restart(tmp_path / "other")
    eventually(node.is_ready)
    write(cluster, topic, 0)
    node.variables["WEIR_KILL_AT"] = "table-committed"
    restart(tmp_path)
    assert node.process.wait(PATIENCE_S) == -signal.SIGKILL
    restart(tmp_path / "other")
    eventually(lambda: cluster.json("delivery", "pause", topic))
    restart(tmp_path)
    until(cluster, topic, status="paused", lag=1)
    assert "twice" in cluster.weir("delivery", "alter", topic, "--from", "beginning", check=False).stderr


def test_a_sealed_secret_does_not_open_in_another_delivery(new_cluster, new_endpoint):
    cluster, endpoints = new_cluster(), {"own": new_endpoint(), "odd": new_endpoint()}
    topic, node = cluster.topic(), cluster.nodes[1]
    for name, endpoint in endpoints.items():
        create(cluster, name, "--topic", topic, "--http", endpoint.url, "--bearer-token-file", secret_file(cluster, f"{name}-token"))
    node.stop()
    log = segment(node, "__weir_deliveries")
    own, odd = re.findall(rb'"bearer-token-file":\["(1:[^"]+)"', log.read_bytes())
    log.write_bytes(b"".join(map(with_checksum, batches(log.read_bytes().replace(odd, own)))))
    node.start()
    write(cluster, topic, 0)
    wait_for_obstacle(cluster, "odd", "cannot be opened")
    assert eventually(lambda: endpoints["own"].calls)[0].headers["Authorization"] == "Bearer own-token"
    assert not endpoints["odd"].calls


def test_calls_are_taken_over_from_a_node_that_stays_dead(new_cluster, endpoint):
    cluster = new_cluster(nodes=3, settings={"broker.session.timeout.ms": 6_000})
    topic = cluster.topic(partitions=3)
    cluster.bootstrap = cluster._environment["WEIR_BOOTSTRAP"] = cluster.nodes[1].address

    def offsets(calls):
        return {(it["partition"], it["offset"]) for call in list(calls) for batch in call.json()["records"].values() for it in batch}

    create(cluster, topic, "--http", endpoint.url)
    write(cluster, topic, 0, 10, 20)
    until(cluster, topic, lag=0)
    eventually(lambda: nodes_of(cluster, topic) == {1, 2, 3})
    endpoint.answer = lambda _: (503, b"")
    write(cluster, topic, 1, 11, 21)
    unanswered, taken = {(partition, 1) for partition in range(3)}, []
    eventually(lambda: unanswered <= offsets(endpoint.calls))
    cluster.nodes[3].kill()
    endpoint.answer = lambda call: taken.append(call) or (200, b"")
    until(cluster, topic, lag=0, silent_nodes=[3])
    assert offsets(taken) == unanswered


def test_a_description_names_the_state_that_is_away(new_cluster, endpoint):
    cluster = new_cluster(nodes=2, settings={"offsets.topic.replication.factor": 1})
    topic = cluster.topic()
    cluster.bootstrap = cluster._environment["WEIR_BOOTSTRAP"] = cluster.nodes[1].address
    create(cluster, topic, "--http", endpoint.url)
    cluster.weir("partition", "move", "__weir_deliveries-0=2")
    client = cluster.producer()
    eventually(lambda: client.list_topics(timeout=PATIENCE_S).topics["__weir_deliveries"].partitions[0].replicas == [2])
    until(cluster, topic, lag=0)
    cluster.nodes[2].kill()
    wait_for_obstacle(cluster, topic, "__weir_deliveries is not available")
