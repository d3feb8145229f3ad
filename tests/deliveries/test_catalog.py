"""Weir's REST catalog, as PyIceberg and DuckDB use it."""

import json

import pytest
from harness import eventually
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import (
    ForbiddenError,
    NoSuchNamespaceError,
    NoSuchTableError,
    OAuthError,
)
from pyiceberg.table import StaticTable
from rig import catalog, duckdb, rows

TABLES = "/iceberg/v1/namespaces/weir/tables"


def filled(cluster, s3=None):
    """Returns a topic and its table of three rows."""
    topic = cluster.topic()
    cluster.produce(topic, [json.dumps({"id": n}) for n in range(3)])
    cluster.weir("delivery", "create", topic, "--table", "--interval", "1s", *(["--to", s3.place(), *s3.options()] if s3 else []))
    rows(cluster, name := topic.replace("-", "_"), 3, s3)
    return topic, name


def test_an_unused_catalog_is_empty_and_starts_nothing(new_cluster):
    cluster = new_cluster()
    client = catalog(cluster)
    assert (client.list_namespaces(), client.list_namespaces("weir"), client.list_tables("weir")) == ([("weir",)], [], [])
    assert client.namespace_exists("weir") and not client.table_exists("weir.orders")
    with pytest.raises(NoSuchNamespaceError):
        client.list_tables("other")
    assert not cluster.producer().list_topics().topics


def test_a_table_is_read_through_the_catalog_or_its_folder_and_never_written(laptop):
    _, name = filled(laptop)
    location = catalog(laptop).load_table(("weir", name)).location()
    with duckdb() as connection:
        connection.execute(f"ATTACH '' AS c (TYPE iceberg, ENDPOINT '{laptop.url}/iceberg', AUTHORIZATION_TYPE 'none')")
        assert connection.execute(f"SELECT sum(id) FROM c.weir.{name}").fetchall() == [(3,)]
        eventually(lambda: connection.execute(f"SELECT count(*) FROM iceberg_scan('{location}')").fetchall() == [(3,)])
    assert len(StaticTable.from_metadata(location).scan().to_arrow()) == 3
    for method in ("POST", "DELETE"):
        answer = laptop.visitor().request(method, f"{TABLES}/{name}", "{}")
        assert answer.status == 403 and "--catalog" in json.loads(answer.body)["error"]["message"]
    with pytest.raises((ForbiddenError, NotImplementedError)):
        catalog(laptop).drop_table(("weir", name))


def test_a_user_sees_the_tables_of_the_topics_that_it_may_read(secured, s3):
    (topic, seen), (other, hidden) = filled(secured, s3), filled(secured, s3)
    user = secured.user(f"--topic {topic} --operation read", f"--topic {other} --operation describe")
    for node in secured.nodes:
        client = catalog(secured, s3, user, node)
        assert client.list_tables("weir") == [("weir", seen)]
        assert len(client.load_table(("weir", seen)).scan().to_arrow()) == 3
        with pytest.raises(NoSuchTableError):
            client.load_table(("weir", hidden))
    assert s3.secret not in secured.visitor(user).get(f"{TABLES}/{seen}").html
    refused = secured.stranger().get(TABLES)
    assert (refused.status, json.loads(refused.body)["error"]["type"]) == (401, "NotAuthorizedException")


def test_a_password_buys_a_token_for_the_catalog_alone(secured):
    user = secured.user()
    settings = {"uri": f"{secured.url}/iceberg", "ssl": {"cabundle": str(secured.ca)}}
    settings["oauth2-server-uri"] = f"{settings['uri']}/v1/oauth/tokens"
    assert RestCatalog("weir", credential=f"{user.name}:{user.password}", **settings).list_tables("weir") == []
    with pytest.raises(OAuthError):
        RestCatalog("weir", credential=f"{user.name}:wrong", **settings).list_tables("weir")

    def ask(**form):
        return secured.stranger().post("/iceberg/v1/oauth/tokens", **form)

    first = json.loads(ask(grant_type="client_credentials", client_id=user.name, client_secret=user.password).body)
    exchange = {"grant_type": "urn:ietf:params:oauth:grant-type:token-exchange", "subject_token": first["access_token"]}
    # Java then repeats the request with its password.
    assert ask(**exchange).status == 401
    token = json.loads(secured.visitor(user).post("/iceberg/v1/oauth/tokens", **exchange).body)["access_token"]

    def status(path):
        return secured.stranger(node=2).get(path, headers={"Authorization": f"Bearer {token}"}).status

    eventually(lambda: status(TABLES) == 200)
    assert status("/subjects") == 401
    browser = secured.stranger()
    browser.sign_in(user)
    browser.cookies = dict.fromkeys(browser.cookies, token.removeprefix("weir."))
    assert "sign-in" in browser.get("topics").path
    secured.weir("user", "delete", user.name, "--yes")
    eventually(lambda: status(TABLES) == 401)
