"""Buckets and stores with rules of their own."""

import time

import pytest
from harness import eventually
from rig import TIERED, values
from store import Store

DENIED = (403, "AccessDenied")
KMS_KEY = "arn:aws:kms:us-east-1:111122223333:key/weir"


def check(site, store, settings):
    """Returns the status and the output of `weir bucket check`."""
    options = [word for key, value in (store.settings | settings).items() for word in ("-o", f"{key}={value}")]
    return site.cluster().attempt("bucket", "check", *options)


def until_heads(store, count):
    """Waits for so many further backups."""
    start = len(store.served)
    eventually(lambda: sum(method == "PUT" and "/heads/" in key for method, key in store.served[start:]) >= count)


@pytest.mark.parametrize(
    ("settings", "demanded"),
    [
        ({"bucket.server.side.encryption": "AES256"}, ("AES256", None)),
        ({"bucket.server.side.encryption": "aws:kms"}, ("aws:kms", None)),
        ({"bucket.kms.key.id": KMS_KEY}, ("aws:kms", KMS_KEY)),
    ],
)
def test_uploads_carry_the_encryption_headers_that_a_policy_demands(site, settings, demanded):
    def rule(request):
        sent = tuple(request.headers[f"x-amz-server-side-encryption{end}"] for end in ("", "-aws-kms-key-id"))
        return sent != (demanded if request.command == "PUT" else (None, None)) and DENIED

    store = site.enter_context(Store(rule))
    status, text = check(site, store, {})
    assert status == 1 and "bucket.server.side.encryption" in text
    assert check(site, store, settings)[0] == 0


@pytest.mark.parametrize("payload_check", ["none", "sha256"])
def test_uploads_get_the_checksum_that_object_lock_demands(site, payload_check):
    def rule(request):
        is_checked = any(name.lower().startswith("x-amz-checksum-") for name in request.headers)
        message = "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock parameters"
        return request.command == "PUT" and not is_checked and (400, "InvalidRequest", message)

    assert check(site, site.enter_context(Store(rule)), {"bucket.payload.check": payload_check})[0] == 0


@pytest.mark.parametrize("rejection", [(501, "NotImplemented"), (405, "MethodNotAllowed"), (400, "MissingContentMD5")])
def test_objects_are_deleted_one_at_a_time_where_delete_objects_is_rejected(site, rejection):
    store = site.enter_context(Store(lambda request: request.command == "POST" and rejection))
    assert check(site, store, {})[0] == 0
    assert not store.objects


def test_health_fails_for_as_long_as_deletions_do(site):
    store = site.enter_context(Store(lambda request: request.command in ("POST", "DELETE") and DENIED))
    cluster = site.start(settings=store.settings | {"bucket.backup.retention.ms": 0})
    cluster.until_health(False, "cannot be deleted")
    for _ in range(3):
        until_heads(store, 1)
        assert not cluster.health().ok
    store.rule = lambda request: None
    cluster.until_health(True)


def test_a_restore_outlasts_a_second_of_throttling(site):
    store = site.enter_context(Store())
    former = site.start(settings=store.settings)
    written = former.write(former.create("ledger", TIERED), values("record", 20))
    former.stop()
    reads = []

    def rule(request):
        if request.command == "GET" and "/heads/" in request.key:
            reads.append(time.monotonic())
            return reads[-1] < reads[0] + 1 and (503, "SlowDown")
        return None

    store.rule = rule
    assert site.start("--restore", settings=store.settings).read("ledger") == written
    assert reads[-1] >= reads[0] + 1


def test_keys_that_are_renewed_in_a_file_are_read_again(site):
    def accepting(key_id):
        return lambda request: f"Credential={key_id}/" not in request.headers["Authorization"] and (400, "ExpiredToken")

    store, file = site.enter_context(Store(accepting("first"))), site.folder / "keys.properties"
    file.write_text("id=first\n")
    provider = {
        "config.providers": "file",
        "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
        "bucket.access.key.id": f"${{file:{file}:id}}",
    }
    cluster = site.start(settings=store.settings | provider)
    until_heads(store, 1)
    file.unlink()
    eventually(lambda: "credentials are not renewed" in cluster.nodes[1].log())
    until_heads(store, 1)
    file.write_text("id=second\n")
    store.rule = accepting("second")
    until_heads(store, 2)
