//! The busiest topics, and the groups that need attention most.
//!
//! The topics and the groups without members come from the last samples of the brokers, so the answers do not grow with the cluster.

use std::cmp::Reverse;

use maud::{Html, html};
use weir_admin::groups::omitted;
use weir_admin::groups::verdict::Level;
use weir_admin::health::{Answer, NoAnswer, Reader};
use weir_client::Metadata;
use weir_client::host::DELIVERY_GROUP_PREFIX;
use weir_private::groups::Groups;
use weir_private::history::Rates;

use super::overview::is_users_topic;
use crate::pages::groups::list::{self, Row as GroupRow};
use crate::pages::groups::{cells, lookup};
use crate::pages::history::Past;
use crate::ui::{Column, Listing, figures, parts};
use crate::visit::Visit;

/// The topics and the groups that each broker names. A topic that is spread thinly may lead on none of them.
pub(super) const CANDIDATES: usize = 200;
const ROWS: usize = 5;

/// The groups with members, and the others that have missed records or lag most.
#[derive(Default)]
pub(super) struct RankedGroups {
    /// The most urgent come first, and of equals those with the oldest unread record.
    rows: Vec<GroupRow>,
    /// Whether every coordinator has answered.
    pub(super) is_complete: bool,
}

impl RankedGroups {
    pub(super) async fn ask(visit: &Visit, past: &Past) -> Self {
        let mut lagging = Vec::from_iter(past.answers.values().flat_map(|it| &it.groups));
        lagging.retain(|(name, _)| !name.starts_with(DELIVERY_GROUP_PREFIX));
        lagging.sort_by(|(_, one), (_, other)| other.seconds.total_cmp(&one.seconds));
        let named = lagging.into_iter().take(ROWS).map(|(name, _)| name.clone()).collect();
        let question = Groups { with_members_or: Some(named), or_with_missed: true, ..Groups::default() };
        let Some(mut listed) = visit.optional("groups", lookup::ask(visit, &question).await) else {
            return Self::default();
        };
        listed.groups.retain(|group| !group.name.starts_with(DELIVERY_GROUP_PREFIX));
        listed.groups.sort_by_cached_key(|group| Reverse(group.age_ms()));
        Self { rows: GroupRow::ranked(listed.groups), is_complete: listed.is_complete }
    }

    /// Whether the lag of one of these groups is a lower bound.
    pub(super) fn has_lower_bound(&self) -> bool {
        self.rows.iter().any(|row| omitted::in_group(&row.group))
    }

    /// The groups as the check of consumers reads them.
    pub(super) fn readers(&self) -> Answer<Vec<Reader>> {
        if !self.is_complete {
            return Err(NoAnswer::Failed("a coordinator of groups has not answered".to_owned()));
        }
        Ok(self.rows.iter().filter_map(|row| Reader::new(&row.group, None)).collect())
    }

    pub(super) fn section(&self, visit: &Visit, past: &Past) -> Html {
        let lags = |row: &&GroupRow| row.group.records() > Some(0) || row.level() > Some(Level::Unknown);
        let rows: Vec<&GroupRow> = self.rows.iter().filter(lags).take(ROWS).collect();
        let none = no_rows(
            past,
            "No group lags in the last sample",
            "A group or a queue appears here while its committed offsets are behind in a topic that you may describe.",
        );
        let listing = Listing::new(visit, "groups", &rows)
            .column(Column::text("Group", |it: &&GroupRow| cells::name(visit, &it.group)))
            .column(Column::text("Verdict", |it: &&GroupRow| it.verdict_cell()))
            .column(Column::number("Lag", |it: &&GroupRow| cells::lag(&it.group)))
            .column(Column::number("Time lag", |it: &&GroupRow| cells::time_lag(&it.group)).minor())
            .empty(if self.is_complete { none } else { list::unknown_groups() });
        let has_delivery =
            past.answers.values().flat_map(|it| &it.groups).any(|(name, _)| name.starts_with(DELIVERY_GROUP_PREFIX));
        let aside = html! {
            @if rows.len() == ROWS { "At most " (ROWS) " are shown. " }
            @if has_delivery { span { "Without " a href=(visit.link("deliveries")) { "deliveries" } ". " } }
            a href=(visit.link("groups")) { "All groups" }
        };
        parts::section_with("Groups with lag", aside, listing)
    }
}

pub(super) fn topics(visit: &Visit, past: &Past, metadata: &Metadata) -> Html {
    type Row = (String, Rates);
    let mut rows = Vec::from_iter(past.topics());
    rows.retain(|(name, _)| metadata.topics.get(name.as_str()).is_some_and(|topic| is_users_topic(name, topic)));
    let bytes = |(_, rates): &Row| rates.bytes_in + rates.bytes_out;
    rows.sort_by(|one, other| bytes(other).total_cmp(&bytes(one)));
    let listing = Listing::new(visit, "topics", &rows[..rows.len().min(ROWS)])
        .column(Column::text("Topic", |(name, _): &Row| parts::named(visit.link("topics"), name)))
        .column(Column::number("Records in", |(_, it): &Row| figures::rough(it.records_in) + "/s").minor())
        .column(Column::number("In", |(_, it): &Row| figures::byte_rate(it.bytes_in)))
        .column(Column::number("Out", |(_, it): &Row| figures::byte_rate(it.bytes_out)))
        .empty(no_rows(past, "No traffic in the last sample", "A topic appears here while clients write or read it."));
    parts::section_with("Busiest topics", html! { a href=(visit.link("topics")) { "All topics" } }, listing)
}

/// An empty ranking proves nothing without a complete sample.
fn no_rows(past: &Past, title: &str, explanation: &str) -> Html {
    if past.present().is_none() {
        return parts::empty("Not measured yet", "This list needs a complete sample from the brokers.", "");
    }
    parts::empty(title, explanation, "")
}
