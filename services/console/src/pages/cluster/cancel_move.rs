//! Calls the move of a partition off, as `weir partition cancel` does.

use maud::html;
use weir_admin::moves::{self, throttle};
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use crate::problem::Problem;
use crate::ui::{Command, Form, Page, Plan, Reply, Tone, parts, text};
use crate::visit::Visit;

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let index = visit.name("partition").parse().ok().filter(|index| *index >= 0);
    let index = index.ok_or_else(|| Problem::not_found("A partition is a number, such as 0."))?;
    let partition = TopicPartition::new(visit.name("topic"), PartitionIndex(index));
    let form = Form {
        page: Page::new("Cancel the move").below("Moves", visit.link("moves")),
        fields: html! {
            p {
                "The replicas of " strong { (text::name(&partition.to_string())) } " stay where they were. "
                "If nothing else moves, all throttles of moves are removed."
            }
        },
        back: visit.link("moves"),
    };
    let command = Command::new("partition cancel").word(&partition);
    let plan = Plan::new(partition, command).destroys("The unfinished copies are deleted. No record is lost.");
    form.run(visit, Ok(plan), |partition| cancel(visit, partition)).await
}

async fn cancel(visit: &Visit, partition: TopicPartition) -> Result<Reply, Problem> {
    let admin = visit.admin();
    admin.client().refresh(Some(&[]), false).await?;
    for (_, done) in moves::cancel(&admin, vec![partition.clone()], |remark| visit.note_gap(remark.to_owned())).await? {
        done?;
    }
    let causes = match throttle::remove_unused(&admin, &[partition]).await {
        Ok(removed) => removed.iter().flat_map(throttle::Found::gaps).collect(),
        Err(failed) => vec![failed.to_string()],
    };
    if causes.is_empty() {
        return Ok(visit.link("moves").into());
    }
    let finding = format!("A throttle may be left: {}.", causes.join("; "));
    let notice = parts::notice(Tone::Warning, &finding, Command::new("partition unthrottle"));
    Ok(Page::new("The move is cancelled").below("Moves", visit.link("moves")).content(notice).into())
}
