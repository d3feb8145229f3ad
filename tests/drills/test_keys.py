"""Master keys that change or differ, and secrets that were never filled in."""

import base64
import os
import shutil

import pytest
from harness import eventually
from rig import TIERED, copy_folder, values


def new_key():
    return base64.b64encode(os.urandom(32)).decode()


def ring_key_of(path):
    """Returns the id of the ring key in an object's first block, as the names under keys/ have it."""
    return path.read_bytes()[8:16].hex()


def test_a_former_master_key_has_never_wrapped_the_ring_key_of_later_objects(site):
    old, new = new_key(), new_key()
    cluster = site.start(nodes=3, settings={"encryption.key": old})
    cluster.create("ledger", TIERED, partitions=3)
    written = [cluster.write("ledger", values("before", 10), partition) for partition in range(3)]
    cluster.until_uploaded("ledger")
    copies = {path.name for path in site.bucket.path.glob("keys/*")}
    old_id = next(iter(copies)).split("-")[2]
    for keys in (f"{old},{new}", f"{new},{old}", new):
        for node in cluster.nodes.values():
            node.stop()
            node.settings["encryption.key"] = keys
            node.start()
            eventually(lambda node=node: "this master key opens the bucket" in node.said())
            copies |= {path.name for path in site.bucket.path.glob("keys/*")}
    earlier = set(site.bucket.objects("data"))
    for partition in range(3):
        written[partition] += cluster.write("ledger", values("after", 10), partition)
    cluster.until_uploaded("ledger", off_disk=True)
    used = {ring_key_of(path) for path in set(site.bucket.objects("data")) - earlier}
    assert used and not used & {name.split("-")[0] for name in copies if name.split("-")[2] == old_id}
    assert [cluster.read("ledger", partition) for partition in range(3)] == written
    cluster.until_health(True)


def test_a_broker_that_cannot_open_a_ring_key_fails_health_and_keeps_its_segments(site):
    elsewhere = site.new_bucket()
    other = site.start(settings={"bucket.url": elsewhere, "encryption.key": new_key()})
    elsewhere.until_backups(1)
    other.kill()
    cluster = site.start(settings={"encryption.key": new_key()})
    cluster.create("ledger", TIERED)
    site.bucket.until_backups(1)
    own_keys = copy_folder(site.bucket.path / "keys", site.folder / "own-keys")
    shutil.copytree(elsewhere.path / "keys", site.bucket.path / "keys", dirs_exist_ok=True)
    cluster.until_health(False, "master keys do not open")
    cluster.write("ledger", values("record", 10))
    cluster.until_uploaded("ledger")
    site.bucket.until_backups(6)
    assert cluster.partitions("ledger")[0]["tiers"]["local_start_offset"] == 0
    for path in site.bucket.path.glob("keys/*"):
        if not (own_keys / path.name).exists():
            path.unlink()
    cluster.until_uploaded("ledger", off_disk=True)
    cluster.until_health(True)


@pytest.mark.parametrize("command", ["create", "verify"])
def test_a_backup_command_succeeds_only_with_its_ring_key_in_the_bucket(site, command):
    settings = {"encryption.key": new_key(), "bucket.upload.interval.ms": 600_000}
    cluster = site.start(settings=settings)
    written = cluster.write(cluster.create("ledger", TIERED), values("record", 10))
    cluster.weir("backup", "create")
    shutil.rmtree(site.bucket.path / "keys")
    cluster.weir("backup", command)
    cluster.kill()
    assert site.start("--restore", "--take-over", settings=settings).read("ledger") == written


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("sasl.scram.first.credentials", 'SCRAM-SHA-512=[name=admin,password="${dir:/etc/weir/users:admin}"]'),
        ("sasl.scram.first.credentials", "SCRAM-SHA-512=[name=admin,password=${ADMIN_PASSWORD}]"),
        ("listener.name.plaintext.plain.sasl.jaas.config", 'a.PlainLoginModule required user_admin="$(PASSWORD)";'),
        ("delegation.token.secret.key", "${env:TOKEN_KEY}"),
    ],
)
def test_a_placeholder_never_becomes_a_secret(site, key, value):
    assert f"{key} has a placeholder" in site.refusal(settings={key: value})
