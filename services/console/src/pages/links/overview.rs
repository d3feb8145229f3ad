//! One link, as `weir link describe` shows it.

use std::cmp::Reverse;
use std::slice;

use maud::{Html, html};
use weir_admin::links::{self, Lag, is_source_away};
use weir_private::links::{CopyState, LinkDescription, LinkRequest, LinkState, LinkedPartition, LinkedTopic, Remark};
use weir_protocol::error_code::ErrorCode;

use super::{lag_in, promoted, state};
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

/// The most problems at the top of the page. The others are in a table.
const MAX_NOTICES: usize = 5;
/// The most bytes that are shown of an option's values.
const MAX_OPTION_BYTES: usize = 1024;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let request = LinkRequest::Describe { name: visit.name("link").to_owned() };
    let link = &links::one(visit.client(), &request).await.map_err(|error| match error.code() {
        Some(ErrorCode::ResourceNotFound) => {
            Problem::not_found(format_args!("There is no link {}.", visit.name("link")))
        }
        _ => error.into(),
    })?;
    let (first, further) = link.problems.split_at(link.problems.len().min(MAX_NOTICES));
    let page = Page::new(&link.name).below("Links", visit.link("links")).remark(state(link));
    Ok(page.refreshed().content(html! {
        @for each in first { (problem(each)) }
        @if !further.is_empty() { (parts::section("Further problems", remarks(visit, "problems", further))) }
        @if link.state == LinkState::Paused {
            @let resume = Command::new("link resume").word(&link.name);
            (parts::notice(Tone::Warning, "The link is paused, so nothing is copied.", resume))
        }
        @if link.is_stale {
            @let age = link.age_ms.map(|ms| figures::span(i64::try_from(ms).unwrap_or(i64::MAX)));
            (parts::notice(Tone::Warning, "The source or a broker is slow to answer, so this page is not current.", html! {
                @if let Some(age) = age { p { "It shows the state of " (age) " ago." } }
            }))
        }
        (stats(link))
        (parts::section("Definition", definition(link)))
        (topics(visit, link))
        @if !link.open_transactions.is_empty() { (open_transactions(visit, link)) }
        @if !link.left_behind.is_empty() {
            (parts::section("Not copied", remarks(visit, "remarks", &link.left_behind)))
        }
        (partitions(visit, link))
    }))
}

fn problem(Remark { subject, reason, next }: &Remark) -> Html {
    parts::notice(Tone::Bad, &format!("{subject}: {reason}."), html! { p { "Next: " (text::sentence(next)) "." } })
}

fn remarks(visit: &Visit, name: &'static str, remarks: &[Remark]) -> Html {
    let listing = Listing::new(visit, name, remarks)
        .column(Column::text("Subject", |it: &Remark| text::name(&it.subject)))
        .column(Column::text("Reason", |it: &Remark| text::sentence(&it.reason)))
        .column(Column::text("Next", |it: &Remark| text::sentence(&it.next)));
    html! { (listing) }
}

fn open_transactions(visit: &Visit, link: &LinkDescription) -> Html {
    type Row<'a> = (&'a String, &'a i64);
    let rows = Vec::from_iter(&link.open_transactions);
    let listing = Listing::new(visit, "transactions", &rows)
        .column(Column::text("Partition", |(partition, _): &Row<'_>| text::name(partition)))
        .column(Column::number("First offset", |(_, first): &Row<'_>| figures::or_none(Some(**first))));
    parts::section("Open transactions, which a promotion would abort", listing)
}

fn stats(link: &LinkDescription) -> Html {
    html! {
        dl.stats {
            (parts::stat("Lag", lag_in(link, &link.topics), "in offsets to be copied"))
            (parts::stat("Topics", figures::count(link.topics.len()), figures::count(promoted(link)) + " promoted"))
            (parts::stat("Groups", figures::count(link.groups), "with copied offsets"))
            (parts::stat("ACLs", figures::count(link.acls), "copied"))
            (parts::stat("Quotas", figures::count(link.quotas), "copied"))
        }
    }
}

fn definition(link: &LinkDescription) -> Html {
    let settings = &link.settings;
    let code = |value: &str| html! { code { (text::line(value.as_bytes(), MAX_OPTION_BYTES)) } };
    let options = [
        ("--topics", settings.topics.join(", ")),
        ("--exclude-topics", settings.exclude_topics.join(", ")),
        ("--exclude-groups", settings.exclude_groups.join(", ")),
        ("--without", Vec::from_iter(settings.without.iter().map(|extra| extra.name())).join(", ")),
    ];
    let contact = link.last_contact_ms.map(|ms| figures::span(i64::try_from(ms).unwrap_or(i64::MAX)) + " ago");
    html! {
        dl.facts {
            (parts::fact("Source", code(&link.source)))
            (parts::fact("Its cluster id", code(&link.source_cluster_id)))
            @if is_source_away(link) { (parts::fact("Its last answer", figures::or_none(contact))) }
            @for (name, values) in options.iter().filter(|(_, values)| !values.is_empty()) {
                (parts::fact(name, code(values)))
            }
            @if let Some(rate) = settings.throttle { (parts::fact("--throttle", figures::byte_rate(rate as f64))) }
        }
    }
}

fn topics(visit: &Visit, link: &LinkDescription) -> Html {
    type Row = LinkedTopic;
    let name = |it: &Row| parts::named(visit.link("topics"), &it.name);
    let partitions = |it: &Row| figures::count(it.partition_count);
    let lag = |it: &Row| figures::or_none((it.state != CopyState::Promoted).then(|| lag_in(link, slice::from_ref(it))));
    let listing = Listing::new(visit, "topics", &link.topics)
        .column(Column::text("Topic", name).sorted_by(|it| it.name.clone()))
        .column(Column::text("State", |it: &Row| copy_state(it.state)).sorted_by(|it| it.state))
        .column(Column::number("Partitions", partitions).sorted_by(|it| it.partition_count).minor())
        .column(Column::number("Lag", lag).sorted_by(|it| it.lag))
        .filter(|it| [&it.name, it.state.name()].join(" "));
    parts::section("Topics", listing)
}

/// The partitions that are not promoted: first those that are held up, then by their lag.
fn partitions(visit: &Visit, link: &LinkDescription) -> Html {
    type Row<'a> = (&'a str, &'a LinkedPartition);
    let mut rows: Vec<Row<'_>> =
        link.topics.iter().flat_map(|topic| topic.partitions.iter().map(|it| (topic.name.as_str(), it))).collect();
    rows.sort_by_key(|(_, it)| Reverse((it.state, it.lag)));
    let name = |(topic, it): &Row<'_>| text::name(&format!("{topic}-{}", it.partition));
    let source_end = if is_source_away(link) { "Last seen at the source" } else { "End at the source" };
    let lag = |(_, it): &Row<'_>| figures::or_none(Lag::of_partition(link, it).map(|lag| lag.words(figures::count)));
    let listing = Listing::new(visit, "partitions", &rows)
        .column(Column::text("Partition", name).sorted_by(|(topic, it)| (*topic, it.partition)))
        .column(Column::text("State", |(_, it): &Row<'_>| copy_state(it.state)).sorted_by(|(_, it)| it.state))
        .column(Column::number("End here", |(_, it): &Row<'_>| figures::or_none(it.end)).minor())
        .column(Column::number(source_end, |(_, it): &Row<'_>| figures::or_none(it.source_end)).minor())
        .column(Column::number("Lag", lag).sorted_by(|(_, it)| it.lag));
    html! { @if !rows.is_empty() { (parts::section("Partitions", listing)) } }
}

fn copy_state(state: CopyState) -> Html {
    let tone = match state {
        CopyState::Copying => Tone::Good,
        CopyState::Paused | CopyState::Promoting | CopyState::Promoted => Tone::Plain,
        CopyState::Waiting => Tone::Warning,
        CopyState::Stopped => Tone::Bad,
    };
    parts::badge(tone, state.name())
}
