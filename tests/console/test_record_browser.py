"""The record browser in Chromium."""

import json

import chromium
import pytest
from playwright.sync_api import expect
from scenes import register
from test_browser import flaws, go
from test_pitfalls import avro_record
from test_record_queries import orders

ROWS = "#records tr[data-time]"


@pytest.fixture
def tab(browser, laptop):
    with chromium.watched_tab(browser, laptop) as tab:
        yield tab


def search(tab, topic, query):
    tab.goto(f"topics/{topic}/records")
    tab.get_by_role("searchbox", name="Query").fill(query)
    go(tab.locator(".query-bar").get_by_role("button", name="Search"))


def test_the_orders_of_a_customer_are_found_opened_folded_and_copied(tab, laptop):
    search(tab, orders(laptop, "AVRO"), f'status = "PAID" and customer.id = {2**53 + 1}')
    expect(tab.locator(f"{ROWS} .column mark")).to_have_text(["PAID", str(2**53 + 1)])
    expect(tab.locator(".histogram .matches")).to_have_count(1)
    tab.locator(f"{ROWS} .value").click()
    value = tab.locator(".opened [data-part=value]")
    expect(value.locator("[data-time]")).to_have_attribute("data-time", "2026-01-02 00:00:00.005 UTC")
    assert flaws(tab) == []
    value.get_by_role("button", name="Fold").last.click()
    expect(value.get_by_text('"A-1"')).to_be_hidden()
    tab.context.grant_permissions(["clipboard-read", "clipboard-write"])
    value.get_by_role("button", name="Copy").click()
    expect(value.get_by_role("button", name="Copied")).to_be_visible()
    copied = json.loads(tab.evaluate("navigator.clipboard.readText()"))
    assert copied["customer"]["id"] == 2**53 + 1 and copied["items"][0] == {"sku": "A-1"}
    tab.get_by_role("button", name="Open the record").press("Enter")
    expect(tab.locator(".opened")).to_have_count(0)


def test_the_name_of_a_field_makes_a_column_or_a_search(tab, laptop):
    topic = orders(laptop, "PROTOBUF")
    tab.goto(f"topics/{topic}/records")
    tab.locator(f"{ROWS} .value").first.click()
    tab.locator(".opened").get_by_text('"lastName"').click()
    go(tab.get_by_role("link", name="Show as a column"))
    expect(tab.locator(f"{ROWS} .column")).to_have_text(["Okafor", "Lee", "Müller"])
    go(tab.get_by_role("link", name="Remove the column"))
    expect(tab.locator(f"{ROWS} .column")).to_have_count(0)
    tab.goto(f"topics/{topic}/records/0/1")
    tab.locator("#value").get_by_text('"sku"').last.click()
    go(tab.get_by_role("link", name="Search for this value"))
    expect(tab.locator(f"{ROWS} .offset")).to_have_text(["2", "1"])


def test_a_text_is_marked_and_visible_wherever_it_is_and_markup_stays_text(tab, laptop):
    topic, markup = laptop.topic(), "<img src=/ onerror=console.error(1)>"
    laptop.produce(topic, [json.dumps({"pad": "x" * size, markup: f"a NEEDLE {markup}"}) for size in (0, 110, 5000)])
    search(tab, topic, "needle")
    expect(tab.locator(f"{ROWS} mark")).to_have_text(["NEEDLE"] * 3)
    for mark in tab.locator(f"{ROWS} mark").all():
        expect(mark).to_be_in_viewport(ratio=0.9)
    tab.locator(f"{ROWS} .time").first.click()
    expect(tab.locator(".opened mark")).to_have_text("NEEDLE")
    expect(tab.locator("#records img")).to_have_count(0)


def test_colours_change_no_letter_of_a_deep_or_odd_document(tab, laptop):
    topic = laptop.topic()
    laptop.produce(topic, ["[" * 10_000 + "]" * 10_000, r'{"a\":": "\\", "__proto__": [1.10e+2, {}], "": "}"}'])
    for offset in (0, 1):
        path = f"topics/{topic}/records/0/{offset}"
        tab.goto(path)
        expect(tab.locator("#value .inside").first).to_be_attached()
        assert tab.locator("#value pre").text_content() == laptop.visitor().get(path).select("#value pre")[0].text


def test_a_picked_time_is_one_of_the_readers_zone(browser, laptop):
    topic = laptop.topic(settings={"retention.ms": -1})
    laptop.produce(topic, [{"value": f"hour {hour}", "timestamp": 1_767_225_600_000 + hour * 3_600_000} for hour in range(4)])
    with chromium.watched_tab(browser, laptop, timezone_id="Asia/Kolkata") as tab:
        tab.goto(f"topics/{topic}/records")
        tab.locator("summary", has_text="Range").click()
        tab.locator(".picker").first.fill("2026-01-01T07:30")
        go(tab.get_by_role("button", name="Apply"))
        expect(tab.locator(f"{ROWS} .value")).to_have_text(["hour 2", "hour 3"])


def test_the_way_back_from_a_record_leads_to_the_loaded_rows(tab, laptop):
    topic = laptop.topic()
    laptop.produce(topic, [str(number) for number in range(300)])
    tab.goto(f"topics/{topic}/records")
    for rows in (100, 150):
        tab.get_by_role("button", name="Continue").click()
        expect(tab.locator(ROWS)).to_have_count(rows)
    go(tab.get_by_role("link", name="160", exact=True))
    tab.go_back()
    expect(tab.locator(ROWS)).to_have_count(150)
    expect(tab.get_by_role("link", name="160", exact=True)).to_be_in_viewport()


def test_blanks_stay_and_escapes_are_not_copied(tab, laptop):
    topic = laptop.topic()
    laptop.produce(topic, [{"key": "a   b\r", "value": "\nsecond line"}])
    tab.goto(f"topics/{topic}/records")
    assert tab.locator(f"{ROWS} .key code").inner_text() == r"a   b\r"
    tab.goto(f"topics/{topic}/records/0/0")
    assert tab.locator("#value pre").text_content() == "\nsecond line"
    expect(tab.locator("#value [data-copy]")).to_have_count(1)
    expect(tab.locator("#key [data-copy]")).to_have_count(0)


def test_a_copy_without_a_clipboard_selects_folded_parts_too(tab, laptop):
    tab.goto(f"topics/{orders(laptop, 'AVRO')}/records/0/0")
    tab.evaluate("void Object.defineProperty(navigator, 'clipboard', { value: undefined })")
    tab.locator("#value .fold").first.click()
    tab.locator("#value [data-copy]").click()
    assert "customer" in json.loads(tab.evaluate("getSelection().toString()"))


def test_the_last_nanosecond_of_a_year_stays_in_it(tab, laptop):
    topic = laptop.topic()
    register(laptop, f"{topic}-value", avro_record("Tick", at={"type": "long", "logicalType": "timestamp-nanos"}))
    laptop.visitor().act(f"topics/{topic}/write", value='{"at":1767225599999999999}')
    tab.goto(f"topics/{topic}/records/0/0")
    expect(tab.locator("#value [data-time]")).to_have_attribute("data-time", "2025-12-31 23:59:59.999 UTC")
