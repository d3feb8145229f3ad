//! One group: its verdict, its lag now, over time and by partition, and its members.

use std::collections::BTreeMap;

use maud::{Html, ToHtml, html};
use weir_admin::groups::omitted;
use weir_admin::groups::verdict::{GroupVerdict, Level};
use weir_admin::transactions::{Barriers, Standing};
use weir_client::host::DELIVERY_GROUP_PREFIX;
use weir_client::{GroupMember, TransactionDescription};
use weir_private::groups::{Group, PartitionLag, PartitionProgress, Pending};
use weir_private::rebalances::Timeline;
use weir_protocol::clock;
use weir_protocol::ids::TopicPartition;
use weir_protocol::ordered::Ordered;

use super::lookup::{self, Found};
use super::verdict::Details;
use super::{cells, home, page};
use crate::pages::history;
use crate::problem::Problem;
use crate::ui::figures::{self, or_none};
use crate::ui::{Column, Command, Listing, Reply, Tone, parts, text};
use crate::visit::Visit;

/// The least lag that fills its bar, so that a few records do not look alarming.
const FULL_BAR_RECORDS: u64 = 1_000;

/// A partition of one of the group's topics.
pub(super) struct Row<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) lag: Option<PartitionLag>,
    progress: Option<PartitionProgress>,
    pub(super) reader: Option<&'a GroupMember>,
    is_offline: bool,
}

impl<'a> Row<'a> {
    fn new((topic, partition): (&'a str, i32)) -> Self {
        Self { topic, partition, lag: None, progress: None, reader: None, is_offline: false }
    }

    fn records(&self) -> Option<u64> {
        self.lag?.records
    }

    fn age_ms(&self) -> Option<u64> {
        self.lag?.age_ms
    }

    fn end(&self) -> Option<i64> {
        self.lag.and_then(|it| it.end).or_else(|| self.progress?.end)
    }

    /// The time for which records have waited at the committed offset.
    fn waited_ms(&self) -> Option<u64> {
        self.progress.filter(|it| it.pending == Pending::Records && it.waited_ms >= 1000).map(|it| it.waited_ms)
    }
}

pub(crate) async fn show(visit: &Visit) -> Result<Reply, Problem> {
    let found = lookup::find(visit).await?;
    let group = &found.group;
    if group.is_queue() {
        return Ok(home(visit, group).into());
    }
    let (description, timeline, charts) =
        tokio::join!(found.description(visit), found.timeline(visit), history::group_charts(visit, &group.name));
    let timeline = visit.optional("rebalances", timeline).unwrap_or_default();
    let mut rows = rows(group, description.as_ref().map_or(&[], |it| &it.members));
    mark_offline(visit, &mut rows).await;
    let holder = holder(visit, &rows).await;
    let details = Details { group, rows: &rows, timeline: &timeline, holder: holder.as_ref(), now_ms: clock::now_ms() };
    let content = html! {
        div #verdict .stack { (details.render(visit)) }
        (stats(&found, &timeline, description.as_ref().map_or("", |it| &it.assignor)))
        (charts)
        (parts::section("Partitions", partitions(visit, &rows, GroupVerdict::of(group).as_ref())))
        @if let Some(description) = &description {
            (parts::section("Members", cells::members(visit, &description.members, no_members(group))))
        }
    };
    Ok(page(visit, group, "").refreshed().content(content).into())
}

/// The partitions that the coordinator reports, and those that have a reader.
fn rows<'a>(group: &'a Group, members: &'a [GroupMember]) -> Vec<Row<'a>> {
    let mut rows = BTreeMap::new();
    for of_topic in &group.topics {
        for lag in &of_topic.partitions {
            let key = (of_topic.topic.as_str(), lag.partition);
            rows.insert(key, Row { lag: Some(*lag), ..Row::new(key) });
        }
        for progress in &of_topic.progress {
            let key = (of_topic.topic.as_str(), progress.partition);
            rows.entry(key).or_insert(Row::new(key)).progress = Some(*progress);
        }
    }
    // A classic group's assignment also names topics that the user may not see.
    let is_visible = |it: &&TopicPartition| group.topics.binary_search_by(|lag| (*lag.topic).cmp(&it.topic)).is_ok();
    for member in members {
        for assigned in member.partitions.iter().filter(is_visible) {
            let key = (&*assigned.topic, assigned.partition.get());
            rows.entry(key).or_insert(Row::new(key)).reader = Some(member);
        }
    }
    rows.into_values().collect()
}

/// Marks the partitions without a leader. The metadata still name a stopped leader if no other replica can lead.
async fn mark_offline(visit: &Visit, rows: &mut [Row<'_>]) {
    if rows.is_empty() {
        return;
    }
    let client = visit.client();
    let topics = Vec::from_iter(rows.iter().map(|row| row.topic).into_set());
    let metadata = client.refresh(Some(topics.as_slice()), false).await.unwrap_or_else(|_| client.metadata());
    for row in rows {
        let place = TopicPartition::new(row.topic, row.partition);
        let known = metadata.partition(&place.topic, place.partition);
        row.is_offline = known.is_some_and(|it| it.leader.is_none_or(|id| it.offline_replicas.contains(&id)));
    }
}

/// The oldest open transaction in a partition where the group waits at the last stable offset.
async fn holder(visit: &Visit, rows: &[Row<'_>]) -> Option<TransactionDescription> {
    let place = |row: &Row<'_>| Some((TopicPartition::new(row.topic, row.partition), row.lag?.offset));
    let mut places = rows.iter().filter(|row| row.records() > Some(0)).filter_map(place).into_map();
    if places.is_empty() {
        return None;
    }
    let open = lookup::transactions(visit).await;
    let shared = open.iter().flat_map(|it| &it.partitions).filter(|it| places.contains_key(it)).cloned().into_set();
    let barriers = visit.optional("last stable offsets", Barriers::ask(visit.client(), shared).await)?;
    places.retain(|partition, offset| barriers.standing(partition, *offset) == Some(Standing::Waiting));
    open.into_iter().find(|transaction| transaction.partitions.iter().any(|it| places.contains_key(it)))
}

fn stats(Found { group, coordinator, .. }: &Found, timeline: &Timeline, assignor: &str) -> Html {
    let last_commit = or_none(timeline.last_commit_ms.map(figures::ago));
    let offsets = figures::offset_unit(group.records());
    let unit = match omitted::uncommitted(group) {
        0 => format!("{offsets} not committed"),
        count => format!("{offsets}; omits {} without a commit", figures::counted(count, "partition")),
    };
    let assignor = html! { @if !assignor.is_empty() { "assignor " (text::name(assignor)) } };
    html! {
        dl.stats {
            (parts::stat("Lag", cells::lag(group), unit))
            (parts::stat("Time lag", cells::time_lag(group), "age of the next record"))
            (parts::stat("Members", figures::count(group.members), assignor))
            (parts::stat("Last commit", last_commit, format!("coordinated by broker {coordinator}")))
        }
    }
}

fn partitions(visit: &Visit, rows: &[Row<'_>], verdict: Option<&GroupVerdict>) -> Html {
    let verdict_on = |row: &Row<'_>| {
        verdict.filter(|it| it.place.as_ref().is_some_and(|at| at.topic == row.topic && at.partition == row.partition))
    };
    let topic = |row: &Row<'_>| {
        html! {
            (parts::named(visit.link("topics"), row.topic))
            @if row.is_offline {
                " " span title="No leader: the end and the lag are the last known." { (parts::badge(Tone::Bad, "offline")) }
            }
            @if let Some(verdict) = verdict_on(row).filter(|it| it.level >= Level::Slow) { " " (cells::verdict(verdict)) }
        }
    };
    let most = rows.iter().filter_map(Row::records).max().unwrap_or(0);
    let lag = |row: &Row<'_>| {
        let tone = verdict_on(row).map_or(Tone::Plain, |it| cells::tone(it.level));
        html! {
            (cells::count(row.records()))
            @if most > 0 && rows.len() > 1 {
                " " (parts::meter(tone, row.records().unwrap_or(0) as f64 / most.max(FULL_BAR_RECORDS) as f64))
            }
        }
    };
    let reader = |row: &Row<'_>| or_none(row.reader.map(cells::member_name).as_deref().map(text::name));
    Listing::new(visit, "partitions", rows)
        .column(Column::text("Topic", topic))
        .column(Column::number("Partition", |row: &Row<'_>| row.partition))
        .column(Column::text("Member", reader).minor())
        .column(Column::number("Committed", |row: &Row<'_>| or_none(row.lag.map(|it| it.offset))).minor())
        .column(Column::number("End", |row: &Row<'_>| or_none(row.end())).minor())
        .column(Column::number("Lag", lag).sorted_by(Row::records))
        .column(Column::number("Time lag", |row: &Row<'_>| cells::span(row.age_ms())).sorted_by(Row::age_ms))
        .column(Column::number("Unmoved for", |row: &Row<'_>| cells::span(row.waited_ms())).sorted_by(Row::waited_ms))
        .to_html()
}

fn no_members(group: &Group) -> Html {
    if group.name.starts_with(DELIVERY_GROUP_PREFIX) {
        return parts::empty("No members", "This group belongs to a delivery. No consumer can join it.", "");
    }
    let topic = group.topics.first().map_or("TOPIC", |lag| &lag.topic);
    let command = Command::new("consume").word(topic).option("group", &group.name);
    parts::empty(
        "No members",
        "Consumers that assign their own partitions may be reading: they are not members. This command joins the \
         group, and moves its offsets.",
        command,
    )
}
