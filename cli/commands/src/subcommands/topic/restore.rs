//! `weir topic restore`: brings a deleted or trimmed topic back from a backup, and then the offsets of its groups.

use std::time::{Duration, Instant};

use clap::Args;
use serde::Serialize;
use weir_admin::brokers::Unanswered;
use weir_admin::text::timestamp;
use weir_admin::topics::restore::{self, GroupOutcome};
use weir_client::{Admin, Isolation, OffsetSpec};
use weir_private::topic_restore::{Change, Committed, Offsets, RestoreTopic, Restored};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use crate::admin::topic_lookup::until_usable;
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::backup_time;
use crate::input::help::examples;
use crate::input::name_value::NameValue;
use crate::output::{self, Format, numbers};

/// Time for which the command waits until the leaders serve the restored offsets.
const SERVED_WITHIN: Duration = Duration::from_secs(10);

/// Interval of the look at the leaders' starts.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Restore a deleted or trimmed topic from a backup in the bucket, with its offsets.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir topic restore orders",
    "weir topic restore orders --at 2h --as orders-before",
])]
pub(super) struct Arguments {
    /// The topic's name in the backup.
    name: String,
    /// Use the newest backup of this time or before: a time such as 2026-01-02T03:04:05Z, or an age such as 2h. By
    /// default it is the newest backup that has the missing records.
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
    backup: String,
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
    let configs = configs.into_iter().map(|config| (config.name, config.value)).collect();
    let asked = RestoreTopic { name: name.clone(), at_ms: at, new_name, configs };
    let topic = asked.target().to_owned();
    let restored = restore::restore(admin.client(), asked).await;
    let restored = restored.map_err(|source| NotRestored { name: name.clone(), source })?;
    let mut report = Report {
        notes: notes(&restored),
        topic,
        restored_from: name,
        backup: timestamp::format(restored.backup_ms),
        change: restored.change,
        partitions: restored.offsets,
        missing: restored.missing,
        groups: Vec::new(),
    };
    if report.change != Change::InPlace {
        until_usable(admin, &report.topic).await;
        restore_groups(admin, &mut report).await;
    }
    if !is_served(admin, &report).await {
        let note = "not every partition serves these offsets yet; `weir topic offsets` and `weir health` show more";
        report.notes.push(note.to_owned());
    }
    match format {
        Format::Json => output::print_json(&report),
        Format::Table => output::print(&text(&report)),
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
    if let Some(older_ms) = restored.older_backup_ms {
        notes.push(format!("an older backup has other records under this name: --at {}", timestamp::format(older_ms)));
    }
    if restored.has_expired {
        notes
            .push("that backup expired during the restore; `weir health` shows whether records are missing".to_owned());
    }
    notes
}

fn text(report: &Report) -> String {
    let Report { topic, restored_from, backup, .. } = report;
    let mut lines = vec![match report.change {
        Change::Created if topic == restored_from => format!("restored topic {topic} from the backup of {backup}"),
        Change::Created => format!("restored topic {restored_from} as {topic} from the backup of {backup}"),
        Change::InPlace => format!("restored the earlier records of topic {topic} from the backup of {backup}"),
        Change::None => format!(
            "restored already: topic {topic}, from the backup of {backup}; --at and --as choose another backup or name"
        ),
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
