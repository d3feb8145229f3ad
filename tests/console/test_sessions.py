"""The end of a session at sign-out and with its certificate, and cookies that no broker has issued."""

import base64
import hmac
import json
import re
import subprocess
import time
from contextlib import closing
from functools import reduce

import pytest
from harness import eventually
from test_sign_in import at, open_link, restart, signed_in, who

NO_KEY_FILE = {"secrets.key.file": "", "listener.name.clients_tls.sasl.enabled.mechanisms": "SCRAM-SHA-512"}
AUTHORITY = "[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\ndefault_crl_days=1\n"
AUTHORITY += "new_certs_dir=.\nrand_serial=yes\npolicy=any\n[any]\nCN=supplied\n[leaf]\nbasicConstraints=CA:FALSE\n"


def test_signing_out_ends_each_copy_of_that_cookie_on_every_node(secured):
    visitor, other = signed_in(secured), signed_in(secured)
    copies = [at(node, visitor) for node in secured.nodes]
    assert visitor.post("sign-out", follow=False).status == 303
    secured.settle()
    assert not any(map(who, copies)) and who(other) and who(signed_in(secured))
    assert "--end-sessions" in secured.weir("config", "unset", "brokers", "console.session.ended.v1", check=False).stderr


def test_a_restart_keeps_sessions_and_any_number_of_sign_outs(new_cluster):
    cluster = new_cluster(secured=True, settings=NO_KEY_FILE | {"console.session.idle.ms": 90_000})
    other = signed_in(cluster, cluster.user())
    visitors = [signed_in(cluster) for _ in range(20)]
    copies = [at(1, visitor) for visitor in visitors]
    eventually(lambda: who(copies[0]) and copies[0].cookies != visitors[0].cookies)
    assert who(copies[0]), "a renewed cookie holds"
    for visitor in visitors:
        visitor.post("sign-out")
    restart(cluster.nodes[1], {"console.session.idle.ms": 3_600_000})
    assert not any(map(who, copies)) and who(other)


def test_without_a_quorum_a_user_signs_in_and_learns_that_a_sign_out_is_not_recorded(new_cluster):
    cluster = new_cluster(nodes=3, secured=True, settings=NO_KEY_FILE)
    earlier = at(1, signed_in(cluster, node=2))
    cluster.settle()
    for node in (2, 3):
        cluster.nodes[node].kill()
    visitor = signed_in(cluster)
    assert who(visitor) and who(earlier)
    page = visitor.post("sign-out")
    assert page.status == 503 and "a copy of its cookie" in page and not visitor.cookies


def openssl(cluster, line):
    subprocess.run(["openssl", *line.split()], cwd=cluster.folder, check=True, capture_output=True)


def make_certificate(cluster, name, issuer=None):
    key = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key"
    issued = f"-CA {issuer}.pem -CAkey {issuer}.key -addext basicConstraints=CA:FALSE" if issuer else ""
    openssl(cluster, f"req -x509 {key} -out {name}.pem -subj /CN={name} {issued}")


def authority(cluster, options):
    openssl(cluster, f"ca -config ca.conf -cert staff.pem -keyfile staff.key {options}")


@pytest.fixture
def certified(new_cluster):
    """A node without a key file. One more listener trusts the authority of ann and bob, and that of eve."""
    cluster = new_cluster(secured=True, settings=NO_KEY_FILE)
    folder, node = cluster.folder, cluster.nodes[1]
    for name, issuer in {"staff": None, "guests": None, "ann": "staff", "bob": "staff", "eve": "guests"}.items():
        make_certificate(cluster, name, issuer)
    (folder / "ca.conf").write_text(AUTHORITY)
    (folder / "index").touch()
    (folder / "trusted.pem").write_text((folder / "staff.pem").read_text() + (folder / "guests.pem").read_text())
    authority(cluster, "-gencrl -out revoked.pem")
    cluster.bootstrap = f"127.0.0.1:{cluster.free_port()}"
    file = dict(re.findall(r"^([\w.]+)=(.*)", (node.folder / "server.properties").read_text(), re.MULTILINE))
    settings = {key: f"{file[key]},PEOPLE://{cluster.bootstrap}" for key in ("listeners", "advertised.listeners")}
    settings["listener.security.protocol.map"] = file["listener.security.protocol.map"] + ",PEOPLE:SSL"
    tls = {"client.auth": "required", "truststore.location": folder / "trusted.pem", "crl.location": folder / "revoked.pem"}
    settings |= {f"listener.name.people.ssl.{key}": value for key, value in tls.items()}
    restart(node, settings | {"web.security.listener.name": "CLIENTS_TLS"})
    return cluster


def link_of(cluster, name):
    options = f"--bootstrap {cluster.bootstrap} --tls-ca {cluster.ca} --tls-cert {name}.pem --tls-key {name}.key"
    return eventually(lambda: cluster.shell(f"unset WEIR_CONTEXT; WEIR_CONTEXTS_FILE=none weir console {options}"))


def by_link(cluster, name):
    visitor = cluster.stranger()
    assert open_link(visitor, link_of(cluster, name)).status == 303 and who(visitor)
    return visitor


def test_the_session_of_a_link_ends_with_its_certificate_or_its_authority(certified):
    ann, bob, eve = (by_link(certified, name) for name in ("ann", "bob", "eve"))
    unused = link_of(certified, "ann")
    authority(certified, "-revoke ann.pem")
    authority(certified, "-gencrl -out revoked.pem")
    eventually(lambda: not who(ann))
    assert who(eve) and open_link(certified.stranger(), unused).status == 401
    (certified.folder / "trusted.pem").write_text((certified.folder / "staff.pem").read_text())
    eventually(lambda: not who(eve))
    assert who(bob)


def test_the_session_of_a_link_ends_when_its_certificate_expires(certified):
    bob = by_link(certified, "bob")
    openssl(certified, "req -new -key ann.key -subj /CN=ann -out ann.csr")
    end = int(time.time()) + 20
    date = time.strftime("%y%m%d%H%M%SZ", time.gmtime(end))
    authority(certified, f"-batch -notext -in ann.csr -out ann.pem -extensions leaf -enddate {date}")
    ann, unused = by_link(certified, "ann"), link_of(certified, "ann")
    eventually(lambda: not who(ann))
    assert time.time() >= end and who(bob) and open_link(certified.stranger(), unused).status == 401


def cookie_from_metadata(cluster, session):
    """Signs the session of a user without a password, with nothing but the content of the node's metadata log."""
    stored = b"".join(file.read_bytes() for file in (cluster.nodes[1].folder / "data").rglob("*") if file.is_file())
    secret = re.search(rb"console\.session\.secret\.v1.{1,4}?([\w+/]{43}=)", stored, re.DOTALL)[1]
    with closing(cluster.consumer("unused", {"bootstrap.servers": cluster.nodes[1].address})) as consumer:
        cluster_id = consumer.list_topics().cluster_id
    signed = b"1." + base64.urlsafe_b64encode(json.dumps(session, separators=(",", ":")).encode()).rstrip(b"=")
    inputs = [secret, cluster_id.encode(), b"0", session["user"].encode(), signed]
    signature = reduce(lambda key, text: hmac.digest(key, text, "sha256"), inputs, secret)
    return (signed + b"." + base64.urlsafe_b64encode(signature).rstrip(b"=")).decode()


def test_the_metadata_do_not_suffice_to_make_a_cookie(certified):
    visitor = by_link(certified, "ann")
    [(name, cookie)] = visitor.cookies.items()
    session = json.loads(base64.urlsafe_b64decode(cookie.split(".")[1] + "=="))
    assert cookie_from_metadata(certified, session) == cookie
    for change in ({"user": "other"}, {"user": "other", "voucher": None}, {"certificate": None}, {"expires_ms": None}):
        visitor.cookies[name] = cookie_from_metadata(certified, session | change)
        assert not who(visitor), change
