//! `weir group reset`: lets a group without members continue from other offsets. Commits them all in one request, and
//! only with `--execute`; a dry run shows old and new.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::{ArgGroup, Args};
use serde::Serialize;
use weir_admin::brokers::Unanswered;
use weir_admin::groups::reset::{self, CommitError};
use weir_admin::groups::target::{Target, TargetError};
use weir_admin::log_position::LogPosition;
use weir_admin::text::nearest::did_you_mean;
use weir_admin::text::{quantity, timestamp};
use weir_admin::topics::restore;
use weir_client::{Admin, CommittedOffsets};
use weir_protocol::clock;
use weir_protocol::ids::{PartitionIndex, TopicPartition};

use super::offsets_file::OffsetsFile;
use super::topic_partitions::TopicPartitions;
use super::{lookup, offsets_file};
use crate::admin::topic_lookup;
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::backup_time;
use crate::input::help::examples;
use crate::output::{self, Format, numbers, words};
use weir_private::groups::SHARE;

/// Reset a group's offsets. It shows the new offsets, and commits them only with --execute.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir group reset billing --topic orders --to earliest",
    "weir group reset billing --topic orders --to earliest --execute",
    "weir group reset billing --all-topics --by-duration 2h --execute",
    "weir group reset billing --from-backup 2h --execute",
])]
#[command(group(ArgGroup::new("target").required(true).args(["to", "by_duration", "shift", "from_file", "from_backup"])))]
pub(super) struct Arguments {
    /// The group, which may be a new one.
    #[arg(add = candidates::groups())]
    name: String,
    /// Where to continue: earliest, latest, current, an offset, -N for the last N records of each partition, a time such as
    /// 2026-01-02T03:04 (UTC unless it says otherwise) or @MILLISECONDS, or how long ago, such as 15m.
    #[arg(long, value_name = "WHERE", allow_hyphen_values = true,
          add = candidates::words(&["earliest", "latest", "current"]))]
    to: Option<Target>,
    /// Continue at the first record of this long ago, such as 2h.
    #[arg(long, value_name = "DURATION", value_parser = age)]
    by_duration: Option<Target>,
    /// Continue this many records later than now, or earlier: -100.
    #[arg(long, value_name = "N", alias = "shift-by", allow_hyphen_values = true)]
    shift: Option<i64>,
    /// Continue at the offsets in this file, with lines of topic,partition,offset.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["topics", "all_topics"])]
    from_file: Option<PathBuf>,
    /// Continue at the offsets that the group had in the newest backup of this time or before: a time such as
    /// 2026-01-02T03:04:05Z, or an age such as 2h.
    #[arg(long, value_name = "TIME", value_parser = backup_time::parse, conflicts_with_all = ["topics", "all_topics"])]
    from_backup: Option<i64>,
    /// Only in this topic, or in some of its partitions; may be given many times.
    #[arg(long = "topic", value_name = "TOPIC[:0,2]", 
          required_unless_present_any = ["all_topics", "from_file", "from_backup"],
          add = candidates::topics())]
    topics: Vec<TopicPartitions>,
    /// In all topics in which the group has committed offsets.
    #[arg(long, conflicts_with = "topics")]
    all_topics: bool,
    /// Commit the new offsets.
    #[arg(long)]
    execute: bool,
    /// Print the new offsets as --from-file reads them.
    #[arg(long)]
    export: bool,
}

/// Reads a duration before now.
fn age(text: &str) -> Result<Target, String> {
    let age_ms = i64::try_from(quantity::duration(text)?.as_millis()).unwrap_or(i64::MAX);
    // A negative number would have another meaning in ListOffsets.
    Ok(Target::Position(LogPosition::At(clock::now_ms().saturating_sub(age_ms).max(0))))
}

#[derive(Debug, Serialize)]
struct Reset<'a> {
    name: &'a str,
    /// Whether the new offsets are committed.
    executed: bool,
    partitions: Vec<Partition>,
}

#[derive(Debug, Serialize)]
struct Partition {
    topic: String,
    partition: i32,
    /// Null if none was committed.
    previous_offset: Option<i64>,
    new_offset: i64,
}

/// `--all-topics` for a group that has none.
#[derive(Debug, thiserror::Error)]
#[error("group {0} has committed no offsets")]
struct NoOffsets(String);

impl Failure for NoOffsets {
    fn hint(&self) -> Option<String> {
        Some("--topic names the topics to begin with".to_owned())
    }
}

#[derive(Debug, thiserror::Error)]
#[error("cannot read the offsets of group {group} from a backup: {source}")]
struct NotInBackup {
    group: String,
    source: Unanswered,
}

impl Failure for NotInBackup {
    fn hint(&self) -> Option<String> {
        Some("`weir backup list` shows the times of the backups".to_owned())
    }
}

/// The offsets that a group had in a backup.
async fn in_backup(admin: &Admin, group: &str, at_ms: i64) -> Result<CommittedOffsets, NotInBackup> {
    let found = restore::offsets_of_group(admin.client(), group, at_ms).await;
    let found = found.map_err(|source| NotInBackup { group: group.to_owned(), source })?;
    output::remark(&format!("the new offsets are those of the backup of {}", timestamp::format(found.backup_ms)));
    let mut offsets = CommittedOffsets::new();
    for (topic, committed) in &found.topics {
        offsets.extend(
            committed.iter().map(|it| (TopicPartition::new(&**topic, PartitionIndex(it.partition)), it.offset)),
        );
    }
    Ok(offsets)
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    let target = match arguments.from_backup {
        Some(at_ms) => Target::Offsets(in_backup(admin, name, at_ms).await?),
        None => arguments.target()?,
    };
    let is_share = match lookup::find(admin, name).await? {
        Some(group) if !group.members.is_empty() => return Err(lookup::in_use(admin, name).await),
        Some(group) => group.group_type == SHARE,
        None => {
            let meant = did_you_mean(&lookup::similar(admin, name).await);
            output::remark(&format!("there is no group {name} yet, and --execute creates it{meant}"));
            false
        }
    };
    let (committed, offsets) = reset(admin, name, is_share, &target, &arguments.topics, arguments.execute).await?;
    if offsets.is_empty() {
        return Err(NoOffsets(name.clone()).into());
    }
    let partition = |(it, new_offset): (&TopicPartition, &i64)| Partition {
        topic: it.topic.to_string(),
        partition: it.partition.get(),
        previous_offset: committed.get(it).copied(),
        new_offset: *new_offset,
    };
    let reset = Reset { name, executed: arguments.execute, partitions: offsets.iter().map(partition).collect() };
    match format {
        _ if arguments.export => output::print(&offsets_file::lines(&offsets))?,
        Format::Json => output::print_json(&reset)?,
        Format::Table => output::print(&reset.table())?,
    }
    if is_share && !arguments.export {
        output::remark("a share group gets every record from the new offsets on, also those that it has finished");
    }
    if !arguments.execute && !arguments.export {
        output::remark("nothing is changed yet: --execute commits the new offsets");
    }
    Ok(())
}

/// The committed offsets of a group without members, and those from which it is to continue in these topics; in all topics
/// in which it has committed offsets if none is named. Commits the new offsets if `execute` is set.
pub(crate) async fn reset(
    admin: &Admin,
    name: &str,
    is_share: bool,
    target: &Target,
    topics: &[TopicPartitions],
    execute: bool,
) -> Result<(CommittedOffsets, CommittedOffsets), CommandError> {
    let plan = reset::Reset::plan(admin, name, is_share, target, partitions(admin, target, topics).await?).await;
    let plan = plan.map_err(|error| match error {
        TargetError::Failed(failed) => CommandError::from(failed),
        TargetError::Position(error) => error.into(),
        TargetError::NothingToShift(_) => error.into(),
    })?;
    plan.remarks.iter().for_each(|remark| output::remark(remark));
    if execute && !plan.offsets.is_empty() {
        commit(admin, name, &plan).await?;
    }
    Ok((plan.committed, plan.offsets))
}

/// Commits all offsets, and says so if only a part of them was taken.
async fn commit(admin: &Admin, name: &str, plan: &reset::Reset) -> Result<(), CommandError> {
    match plan.commit(admin).await {
        Ok(()) => Ok(()),
        Err(CommitError::InUse) => Err(lookup::in_use(admin, name).await),
        Err(CommitError::Failed(failed)) => Err(failed.into()),
        Err(CommitError::Partitions(failures)) => {
            if failures.len() < plan.offsets.len() {
                output::remark(&format!("only {} new offsets are committed", plan.offsets.len() - failures.len()));
            }
            CommandError::all_of(failures)
        }
    }
}

impl Arguments {
    fn target(&self) -> Result<Target, CommandError> {
        if let Some(path) = &self.from_file {
            return Ok(Target::Offsets(OffsetsFile::read(path, &[&self.name])?.offsets_of(&self.name)?));
        }
        let target = self.to.as_ref().or(self.by_duration.as_ref()).cloned().or(self.shift.map(Target::Shift));
        Ok(target.expect("clap refuses a call without a target"))
    }
}

/// The partitions to reset, all of which exist; `None` if none is named.
async fn partitions(
    admin: &Admin,
    target: &Target,
    topics: &[TopicPartitions],
) -> Result<Option<Vec<TopicPartition>>, CommandError> {
    let topics = match target {
        Target::Offsets(offsets) => TopicPartitions::of(offsets.keys()),
        _ if topics.is_empty() => return Ok(None),
        _ => topics.to_vec(),
    };
    let mut found = BTreeSet::new();
    for topic in &topics {
        found.extend(topic_lookup::partitions(admin, &topic.topic, &topic.partitions).await?);
    }
    Ok(Some(found.into_iter().collect()))
}

impl Reset<'_> {
    fn table(&self) -> String {
        let columns = [words("TOPIC"), numbers("PARTITION"), numbers("OLD"), numbers("NEW")];
        let row = |it: &Partition| {
            let (old, new) = (output::or_dash(it.previous_offset), it.new_offset.to_string());
            [it.topic.clone(), it.partition.to_string(), old, new]
        };
        output::table(columns, self.partitions.iter().map(row))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    fn parse(line: &str) -> Result<Arguments, clap::Error> {
        Line::try_parse_from(format!("reset {line}").split(' ')).map(|line| line.arguments)
    }

    #[test]
    fn a_reset_has_one_target_and_one_scope() {
        let target = |line: &str| parse(line).unwrap().target().unwrap();
        assert_eq!(target("g --to 5 --topic t"), Target::Position(LogPosition::Offset(5)));
        assert_eq!(target("g --shift -100 --all-topics"), Target::Shift(-100));
        for line in ["g --by-duration 2h --topic t:0,1 --topic u", "g --by-duration 0 --topic t"] {
            assert!(matches!(target(line), Target::Position(LogPosition::At(_))), "{line}");
        }
        let wrong = [
            "g --topic t",
            "g --to earliest",
            "g --to earliest --shift 1 --topic t",
            "g --to earliest --topic t --all-topics",
            "g --from-file f --topic t",
            "g --from-backup 2h --topic t",
        ];
        for line in wrong {
            assert!(parse(line).is_err(), "{line}");
        }
        assert!(parse("g --from-file f").is_ok());
    }
}
