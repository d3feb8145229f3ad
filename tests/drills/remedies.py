"""An operator who follows the advice of `weir health` and `weir link describe` until all is well.

Each procedure names the remedies that it permits. Advice beyond them is not followed, so the drill fails with it.
"""

import re

import load
import oracles
from harness import eventually
from ledger import of_topics, summary
from scene import DELIVERY, LINK


def reclaim(scene, health):
    return "weir backup reclaim" in health and scene.attempt(scene.live, "backup", "reclaim", "--yes")[0] == 0


def skip_lost(scene, health):
    topics = [topic for topic in load.TOPICS if "skip-lost" in health and topic in health]
    return 0 in [scene.attempt(scene.live, "topic", "skip-lost", topic, "--yes")[0] for topic in topics]


def elect_unclean(scene, health):
    if "--unclean" not in health:
        return False
    topics = scene.live.producer().list_topics(timeout=load.PATIENCE_S).topics.values()
    offline = [f"{topic.topic}-{index}" for topic in topics for index, it in topic.partitions.items() if it.leader < 0]
    return bool(offline) and scene.attempt(scene.live, "partition", "elect", "--unclean", *offline)[0] == 0


def resume_delivery(scene, health):
    """Loses no record, so it returns no confirmation."""
    if re.search(rf"delivery alter {DELIVERY}\b", health.text):
        scene.attempt(scene.live, "delivery", "alter", DELIVERY, "--from", "beginning")
    elif re.search(rf"delivery resume {DELIVERY}\b", health.text):
        scene.attempt(scene.live, "delivery", "resume", DELIVERY)
    return False


def recover(scene, *remedies, named=frozenset()):
    """Waits until `live` is healthy, makes backups and serves every record. A confirmed remedy may cost the records `named`."""
    heads = set(scene.bucket.objects("backups/heads"))

    def attempt():
        health = scene.live.health()
        for remedy in remedies:
            if not health.ok and remedy(scene, health):
                scene.ledger.set_aside(named)
        assert health.ok, f"the cluster does not recover: {health.text}"
        assert set(scene.bucket.objects("backups/heads")) - heads, f"no backup is made: {health.text}"
        delivery = scene.live.json("delivery", "describe", DELIVERY)
        assert delivery["status"] == "running", f"health passes, but the delivery does not run: {delivery}"
        unreadable = scene.ledger.readable - oracles.served(scene, scene.live)
        assert not unreadable, f"health passes, but records cannot be read: {summary(unreadable)}"
        return True

    try:
        eventually(attempt)
    except AssertionError:
        oracles.judge(scene)
        raise


def catch_up(scene, copy, source, link, may_drop):
    """Waits until a link has no problem, and its copies equal their sources. With `may_drop`, stopped partitions are resolved."""

    def attempt():
        problems = copy.json("link", "describe", link)["problems"]
        original = load.read(source, load.LINKED_TOPICS)
        copied = load.read(copy, load.LINKED_TOPICS)
        if may_drop and problems:
            _resolve(scene, copy, link, problems, of_topics(scene.ledger.existing - scene.ledger.readable, load.LINKED_TOPICS))
        assert not problems, f"the link {link} has problems: {problems}"
        assert of_topics(scene.ledger.readable, load.LINKED_TOPICS) <= original.keys(), "the source lacks records"
        # Records that one cluster has skipped as lost stay in the other, whichever way the link goes.
        compared = (original.keys() & copied.keys()) | ((original.keys() ^ copied.keys()) - scene.ledger.skipped)
        different = {record for record in compared if original.get(record) != copied.get(record)}
        assert not different, f"the link {link} has no problem, but its copies differ from the source: {summary(different)}"
        return True

    eventually(attempt)


def _resolve(scene, copy, link, problems, unserved):
    for topic in load.LINKED_TOPICS:
        advice = " ".join(problem["next"] or "" for problem in problems if topic in problem["subject"])
        if "weir link resync" in advice:
            remedy = ("link", "resync", link, topic, "--yes")
        elif "weir topic delete" in advice:
            remedy = ("topic", "delete", topic, "--yes")
        else:
            continue
        oracles.nothing_vanished(scene)
        scene.say(f"the advice for {topic}: {advice}")
        if scene.attempt(copy, *remedy)[0] == 0:
            scene.ledger.give_up(of_topics(unserved, [topic]))


def recover_standby(scene):
    """Lets the standby follow a source that has gone back in time."""
    catch_up(scene, scene.standby, scene.live, LINK, may_drop=True)
