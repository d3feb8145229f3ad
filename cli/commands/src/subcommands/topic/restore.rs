//! `weir topic restore`: brings a deleted or trimmed topic back. It undoes the deletion if it can; otherwise it takes the
//! topic from a backup, and then the offsets of its groups.

use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use weir_admin::brokers::Unanswered;
use weir_admin::text::timestamp;
use weir_admin::topics::restore::{self, GroupOutcome};
use weir_admin::undo;
use weir_client::{Admin, Isolation, OffsetSpec};
use weir_private::topic_restore::{Change, Committed, Offsets, RestoreTopic, Restored};
use weir_private::undo::{Change as Undoable, Kind, Placement};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use crate::admin::topic_lookup::{self, until_usable};
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::backup_time;
use crate::input::help::examples;
use crate::input::name_value::NameValue;
use crate::losses::NameTaken;
use crate::output::{self, Format, numbers};

/// Time for which the command waits until the leaders serve the restored offsets.
const SERVED_WITHIN: Duration = Duration::from_secs(10);

/// Interval of the look at the leaders' starts.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Restore a deleted or trimmed topic with its offsets: as `weir undo` does, or else from a backup in the bucket.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir topic restore orders",
    "weir topic restore orders --at 2h --as orders-before",
])]
pub(super) struct Arguments {
    /// The topic's name in the backup.
    name: String,
    /// Use the newest backup of this time or before: a time such as 2026-01-02T03:04:05Z, or an age such as 2h. By
    /// default it is the newest backup that has a deleted topic of this name.
    #[arg(long, value_name = "TIME", value_parser = backup_time::parse)]
    at: Option<i64>,
    /// Restore it as a new topic of this name.
    #[arg(long = "as", value_name = "NEW")]
    new_name: Option<String>,
    /// A config that replaces the backup's in a new topic, such as retention.ms=30d; may be given many times.
    #[arg(long = "config", short = 'c', value_name = "NAME=VALUE", add = candidates::topic_settings("="))]
    configs: Vec<NameValue>,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot restore topic {name}: {source}")]
struct NotRestored {
    name: String,
    source: Unanswered,
}

impl Failure for NotRestored {
    fn hint(&self) -> Option<String> {
        match self.source {
            Unanswered::Refused(_) => None,
            Unanswered::Closed => Some("a restore needs brokers of Weir, in the release of this program".to_owned()),
            _ => Some("the restore may continue; it is safe to run the command again".to_owned()),
        }
    }
}

/// The output of `-o json`.
#[derive(Debug, Serialize)]
struct Report {
    topic: String,
    restored_from: String,
    /// Null if the deletion was undone.
    backup: Option<String>,
    change: Change,
    partitions: Vec<Offsets>,
    missing: Vec<Offsets>,
    groups: Vec<Group>,
    /// Further facts, in words.
    notes: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Group {
    group: String,
    #[serde(flatten)]
    outcome: GroupOutcome,
    /// Its offsets in the backup.
    offsets: Vec<Committed>,
}

pub(super) async fn run(admin: &Admin, arguments: Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { name, at, new_name, configs } = arguments;
    if at.is_none()
        && configs.is_empty()
        && let Some(change) = last_deletion(admin, &name, new_name.is_some()).await
    {
        return undo(admin, &change, (name, new_name), format).await;
    }
    let configs = configs.into_iter().map(|config| (config.name, config.value)).collect();
    let asked = RestoreTopic { name: name.clone(), at_ms: at, new_name, configs };
    let topic = asked.target().to_owned();
    let restored = restore::restore(admin.client(), asked).await;
    let restored = restored.map_err(|source| NotRestored { name: name.clone(), source })?;
    let mut report = Report {
        notes: notes(&restored),
        topic,
        restored_from: name,
        backup: Some(timestamp::format(restored.backup_ms)),
        change: restored.change,
        partitions: restored.offsets,
        missing: restored.missing,
        groups: Vec::new(),
    };
    until_usable(admin, &report.topic).await;
    restore_groups(admin, &mut report).await;
    if !is_served(admin, &report).await {
        let note = "not every partition serves these offsets yet; `weir topic offsets` and `weir health` show more";
        report.notes.push(note.to_owned());
    }
    print(&report, format)
}

/// The newest change of the topic, if its undo brings all its records back. Only a deleted topic can get another name.
async fn last_deletion(admin: &Admin, name: &str, is_renamed: bool) -> Option<Undoable> {
    let change = undo::list(admin.client(), Some(name)).await.ok()?.changes.into_iter().next()?;
    let restores = match change.kind {
        // The end of a compaction may be an earlier restore.
        Kind::Retention { was_compacted } => !was_compacted,
        _ => change.records > Some(0),
    };
    let is_whole = change.removed_records == 0 && restores;
    (is_whole && (!is_renamed || matches!(change.kind, Kind::Topic { .. }))).then_some(change)
}

async fn undo(
    admin: &Admin,
    change: &Undoable,
    (name, new_name): (String, Option<String>),
    format: Format,
) -> Result<(), CommandError> {
    if new_name.is_none() && change.kind == (Kind::Topic { is_name_taken: true }) {
        return Err(NameTaken { id: change.id, name }.into());
    }
    let placement = new_name.clone().map_or(Placement::AsBefore, Placement::As);
    undo::revert(admin.client(), change, placement)
        .await
        .map_err(|source| NotRestored { name: name.clone(), source })?;
    let topic = new_name.unwrap_or_else(|| name.clone());
    until_usable(admin, &topic).await;
    let mut notes = undo::shortfalls(change);
    notes.push(format!("change {} is undone: {}", change.id, change.what));
    let report = Report {
        partitions: offsets(admin, &topic).await.unwrap_or_default(),
        topic,
        restored_from: name,
        backup: None,
        change: if matches!(change.kind, Kind::Topic { .. }) { Change::Created } else { Change::InPlace },
        missing: Vec::new(),
        groups: Vec::new(),
        notes,
    };
    print(&report, format)
}

/// The offsets that the leaders serve, if they tell them in time.
async fn offsets(admin: &Admin, topic: &str) -> Option<Vec<Offsets>> {
    let partitions = topic_lookup::partitions(admin, topic, &[]).await.ok()?;
    let list = async |spec| {
        let wanted = Vec::from_iter(partitions.iter().map(|partition| (partition.clone(), spec)));
        tokio::time::timeout(SERVED_WITHIN, admin.client().list_offsets(&wanted, Isolation::ReadUncommitted))
            .await
            .ok()?
            .ok()
    };
    let starts = list(OffsetSpec::Earliest).await?;
    let ends = list(OffsetSpec::Latest).await?;
    let of = |it: &TopicPartition| {
        Some(Offsets { partition: it.partition.get(), start: starts.get(it)?.offset?, end: ends.get(it)?.offset? })
    };
    partitions.iter().map(of).collect()
}

fn print(report: &Report, format: Format) -> Result<(), CommandError> {
    match format {
        Format::Json => output::print_json(report),
        Format::Table => output::print(&text(report)),
    }
}

async fn restore_groups(admin: &Admin, report: &mut Report) {
    let found = match restore::group_offsets(admin.client(), &report.topic).await {
        Ok(found) => found,
        Err(error) => return report.notes.push(format!("the offsets of groups were not restored: {error}")),
    };
    let outcomes = restore::restore_groups(admin, &report.topic, &found.groups).await;
    let groups = found.groups.into_iter().zip(outcomes);
    report.groups = groups.map(|((group, offsets), outcome)| Group { group, outcome, offsets }).collect();
    if found.hidden > 0 {
        let hidden = found.hidden;
        report.notes.push(format!(
            "you lack the rights for the offsets of {hidden} more group(s); a user who has them can run this command again"
        ));
    }
    if found.unreadable_partitions > 0 {
        let count = found.unreadable_partitions;
        report.notes.push(format!("the backup's copy of {count} partition(s) of __consumer_offsets is lost"));
    }
}

/// Waits until each leader starts at the restored offset. A user who may not ask the leaders does not wait.
async fn is_served(admin: &Admin, report: &Report) -> bool {
    let key = |offsets: &Offsets| TopicPartition::new(&*report.topic, PartitionIndex(offsets.partition));
    let wanted: Vec<_> = report.partitions.iter().map(|offsets| (key(offsets), OffsetSpec::Earliest)).collect();
    let deadline = Instant::now() + SERVED_WITHIN;
    while !wanted.is_empty() {
        let listed = admin.client().list_offsets(&wanted, Isolation::ReadUncommitted);
        match tokio::time::timeout_at(deadline.into(), listed).await {
            Ok(Err(error)) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => break,
            Ok(Ok(listed)) => {
                let start = |offsets: &Offsets| listed.get(&key(offsets)).and_then(|it| it.offset);
                let has_some = |it: &Offsets| start(it).is_some_and(|start| start < it.end || start == it.start);
                if report.partitions.iter().all(has_some) {
                    break;
                }
            }
            _ => {}
        }
        if Instant::now() >= deadline {
            return false;
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
    true
}

fn notes(restored: &Restored) -> Vec<String> {
    let mut notes = Vec::new();
    if restored.change == Change::Created {
        notes.push("records that were written after that backup are not in this topic".to_owned());
    }
    for cut_ms in &restored.damaged_ms {
        notes.push(format!("the later backup of {} is damaged, and was skipped", timestamp::format(*cut_ms)));
    }
    if restored.aborted_transactions > 0 {
        notes.push(
            "the transactions that were open at that backup are aborted, by a marker after the records".to_owned(),
        );
    }
    if restored.expiring_offsets > 0 {
        let count = restored.expiring_offsets;
        notes.push(format!("the oldest {count} offsets are beyond the topic's retention by now, and will be deleted"));
    }
    for (name, value) in &restored.former_defaults {
        notes.push(format!("the topic has {name}={value}, which was the brokers' default at that backup"));
    }
    if restored.has_expired {
        notes
            .push("that backup expired during the restore; `weir health` shows whether records are missing".to_owned());
    }
    notes
}

fn text(report: &Report) -> String {
    let Report { topic, restored_from, .. } = report;
    let backup =
        report.backup.as_ref().map_or_else(|| "the brokers".to_owned(), |time| format!("the backup of {time}"));
    let mut lines = vec![match report.change {
        Change::Created if topic == restored_from => format!("restored topic {topic} from {backup}"),
        Change::Created => format!("restored topic {restored_from} as {topic} from {backup}"),
        Change::InPlace => format!("restored the earlier records of topic {topic} from {backup}"),
        Change::None => {
            format!("restored already: topic {topic}, from {backup}; --at and --as choose another backup or name")
        }
    }];
    if !report.partitions.is_empty() {
        let row = |it: &Offsets| [it.partition.into(), it.start, it.end].map(|number: i64| number.to_string());
        let columns = [numbers("PARTITION"), numbers("START"), numbers("END")];
        lines.push(output::table(columns, report.partitions.iter().map(row)).trim_end().to_owned());
    }
    for Offsets { partition, start, end } in &report.missing {
        lines.push(format!("not restored: the offsets {start} to {} of partition {partition}", end - 1));
    }
    lines.extend(report.groups.iter().map(|Group { group, outcome, .. }| match outcome {
        GroupOutcome::Restored => format!("group {group}: its offsets are restored"),
        GroupOutcome::Kept => format!("group {group}: keeps the offsets that it has in this topic"),
        GroupOutcome::Active => {
            format!("group {group}: not restored, because it has members; stop them, and run this command again")
        }
        GroupOutcome::Failed(reason) => format!("group {group}: not restored: {reason}"),
    }));
    lines.extend(report.notes.iter().map(|note| format!("note: {note}")));
    lines.join("\n")
}
