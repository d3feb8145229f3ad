//! One queue: its records in numbers and over time, the record that blocks each partition, and its consumers.

use std::cmp::Reverse;
use std::time::Duration;

use maud::{Html, ToHtml, html};
use weir_admin::groups::omitted;
use weir_admin::queues::count::Count;
use weir_admin::queues::dead_letters::Owner;
use weir_admin::queues::description::Counts;
use weir_admin::queues::readers::bookmark_owner;
use weir_admin::queues::share_offsets::share_offsets;
use weir_admin::search::{Bound, MAX_MEMORY_BYTES, Query, Search};
use weir_client::GroupMember;
use weir_client::host::Resource;
use weir_private::groups::{Blocker, Group, PartitionLag, Wait};
use weir_protocol::acl::Operation;
use weir_protocol::ordered::Ordered;

use super::{CUT_BYTES, dead_letter_topic, find, sum, unsent, waiting};
use crate::pages::groups::lookup::Found;
use crate::pages::groups::{self, cells};
use crate::pages::{history, records};
use crate::problem::Problem;
use crate::ui::{Column, Command, Listing, Page, Tone, figures, parts, text};
use crate::visit::Visit;

/// Most records whose values are read for the page. The other rows link to theirs.
const MAX_PREVIEWS: usize = 8;
const PREVIEW_PATIENCE: Duration = Duration::from_secs(1);
/// The note below the figures of queues.
pub(super) const COUNTING: &str = "“Waiting” counts offsets, which may include transaction markers and compacted records. \
                                   A record that is not due yet counts as waiting, and in the time lag, until a consumer \
                                   reaches it. Clients over HTTP are not counted as consumers.";

struct Row<'a> {
    topic: &'a str,
    lag: PartitionLag,
    blocker: Option<&'a Blocker>,
    preview: Html,
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let found = find(visit).await?;
    if let Some(owner) = bookmark_owner(&visit.admin(), &found.group.name).await {
        return Ok(bookmark(visit, &found.group.name, owner));
    }
    let (queue, mut rows) = (&found.group, rows(&found));
    let (description, dead, missed, charts, previews) = tokio::join!(
        found.description(visit),
        dead(visit, queue),
        missed(visit, queue),
        history::group_charts(visit, &queue.name),
        add_previews(visit, &mut rows),
    );
    if queue.has_hidden_topics {
        visit.note_gap("This page lacks the queue’s figures in topics that you may not describe.".to_owned());
    }
    visit.optional("values of the first records", previews);
    let dead = visit.optional("dead letters", dead);
    let dead_remark = match dead {
        None => "not known",
        Some(None) => "the queue has no topic for them",
        Some(Some(count)) if count.is_exact => "to retry or discard",
        Some(Some(_)) => "at most",
    };
    let dead = dead.flatten();
    let missed = visit.optional("count of missed records", missed).filter(|count| *count > 0);
    let members = description.as_ref().map_or(&[][..], |it| &it.members);
    let consume = Command::new("consume").option("queue", &queue.name);
    let no_consumers =
        parts::empty("No consumers", "This command takes records off the queue, and prints them.", consume);
    let bounded = |count| cells::bounded_count(count, omitted::in_group(queue));
    let content = html! {
        @if let Some(sentence) = trouble(queue, &rows) {
            div #verdict { (parts::notice(Tone::Warning, &sentence, "")) }
        }
        dl.stats {
            (parts::stat("Waiting", bounded(waiting(queue)), "for a consumer to look at"))
            (parts::stat("Held", bounded(sum(queue, |it| it.held)), "by consumers"))
            (parts::stat("Delayed", bounded(sum(queue, |it| it.delayed)), "so far, for a time or a key"))
            (parts::stat("Dead letters", cells::count(dead.map(|it| it.letters.unsigned_abs())), dead_remark))
            @if missed.is_some() { (parts::stat("Missed", bounded(missed), "offsets lost to retention or a trim")) }
            (parts::stat("Time lag", cells::time_lag(queue), "age of the oldest not known to be delayed"))
        }
        small { (COUNTING) }
        (charts)
        (parts::section_with("Partitions", "each with its first unfinished record", partitions(visit, &rows, members)))
        @if description.is_some() { (parts::section("Consumers", cells::members(visit, members, no_consumers))) }
    };
    Ok(groups::page(visit, queue, "").refreshed().content(content))
}

/// The offsets that were deleted before they were finished, since the queue was last purged or reset.
async fn missed(visit: &Visit, queue: &Group) -> Result<u64, Problem> {
    let offsets = share_offsets(&visit.admin(), &queue.name).await?;
    let total = Counts::total(offsets.values().map(|progress| Counts::new(progress, None)));
    Ok(total.missed.map_or(0, i64::unsigned_abs))
}

fn bookmark(visit: &Visit, name: &str, owner: Owner<'_>) -> Page {
    let link = match owner {
        Owner::Queue(queue) => parts::named(visit.link("queues"), queue),
        Owner::Topic(topic) => parts::named(visit.link("topics"), topic),
    };
    let purpose = format!("This group remembers which dead letters of {owner} are settled. It must have no consumers.");
    Page::new(name).below("Queues", visit.link("queues")).content(parts::empty("Not a queue", &purpose, link))
}

/// The partitions, first those whose first record has failed most often, or is oldest.
fn rows(Found { group, blockers, .. }: &Found) -> Vec<Row<'_>> {
    let blockers = blockers.iter().map(|it| ((it.topic.as_str(), it.partition), it)).into_map();
    let lags = group.topics.iter().flat_map(|it| it.partitions.iter().map(|lag| (it.topic.as_str(), *lag)));
    let rows = lags.map(|(topic, lag)| Row {
        topic,
        lag,
        blocker: blockers.get(&(topic, lag.partition)).copied(),
        preview: html! {},
    });
    let mut rows: Vec<_> = rows.collect();
    rows.sort_by_key(|row| Reverse((row.first().is_some(), row.blocker.map_or(0, |it| it.deliveries), row.lag.age_ms)));
    rows
}

impl Row<'_> {
    /// The offset of the first unfinished record. The leader's word is newer than the coordinator's.
    fn first(&self) -> Option<i64> {
        self.blocker.map(|it| it.offset).or((self.lag.records > Some(0)).then_some(self.lag.offset))
    }

    fn state(&self, members: &[GroupMember]) -> Html {
        let (tone, label, detail) = match self.blocker.map(|it| &it.wait) {
            None if self.first().is_none() => return figures::NONE.to_html(),
            None | Some(Wait::Fetch) => (Tone::Plain, "Waiting", String::new()),
            Some(Wait::Verdict { member, left_ms }) => {
                let known = members.iter().find(|it| Some(&it.id) == member.as_ref());
                let holder = known.map(|it| format!("{} at {}", it.client_id, it.host)).or_else(|| member.clone());
                let holder = holder.as_deref().unwrap_or("a client over HTTP");
                (Tone::Good, "Held", format!("by {holder}, {} left", cells::span(Some(*left_ms))))
            }
            Some(Wait::Delay { left_ms }) => (Tone::Plain, "Delayed", format!("{} left", cells::span(Some(*left_ms)))),
            Some(Wait::DeadLetter) => (Tone::Bad, "Failed", "its dead letter is not written yet".to_owned()),
        };
        let failures = self.blocker.map_or(0, |it| it.deliveries);
        html! {
            (parts::badge(tone, label))
            @if failures > 0 { " " (parts::badge(Tone::Warning, &figures::counted(failures, "failure"))) }
            @if !detail.is_empty() { small.muted { (text::name(&detail)) } }
        }
    }
}

fn trouble(queue: &Group, rows: &[Row<'_>]) -> Option<String> {
    if queue.members == 0 && waiting(queue) > Some(0) && sum(queue, |it| it.held) == Some(0) {
        return Some("Records are waiting, and the queue has no consumers.".to_owned());
    }
    let Blocker { topic, partition, offset, deliveries, .. } = rows.first()?.blocker.filter(|it| it.deliveries > 0)?;
    let times = figures::counted(deliveries, "time");
    Some(format!("The record at offset {offset} of {topic}-{partition} has failed {times}, and is still unfinished."))
}

async fn dead(visit: &Visit, queue: &Group) -> Result<Option<Count>, Problem> {
    let Some(topic) = dead_letter_topic(visit, queue).await? else { return Ok(None) };
    let letters = unsent(visit, &topic, Owner::Queue(&queue.name)).await?;
    let bound = letters.upper_bound();
    if bound.is_exact || !visit.caller.may(Operation::Read, Resource::Topic(&topic)) {
        return Ok(Some(bound));
    }
    let _memory = visit.memory.charge(MAX_MEMORY_BYTES)?;
    Ok(Some(letters.count_of(&visit.admin(), &queue.name).await))
}

async fn add_previews(visit: &Visit, rows: &mut [Row<'_>]) -> Result<(), Problem> {
    for row in rows.iter_mut().take(MAX_PREVIEWS) {
        let is_readable = row.lag.end.is_some() && visit.caller.may(Operation::Read, Resource::Topic(row.topic));
        let Some(offset) = row.first().filter(|_| is_readable) else { continue };
        let _memory = visit.memory.charge(MAX_MEMORY_BYTES)?;
        let query = Query {
            partitions: vec![row.lag.partition],
            from: Bound::Offset(offset),
            until: Some(Bound::Offset(offset.saturating_add(1))),
            uncommitted: true,
            cut_bytes: Some(CUT_BYTES),
            ..Query::new(row.topic)
        };
        let found = Search::start(visit.client(), query, None).await?.page(1, PREVIEW_PATIENCE).await?;
        row.preview = records::previews(visit, row.topic, &found).await.pop().unwrap_or_default();
    }
    Ok(())
}

fn partitions(visit: &Visit, rows: &[Row<'_>], members: &[GroupMember]) -> Html {
    let offset = |row: &Row<'_>| match row.first() {
        Some(offset) => html! { a href=(visit.record_link(row.topic, row.lag.partition, offset)) { (offset) } },
        None => figures::NONE.to_html(),
    };
    Listing::new(visit, "partitions", rows)
        .column(Column::text("Topic", |row: &Row<'_>| parts::named(visit.link("topics"), row.topic)))
        .column(Column::number("Partition", |row: &Row<'_>| row.lag.partition))
        .column(Column::number("Offset", offset))
        .column(Column::text("State", |row: &Row<'_>| row.state(members)))
        .column(Column::text("Value", |row: &Row<'_>| row.preview.clone()).minor())
        .column(
            Column::number("Unfinished", |row: &Row<'_>| cells::count(row.lag.records)).sorted_by(|it| it.lag.records),
        )
        .column(Column::number("Time lag", |row: &Row<'_>| cells::span(row.lag.age_ms)).minor())
        .to_html()
}
