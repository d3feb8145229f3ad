"""Mirrors, copies, redrives, erasures and retention of rows, across restores and lost disks. outlets.py has the oracles."""

import pytest
from harness import eventually
from outlets import COPY, HISTORY, MIRROR, SOURCE, Outlets
from procedures.disks import replace

# The dead letters are in plain topics. A replaced node waits for the session of its predecessor.
SETTINGS = {"bucket.backup.all.topics": "true", "broker.session.timeout.ms": 5000}


def begin(site, nodes=1):
    outlets = Outlets(site.start(nodes=nodes, settings=SETTINGS))
    outlets.write()
    outlets.verify()
    return outlets


def work(outlets):
    """Writes, redrives and erases, and follows the advice of deliveries that stop."""
    outlets.write()
    outlets.verify(outlets.follow_advice)
    outlets.redrive()
    outlets.erase()
    outlets.verify()


def restore(site, outlets, *flags):
    outlets.cluster.kill()
    outlets.cluster = site.start("--restore", *flags, settings=SETTINGS)
    # The option may have been raised after the backup, so no row is removed for a day.
    outlets.may_keep_old_rows = True
    eventually(lambda: outlets.stopped().keys() == {MIRROR, HISTORY, COPY})
    assert not outlets.cluster.health().ok
    outlets.verify()


def test_deliveries_go_on_after_a_restore_with_their_letters(site):
    outlets = begin(site)
    outlets.erase()
    outlets.cluster.weir("backup", "create")
    restore(site, outlets)
    work(outlets)


@pytest.mark.parametrize(("topic", "stopped"), [(SOURCE, {MIRROR, HISTORY, COPY}), (COPY, {COPY})], ids=["source", "target"])
def test_deliveries_stop_at_a_restored_topic_and_then_repeat_nothing(site, topic, stopped):
    outlets = begin(site)
    outlets.erase()
    outlets.cluster.weir("backup", "create")
    outlets.cluster.weir("topic", "delete", topic, "--yes")
    outlets.cluster.weir("topic", "restore", topic)
    outlets.write()
    eventually(lambda: outlets.stopped().keys() == stopped)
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
