"""The change of the master key: docs/guides/encryption.md."""

import json

import mistakes
import oracles
import remedies
from harness import eventually
from scene import new_key


def key_rotation(scene, mistake):
    """Three restarts of each node. In the wrong order, the former key is removed first."""
    former = scene.key
    key = new_key()
    scene.write_safely()
    if mistake == "wrong_order":
        scene.live.stop()
        scene.live.configure({"encryption.key": key})
        assert not mistakes.try_start(scene, scene.live), "a cluster serves without the key of its data"
    elif mistake == "forgotten_setting":
        scene.live.stop()
        mistakes.start_without_the_key(scene)
    _restart_each(scene, f"{former},{key}")
    for _ in range(2 if mistake == "twice" else 1):
        _restart_each(scene, f"{key},{former}")
    scene.write()
    eventually(lambda: _former_keys_are_unused(scene))
    _restart_each(scene, key)
    oracles.judge(scene)


def _restart_each(scene, keys):
    scene.key = keys
    scene.live.configure({"encryption.key": keys})
    for node in scene.live.nodes.values():
        if node.runs:
            node.stop()
        scene.live.start()
        scene.live.until_health(True)
    remedies.recover(scene)


def _former_keys_are_unused(scene):
    report = json.loads(scene.live.weir("security", "check", "-o", "json", check=False).stdout)
    (check,) = [check for check in report["checks"] if check["check"] == "former-keys"]
    assert check["verdict"] == "well", check
    return True
