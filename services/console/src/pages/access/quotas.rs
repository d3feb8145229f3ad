//! The list of quotas.

use maud::html;
use weir_admin::access::quotas::{DEFAULT, in_words, readable};
use weir_admin::access::users::user_text;
use weir_client::host::Resource;
use weir_protocol::acl::Operation;
use weir_protocol::quota::{QuotaEntity, QuotaKey, USER};

use super::without_logins;
use crate::link::Link;
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, figures, parts, text};
use crate::visit::Visit;

struct Row<'a> {
    entity: &'a QuotaEntity,
    name: &'a str,
    value: f64,
}

impl Row<'_> {
    /// Fills a form in with this quota.
    fn link(&self, form: Link) -> Link {
        owner_fields(self.entity).fold(form, |link, (field, name)| link.with(&field, name)).with("quota", self.name)
    }
}

/// The fields and options that name an entity, with their values.
pub(super) fn owner_fields(entity: &QuotaEntity) -> impl Iterator<Item = (String, String)> {
    entity.parts().map(|(entity_type, name)| {
        let name = name.unwrap_or(DEFAULT);
        (format!("for-{entity_type}"), if entity_type == USER { user_text(name) } else { name.to_owned() })
    })
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let quotas = visit.admin().describe_quotas().await?;
    let rows = quotas.iter().flat_map(|(entity, it)| it.iter().map(move |(name, &value)| Row { entity, name, value }));
    let (rows, can_change) = (Vec::from_iter(rows), visit.can_change(Operation::AlterConfigs, Resource::Cluster));
    let buttons = |row: &Row<'_>| {
        html! {
            // A form would read these names as the default or as no name, and so change another quota.
            @if !row.entity.parts().any(|(_, name)| matches!(name, Some(DEFAULT | ""))) {
                a.button.small href=(row.link(visit.link("new-quota")).with("value", row.value)) { "Change" } " "
                a.button.small href=(row.link(visit.link("quotas").join("delete"))) { "Remove" }
            }
        }
    };
    let listing = Listing::new(visit, "quotas", &rows)
        .column(Column::text("Applies to", |row: &Row<'_>| text::name(&in_words(row.entity))))
        .column(Column::text("Quota", |row: &Row<'_>| html! { code { (text::plain(row.name)) } }))
        .column(Column::text("Limits", |row: &Row<'_>| QuotaKey::from_name(row.name).map_or("", meaning)).minor())
        .column(Column::number("Value", |row: &Row<'_>| readable(row.name, row.value)))
        .column_if(can_change, Column::text("", buttons))
        .filter(|row| format!("{} {}", in_words(row.entity), row.name))
        .empty(parts::empty(
            "No quotas",
            "A quota slows a client down before it crowds out the others. The list of clients shows which are \
             throttled.",
            Command::new("quota set").word("producer_byte_rate=10MiB").option("for-client-id", DEFAULT),
        ));
    let page = Page::new("Quotas").remark(figures::count(rows.len())).refreshed();
    Ok(page.button(can_change, "Set a quota", visit.link("new-quota")).content(html! {
        (listing)
        (without_logins(visit, "Quotas can tell them apart only by client id or by address."))
    }))
}

pub(super) fn meaning(key: QuotaKey) -> &'static str {
    match key {
        QuotaKey::ProducerByteRate => "Bytes written a second, at each broker",
        QuotaKey::ConsumerByteRate => "Bytes read a second, at each broker",
        QuotaKey::RequestPercentage => "Percent of one thread, at each broker",
        QuotaKey::ControllerMutationRate => "Partitions created or deleted a second",
        QuotaKey::ConnectionCreationRate => "New connections of an address a second",
        QuotaKey::ClusterProducerByteRate => "Bytes written a second, in a serverless cluster",
        QuotaKey::ClusterConsumerByteRate => "Bytes read a second, in a serverless cluster",
        QuotaKey::ClusterRequestRate => "Requests a second, in a serverless cluster",
        QuotaKey::ClusterConnections => "Connections, in a serverless cluster",
    }
}
