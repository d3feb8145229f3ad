//! Saves a query, pins it to a dashboard, or deletes it. The field `saved` names the query that is changed.

use maud::{Html, html};

use super::drawing::Shape;
use super::store::{self, Change, Saved, Store};
use super::{saved_link, typed_query};
use crate::problem::Problem;
use crate::route::QUERIES_TOPIC;
use crate::ui::{Command, Field, Form, Page, Plan, Reply, parts, text};
use crate::visit::Visit;

pub(crate) async fn save(visit: &Visit) -> Result<Reply, Problem> {
    let store = Store::read(visit).await?;
    let former = visit.field("saved").and_then(|name| store.queries.get_key_value(name));
    let name = Field::new(visit, "name", "Name").example("Orders by minute").or(former.map_or("", |it| it.0.as_str()));
    let pinned = former.and_then(|it| it.1.dashboard.as_deref()).unwrap_or_default();
    let dashboard = Field::new(visit, "dashboard", "Pin to the dashboard").example("none").or(pinned);
    let chart = Field::new(visit, "chart", "Show as").or(former.map(|it| it.1.chart).unwrap_or_default().word());
    let query = Field::new(visit, "q", "Query").or(former.map_or("", |it| it.1.sql.as_str()));
    let fields = html! {
        (Field::hidden(visit, "saved"))
        (name.required().text())
        div.row {
            (dashboard.hint("A new name makes a new dashboard.").text())
            (chart.select(Shape::ALL.map(|it| (it.word(), it.label()))))
        }
        (query.hint("Other users can read this text. It runs with the rights of the user who looks at it.").required().area(7))
    };
    let mut back = visit.link("sql");
    for name in ["saved", "q", "chart"] {
        back = visit.values(name).fold(back, |link, value| link.with(name, value));
    }
    let action = |change: Change| async move {
        change.make(visit).await?;
        Ok(match &change.saved {
            Some((_, Saved { dashboard: Some(dashboard), .. })) => visit.link("dashboards").join(dashboard),
            Some((name, _)) => saved_link(visit, name),
            None => visit.link("dashboards"),
        })
    };
    let page = Page::new("Save the query").below("SQL", visit.link("sql"));
    Form { page, fields, back }.run(visit, plan_saving(visit, &store), action).await
}

fn plan_saving(visit: &Visit, store: &Store) -> Result<Plan<Change>, Problem> {
    let trimmed = |field| visit.field(field).map(str::trim).filter(|it| !it.is_empty());
    let former = visit.field("saved").and_then(|name| store.queries.get_key_value(name));
    // Until the form is sent, its fields have the values of the former query.
    let unsent = former.filter(|_| !visit.is_posted());
    let name =
        trimmed("name").or(unsent.map(|it| it.0.as_str())).ok_or_else(|| Problem::input("Give the query a name."))?;
    let sql =
        typed_query(visit).or(unsent.map(|it| it.1.sql.clone())).ok_or_else(|| Problem::input("Write a query."))?;
    let chart = Shape::chosen(visit)?.or(unsent.map(|it| it.1.chart)).unwrap_or_default();
    let dashboard = trimmed("dashboard").or(unsent.and_then(|it| it.1.dashboard.as_deref()));
    let saved = Saved::new(sql, chart, dashboard.map(str::to_owned));
    let former_name = former.map(|it| it.0.as_str());
    let deleted = former_name.filter(|former| *former != name);
    store.check_room(name, &saved, deleted)?;

    let command = produce(name).option("value", saved.json());
    let preview = html! {
        @if let Some(loss) = lost_panel(former.map(|it| it.1), dashboard) { p { (text::sentence(&loss)) } }
        @if !store.exists() { (step("The first query creates the topic that holds them all", &store::creation())) }
        @if let Some(former) = deleted { (step("The former name is deleted", &produce(former).flag("tombstone"))) }
    };
    let change = Change { deleted: deleted.map(str::to_owned), saved: Some((name.to_owned(), saved)) };
    let plan = Plan::new(change, command).preview(preview);
    let replaces_another = store.has(name) && former_name != Some(name);
    if !replaces_another {
        return Ok(plan);
    }
    Ok(plan.destroys(match lost_panel(store.queries.get(name), dashboard) {
        Some(loss) => format!("Replace the saved query “{name}”. {loss} To keep it, choose another name."),
        None => format!("Replace the saved query “{name}”."),
    }))
}

/// The warning for a query that leaves its dashboard.
fn lost_panel(query: Option<&Saved>, next_dashboard: Option<&str>) -> Option<String> {
    let dashboard = query?.dashboard.as_deref()?;
    (Some(dashboard) != next_dashboard).then(|| format!("The dashboard “{dashboard}” loses this panel."))
}

pub(crate) async fn delete(visit: &Visit) -> Result<Reply, Problem> {
    let name = visit.field("saved").unwrap_or_default();
    let store = Store::read(visit).await?;
    let saved = store.find(name)?;
    let fields = html! { (Field::hidden(visit, "saved")) (parts::document(saved.sql.as_bytes(), usize::MAX)) };
    let change = Change { deleted: Some(name.to_owned()), saved: None };
    let plan = Plan::new(change, produce(name).flag("tombstone")).destroys(match lost_panel(Some(saved), None) {
        Some(loss) => format!("Delete “{name}” for all users. {loss}"),
        None => format!("Delete “{name}” for all users."),
    });
    let action = |change: Change| async move { change.make(visit).await.map(|()| visit.link("dashboards")) };
    let back = saved_link(visit, name);
    Form { page: Page::new("Delete the query").below(name, back.clone()), fields, back }
        .run(visit, Ok(plan), action)
        .await
}

fn produce(name: &str) -> Command {
    Command::new("produce").word(QUERIES_TOPIC).option("key", name)
}

fn step(title: &str, command: &Command) -> Html {
    html! { div.field { span { (title) } (command) } }
}
