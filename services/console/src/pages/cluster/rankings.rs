//! The busiest topics and the most lagging groups.
//!
//! Both come from the last samples of the brokers, so their cost does not grow with the cluster.

use std::time::Duration;

use maud::{Markup, html};
use tokio::time::timeout;
use weir_admin::health::{Answer, NoAnswer, Reader};
use weir_private::groups::SHARE;
use weir_private::history::{Lag, Rates};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;

use crate::pages::history::Past;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Listing, parts};
use crate::visit::Visit;

/// The topics and the groups that each broker names. A topic that is spread thinly may lead on none of them, and groups
/// that are abandoned lag more than those in use.
pub(super) const CANDIDATES: usize = 200;
const ROWS: usize = 5;
/// The longest wait for coordinators. In a cluster that has lost its majority, the client would try until its own timeout.
const PATIENCE: Duration = Duration::from_secs(1);

pub(super) struct LaggingGroup {
    name: String,
    lag: Lag,
    is_queue: bool,
    /// `None` if its coordinator has not answered.
    members: Option<usize>,
}

/// The group with the oldest unread record comes first.
pub(super) async fn lagging_groups(visit: &Visit, past: &Past) -> Vec<LaggingGroup> {
    // Two brokers may name a group that has just changed its coordinator.
    let lags = past.answers.values().flat_map(|it| &it.groups).map(|(name, lag)| (name, lag)).into_map();
    if lags.is_empty() {
        return Vec::new();
    }
    let names = Vec::from_iter(lags.keys().map(|name| name.as_str()));
    let described = timeout(PATIENCE, visit.admin().describe_groups_of_any_type(&names)).await.unwrap_or_default();
    let mut groups = Vec::from_iter(lags.into_iter().filter_map(|(name, lag)| {
        let group = match described.get(name) {
            Some(Err(error)) if error.code() == Some(ErrorCode::GroupIdNotFound) => return None,
            answer => answer.and_then(|it| it.as_ref().ok()),
        };
        let is_queue = group.is_some_and(|it| it.group_type == SHARE);
        Some(LaggingGroup { name: name.clone(), lag: *lag, is_queue, members: group.map(|it| it.members.len()) })
    }));
    groups.sort_by(|one, other| other.lag.seconds.total_cmp(&one.lag.seconds));
    groups
}

/// The groups as the check of consumers reads them. `weir health` reads a record for each member instead, which is too slow
/// for a page.
pub(super) fn readers(past: &Past, groups: &[LaggingGroup]) -> Answer<Vec<Reader>> {
    if past.interval_ms().is_none() {
        return Err(NoAnswer::NotOffered("no broker has reported the lag of its groups".to_owned()));
    }
    if groups.iter().any(|it| it.members.is_none()) {
        return Err(NoAnswer::Failed("the coordinator of a group has not answered".to_owned()));
    }
    let readers = groups.iter().filter(|it| !it.is_queue && it.members != Some(0)).map(|group| Reader {
        group: group.name.clone(),
        member: String::new(),
        lag: group.lag.records as i64,
        behind: Duration::from_secs(group.lag.seconds as u64),
        idle: Duration::ZERO,
    });
    Ok(readers.collect())
}

pub(super) fn topics(visit: &Visit, past: &Past) -> Markup {
    type Row = (String, Rates);
    let mut rows = Vec::from_iter(past.topics());
    let bytes = |(_, rates): &Row| rates.bytes_in + rates.bytes_out;
    rows.sort_by(|one, other| bytes(other).total_cmp(&bytes(one)));
    let listing = Listing::new(visit, "topics", &rows[..rows.len().min(ROWS)])
        .column(Column::text("Topic", |(name, _): &Row| parts::named(visit.link("topics"), name)))
        .column(Column::number("Records in", |(_, it): &Row| figures::rough(it.records_in) + "/s").minor())
        .column(Column::number("In", |(_, it): &Row| figures::byte_rate(it.bytes_in)))
        .column(Column::number("Out", |(_, it): &Row| figures::byte_rate(it.bytes_out)))
        .empty(parts::empty("No traffic now", "A topic appears here while clients write or read it.", ""));
    parts::section_with("Busiest topics", html! { a href=(visit.link("topics")) { "All topics" } }, listing)
}

pub(super) fn groups(visit: &Visit, groups: &[LaggingGroup]) -> Markup {
    let link = |it: &LaggingGroup| parts::named(visit.link(if it.is_queue { "queues" } else { "groups" }), &it.name);
    let listing = Listing::new(visit, "groups", &groups[..groups.len().min(ROWS)])
        .column(Column::text("Group", link))
        .column(Column::number("Members", |it: &LaggingGroup| or_none(it.members)).minor())
        .column(Column::number("Lag", |it: &LaggingGroup| figures::rough(it.lag.records)))
        .column(Column::number("Time lag", |it: &LaggingGroup| figures::span((it.lag.seconds * 1000.0) as i64)))
        .empty(parts::empty("No group has lag", "A group or a queue appears here while records wait for it.", ""));
    parts::section_with("Groups with the most lag", html! { a href=(visit.link("groups")) { "All groups" } }, listing)
}
