//! Pauses, resumes and deletes a delivery.

use maud::html;
use weir_delivery::api;
use weir_delivery::settings::Kind;

use super::{find, form, home, outcome};
use crate::problem::Problem;
use crate::ui::{Command, Field, Plan, Reply};
use crate::visit::Visit;

pub(crate) async fn pause(visit: &Visit) -> Result<Reply, Problem> {
    let name = &find(visit).await?.name;
    let fields =
        html! { p { "It keeps its position. Retention waits for it, but only for delivery.retention.hold.ms." } };
    let plan = Plan::new((), Command::new("delivery pause").word(name));
    let pause = |()| async { Ok(outcome(&api::pause(visit.client(), name).await?, home(visit))) };
    form(visit, "Pause the delivery", fields).run(visit, Ok(plan), pause).await
}

pub(crate) async fn resume(visit: &Visit) -> Result<Reply, Problem> {
    let name = &find(visit).await?.name;
    let fields = html! { p { "It continues from the position where it has stopped." } };
    let plan = Plan::new((), Command::new("delivery resume").word(name));
    let resume = |()| async { Ok(outcome(&api::resume(visit.client(), name).await?, home(visit))) };
    form(visit, "Resume the delivery", fields).run(visit, Ok(plan), resume).await
}

pub(crate) async fn delete(visit: &Visit) -> Result<Reply, Problem> {
    let delivery = find(visit).await?;
    let fields = html! {
        p { "The topic, the dead letters and the delivered records stay." }
        @if delivery.options.has(Kind::Table.name()) { (Field::new(visit, "purge", "Delete the table too").checkbox()) }
    };
    let name = &delivery.name;
    let command = Command::new("delivery delete").word(name);
    let plan = if visit.field("purge").is_some() {
        Plan::new(true, command.flag("purge")).destroys(format!("Delete {name} and all rows of its table for good."))
    } else {
        Plan::new(false, command).destroys(format!("Delete {name} with its options and its position in the topic."))
    };
    let delete =
        |purge| async move { Ok(outcome(&api::delete(visit.client(), name, purge).await?, visit.link("deliveries"))) };
    form(visit, "Delete the delivery", fields).run(visit, Ok(plan), delete).await
}
