//! The settings of a topic with their meaning and their source, its own ones first.

use maud::{Html, html};
use weir_admin::setting::{self, ConfigSource, Setting};
use weir_admin::topics::min_insync;
use weir_client::ConfigResource;
use weir_client::host::Resource;
use weir_protocol::acl::Operation;

use super::{can_change, find, link, page};
use crate::problem::Problem;
use crate::ui::{Column, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

/// The settings of the path's topic.
pub(super) async fn ask(visit: &Visit) -> Result<Vec<Setting>, Problem> {
    let settings = setting::settings(&visit.admin(), &ConfigResource::Topic(visit.name("topic").to_owned())).await;
    let is_unknown = settings.as_ref().is_err_and(|failed| failed.source.is_unknown_topic());
    if is_unknown && visit.caller.may(Operation::Describe, Resource::Topic(visit.name("topic"))) {
        // This problem suggests similar names.
        find(visit).await?;
    }
    Ok(settings?)
}

/// A warning if the topic's own `min.insync.replicas` exceeds its replicas.
pub(super) async fn warning(visit: &Visit, settings: &[Setting]) -> Html {
    let own = settings.iter().find(|it| it.name == min_insync::KEY && it.source == ConfigSource::Topic);
    let topic = visit.name("topic");
    if let Some(value) = own.and_then(|it| it.value.as_deref())
        && visit.caller.may(Operation::Describe, Resource::Topic(topic))
        && let Some(remark) = min_insync::remark_on_topic(&visit.admin(), topic, value).await
    {
        return parts::notice(Tone::Warning, &remark, "");
    }
    html! {}
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let mut settings = ask(visit).await?;
    settings.sort_by_key(|it| (it.source != ConfigSource::Topic, it.name.clone()));
    let meanings = setting::meanings(visit.client(), visit.name("topic")).await?;
    let warning = warning(visit, &settings).await;
    let meaning = |it: &Setting| meanings.get(&it.name).map_or("", String::as_str);
    let buttons = |it: &Setting| {
        let change = link(visit).join("change");
        html! {
            @if it.source == ConfigSource::Topic {
                a.button.small href=(change.clone().with("unset", &it.name)) { "Reset" } " "
            }
            a.button.small href=(change.with("key", &it.name)) { "Edit" }
        }
    };
    let listing = Listing::new(visit, "settings", &settings)
        .filter(|it| format!("{} {}", it.name, meaning(it)))
        .column(Column::text("Setting", |it: &Setting| html! { code { (it.name) } small { (meaning(it)) } }))
        .column(Column::text("Value", |it: &Setting| text::name(&it.shown())))
        .column(Column::text("Set by", source).minor())
        .column_if(can_change(visit, Operation::AlterConfigs), Column::text("", buttons));
    Ok(page(visit, "settings").content(html! { (warning) (listing) }))
}

fn source(setting: &Setting) -> Html {
    html! {
        @if setting.source == ConfigSource::Topic {
            (parts::badge(Tone::Plain, "topic"))
            @if let Some(next) = setting.synonyms.get(1) { small { (text::plain(&setting.shown_synonym(next))) } }
        } @else {
            span.muted { (setting.set_by()) }
        }
    }
}
