"""What tired people do beside a procedure. Each of these ends with the operator's noticing it."""

import oracles
from rig import Refused


def try_start(scene, cluster, *flags):
    """Starts a cluster that may refuse. Returns whether it serves."""
    try:
        cluster.start(*flags)
    except Refused as refusal:
        scene.say(f"the start is refused: {str(refusal).strip().splitlines()[-1][:600]}")
        return False
    return True


def leave_running(scene, cluster, *flags, behind_s=0):
    """Lets a cluster that should not run do its harm, and kills it."""
    if try_start(scene, cluster, *flags):
        scene.let_harm_happen(behind_s)
        oracles.nothing_vanished(scene)
    cluster.kill()


def restore_beside_the_live_cluster(scene):
    """Skips the first step of a restore."""
    leave_running(scene, scene.new_cluster(shape="single"), *scene.restore_flags)
    oracles.judge(scene)


def restore_from_the_wrong_url(scene):
    """Tries an empty bucket with the right disks. They must stay fit for the right restore."""
    scene.live.configure({"bucket.url": scene.site.new_bucket()})
    assert not try_start(scene, scene.live, *scene.restore_flags), "a restore from an empty bucket serves"
    scene.live.configure({"bucket.url": scene.bucket})


def start_without_the_key(scene, *flags):
    scene.live.configure({"encryption.key": None})
    assert not try_start(scene, scene.live, *flags), "a cluster without its master key serves"
    scene.live.configure({"encryption.key": scene.key})


def start_without_restore(scene):
    """Forms an empty cluster at the former addresses. From then on the bucket holds two, so a restore must choose."""
    leave_running(scene, scene.live)
    wipe(scene.live)
    scene.restore_flags = ("--restore", "-o", f"cluster.id={scene.cluster_id}")


def restore_an_older_copy(scene, copy):
    """Restores from a replica of the bucket that is behind, at the former addresses, where the standby finds it."""
    scene.live.configure({"bucket.url": copy})
    leave_running(scene, scene.live, *scene.restore_flags)
    wipe(scene.live)
    scene.live.configure({"bucket.url": scene.bucket})


def start_a_clone(scene, snapshot, bucket, behind_s):
    """Tries a snapshot of a single node on another machine."""
    clone = scene.new_cluster({"bucket.url": bucket})
    put_back(clone.nodes[1], snapshot)
    leave_running(scene, clone, behind_s=behind_s)


def put_back(node, snapshot, keeps_boot_id=False):
    node.put_back(snapshot)
    if not keeps_boot_id:
        (node.data / ".weir-boot-id").unlink(missing_ok=True)


def wipe(cluster):
    for node in cluster.nodes.values():
        node.wipe()
