"""The query page, saved queries and dashboards. The confinement of queries has its own tests."""

import csv
import io
import json
import re
from concurrent.futures import ThreadPoolExecutor

import chromium
import pytest
import scenes
import shop
from harness import eventually, unique
from playwright.sync_api import expect
from test_browser import flaws, go

TOPIC = "__weir_queries"
READER = f"--topic {TOPIC} --operation read"
MARKUP = "<img src=/ onerror=console.error(1)>"
READINGS = [("boiler", 71.5), ("cellar", -12), ("boiler", 96.5)]
MAX_FIRST_LOAD_BYTES = 150_000


def write_readings(cluster, topic, readings=READINGS):
    cluster.produce(topic, [json.dumps({"device": device, "celsius": celsius}) for device, celsius in readings])


@pytest.fixture(scope="module")
def cluster(module_cluster):
    cluster = module_cluster(secured=True, settings=shop.SQL | {"console.sql.max.rows": 1000})
    cluster.weir("topic", "create", "readings")
    cluster.settle()
    write_readings(cluster, "readings")
    return cluster


@pytest.fixture(scope="module")
def admin(cluster):
    return cluster.visitor()


def cells(page):
    return [[cell.get_text() for cell in row.select("td")] for row in page.select(".rows tbody tr")]


def panels(visitor, dashboard):
    page = visitor.get(f"dashboards/{dashboard}")
    return {panel.h2.get_text(): visitor.get(panel["data-address"]) for panel in page.select(".panel")}


def test_a_node_without_duckdb_names_the_setting_and_has_no_topic(new_cluster):
    cluster = new_cluster()
    assert cluster.visitor().get("sql", q="select 1").commands[0].startswith("console.sql.duckdb=")
    assert "No dashboards yet" in cluster.visitor().get("dashboards")
    assert TOPIC not in cluster.visitor().get("search", q="queries")


def test_a_grid_keeps_every_digit_and_tells_null_from_text(admin):
    page = admin.get("sql", q=f"select 9007199254740993 as id, null as nothing, 'NULL' as word, '{MARKUP}' as \"{MARKUP}\"")
    assert cells(page) == [["9007199254740993", "NULL", "NULL", MARKUP]]
    assert len(page.select("td i")) == 1 and not page.select("img")


@pytest.mark.parametrize("chart", ["number", "bar"])
def test_a_chart_keeps_the_digits_of_money(admin, chart):
    page = admin.get("sql", q="select 'sum', 12345.60 a, -12345678901234567.891 b, 1424705.38::double c", chart=chart)
    assert all(figure in page for figure in ("12,345.60", "-12,345,678,901,234,567.891", "1,424,705.38"))


def test_a_name_with_a_dash_gets_a_hint(admin):
    assert "needs double quotes" in admin.get("sql", q="from page-views")


def test_every_example_runs(admin):
    examples = [admin.get(link["href"]) for link in admin.get("sql").select("#result a")]
    assert len(examples) == 3 and all(cells(page) and not page.select(".empty") for page in examples), examples


def test_an_error_keeps_the_query(admin):
    page = admin.get("sql", q="select heat from readings")
    assert page.status == 400 and "heat" in page.texts(".failure")[0]
    assert page.texts("textarea") == ["select heat from readings"]


def test_csv_has_no_formula_and_a_cut_result_says_so_everywhere(admin):
    file = admin.get(admin.get("sql", q="select '=1+1' as \"=a\", -1.5 as b, null as c, 'x,\"y' as d").link("Download CSV"))
    assert list(csv.reader(io.StringIO(file.body.decode("utf-8-sig")))) == [["'=a", "b", "c", "d"], ["'=1+1", "-1.5", "", 'x,"y']]
    page = admin.get("sql", q="from range(5000)")
    assert "cut after 1,000 rows" in page and "shows 500 of 1,000 rows" in page
    file = admin.get(page.link("Download CSV"))
    assert file.headers.get_filename() == "query-first-1000-rows.csv" and len(file.text.splitlines()) == 1001


def test_a_line_is_drawn_for_each_label_and_names_the_rows_that_it_lacks(admin):
    rows = "('2026-01-01', 'a', 1), ('2026-01-02', 'b', -2.5), ('2026-01-03', 'a', 3), ('2026-01-03', 'a', 3), (null, 'a', 9)"
    page = admin.get("sql", q=f"select day::date, label, value from (values {rows}) it(day, label, value)", chart="line")
    assert page.texts(".chart .key") == ["a 3", "b -2.5"] and page.texts(".chart .y span") == ["4", "2", "0", "-2", "-4"]
    assert page.select(".chart[data-dates]") and "lacks 2 rows" in page
    assert "needs a time and a number" in admin.get("sql", q="select 1", chart="line")


def test_bars_tell_how_a_number_becomes_a_label(admin):
    def bars(columns):
        return admin.get("sql", q=f"select {columns} from (values ('DE', 2020, 5), ('DE', 2021, 7)) t(country, year, n)", chart="bar")

    assert "Cast a number that names a bar to text" in bars("country, year, n")
    assert "Cast another number to text" in bars("n, year")
    assert "Cast" not in bars("country, year::text, n")


def test_bars_begin_at_zero_and_numbers_admit_further_rows(admin):
    page = admin.get("sql", q="from (values ('up', 30), ('down', -10))", chart="bar")
    assert [(bar["x"], bar["width"]) for bar in page.select(".bars rect")] == [("25.0%", "75.0%"), ("0.0%", "25.0%")]
    page = admin.get("sql", q="select 9007199254740993 as total, 2 / 3 as share from range(2)", chart="number")
    assert page.texts(".numbers .figure") == ["9,007,199,254,740,993", "0.666667"] and "first of 2 rows" in page


@pytest.mark.parametrize("chart", ["line", "bar", "number"])
def test_extreme_values_break_no_chart(admin, chart):
    values = "unnest(['nan', 'inf', '1e308', '-1e308', '5e-324', null]::double[])"
    times = "unnest(['0001-01-01', 'infinity', '2026-01-01', '9999-12-31', '2026-01-02', null]::timestamp[])"
    page = admin.get("sql", q=f"select {times}, {values}", chart=chart)
    assert page.status == 200 and not re.search("NaN|inf", "".join(map(str, page.select("main svg")))), page


def test_a_saved_query_runs_with_the_rights_of_its_reader(cluster, admin):
    dashboard = unique("board")
    scenes.saved_query(cluster, dashboard, "select max(celsius) as peak from readings", chart="number", dashboard=dashboard)
    allowed = cluster.visitor(cluster.user(READER, "--topic readings --operation read"))
    assert panels(allowed, dashboard)[dashboard].facts == {"peak": "96.5"}
    refused = cluster.visitor(cluster.user(READER))
    for page in (panels(refused, dashboard)[dashboard], refused.get("sql", saved=dashboard)):
        assert page.status == 400 and "96.5" not in page.html
    assert json.loads(refused.get("sql", format="names").text) == []
    assert refused.get("sql", format="names", of="readings").status == 404
    stranger = cluster.visitor(cluster.user("--topic readings --operation read"))
    assert stranger.get("sql", saved=dashboard).status == 403
    assert not stranger.get("search", q=dashboard).select("#found a")
    assert admin.get("search", q=dashboard).texts("#found small") == ["Dashboard", "Saved query"]


def test_a_query_is_renamed_and_replaces_another_only_after_a_confirmation(cluster, admin):
    first, second, dashboard = unique("first"), unique("second"), unique("board")
    scenes.saved_query(cluster, first, "select 1", dashboard=dashboard)
    scenes.saved_query(cluster, second, "select 2", dashboard=dashboard)
    renaming = {"saved": first, "name": second, "q": "select 1", "dashboard": dashboard}
    assert admin.act("sql/save", renaming).status == 400
    assert admin.act("sql/save", renaming, sure=True).status == 200
    assert {name: cells(page) for name, page in panels(admin, dashboard).items()} == {second: [["1"]]}
    admin.act("sql/delete", saved=second, sure=True)
    assert admin.get(f"dashboards/{dashboard}").status == 404


def test_a_form_names_the_dashboard_that_loses_a_panel(cluster, admin):
    name, dashboard = unique("query"), unique("board")
    scenes.saved_query(cluster, name, dashboard=dashboard)
    warning = f"The dashboard “{dashboard}” loses this panel."
    for fields in ({"name": name}, {"name": name, "saved": name}):
        for target, warns in ((dashboard, False), ("other", True), ("", True)):
            assert (warning in admin.preview("sql/save", q="select 2", dashboard=target, **fields)) == warns
    assert warning in admin.get("sql/delete", saved=name)


def test_the_limits_hold_when_users_save_at_once(cluster, admin):
    dashboard = unique("board")

    def save(number):
        return cluster.visitor().act("sql/save", name=f"{dashboard}-{number}", q="select 1", dashboard=dashboard, follow=False).status

    with ThreadPoolExecutor(3) as threads:
        assert sorted(threads.map(save, range(27))) == [303] * 24 + [400] * 3
    assert "8192 bytes at most" in admin.act("sql/save", name="long", q="-" * 9000)
    assert "200 bytes at most" in admin.act("sql/save", name="n" * 201, q="select 1")


def test_the_forms_commands_do_the_same_and_a_later_version_is_left_alone(new_cluster):
    cluster = new_cluster()
    visitor = cluster.visitor()
    for command in visitor.preview("sql/save", name="it's", q="select 1", dashboard="ops").commands:
        cluster.shell(command)
    cluster.produce(TOPIC, [{"key": "later", "value": '{"version": 2, "sql": "select 2"}'}, {"key": "broken", "value": "no JSON"}])
    cluster.nodes[1].stop()
    cluster.nodes[1].start()
    page = visitor.wait_for("dashboards")
    assert [(row["Query"], row["Dashboard"]) for row in page.rows("queries")] == [("it's", "ops")]
    assert len(page.gaps) == 1 and "lacks 2 of the saved queries" in page.gaps[0]
    assert visitor.act("sql/save", name="later", q="select 3").status == 400
    cluster.weir("config", "set", "topic", TOPIC, "cleanup.policy=delete")
    eventually(lambda: any("Retention may delete" in gap for gap in visitor.get("dashboards").gaps))


def test_a_query_is_completed_run_drawn_and_pinned(tab):
    dashboard = unique("board")
    tab.goto("sql")
    tab.get_by_label("Query").press_sequentially("from rea")
    expect(tab.get_by_role("option")).to_have_text(["readingstopic"])
    assert flaws(tab) == []
    tab.keyboard.press("Tab")
    tab.keyboard.type(" select device, max(cel")
    expect(tab.get_by_role("option").first).to_contain_text("celsius")
    tab.keyboard.press("Enter")
    tab.keyboard.type(") as peak group by 1 order by 1")
    tab.keyboard.press("Control+Enter")
    expect(tab.locator(".rows td")).to_have_text(["boiler", "96.5", "cellar", "-12.0"])
    tab.get_by_role("link", name="Bar", exact=True).click()
    expect(tab.locator(".bars dt")).to_have_text(["boiler", "cellar"])
    tab.reload()
    expect(tab.locator(".bars dt")).to_have_count(2)

    go(tab.get_by_role("button", name="Save"))
    tab.locator("[name=name]").fill(MARKUP)
    tab.locator("[name=dashboard]").fill(dashboard)
    go(tab.locator("[name=do]"))
    expect(tab.locator(".panel h2")).to_have_text(MARKUP)
    expect(tab.locator(".panel .bars dd")).to_have_text(["96.5", "-12"])
    assert flaws(tab) == []


def test_a_dashboard_follows_its_topic_and_shows_no_old_figure_after_a_failure(tab, cluster):
    topic = cluster.topic()
    write_readings(cluster, topic)
    scenes.saved_query(cluster, topic, f'select count(*) from "{topic}"', chart="number", dashboard=topic)
    tab.goto(f"dashboards/{topic}?refresh=10s")
    expect(tab.locator(".figure")).to_have_text("3")
    write_readings(cluster, topic)
    expect(tab.locator(".figure")).to_have_text("6")
    tab.locator(".figure").select_text()
    expect(tab.locator(".outdated")).to_contain_text("a selection")
    tab.context.clear_cookies()
    expect(tab.locator(".answer")).to_have_text(re.compile("^The session has ended"))


def test_the_first_load_of_a_large_result_is_small(tab):
    tab.goto("sql?q=select range, md5(range::text), now() from range(1000)")
    expect(tab.locator(".source pre")).to_be_attached()
    sizes = tab.evaluate("performance.getEntries().map(it => it.decodedBodySize ?? 0)")
    assert sum(sizes) < MAX_FIRST_LOAD_BYTES


def test_a_line_has_the_times_of_its_table_in_any_zone(browser, new_cluster):
    with chromium.watched_tab(browser, new_cluster(settings=shop.SQL), timezone_id="America/New_York") as tab:
        tab.goto("sql?chart=line&q=select unnest(['2026-12-30', '2026-12-31']::timestamptz[]), 1")
        tab.locator(".chart > svg").hover(position={"x": 5, "y": 5})
        expect(tab.locator(".moment")).to_have_text("2026-12-30 00:00:00")
        expect(tab.locator(".moment")).to_have_attribute("data-zone", "UTC")
        expect(tab.locator(".rows td").first).to_have_text("2026-12-30 00:00:00+00")


def test_a_line_without_times_promises_no_samples_and_the_command_names_its_zone(admin):
    page = admin.get("sql", q="select null::timestamp, 1", chart="line")
    assert "No row has a time" in page and "TZ=UTC" in page.html


def test_a_thinned_line_names_the_range_of_a_value_and_no_zone_that_its_times_lack(tab):
    tab.goto("sql?chart=line&q=select to_timestamp(range * 60) at time zone 'Asia/Tokyo', 1 from range(240)")
    expect(tab.locator(".moment")).to_have_attribute("data-zone", "")
    tab.locator(".chart > svg").hover(position={"x": 1, "y": 5})
    expect(tab.locator(".moment")).to_have_text("09:00:00 to 09:01:00")
