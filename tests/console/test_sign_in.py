"""Signing in, sessions, the modes of the console, proxies, and the audit log."""

import json
import shutil
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest
from harness import BINARY, PATIENCE_S, User, eventually, scrape, unique
from harness.provider import Provider

BROWSER = {"Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"}
REFRESH = {"Weir-Refresh": "1"}
SASL_HANDSHAKE_KEY, SIGN_IN_KEY = 17, 20_017


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with Provider(tmp_path_factory.mktemp("provider")) as provider:
        yield provider
        provider.shutdown()


@pytest.fixture(scope="module")
def federated(module_cluster, provider):
    """Three nodes with passwords and single sign-on, and without a key file."""
    mechanisms = {"listener.name.clients_tls.sasl.enabled.mechanisms": "SCRAM-SHA-512,PLAIN,OAUTHBEARER"}
    return module_cluster(nodes=3, secured=True, settings={**provider.settings, **mechanisms, "secrets.key.file": ""})


def who(visitor, headers=None):
    """Returns the user that a page names, or None. The page for a wrong address asks no broker."""
    page = visitor.get("nowhere", headers=headers, follow=False)
    assert page.status in (303, 404), page
    return page.texts(".user")[0].removesuffix(" Sign out") if page.status == 404 else None


def signed_in(cluster, user=None, node=1):
    visitor = cluster.stranger(node)
    page = visitor.sign_in(user or cluster.admin, follow=False)
    assert page.status == 303, page
    return visitor


def at(node, visitor):
    """Returns the same browser, which a load balancer sends to another node."""
    moved = visitor.cluster.stranger(node)
    moved.cookies, moved.headers = dict(visitor.cookies), visitor.headers
    return moved


def open_link(visitor, link):
    address = urlsplit(link.strip())
    form = visitor.get(f"{address.path}?{address.query}").select("form")[0]
    return visitor.post(form["action"], ticket=form.input["value"], follow=False)


def visit_provider(visitor, provider, **claims):
    start = visitor.get("topics?q=a").link("Use single sign-on")
    return provider.authorize(visitor.get(start, follow=False).location, **claims)


def restart(node, settings):
    node.stop()
    node.settings |= settings
    node.start()


def audited(cluster, user, **fields):
    wanted = {"principal": f"User:{user.name}", **fields}
    return eventually(lambda: [event for event in cluster.audit() if wanted.items() <= event.items()])


def test_a_browser_gets_the_form_and_returns_to_its_page(secured):
    visitor = secured.stranger()
    form = visitor.get("topics?q=a")
    page = visitor.sign_in(secured.admin, next=form.select("[name=next]")[0]["value"], follow=False)
    assert (form.status, page.status, page.location) == (200, 303, "/console/topics?q=a")
    cookie, *attributes = page.headers["Set-Cookie"].split("; ")
    assert cookie.startswith("__Host-") and set(attributes) == {"Path=/", "HttpOnly", "SameSite=Lax", "Secure"}
    assert [who(at(node, visitor)) for node in secured.nodes] == ["admin"] * 3
    assert visitor.get("sign-out").status == 405 and who(visitor)
    assert visitor.post("sign-out").select("[type=password]") and not who(visitor)


def test_a_refusal_opens_no_dialog_and_does_not_tell_which_users_exist(secured):
    wrong, visitor = User("admin", "not-the-password"), secured.stranger()
    pages = [visitor.sign_in(user) for user in (wrong, User("<b>nobody", "x"), User("", ""), User("a\0b", "c"))]
    assert len({page.text for page in pages}) == 1 and not visitor.cookies
    for page in [*pages, secured.visitor(wrong).get(), visitor.act("new-topic")]:
        assert page.status == 401 and "WWW-Authenticate" not in page.headers
        assert page.select("[type=password]") and not page.select("b") and wrong.password not in page.html
    assert visitor.sign_in(User("admin", "x" * 20_000)).status == 413
    audited(secured, wrong, event="login", allowed=False, via="ConsolePassword")


@pytest.mark.parametrize("address", ["//site.test", "https://site.test/console", "/\\site.test", "/subjects", "\r\nA: b"])
def test_signing_in_leads_only_into_the_console(secured, address):
    assert secured.stranger().sign_in(secured.admin, next=address, follow=False).location == "/console"


def test_the_cookie_counts_only_whole_and_only_in_the_console(secured):
    visitor = signed_in(secured)
    for path in ("/subjects", "/topics"):
        page = visitor.get(path)
        assert page.status == 401 and page.headers["WWW-Authenticate"].startswith("Basic")
    [(name, value)] = visitor.cookies.items()
    assert who(visitor, {"Cookie": f"other=é; {name}={value}"})
    for broken in ("", value[:-4], "2" + value[1:]):
        assert not who(visitor, {"Cookie": f"{name}={broken}"})


@pytest.mark.complaint(11)
def test_users_have_their_own_kafka_rights_and_the_audit_log_hears_what_they_do_and_read(secured):
    own, other = secured.topic(), secured.topic()
    user = secured.user(f"--topic {own} --operation read --operation delete")
    secured.produce(own, ["for-her-eyes"])
    visitor = signed_in(secured, user)
    eventually(lambda: "for-her-eyes" in visitor.get(f"topics/{own}/records"))
    assert other not in visitor.get("topics") and visitor.get(f"topics/{other}/records").status == 403
    assert visitor.act(f"topics/{own}/delete", sure=True, follow=False).status == 303
    audited(secured, user, event="login", allowed=True, via="ConsolePassword")
    audited(secured, user, event="console", detail=f"GET /console/topics/{own}/records")
    audited(secured, user, event="console", via="Search", operation="Read", resource=own)
    audited(secured, user, event="console", detail=f"POST /console/topics/{own}/delete")
    audited(secured, user, event="change", via="DeleteTopics", client_id="weir-console")
    audited(secured, user, event="denied", resource=other)


@pytest.mark.parametrize("change", [["password"], ["delete", "--yes"]])
def test_sessions_and_links_end_with_their_password_or_user(secured, change):
    user = secured.user()
    by_password, by_link, other = signed_in(secured, user), secured.stranger(), signed_in(secured)
    assert open_link(by_link, secured.weir("console", user=user)).status == 303
    unused = secured.weir("console", user=user)
    secured.weir("user", *change, user.name)
    secured.settle()
    eventually(lambda: not who(by_password))
    assert not who(by_link) and who(other) and open_link(secured.stranger(), unused).status == 401


@pytest.mark.parametrize("change", [["password"], ["delete", "--yes"]])
def test_a_connection_that_gets_links_ends_with_its_password(federated, change):
    user, (host, port) = federated.user(), federated.nodes[1].address.split(":")
    connection = federated.stranger().tls.wrap_socket(socket.create_connection((host, port), PATIENCE_S), server_hostname=host)
    with connection, connection.makefile("rb") as answers:

        def exchange(frame):
            connection.sendall(struct.pack(">i", len(frame)) + frame)
            return answers.read(int.from_bytes(answers.read(4), "big"))

        def ask_for_link():
            return json.loads(exchange(struct.pack(">hhih", SIGN_IN_KEY, 0, 1, -1) + b'"Link"')[4:])

        exchange(struct.pack(">hhihh", SASL_HANDSHAKE_KEY, 0, 0, -1, 5) + b"PLAIN")
        exchange(f"\0{user.name}\0{user.password}".encode())
        assert eventually(lambda: ask_for_link()["Ok"])["Link"]["user"] == user.name
        federated.weir("user", *change, user.name)
        assert not answers.read(1)


def test_a_restore_revives_no_session(new_cluster):
    cluster = new_cluster(secured=True, settings={"bucket.url": "./bucket", "bucket.upload.interval.ms": 1000})
    node, visitor = cluster.nodes[1], signed_in(cluster)

    eventually(lambda: "\nweir_backup_timestamp_seconds" in scrape(node))
    assert who(visitor)
    node.stop()
    shutil.rmtree(node.folder / "data")
    cluster.binary = cluster.folder / "restore"
    cluster.binary.write_text(f'#!/bin/sh\nexec "{BINARY}" "$@" --restore\n')
    cluster.binary.chmod(0o700)
    node.start()
    eventually(lambda: who(signed_in(cluster)))
    assert not who(visitor)


def test_a_link_signs_its_caller_in_once_in_the_whole_cluster(secured):
    user = secured.user()
    link = secured.weir("console", user=user)
    assert link.startswith(f"{secured.url}/console/sign-in/link?")
    visitors = [secured.stranger(node) for node in (2, 3, 2, 3)]
    with ThreadPoolExecutor() as threads:
        assert sorted(threads.map(lambda visitor: open_link(visitor, link).status, visitors)) == [303, 401, 401, 401]
    assert set(map(who, visitors)) == {user.name, None}
    assert "Run weir console for a new one" in open_link(secured.stranger(), link)
    assert [secured.stranger().post("sign-in/link", ticket=it).status for it in ("", "1.0", "99.0")] == [401] * 3
    audited(secured, user, event="login", via="ConsoleLink")
    refused = secured.weir("console", "--end-sessions", user=user, check=False)
    assert refused.returncode == 1 and "Alter on the cluster" in refused.stderr


def test_nodes_without_a_key_file_agree_on_a_hidden_secret(federated):
    with ThreadPoolExecutor() as threads:
        visitors = list(threads.map(lambda node: signed_in(federated, node=node), federated.nodes))
    eventually(lambda: all(who(at(node, visitor)) for node in federated.nodes for visitor in visitors))
    assert "session.secret" not in federated.weir("config", "get", "brokers")
    assert federated.weir("config", "set", "brokers", "console.session.secret.v1=a", check=False).returncode
    assert "--end-sessions" in federated.weir("config", "unset", "brokers", "console.session.secret.v1", check=False).stderr
    federated.weir("console", "--end-sessions")
    eventually(lambda: not any(map(who, visitors)))


@pytest.mark.complaint(12)
def test_single_sign_on_needs_no_further_server_and_no_sticky_node(federated, provider):
    for name in ("ann@firm.test", "bob@firm.test"):
        visitor = federated.stranger()
        visitor.headers["Host"] = "balancer.test"
        callback = visit_provider(visitor, provider, sub=name)
        # The first sign-in may have made the secret that the nodes share.
        federated.settle()
        returned = at(2, visitor)
        assert returned.get(callback, follow=False).location == "/console/topics?q=a"
        assert who(returned) == name and len(returned.cookies) == 1
        assert "invalid_grant" in visitor.get(callback)


def test_single_sign_on_takes_only_this_browsers_flow_and_the_listeners_tokens(federated, provider):
    visitor, other = federated.stranger(), federated.stranger()
    callback = visit_provider(visitor, provider, sub="ann")
    visit_provider(other, provider, sub="bob")
    for browser in (other, federated.stranger()):
        assert "this browser" in browser.get(callback) and not who(browser)
    assert "did not sign you in: access_denied" in visitor.get(callback.replace("code=", "error=access_denied&x="))
    assert "audience" in visitor.get(visit_provider(visitor, provider, sub="ann", aud="shop")) and not who(visitor)


@pytest.mark.parametrize("by_link", [False, True])
def test_a_session_ends_with_its_token(federated, provider, by_link):
    visitor, lifetimes_s = federated.stranger(), iter(range(1, 1000))

    def signs_in_before_the_token_expires():
        claims = {"sub": "ann", "exp": time.time() + next(lifetimes_s)}
        if not by_link:
            return visitor.get(visit_provider(visitor, provider, **claims), follow=False).status == 303
        (federated.folder / "token").write_text(provider.token(**claims))
        return open_link(visitor, federated.weir("console", "--token-file", "token")).status == 303

    eventually(signs_in_before_the_token_expires)
    eventually(lambda: not who(visitor))


def test_a_session_outlives_a_restart_but_not_the_end_of_all_idleness_or_its_maximum_age(new_cluster):
    cluster = new_cluster(secured=True)
    node, ended = cluster.nodes[1], signed_in(cluster)
    cluster.weir("console", "--end-sessions")
    visitor = signed_in(cluster)
    restart(node, {"console.session.idle.ms": 90_000})
    first = dict(visitor.cookies)
    eventually(lambda: who(visitor) and visitor.cookies != first)
    assert not who(ended)

    restart(node, {"console.session.idle.ms": 1000})
    visitor = signed_in(cluster)
    first = dict(visitor.cookies)
    eventually(lambda: not who(visitor, REFRESH))
    assert visitor.cookies == first

    restart(node, {"console.session.idle.ms": 3_600_000, "console.session.max.age.ms": 1000})
    assert not who(visitor)


def test_a_certificate_needs_no_form(new_cluster):
    cluster = new_cluster(secured=True)
    node, visitor = cluster.nodes[1], cluster.stranger()
    restart(node, {"web.security.listener.name": "BROKERS_TLS", "web.public.url": "http://proxy.test"})
    visitor.tls.load_cert_chain(node.folder / "node.pem")
    page = visitor.get("nowhere")
    assert "node" in page.texts(".user")[0] and not page.select(".user form") and not visitor.cookies
    assert "signs users in without TLS" in cluster.weir("security", "check", check=False).stdout


def test_without_security_the_start_and_the_command_print_the_address(laptop):
    assert laptop.weir("console") == f"{laptop.url}/console\n"
    assert f"{laptop.url}/console" in laptop.nodes[1].log()
    assert who(laptop.stranger()) == "ANONYMOUS"
    assert "the console" not in laptop.weir("security", "check", check=False).stdout


def test_the_root_is_the_console_for_browsers_and_the_registry_for_programs(laptop, secured):
    for cluster in (laptop, secured):
        assert cluster.stranger().get("/", headers=BROWSER, follow=False).location == "/console"
        for accepted in ("*/*", "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"):
            assert json.loads(cluster.visitor().get("/", headers={"Accept": accepted}).body) == {}


def test_forms_of_other_sites_and_foreign_host_names_are_refused(laptop, secured):
    visitor = signed_in(secured)
    for headers in ({"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}, {"Origin": "https://site.test"}):
        for path in ("sign-in", "sign-in/link", "sign-out", "new-topic"):
            assert visitor.act(path, headers=headers).status == 403
    page = laptop.stranger().get(headers={"Host": "site.test"})
    assert page.status == 403 and "web.host.names" in page


def test_a_proxy_may_strip_its_prefix_or_not(new_cluster):
    cluster = new_cluster(settings={"web.public.url": "https://proxy.test/tools/kafka/"})
    visitor, home = cluster.stranger(), "/tools/kafka/console"
    assert eventually(lambda: cluster.weir("console")) == f"https://proxy.test{home}\n"
    for prefix in ("", "/tools/kafka"):
        assert visitor.get(f"{prefix}/", headers=BROWSER, follow=False).location == home
        page = visitor.get(f"{prefix}/console/topics", headers={"Host": "proxy.test"})
        addresses = [it[name] for name in ("href", "src", "action") for it in page.select(f"[{name}]")]
        assert page.status == 200 and all(address.startswith((home, "#")) for address in addresses)
    assert visitor.get(page.select("script")[0]["src"]).status == 200
    assert visitor.preview("new-topic", headers={"Origin": "https://proxy.test"}).status == 200
    assert "the console needs no login" in cluster.weir("security", "check", check=False).stdout


def test_the_mode_makes_the_console_read_only_or_switches_it_off(new_cluster):
    cluster = new_cluster(settings={"console.mode": "read-only"})
    visitor = cluster.stranger()
    page = visitor.act("new-topic", name=unique())
    assert page.status == 403 and "read-only" in page and visitor.get("topics").status == 200
    restart(cluster.nodes[1], {"console.mode": "off"})
    for page in (visitor.get("topics"), visitor.post("sign-in")):
        assert page.status == 403 and "console.mode=read-write" in page.commands
    assert "console.mode" in cluster.weir("console", check=False).stderr
    assert visitor.get("/schemas/types", headers=BROWSER).status == 200


def test_settings_that_cannot_work_stop_the_start(laptop, provider):
    apart = {"listeners": "PLAINTEXT://127.0.0.1:0", "web.listener": "127.0.0.1:0", "http.listener": "", "log.dirs": unique()}
    for settings, told in [
        ({"console.mode": "on"}, "read-write"),
        ({"web.public.url": "/kafka"}, "Write scheme, host"),
        ({"web.public.url": "https://me:secret@proxy.test"}, "Write scheme, host"),
        ({"console.oauth.client.id": "console"}, "console.oauth.authorization.endpoint.url"),
        (provider.settings, "needs SASL with OAUTHBEARER"),
    ]:
        done = laptop.weir("serve", *(f"-o{key}={value}" for key, value in (apart | settings).items()), check=False)
        assert done.returncode and told in done.stderr and ":secret" not in done.stderr
