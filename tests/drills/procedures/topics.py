"""Recoveries of single topics in a running cluster."""

import load
import oracles
import remedies
from harness import eventually
from ledger import of_topics, stored_in, summary

from .backups import mark_time


def topic_restore(scene, mistake):
    """A topic is deleted or trimmed, and brought back. In the wrong order, an application has created it anew before.

    The records of a topic that exists come back under another name.
    """
    topic = scene.random.choice(["archive", "accounts"])
    scene.write_safely()
    records = of_topics(scene.ledger.readable, [topic])
    places = eventually(lambda: records <= (found := load.read(scene.live, [topic])).keys() and found)
    is_trimmed = topic == "archive" and mistake != "wrong_order" and scene.random.random() < 0.5
    at = ("--at", mark_time(scene.live)) if is_trimmed else ()
    if is_trimmed:
        scene.command(scene.live, "topic", "trim", topic, "--before", "latest", "--yes")
    else:
        scene.command(scene.live, "topic", "delete", topic, "--yes")
    scene.ledger.set_aside(records)
    scene.let_harm_happen()
    oracles.judge(scene)
    if mistake == "wrong_order":
        scene.live.create(topic, load.TOPICS[topic], partitions=load.PARTITIONS)
    if mistake == "wrong_order" or is_trimmed:
        newer = scene.write([topic])
        assert scene.attempt(scene.live, "topic", "restore", topic)[0] != 0, "a restore has replaced an existing topic"
        oracles.judge(scene)
        copy = f"{topic}-as-it-was"
        scene.command(scene.live, "topic", "restore", topic, *at, "--as", copy)
        if mistake == "twice":
            scene.attempt(scene.live, "topic", "restore", topic, *at, "--as", copy)
        eventually(lambda: places == load.read(scene.live, [copy]))
        eventually(lambda: newer <= oracles.served(scene, scene.live, [topic]))
        scene.command(scene.live, "topic", "delete", copy, "--yes")
    else:
        scene.command(scene.live, "topic", "restore", topic)
        scene.ledger.expect_again(records)
        eventually(lambda: places == load.read(scene.live, [topic]))
        scene.write([topic])
        if mistake == "twice":
            scene.attempt(scene.live, "topic", "restore", topic)
    scene.let_harm_happen()
    oracles.judge(scene)
    remedies.recover(scene)


def missing_object(scene, mistake):
    """The data objects with one record vanish. They cost only their own records, and `skip-lost` lets consumers go on.

    In the wrong order, `skip-lost` comes after the objects are back, and must then skip nothing.
    """
    victim = min(of_topics(scene.write_safely(), ["archive"]))
    scene.write_safely()
    # Without a restart, the brokers would serve the records from their caches.
    scene.live.stop()
    objects = {path: path.read_bytes() for path in scene.bucket.objects("data") if victim in path.read_bytes()}
    inside = stored_in(objects) - scene.ledger.aborted
    scene.say(f"{len(objects)} objects vanish, with {summary(inside)}")
    with scene.destroying(inside):
        for path in objects:
            path.unlink()
    scene.live.start()
    oracles.judge(scene)
    status, _ = scene.attempt(scene.live, "backup", "verify")
    # The leaders may have repaired the loss from the copies of a backup.
    assert status == 1 or not oracles.judge(scene), "verify does not notice a missing object"
    if mistake == "wrong_order":
        for path, content in objects.items():
            path.write_bytes(content)
        scene.attempt(scene.live, "topic", "skip-lost", "archive", "--yes")
        remedies.recover(scene)
        return
    remedies.recover(scene, remedies.skip_lost, named=inside)
    # Backups may still have had copies of them.
    scene.ledger.skipped |= inside - scene.ledger.readable
    scene.ledger.give_up(inside - scene.ledger.readable)
    if mistake == "twice":
        scene.attempt(scene.live, "topic", "skip-lost", "archive", "--yes")
