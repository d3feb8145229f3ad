//! `weir queue describe`.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use weir_admin::finding::counted;
use weir_admin::queues::dead_letters;
use weir_admin::queues::description::{Counts, Dead, Partition, QueueDescription};
use weir_admin::setting::{ConfigSource, Setting};
use weir_admin::text::shell::quoted;
use weir_client::{Admin, GroupMember};
use weir_protocol::ordered::Ordered;

use super::state::{EARLY_COUNT, cells, remark_on_omitted};
use crate::admin::queue_lookup;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, words};

/// The settings that are shown even if they are not set on the group.
const ALWAYS_SHOWN: [&str; 3] =
    ["share.delivery.count.limit", "share.record.lock.duration.ms", "share.retention.hold.enable"];

/// Show a queue's waiting, held and dead records, its consumers and its settings.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir queue describe jobs", "weir queue describe jobs -o json"])]
pub(super) struct Arguments {
    /// Its name.
    #[arg(add = candidates::queues())]
    name: String,
}

#[derive(Debug, Serialize)]
struct Described<'a> {
    name: &'a str,
    #[serde(flatten)]
    counts: Counts,
    #[serde(flatten)]
    dead: Dead,
    dead_letter_topic: Option<&'a str>,
    partitions: &'a [Partition],
    consumers: Vec<Consumer>,
    /// The lock, the limit of deliveries, and everything that is set on the group.
    settings: BTreeMap<&'a str, Option<&'a str>>,
}

#[derive(Debug, Serialize)]
struct Consumer {
    id: String,
    client_id: String,
    host: String,
    /// Number of partitions that it takes records from.
    partitions: usize,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    queue_lookup::refuse_reading_bookmark(admin, name).await?;
    let group = queue_lookup::existing(admin, name).await?;
    let state = QueueDescription::ask(admin, name).await;
    let is_shown = |it: &&Setting| it.source == ConfigSource::Group || ALWAYS_SHOWN.contains(&&*it.name);
    let settings: Vec<&Setting> = state.settings.iter().filter(is_shown).collect();
    let consumer = |it: GroupMember| Consumer {
        id: it.id,
        client_id: it.client_id,
        host: it.host,
        partitions: it.partitions.len(),
    };
    let described = Described {
        name,
        counts: state.total(),
        dead: state.dead,
        dead_letter_topic: dead_letters::topic_in(&state.settings),
        partitions: &state.partitions,
        consumers: group.members.into_iter().map(consumer).collect(),
        settings: settings.iter().map(|it| (&*it.name, it.value.as_deref())).into_map(),
    };
    match format {
        Format::Json => output::print_json(&described)?,
        Format::Table => {
            let rows = settings.iter().map(|it| [it.name.clone(), it.shown()]);
            let settings = output::table([words("CONFIG"), words("VALUE")], rows);
            let was_answered = state.failures.is_empty();
            let (head, partitions) = (described.head(was_answered), described.partitions_table(was_answered));
            let head = if state.may_count_early() { format!("{head}\n{EARLY_COUNT}") } else { head };
            output::print(&[head, partitions, described.consumers_table(), settings].join("\n\n"))?;
        }
    }
    remark_on_omitted(&state, name);
    CommandError::all_of(state.failures)
}

impl Described<'_> {
    /// The sums in words. An absent dead-letter topic is known to be absent only if every question `was_answered`.
    fn head(&self, was_answered: bool) -> String {
        let Counts { waiting, held, delayed, dying, oldest_age_ms, missed, unreadable_due_times } = self.counts;
        let numbers = [(waiting, "waiting"), (held, "held"), (delayed, "delayed")];
        let numbers = numbers.into_iter().filter_map(|(count, word)| Some(format!("{} {word}", count?)));
        let numbers = numbers.chain(self.dead.count().map(|count| format!("{count} dead")));
        let [.., oldest] = cells(&self.counts);
        let oldest = oldest_age_ms.map(|_| format!("the oldest is {oldest} old"));
        let mut lines = vec![format!("queue {}", self.name), numbers.chain(oldest).collect::<Vec<_>>().join(", ")];
        lines.extend(match (self.dead_letter_topic, self.dead.dead) {
            (Some(topic), Some(1..)) => Some(format!(
                "dead letters are in topic {topic}; `weir queue redrive {name}` retries them, and \
                 `weir dead-letter list --queue {name}` lists them",
                name = quoted(self.name)
            )),
            (Some(topic), None) if was_answered => Some(format!("its dead-letter topic {topic} does not exist")),
            (None, _) if was_answered => {
                Some("records that are rejected or reach the delivery limit are dropped".to_owned())
            }
            _ => None,
        });
        let warnings = [
            (dying, "dead letter", "still to be written; if that lasts, `weir health` shows why"),
            (missed, "unfinished record", "lost to retention or a trim"),
            (
                unreadable_due_times,
                "record",
                "not delayed, because a due time must be ISO 8601, or seconds or milliseconds since 1970",
            ),
        ];
        for (count, word, rest) in warnings {
            let count = count.and_then(|count| usize::try_from(count).ok()).filter(|count| *count > 0);
            lines.extend(count.map(|count| format!("{} {rest}", counted(count, word))));
        }
        lines.retain(|line| !line.is_empty());
        lines.join("\n")
    }

    fn partitions_table(&self, was_answered: bool) -> String {
        if self.partitions.is_empty() {
            let remedy = was_answered.then(|| format!("\n{}", queue_lookup::without_topic(self.name)));
            return format!("it has no start offset in any topic{}", remedy.unwrap_or_default());
        }
        let [partition, start, waiting, held, delayed, oldest] =
            ["PARTITION", "START", "WAITING", "HELD", "DELAYED", "OLDEST"].map(numbers);
        let row = |it: &Partition| {
            let [waiting, held, delayed, oldest] = cells(&it.counts);
            let start = output::or_dash(it.start_offset);
            [it.topic.clone(), it.partition.to_string(), start, waiting, held, delayed, oldest]
        };
        output::table(
            [words("TOPIC"), partition, start, waiting, held, delayed, oldest],
            self.partitions.iter().map(row),
        )
    }

    fn consumers_table(&self) -> String {
        if self.consumers.is_empty() {
            return "it has no consumers".to_owned();
        }
        let row = |it: &Consumer| [it.id.clone(), it.client_id.clone(), it.host.clone(), it.partitions.to_string()];
        let columns = [words("CONSUMER"), words("CLIENT"), words("HOST"), numbers("PARTITIONS")];
        output::table(columns, self.consumers.iter().map(row))
    }
}
