//! One delivery: its obstacles with their ways out, its totals and charts, its options and its partitions.

use maud::{Html, html};
use weir_client::host::Resource;
use weir_delivery::api::{Description, MatchCount, Obstacle, PartitionProgress, PatternTopic, Status};
use weir_delivery::settings::{self, Kind, Takes};
use weir_protocol::acl::Operation;

use super::{badge, can_change, find, home, labels, source, status, target};
use crate::pages::groups::cells;
use crate::pages::history;
use crate::problem::Problem;
use crate::ui::{Column, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

/// The most bytes that are shown of an option's values.
const MAX_OPTION_BYTES: usize = 1024;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let delivery = &find(visit).await?;
    for node in &delivery.silent_nodes {
        visit.note_gap(format!("Broker {node} has not answered, so the state of its partitions is missing."));
    }
    let (can_change, rests) = (can_change(visit), matches!(delivery.status, Status::Paused | Status::Stopped));
    let has_letters = delivery.counts.dead_letters > 0 && delivery.topics.is_none();
    let page = Page::new(&delivery.name)
        .below("Deliveries", visit.link("deliveries"))
        .remark(status(delivery))
        .button(can_change && rests, "Resume", home(visit).join("resume"))
        .button(can_change && !rests, "Pause", home(visit).join("pause"))
        .button(can_change && !rests && has_letters, "Redrive", home(visit).join("redrive"))
        .button(can_change, "Alter", home(visit).join("alter"))
        .button(can_change, "Delete", home(visit).join("delete"));
    // A pattern delivers nothing itself.
    let charts = if delivery.topics.is_none() {
        history::delivery_charts(visit, &delivery.name).await
    } else {
        html! {}
    };
    Ok(page.refreshed().content(html! {
        @for each in &delivery.obstacles { (obstacle(each)) }
        @for each in delivery.matching.warnings() {
            @let next = html! { p { (each.effect) " Next: " (text::sentence(&each.next)) "." } };
            (parts::notice(Tone::Warning, &format!("{}.", text::sentence(&each.what)), next))
        }
        (stats(visit, delivery))
        (charts)
        @if delivery.topics.is_none() {
            p { small {
                "The charted lag can include offsets that were trimmed or expired before their delivery."
            } }
        }
        @if !delivery.matching.matches.is_empty() { (matches(visit, delivery)) }
        @if !delivery.misfits.is_empty() {
            (parts::section("Values that fit no column", html! { ul { @for it in &delivery.misfits { li { (it.to_string()) } } } }))
        }
        (parts::section("Definition", definition(visit, delivery)))
        @if let Some(all) = &delivery.topics { (topics(visit, all)) } @else { (partitions(visit, delivery)) }
    }))
}

fn obstacle(Obstacle { halt, since_ms, .. }: &Obstacle) -> Html {
    let (tone, state) = if halt.is_final { (Tone::Bad, "Stopped") } else { (Tone::Warning, "Retrying") };
    let next = html! {
        p { "Next: " (text::sentence(&halt.next)) "." }
        p.muted { "It first failed " (figures::ago(*since_ms)) "." }
    };
    parts::notice(tone, &format!("{state}: {}.", halt.cause), next)
}

fn stats(visit: &Visit, delivery: &Description) -> Html {
    let Description { counts, dead_letter_topic, .. } = delivery;
    let unit = figures::offset_unit(delivery.lag);
    let advanced = html! { (unit) @if let Some(ms) = delivery.advanced_ms { ", advanced " (figures::ago(ms)) } };
    let filtered = if delivery.options.has("filter") {
        "by a filter, or as tombstones"
    } else {
        "as tombstones, or by a former filter"
    };
    let missed = if delivery.options.has(Kind::Table.name()) {
        "offsets deleted before delivery; a table rollback can count them again"
    } else {
        "offsets deleted before delivery"
    };
    let letters = html! {
        "since its creation"
        @if counts.dead_letters > 0 && delivery.topics.is_none() && visit.caller.may(Operation::Read, Resource::Topic(dead_letter_topic)) {
            " · "
            a href=(visit.link("topics").join(dead_letter_topic).join("dead-letters").with("delivery", &delivery.name)) {
                @if delivery.letters_to_redrive > 0 { "up to " (figures::count(delivery.letters_to_redrive)) " to retry or discard" }
                @else { "Show them" }
            }
        }
    };
    html! {
        dl.stats {
            (parts::stat("Lag", cells::count(delivery.lag), advanced))
            (parts::stat("Delivered", figures::count(counts.records), figures::bytes(counts.bytes)))
            (parts::stat("Dead letters", figures::count(counts.dead_letters), letters))
            @if let Some(redrive) = &delivery.redrive { (parts::stat("Last redrive", redrive.state.name(), redrive.to_string())) }
            @if counts.filtered > 0 { (parts::stat("Filtered out", figures::count(counts.filtered), filtered)) }
            @if counts.skipped > 0 { (parts::stat("Missed", figures::count(counts.skipped), missed)) }
        }
    }
}

fn matches(visit: &Visit, delivery: &Description) -> Html {
    let option =
        |it: &MatchCount| html! { code { "--" (it.option) " " (text::line(it.value.as_bytes(), MAX_OPTION_BYTES)) } };
    let listing = Listing::new(visit, "matches", &delivery.matching.matches)
        .column(Column::text("Option", option))
        .column(Column::number("Matched", |it: &MatchCount| figures::count(it.matched)).sorted_by(|it| it.matched))
        .column(Column::number("Checked", |it: &MatchCount| figures::count(it.checked)));
    parts::section("Masks and filters", listing)
}

fn definition(visit: &Visit, delivery: &Description) -> Html {
    let code = |value: &str| html! { code { (text::line(value.as_bytes(), MAX_OPTION_BYTES)) } };
    html! {
        dl.facts {
            (parts::fact("Topic", source(visit, delivery)))
            @if let Some(parent) = &delivery.parent { (parts::fact("Pattern", parts::named(visit.link("deliveries"), parent))) }
            (parts::fact("Target", target(delivery)))
            @if let Some(place) = &delivery.place { (parts::fact("Location", code(place))) }
            (parts::fact("Runs as", text::name(&delivery.owner)))
            (parts::fact("Created", figures::time(delivery.created_ms)))
            @for (name, values) in delivery.options.0.iter().filter(|(_, values)| !values.is_empty()) {
                @let is_file = settings::flag(name).is_some_and(|flag| flag.takes == Takes::File);
                @let separator = if name == "filter" { " or " } else { ", " };
                @let shown = if is_file { "(given)".to_owned() } else { values.join(separator) };
                (parts::fact(&labels::option(name), code(&shown)))
            }
            @for name in delivery.options.0.keys().filter(|name| delivery.options.is_switched_on(name)) {
                (parts::fact(&labels::option(name), "on"))
            }
            @if let Some(remark) = delivery.matching.overruled_partitions() { (parts::fact("Table partitions", text::sentence(&remark))) }
        }
    }
}

fn topics(visit: &Visit, topics: &[PatternTopic]) -> Html {
    type Row = PatternTopic;
    let delivery =
        |it: &Row| html! { @if let Some(name) = &it.delivery { (parts::named(visit.link("deliveries"), name)) } };
    let listing = Listing::new(visit, "topics", topics)
        .column(Column::text("Topic", |it: &Row| parts::named(visit.link("topics"), &it.topic)))
        .column(Column::text("Delivery", delivery))
        .column(Column::text("State", |it: &Row| badge(it.status)).sorted_by(|it| it.status.name()))
        .column(Column::number("Delivered", |it: &Row| figures::count(it.counts.records)).minor())
        .column(Column::number("Ever failed", |it: &Row| figures::count(it.counts.dead_letters)).minor())
        .column(Column::number("Lag", |it: &Row| cells::count(it.lag)).sorted_by(|it| it.lag))
        .column(
            Column::text("Remarks", |it: &Row| html! { (text::line(it.remarks().as_bytes(), MAX_OPTION_BYTES)) })
                .minor(),
        );
    parts::section("Topics", listing)
}

fn partitions(visit: &Visit, delivery: &Description) -> Html {
    type Row = PartitionProgress;
    let is_held_up = |it: &Row| delivery.obstacles.iter().any(|obstacle| obstacle.partitions.contains(&it.partition));
    let index = |it: &Row| html! { (it.partition) @if is_held_up(it) { " " (parts::badge(Tone::Warning, "blocked")) } };
    let listing = Listing::new(visit, "partitions", &delivery.partitions)
        .column(Column::text("Partition", index).sorted_by(|it| it.partition))
        .column(Column::number("Broker", |it: &Row| figures::or_none(it.node)).sorted_by(|it| it.node))
        .column(Column::number("Next offset", |it: &Row| it.offset))
        .column(Column::number("Lag", |it: &Row| cells::count(it.lag)).sorted_by(|it| it.lag));
    parts::section("Partitions", listing)
}
