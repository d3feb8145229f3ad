//! The last refusals of all brokers, each with its cause and the remedy.

use maud::{Html, html};
use weir_admin::clients::{NOT_LISTED, OWN_ONLY, attempt, is_first_step, missing_right, reason, refusals_of_cluster};
use weir_client::host::Resource;
use weir_private::refusals::{Cause, Denial, ListRefusals, Refusal, Standing};
use weir_protocol::acl::{Operation, WILDCARD};

use super::{cells, page};
use crate::link::Link;
use crate::pages::access::acl_forms;
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

/// The most bytes of a cause in a table.
const MAX_CAUSE_BYTES: usize = 800;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let all = refusals_of_cluster(visit.ask_all("refusals", &ListRefusals::ALL).await?.into_values());
    let listing = listing(visit, &all.refusals).filter(words).empty(parts::empty(
        "No refusal is noted",
        "Denied requests, failed logins and rejected records appear here, with their causes. \
         A broker keeps its last ones until it stops.",
        "",
    ));
    Ok(page(visit, "Refusals").content(html! {
        (listing)
        p.muted { "Not every failure is here: " (NOT_LISTED) "." }
        @if all.is_own_only { p.muted { "Refusals: " (OWN_ONLY) "." } }
        (Command::new("client refusals"))
    }))
}

pub(super) fn listing<'a>(visit: &'a Visit, refusals: &'a [Refusal]) -> Listing<'a, Refusal> {
    let refused =
        |it: &Refusal| html! { bdi { (text::sentence(&attempt(&it.cause))) } small { (text::plain(&it.via)) } };
    let button = |refusal: &Refusal| {
        html! { @for (label, link) in remedies(visit, refusal) { " " a.button.small href=(link) { (label) } } }
    };
    Listing::new(visit, "refusals", refusals)
        .column(Column::text("User", |it: &Refusal| or_none(it.user.as_deref().map(text::name))))
        .column(Column::text("Client", |it| client(visit, it)).minor())
        .column(Column::text("Rejected", refused))
        .column(Column::text("Cause", cause))
        .column(Column::number("Count", |it: &Refusal| figures::count(it.count)).sorted_by(|it| it.count).minor())
        .column(Column::number("Last seen", |it: &Refusal| figures::ago(it.last_ms)).sorted_by(|it| it.last_ms))
        .column(Column::text("", button))
}

fn words(Refusal { user, client_id, host, via, cause, .. }: &Refusal) -> String {
    let [user, client_id] = [user, client_id].map(|it| it.as_deref().unwrap_or_default());
    format!("{user} {client_id} {host} {via} {} {}", attempt(cause), reason(cause))
}

fn client(visit: &Visit, refusal: &Refusal) -> Html {
    html! {
        @if let (Some(user), Some(id)) = (&refusal.user, &refusal.client_id) {
            a href=(visit.link("clients").join(user).join(id)) { (text::name(cells::label(id))) }
        }
        small { (refusal.host) }
    }
}

fn cause(Refusal { cause, .. }: &Refusal) -> Html {
    match cause {
        Cause::Acl(denial) if denial.standing == Some(Standing::Allowed) && !is_first_step(denial) => {
            parts::badge(Tone::Good, &reason(cause))
        }
        _ => html! { bdi { (text::line(reason(cause).as_bytes(), MAX_CAUSE_BYTES)) } },
    }
}

fn remedies(visit: &Visit, refusal: &Refusal) -> Vec<(&'static str, Link)> {
    match &refusal.cause {
        // The subject may not exist, and the list then teaches how to register it.
        Cause::Schema { subject, .. } => vec![("Schemas", visit.link("schemas").with("q", subject))],
        _ if !visit.can_change(Operation::Alter, Resource::Cluster) => Vec::new(),
        Cause::Acl(Denial { standing: Some(Standing::DeniedBy(acl)), .. }) => {
            vec![("Remove the ACL", acl_forms::link_to_delete(visit, acl))]
        }
        cause => {
            let user = refusal.user.as_deref().filter(|user| *user != WILDCARD);
            let missing = user.zip(missing_right(cause));
            missing.map(|(user, denial)| acl_forms::links_to_allow(visit, user, denial)).unwrap_or_default()
        }
    }
}
