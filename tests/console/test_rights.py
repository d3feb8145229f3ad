"""The matrix of every view and action against its right, made from the table of routes."""

import re
from contextlib import closing
from functools import cache
from urllib.parse import parse_qsl

import pytest
import scenes
from actions import CASES
from harness import eventually, unique
from routes import ACTIONS, ROUTES, VIEWS, all_called, parse

# The resources of each rule, as options of `weir acl`. Every name that a case uses begins with "own".
TOPICS = "--prefix --topic own --topic dlq.own"
RESOURCES = {
    "Cluster": "--cluster",
    "Topic": TOPICS,
    "Subject": TOPICS,
    "Queries": "--topic __weir_queries",
    "Group": "--prefix --group own",
    "Transaction": "--prefix --transactional-id own",
}
EVERYTHING = "--operation all --cluster --topic * --group * --transactional-id *"
# The rights that a view needs beside that of its row.
VIEW_NEEDS = {"queues/{group}/dead-letters": "Group(DescribeConfigs) Topic(Read)"}
# Rights that serve in the place of another.
SUBSTITUTES = {"Subject(Read)": ["Subject(Write)"], "Topic(Create)": ["Cluster(Create)"]}
READ_ONLY_NODE = 3
OTHER_SITES = [{"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}, {"Origin": "https://other.test"}, {"Origin": "null"}]


@pytest.fixture(scope="module")
def cluster(module_cluster):
    return module_cluster(3, True, by_node={READ_ONLY_NODE: {"console.mode": "read-only"}})


@pytest.fixture(scope="module")
def names(cluster):
    """The things to look at. Others, called "secret", lie beside them and use the same topic."""
    with (
        scenes.one_of_each(cluster, "own") as names,
        scenes.one_of_each(cluster, "secret"),
        closing(cluster.consumer("secret-readers", {"client.id": "secret-client"})) as reader,
    ):
        reader.subscribe(["own", "secret"])
        eventually(lambda: reader.poll(0.1))
        scenes.commit(cluster, "secret", "own", [0])
        scenes.commit(cluster, "own", "secret", [0])
        writer = scenes.open_transaction(cluster, "secret-writer", "own")
        cluster.weir("topic", "describe", "secret", user=cluster.user(name="secret-user"), check=False)
        yield names
        writer.purge()


def acl(right):
    rule, operation = re.findall(r"\w+", right)
    return f"{RESOURCES[rule]} --operation {re.sub('(?<=.)(?=[A-Z])', '-', operation).lower()}"


def rights(route, further):
    return [f"{route.rule}({route.operation})"] * (route.rule in RESOURCES) + further.split()


@cache
def signed_in(cluster, user, node=1):
    visitor = cluster.stranger(node)
    assert visitor.sign_in(user, follow=False).status == 303
    return visitor


@cache
def with_only(cluster, *held):
    return signed_in(cluster, cluster.user(*map(acl, held)))


@cache
def with_all_but(cluster, right):
    name = unique("user")
    for denied in (right, *SUBSTITUTES.get(right, [])):
        cluster.weir("acl", "deny", name, *acl(denied).split())
    return signed_in(cluster, cluster.user(EVERYTHING, name=name))


def assert_needs_a_login(cluster, address):
    assert cluster.stranger().get(address, follow=False).location.startswith("/console/sign-in")


def test_every_row_has_a_rule_and_every_action_a_case():
    for route in ROUTES:
        assert route.rule in (*RESOURCES, {"View": "Filtered", "Action": "Named"}[route.kind]), route
    assert {action.path for action in ACTIONS} == set(CASES)
    with pytest.raises(AssertionError, match="a rule"):
        list(parse('\nroutes! {\n    View "open" => open::show;\n}'))


@pytest.mark.parametrize("view", VIEWS, ids=str)
def test_a_view_needs_its_right_and_no_other(cluster, names, view):
    address, needed = view.address(names), rights(view, VIEW_NEEDS.get(view.path, ""))
    assert_needs_a_login(cluster, address)
    if needed:
        refused = with_all_but(cluster, needed[0]).get(address)
        assert refused.status == 403 and view.operation in refused, refused
    page = with_only(cluster, *needed).get(address)
    # Another user's client, or the delivery of a hidden topic, looks like one that does not exist.
    assert page.status == (404 if view.path.endswith(("{client}", "{delivery}")) else 200), page
    assert signed_in(cluster, cluster.admin).act(address).status == 405


@pytest.mark.parametrize("view", VIEWS, ids=str)
def test_a_read_only_console_shows_a_view_and_offers_no_action(cluster, names, view):
    visitor = signed_in(cluster, cluster.admin, READ_ONLY_NODE)
    page = visitor.get(view.address(names))
    assert page.status == 200, page
    paths = [link["href"].partition("?")[0] for link in page.select("a[href]")]
    assert [path for path in paths if any(action.matches(path) for action in ACTIONS)] == []


@pytest.mark.parametrize("held", ["Topic(All)", "Cluster(Describe)", "Cluster(DescribeConfigs)"])
def test_the_navigation_offers_exactly_the_sections_that_admit_the_user(cluster, held):
    visitor = with_only(cluster, held)
    sections = {visitor.absolute(view.path) for view in VIEWS if "/" not in view.path}
    page = visitor.get("topics")
    offered = {link["href"] for link in page.select(".side nav a")}
    assert offered == {path for path in sections if visitor.get(path).status != 403}
    assert ("Access" in page.texts(".side nav > span")) == held.startswith("Cluster")


@pytest.mark.complaint(11)
@pytest.mark.parametrize("route", ROUTES, ids=str)
def test_a_user_with_one_topic_sees_no_other_name(cluster, names, route):
    for held in (["Topic(All)"], ["Topic(All)", "Group(All)", "Transaction(All)"]):
        page = with_only(cluster, *held).get(route.address(names))
        assert page.status < 500 and "secret" not in page.html, page


@pytest.mark.parametrize(
    "path", ["topics", "topics/own", "groups", "groups/own", "queues", "deliveries", "links", "transactions", "clients", "schemas"]
)
def test_the_administrator_sees_the_other_names(cluster, names, path):
    eventually(lambda: "secret" in signed_in(cluster, cluster.admin).get(path))


def test_a_copied_topic_leads_only_those_to_its_link_who_may_see_it(cluster, names):
    for held, is_offered in ((["Topic(Describe)"], False), (["Topic(Describe)", "Cluster(DescribeConfigs)"], True)):
        page = with_only(cluster, *held).get("topics/own-copy")
        assert "read-only" in page and ("Show the link" in page) == is_offered, page


@pytest.mark.parametrize("action", ACTIONS, ids=str)
def test_an_action_has_an_effect_only_with_its_right(cluster, action):
    case, name = CASES[action.path], unique("own")
    fields = dict(parse_qsl(case.fields.replace("NAME", name).replace("URL", cluster.closed_url)))
    needed = rights(action, case.needs)
    holder, lacking = with_only(cluster, *needed), [with_all_but(cluster, right) for right in needed[:2]]
    kept = case.prepare(cluster, name)
    address = action.address(all_called(name, **(kept if isinstance(kept, dict) else {})))

    def state():
        cluster.settle()
        return cluster.shell(case.probe.replace("NAME", name))

    before = state()
    assert_needs_a_login(cluster, address)
    assert cluster.stranger().act(address, fields, sure=True).status == 401
    for visitor in lacking:
        refused = visitor.act(address, fields, sure=True)
        assert refused.status == 403, refused
    refused = signed_in(cluster, cluster.admin, READ_ONLY_NODE).act(address, fields, sure=True)
    assert refused.status == 403 and "read-only" in refused, refused
    for headers in OTHER_SITES:
        assert holder.act(address, fields, sure=True, headers=headers).status == 403
    holder.get(address, fields, do="", sure="on")
    plan = holder.preview(address, fields)
    assert any("weir " in command for command in plan.commands), plan
    if case.destroys:
        assert holder.act(address, fields).status == 400
    assert state() == before

    done = holder.act(address, fields, sure=case.destroys, follow=False, headers={"Sec-Fetch-Site": "same-origin"})
    assert done.status in (200, 303), done
    eventually(lambda: cluster.shell(case.probe.replace("NAME", name)) != before)
    eventually(lambda: any(f"POST /console/{address}" in event.values() for event in cluster.audit()))
