//! The deliveries whose topics the user may describe.

use maud::ToHtml;
use weir_delivery::api::{self, Description};

use super::{can_change, source, status, target};
use crate::pages::groups::cells;
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, figures, parts};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let deliveries = api::list(visit.client()).await?;
    for node in deliveries.iter().flat_map(|it| &it.silent_nodes) {
        visit.note_gap(format!("Broker {node} has not answered, so the state of its partitions is missing."));
    }
    let name = |it: &Description| parts::named(visit.link("deliveries"), &it.name);
    let topic = |it: &Description| source(visit, it);
    let records = |it: &Description| figures::count(it.counts.records);
    let letters = |it: &Description| figures::count(it.counts.dead_letters);
    let listing = Listing::new(visit, "deliveries", &deliveries)
        .column(Column::text("Delivery", name).sorted_by(|it| it.name.clone()))
        .column(Column::text("State", status).sorted_by(|it| it.status.name()))
        .column(Column::text("Topic", topic).sorted_by(|it| it.topic.clone()).minor())
        .column(Column::text("Target", target).sorted_by(target).minor())
        .column(Column::number("Delivered", records).sorted_by(|it| it.counts.records).minor())
        .column(Column::number("Ever failed", letters).sorted_by(|it| it.counts.dead_letters).minor())
        .column(Column::number("Lag", |it: &Description| cells::count(it.lag)).sorted_by(|it| it.lag))
        .filter(|it| [&it.name, &it.topic, target(it), it.status.name()].join(" "))
        .empty(parts::empty(
            "No deliveries to show",
            "A delivery sends the records of a topic to a table, files, another topic, an endpoint, a function or an index. \
             Only those that you may see appear here.",
            Command::new("delivery create").word("TOPIC").flag("table"),
        ));
    let page = Page::new("Deliveries").button(can_change(visit), "Create a delivery", visit.link("new-delivery"));
    Ok(page.remark(figures::count(deliveries.len())).refreshed().content(listing.to_html()))
}
