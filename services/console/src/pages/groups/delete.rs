//! Deletes a group without members, and its offsets.

use maud::html;
use weir_admin::queues::bookmark;
use weir_admin::undo::Undo;
use weir_private::groups::Group;
use weir_protocol::error_code::ErrorCode;

use super::{action_page, home, list_of, lookup};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Form, Plan, Reply, text};
use crate::visit::Visit;

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let group = &lookup::find(visit).await?.group;
    let admin = visit.admin();
    let queue = bookmark::queue_of(&admin, &group.name).await;
    let repeats = queue.map(|queue| format!(" A redrive of queue {queue} then sends settled dead letters again."));
    let undo = if group.is_queue() { Undo::Impossible } else { Undo::of(visit.client(), &[]).await };
    let loss = format!(
        "The group {} and its offsets are deleted{}.{} {}",
        text::plain(&group.name),
        undo.finality(),
        repeats.unwrap_or_default(),
        undo.remedy()
    );
    let plan = lookup::check_changeable(visit, group, "delete")
        .await
        .map(|()| Plan::new((), Command::new("group delete").word(&group.name)).destroys(loss));
    let fields = html! {
        p { "The topics keep their records. A consumer that uses this group id again starts a new group." }
        p { "To delete only its offsets in one topic, run " code { "weir group delete-offsets GROUP --topic TOPIC" } "." }
        @if !group.is_queue() { p.muted { (lookup::NON_MEMBERS) } }
    };
    let form = Form { page: action_page(visit, group, "Delete group"), fields, back: home(visit, group) };
    form.run(visit, plan, |()| delete(visit, group)).await
}

async fn delete(visit: &Visit, group: &Group) -> Result<Link, Problem> {
    match visit.admin().delete_groups(&[&group.name]).await.remove(&group.name).transpose() {
        Ok(_) => Ok(list_of(visit, group).1),
        Err(error) if error.code() == Some(ErrorCode::NonEmptyGroup) => Err(lookup::in_use()),
        Err(error) => Err(error.into()),
    }
}
