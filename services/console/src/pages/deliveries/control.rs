//! Pauses, resumes, redrives and deletes a delivery.

use maud::html;
use weir_delivery::api::{self, Changed, FoundLetters, RedriveAction, RedriveOptions, RedriveState};
use weir_delivery::settings::Kind;

use super::{find, form, home, outcome};
use crate::problem::Problem;
use crate::ui::{Command, Field, Plan, Reply, figures};
use crate::visit::Visit;

pub(crate) async fn pause(visit: &Visit) -> Result<Reply, Problem> {
    let name = &find(visit).await?.name;
    let fields = html! {
        p {
            "It keeps its position. Retention waits for it, until a disk is nearly full."
        }
    };
    let plan = Plan::new((), Command::new("delivery pause").word(name));
    let pause = |()| async { Ok(outcome(&api::pause(visit.client(), name).await?, home(visit))) };
    form(visit, "Pause the delivery", fields).run(visit, Ok(plan), pause).await
}

pub(crate) async fn resume(visit: &Visit) -> Result<Reply, Problem> {
    let name = &find(visit).await?.name;
    let fields = html! { p { "It continues from the position where it has stopped, and skips records that were deleted meanwhile. If an error has stopped it, fix the cause first, or it may stop again." } };
    let plan = Plan::new((), Command::new("delivery resume").word(name));
    let resume = |()| async { Ok(outcome(&api::resume(visit.client(), name).await?, home(visit))) };
    form(visit, "Resume the delivery", fields).run(visit, Ok(plan), resume).await
}

pub(crate) async fn redrive(visit: &Visit) -> Result<Reply, Problem> {
    let delivery = find(visit).await?;
    let name = &delivery.name;
    let state = delivery.redrive.as_ref().map_or(RedriveState::Finished, |redrive| redrive.state);
    let fields = html! {
        @if state == RedriveState::Finished {
            p {
                "This sends up to " (figures::counted(delivery.letters_to_redrive, "dead letter"))
                " to the target, with the present options. Nothing is written to the source topic. "
                "A mirror or a keyed index gets no record whose key has a later one."
            }
            @if [Kind::Topic, Kind::Http, Kind::Lambda].iter().any(|kind| delivery.options.has(kind.name())) {
                (Field::new(visit, "superseded", "Records whose key has a later record").select([
                    ("", "Skip them if a topic is compacted"),
                    ("skip", "Skip them: the target keeps state"),
                    ("include", "Send them: the target needs every event"),
                ]))
            }
        } @else {
            p { "This continues the unfinished redrive. New records wait while it runs." }
            (Field::new(visit, "stop", "Stop it instead").checkbox())
        }
    };
    let command = Command::new("delivery redrive").word(name);
    let plan = match visit.field("superseded") {
        _ if visit.field("stop").is_some() => Plan::new((RedriveAction::Stop, None), command.flag("stop")),
        Some("skip") => Plan::new((RedriveAction::Start, Some(true)), command.flag("skip-superseded")),
        Some("include") => Plan::new((RedriveAction::Start, Some(false)), command.flag("include-superseded")),
        _ => Plan::new((RedriveAction::Start, None), command),
    };
    let redrive = |(action, skips_superseded)| async move {
        let options = RedriveOptions { skips_superseded, ..RedriveOptions::default() };
        let answer = api::redrive(visit.client(), name, action, options).await?;
        let notes = answer.found.iter().flat_map(FoundLetters::remarks).chain(answer.notes).collect();
        Ok(outcome(&Changed { name: name.clone(), is_changed: true, notes }, home(visit)))
    };
    form(visit, "Redrive the dead letters", fields).run(visit, Ok(plan), redrive).await
}

pub(crate) async fn delete(visit: &Visit) -> Result<Reply, Problem> {
    let delivery = find(visit).await?;
    let tables = if delivery.topics.is_some() { "tables" } else { "table" };
    let label = format!("Delete the {tables} too");
    let fields = html! {
        p {
            @if delivery.topics.is_some() { "This also deletes the delivery of each topic of the pattern. " }
            "The topic and the dead letters stay. So do the delivered records"
            @if delivery.options.has(Kind::Table.name()) { ", unless you delete the " (tables) " too" }
            "."
        }
        @if delivery.options.has(Kind::Table.name()) { (Field::new(visit, "purge", &label).checkbox()) }
    };
    let name = &delivery.name;
    let command = Command::new("delivery delete").word(name);
    let plan = if visit.field("purge").is_some() {
        Plan::new(true, command.flag("purge")).destroys(format!("Delete {name} and all rows of its {tables} for good."))
    } else {
        Plan::new(false, command).destroys(format!("Delete {name} with its options and its position in the topic."))
    };
    let delete =
        |purge| async move { Ok(outcome(&api::delete(visit.client(), name, purge).await?, visit.link("deliveries"))) };
    form(visit, "Delete the delivery", fields).run(visit, Ok(plan), delete).await
}
