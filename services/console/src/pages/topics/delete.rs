//! Deletes a topic. The form carries its id, so an old form spares a new topic of the same name.

use maud::html;
use weir_admin::dependents;
use weir_admin::topics::losses::state_in;
use weir_admin::undo::Undo;
use weir_client::TopicSelector;
use weir_client::host::Resource;
use weir_delivery::api;
use weir_protocol::acl::Operation;

use super::readers::Readers;
use super::survey::Survey;
use super::{find, form_page, link};
use crate::problem::Problem;
use crate::ui::{Command, Form, Plan, Reply, Tone, figures, parts};
use crate::visit::Visit;

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let (name, id) = (visit.name("topic"), find(visit).await?.id.unwrap_or_default());
    if visit.field("id").is_some_and(|shown| shown != id.to_string()) {
        return Err(Problem::input(format_args!(
            "Nothing was deleted: {name} was created again since this form was shown."
        )));
    }
    let (survey, readers, warnings) =
        tokio::join!(Survey::take(visit), Readers::ask(visit, Some(vec![name.to_owned()])), warnings(visit, name));
    let survey = survey?;
    let sums = survey.sums();
    let fields = html! {
        input type="hidden" name="id" value=(id);
        @if let Some(state) = state_in(name).or(survey.topic.is_internal.then_some("the cluster's own state")) {
            (parts::notice(Tone::Bad, &format!("This topic has {state}."), ""))
        }
        @for warning in &warnings { (parts::notice(Tone::Warning, warning, "")) }
        dl.facts {
            (parts::fact("Offset count", sums.offset_count()))
            (parts::fact("On disk", sums.disk_size()))
            @if survey.topic.is_tiered { (parts::fact("In bucket", sums.bucket_size())) }
            (parts::fact("Read by", figures::counted(readers.of(name).len(), "group") + " that you may describe"))
        }
    };
    let plan = Plan::new(TopicSelector::Id(id), Command::new("topic delete").word(name));
    let undo = Undo::of(visit.client(), &[name.to_owned()]).await;
    let loss = format!("Delete {name} and all its records{}. {}", undo.finality(), undo.remedy());
    let plan = plan.destroys(loss);
    let delete = |topic| async move {
        for (_, outcome) in visit.admin().delete_topics(&[topic]).await? {
            outcome?;
        }
        Ok(visit.link("topics"))
    };
    Form { page: form_page(visit, "Delete the topic"), fields, back: link(visit) }.run(visit, Ok(plan), delete).await
}

/// Sentences about the queues and deliveries that need the topic.
async fn warnings(visit: &Visit, topic: &str) -> Vec<String> {
    let topics = [topic.to_owned()];
    let may_ask = |queue: &str| visit.caller.may(Operation::DescribeConfigs, Resource::Group(queue));
    let admin = visit.admin();
    let (mut warnings, deliveries) =
        tokio::join!(dependents::warnings(&admin, &topics, may_ask), api::list(visit.client()));
    warnings.extend(visit.optional("deliveries", deliveries).iter().flatten().filter_map(|it| it.use_of(topic)));
    warnings
}
