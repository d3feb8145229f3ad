//! All groups but the queues, with their lag.

use maud::Render;
use weir_private::groups::Group;

use super::{cells, lookup};
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, figures, parts};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let mut groups = lookup::all(visit, None).await?;
    groups.retain(|group| !group.is_queue());
    let listing = Listing::new(visit, "groups", &groups)
        .column(Column::text("Group", |it| cells::name(visit, it)))
        .column(Column::text("State", cells::state).sorted_by(|it| it.state.clone()))
        .column(Column::text("Type", |it: &Group| it.kind.clone()).minor())
        .column(Column::text("Topics", |it| cells::topics(visit, it)).minor())
        .column(Column::number("Members", |it: &Group| figures::count(it.members)).sorted_by(|it| it.members).minor())
        .column(Column::number("Lag", |it: &Group| cells::count(it.records())).sorted_by(Group::records))
        .column(Column::number("Time lag", |it: &Group| cells::span(it.age_ms())).sorted_by(Group::age_ms))
        .filter(words)
        .empty(parts::empty(
            "No groups yet",
            "A group that you may describe appears when a consumer joins it or commits an offset.",
            Command::new("consume").word("TOPIC").option("group", "billing"),
        ));
    Ok(Page::new("Groups").remark(figures::count(groups.len())).refreshed().content(listing.render()))
}

/// The words by which a filter finds a group.
pub(crate) fn words(group: &Group) -> String {
    let words = [&group.name, &group.state, &group.kind].into_iter().chain(group.topics.iter().map(|lag| &lag.topic));
    words.flat_map(|word| [word.as_str(), " "]).collect()
}
