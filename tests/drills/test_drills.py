"""Runs drills. DRILL names one to run in place of the fixed ones: a seed, or the text of a plan."""

import os
import random
import time
import traceback

import oracles
import pytest
import remedies
import schedule
import zones
from procedures import PROCEDURES
from rig import Site
from scene import LINK, Scene

# Each of these has once destroyed the only copy of records.
NAMED = {
    "forgotten_retention": "single: restore+forgotten_setting",
    "stale_controller": "split: lost_majority+older_copy",
    "clone": "single: snapshot_trial+clone",
    "unshared_bucket": "three unshared: lost_disk",
    "restored_source": "single: restore",
}
# With the named drills, these run every procedure that takes the cluster back in time.
SEEDS = [12, 494, 658]
FIXED = NAMED | {"failover_drill": "single: failover_drill+wrong_order"} | {f"seed_{seed}": str(seed) for seed in SEEDS}
if zones.MODE:
    # The relay needs three brokers.
    FIXED = {
        name: f"three{' encrypted' if procedure.encryption else ''}: {name}"
        for name, procedure in PROCEDURES.items()
        if "three" in procedure.shapes
    }
DRILLS = {"chosen": os.environ["DRILL"]} if os.environ.get("DRILL") else FIXED
LONG_RUN_S = 60 * float(os.environ.get("DRILL_MINUTES", "60"))


def run(text):
    plan = schedule.parse(text)
    print(f"drill {text}" + f" is {plan}" * text.isdigit())
    try:
        with Site() as site:
            scene = Scene(site, plan, random.Random(plan.seed))
            scene.open()
            for step in plan.steps:
                scene.say(f"== {step}")
                PROCEDURES[step.procedure].run(scene, step.mistake)
                oracles.judge(scene)
            # The named drills leave the last checks to the seeds, which keeps the suite short.
            if not plan.is_unshared and text not in NAMED.values():
                finish(scene)
            assert not zones.MODE or scene.relayed_hops == zones.HOPS, f"only {scene.relayed_hops} went through the bucket"
    except Exception as error:
        error.add_note(f"The drill is {plan}. Replay it with: DRILL='{text}' tests/run drills:test_drill")
        raise


def finish(scene):
    """Checks that the recovered cluster works, and that its bucket alone has all that backups cover."""
    scene.say("== the end")
    scene.write_safely()
    remedies.catch_up(scene, scene.standby, scene.live, LINK, may_drop=False)
    oracles.applications_went_on(scene)
    oracles.judge(scene)
    scene.lose_all_disks()
    scene.standby.kill()
    scene.live = scene.new_cluster(shape="single").start(*scene.restore_flags)
    remedies.recover(scene, remedies.resume_delivery)
    scene.say("all is well")


@pytest.mark.parametrize("name", DRILLS)
def test_drill(name):
    run(DRILLS[name])


@pytest.mark.long
def test_random_seeds():
    deadline = time.monotonic() + LONG_RUN_S
    failed = []
    while time.monotonic() < deadline:
        seed = random.randrange(1_000_000)
        try:
            run(str(seed))
        except Exception:  # noqa: BLE001 - One failure must not end the search for others.
            traceback.print_exc()
            failed.append(seed)
    assert not failed, f"these seeds failed: {failed}. Replay one with: DRILL=SEED tests/run drills:test_drill"
