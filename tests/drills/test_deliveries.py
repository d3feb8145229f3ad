"""Mirrors, copies, redrives, erasures and retention of rows, across restores and lost disks. outlets.py has the oracles."""

import json

import pytest
from harness import eventually
from outlets import COPY, HISTORY, MIRROR, PATTERN, SOURCE, Outlets
from procedures.backups import mark_time
from procedures.disks import replace

# The dead letters are in plain topics. A replaced node waits for the session of its predecessor.
SETTINGS = {"broker.session.timeout.ms": 5000}


def begin(site, nodes=1):
    outlets = Outlets(site.start(nodes=nodes, settings=SETTINGS))
    outlets.write()
    outlets.verify()
    return outlets


def work(outlets, lost_letters=0, lacks_erasure=False):
    """Writes, redrives and erases, and follows the advice of deliveries that stop."""
    outlets.write()
    outlets.verify(outlets.follow_advice)
    outlets.redrive(lost_letters, lacks_erasure)
    outlets.erase()
    outlets.verify()


def restore(site, outlets, *flags):
    outlets.cluster.kill()
    outlets.cluster = site.start("--restore", *flags, settings=SETTINGS)
    # The option may have been raised after the backup, so no row is removed during the hold on deletions.
    outlets.may_keep_old_rows = True
    eventually(lambda: outlets.stopped() == {MIRROR, HISTORY, COPY})
    assert not outlets.cluster.health().ok
    outlets.verify()


def test_deliveries_go_on_after_a_restore_with_their_letters(site):
    outlets = begin(site)
    outlets.erase()
    outlets.cluster.weir("backup", "create")
    restore(site, outlets)
    work(outlets)
    assert outlets.cluster.json("delivery", "describe", PATTERN)["status"] == "running"


@pytest.mark.parametrize("has_later_records", [False, True])
def test_a_restore_to_a_time_repeats_no_redrive_and_undoes_no_erasure(site, has_later_records):
    outlets = begin(site)
    backup = mark_time(outlets.cluster)
    backed_up = list(outlets.copied)
    if has_later_records:
        # They are more than will follow, so that the tables are ahead of every new offset.
        outlets.write(150)
        outlets.verify()
    later_letters = outlets.letters - set(backed_up)
    outlets.redrive()
    outlets.erase()
    outlets.cluster.weir("backup", "create")
    # The copy goes back with the cluster. The tables keep the later records.
    outlets.copied = backed_up
    restore(site, outlets, "--restore-at", backup)
    work(outlets, len(later_letters), lacks_erasure=True)


def test_health_names_the_letters_that_a_restore_has_lost_and_the_topic_replaces_them(site):
    outlets = begin(site)
    for name in (PATTERN, HISTORY):
        outlets.cluster.weir("delivery", "pause", name)
    backed_up = set(outlets.letters)
    outlets.write()
    lost = len(outlets.letters - backed_up)
    eventually(outlets.verify_copy)
    backup = mark_time(outlets.cluster)
    for name in (PATTERN, HISTORY):
        outlets.cluster.weir("delivery", "resume", name)
    outlets.verify()
    restore(site, outlets, "--restore-at", backup)
    cluster = outlets.cluster

    def lacking():
        report = cluster.weir("health", check=False).stdout
        return {name for name in (MIRROR, HISTORY) if f"delivery {name} lacks {lost} dead letters after a restore" in report}

    eventually(lambda: outlets.follow_advice() or lacking() == {MIRROR, HISTORY})
    assert not cluster.health().ok
    for name in (MIRROR, HISTORY):
        cluster.weir("delivery", "alter", name, "--unset", "omit")
    done = cluster.weir("delivery", "redrive", MIRROR, "-o", "json", check=False)
    found = json.loads(done.stdout)["found"]
    assert (done.returncode, found["letters"], found["missing"]) == (1, len(backed_up), lost)
    cluster.weir("delivery", "redrive", HISTORY, "--from-topic", "beginning")
    texts = sorted(key for key, _ in outlets.rows(HISTORY).elements() if key.startswith("text"))
    assert texts == sorted(it.key for it in outlets.letters)
    eventually(lambda: not lacking())


def test_a_redrive_does_not_silently_undo_an_erasure_that_a_restore_has_lost(site):
    outlets = begin(site)
    key = min(it.key for it in outlets.letters)
    backup = mark_time(outlets.cluster)
    # The key has only a letter, so the erasure removes no row.
    outlets.cluster.weir("delivery", "erase", HISTORY, "--key", key)
    restore(site, outlets, "--restore-at", backup)
    outlets.verify(outlets.follow_advice)
    cluster = outlets.cluster
    eventually(lambda: outlets.follow_advice() or not outlets.stopped())
    cluster.weir("delivery", "alter", HISTORY, "--unset", "omit")
    cluster.weir("delivery", "erase", HISTORY, "--key", "another")
    assert "give --despite-erasure" in cluster.weir("delivery", "redrive", HISTORY, check=False).stderr
    assert not outlets.files_with(HISTORY, key)
    cluster.weir("delivery", "erase", HISTORY, "--key", key)
    assert "Repeat the erasures" in cluster.weir("delivery", "redrive", HISTORY, "--despite-erasure", check=False).stderr
    texts = {key for key, _ in outlets.rows(HISTORY) if key.startswith("text")}
    assert texts == {it.key for it in outlets.letters} - {key}


@pytest.mark.parametrize(("topic", "stopped"), [(SOURCE, {MIRROR, HISTORY, COPY}), (COPY, {COPY})], ids=["source", "target"])
def test_deliveries_stop_at_a_restored_topic_and_then_repeat_nothing(site, topic, stopped):
    outlets = begin(site)
    outlets.erase()
    outlets.cluster.weir("backup", "create")
    outlets.cluster.weir("topic", "delete", topic, "--yes")
    outlets.cluster.weir("topic", "restore", topic)
    outlets.write()
    eventually(lambda: outlets.stopped() == stopped)
    work(outlets)


def test_lost_disks_stop_no_delivery(site):
    outlets = begin(site, nodes=3)
    for node, step in zip(outlets.cluster.nodes.values(), (outlets.erase, outlets.redrive, outlets.erase), strict=True):
        outlets.write()
        node.kill()
        node.wipe()
        eventually(lambda node=node: replace(node))
        outlets.cluster.until_health(True)
        outlets.verify()
        step()
    outlets.verify()
