//! Adds partitions to a topic. That deletes nothing, but cannot be undone, so it asks first.

use super::{find, form_page, link, positive};
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Plan, Reply};
use crate::visit::Visit;

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let present = find(visit).await?.partitions.len();
    let fields = Field::new(visit, "partitions", "Partitions in all").or(present).required().text();
    let back = link(visit).join("partitions");
    let form = Form { page: form_page(visit, "Add partitions"), fields, back: back.clone() };
    let grow = |count| async move {
        visit.admin().create_partitions(visit.name("topic"), count, false).await?;
        Ok(back)
    };
    form.run(visit, plan(visit, present), grow).await
}

fn plan(visit: &Visit, present: usize) -> Result<Plan<i32>, Problem> {
    let Some(count) = visit.parsed("partitions", positive::<i32>)?.filter(|count| *count as usize > present) else {
        return Err(Problem::input(format_args!("Write a number above {present}: partitions are never removed.")));
    };
    let plan = Plan::new(count, Command::new("topic alter").word(visit.name("topic")).option("partitions", count));
    Ok(plan
        .destroys("This cannot be undone. Keys change their partition, so a new record may be read before an old one."))
}
