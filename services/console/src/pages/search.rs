//! Finds names of every kind among those that the user may see. `search.js` shows this page's list in a dialog, and takes the
//! completions of fields from it.

use std::time::Duration;

use futures_util::future::join_all;
use maud::{Html, html};
use tokio::time::timeout;
use weir_admin::clients::clients_of_cluster;
use weir_admin::queues::readers::{self, GroupNames};
use weir_client::host::{DELIVERY_GROUP_PREFIX, Resource};
use weir_delivery::api;
use weir_private::clients::ListClients;
use weir_protocol::acl::Operation;
use weir_protocol::ordered::Ordered;
use weir_services::registry::Subjects;

use super::queries::saved_link;
use super::queries::store::{self, Store};
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Page, figures, icon, parts, text};
use crate::visit::Visit;

/// The most names that are shown.
const MAX_SHOWN: usize = 30;
/// The longest name that completes a field.
const MAX_COMPLETION_BYTES: usize = 256;
/// The longest wait for the names of one kind.
const PATIENCE: Duration = Duration::from_secs(5);

/// The things that have names, in the order in which equally good matches are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Topic,
    Group,
    Delivery,
    Subject,
    Dashboard,
    Query,
    Transaction,
    Client,
    User,
    Link,
}

/// Each with its value of the parameter `kind`.
const KINDS: &[(Kind, &str)] = &[
    (Kind::Topic, "topic"),
    (Kind::Group, "group"),
    (Kind::Delivery, "delivery"),
    (Kind::Subject, "subject"),
    (Kind::Dashboard, "dashboard"),
    (Kind::Query, "query"),
    (Kind::Transaction, "transaction"),
    (Kind::Client, "client"),
    (Kind::User, "user"),
    (Kind::Link, "link"),
];

/// A label and a symbol.
type Look = (&'static str, &'static str);

struct Named {
    name: String,
    look: Look,
    link: Link,
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let wanted = visit.field("q").unwrap_or_default().trim().to_lowercase();
    let only = visit.parsed("kind", |word| {
        let known = || format!("say one of {}", Vec::from_iter(KINDS.iter().map(|it| it.1)).join(", "));
        KINDS.iter().find(|it| it.1 == word).map(|it| it.0).ok_or_else(known)
    })?;
    let kinds = KINDS.iter().filter(|(kind, _)| only.map_or(!wanted.is_empty(), |only| only == *kind));
    let lists = join_all(kinds.map(|&(kind, word)| {
        let wanted = &wanted;
        async move {
            let late = |_| Err(Problem::coded(None, "a broker does not answer."));
            let names = timeout(PATIENCE, names(visit, kind, wanted)).await.unwrap_or_else(late);
            visit.optional(&format!("{word} names"), names).unwrap_or_default()
        }
    }));
    let mut found =
        Vec::from_iter(lists.await.into_iter().flatten().filter_map(|it| Some((rank(&it.name, &wanted)?, it))));
    found.sort_by_key(|(rank, _)| *rank);
    Ok(Page::new("Search").content(html! {
        form role="search" action=(visit.here().path()) data-filters="found" {
            input type="search" name="q" value=[visit.field("q")] placeholder="Any name" aria-label="Search all names"
                autocomplete="off" autofocus;
        }
        div #found {
            @if !found.is_empty() {
                div.names { @for (_, named) in found.iter().take(MAX_SHOWN) { (entry(named)) } }
                @if found.len() > MAX_SHOWN {
                    p.muted { (figures::count(found.len() - MAX_SHOWN)) " more names match. Type more of the name." }
                }
            } @else if wanted.is_empty() {
                p.muted { "Topics, groups, queues, deliveries, schemas, dashboards, saved queries, open transactions, clients, users and links." }
            } @else {
                (parts::empty("No name matches", "Only names that you may see are searched. Records, deleted subjects and finished transactions are not.", ""))
            }
        }
    }))
}

fn entry(Named { name, look: (label, strokes), link }: &Named) -> Html {
    let completion = (name.len() <= MAX_COMPLETION_BYTES).then_some(name);
    html! { a href=(link) data-name=[completion] { (icon::icon(strokes)) (text::name(name)) small { (label) } } }
}

/// Lower for a better match; `None` unless `name` has each word of `wanted`. Internal names come last.
fn rank(name: &str, wanted: &str) -> Option<(bool, bool, bool)> {
    let name = name.to_lowercase();
    let is_match = wanted.split_whitespace().all(|word| name.contains(word));
    is_match.then(|| (name != wanted, name.starts_with('_'), !name.starts_with(wanted)))
}

/// The names of one kind. A right that the user lacks is not tried, so a search leaves no refusal in the audit log.
async fn names(visit: &Visit, kind: Kind, wanted: &str) -> Result<Vec<Named>, Problem> {
    let named = |look: Look, section: &str, name: &str| Named {
        name: name.to_owned(),
        look,
        link: visit.link(section).join(name),
    };
    let listed =
        |look: Look, section: &str, name: String| Named { look, link: visit.link(section).with("q", &name), name };
    let may = |operation| visit.caller.may(operation, Resource::Cluster);
    let admin = visit.admin();
    Ok(match kind {
        Kind::Topic => {
            admin.list_topics().await?.keys().map(|it| named(("Topic", icon::TOPICS), "topics", it)).collect()
        }
        Kind::Group => {
            let GroupNames { queues, others } = readers::names(&admin).await?;
            let queues = queues.iter().map(|name| named(("Queue", icon::QUEUES), "queues", name));
            // A delivery is found by its own name.
            let groups = others.iter().filter(|name| !name.starts_with(DELIVERY_GROUP_PREFIX));
            groups.map(|name| named(("Group", icon::GROUPS), "groups", name)).chain(queues).collect()
        }
        Kind::Delivery => {
            let deliveries = api::list(visit.client()).await?;
            deliveries.iter().map(|it| named(("Delivery", icon::DELIVERIES), "deliveries", &it.name)).collect()
        }
        Kind::Subject => {
            let subjects = Subjects::new(&visit.node.registry, &*visit.caller).list(None).await?;
            let live = subjects.iter().filter(|it| it.live_versions > 0);
            live.map(|it| named(("Schema", icon::SCHEMAS), "schemas", &it.name)).collect()
        }
        Kind::Transaction => {
            let open = admin.list_transactions(false).await?;
            open.iter().map(|it| named(("Transaction", icon::TRANSACTIONS), "transactions", &it.id)).collect()
        }
        Kind::Client => {
            let words = wanted.split_whitespace().map(str::to_owned).collect();
            let question = ListClients { words, ..ListClients::default() };
            let all = clients_of_cluster(visit.ask_all("clients", &question).await?.into_values());
            let ids = all.clients.iter().map(|it| it.identity.client_id.to_string()).into_set();
            ids.into_iter().map(|id| listed(("Client", icon::CLIENTS), "clients", id)).collect()
        }
        Kind::User if may(Operation::Describe) => {
            let accounts = super::access::users::accounts(visit).await?;
            accounts.into_keys().map(|name| listed(("User", icon::USERS), "users", name)).collect()
        }
        Kind::Link if may(Operation::DescribeConfigs) => {
            let links = weir_admin::links::list(visit.client()).await?;
            links.iter().map(|it| named(("Link", icon::LINKS), "links", &it.name)).collect()
        }
        Kind::Dashboard if store::may_read(visit) => {
            let store = Store::read(visit).await?;
            store
                .dashboards()
                .into_keys()
                .map(|name| named(("Dashboard", icon::DASHBOARDS), "dashboards", name))
                .collect()
        }
        Kind::Query if store::may_read(visit) => {
            let names = Store::read(visit).await?.queries.into_keys();
            names.map(|name| Named { look: ("Saved query", icon::SQL), link: saved_link(visit, &name), name }).collect()
        }
        Kind::User | Kind::Link | Kind::Dashboard | Kind::Query => Vec::new(),
    })
}
