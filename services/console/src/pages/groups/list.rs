//! All groups but the queues, with their verdict and their lag. The most urgent come first.

use std::cmp::Reverse;

use maud::{Html, ToHtml, html};
use weir_admin::groups::verdict::{GroupVerdict, Level};
use weir_client::host::DELIVERY_GROUP_PREFIX;
use weir_private::groups::{Group, Groups};

use super::{cells, lookup};
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

/// A group with its verdict.
pub(crate) struct Row {
    pub(crate) group: Group,
    pub(crate) verdict: Option<GroupVerdict>,
}

impl Row {
    /// Sorts the groups by urgency, and keeps the order of equals. Those without a verdict come last.
    pub(crate) fn ranked(groups: Vec<Group>) -> Vec<Self> {
        let mut rows: Vec<_> =
            groups.into_iter().map(|group| Self { verdict: GroupVerdict::of(&group), group }).collect();
        rows.sort_by_cached_key(|row| Reverse(row.level()));
        rows
    }

    pub(crate) fn level(&self) -> Option<Level> {
        self.verdict.as_ref().map(|it| it.level)
    }

    /// The verdict, and the partition that needs attention.
    pub(crate) fn verdict_cell(&self) -> Html {
        let Some(verdict) = &self.verdict else {
            let is_delivery = self.group.name.starts_with(DELIVERY_GROUP_PREFIX);
            return parts::badge(Tone::Plain, if is_delivery { "delivery" } else { "queue" });
        };
        html! {
            (cells::verdict(verdict))
            @if let Some(place) = verdict.place.as_ref().filter(|_| verdict.level >= Level::Slow) {
                " " small.muted { "in " (text::name(&place.topic)) "-" (place.partition) }
            }
        }
    }

    fn words(&self) -> String {
        words(&self.group) + self.level().map_or("", Level::name)
    }
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let lookup::Listed { mut groups, is_complete } = lookup::ask(visit, &Groups::default()).await?;
    groups.retain(|group| !group.is_queue());
    let rows = Row::ranked(groups);
    let state = Column::text("State", |it: &Row| it.group.state.clone());
    let members = Column::number("Members", |it: &Row| figures::count(it.group.members));
    let lag = Column::number("Lag", |it: &Row| cells::lag(&it.group));
    let time_lag = Column::number("Time lag", |it: &Row| cells::time_lag(&it.group));
    let listing = Listing::new(visit, "groups", &rows)
        .column(Column::text("Group", |it: &Row| cells::name(visit, &it.group)).sorted_by(|it| it.group.name.clone()))
        .column(Column::text("Verdict", Row::verdict_cell).sorted_by(|it| Reverse(it.level())))
        .column(state.sorted_by(|it| it.group.state.clone()).minor())
        .column(Column::text("Type", |it: &Row| it.group.kind.clone()).minor())
        .column(Column::text("Topics", |it: &Row| cells::topics(visit, &it.group)).minor())
        .column(members.sorted_by(|it| it.group.members).minor())
        .column(lag.sorted_by(|it| it.group.records()))
        .column(time_lag.sorted_by(|it| it.group.age_ms()))
        .filter(Row::words)
        .empty(if is_complete { no_groups() } else { unknown_groups() });
    let count = or_none(is_complete.then(|| figures::count(rows.len())));
    Ok(Page::new("Groups").remark(count).refreshed().content(listing.to_html()))
}

fn no_groups() -> Html {
    parts::empty(
        "No groups to show",
        "A group that you may describe appears when a consumer joins it or commits an offset.",
        Command::new("consume").word("TOPIC").option("group", "billing"),
    )
}

/// Stands for a list that is empty because coordinators have not answered.
pub(crate) fn unknown_groups() -> Html {
    parts::empty("The groups are not known", "Their coordinators have not answered.", "")
}

/// The words by which a filter finds a group.
pub(crate) fn words(group: &Group) -> String {
    let words = [&group.name, &group.state, &group.kind].into_iter().chain(group.topics.iter().map(|lag| &lag.topic));
    words.flat_map(|word| [word.as_str(), " "]).collect()
}
