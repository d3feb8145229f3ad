//! `--reset-offsets`, by the code of `weir group reset`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{ArgGroup, Args};
use weir_admin::groups::target::Target;
use weir_admin::log_position::LogPosition;
use weir_admin::text::timestamp;
use weir_client::{Admin, CommittedOffsets};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;

use super::table::{Column, table};
use super::{print_error, quoted};
use crate::error::CommandError;
use crate::kafka_tools::iso_duration;
use crate::output;
use crate::subcommands::group::offsets_file::{self, OffsetsFile};
use crate::subcommands::group::{self, TopicPartitions};

const COLUMNS: [Column; 4] = [("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), ("NEW-OFFSET", 0)];

/// The place where groups are to continue, and the topics.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("target").args([
    "to_earliest", "to_latest", "to_current", "to_offset", "to_datetime", "by_duration", "shift_by", "from_file",
]))]
#[command(group = ArgGroup::new("scope").multiple(true).args(["topic", "all_topics", "from_file"]))]
pub(super) struct Reset {
    /// With --reset-offsets: continue at the first record.
    #[arg(long)]
    to_earliest: bool,
    /// With --reset-offsets: continue at the end.
    #[arg(long)]
    to_latest: bool,
    /// With --reset-offsets: continue where the group is.
    #[arg(long)]
    to_current: bool,
    /// With --reset-offsets: continue at this offset.
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true)]
    to_offset: Option<i64>,
    /// With --reset-offsets: continue at the first record of this time, such as 2026-01-02T03:04:05.000 (UTC).
    #[arg(long, value_name = "TIME", value_parser = time)]
    to_datetime: Option<Target>,
    /// With --reset-offsets: continue at the first record of this long ago, such as PT2H or P7D.
    #[arg(long, value_name = "DURATION", value_parser = age)]
    by_duration: Option<Target>,
    /// With --reset-offsets: continue this many records later, or earlier: -100.
    #[arg(long, value_name = "N", allow_hyphen_values = true)]
    shift_by: Option<i64>,
    /// With --reset-offsets: continue at the offsets in this file, which --export has written.
    #[arg(long, value_name = "FILE")]
    from_file: Option<PathBuf>,
    /// A topic, or some of its partitions; may be given many times.
    #[arg(long, value_name = "TOPIC[:0,2]")]
    pub(super) topic: Vec<TopicPartitions>,
    /// With --reset-offsets: all topics in which the group has committed offsets.
    #[arg(long)]
    all_topics: bool,
    /// With --reset-offsets: only show the new offsets.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// With --reset-offsets: commit the new offsets.
    #[arg(long)]
    execute: bool,
    /// With --reset-offsets: print the new offsets as --from-file reads them.
    #[arg(long)]
    export: bool,
}

fn time(text: &str) -> Result<Target, String> {
    let time_ms = timestamp::parse(text).ok_or("write a time such as 2026-01-02T03:04:05.000")?;
    // A negative number would have another meaning in ListOffsets.
    Ok(Target::Position(LogPosition::At(time_ms.max(0))))
}

fn age(text: &str) -> Result<Target, String> {
    iso_duration::ago(text).map(Target::Position).ok_or_else(|| "write a duration such as PT2H or P7D".to_owned())
}

/// Resets each group. The lines of files have the group in front, unless `is_single` tells that only one was named.
pub(super) async fn run(admin: &Admin, names: &[&str], reset: &Reset, is_single: bool) -> Result<(), CommandError> {
    if !reset.execute && !reset.dry_run {
        output::remark("WARN: No action will be performed as the --execute option is missing.");
    }
    let file = reset.from_file.as_deref().map(|path| OffsetsFile::read(path, names)).transpose()?;
    if let Some(file) = file.as_ref().filter(|_| !is_single) {
        file.check_groups_are_named()?;
    }
    let (mut resets, mut failures) = (BTreeMap::new(), Vec::new());
    for (name, group) in admin.describe_groups(names).await {
        let offsets = match group {
            Ok(group) if group.state != "Empty" => {
                let (group, state) = (quoted(&name), group.state);
                print_error(&format!(
                    "Assignments can only be reset if the group {group} is inactive, but the current state is {state}."
                ))?;
                Ok(CommittedOffsets::new())
            }
            Err(error) if error.code() != Some(ErrorCode::GroupIdNotFound) => {
                Err(CommandError::client(format!("describe group {name}"), error))
            }
            // A group that does not exist is created.
            _ => reset.offsets(admin, &name, file.as_ref()).await,
        };
        match offsets {
            Ok(offsets) => drop(resets.insert(name, offsets)),
            Err(error) => failures.push(error),
        }
    }
    if reset.export {
        let lines = resets.iter().filter(|(_, offsets)| !offsets.is_empty()).map(|(name, offsets)| {
            if is_single { offsets_file::lines(offsets) } else { offsets_file::lines_of(name, offsets) }
        });
        output::print(&lines.map(|lines| format!("{lines}\n")).collect::<String>())?;
    } else if !resets.is_empty() {
        let mut rows = Vec::new();
        for (name, offsets) in &resets {
            let row = |(it, offset): (&TopicPartition, &i64)| {
                vec![name.clone(), it.topic.to_string(), it.partition.to_string(), offset.to_string()]
            };
            rows.extend(offsets.iter().map(row));
        }
        output::print(&format!("\n{}", table(&COLUMNS, &rows)))?;
    }
    CommandError::all(failures)
}

impl Reset {
    /// The offsets from which a group is to continue, committed with `--execute`.
    async fn offsets(
        &self,
        admin: &Admin,
        name: &str,
        file: Option<&OffsetsFile>,
    ) -> Result<CommittedOffsets, CommandError> {
        let topics: &[TopicPartitions] = if self.all_topics { &[] } else { &self.topic };
        let target = match file {
            Some(file) => Target::Offsets(file.offsets_of(name)?),
            None => self.target(),
        };
        let (_, offsets) = group::reset::reset(admin, name, false, &target, topics, self.execute).await?;
        Ok(offsets)
    }

    fn target(&self) -> Target {
        let position = match self {
            Self { to_earliest: true, .. } => Some(LogPosition::Earliest),
            Self { to_latest: true, .. } => Some(LogPosition::Latest),
            _ => self.to_offset.map(LogPosition::Offset),
        };
        let target = self.to_datetime.as_ref().or(self.by_duration.as_ref()).cloned();
        let target = target.or(position.map(Target::Position)).or(self.shift_by.map(Target::Shift));
        target.unwrap_or(Target::Current)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        reset: Reset,
    }

    #[test]
    fn each_target_has_its_counterpart() {
        let target = |line: &str| {
            let line = Line::try_parse_from(format!("reset --topic t {line}").split(' ')).unwrap();
            line.reset.target()
        };
        let cases = [
            ("--to-earliest", Target::Position(LogPosition::Earliest)),
            ("--to-latest", Target::Position(LogPosition::Latest)),
            ("--to-current", Target::Current),
            ("--to-offset 5", Target::Position(LogPosition::Offset(5))),
            ("--shift-by -5", Target::Shift(-5)),
            ("--to-datetime 1970-01-01T00:00:01.500", Target::Position(LogPosition::At(1500))),
        ];
        for (line, expected) in cases {
            assert_eq!(target(line), expected, "{line}");
        }
        assert!(matches!(target("--by-duration PT2H"), Target::Position(LogPosition::At(_))));
    }
}
