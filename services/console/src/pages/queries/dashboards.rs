//! The dashboards and the saved queries. A dashboard comes with empty panels, and `dashboard.js` fetches each by itself, so a
//! slow query holds up no other.

use maud::{Html, html};

use super::drawing::Shape;
use super::store::{MAX_QUERIES_OF_DASHBOARD, Saved, Store};
use super::{can_save, failure, off, remarks, saved_link, status_of};
use crate::problem::Problem;
use crate::sql;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Listing, Page, Zoom, icon, parts, text};
use crate::visit::Visit;

/// The values of the parameter `refresh`, with their seconds.
const REFRESHES: [(&str, u32); 4] = [("10s", 10), ("1m", 60), ("5m", 300), ("off", 0)];
const DEFAULT_REFRESH: (&str, u32) = REFRESHES[1];
/// The bytes of a query that the list shows.
const PREVIEW_BYTES: usize = 90;

type Row = (String, Saved);

pub(crate) async fn list(visit: &Visit) -> Result<Page, Problem> {
    let store = Store::read(visit).await?;
    store.check_compaction(visit).await;
    let dashboards = store.dashboards();
    let page =
        Page::new("Dashboards").remark(figures::count(dashboards.len())).button(true, "New query", visit.link("sql"));
    if store.queries.is_empty() {
        let next = "Write a query, choose a chart, and save it with the name of a dashboard.";
        return Ok(page.content(parts::empty("No dashboards yet", next, "")));
    }
    let rows = Vec::from_iter(store.queries.clone());
    let name = |(name, _): &Row| html! { a href=(saved_link(visit, name)) { (text::name(name)) } };
    let pinned =
        |(_, it): &Row| or_none(it.dashboard.as_deref().map(|name| parts::named(visit.link("dashboards"), name)));
    let start = |(_, it): &Row| {
        let words = Vec::from_iter(it.sql.split_whitespace()).join(" ");
        html! { code.muted { (text::line(words.as_bytes(), PREVIEW_BYTES)) } }
    };
    let listing = Listing::new(visit, "queries", &rows)
        .column(Column::text("Query", name).sorted_by(|it| it.0.clone()))
        .column(Column::text("Dashboard", pinned).sorted_by(|it| it.1.dashboard.clone()))
        .column(Column::text("Chart", |it: &Row| it.1.chart.label()).minor())
        .column(Column::text("SQL", start).minor())
        .filter(|(name, it)| format!("{name} {} {}", it.dashboard.as_deref().unwrap_or_default(), it.sql));
    Ok(page.content(html! {
        @if !dashboards.is_empty() {
            div.boards {
                @for (name, queries) in &dashboards {
                    a.card href=(visit.link("dashboards").join(name)) {
                        (icon::icon(icon::DASHBOARDS))
                        strong { (text::name(name)) }
                        small { (figures::counted(queries.len(), "panel")) }
                    }
                }
            }
        }
        (parts::section("Saved queries", listing))
    }))
}

/// The dashboard, or with `panel` the answer to one of its queries.
pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let name = visit.name("dashboard");
    let store = Store::read(visit).await?;
    let mut panels = Vec::from_iter(store.queries.iter().filter(|it| it.1.dashboard.as_deref() == Some(name)));
    if panels.is_empty() {
        return Err(Problem::not_found(format_args!("No saved query is pinned to a dashboard “{name}”.")));
    }
    if panels.len() > MAX_QUERIES_OF_DASHBOARD {
        visit.note_gap(format!(
            "A dashboard shows {MAX_QUERIES_OF_DASHBOARD} queries at most, and this one has {}.",
            panels.len()
        ));
        panels.truncate(MAX_QUERIES_OF_DASHBOARD);
    }
    let page = Page::new(name).below("Dashboards", visit.link("dashboards"));
    let zoom = Zoom::of(visit);
    if let Some(title) = visit.field("panel") {
        let saved = store.find(title)?;
        let outcome = sql::run(visit, &saved.sql).await;
        return Ok(page.status(status_of(&outcome)).content(html! {
            div #answer .answer {
                @match &outcome {
                    Ok(answer) => { (saved.chart.draw(answer, title, zoom)) (remarks(answer)) },
                    Err(error) => (failure(error)),
                }
            }
        }));
    }
    if !sql::is_on(&visit.node) {
        return Ok(page.content(off()));
    }
    let chosen = visit
        .parsed("refresh", |word| REFRESHES.into_iter().find(|it| it.0 == word).ok_or("say 10s, 1m, 5m or off"))?;
    let (refresh, seconds) = chosen.unwrap_or(DEFAULT_REFRESH);
    let choices = REFRESHES.map(|(word, _)| (word, visit.here().with("refresh", word), word == refresh));
    let has_lines = panels.iter().any(|it| it.1.chart == Shape::Line);
    let tools =
        html! { @if has_lines { (zoom.control(visit)) } small { "Refresh" } (parts::choices("Refresh", choices)) };
    let (numbers, others): (Vec<_>, Vec<_>) = panels.into_iter().partition(|it| it.1.chart == Shape::Number);
    let page = page.tools(tools).button(can_save(visit), "Add a query", visit.link("sql").with("dashboard", name));
    Ok(page.content(html! {
        div #dashboard data-refresh-seconds=(seconds) {
            div.panels.narrow { @for (title, saved) in numbers { (panel(visit, title, saved)) } }
            div.panels { @for (title, saved) in others { (panel(visit, title, saved)) } }
        }
    }))
}

fn panel(visit: &Visit, title: &str, saved: &Saved) -> Html {
    html! {
        section.panel data-chart=(saved.chart.word()) data-address=(visit.here().with("panel", title)) {
            h2 { a href=(saved_link(visit, title)) title="Open the query" { (text::name(title)) } }
            div.answer {}
        }
    }
}
