//! The users that have a password or an access key. Those of certificates and tokens are stored nowhere.

use std::collections::BTreeMap;

use maud::{Html, html};
use weir_admin::access::users::access_keys;
use weir_client::PrivateApiError;
use weir_client::host::Resource;
use weir_private::accounts::AccessKeyListing;
use weir_protocol::acl::Operation;
use weir_protocol::sasl::ScramMechanism;

use super::without_logins;
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, figures, parts, text};
use crate::visit::Visit;

/// The means by which a user logs in.
#[derive(Default)]
pub(crate) struct Account {
    /// The iterations of its password, by mechanism.
    pub(super) mechanisms: BTreeMap<ScramMechanism, i32>,
    pub(super) keys: Vec<AccessKeyListing>,
}

type Row = (String, Account);

pub(crate) async fn accounts(visit: &Visit) -> Result<BTreeMap<String, Account>, Problem> {
    let mut accounts = BTreeMap::<_, Account>::new();
    for (name, mechanisms) in visit.admin().scram_users().await? {
        accounts.entry(name).or_default().mechanisms = mechanisms;
    }
    for key in access_keys(visit.client()).await.map_err(problem_with_keys)? {
        accounts.entry(key.user.clone()).or_default().keys.push(key);
    }
    Ok(accounts)
}

pub(super) fn problem_with_keys(error: PrivateApiError) -> Problem {
    match error {
        PrivateApiError::Client(error) => error.into(),
        error => Problem::coded(None, format_args!("The request about access keys has failed: {error}. Try again.")),
    }
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let (rows, can_change) =
        (Vec::from_iter(accounts(visit).await?), visit.can_change(Operation::Alter, Resource::Cluster));
    let users = Listing::new(visit, "users", &rows)
        .column(Column::text("User", |(name, _): &Row| text::name(name)))
        .column(Column::text("Password", mechanisms).minor())
        .column(Column::number("Access keys", |(_, it): &Row| it.keys.len()).minor())
        .column(Column::text("", |row| buttons(visit, row, can_change)))
        .filter(|(name, _)| name.clone())
        .empty(parts::empty(
            "No users yet",
            "A user here has a SCRAM password or an access key.",
            Command::new("user create").word("alice"),
        ));
    let keys = Vec::from_iter(rows.iter().flat_map(|(_, account)| account.keys.clone()));
    let keys = Listing::new(visit, "keys", &keys)
        .column(Column::text("Id", |key: &AccessKeyListing| html! { code { (text::plain(&key.id)) } }))
        .column(Column::text("User", |key: &AccessKeyListing| text::name(&key.user)))
        .column(Column::number("Created", |key: &AccessKeyListing| figures::ago(key.created_ms)))
        .empty(parts::empty(
            "No access keys",
            "Clients of Amazon MSK log in with them. Only the command shows the secret of a new key, and only once.",
            Command::new("user key create").word("alice"),
        ));
    let page = Page::new("Users").remark(figures::count(rows.len())).refreshed();
    Ok(page.button(can_change, "Create a user", visit.link("new-user")).content(html! {
        (without_logins(visit, "A password counts only on a listener with SASL."))
        (users)
        p.muted { "Users of certificates, of tokens and of a listener's JAAS setting are not listed." }
        @if !rows.is_empty() { (parts::section("Access keys", keys)) }
    }))
}

fn mechanisms((_, account): &Row) -> String {
    let names = Vec::from_iter(account.mechanisms.keys().map(|mechanism| mechanism.name()));
    if names.is_empty() { figures::NONE.to_owned() } else { names.join(", ") }
}

fn buttons(visit: &Visit, (name, account): &Row, can_change: bool) -> Html {
    let form = |action| visit.link("users").join(name).join(action);
    let buttons = [
        (true, "ACLs", visit.link("acls").with("principal", format_args!("User:{name}"))),
        (true, "Clients", visit.link("clients").with("q", name)),
        (can_change && !account.mechanisms.is_empty(), "Change password", form("password")),
        (can_change, "Delete", form("delete")),
    ];
    html! {
        @for (is_offered, label, link) in buttons { @if is_offered { " " a.button.small href=(link) { (label) } } }
    }
}
