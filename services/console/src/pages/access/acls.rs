//! The list of ACLs: all, those of one principal, or those that apply to a topic.

use maud::{Html, html};
use weir_admin::access::acls::{Selection, is_topic_name, principal};
use weir_admin::text::acl_words::{operation_word, resources, sentence};
use weir_admin::topics::lookup;
use weir_client::host::Resource;
use weir_protocol::acl::{Acl, AclFilter, Operation, Permission, ResourceType, WILDCARD_PRINCIPAL};
use weir_protocol::error_code::ErrorCode;

use super::acl_forms::link_to_delete;
use crate::pages::topics;
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

/// The most words of a filter that are looked up as topics.
const MAX_TOPICS: usize = 4;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let Some(mut acls) = all(visit).await? else { return Ok(Page::new("ACLs").content(without_authoriser())) };
    // Other tools can store a principal such as `user:alice`, which only its own spelling finds.
    let is_stored = |typed: &str| acls.iter().any(|acl| &*acl.principal == typed);
    let typed = visit.field("principal");
    let completed = typed.filter(|typed| !is_stored(typed)).and_then(|typed| principal(typed).ok());
    let principal = completed.as_deref().or(typed);
    let has_common =
        principal != Some(WILDCARD_PRINCIPAL) && acls.iter().any(|acl| &*acl.principal == WILDCARD_PRINCIPAL);
    acls.retain(|acl| principal.is_none_or(|principal| &*acl.principal == principal));
    let topics = topics_in_filter(visit).await;
    // The name of a topic also finds the prefixes and the wildcard that cover it.
    let words = |acl: &Acl| {
        let covered = topics.iter().filter(|topic| applies_to(acl, topic));
        covered.fold(sentence(acl), |words, topic| format!("{words} {topic}"))
    };
    let none = parts::empty(
        "No ACLs yet",
        "Only the super users have rights, unless allow.everyone.if.no.acl.found is set.",
        Command::new("acl allow").word("alice").flag("producer").option("topic", "orders"),
    );
    let none = if principal.is_some() { parts::empty("No ACL names this principal", "", "") } else { none };
    let content = html! {
        @if let Some(principal) = principal {
            p {
                "The ACLs of " (text::name(principal)) ". "
                @if has_common {
                    a href=(visit.link("acls").with("principal", WILDCARD_PRINCIPAL)) { "Those of every user" } " apply too. "
                }
                a href=(visit.link("acls")) { "All ACLs" }
            }
        }
        (listing(visit, &acls).filter(words).empty(none))
        p.muted { "A deny outranks an allow. No ACL binds the principals in super.users." }
    };
    let page = Page::new("ACLs").remark(figures::count(acls.len())).refreshed();
    Ok(page.button(can_change(visit), "Add ACLs", visit.link("new-acl")).content(content))
}

/// The tab of a topic that tells which principals may use it.
pub(crate) async fn of_topic(visit: &Visit) -> Result<Page, Problem> {
    let topic = visit.name("topic");
    let page = topics::page(visit, "acls");
    let found = lookup::find(&visit.admin(), topic).await;
    let is_absent = matches!(visit.optional("state of the topic", found), Some(None));
    let absence = html! { @if is_absent { (parts::notice(Tone::Warning, "This topic does not exist.", "")) } };
    let Some(mut acls) = all(visit).await? else { return Ok(page.content(html! { (absence) (without_authoriser()) })) };
    acls.retain(|acl| applies_to(acl, topic));
    let none = parts::empty(
        "No ACL applies to this topic",
        "Only the super users may use it, unless allow.everyone.if.no.acl.found is set.",
        "",
    );
    let form = visit.link("new-acl").with("topic", topic);
    let add = html! { @if can_change(visit) { a.button.small href=(form) { "Add ACLs" } } };
    Ok(page.refreshed().content(html! {
        (absence)
        (parts::section_with("ACLs that apply", add, listing(visit, &acls).empty(none)))
        p.muted { "A deny outranks an allow. No ACL binds a super user, and a consumer also needs the right to its group." }
        (Command::new("acl list").option("topic", topic))
    }))
}

/// By principal; `None` if the cluster has no authoriser.
pub(super) async fn all(visit: &Visit) -> Result<Option<Vec<Acl>>, Problem> {
    let mut acls = match visit.admin().describe_acls(&AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(None),
        outcome => outcome?,
    };
    acls.sort_by(|one, other| one.principal.cmp(&other.principal));
    Ok(Some(acls))
}

/// As `weir acl list --topic` decides it.
fn applies_to(acl: &Acl, topic: &str) -> bool {
    covers(acl, ResourceType::Topic, topic)
}

pub(super) fn covers(acl: &Acl, kind: ResourceType, name: &str) -> bool {
    Selection { resources: vec![(kind, name.to_owned())], ..Selection::default() }.selects(acl, true)
}

/// The words of the filter that are names of topics.
async fn topics_in_filter(visit: &Visit) -> Vec<&str> {
    let is_name = |word: &&str| is_topic_name(word) && visit.caller.may(Operation::Describe, Resource::Topic(word));
    let words = visit.field("q").unwrap_or_default().split_whitespace();
    let mut topics: Vec<&str> = words.filter(is_name).take(MAX_TOPICS).collect();
    if !topics.is_empty() {
        let metadata = visit.optional("topics", visit.client().refresh(Some(&topics), false).await).unwrap_or_default();
        topics.retain(|name| metadata.topics.get(*name).is_some_and(|topic| topic.error.is_none()));
    }
    topics
}

fn can_change(visit: &Visit) -> bool {
    visit.can_change(Operation::Alter, Resource::Cluster)
}

fn listing<'a>(visit: &'a Visit, acls: &'a [Acl]) -> Listing<'a, Acl> {
    let remove = |acl: &Acl| html! { a.button.small href=(link_to_delete(visit, acl)) { "Remove" } };
    Listing::new(visit, "acls", acls)
        .column(Column::text("Principal", |it: &Acl| text::name(&it.principal)).sorted_by(|it| it.principal.clone()))
        .column(Column::text("Permission", permission).sorted_by(|it| it.permission))
        .column(Column::text("Operation", |it: &Acl| operation_word(it.operation)).sorted_by(|it| it.operation.name()))
        .column(
            Column::text("Resource", |it| text::name(&resources(it)))
                .sorted_by(|it| (it.resource_type, it.name.clone())),
        )
        .column(Column::text("Host", |it: &Acl| text::name(&it.host)).minor())
        .column_if(can_change(visit), Column::text("", remove))
}

fn permission(acl: &Acl) -> Html {
    match acl.permission {
        Permission::Allow => parts::badge(Tone::Good, "allow"),
        Permission::Deny => parts::badge(Tone::Bad, "deny"),
    }
}

fn without_authoriser() -> Html {
    parts::empty(
        "Every client may do everything",
        "ACLs need authorizer.class.name on every node. This command makes the files of a secured cluster.",
        Command::new("security init"),
    )
}
