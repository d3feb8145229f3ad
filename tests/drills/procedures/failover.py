"""The switch to the standby and back: docs/guides/standby.md."""

import load
import oracles
import remedies
from harness import PATIENCE_S, eventually
from ledger import RECORD, of_topics, summary
from scene import DELIVERY, LINK

WAY_BACK = "east"
REHEARSAL = "rehearsal"
REHEARSED = ("accounts", load.DELIVERED_TOPIC, load.QUEUE)
PROMOTION = ("--quiet-for", "0s", "--timeout", f"{PATIENCE_S:.0f}s", "--yes")


def planned_failover(scene, mistake):
    """Both clusters run, so no record is lost. In the wrong order, the link is reversed before the promotion."""
    scene.write_safely()
    scene.write()
    if mistake == "wrong_order":
        scene.attempt(scene.live, "link", "create", WAY_BACK, *scene.link_options(scene.standby), "--reverse")
        scene.let_harm_happen()
        oracles.judge(scene)
        scene.attempt(scene.live, "link", "delete", WAY_BACK, "--yes")
    _promote(scene, mistake)
    _fail_back(scene, mistake, may_drop=False)


def forced_failover(scene, mistake):
    """The first cluster crashes with records that the standby lacks. It keeps them until a command has named them."""
    scene.write_safely()
    scene.command(scene.standby, "link", "pause", LINK)
    tail = scene.write(load.LINKED_TOPICS)
    scene.until_off_disk(scene.live, ["clicks"])
    scene.live.kill()
    _promote(scene, mistake, "--force")
    scene.ledger.set_aside(tail)
    # The second write makes the standby's logs longer than those of the first cluster.
    load.write(scene.standby, scene.ledger, load.LINKED_TOPICS)
    scene.live.start()
    _fail_back(scene, mistake, may_drop=True)


def failover_drill(scene, mistake):
    """The standby is promoted for a test while `live` goes on, and then follows it again.

    A second link brings the compacted topic, the queue and the delivery for the time of the drill.
    """
    standby, links = scene.standby, (LINK, REHEARSAL)
    scene.command(standby, "link", "create", REHEARSAL, "--from", scene.live.bootstrap, "--topics", ",".join(REHEARSED))
    scene.write_safely()
    _until_rehearsed_are_copied(scene)
    for link in links:
        scene.command(standby, "link", "promote", link, *PROMOTION, "--force")
    jobs = of_topics(scene.ledger.readable, [load.QUEUE]) - scene.worked_jobs
    worked = set(RECORD.findall(standby.weir("consume", "--queue", load.QUEUE, "--exit-at-end").encode()))
    assert jobs <= worked, f"the standby's queue does not hand out {summary(jobs - worked)}"
    assert standby.json("delivery", "describe", DELIVERY)["status"] == "paused"
    if mistake == "wrong_order":
        scene.command(standby, "link", "describe", REHEARSAL)
        status, _ = scene.attempt(standby, "delivery", "resume", DELIVERY)
        assert status != 0, "both clusters run the delivery"
    tests = load.write(standby, scene.ledger, (*load.LINKED_TOPICS, *REHEARSED))
    scene.ledger.set_aside(tests)
    scene.until_off_disk(standby, ["clicks", "payments"])
    scene.write()
    if mistake == "forgotten_flag":
        assert scene.attempt(standby, "link", "rewind", LINK)[0] != 0, "a script drops records without --yes"
        scene.let_harm_happen()
    oracles.nothing_vanished(scene)
    scene.ledger.give_up(tests)
    for link in links * (2 if mistake == "twice" else 1):
        scene.command(standby, "link", "rewind", link, "--yes")
    remedies.catch_up(scene, standby, scene.live, LINK, may_drop=False)
    _until_rehearsed_are_copied(scene)
    scene.command(standby, "link", "delete", REHEARSAL, "--with-topics", "--yes")
    scene.command(standby, "delivery", "delete", DELIVERY, "--yes")
    scene.until_delivered(scene.ledger.readable)
    remedies.recover(scene)


def _until_rehearsed_are_copied(scene):
    def attempt():
        link = scene.standby.json("link", "describe", REHEARSAL)
        assert (link["problems"], link["lag"], link["queues"], link["deliveries"]) == ([], 0, 1, 1), link
        return load.read(scene.standby, REHEARSED) == load.read(scene.live, REHEARSED)

    eventually(attempt)


def _promote(scene, mistake, *flags):
    scene.command(scene.standby, "link", "promote", LINK, *PROMOTION, *flags)
    if mistake == "twice":
        scene.attempt(scene.standby, "link", "promote", LINK, *PROMOTION, *flags)
    scene.has_failed_over = True
    load.write(scene.standby, scene.ledger, load.LINKED_TOPICS)


def _fail_back(scene, mistake, may_drop):
    create = ("link", "create", WAY_BACK, *scene.link_options(scene.standby))
    if mistake == "forgotten_flag":
        scene.command(scene.live, *create)
        oracles.judge(scene)
        scene.command(scene.live, "link", "alter", WAY_BACK, "--reverse")
    else:
        scene.command(scene.live, *create, "--reverse")
    if mistake == "twice":
        scene.attempt(scene.live, *create, "--reverse")
    if may_drop:
        scene.let_harm_happen()
    oracles.judge(scene)
    remedies.catch_up(scene, scene.live, scene.standby, WAY_BACK, may_drop)
    scene.command(scene.live, "link", "promote", WAY_BACK, *PROMOTION)
    scene.has_failed_over = False
    scene.command(scene.standby, "link", "alter", LINK, "--reverse")
    if may_drop:
        scene.attempt(scene.standby, "link", "resume", LINK)
    scene.command(scene.live, "link", "delete", WAY_BACK, "--yes")
    remedies.recover(scene)
