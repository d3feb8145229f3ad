//! Users, ACLs and quotas. The fields of a form are named as the options of its command.
//!
//! | file | owns |
//! |---|---|
//! | `users`, `user_forms` | users with their access keys; their creation, passwords and deletion |
//! | `acls`, `acl_forms` | the list of ACLs; their addition and removal |
//! | `known_names` | the users and topics that the form of ACLs checks |
//! | `quotas`, `quota_forms` | the same for quotas |

pub(crate) mod acl_forms;
pub(crate) mod acls;
mod known_names;
pub(crate) mod quota_forms;
pub(crate) mod quotas;
pub(crate) mod user_forms;
pub(crate) mod users;

use maud::{Html, html};
use weir_protocol::acl::ANONYMOUS;

use crate::ui::{Command, Form, Page, Tone, parts};
use crate::visit::Visit;

/// Tells a visitor that has come in without a login what that means for this page.
fn without_logins(visit: &Visit, consequence: &str) -> Html {
    let next = html! {
        p { (consequence) " This command makes the files of a cluster with TLS, logins and ACLs:" }
        (Command::new("security init"))
    };
    let is_anonymous = ANONYMOUS.strip_prefix("User:") == Some(visit.caller.name());
    html! { @if is_anonymous { (parts::notice(Tone::Plain, "Clients without a login are ANONYMOUS, as you are.", next)) } }
}

/// A form that belongs to the list with the title `list`.
fn form(visit: &Visit, list: &str, title: &str, fields: Html) -> Form {
    let back = visit.link(&list.to_lowercase());
    Form { page: Page::new(title).below(list, back.clone()), fields, back }
}
