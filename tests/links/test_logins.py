"""Secured clusters: logins and rights at the source, ACLs and quotas, the rights for links, and secrets."""

import base64
import json
import shlex
import subprocess

import pytest
from apache import JAVA, Kafka, running
from harness import PATIENCE_S, User, eventually, scrape, secret_file, unique
from harness.provider import Provider
from link import (
    Link,
    commit,
    committed,
    filled,
    health,
    login_file,
    read,
    refusal,
    tls_lines,
    topic_names,
    wait_for_offset,
    write,
)

MECHANISMS = {"sasl.enabled.mechanisms": "SCRAM-SHA-512,SCRAM-SHA-256,PLAIN,AWS_MSK_IAM,OAUTHBEARER"}


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with Provider(tmp_path_factory.mktemp("provider")) as server:
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def locked(module_cluster, provider):
    """A secured source."""
    tokens = {key: value for key, value in provider.settings.items() if key.startswith("sasl.")}
    return module_cluster(secured=True, settings=MECHANISMS | tokens)


@pytest.fixture(scope="module")
def locked_kafka():
    with running(Kafka, secured=True) as cluster:
        yield cluster


@pytest.fixture(params=["locked", pytest.param("locked_kafka", marks=pytest.mark.long)])
def locked_source(request):
    return request.getfixturevalue(request.param)


@pytest.fixture(scope="module")
def safe(module_cluster):
    """A secured node that gets the copies."""
    return module_cluster(secured=True)


def reader_of(source, topic, *acls):
    """Returns a user with the rights that a copy of the topic needs."""
    user = source.user(f"--topic {topic} --operation read,describe-configs", *acls)
    eventually(lambda: source.weir("topic", "describe", topic, user=user))
    return user


def assert_follows(link, topic):
    write(link.source, topic)
    values = read(link.source, topic)
    eventually(lambda: topic in topic_names(link.here) and read(link.here, topic) == values)


def assert_hidden(link, secret):
    """Neither the commands nor the files of the cluster show the secret, as text or encoded."""
    node, plain = link.here.nodes[1], secret.encode()
    texts = [link.command("describe"), json.dumps(link.json("describe")), link.here.weir("link", "list"), scrape(node)]
    texts += [link.here.weir("log", "dump", node.folder / "data/__cluster_metadata-0", "--records", "-o", kind) for kind in ("table", "json")]
    assert link.name in texts[-1]
    contents = [text.encode() for text in texts] + [file.read_bytes() for file in node.folder.rglob("*") if file.is_file()]
    forms = [plain, plain.hex().encode(), ",".join(map(str, plain)).encode()]
    forms += [base64.b64encode(plain[skipped:])[:-4] for skipped in range(3)]
    assert not [form for form in forms for content in contents if form in content]


def test_the_documented_rights_suffice_and_each_missing_one_is_named(locked_source, safe):
    source, group, hidden = locked_source, unique("group"), filled(locked_source)
    topic, user = filled(source), source.user()
    commit(source, group, topic, 2)
    source.allow(user, f"--topic {topic} --operation describe")
    eventually(lambda: source.weir("topic", "offsets", topic, user=user))
    link = Link(source, safe, topic, hidden).create(login=login_file(source, user))
    link.left_behind(f"pattern {hidden}", "rights")
    link.left_behind("ACLs", "Describe on the cluster")
    link.left_behind("quotas", "DescribeConfigs on the cluster")
    link.problem(topic, "DescribeConfigs")
    source.allow(user, f"--topic {topic} --operation describe-configs")
    link.problem(topic, "denies the link's login", "Read")
    source.allow(user, f"--topic {topic} --operation read")
    assert_follows(link, topic)
    assert committed(safe, group, topic) is None
    source.allow(user, f"--group {group} --operation describe", "--cluster --operation describe,describe-configs")
    wait_for_offset(safe, group, topic, 2)
    link.left_behind(f"user {user.name}", f"weir user create {user.name}")
    link.until(lambda it: it["acls"] > 0 and "does not report" not in json.dumps(it), problems=[])
    assert link.promote()["topics"] == [topic]


def test_a_topic_that_is_denied_later_stops_alone_and_is_not_taken_for_deleted(locked_source, here):
    source = locked_source
    topic, other = filled(source), filled(source)
    user = reader_of(source, topic, f"--topic {other} --operation read,describe-configs")
    link = Link(source, here, topic, other).create(login=login_file(source, user))
    assert_follows(link, topic)
    source.weir("acl", "deny", user.name, "--topic", topic, "--operation", "all")
    link.problem(topic, "denies the link's login")
    assert_follows(link, other)
    assert "deleted" not in json.dumps(link.until()["problems"])
    source.weir("acl", "delete", user.name, "--topic", topic, "--operation", "all", "--yes")
    assert_follows(link, topic)
    link.until(problems=[])


def rights(cluster, name):
    return {(it["permission"], it["operation"], it["name"], it["prefix"], it["host"]) for it in cluster.json("acl", "list", name)}


def quotas(cluster, name):
    return {key: value for it in cluster.json("quota", "list", "--for-user", name) for key, value in it["quotas"].items()}


def test_acls_and_quotas_follow_and_only_copied_ones_are_removed(locked_source, safe):
    source, name = locked_source, unique("alice")
    for cluster in (source, safe):
        cluster.weir("acl", "allow", name, "--topic", "both", "--operation", "read")
    source.weir("acl", "allow", name, "--topic", "shop.", "--prefix", "--operation", "write", "--host", "127.0.0.1")
    source.weir("acl", "allow", name, "--cluster", "--operation", "cluster-action")
    source.weir("quota", "set", "--for-user", name, "producer_byte_rate=1000", "consumer_byte_rate=2000")
    safe.weir("quota", "set", "--for-user", name, "request_percentage=50")
    own = rights(safe, name)
    link = Link(source, safe, "none").create("--without", "acls,quotas")
    link.until(acls=0, quotas=0)
    assert rights(safe, name) == own and quotas(safe, name) == {"request_percentage": 50}
    link.command("alter", "--without", "none")
    link.left_behind(name, "ClusterAction")
    link.until(lambda _: rights(safe, name) == own | {("allow", "write", "shop.", True, "127.0.0.1")})
    eventually(lambda: quotas(safe, name) == {"request_percentage": 50, "producer_byte_rate": 1000, "consumer_byte_rate": 2000})

    source.weir("acl", "delete", name, "--yes")
    source.weir("acl", "deny", name, "--group", "billing", "--operation", "read")
    source.weir("quota", "delete", "--for-user", name, "consumer_byte_rate")
    source.weir("quota", "set", "--for-user", name, "producer_byte_rate=3000")
    expected = own | {("deny", "read", "billing", False, "*")}, {"request_percentage": 50, "producer_byte_rate": 3000}
    eventually(lambda: (rights(safe, name), quotas(safe, name)) == expected)

    link.promote()
    source.weir("acl", "delete", name, "--yes")
    source.weir("quota", "delete", "--for-user", name)
    link.until(state="promoted")
    link.command("delete", "--yes")
    assert (rights(safe, name), quotas(safe, name)) == expected


def test_acls_need_an_authoriser_here(locked, here):
    locked.user("--topic orders --operation read")
    Link(locked, here, "none").create().left_behind("ACLs", "no authorizer")


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "PLAIN"])
def test_a_password_logs_in(locked, here, mechanism):
    topic = filled(locked)
    assert_follows(Link(locked, here, topic).create(login=login_file(locked, reader_of(locked, topic), mechanism)), topic)


def test_a_wrong_login_is_refused_with_its_cause(locked, safe):
    link, wrong = Link(locked, safe), User("admin", "not-the-password")
    words = link.refusal("create", *link.options(login_file(locked, wrong)))
    assert "credentials" in words and wrong.password not in words
    assert "TLS" in link.refusal("create", "--from", locked.bootstrap)
    other_authority = secret_file(locked, login_file(locked, locked.admin).read_text().replace(str(locked.ca), str(safe.ca)))
    assert "certificate" in link.refusal("create", *link.options(other_authority))
    assert safe.json("link", "list") == []


def test_the_brokers_keep_a_login_hidden_and_take_a_new_one(locked, new_cluster):
    here, topic = new_cluster(), filled(locked)
    user, node = reader_of(locked, topic), here.nodes[1]
    node.stop()
    node.variables["WEIR_LOG"] = "debug"
    node.start()
    password, link = secret_file(locked, user.password), Link(locked, here)
    here.weir("context", "set", "old", "--bootstrap", locked.bootstrap, "--tls-ca", locked.ca, "--user", user.name, "--password-file", password)
    link.command("create", "--from-context", "old")
    password.unlink()
    node.kill()
    node.start()
    assert_follows(link, topic)
    changed = User(user.name, locked.weir("user", "password", user.name).strip())
    node.kill()
    node.start()
    link.problem("the source", "credentials", "weir link alter")
    link.command("alter", *link.options(login_file(locked, changed)))
    assert_follows(link, topic)
    assert_hidden(link, user.password)
    assert_hidden(link, changed.password)


def test_a_client_certificate_logs_in_and_its_key_stays_hidden(locked, safe):
    topic, folder = filled(locked), locked.nodes[1].folder
    address = (folder / "server.properties").read_text().partition("BROKERS_TLS://")[2].partition(",")[0]
    login = secret_file(locked, f"{tls_lines(locked, 'SSL')}ssl.keystore.type=PEM\nssl.keystore.location={folder / 'node.pem'}\n")
    link = Link(locked, safe)
    link.command("create", "--from", address, "--command-config", login, "--topics", topic)
    assert_follows(link, topic)
    assert_hidden(link, (folder / "node.pem").read_text().partition("PRIVATE KEY-----\n")[2].splitlines()[1])


def test_a_token_is_kept_until_the_brokers_have_a_renewed_file(locked, provider, new_cluster, tmp_path):
    here, topic, later = new_cluster(settings={"link.token.dir": tmp_path}), filled(locked), filled(locked)
    token = provider.token(sub=reader_of(locked, topic).name)
    file = secret_file(locked, token)
    login = f"{tls_lines(locked)}sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={file.as_uri()}\n"
    link = Link(locked, here, topic, later).create(login=secret_file(locked, login))
    file.unlink()
    assert_follows(link, topic)
    assert_hidden(link, token)
    assert later not in topic_names(here)
    (tmp_path / file.name).write_text(provider.token(sub="admin"))
    here.nodes[1].kill()
    here.nodes[1].start()
    assert_follows(link, later)


@pytest.mark.long
def test_a_delegation_token_logs_in_and_is_listed_as_left_behind(new_cluster, here):
    source = new_cluster(secured=True, settings={"delegation.token.secret.key": "master"})
    topic = filled(source)
    tool = [*JAVA, "-cp", Kafka.jars, "org.apache.kafka.tools.DelegationTokenCommand", "--create", "--max-life-time-period", "-1"]
    tool += ["--bootstrap-server", source.bootstrap, "--command-config", login_file(source, source.admin)]
    token = User(*subprocess.check_output(tool, text=True, timeout=PATIENCE_S).strip().splitlines()[-1].split()[:2])
    login = secret_file(source, login_file(source, token).read_text().replace('";', '" tokenauth="true";'))
    link = Link(source, here, topic).create(login=login)
    assert_follows(link, topic)
    assert_hidden(link, token.password)
    link.command("alter", *link.options())
    link.left_behind("1 delegation token")


@pytest.mark.long
def test_several_nodes_keep_a_password_only_with_a_common_key(locked, new_cluster):
    topic = filled(locked)
    link = Link(locked, new_cluster(nodes=3), topic)
    assert "secrets.key.file" in link.refusal("create", *link.options())
    link = Link(locked, new_cluster(nodes=3, secured=True), topic).create()
    for node in link.here.nodes.values():
        node.stop()
        assert_follows(link, topic)
        node.start()
        eventually(lambda: health(link.here)[0] == 0)


def iam(source, topic):
    """Returns the file of a client of MSK, and the variables with its keys."""
    printed = source.weir("user", "key", "create", reader_of(source, topic).name)
    keys = dict(word.split("=", 1) for word in shlex.split(printed) if word.startswith("AWS_"))
    jaas = "software.amazon.msk.auth.iam.IAMLoginModule required;"
    return secret_file(source, f"{tls_lines(source)}sasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config={jaas}\n"), keys


def test_iam_logs_in_with_the_commands_keys(locked, here):
    topic = filled(locked)
    (login, keys), link = iam(locked, topic), Link(locked, here, topic)
    assert "AWS_ACCESS_KEY_ID" in link.refusal("create", *link.options(login))
    assert "link.aws.credentials.enable" in link.refusal("create", *link.options(login), "--iam-as-brokers")

    def create(variables):
        words = [f"{key}={value}" for key, value in variables.items()]
        return here.shell(f"export {shlex.join(words)}; weir link create {link.name} {shlex.join(map(str, link.options(login)))}", check=False)

    assert create(keys | {"AWS_SECRET_ACCESS_KEY": "wrong"}).returncode == 1
    assert create(keys).returncode == 0
    assert_follows(link, topic)
    link.left_behind("IAM roles and policies")
    assert_hidden(link, keys["AWS_SECRET_ACCESS_KEY"])


def test_iam_logs_in_as_the_brokers(locked, new_cluster):
    here, topic = new_cluster(settings={"link.aws.credentials.enable": "true"}), filled(locked)
    login, here.nodes[1].variables = iam(locked, topic)
    here.nodes[1].kill()
    here.nodes[1].start()
    assert_follows(Link(locked, here, topic).create("--iam-as-brokers", login=login), topic)


def test_a_description_needs_describe_configs_and_a_change_needs_alter(weir, safe):
    topic = filled(weir)
    link, new = Link(weir, safe, topic).create(), Link(weir, safe, "none")
    stranger = safe.user("--topic * --operation all", "--cluster --operation describe,alter-configs,create")
    safe.weir("acl", "deny", stranger.name, "--cluster", "--operation", "describe-configs")
    watcher, operator = safe.user("--cluster --operation describe-configs"), safe.user("--cluster --operation alter")
    for question in (["list"], ["describe", link.name]):
        assert "DescribeConfigs" in refusal(safe, "link", *question, user=stranger)
        assert link.name in safe.weir("link", *question, user=watcher)
    changes = [["create", new.name, *new.options(), "--dry-run"], ["create", new.name, *new.options()]]
    changes += [[verb, link.name, *more] for verb, *more in (["alter", "--throttle", "1MiB"], ["pause"], ["resume"], ["resync"])]
    changes += [["promote", link.name, "--quiet-for", "0s"], ["delete", link.name]]
    for change in changes:
        assert "needs Alter" in refusal(safe, "link", *change, user=watcher)
        safe.weir("link", *change, user=operator)
