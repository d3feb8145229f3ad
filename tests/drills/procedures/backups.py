"""Restores of a whole cluster from its bucket: docs/guides/backup-and-restore.md."""

import time
from datetime import UTC, datetime

import load
import mistakes
import oracles
import remedies
from harness import eventually
from ledger import of_topics, summary
from scene import LINK, SETTINGS


def restore(scene, mistake):
    """All disks are lost in a crash, and the cluster comes back at its addresses."""
    older = scene.site.new_bucket(copy_of=scene.bucket) if mistake == "older_copy" else None
    scene.write_safely()
    if mistake == "wrong_order":
        mistakes.restore_beside_the_live_cluster(scene)
    if mistake == "missing_head":
        scene.bucket.until_backups(1)
    # The manual names the writes after the last backup as missing. Those that reach the standby put it ahead of its source.
    topics = [topic for topic in load.TOPICS if mistake == "late_writes" or topic not in load.LINKED_TOPICS]
    scene.ledger.give_up(scene.write(topics))
    scene.lose_all_disks()
    if mistake == "missing_head":
        scene.bucket.objects("backups/heads")[-1].unlink()
    elif mistake == "wrong_url":
        mistakes.restore_from_the_wrong_url(scene)
    elif mistake == "forgotten_flag":
        mistakes.start_without_restore(scene)
    elif mistake == "older_copy":
        mistakes.restore_an_older_copy(scene, older)
    _come_back(scene, mistake)


def move(scene, mistake):
    """The cluster is stopped cleanly, and restored on other machines. The last backup has every acknowledged record."""
    scene.write_safely()
    scene.write()
    scene.live.stop()
    scene.lose_all_disks()
    scene.live = scene.new_cluster()
    _come_back(scene, mistake, lambda: scene.command(scene.standby, "link", "alter", LINK, "--from", scene.live.bootstrap))


def _come_back(scene, mistake, point_clients=lambda: None, flags=()):
    flags = (*scene.restore_flags, *flags)
    if mistake == "forgotten_setting":
        if scene.key:
            mistakes.start_without_the_key(scene, *flags)
        scene.live.configure({"log.retention.ms": None})
    scene.say("the cluster is restored")
    scene.live.start(*flags)
    if mistake == "twice":
        scene.lose_all_disks()
        scene.live.start(*flags)
    point_clients()
    scene.let_harm_happen()
    oracles.judge(scene)
    if mistake == "forgotten_setting":
        # The backup has the retention that was in effect, so the records do not depend on the hold.
        scene.command(scene.live, "cluster", "resume-deletions", "--yes")
        scene.let_harm_happen()
        oracles.judge(scene)
    scene.live.configure(SETTINGS)
    remedies.recover(scene, remedies.resume_delivery)
    remedies.recover_standby(scene)


def mark_time(cluster):
    """Returns a time whose newest backup has all records so far, and no later ones."""
    cluster.weir("backup", "create")
    second = int(time.time()) + 1
    eventually(lambda: time.time() > second + 1)
    return datetime.fromtimestamp(second, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def restore_to_a_time(scene, mistake):
    """The cluster goes back to a kept backup. An operator who has gone too far back restores once more."""
    scene.write()
    too_early = mark_time(scene.live)
    wanted = scene.write_safely()
    right = mark_time(scene.live)
    unwanted = scene.write()
    scene.command(scene.live, "backup", "create")
    scene.lose_all_disks()
    scene.ledger.set_aside(unwanted)
    if mistake == "older_copy":
        mistakes.leave_running(scene, scene.live, *scene.restore_flags, "--restore-at", too_early)
        mistakes.wipe(scene.live)
    _come_back(scene, None, flags=("--restore-at", right))
    served = eventually(lambda: of_topics(wanted, load.TIERED_TOPICS) <= (found := oracles.served(scene, scene.live)) and found)
    assert not served & unwanted, f"a restore to {right} serves later records: {summary(served & unwanted)}"


def read_only_restore(scene, mistake):
    """A trial beside the live cluster. An operator who takes the trial for a scratch cluster deletes and writes there."""
    scene.write()
    scene.command(scene.live, "backup", "create")
    generations = scene.bucket.objects("generations")
    trial = scene.new_cluster(shape="single").start(*scene.restore_flags, "--read-only")
    eventually(lambda: scene.backed_up() <= oracles.served(scene, trial))
    if mistake == "wrong_url":
        scene.attempt(trial, "topic", "trim", "archive", "--before", "latest", "--yes")
        scene.attempt(trial, "topic", "delete", "payments", "--yes")
        scene.attempt(trial, "cluster", "resume-deletions", "--yes")
        scene.write()
        scene.let_harm_happen()
    trial.stop()
    assert scene.bucket.objects("generations") == generations, "a read-only restore has changed the bucket's owner"
    oracles.judge(scene)
    remedies.recover(scene)


def reclaim(scene, mistake):
    """A restore has taken the bucket from the live cluster, which gets it back."""
    scene.write_safely()
    intruder = scene.new_cluster(shape="single").start(*scene.restore_flags, "--take-over")
    scene.live.until_health(False, "weir backup reclaim")
    scene.write()
    if mistake != "wrong_order":
        scene.let_harm_happen()
        intruder.kill()
    oracles.judge(scene)
    remedies.recover(scene, remedies.reclaim)
    if mistake == "twice":
        scene.attempt(scene.live, "backup", "reclaim", "--yes")
    scene.write()
    scene.let_harm_happen()
    intruder.kill()
    oracles.judge(scene)
    remedies.recover(scene)
