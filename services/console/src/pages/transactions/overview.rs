//! One transaction: its producer, the offsets that it keeps from readers, and the place of each of those readers.

use std::cmp::Reverse;

use maud::{Html, ToHtml, html};
use weir_admin::groups::positions::Positions;
use weir_admin::transactions::{Barriers, Standing};
use weir_client::host::Resource;
use weir_private::groups::Group;
use weir_protocol::acl::Operation;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::{ONGOING, find, open_ms, readers, state, topics_of};
use crate::pages::groups::cells;
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Listing, Page, Tone, parts, text};
use crate::visit::Visit;

/// Most groups whose offsets are asked for.
const MAX_PLACED: usize = 500;
const READERS_REMARK: &str = "by their committed offsets; only read_committed consumers are blocked";
const SHARED_BARRIER: &str =
    "Both tables go by the oldest open transaction of each partition, which may be another one.";

struct Reader {
    group: Group,
    standing: Option<Standing>,
}

pub(crate) async fn show(visit: &Visit) -> Result<Page, Problem> {
    let transaction = find(visit).await?;
    let (id, topics, asked) =
        (&transaction.id, topics_of(&transaction), transaction.partitions.iter().cloned().into_set());
    let (barriers, groups) = tokio::join!(Barriers::ask(visit.client(), asked), readers(visit, &topics));
    let barriers = visit.optional("last stable offsets", barriers).unwrap_or_default();
    if !barriers.leaderless().is_empty() {
        let partitions = figures::counted(barriers.leaderless().len(), "partition");
        visit.note_gap(format!("This page lacks the last stable offsets of {partitions} without a leader."));
    }
    let readers = placed(visit, groups, &barriers).await;
    let content = html! {
        dl.facts {
            (parts::fact("Open for", cells::span(open_ms(&transaction))))
            (parts::fact("Timeout", figures::span(transaction.timeout_ms.into())))
            (parts::fact("Client", or_none(transaction.client.as_deref().map(text::name))))
            (parts::fact("Producer", format!("id {}, epoch {}", transaction.producer_id, transaction.producer_epoch)))
        }
        @if transaction.is_unfinished() {
            (parts::section_with("Readers", READERS_REMARK, reader_table(visit, &readers)))
            (parts::section("Partitions", partition_table(visit, &transaction.partitions, &barriers)))
            p.muted { (SHARED_BARRIER) }
        } @else {
            (parts::empty("No open transaction", "This producer blocks no consumer.", ""))
        }
    };
    let can_abort = transaction.state == ONGOING && visit.can_change(Operation::Write, Resource::TransactionalId(id));
    let page = Page::new(id).below("Transactions", visit.link("transactions")).remark(state(&transaction));
    Ok(page.button(can_abort, "Abort", visit.link("transactions").join(id).join("abort")).refreshed().content(content))
}

/// The groups with their places, the most affected first.
async fn placed(visit: &Visit, mut groups: Vec<Group>, barriers: &Barriers) -> Vec<Reader> {
    groups.sort_by_key(|group| Reverse(group.members));
    let asked: Vec<_> = groups.iter().take(MAX_PLACED).map(|group| (group.name.as_str(), group.is_queue())).collect();
    let mut positions = Positions::ask(&visit.admin(), asked.into_iter()).await;
    let reader = |group: Group| {
        let offsets = positions.remove(&group.name).and_then(Result::ok).unwrap_or_default().offsets;
        let standing = offsets.iter().filter_map(|(partition, offset)| barriers.standing(partition, *offset)).max();
        // The group may be blocked in a partition without a leader.
        let is_known = !barriers.leaderless().iter().any(|partition| offsets.contains_key(partition));
        Reader { group, standing: standing.filter(|it| is_known || *it == Standing::Waiting) }
    };
    let mut readers: Vec<_> = groups.into_iter().map(reader).collect();
    readers.sort_by_key(|reader| Reverse(reader.standing));
    readers
}

fn reader_table(visit: &Visit, readers: &[Reader]) -> Html {
    let effect = |reader: &Reader| match reader.standing {
        Some(Standing::Waiting) if reader.group.members == 0 => parts::badge(Tone::Plain, "Reached, no members"),
        Some(Standing::Waiting) => parts::badge(Tone::Warning, "Blocked"),
        Some(Standing::Before) => parts::badge(Tone::Plain, "Not reached yet"),
        Some(Standing::Beyond) => parts::badge(Tone::Plain, "Already past it"),
        None => parts::badge(Tone::Plain, "Not known"),
    };
    Listing::new(visit, "readers", readers)
        .column(Column::text("Group", |it: &Reader| cells::name(visit, &it.group)))
        .column(Column::text("Effect", effect))
        .column(Column::number("Members", |it: &Reader| figures::count(it.group.members)).minor())
        .column(Column::number("Lag", |it: &Reader| cells::lag(&it.group)))
        .column(Column::number("Time lag", |it: &Reader| cells::time_lag(&it.group)).minor())
        .to_html()
}

fn partition_table(visit: &Visit, partitions: &[TopicPartition], barriers: &Barriers) -> Html {
    let withheld = |it: &TopicPartition| barriers.withheld(it).map(|offsets| offsets.end.abs_diff(offsets.start));
    Listing::new(visit, "partitions", partitions)
        .column(Column::text("Topic", |it: &TopicPartition| parts::named(visit.link("topics"), &it.topic)))
        .column(Column::number("Partition", |it: &TopicPartition| it.partition.get()))
        .column(Column::number("Readers stop at", |it| or_none(barriers.withheld(it).map(|offsets| offsets.start))))
        .column(Column::number("Offsets withheld", move |it| cells::count(withheld(it))).sorted_by(withheld))
        .to_html()
}
