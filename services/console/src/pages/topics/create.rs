//! Creates a topic.

use std::slice;

use maud::html;
use weir_admin::topics::lookup::until_usable;
use weir_client::NewTopic;
use weir_client::host::Resource;
use weir_protocol::acl::Operation;

use super::{positive, setting_fields};
use crate::link::Link;
use crate::problem::Problem;
use crate::route::denial;
use crate::ui::{Command, Field, Form, Page, Plan, Reply};
use crate::visit::Visit;

/// The cluster checks names too, but a very long one does not fit into a request.
const MAX_NAME_BYTES: usize = 249;

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let number = |name, label, hint| Field::new(visit, name, label).example("default").hint(hint).text();
    let fields = html! {
        (Field::new(visit, "name", "Name").hint("Letters, digits, dots, dashes and underscores.").required().text())
        div.row {
            (number("partitions", "Partitions", "This many consumers of a group can read at once."))
            (number("replicas", "Replicas", "Copies of each partition, on different brokers."))
        }
        (setting_fields::show(visit, &[]))
    };
    let back = visit.link("topics");
    let form = Form { page: Page::new("Create a topic").below("Topics", back.clone()), fields, back };
    form.run(visit, plan(visit).await, |topic| create(visit, topic)).await
}

async fn plan(visit: &Visit) -> Result<Plan<NewTopic>, Problem> {
    let name = visit.field("name").ok_or_else(|| Problem::input("Give the topic a name."))?.trim().to_owned();
    if name.len() > MAX_NAME_BYTES {
        return Err(Problem::input(format_args!("A name has {MAX_NAME_BYTES} characters at most.")));
    }
    let (partitions, replication_factor) = (visit.parsed("partitions", positive)?, visit.parsed("replicas", positive)?);
    let settings = setting_fields::read(visit)?;
    let command = Command::new("topic create")
        .word(&name)
        .options("partitions", partitions)
        .options("replication-factor", replication_factor)
        .options("config", setting_fields::arguments(&settings));
    let policy = settings.get(setting_fields::POLICY).map_or("", String::as_str);
    let ignored = setting_fields::ignored_limits(policy, |key| settings.contains_key(key));
    let configs = settings.into_iter().collect();
    let topic = NewTopic { name, partitions, replication_factor, configs, assignments: Vec::new() };
    if !visit.is_action() {
        validate(visit, &topic).await?;
    }
    Ok(Plan::new(topic, command).preview(ignored))
}

/// Has the cluster check a topic without creating it.
async fn validate(visit: &Visit, topic: &NewTopic) -> Result<(), Problem> {
    // Otherwise each half-typed name would be recorded as a refusal.
    let may_create = |resource: Resource<'_>| visit.caller.may(Operation::Create, resource);
    if may_create(Resource::Cluster) || may_create(Resource::Topic(&topic.name)) {
        let admin = visit.admin();
        for (_, outcome) in admin.create_topics(slice::from_ref(topic), true).await? {
            outcome?;
        }
    }
    Ok(())
}

async fn create(visit: &Visit, topic: NewTopic) -> Result<Link, Problem> {
    let admin = visit.admin();
    for (_, outcome) in admin.create_topics(slice::from_ref(&topic), false).await? {
        match outcome.map_err(Problem::from) {
            Err(problem) if problem.is_denial() => {
                return Err(denial(visit.caller.name(), Operation::Create, Resource::Topic(&topic.name)));
            }
            outcome => outcome?,
        };
    }
    // The right to create a topic does not imply the right to see it.
    if !visit.caller.may(Operation::Describe, Resource::Topic(&topic.name)) {
        return Ok(visit.link("topics"));
    }
    until_usable(&admin, &topic.name).await;
    Ok(visit.link("topics").join(topic.name))
}
