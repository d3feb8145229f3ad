//! States, lags and members as markup, for the pages of groups, queues and transactions.

use maud::{Html, ToHtml, html};
use uuid::Uuid;
use uuid::fmt::Hyphenated;
use weir_admin::groups::omitted;
use weir_admin::groups::verdict::{GroupVerdict, Level};
use weir_client::GroupMember;
use weir_private::groups::Group;

use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Listing, Tone, parts, text};
use crate::visit::Visit;

/// Most names in one cell.
const MAX_NAMES: usize = 2;
/// The letters of a member's random part that are shown.
const RANDOM_LETTERS: usize = 8;

pub(crate) fn name(visit: &Visit, group: &Group) -> Html {
    html! { a href=(super::home(visit, group)) { (text::name(&group.name)) } }
}

pub(crate) fn state(group: &Group) -> Html {
    let tone = match group.state.as_str() {
        "Stable" => Tone::Good,
        // Kafka's word would say that the queue has no records.
        "Empty" if group.is_queue() => return parts::badge(Tone::Plain, "No members"),
        "Empty" => Tone::Plain,
        _ => Tone::Warning,
    };
    parts::badge(tone, &group.state)
}

pub(super) fn tone(level: Level) -> Tone {
    match level {
        Level::Healthy => Tone::Good,
        Level::Unknown | Level::Behind => Tone::Plain,
        Level::Stopped | Level::Rebalancing | Level::Slow | Level::Blocked | Level::MaybeStuck => Tone::Warning,
        Level::Stuck | Level::MissedRecords => Tone::Bad,
    }
}

/// A badge, with the reason under the pointer.
pub(crate) fn verdict(verdict: &GroupVerdict) -> Html {
    html! { span title=(text::sentence(&verdict.reason)) { (parts::badge(tone(verdict.level), verdict.level.name())) } }
}

pub(crate) fn count(count: Option<u64>) -> Html {
    or_none(count.map(figures::count))
}

pub(crate) fn span(ms: Option<u64>) -> String {
    ms.map_or_else(|| figures::NONE.to_owned(), |ms| figures::span(i64::try_from(ms).unwrap_or(i64::MAX)))
}

/// A lag in offsets, which may leave out partitions.
pub(crate) fn bounded_count(offsets: Option<u64>, is_lower_bound: bool) -> Html {
    html! { @if is_lower_bound && offsets.is_some() { (at_least()) } (count(offsets)) }
}

/// The same in time.
pub(crate) fn bounded_span(ms: Option<u64>, is_lower_bound: bool) -> Html {
    html! { @if is_lower_bound && ms.is_some() { (at_least()) } (span(ms)) }
}

fn at_least() -> Html {
    html! { span title="At least: partitions without a valid committed offset or a leader, and hidden topics, are not counted." { "≥ " } }
}

pub(crate) fn lag(group: &Group) -> Html {
    bounded_count(group.records(), omitted::in_group(group))
}

pub(crate) fn time_lag(group: &Group) -> Html {
    bounded_span(group.age_ms(), omitted::in_group(group))
}

/// The first few of `names`, and the number of the others.
pub(crate) fn few(names: impl ExactSizeIterator<Item = Html>) -> Html {
    let count = names.len();
    html! {
        @for (index, name) in names.take(MAX_NAMES).enumerate() { @if index > 0 { ", " } (name) }
        @if count > MAX_NAMES { span.muted { " and " (figures::count(count - MAX_NAMES)) " more" } }
        @if count == 0 { (figures::NONE) }
    }
}

pub(crate) fn topics(visit: &Visit, group: &Group) -> Html {
    let names = group.topics.iter().map(|lag| parts::named(visit.link("topics"), &lag.topic));
    html! { (few(names)) @if group.has_hidden_topics { " " small { "and topics that you may not describe" } } }
}

/// A member's id without most of the UUID that a coordinator adds to the client's name.
pub(crate) fn short_id(id: &str) -> &str {
    let random = id.len().checked_sub(Hyphenated::LENGTH).and_then(|at| id.split_at_checked(at));
    let random = random.filter(|(_, random)| Uuid::try_parse(random).is_ok());
    random.map_or(id, |(stem, _)| &id[..stem.len() + RANDOM_LETTERS])
}

/// A member's name as in the timeline. Only in a classic group does its id begin with the client's.
pub(super) fn member_name(GroupMember { id, client_id, progress, .. }: &GroupMember) -> String {
    let is_telling = progress.is_none() || id.starts_with(client_id);
    if is_telling { short_id(id).to_owned() } else { format!("{client_id}-{id:.RANDOM_LETTERS$}") }
}

pub(crate) fn members(visit: &Visit, members: &[GroupMember], empty: Html) -> Html {
    let client = |it: &GroupMember| {
        let filter = &it.client_id[..it.client_id.floor_char_boundary(u8::MAX.into())];
        let link = visit.link("clients").with("q", filter);
        html! { @if !filter.is_empty() { a href=(link) { (text::name(&it.client_id)) } } }
    };
    let instance = |it: &GroupMember| or_none(it.instance_id.as_deref().map(text::name));
    let partitions = Column::number("Partitions", |it: &GroupMember| figures::count(it.partitions.len()));
    Listing::new(visit, "members", members)
        .column(Column::text("Member", |it: &GroupMember| text::name(&it.id)))
        .column(Column::text("Client", client))
        .column_if(members.iter().any(|it| it.instance_id.is_some()), Column::text("Instance", instance).minor())
        .column(Column::text("Host", |it: &GroupMember| text::name(&it.host)).minor())
        .column(partitions.sorted_by(|it| it.partitions.len()))
        .empty(empty)
        .to_html()
}
