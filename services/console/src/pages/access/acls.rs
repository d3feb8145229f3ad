//! The list of ACLs.

use maud::{Markup, html};
use weir_admin::text::acl_words::{operation_word, resources, sentence};
use weir_client::host::Resource;
use weir_protocol::acl::{Acl, AclFilter, Operation, Permission};
use weir_protocol::error_code::ErrorCode;

use super::acl_forms::link_to_delete;
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let mut acls = match visit.admin().describe_acls(&AclFilter::default()).await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => return Ok(without_authoriser()),
        outcome => outcome?,
    };
    acls.sort_by(|one, other| one.principal.cmp(&other.principal));
    let can_change = visit.can_change(Operation::Alter, Resource::Cluster);
    let remove = |acl: &Acl| html! { a.button.small href=(link_to_delete(visit, acl)) { "Remove" } };
    let listing = Listing::new(visit, "acls", &acls)
        .column(Column::text("Principal", |it: &Acl| text::name(&it.principal)).sorted_by(|it| it.principal.clone()))
        .column(Column::text("Permission", permission).sorted_by(|it| it.permission))
        .column(Column::text("Operation", |it: &Acl| operation_word(it.operation)).sorted_by(|it| it.operation.name()))
        .column(
            Column::text("Resource", |it| text::name(&resources(it)))
                .sorted_by(|it| (it.resource_type, it.name.clone())),
        )
        .column(Column::text("Host", |it: &Acl| text::name(&it.host)).minor())
        .column_if(can_change, Column::text("", remove))
        .filter(sentence)
        .empty(parts::empty(
            "No ACLs yet",
            "Only the super users have rights, unless allow.everyone.if.no.acl.found is set.",
            Command::new("acl allow").word("alice").flag("producer").option("topic", "orders"),
        ));
    let page = Page::new("ACLs").remark(figures::count(acls.len())).refreshed();
    Ok(page.button(can_change, "Add ACLs", visit.link("new-acl")).content(listing))
}

fn permission(acl: &Acl) -> Markup {
    match acl.permission {
        Permission::Allow => parts::badge(Tone::Good, "allow"),
        Permission::Deny => parts::badge(Tone::Bad, "deny"),
    }
}

fn without_authoriser() -> Page {
    Page::new("ACLs").content(parts::empty(
        "Every client may do everything",
        "ACLs need authorizer.class.name on every node. This command makes the files of a secured cluster.",
        Command::new("security init"),
    ))
}
