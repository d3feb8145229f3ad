"""Users, ACLs and quotas."""

from urllib.parse import parse_qsl, urlsplit

import pytest
from harness import User, unique


def can_log_in(cluster, name, password):
    cluster.settle()
    return cluster.weir("topic", "list", user=User(name, password), check=False).returncode == 0


def acls_of(cluster, name):
    cluster.settle()
    return cluster.json("acl", "list", name)


def confirm(visitor, link):
    """Opens a form that has only hidden fields, and sends it as a browser does."""
    fields = {field["name"]: field["value"] for field in visitor.get(link).select("main [type=hidden]")}
    assert visitor.act(urlsplit(link).path, fields).status == 400, "it must ask first"
    assert visitor.act(urlsplit(link).path, fields, sure=True).status == 200


def test_a_user_is_created_gets_a_new_password_and_is_deleted_with_its_keys(secured):
    admin, name, first, second = secured.visitor(), unique("user"), unique("secret"), unique("secret")
    mistyped = admin.act("new-user", name=name, password=first, again=second)
    assert "differ" in mistyped and first not in mistyped.html and second not in mistyped.html
    assert admin.act("new-user", name=name, password=first, again=first).status == 200
    assert can_log_in(secured, name, first)
    assert "exists already" in admin.act("new-user", name=name, password=second, again=second)
    assert admin.act(f"users/{name}/password", password=second, again=second, sure=True).status == 200
    key = secured.json("user", "key", "create", name)
    assert can_log_in(secured, name, second) and not can_log_in(secured, name, first)
    page = admin.get("users", q=name)
    assert key["id"] in page and key["secret"] not in page.html
    confirm(admin, page.link("Delete"))
    assert not can_log_in(secured, name, second) and name not in secured.weir("user", "list")
    assert admin.get(f"users/{name}/delete").status == 404


def test_the_form_of_acls_and_its_command_do_the_same(secured):
    admin, by_form, by_command = secured.visitor(), unique("user"), unique("user")
    fields = {"operation": "both", "topic": "shop.", "group": "a b", "prefix": "on", "host": "192.0.2.0/24"}
    admin.preview("new-acl", fields, principal=by_command).run_command()
    assert admin.act("new-acl", fields, principal=by_form).status == 200
    made = acls_of(secured, by_form)
    assert [(acl["resource_type"], acl["operation"]) for acl in made] == [("topic", "read"), ("topic", "write"), ("group", "read")]
    assert [acl | {"principal": f"User:{by_form}"} for acl in acls_of(secured, by_command)] == made


def test_a_removal_takes_one_acl_and_none_that_resembles_it(secured):
    admin, name = secured.visitor(), unique("user")
    for variant in ("allow", "allow --prefix", "allow --host 192.0.2.7", "deny"):
        secured.weir("acl", *variant.split(), name, "--consumer", "--topic", "t")
    assert len(acls_of(secured, name)) == 4
    links = [link["href"] for link in admin.get("acls", q=f"{name} allow").select("#acls td a")]
    plain, prefixed = sorted((link for link in links if ("host", "*") in parse_qsl(link)), key=len)
    confirm(admin, prefixed)
    assert [acl["prefix"] for acl in acls_of(secured, name)] == [False] * 3
    assert admin.get(prefixed).status == 404
    secured.shell(admin.get(plain).commands[0] + " --yes")
    assert {(acl["permission"], acl["host"]) for acl in acls_of(secured, name)} == {("allow", "192.0.2.7"), ("deny", "*")}


def test_a_quota_is_set_changed_and_removed(laptop):
    visitor, name = laptop.visitor(), unique("client")
    owner = {"for-user": "*", "for-client-id": name}

    def quotas():
        return [it["quotas"] for it in laptop.json("quota", "list", "--for-user", "*", "--for-client-id", name)]

    assert visitor.act("new-quota", owner, quota="producer_byte_rate", value="1MiB").status == 200
    visitor.preview("new-quota", owner, quota="request_percentage", value="50").run_command()
    assert quotas() == [{"producer_byte_rate": 2**20, "request_percentage": 50}]
    page = visitor.get("quotas", q=name)
    assert "producer_byte_rate=1048576" in visitor.get(page.link("Change")).commands[0]
    confirm(visitor, page.link("Remove"))
    assert quotas() == [{"request_percentage": 50}]
    visitor.get(visitor.get(page.path).link("Remove")).run_command()
    assert quotas() == []


@pytest.mark.parametrize(
    ("path", "fields", "words"),
    [
        ("new-acl", {"principal": "a"}, "Name a topic"),
        ("new-acl", {"principal": "a", "topic": "shop*"}, "a star matches only alone"),
        ("new-acl", {"principal": "a", "topic": "t", "host": "laptop"}, "not an IP address"),
        ("new-acl", {"principal": "a", "topic": "a,b"}, "one topic at a time"),
        ("new-acl", {"principal": "a", "topic": "*", "prefix": "on"}, "is not ticked"),
        ("new-acl", {"principal": "a", "group": "g"}, "The rights on a group are"),
        ("new-acl", {"principal": "a", "topic": "t", "permission": "deny"}, "Tick the box"),
        ("new-acl", {"principal": "a", "group": "g" * 100_000, "operation": "read"}, ""),
        ("new-quota", {"value": "1"}, "Name a user"),
        ("new-quota", {"for-user": "a", "value": "0"}, "above 0"),
        ("new-quota", {"for-user": "a", "quota": "request_percentage", "value": "NaN"}, "above 0"),
        ("new-quota", {"for-user": "a", "quota": "connection_creation_rate", "value": "1"}, "needs an address"),
        ("new-quota", {"for-ip": "192.0.2.7", "value": "1"}, "needs a user or a client id"),
        ("new-user", {"name": "User:"}, "names no user"),
        ("new-user", {"name": "no-password"}, "Type a password"),
        ("new-user", {"name": "n" * 100_000, "password": "p", "again": "p"}, ""),
        ("new-quota", {"for-user": "n" * 100_000, "value": "1"}, ""),
    ],
)
def test_a_form_names_its_fault(secured, path, fields, words):
    page = secured.visitor().act(path, fields)
    assert page.status == 400 and words in page.texts("[role=alert]")[0], page
    assert "--" not in page.texts("[role=alert]")[0], "a form has no options"


@pytest.mark.parametrize("path", ["users", "acls", "quotas"])
def test_only_a_cluster_without_security_teaches_how_to_get_it(laptop, secured, path):
    assert "weir security init" in laptop.visitor().get(path).commands
    assert "weir security init" not in secured.visitor().get(path).commands
