"""The switch to the standby and back: docs/guides/standby.md."""

import load
import oracles
import remedies
from harness import PATIENCE_S
from scene import LINK

WAY_BACK = "east"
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
