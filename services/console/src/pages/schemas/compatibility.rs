//! Changes the level of compatibility of a subject, or the default of the registry.

use maud::html;
use weir_services::registry::{Level, Rules, name_of, named};

use super::{link, promptly, subjects};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Page, Plan, Reply};
use crate::visit::Visit;

const LEVELS: [Level; 7] = [
    Level::Backward,
    Level::BackwardTransitive,
    Level::Forward,
    Level::ForwardTransitive,
    Level::Full,
    Level::FullTransitive,
    Level::None,
];
/// The choice that removes a subject's own level.
const INHERITED: &str = "inherited";

pub(crate) async fn of_subject(visit: &Visit) -> Result<Reply, Problem> {
    let (name, page) = (visit.name("subject"), Page::new("Change compatibility"));
    let page = page.below("Schemas", visit.link("schemas")).below(name, link(visit, name));
    form(visit, name, page, link(visit, name)).await
}

pub(crate) async fn of_registry(visit: &Visit) -> Result<Reply, Problem> {
    let page = Page::new("Change the default compatibility").below("Schemas", visit.link("schemas"));
    form(visit, "", page, visit.link("schemas")).await
}

async fn form(visit: &Visit, scope: &str, page: Page, back: Link) -> Result<Reply, Problem> {
    let rules = promptly(subjects(visit).rules(scope)).await?;
    let mut options = Vec::from(LEVELS.map(|it| (word(it), label(it))));
    if !scope.is_empty() && !rules.is_level_inherited {
        options.push((INHERITED.to_owned(), "the registry's default".to_owned()));
    }
    let field = Field::new(visit, "level", "Level").or(word(rules.level));
    let hint = if scope.is_empty() {
        "It applies to new versions, unless their subject or its context has its own level."
    } else {
        "It applies to new versions. The present ones are not checked again."
    };
    let fields = field.hint(hint).select(options);
    let form = Form { page, fields, back: back.clone() };
    let change = |level| async move { Ok(subjects(visit).set_level(scope, level).await.map(|()| back)?) };
    form.run(visit, plan(visit, scope, &rules), change).await
}

fn plan(visit: &Visit, scope: &str, rules: &Rules) -> Result<Plan<Option<Level>>, Problem> {
    let command = Command::new("schema config");
    let command = if scope.is_empty() { command } else { command.word(scope) };
    if !scope.is_empty() && visit.field("level") == Some(INHERITED) {
        let plan = Plan::new(None, command.option("unset", "level"));
        let loss = "Also remove the subject's other settings, such as its default metadata and rules.";
        return Ok(if rules.has_other_keys { plan.destroys(loss) } else { plan });
    }
    let level = visit.parsed("level", |it| named(it).ok_or("choose a level from the list"))?.unwrap_or(rules.level);
    Ok(Plan::new(Some(level), command.option("level", word(level))).preview(html! { p { (meaning(level)) } }))
}

fn word(level: Level) -> String {
    name_of(level).to_lowercase()
}

pub(super) fn label(level: Level) -> String {
    word(level).replace('_', ", ")
}

pub(super) fn meaning(level: Level) -> String {
    let old = if level.is_transitive() { "every live version" } else { "the latest live version" };
    match (level.new_reads_old(), level.old_reads_new()) {
        (true, false) => format!("A new version must read the records of {old}. Upgrade consumers first."),
        (false, true) => format!("The records of a new version must be readable by {old}. Upgrade producers first."),
        (true, true) => format!("A new version and {old} must read each other's records. Upgrade in any order."),
        (false, false) => "New versions are not checked, and may break consumers.".to_owned(),
    }
}
