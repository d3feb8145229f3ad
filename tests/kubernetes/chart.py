"""Lints and renders the chart, with Helm alone, and compares docker/kubernetes.yaml with its output.

Usage: chart.py [--write]. With --write, that file is written first.
"""

import json
import re
import shutil
import sys
import tempfile
import textwrap
from collections.abc import Callable
from functools import partial
from pathlib import Path

from machine import CHART, MANIFEST, PROGRAMS, ROOT, Failure, expect, refused, run

HEAD = """\
# Serverless mode in Kubernetes 1.27 or later. Name your image in all three places, then: kubectl apply -f docker/kubernetes.yaml
#
# This is the output of docker/chart with mode=serverless and zoneFromNode=false, and fits any namespace. Clients use
# weir.NAMESPACE.svc:9092. See docs/guides/kubernetes.md. After a change of the chart: python3 tests/kubernetes/chart.py --write
"""
SECURED = {"tls": {"issuerRef": {"name": "ca"}}, "users": {"secretName": "users"}}
# Values with which the chart makes objects of all its kinds.
EVERYTHING = SECURED | {
    "mode": "serverless",
    "dedicatedControllers": {"enabled": True},
    "external": {"type": "LoadBalancer", "domain": "kafka.example", "tls": {"issuerRef": {"name": "acme"}}},
    "serviceMonitor": {"enabled": True},
}
RESTORED = {"bucket": {"url": "s3://name/prefix"}, "restore": True}
AZURE = "abfss://kafka@company.dfs.core.windows.net/prod"
EXPOSED = {"type": "NodePort", "domain": "kafka.example", "allowUnsecured": True}
DIGEST = "sha256:" + "0" * 64
TEXT = 'a: "b" #c\n- {{ d }} $(E)'

# Values, and what the output must have.
RENDERED = {
    "the defaults": ({}, ["kind: PodDisruptionBudget", "WEIR_BROKER_RACK_KUBERNETES_NODE", "cpu: 500m"]),
    "files to apply": (
        {"apply": {"configMapName": "topics"}},
        ["set -- --apply /etc/weir/apply", '$advertised" "$@"', "mountPath: /etc/weir/apply", '"topics", optional: true'],
    ),
    "the balancer of new clusters": ({}, ['WEIR_BALANCER_ENABLE, value: "if-new"']),
    "no balancer": ({"settings": {"balancer.enable": False}}, ['WEIR_BALANCER_ENABLE, value: "false"']),
    "one node": ({"replicas": 1, "controllers": 1}, ['"1@weir-0.weir-nodes:9093"']),
    "five controllers": ({"replicas": 7, "controllers": 5}, ['5@weir-4.weir-nodes:9093"', "-lt 5", "replicas: 7"]),
    "a certificate for the names of all pods": (
        SECURED | {"external": {"type": "LoadBalancer", "domain": "kafka.example"}},
        ['"*.weir-nodes.streams.svc"', "1@weir-0.weir-nodes.$(POD_NAMESPACE).svc:9093", '"*.kafka.example"', "weir-2.kafka.example"],
    ),
    "a certificate for the full names too": (SECURED, ["weir.streams.svc.cluster.local", '"*.weir-nodes.streams.svc.cluster.local"']),
    "another domain of Kubernetes": ({"tls": {"issuerRef": {"name": "ca"}, "clusterDomain": "east"}}, ["weir.streams.svc.east"]),
    "the largest numbers": (
        {"settings": {"exact": 2**53 - 1, "quoted": str(2**63 - 1)}},
        ['"9007199254740991"', '"9223372036854775807"'],
    ),
    "further names of the web listener": (
        SECURED | {"web": {"hostNames": ["schemas.example"]}},
        ['- "schemas.example"', '.svc.cluster.local,schemas.example"', 'WEB_SECURITY_LISTENER_NAME, value: "SASL_SSL"'],
    ),
    "the values of a chart without web": (SECURED | {"web": None}, ["port: 9080, targetPort: web", "name: web, containerPort: 9080"]),
    "a listener for each zone": (
        EVERYTHING | {"clientZones": ["eu-1a", "eu-1b"]},
        [
            'WEIR_LISTENER_ZONE_MAP, value: "ZONE1:eu-1a,ZONE2:eu-1b"',
            'EXTERNAL:SASL_SSL,ZONE1:SASL_SSL,ZONE2:SASL_SSL"',
            "ZONE2://:9102 advertised=$advertised,ZONE2://$POD_HOST:9102",
            "name: zone2, containerPort: 9102",
            "port: 9102, targetPort: zone2",
        ],
    ),
    "the values of a chart without clientZones": ({"clientZones": None}, ['CONTROLLER:PLAINTEXT"']),
    "TLS without users": ({"tls": {"secretName": "tls"}}, ['CONTROLLER_SSL_CLIENT_AUTH, value: "required"']),
    "a node port for each broker": (
        {"mode": "serverless", "external": {"type": "NodePort", "allowUnsecured": True}},
        ["nodePort: 31003", "$((31001 + ordinal))", "nodePort: 31112", "$((31100 + ordinal))", "status.hostIP"],
    ),
    "a bucket by a role": (
        {"bucket": {"url": "s3://name/prefix"}, "serviceAccount": {"annotations": {"eks.amazonaws.com/role-arn": "arn:x"}}},
        ['WEIR_BUCKET_URL, value: "s3://name/prefix"', "eks.amazonaws.com/role-arn: arn:x"],
    ),
    "Azure by a workload identity": (
        {"bucket": {"url": AZURE}, "serviceAccount": {"annotations": {"azure.workload.identity/client-id": "x"}}},
        [f'WEIR_BUCKET_URL, value: "{AZURE}"', 'azure.workload.identity/use: "true"'],
    ),
    "Azure by a key": ({"bucket": {"url": AZURE, "secretName": "keys"}}, ["WEIR_BUCKET_AZURE_KEY", "key: AZURE_STORAGE_KEY"]),
    "Google by a key": ({"bucket": {"url": "gs://name", "secretName": "keys"}}, ["WEIR_BUCKET_GOOGLE_KEY", "key: key.json"]),
    "additions to the chart's lists": (
        SECURED | {"settings": {"config.providers": "env, dir", "super.users": "User:CN=a,O=b", "sasl.enabled.mechanisms": "PLAIN"}},
        ['PROVIDERS, value: "dir,env"', '"User:node;User:admin;User:CN=a,O=b"', 'MECHANISMS, value: "SCRAM-SHA-512,PLAIN"'],
    ),
    "lists that would hide the chart's": (
        SECURED | {"settings": {"config.providers.dir.param.allowed.paths": "/a", "listener.name.sasl_ssl.sasl.enabled.mechanisms": "PLAIN"}},
        ['"/etc/weir/users,/a"', 'SASL__SSL_SASL_ENABLED_MECHANISMS, value: "SCRAM-SHA-512,PLAIN"'],
    ),
    "lists without users": ({"settings": {"config.providers": "env"}}, ['PROVIDERS, value: "env"']),
    "a restore": (RESTORED | {"replicas": 5, "restoreOptions": None}, ['WEIR_RESTORE, value: "true"', 'RESTORE_BROKERS, value: "5"']),
    "a drill": (
        RESTORED | {"restoreOptions": {"at": "2026-03-02T10:15:00Z", "readOnly": True}},
        ['RESTORE_AT, value: "2026-03-02T10:15:00Z"', 'RESTORE_READ_ONLY, value: "true"'],
    ),
    "a takeover": (RESTORED | {"restoreOptions": {"takeOver": True}}, ['RESTORE_TAKE_OVER, value: "true"']),
    "a monitor": ({"serviceMonitor": {"enabled": True, "labels": {"release": "stack"}}}, ["weir/streams/weir", "release: stack"]),
    "settings as they were written": (
        {"settings": {"a.b-c_d": TEXT, "large": 604_800_000_000, "flag": False}, "secretSettings": {"s": {"name": "n", "key": "k"}}},
        [f"WEIR_A_B___C__D, value: {json.dumps(TEXT.replace('$', '$$'))}", '"604800000000"', 'FLAG, value: "false"', '"key":"k"'],
    ),
    "an image as one text": ({"image": "registry.example:5000/weir:1"}, ['image: "registry.example:5000/weir:1"']),
    "a tag": ({"image": {"tag": "1.10"}}, ['image: "weir:1.10"']),
    "a digest": ({"image": {"repository": "host:5000/weir", "tag": "", "digest": DIGEST}}, [f'image: "host:5000/weir@{DIGEST}"']),
    "the key for secrets": (
        {"secretsKey": {"secretName": "key", "key": "k"}},
        ['SECRETS_KEY_FILE, value: "/etc/weir/secrets-key/k"', "mountPath: /etc/weir/secrets-key,", 'secretName: "key"'],
    ),
    "the key for secrets as a setting": ({"settings": {"secrets.key.file": "/keys/k"}}, ['SECRETS_KEY_FILE, value: "/keys/k"']),
    "several disks": (
        {"storage": {"disks": 3, "labels": {"tier": "hot"}}},
        ['"/var/lib/weir/data,/mnt/data-1/data,/mnt/data-2/data"', "name: data-2\n        labels:\n          tier: hot"],
    ),
    "three replicas under dedicated controllers": (
        {"dedicatedControllers": {"enabled": True}},
        ['WEIR_DEFAULT_REPLICATION_FACTOR, value: "3"'],
    ),
    "more dedicated controllers than brokers": (
        {"replicas": 1, "dedicatedControllers": {"enabled": True, "nodeSelector": {"pool": "small"}}},
        ['1003@weir-controller-2.weir-nodes:9093"', "process.roles=controller", "pool: small", '["weir-controller","weir"]'],
    ),
    "options of load balancers": (
        {"external": EXPOSED | {"type": "LoadBalancer", "loadBalancerClass": "a.example/b", "externalTrafficPolicy": "Local"}},
        ["loadBalancerClass: a.example/b", "externalTrafficPolicy: Local"],
    ),
    "a certificate for clients outside": (
        EVERYTHING,
        ['dnsNames: ["*.kafka.example"]', 'secretName: "weir-external-tls"', '"/etc/weir/external-tls/tls.crt"'],
    ),
    "rolling updates by Kubernetes": ({"restarter": {"enabled": False}}, ["type: RollingUpdate", "partition: 0"]),
    "pod labels that earlier charts allowed": ({"podLabels": {"app.kubernetes.io/component": "queue"}}, ["component: queue"]),
    "additions to pods": (
        {
            "imagePullSecrets": ["registry"],
            "podLabels": {"team": "true"},
            "podAnnotations": {"note": TEXT},
            "podSecurityContext": {"runAsUser": None},
            "nodeSelector": {"disk": "fast"},
            "tolerations": [{"operator": "Exists"}],
            "initContainers": [{"name": "prepare", "image": "busybox"}],
            "extraEnv": [{"name": "WEIR_LOG", "value": "debug"}],
            "extraVolumes": [{"name": "keys", "secret": {"secretName": "keys"}}],
            "extraVolumeMounts": [{"name": "keys", "mountPath": "/etc/weir/keys"}],
        },
        ['name: "registry"', 'team: "true"', "disk: fast", "operator: Exists", "WEIR_LOG", "secretName: keys", "/etc/weir/keys", "busybox"],
    ),
}

# Values, and a word of their refusal.
REFUSED = [
    ({"replica": 5}, "replica"),
    ({"clientZones": ["a,b"]}, "clientZones"),
    ({"clientZones": ["a"], "zoneFromNode": False}, "zoneFromNode=true"),
    ({"settings": {"default.replication.path": "bucket"}}, "needs bucket.url"),
    ({"fullnameOverride": "a" * 41}, "at most 40"),
    ({"mode": "elastic"}, "serverless"),
    ({"controllers": 2}, "controllers"),
    ({"replicas": 2}, "controllers=1"),
    ({"mode": "serverless", "serverless": {"maxBrokers": 2}}, "counts all brokers"),
    ({"tls": {"secretName": "tls", "issuerRef": {"name": "ca"}}}, "either"),
    ({"tls": {"issuerRef": {"kind": "Issuer"}}}, "name of an issuer"),
    ({"users": {"others": ["node"]}}, "node is taken"),
    ({"users": {"admins": ["a,b"]}}, "admins"),
    ({"bucket": {"url": "/var/lib/weir/bucket"}}, "s3://"),
    ({"bucket": {"url": "abfss://kafka/prod"}}, "dfs|blob"),
    ({"bucket": {"url": "gs://name", "region": "eu"}}, "only to S3"),
    ({"bucket": {"secretName": "keys"}}, "need bucket.url"),
    ({"external": {"type": "NodePort"}}, "allowUnsecured"),
    (SECURED | {"external": {"type": "NodePort"}}, "set external.domain"),
    ({"external": {"domain": "a.b; true"}}, "domain"),
    ({"web": {"hostNames": ["http://a:9080"]}}, "hostNames"),
    ({"web": {"hostNames": ["schemas.example"]}}, "web.allowUnsecured"),
    ({"settings": {"web.listener": ":8081"}}, "derives"),
    ({"settings": {"log.dirs": "/tmp"}}, "would be lost"),
    ({"settings": {"controller.quorum.voters": "1@a:1"}}, "derives"),
    ({"settings": {"log": {"retention": {"ms": 1}}}}, "settings"),
    ({"settings": {"log.flush.interval.messages": 2**63 - 1}}, "in quotes"),
    ({"settings": {"log.retention.bytes": -(2**53) - 1}}, "in quotes"),
    (SECURED | {"secretSettings": {"config.providers": {"name": "n", "key": "k"}}}, "to settings"),
    (SECURED | {"extraEnv": [{"name": "WEIR_CONFIG_PROVIDERS", "value": "env"}]}, "from extraEnv"),
    ({"extraEnv": [{"name": "WEIR_LOG_DIRS", "value": "/tmp"}]}, "from extraEnv"),
    ({"restore": True}, "needs bucket.url"),
    ({"settings": {"restore": True}}, "restoreOptions"),
    (RESTORED | {"restore": False, "restoreOptions": {"readOnly": True}}, "need restore=true"),
    (RESTORED | {"restoreOptions": {"readOnly": True, "takeOver": True}}, "remove restoreOptions.takeOver"),
    (RESTORED | {"mode": "serverless", "restoreOptions": {"readOnly": True}}, "mode=fixed"),
    ({"podLabels": {"app.kubernetes.io/name": "other"}}, "podLabels"),
    ({"selectors": "recommended", "podLabels": {"app.kubernetes.io/instance": "other"}}, "from podLabels"),
    ({"commonLabels": {"app.kubernetes.io/instance": "other"}}, "from commonLabels"),
    ({"storage": {"labels": {"app.kubernetes.io/name": "other"}}}, "from storage.labels"),
    ({"commonLabels": {"team": "data and more"}}, "commonLabels/team"),
    ({"secretsKey": {"secretName": "My Key"}}, "secretsKey/secretName"),
    ({"image": {"tag": 1.10}}, "want string"),
    ({"image": {"repository": "weir:1"}}, "move it to image.tag"),
    ({"serviceAccount": {"create": False}}, "needs serviceAccount.name"),
    ({"serviceAccount": {"create": False, "name": "own", "annotations": {"a": "b"}}}, "annotate your own"),
    ({"secretsKey": {"secretName": "key"}, "settings": {"secrets.key.file": "/k"}}, "derives"),
    ({"restarter": {"enabled": "yes"}}, "restarter/enabled"),
    ({"storage": {"disks": 0}}, "disks"),
    ({"dedicatedControllers": {"enabled": True, "storage": {"disks": 2}}}, "disks"),
    ({"dedicatedControllers": {"nodeSelector": {"pool": "small"}}}, "needs dedicatedControllers.enabled"),
    ({"external": EXPOSED | {"loadBalancerClass": "a.example/b"}}, "needs external.type=LoadBalancer"),
    ({"external": {"externalTrafficPolicy": "Local"}}, "needs external.type"),
    ({"external": EXPOSED | {"tls": {"secretName": "outside"}}}, "set tls"),
    (SECURED | {"external": EXPOSED | {"tls": {"secretName": "outside", "issuerRef": {"name": "ca"}}}}, "either external.tls"),
]


def helm(*arguments: object, values: object) -> str:
    with tempfile.TemporaryDirectory() as home:
        return run([PROGRAMS / "helm", *arguments, "--namespace", "streams", "--values", "-"], {"HOME": home}, json.dumps(values))


def render(values: object, release: str = "weir") -> str:
    return helm("template", release, CHART, values=values)


def objects(output: str, kind: str = r"\w+") -> list[str]:
    return [text for text in output.split("\n---\n") if re.search(f"^kind: {kind}$", text, re.MULTILINE)]


def block(text: str, key: str) -> dict[str, str]:
    """The first map of texts under this key."""
    lines = re.search(rf"^( *){key}:\n((?:\1  \S.*\n)+)", text + "\n", re.MULTILINE)[2]
    return {name: value.strip('"') for name, value in re.findall(r"(\S+): (.*)", lines)}


def manifest() -> str:
    output = render({"mode": "serverless", "zoneFromNode": False, "selectors": "legacy"})
    return HEAD + re.sub(r'^(# Source: .*|  namespace: "streams"|    (helm.sh/chart|app.kubernetes.io/managed-by): .*)?\n', "", output, flags=re.MULTILINE)


def renders(values: object, parts: list[str]) -> None:
    helm("lint", "--strict", CHART, values=values)
    output = render(values)
    missing = [part for part in parts if part not in output]
    expect(not missing, f"the output lacks {missing}")


def is_refused(values: object, word: str) -> None:
    refused(word, lambda: render(values))


def manifest_is_the_output() -> None:
    expect(MANIFEST.read_text() == manifest(), "run python3 tests/kubernetes/chart.py --write")
    expect("streams" not in manifest(), "it names a namespace")


def objects_name_their_namespace() -> None:
    """Otherwise `helm template | kubectl apply` puts them into another one than the ClusterRoleBinding and the certificate name."""
    for text in objects(render(EVERYTHING)):
        kind = re.search(r"^kind: (\w+)", text, re.MULTILINE)[1]
        expect(('\n  namespace: "streams"\n' in text) != kind.startswith("Cluster"), f"the namespace of a {kind} is wrong")


def objects_have_common_labels() -> None:
    output = render(EVERYTHING | {"commonLabels": {"team": "data"}, "commonAnnotations": {"owner": "ops"}}, "kafka")
    wanted = {"app.kubernetes.io/name": "weir", "app.kubernetes.io/instance": "kafka", "app.kubernetes.io/managed-by": "Helm", "team": "data"}
    for text in objects(output):
        expect(wanted.items() <= block(text, "labels").items(), f"labels are missing: {text}")
        expect(block(text, "annotations").get("owner") == "ops", f"an annotation is missing: {text}")
    for text in objects(output, "(StatefulSet|Deployment)"):
        expect(block(text.partition("  template:")[2], "labels").get("team") == "data", f"the pods lack a label: {text}")


def selectors_without_a_cluster() -> None:
    """By default they are those of earlier charts: the release may be one of theirs, and a set's selector cannot change."""
    kinds = {
        "auto": [{"name": "kafka"}, {"name": "kafka-added"}],
        "recommended": [{"name": "weir", "instance": "kafka", "component": it} for it in ("broker", "added-broker")],
    }
    for kind, wanted in kinds.items():
        output = render({"mode": "serverless", "selectors": kind}, "kafka")
        selectors = [block(text, "matchLabels") for text in objects(output, "StatefulSet")]
        expect([{key.partition("/")[2]: value for key, value in it.items()} for it in selectors] == wanted, f"{kind} gives {selectors}")
        bootstrap = block(objects(output, "Service")[0], "selector")
        expect(len(bootstrap) > 1, f"with {kind}, the bootstrap Service selects every pod with {bootstrap}")


def an_existing_account_gets_the_roles() -> None:
    output = render(EVERYTHING | {"serviceAccount": {"create": False, "name": "own"}})
    expect(["weir-restarter" in text for text in objects(output, "ServiceAccount")] == [True], "an account is made for the nodes")
    expect(output.count('serviceAccountName: "own"') == 3, "a set has another account")
    expect(output.count('kind: ServiceAccount, name: "own"') == 2, "a role is bound to another account")


def the_restarter_follows_the_sets() -> None:
    """`helm upgrade --wait` waits for a new restarter, and for nothing else of a rollout."""
    changes = [{}, {"replicas": 4}, {"settings": {"log.retention.hours": 1}}, {"podAnnotations": {"a": "b"}}]
    expect(len({objects(render(it), "Deployment")[0] for it in changes}) == len(changes), "a change leaves the restarter as it is")
    expect("restarter" not in render({"restarter": {"enabled": False}}), "restarter.enabled=false leaves objects")


def the_restarter_names_an_image_that_is_too_old() -> None:
    script = re.search(r"- \|\n(.*?)\n +- restarter\n", objects(render({}), "Deployment")[0], re.DOTALL)
    expect(script, "the restarter has no script")
    with tempfile.TemporaryDirectory() as folder:

        def start(program: str) -> str:
            (Path(folder) / "weir").write_text(f"#!/bin/sh\n{program}\n")
            (Path(folder) / "weir").chmod(0o755)
            return run(["/bin/sh", "-c", textwrap.dedent(script[1]), "restarter", "a", "b"], {"PATH": folder})

        expect(start('echo "$@"') == "restart-pods a b\n", "the sets are not passed on")
        refused("set restarter.enabled=false", lambda: start("echo Error: no such command >&2; exit 2"))


def web_can_be_off() -> None:
    output = render(EVERYTHING | {"web": {"enabled": False}})
    expect("9080" not in output, "the port is still named")
    expect(output.count('WEIR_WEB_LISTENER, value: ""') == 3, "a set keeps the listener of the image")


def web_opens_only_with_users_or_on_request() -> None:
    for values, is_open in [
        ({}, False),
        ({"web": None}, False),
        ({"mode": "serverless", "tls": {"secretName": "tls"}}, False),
        ({"users": {"secretName": "users"}}, True),
        ({"web": {"allowUnsecured": True}}, True),
    ]:
        output = render(values)
        addresses = set(re.findall(r'WEIR_WEB_LISTENER, value: "(.*)"', output))
        expect(addresses == {"0.0.0.0:9080" if is_open else "127.0.0.1:9080"}, f"with {values}, it listens on {addresses}")
        expect(("name: web" in output) == is_open, f"with {values}, the Service or a pod has the wrong ports")


def added_brokers_do_not_restore() -> None:
    output = render(RESTORED | {"mode": "serverless", "restoreOptions": {"takeOver": True}})
    sets = objects(output, "StatefulSet")
    expect(["WEIR_RESTORE" in text for text in sets] == [True, False], "only the nodes that always run may restore")


def null_is_empty() -> None:
    """Helm removes a key whose value is null, such as `tolerations:` without items."""
    keys = ["imagePullSecrets", "settings", "secretSettings", "commonLabels", "commonAnnotations", "podAnnotations", "podLabels"]
    keys += ["nodeSelector", "affinity", "tolerations", "initContainers", "extraEnv", "extraVolumes", "extraVolumeMounts"]
    inner = {"users": ["others"], "web": ["hostNames"], "serviceAccount": ["annotations"], "serviceMonitor": ["labels"]}
    inner |= {"external": ["annotations", "sourceRanges"], "storage": ["labels", "annotations"], "tls": ["issuerRef"]}
    for values in ({}, EVERYTHING | {"restarter": {"enabled": True}}):
        nulls = {key: dict.fromkeys(names) | values.get(key, {}) for key, names in inner.items()}
        expect(render(values | dict.fromkeys(keys) | nulls) == render(values), "null gives another output than an empty value")


def is_a_dependency() -> None:
    dependency = {"name": "weir", "version": "*", "condition": "weir.enabled"}
    chart = {"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": [dependency]}
    with tempfile.TemporaryDirectory() as folder:
        parent = Path(folder)
        shutil.copytree(CHART, parent / "charts/weir")
        (parent / "Chart.yaml").write_text(json.dumps(chart))
        expect(not helm("template", "shop", parent, values={"weir": {"enabled": False}}).strip(), "enabled=false has no effect")
        output = helm("template", "shop", parent, values={"weir": EVERYTHING | {"enabled": True, "fullnameOverride": "weir"}})
    others = re.compile(r"^(# Source|    weir.owner): .*\n", re.MULTILINE)
    expect(others.sub("", output) == others.sub("", render(EVERYTHING)), "fullnameOverride differs from a release of that name")


def notes_warn_of_missing_protection() -> None:
    with tempfile.TemporaryDirectory() as folder:
        # `helm template` prints no notes.
        chart = shutil.copytree(CHART, Path(folder) / "weir")
        (chart / "templates/notes.yaml").write_text('notes: {{ include "weir/templates/NOTES.txt" . | toJson }}')
        ranges = {"type": "NodePort", "allowUnsecured": True, "sourceRanges": ["10.0.0.0/8"]}
        for values, warnings in [
            (SECURED, []),
            ({}, ["without"]),
            ({"users": {"others": ["app"]}}, ["without"]),
            ({"users": {"admins": ["root"]}, "external": ranges}, ["without", "external.sourceRanges"]),
        ]:
            found = re.findall(r"WARNING: (\S+)", helm("template", "weir", chart, values=values))
            expect(found == warnings, f"{values} gets the warnings {found}")


def version_is_that_of_the_release() -> None:
    version = re.search(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
    expect(f'version: {version}\nappVersion: "{version}"' in (CHART / "Chart.yaml").read_text(), f"Chart.yaml needs {version}")


def main() -> int:
    if sys.argv[1:] == ["--write"]:
        MANIFEST.write_text(manifest())
    checks: dict[str, Callable[[], None]] = {"the manifest": manifest_is_the_output, "the version": version_is_that_of_the_release}
    checks |= {"namespaces": objects_name_their_namespace, "a dependency": is_a_dependency, "no web listener": web_can_be_off}
    checks |= {"an open web listener": web_opens_only_with_users_or_on_request}
    checks |= {"added brokers after a restore": added_brokers_do_not_restore, "labels": objects_have_common_labels}
    checks |= {"selectors": selectors_without_a_cluster, "an account": an_existing_account_gets_the_roles}
    checks |= {"the restarter": the_restarter_follows_the_sets, "an old image": the_restarter_names_an_image_that_is_too_old}
    checks |= {"the notes": notes_warn_of_missing_protection, "null values": null_is_empty}
    checks |= {name: partial(renders, *case) for name, case in RENDERED.items()}
    checks |= {f"refusal of {values}": partial(is_refused, values, word) for values, word in REFUSED}
    failed = 0
    for name, check in checks.items():
        try:
            check()
        except Failure as failure:
            print(f"FAILED {name}: {failure}")
            failed += 1
    print(f"chart: {len(checks) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
