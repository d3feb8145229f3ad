"""A new user can rely on the addresses, examples and errors of a page."""

import pytest
from harness import eventually, unique


def test_the_first_steps_name_the_listener_for_clients(new_cluster):
    cluster = new_cluster(secured=True)
    assert f"bootstrap.servers={cluster.bootstrap}" in cluster.visitor().wait_for("")


def test_each_broker_has_its_address_for_clients(secured):
    page = secured.visitor().wait_for("brokers")
    assert [row["Address"] for row in page.rows("brokers")] == [node.address for node in secured.nodes.values()]


def test_the_example_of_a_schema_has_the_chosen_type(laptop):
    visitor = laptop.visitor()
    chosen, area = visitor.get("new-schema").select("[name=type] [selected], [name=schema]")
    eventually(lambda: "is valid" in visitor.preview("new-schema", subject=unique(), type=chosen["value"], schema=area["placeholder"]))


def test_a_denied_creation_shows_the_command_that_allows_it(secured):
    visitor, name = secured.visitor(secured.user()), unique()
    refused = visitor.act("new-topic", name=name)
    assert refused.status == 403 and "lacks the right Create" in refused
    refused.run_command(0)
    secured.settle()
    assert visitor.act("new-topic", name=name).status == 200


def test_another_denied_form_leads_to_the_refusals(secured):
    visitor = secured.visitor(secured.user())
    refused = visitor.act("new-schema", subject=f"{unique()}-value", schema='"long"')
    assert visitor.get(refused.link("See what was rejected")).rows("refusals")


def test_an_empty_list_claims_nothing_about_the_clients_of_others(secured):
    topic = secured.topic()
    visitor = secured.visitor(secured.user(f"--consumer --topic {topic}"))
    eventually(lambda: "No writer of your user" in visitor.get(f"topics/{topic}"))


@pytest.mark.parametrize("key", ["retention.ms", "retention.bytes"])
def test_a_small_retention_needs_its_unit(laptop, key):
    assert "needs a unit" in laptop.visitor().act("new-topic", {key: "7"}, name=unique())
    assert laptop.visitor().act("new-topic", {key: "-1"}, name=unique()).status == 200


def test_an_error_calls_a_field_by_its_label(laptop):
    visitor, topic = laptop.visitor(), laptop.topic()
    assert "“before” cannot be read" in visitor.get(f"topics/{topic}/records", until="soon")
    assert "“At most” cannot be read: write a whole number" in visitor.act(f"topics/{topic}/redrive", to=topic, max="0")


def test_the_steps_after_security_init_lead_to_the_console(secured):
    last = secured.next_steps.splitlines()[-1].strip()
    assert last.startswith("weir console --context")
    eventually(lambda: "/console" in secured.shell(last))


def test_a_filter_names_its_list_only_to_screen_readers(secured):
    [field] = secured.visitor().get("acls", q="any").select("[type=search]")
    assert (field["placeholder"], field["aria-label"]) == ("Filter", "Filter acls")
