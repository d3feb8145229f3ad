//! Whether backups copy a topic's records. The broker lists the bucket for the answer, so the page asks only on request.

use maud::{Html, html};
use weir_admin::{brokers, links};
use weir_client::host::Resource;
use weir_private::backups::{BackupAnswer, BackupList, BackupRequest};
use weir_private::topics::Topic;
use weir_protocol::acl::Operation;

use crate::ui::parts::{self, fact};
use crate::ui::{Command, Tone, figures};
use crate::visit::Visit;

pub(super) fn is_requested(visit: &Visit) -> bool {
    visit.field("backup").is_some()
}

pub(super) async fn section(visit: &Visit, topic: &Topic) -> Html {
    // The answer says nothing about internal topics.
    if topic.is_internal || !visit.caller.may(Operation::DescribeConfigs, Resource::Cluster) {
        return html! {};
    }
    if !is_requested(visit) {
        let check = super::link(visit).with("backup", "check");
        return parts::section("Backup", html! { p { a href=(check) { "Check whether it is backed up" } } });
    }
    let list = brokers::ask_any(visit.client(), &BackupRequest::List).await.and_then(|answer| match answer {
        BackupAnswer::List(list) => Ok(list),
        _ => Err(links::other_answer()),
    });
    let content = match list {
        Ok(list) => facts(topic, &list),
        Err(cause) => parts::notice(Tone::Warning, &format!("No backups can be listed: {cause}."), ""),
    };
    parts::section("Backup", html! { (content) (Command::new("backup list")) })
}

fn facts(topic: &Topic, list: &BackupList) -> Html {
    let copied = match (list.topics_without_copy.contains(&topic.name.to_string()), topic.is_tiered) {
        (false, _) => "its records",
        (true, true) => "only the records that tiering has uploaded",
        (true, false) => "none of its records",
    };
    let newest = figures::or_none(list.backups.last().map(|it| figures::ago(it.cut_ms)));
    html! {
        @if let Some(problem) = &list.problem { (parts::notice(Tone::Warning, &format!("No backup is being made: {problem}."), "")) }
        dl.facts { (fact("New backups have", copied)) (fact("Newest backup of the cluster", newest)) }
    }
}
