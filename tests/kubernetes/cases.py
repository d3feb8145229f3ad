"""The cases. Each gets an empty namespace and starts a load, which is verified after it."""

import base64
import http.client
import json
import os
import time
from contextlib import closing
from pathlib import Path

from bucket import KEYS, Bucket
from container import address_of
from load import TOPIC
from machine import MANIFEST, WEIR, certify, expect, free_ports, kill, start, until
from release import FIRST_NODES, Release

ADDED = ["weir-added-0", "weir-added-1"]


def install_five(release: Release, **values: object) -> None:
    """A serverless cluster of three nodes and two added brokers, all with replicas, under load."""
    release.deploy(mode="serverless", serverless={"minBrokers": 5, "maxBrokers": 5}, **values)
    release.settles(added=2)
    release.start_load()
    expect({5000, 5001} <= holders(release), "the added brokers have no replicas")


def holders(release: Release) -> set[int]:
    return {broker for partition in release.partitions() for broker in partition["replicas"]}


def install_grow_and_shrink(release: Release) -> None:
    release.deploy(mode="serverless", serverless={"maxBrokers": 5})
    release.settles()
    release.start_load()
    release.weir("config", "set", "brokers", "serverless.broker.bytes.in=150000")
    release.settles(added=2)
    until("the added brokers have replicas", lambda: {5000, 5001} <= holders(release))
    release.weir("config", "set", "brokers", "serverless.brokers.max=3", "serverless.broker.bytes.in=50000000")
    release.settles()
    until("the claims of added brokers are gone", lambda: release.claims().keys() == {f"data-{it}" for it in FIRST_NODES})


def drain_a_node(release: Release) -> None:
    install_five(release)
    release.kubelet.start_seconds = 1
    release.cleanup.callback(release.kubectl, "uncordon", "node-a")
    with release.one_at_a_time() as stopped:
        release.kubectl("drain", "node-a", "--pod-selector", "app.kubernetes.io/part-of=weir")
        release.settles(added=2)
    expect(sorted(stopped) == ["weir-0", "weir-added-0"], f"these pods have stopped: {stopped}")


def a_deleted_pod_waits_until_it_can_be_spared(release: Release) -> None:
    release.deploy()
    release.settles()
    load = release.start_load()
    release.kubelet.is_unschedulable = lambda name: name == "weir-0"
    with release.one_at_a_time() as stopped:
        release.kubectl("delete", "pod", "weir-0")
        release.kubectl("delete", "pod", "weir-1", "--wait=false")
        until("the kubelet ends weir-1", release.kubelet.pods()["weir-1"].deleted.is_set)
        load.goes_on()
        release.kubelet.is_unschedulable = lambda _: False
        release.settles()
    expect(stopped == ["weir-0", "weir-1"], f"these pods have stopped: {stopped}")


def is_stoppable(pod: str) -> bool:
    with closing(http.client.HTTPConnection(address_of(pod), 9644, timeout=60)) as connection:
        connection.request("GET", "/health/stoppable?allow=outage")
        return connection.getresponse().status == 200


def a_controller_is_needed_while_another_is_down(release: Release) -> None:
    release.deploy(replicas=1, dedicatedControllers={"enabled": True})
    release.settles(nodes=1, controllers=3)
    others = ["weir-controller-1", "weir-controller-2"]
    until("the controllers can be spared", lambda: all(map(is_stoppable, others)))
    release.kubelet.is_unschedulable = lambda name: name == "weir-controller-0"
    release.kubectl("delete", "pod", "weir-controller-0")
    until("the others are needed", lambda: not any(map(is_stoppable, others)))
    release.kubelet.is_unschedulable = lambda _: False
    until("they can be spared again", lambda: all(map(is_stoppable, others)))


def pods_that_never_start(release: Release) -> None:
    release.kubelet.is_unschedulable = lambda name: "added" in name
    release.deploy(mode="serverless", serverless={"maxBrokers": 5}, settings={"serverless.broker.lost.ms": 2000})
    release.settles()
    release.start_load()
    release.weir("config", "set", "brokers", "serverless.brokers.min=5")
    until("two pods are pending", lambda: sorted(release.uids("pods")) == FIRST_NODES + ADDED)
    # Their brokers count as lost after 2 s, and must not be replaced then.
    pods, end = release.uids("pods"), time.monotonic() + 10
    while time.monotonic() < end:
        release.load.goes_on()
        expect(release.uids("pods") == pods, f"the pods are {sorted(release.uids('pods'))}")
    release.kubelet.is_unschedulable = lambda _: False
    release.settles(added=2)


def replace_the_sets(release: Release) -> None:
    install_five(release)
    claims = release.claims()
    for replace in (
        lambda: release.deploy("--force-replace", "--server-side=false"),
        lambda: release.kubectl("replace", "--filename", "-", stdin=release.helm("get", "manifest", "weir")),
    ):
        before = release.uids("pods")["weir-added-1"]
        replace()
        until("the lower scale has taken a pod", lambda uid=before: uid not in release.uids("pods").values())
        release.settles(added=2)
        expect(release.claims() == claims, "the claims have changed")


def uninstall_and_install_again(release: Release) -> None:
    install_five(release, restarts={"waitSeconds": 5})
    release.refuses("Added brokers may have replicas", mode="fixed")
    claims = release.claims()
    release.helm("uninstall", "weir")
    until("all pods are gone", lambda: not release.uids("pods"))
    release.refuses("set dedicatedControllers.enabled=false", dedicatedControllers={"enabled": True})
    release.deploy()
    release.settles(added=2)
    expect(release.claims() == claims, "the claims have changed")
    release.helm("uninstall", "weir")
    until("all pods are gone", lambda: not release.uids("pods"))
    release.deploy(storage={"disks": 2})
    release.settles(added=2)
    expect(claims.items() <= release.claims().items() and len(release.claims()) == 10, f"the claims are {release.claims()}")


def a_fixed_cluster_in_zones(release: Release) -> None:
    text = 'a "text": $(POD_NAME) $$ ${x} \\n {{ . }}'
    release.deploy(settings={"log.retention.ms": 604_800_000, "ssl.provider": text})
    release.settles()
    release.start_load()
    shown = json.dumps(release.ask("config", "get", "broker", 1))
    expect('"604800000"' in shown and json.dumps(text) in shown, f"the settings have changed on their way: {shown}")
    release.refuses("set controllers=3", controllers=1)
    release.refuses("set storage.size=20Gi", storage={"size": "40Gi"})
    release.refuses("set storage.disks=1", storage={"disks": 2})
    release.refuses("edit each claim", storage={"annotations": {"backup": "daily"}})
    release.refuses("set dedicatedControllers.enabled=false", dedicatedControllers={"enabled": True})
    release.refuses("set fullnameOverride=weir", fullnameOverride="other")
    release.refuses("uninstall and install again", tls={"secretName": "tls"})
    pods = release.uids("pods")
    release.deploy(replicas=4)
    release.settles(nodes=4)
    zones = {id: broker["rack"] for id, broker in release.brokers().items()}
    expect(zones == {1: "a", 2: "b", 3: "c", 4: None}, f"the zones are {zones}")
    release.weir("partition", "move", f"{TOPIC}-0=4,2,3")
    release.refuses("weir cluster drain", replicas=3)
    release.weir("cluster", "drain", 4)
    release.deploy(replicas=3, drained=True)
    until("the broker is unregistered", lambda: "weir-3" not in release.uids("pods") and release.weir("cluster", "unregister", 4))
    release.settles()
    expect(release.uids("pods") == pods, "a change of replicas has restarted pods")
    expect("data-weir-3" in release.claims(), "the claim is gone")


def subjects_at(pod: str, host: str) -> object:
    """The subjects that a pod lists for a client which calls it `host`; else the status, or None if nothing listens."""
    with closing(http.client.HTTPConnection(address_of(pod), 9080, timeout=60)) as connection:
        try:
            connection.request("GET", "/subjects", headers={"Host": f"{host}:9080"})
        except ConnectionRefusedError:
            return None
        answer = connection.getresponse()
        return json.load(answer) if answer.status == 200 else answer.status


def register_a_schema(release: Release) -> None:
    (release.folder / "note.avsc").write_text('{"type": "string"}')
    release.weir("schema", "register", "notes-value", release.folder / "note.avsc")


def every_pod_serves_schemas_until_web_is_off(release: Release) -> None:
    install_five(release, web={"hostNames": ["schemas.example"], "allowUnsecured": True})
    register_a_schema(release)
    service = f"weir.{release.namespace}"
    for pod in FIRST_NODES + ADDED:
        until(f"{pod} has the schema", lambda pod=pod: subjects_at(pod, "weir") == ["notes-value"])
        for host in (service, f"{service}.svc", f"{service}.svc.cluster.local", "schemas.example"):
            expect(subjects_at(pod, host) == ["notes-value"], f"{pod} does not answer to {host}")
        expect(subjects_at(pod, "other.example") == 403, f"{pod} answers to a foreign name")
    expect(f"http://{service}.svc:9080" in release.helm("get", "notes", "weir"), "the notes lack the URL")
    pods = set(release.uids("pods").values())
    release.deploy(web={"enabled": False})
    until("all pods are new", lambda: pods.isdisjoint(release.uids("pods").values()), 240)
    release.settles(added=2)
    expect(all(subjects_at(pod, "weir") is None for pod in FIRST_NODES + ADDED), "a pod still listens")


def tls_users_and_a_bucket(release: Release) -> None:
    bucket, tls = Bucket(release.folder / "bucket", release.cleanup), release.folder / "tls"
    certify(tls, [address_of(pod) for pod in FIRST_NODES + ADDED])
    passwords = {"node": "of the nodes", "admin": "a,b]c;$(POD_NAME)", "app": "of-the-app"}
    (release.folder / "password").write_text(passwords["admin"])
    release.create_secret("tls", {name: (tls / name).read_text() for name in ("ca.crt", "tls.crt", "tls.key")})
    release.create_secret("users", passwords)
    release.create_secret("bucket", KEYS)
    release.options = ["--tls-ca", tls / "ca.crt", "--user", "admin", "--password-file", release.folder / "password"]
    release.client = {"security.protocol": "SASL_SSL", "ssl.ca.location": str(tls / "ca.crt"), "sasl.mechanism": "SCRAM-SHA-512"}
    release.client |= {"sasl.username": "app", "sasl.password": passwords["app"]}
    release.deploy(
        mode="serverless",
        serverless={"minBrokers": 4, "maxBrokers": 4},
        tls={"secretName": "tls"},
        users={"secretName": "users", "others": ["app"]},
        bucket={"url": "s3://weir/cluster", "region": "us-east-1", "endpoint": bucket.endpoint, "secretName": "bucket"},
        external={"type": "LoadBalancer", "domain": "kafka.example"},
        settings={"bucket.upload.interval.ms": 2000},
    )
    release.settles(added=1)
    release.weir("acl", "allow", "app", "--producer", "--consumer", "--topic", TOPIC, "--group", "reader")
    register_a_schema(release)
    release.start_load(port=9094)
    until("records are in the bucket", lambda: all((it["tiers"] or {}).get("bucket_end_offset") for it in release.partitions()))


def dedicated_controllers_and_two_disks(release: Release) -> None:
    controllers = [f"weir-controller-{it}" for it in range(3)]
    storage = {"disks": 2, "annotations": {"backup": "daily"}}
    release.deploy(mode="serverless", dedicatedControllers={"enabled": True}, storage=storage)
    release.settles(controllers=3)
    release.weir("config", "set", "brokers", "serverless.brokers.min=4")
    release.settles(added=1, controllers=3)
    release.start_load()
    expect(release.selected("service", "weir") == set(FIRST_NODES), "the bootstrap Service has other pods than the first brokers")
    for claim, uid in release.claims().items():
        has_records = any((release.folder / "volumes" / uid).glob(f"data/{TOPIC}-*"))
        expect(has_records == ("controller" not in claim), f"whether {claim} has records: {has_records}")
    expect(release.get("pvc", "data-1-weir-0")["metadata"]["annotations"]["backup"] == "daily", "a claim lacks its annotation")
    release.refuses("set dedicatedControllers.storage.size=10Gi", dedicatedControllers={"enabled": True, "storage": {"size": "1Gi"}})
    with release.one_at_a_time() as stopped:
        release.deploy(image="weir:2")
        release.runs("weir:2")
        release.settles(added=1, controllers=3)
    expect(stopped == controllers[::-1] + FIRST_NODES[::-1] + ADDED[:1], f"the pods have stopped in this order: {stopped}")
    release.weir("config", "set", "brokers", "serverless.brokers.min=3", "serverless.brokers.max=3")
    release.settles(controllers=3)
    until("both claims of the added broker are gone", lambda: not any("added" in claim for claim in release.claims()))


def own_account_secrets_key_and_outside_certificate(release: Release) -> None:
    inside, outside = release.folder / "inside", release.folder / "outside"
    for folder, files in ((inside, ["ca.crt"]), (outside, [])):
        certify(folder, [address_of(pod) for pod in [*FIRST_NODES, "weir-controller-0"]])
        release.create_secret(folder.name, {name: (folder / name).read_text() for name in [*files, "tls.crt", "tls.key"]})
    release.create_secret("users", {"node": "of-the-nodes", "admin": "secret"})
    release.create_secret("key", {"secrets.key": base64.b64encode(os.urandom(32)).decode()})
    release.kubectl("create", "serviceaccount", "own")
    (release.folder / "password").write_text("secret")
    release.options = ["--tls-ca", inside / "ca.crt", "--user", "admin", "--password-file", release.folder / "password"]
    release.client = {"security.protocol": "SASL_SSL", "ssl.ca.location": str(outside / "ca.crt"), "sasl.mechanism": "SCRAM-SHA-512"}
    release.client |= {"sasl.username": "admin", "sasl.password": "secret"}
    external = {"type": "LoadBalancer", "domain": "kafka.example", "tls": {"secretName": "outside"}}
    release.deploy(
        controllers=1,
        dedicatedControllers={"enabled": True},
        tls={"secretName": "inside"},
        users={"secretName": "users"},
        secretsKey={"secretName": "key"},
        serviceAccount={"create": False, "name": "own"},
        external=external | {"loadBalancerClass": "example.com/balancer", "externalTrafficPolicy": "Local"},
    )
    release.settles(controllers=1)
    expect("weir" not in release.uids("serviceaccounts"), "the chart has made an account")
    expect([it["rack"] for it in release.brokers().values()] == ["a", "b", "c"], "the account has not read the zones")
    release.start_load(port=9094)

    source = f"127.0.0.1:{free_ports(1)[0]}"
    settings = [f"listeners=SASL_PLAINTEXT://{source}", "sasl.enabled.mechanisms=SCRAM-SHA-512", "http.listener=", "web.listener="]
    settings += ["sasl.scram.first.credentials=SCRAM-SHA-512=[name=old,password=of-the-source]"]
    command = [WEIR, "serve", *(f"--override={it}" for it in settings)]
    release.cleanup.callback(kill, start(command, release.folder / "source.log", {}, release.folder))
    login = release.folder / "source.properties"
    login.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config="
        'org.apache.kafka.common.security.scram.ScramLoginModule required username="old" password="of-the-source";\n'
    )
    until("a link with a password is made", lambda: release.weir("link", "create", "old", "--from", source, "--command-config", login))


def a_password_with_a_line_end(release: Release) -> None:
    release.create_secret("users", {"node": "of-the-nodes", "admin": "secret\n"})
    release.deploy(users={"secretName": "users"})
    for log in (release.folder / f"{pod}.log" for pod in FIRST_NODES):
        until("the pod names the password", lambda log=log: "the password of admin has a line end" in log.read_text())
    release.kubectl("patch", "secret", "users", "--patch", json.dumps({"stringData": {"admin": "secret"}}))
    (release.folder / "password").write_text("secret")
    release.options = ["--user", "admin", "--password-file", release.folder / "password"]
    release.client = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512"}
    release.client |= {"sasl.username": "admin", "sasl.password": "secret"}
    release.settles()
    release.kubelet.faults.clear()
    release.start_load()
    # Once the users exist, such a password keeps no node from starting.
    release.kubectl("patch", "secret", "users", "--patch", json.dumps({"stringData": {"admin": "secret\n"}}))
    release.kubectl("delete", "pod", "weir-2")
    release.settles()


def files_are_applied_to_a_cluster_with_users(release: Release) -> None:
    files = {
        "set": "shop",
        "topics": [{"name": name, "replicationFactor": 3} for name in ("invoices", "copies")],
        "users": [{"name": "billing"}],
        "acls": [{"principal": "billing", "topic": "invoices", "allow": ["read"]}],
        "schemas": [{"subject": "notes-value", "type": "avro", "schema": '"string"'}],
        "deliveries": [{"name": "invoices", "options": {"to-topic": "copies"}}],
    }
    file = release.folder / "shop.yaml"
    file.write_text(json.dumps(files))
    release.kubectl("create", "configmap", "files", "--from-file", file)
    release.create_secret("users", {"node": "of-the-nodes", "admin": "secret"})
    (release.folder / "password").write_text("secret")
    release.options = ["--user", "admin", "--password-file", release.folder / "password"]
    release.client = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-512"}
    release.client |= {"sasl.username": "admin", "sasl.password": "secret"}
    variables = [{"name": "PASSWORD_BILLING", "value": "of-billing"}]
    release.deploy(users={"secretName": "users"}, apply={"configMapName": "files"}, extraEnv=variables)
    release.settles()
    until("the files are applied", lambda: release.weir("apply", file, "--check"))
    expect([it["owner"] for it in release.ask("delivery", "list")] == ["node"], "the delivery is not the nodes' own")
    release.weir("produce", "invoices", "-v", "first")
    until("the delivery works", lambda: "first" in release.weir("consume", "copies", "--from", "earliest", "--exit-at-end"))
    release.start_load()
    release.weir("user", "delete", "billing", "--yes")
    release.kubectl("delete", "pod", "weir-0")
    release.settles()
    until("the restart has applied the files again", lambda: release.weir("apply", file, "--check"))
    for pod in FIRST_NODES[1:]:
        expect("the files are" not in (release.folder / f"{pod}.log").read_text(), f"{pod} applies the files too")


def apply_the_manifest_over_the_earlier_one(release: Release) -> None:
    release.kubectl("apply", "--filename", Path(__file__).with_name("earlier.yaml"))
    release.settles()
    release.weir("config", "set", "brokers", "serverless.brokers.min=4")
    release.settles(added=1)
    release.start_load()
    claims, pods = release.claims(), set(release.uids("pods").values())
    release.restrict()
    with release.one_at_a_time():
        release.kubectl("apply", "--filename", MANIFEST)
        until("all pods are new", lambda: pods.isdisjoint(release.uids("pods").values()), 240)
        release.settles(added=1)
    expect(release.claims() == claims, "the claims have changed")


CASES = [
    install_grow_and_shrink,
    drain_a_node,
    a_deleted_pod_waits_until_it_can_be_spared,
    a_controller_is_needed_while_another_is_down,
    pods_that_never_start,
    replace_the_sets,
    uninstall_and_install_again,
    a_fixed_cluster_in_zones,
    every_pod_serves_schemas_until_web_is_off,
    tls_users_and_a_bucket,
    dedicated_controllers_and_two_disks,
    own_account_secrets_key_and_outside_certificate,
    a_password_with_a_line_end,
    files_are_applied_to_a_cluster_with_users,
    apply_the_manifest_over_the_earlier_one,
]
