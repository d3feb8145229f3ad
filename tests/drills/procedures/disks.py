"""Snapshots of disks, lost disks and a lost majority: docs/guides/recover.md."""

import shutil
import time

import load
import mistakes
import oracles
import remedies
from harness import eventually
from ledger import of_topics
from rig import Refused


def _snapshot(scene, node):
    """Copies a node's disk while the node is stopped or has crashed."""
    scene.random.choice([node.stop, node.kill])()
    snapshot = node.snapshot()
    scene.live.start()
    remedies.recover(scene)
    return snapshot


def disk_snapshot(scene, mistake):
    """A single node is put back. The manual says that it lacks the later records, which the bucket and the standby keep."""
    node = scene.live.nodes[1]
    older = _snapshot(scene, node) if mistake == "older_copy" else None
    scene.write_safely()
    snapshot = _snapshot(scene, node)
    taken = time.monotonic()
    later = scene.write_safely()
    node.kill()
    behind_s = time.monotonic() - taken
    scene.say("the disk is put back")
    with scene.destroying(of_topics(later, load.UNSAVED_TOPICS)):
        mistakes.put_back(node, snapshot, keeps_boot_id=mistake == "forgotten_step")
    scene.ledger.set_aside(later)
    if mistake in ("older_copy", "twice"):
        mistakes.put_back(node, older or snapshot)
        if mistakes.try_start(scene, scene.live):
            scene.let_harm_happen()
        node.kill()
        mistakes.put_back(node, snapshot)
    scene.live.start()
    scene.let_harm_happen(behind_s)
    oracles.judge(scene)
    remedies.recover(scene, remedies.reclaim, remedies.resume_delivery)
    remedies.recover_standby(scene)


def snapshot_trial(scene, mistake):
    """A snapshot is tried on another machine: with a copy of the bucket, or as a clone with the live cluster's."""
    scene.write_safely()
    snapshot = _snapshot(scene, scene.live.nodes[1])
    taken = time.monotonic()
    scene.write_safely()
    bucket = scene.bucket if mistake == "clone" else scene.site.new_bucket(copy_of=scene.bucket)
    mistakes.start_a_clone(scene, snapshot, bucket, behind_s=2 * (time.monotonic() - taken))
    # A restart empties the cache of objects.
    scene.live.stop()
    scene.live.start()
    oracles.judge(scene)
    remedies.recover(scene)


def _replicated_node(scene):
    """Returns a node whose disk has nothing that the others lack. The first three are controllers."""
    return scene.live.nodes[scene.random.randint(1, 3)]


def snapshot_of_one_node(scene, mistake):
    """One node of several is put back, and fetches what it lacks."""
    node = _replicated_node(scene)
    scene.write()
    snapshot = _snapshot(scene, node)
    for _ in range(2 if mistake == "twice" else 1):
        scene.write_safely()
        node.stop()
        scene.say(f"the disk of node {node.id} is put back")
        mistakes.put_back(node, snapshot, keeps_boot_id=mistake == "forgotten_step")
        scene.live.start()
        oracles.judge(scene)
        remedies.recover(scene)


def lost_disk(scene, mistake):
    """A machine is replaced, which costs no record."""
    for _ in range(2 if mistake == "twice" else 1):
        if scene.plan.is_unshared:
            scene.write()
            scene.let_harm_happen()
            node = scene.live.nodes[scene.live.partitions("archive")[0]["leader"]]
        else:
            scene.write_safely()
            node = _replicated_node(scene)
        scene.say(f"the machine of node {node.id} is lost")
        node.kill()
        node.wipe()
        shutil.rmtree(node.folder / "bucket", ignore_errors=True)
        oracles.nothing_vanished(scene)
        eventually(lambda node=node: replace(node))
        scene.live.start()
        oracles.judge(scene)
        if not scene.plan.is_unshared:
            remedies.recover(scene)


def replace(node):
    """Starts a node on an empty disk. For a moment after the crash, the quorum still counts its predecessor as alive."""
    try:
        node.start()
    except Refused as refusal:
        if "has the same node.id and is running" not in str(refusal):
            raise
    return node.runs


def lost_majority(scene, mistake):
    """Two controllers lose their disks. With `older_copy`, the remaining one was stopped, and has missed uploads."""
    survivor = _replicated_node(scene)
    lost = [node for node in scene.live.nodes.values() if node.id <= 3 and node is not survivor]
    scene.write_safely()
    missed = set()
    if mistake == "older_copy":
        survivor.stop()
        missed = scene.write_safely()
    scene.say(f"only controller {survivor.id} remains")
    # The manual names what the remaining node has not received as lost. A broker of its own has received all.
    at_risk = missed if survivor in scene.live.brokers else set()
    with scene.destroying(of_topics(at_risk, load.UNSAVED_TOPICS)):
        for node in lost:
            node.kill()
        for node in lost:
            node.wipe()
    scene.ledger.set_aside(at_risk)
    scene.live.kill()
    for _ in range(2 if mistake == "twice" else 1):
        _recover_quorum(scene, survivor, lost)
    scene.live.start()
    scene.let_harm_happen()
    oracles.judge(scene)
    permitted = (remedies.reclaim, remedies.elect_unclean, remedies.skip_lost, remedies.resume_delivery)
    remedies.recover(scene, *permitted, named=of_topics(missed, load.TIERED_TOPICS))
    remedies.recover_standby(scene)


def _recover_quorum(scene, survivor, lost):
    file = survivor.folder / "server.properties"
    file.write_text("".join(f"{key}={value}\n" for key, value in (survivor.settings | {"log.dirs": survivor.data}).items()))
    scene.attempt(scene.live, "recover-quorum", "--config", file, "--lost", ",".join(str(node.id) for node in lost))
