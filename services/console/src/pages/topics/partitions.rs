//! The partitions of a topic, those in trouble first.

use std::cmp::Reverse;

use maud::{Html, html};
use weir_client::host::Resource;
use weir_private::topics::{Replica, State};
use weir_protocol::acl::Operation;

use super::survey::{Partition, Survey};
use super::{badges, can_change, link, page, storage, tone_and_word};
use crate::pages::cluster::roster;
use crate::problem::Problem;
use crate::ui::figures::{self, NONE, or_none};
use crate::ui::{Column, Listing, Page, Tone, parts};
use crate::visit::Visit;

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let Survey { topic, mut partitions } = Survey::take(visit).await?;
    partitions.sort_by_key(|it| Reverse(it.state().unwrap_or(State::Offline)));
    let state = |it: &Partition| {
        let (tone, word) = it.state().map_or((Tone::Warning, "no answer"), tone_and_word);
        parts::badge(tone, word)
    };
    let leader = |it: &Partition| match it.metadata.leader {
        Some(id) => roster::link(visit, id, &format!("Broker {id}")),
        None => html! { (NONE) },
    };
    let next_pass = |it: &Partition| Some(storage::next_pass(&it.leader()?.cleaning.as_ref()?.next_pass));
    let has_passes = partitions.iter().any(|it| next_pass(it).is_some());
    let listing = Listing::new(visit, "partitions", &partitions)
        .column(Column::text("Partition", |it: &Partition| it.index.get()).sorted_by(|it| it.index))
        .column(Column::text("State", state))
        .column(Column::text("Leader", leader).sorted_by(|it| it.metadata.leader))
        .column(Column::text("Replicas", replicas))
        .column(of_leader("Start", |it| Some(it.offsets.as_ref()?.start), |it| it.to_string()).minor())
        .column(of_leader("End", |it| Some(it.offsets.as_ref()?.end), |it| it.to_string()).minor())
        .column(of_leader("Offset count", |it| it.offsets.as_ref().map(|it| it.end - it.start), figures::count).minor())
        .column(of_leader("On disk", |it| Some(it.disk_bytes), figures::bytes))
        .column_if(topic.is_tiered, of_leader("In bucket", |it| Some(it.uploaded?.size_bytes), figures::bytes).minor())
        .column_if(topic.is_tiered, of_leader("To upload", storage::to_upload, figures::count).minor())
        .column_if(has_passes, Column::text("Next compaction", |it| or_none(next_pass(it))).minor())
        .tools(html! {
            span.muted { "Offsets and sizes are those of each leader." }
            @if can_change(visit, Operation::Alter) { a.button href=(link(visit).join("grow")) { "Add partitions" } }
            @if visit.can_change(Operation::Alter, Resource::Cluster) {
                a.button href=(link(visit).join("replicas")) { "Change replicas" }
            }
        });
    Ok(page(visit, "partitions").remark(badges(&topic)).refreshed().content(listing))
}

fn replicas(Partition { metadata, .. }: &Partition) -> Html {
    html! {
        @for id in &metadata.replicas {
            @if metadata.offline_replicas.contains(id) {
                (parts::badge(Tone::Bad, &format!("{id} is down")))
            } @else if metadata.isr.contains(id) {
                (parts::badge(Tone::Plain, &id.to_string()))
            } @else {
                (parts::badge(Tone::Warning, &format!("{id} lags")))
            }
            " "
        }
    }
}

fn of_leader<'a, T: Ord + 'a>(
    title: &'static str,
    value: fn(&Replica) -> Option<T>,
    text: fn(T) -> String,
) -> Column<'a, Partition> {
    let value = move |partition: &Partition| partition.leader().and_then(value);
    Column::number(title, move |it| or_none(value(it).map(text))).sorted_by(value)
}
