//! Changes the settings of a topic, all or none. A change that will delete records asks first.

use maud::{Html, html};
use weir_admin::setting::{Setting, meanings, meant};
use weir_admin::text::quantity::readable_value_of_setting;
use weir_admin::topics::losses::{Changes, inherited, losses};
use weir_client::host::Resource;
use weir_client::{ConfigChange, ConfigResource};
use weir_protocol::acl::Operation;
use weir_protocol::ordered::Ordered;

use super::setting_fields::{self, MAX_SETTINGS, POLICY};
use super::{form_page, link, settings};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Command, Field, Form, Plan, Reply, Tone, parts, text};
use crate::visit::Visit;

pub(crate) async fn form(visit: &Visit) -> Result<Reply, Problem> {
    let present = settings::ask(visit).await?;
    let fields = if let Some(key) = visit.field("key") {
        let meaning = meanings(visit.client(), visit.name("topic")).await?.remove(key).unwrap_or_default();
        let value = present.iter().find(|it| it.name == key).map(Setting::shown).unwrap_or_default();
        html! { (Field::hidden(visit, "key")) (Field::new(visit, "value", key).example(&value).hint(&meaning).text()) }
    } else {
        let unset = Field::new(visit, "unset", "Reset").hint("Keys that shall inherit their values again.");
        html! { (setting_fields::show(visit, &present)) (unset.text()) }
    };
    let form = Form { page: form_page(visit, "Change settings"), fields, back: link(visit).join("settings") };
    let refusal = refusal_of_unlisted(visit, &present).await;
    form.run(visit, plan(visit, &present, &refusal), |changes| change(visit, &present, changes)).await
}

/// A topic lists some valid settings only once they are set, so the broker checks those in a dry run. Empty if it accepts them.
async fn refusal_of_unlisted(visit: &Visit, present: &[Setting]) -> String {
    let name = visit.name("topic");
    let set = setting_fields::read(visit).unwrap_or_default();
    let are_listed = set.keys().all(|key| present.iter().any(|it| it.name == *key));
    if are_listed || !visit.can_change(Operation::AlterConfigs, Resource::Topic(name)) {
        return String::new();
    }
    let changes = Vec::from_iter(set.into_iter().map(|(key, value)| (key, ConfigChange::Set(value))));
    let topic = ConfigResource::Topic(name.to_owned());
    let outcome = visit.admin().alter_configs(&topic, &changes, true).await;
    outcome.err().map(|error| Problem::from(error).message).unwrap_or_default()
}

fn plan(visit: &Visit, present: &[Setting], refusal: &str) -> Result<Plan<Changes>, Problem> {
    let set = setting_fields::read(visit)?;
    let mut command =
        Command::new("topic alter").word(visit.name("topic")).options("set", setting_fields::arguments(&set));
    let mut changes = set.into_iter().map(|(key, value)| (key, Some(value))).into_map();
    for key in visit.field("unset").unwrap_or_default().split([' ', ',']).filter(|key| !key.is_empty()) {
        if changes.insert(key.to_owned(), None).is_some() {
            return Err(setting_fields::twice(key));
        }
        if changes.len() > MAX_SETTINGS {
            return Err(setting_fields::too_many());
        }
        command = command.option("unset", key);
    }
    if changes.is_empty() {
        return Err(Problem::input("Write a new value. An empty field changes nothing."));
    }
    let (preview, losses) = (preview(present, &changes, refusal), losses(present, &changes));
    let plan = Plan::new(changes, command).preview(preview);
    Ok(if losses.is_empty() { plan } else { plan.destroys(losses.join(" ")) })
}

fn preview(present: &[Setting], changes: &Changes, refusal: &str) -> Html {
    let row = |key: &str, value: &Option<String>| {
        let setting = present.iter().find(|it| it.name == key);
        let values = [setting.and_then(|it| it.value.clone()), value.clone().or_else(|| inherited(setting?))];
        let [old, new] = values.map(|it| it.map_or("default".into(), |it| readable_value_of_setting(key, &it)));
        parts::fact(key, html! { (text::name(&old)) " → " strong { (text::name(&new)) } })
    };
    let known = Vec::from_iter(present.iter().map(|it| &*it.name));
    let doubtful = changes.iter().filter(|(key, value)| value.is_none() || refusal.contains(key.as_str()));
    let unknown = doubtful.map(|(key, _)| key.as_str()).filter(|key| !known.contains(key));
    let old_policy = present.iter().find(|it| it.name == POLICY);
    let policy = match changes.get(POLICY) {
        Some(value) => value.clone().or_else(|| old_policy.and_then(inherited)),
        None => old_policy.and_then(|it| it.value.clone()),
    };
    let ignored = setting_fields::ignored_limits(&policy.unwrap_or_default(), |key| changes.contains_key(key));
    html! {
        dl.facts { @for (key, value) in changes { (row(key, value)) } }
        (ignored)
        @if !refusal.is_empty() { (parts::notice(Tone::Warning, &format!("A dry run has failed: {refusal}"), "")) }
        @for key in unknown {
            @let hint = meant([key], &known).map_or(".".to_owned(), |hint| format!("; {hint}"));
            (parts::notice(Tone::Warning, &format!("The topic lists no setting {key}{hint}"), ""))
        }
    }
}

async fn change(visit: &Visit, present: &[Setting], changes: Changes) -> Result<Link, Problem> {
    let change = |(key, value): (_, Option<_>)| (key, value.map_or(ConfigChange::Delete, ConfigChange::Set));
    let changes = Vec::from_iter(changes.into_iter().map(change));
    let topic = ConfigResource::Topic(visit.name("topic").to_owned());
    let Err(mut problem) = visit.admin().alter_configs(&topic, &changes, false).await.map_err(Problem::from) else {
        return Ok(link(visit).join("settings"));
    };
    let known: Vec<_> = present.iter().map(|it| &*it.name).collect();
    let refused = changes.iter().map(|(key, _)| &**key).filter(|key| problem.message.contains(key));
    if let Some(hint) = meant(refused, &known) {
        problem.message = format!("{}; {hint}", problem.message.trim_end_matches('.'));
    }
    Err(problem)
}
