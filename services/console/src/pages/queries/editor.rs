//! The query page. The query is in the address, so a result can be shared. `editor.js` adds colours and completion.

use std::fmt::Display;

use maud::{Html, html};
use serde_json::json;
use weir_services::web::{self, Response};

use super::drawing::Shape;
use super::store::Store;
use super::{can_save, failure, grid, off, remarks, status_of, typed_query};
use crate::pages::records::export::attachment;
use crate::problem::Problem;
use crate::sql::{self, Answer, QueryError, Relation, RelationKind};
use crate::ui::{Command, Field, Page, Reply, Zoom, figures, icon, parts, text, zoom};
use crate::visit::Visit;

/// The most tables and topics beside the editor. Completion knows all.
const MAX_LISTED: usize = 40;

pub(crate) async fn show(visit: &Visit) -> Result<Reply, Problem> {
    let name = visit.field("saved");
    let saved = match name {
        Some(name) => Some(Store::read(visit).await?.find(name)?.clone()),
        None => None,
    };
    let query = typed_query(visit).or_else(|| saved.as_ref().map(|it| it.sql.clone()));
    let shape = Shape::chosen(visit)?.or(saved.as_ref().map(|it| it.chart)).unwrap_or_default();
    match visit.field("format") {
        None => {}
        Some("names") => return Ok(names(visit).await?.into()),
        Some("csv") => return Ok(download(visit, query.as_deref().unwrap_or_default()).await?.into()),
        Some(_) => return Err(Problem::input("The field “format” cannot be read: say csv or names.")),
    }

    let mut page = Page::new(name.unwrap_or("SQL"));
    if let Some(name) = name {
        page = match saved.as_ref().and_then(|it| it.dashboard.as_deref()) {
            Some(dashboard) => page.below(dashboard, visit.link("dashboards").join(dashboard)),
            None => page.below("Saved queries", visit.link("dashboards")),
        };
        page = page.button(can_save(visit), "Delete", visit.link("sql").join("delete").with("saved", name));
    }
    if !sql::is_on(&visit.node) {
        let text = query.map(|query| parts::document(query.as_bytes(), usize::MAX)).unwrap_or_default();
        return Ok(page.content(html! { (text) (off()) }).into());
    }
    let relations = visit.optional("tables and topics", sql::relations(visit).await).unwrap_or_default();
    let outcome = match &query {
        Some(query) => Some(sql::run(visit, query).await),
        None => None,
    };
    let query = query.unwrap_or_default();
    let content = html! {
        div.workbench {
            div.stack {
                (editor(visit, &query, &relations))
                div #result .stack {
                    input type="hidden" form="editor" name="chart" value=(shape.word());
                    @match &outcome {
                        Some(Ok(answer)) => (result(visit, &query, shape, answer)),
                        Some(Err(error)) => (failure(error)),
                        None => (first_steps(visit, &relations)),
                    }
                }
            }
            (catalog(visit, &relations))
        }
    };
    Ok(page.status(outcome.as_ref().map(status_of).unwrap_or_default()).content(content).into())
}

fn editor(visit: &Visit, query: &str, relations: &[Relation]) -> Html {
    let example = text::plain(&preview(example_relation(relations).map_or("orders", |it| it.sample_sql.as_str())));
    html! {
        form #editor action=(visit.link("sql")) {
            (Field::hidden(visit, "saved"))
            (Field::hidden(visit, "dashboard"))
            div.source {
                textarea name="q" aria-label="Query" placeholder=(example) required autofocus[query.is_empty()]
                    spellcheck="false" autocomplete="off" autocapitalize="none" { (query) }
            }
            div.buttons {
                button #run .primary aria-keyshortcuts="Control+Enter Meta+Enter" { "Run" }
                @if can_save(visit) { button formaction=(visit.link("sql").join("save")) { "Save" } }
                small.minor { "DuckDB’s SQL. Ctrl-Enter runs it, and Ctrl-Space completes a name." }
            }
        }
    }
}

fn result(visit: &Visit, query: &str, shape: Shape, answer: &Answer) -> Html {
    let unzoomed = visit.here().without(zoom::PARAMETER);
    let shapes = Shape::ALL.map(|it| (it.label(), unzoomed.clone().with("chart", it.word()), it == shape));
    let zoom = Zoom::of(visit);
    html! {
        div.heading {
            (parts::choices("Chart", shapes))
            div.aside {
                @if shape == Shape::Line { (zoom.control(visit)) }
                span #count {
                    @if answer.is_cut { "The first " }
                    (figures::counted(answer.rows.len(), "row")) " in " (figures::span(answer.elapsed.as_millis().max(1) as i64))
                }
                a.button.small href=(unzoomed.clone().with("format", "csv")) { "Download CSV" }
            }
        }
        (remarks(answer))
        @if shape != Shape::Table { (shape.draw(answer, "Result", zoom)) }
        (grid::table(answer, "Result"))
        details {
            summary.muted { "The same as a command" }
            (Command::new("sql").word(query))
            small { "The command uses your machine’s time zone. Set " code { "TZ=UTC" } " to get the same hours and days as here." }
        }
    }
}

fn example_relation(relations: &[Relation]) -> Option<&Relation> {
    relations.iter().min_by_key(|it| (it.name.starts_with('_'), it.kind != RelationKind::Table))
}

fn preview(relation: impl Display) -> String {
    format!("select * from {relation} limit 100")
}

/// Queries to begin with.
fn first_steps(visit: &Visit, relations: &[Relation]) -> Html {
    let Some(Relation { sql: from, sample_sql, name, .. }) = example_relation(relations) else {
        return parts::empty("Nothing to query yet", "Each topic and table that you may read appears here.", "");
    };
    let by_minute = format!(
        "select time_bucket(interval 1 minute, _timestamp) as minute, count(*) as records\nfrom {from}\n\
         where _timestamp > now() - interval 1 hour\ngroup by minute\norder by minute"
    );
    let by_key =
        format!("select _key, count(*) as records\nfrom {from}\ngroup by _key\norder by records desc\nlimit 10");
    let examples = [
        ("Some records", preview(sample_sql), Shape::Table),
        ("Records by minute", by_minute, Shape::Line),
        ("The busiest keys", by_key, Shape::Bar),
    ];
    let links = html! {
        div.buttons {
            @for (label, query, shape) in examples {
                a.button href=(visit.link("sql").with("q", query).with("chart", shape.word())) { (label) }
            }
        }
    };
    parts::empty(
        "Query any topic or table that you may read",
        &format!("Write a query, or try one of these on {name}."),
        links,
    )
}

/// The tables and topics. `editor.js` fetches the columns of one when it is opened.
fn catalog(visit: &Visit, relations: &[Relation]) -> Html {
    html! {
        aside.catalog aria-label="Tables and topics" {
            h2 { "Tables and topics" }
            @for relation in relations.iter().take(MAX_LISTED) {
                @let is_topic = relation.kind == RelationKind::Topic;
                details data-relation=(relation.name) {
                    summary title=(if is_topic { "Topic" } else { "Table" }) {
                        (icon::icon(if is_topic { icon::TOPICS } else { icon::TABLE }))
                        (text::name(&relation.name))
                    }
                    a href=(visit.link("sql").with("q", preview(&relation.sample_sql))) { "Show 100 rows" }
                }
            }
            @if relations.len() > MAX_LISTED {
                small { "The editor completes the " (figures::counted(relations.len() - MAX_LISTED, "other name")) "." }
            }
        }
    }
}

/// JSON for `editor.js`: the relations, or with `of` the columns of one.
async fn names(visit: &Visit) -> Result<Response, Problem> {
    let relations = sql::relations(visit).await?;
    let mut names = Vec::new();
    if let Some(wanted) = visit.field("of") {
        let relation = relations.iter().find(|it| it.name == wanted);
        let relation =
            relation.ok_or_else(|| Problem::not_found(format_args!("There is no table or topic {wanted}.")))?;
        if relation.kind == RelationKind::Topic {
            let query = format!("DESCRIBE {}", relation.sql);
            let described = answer(visit, &query).await?;
            names.extend(described.rows.iter().map(|row| json!({ "name": row.first(), "kind": row.get(1) })));
        } else {
            names.extend(relation.columns.iter().map(|it| json!({ "name": it.name, "kind": it.type_name })));
        }
    } else {
        let kind = |kind| if kind == RelationKind::Topic { "topic" } else { "table" };
        names.extend(relations.iter().map(|it| json!({ "name": it.name, "sql": it.sql, "kind": kind(it.kind) })));
    }
    Ok(web::whole("application/json", json!(names).to_string()))
}

/// A file that lacks rows says so in its name.
async fn download(visit: &Visit, query: &str) -> Result<Response, Problem> {
    let answer = answer(visit, query).await?;
    let mut file = Vec::new();
    grid::write_csv(&mut file, &answer).expect("memory accepts every write");
    let stem = if answer.lacks_records { "query-of-some-records" } else { "query" };
    let name =
        if answer.is_cut { format!("{stem}-first-{}-rows.csv", answer.rows.len()) } else { format!("{stem}.csv") };
    Ok(attachment(web::whole("text/csv; charset=utf-8", file), &name))
}

async fn answer(visit: &Visit, query: &str) -> Result<Answer, Problem> {
    sql::run(visit, query).await.map_err(|error| match error {
        QueryError::Off | QueryError::Rejected(_) => Problem::input(error),
        _ => Problem::coded(None, error),
    })
}
