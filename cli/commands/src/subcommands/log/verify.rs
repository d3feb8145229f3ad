//! `weir log verify`: prints each finding with its place and its remedy, then a summary. Fails if there is damage.

mod objects;

use clap::Args;
use serde::Serialize;
use weir_admin::finding::{counted, some};
use weir_protocol::ordered::Ordered;
use weir_storage::inspect::{Finding, MAX_FINDINGS, Problem, Report, Verifier};

use super::remedy::remedy;
use super::{Input, Paths, shown};
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::{self, Format};
use crate::terminal;

/// Check CRCs, records, offsets, indexes and snapshots. The exit status is 1 if there is damage; the remains of a crash,
/// which a start removes, are only noted.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir log verify data", "weir log verify data/orders-0 -o json"])]
pub(super) struct Arguments {
    #[command(flatten)]
    paths: Paths,
}

/// The answer in JSON, and the source of the summary.
#[derive(Debug, Default, Serialize)]
struct Outcome {
    /// The number of findings of damage, including those that are not listed.
    faults: usize,
    /// Whether a broker ran on one of the directories.
    in_use: bool,
    partitions: Vec<Partition>,
    /// Absent unless objects were checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    bucket: Option<objects::Totals>,
    findings: Vec<Found>,
}

#[derive(Debug, Serialize)]
struct Partition {
    path: String,
    segments: u64,
    bytes: u64,
    batches: u64,
    records: u64,
    first_offset: Option<i64>,
    last_offset: Option<i64>,
    faults: usize,
}

#[derive(Debug, Serialize)]
struct Found {
    damage: bool,
    path: String,
    position: Option<u64>,
    problem: String,
    next: &'static str,
}

pub(super) fn run(arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let mut printer = Printer { format, outcome: Outcome::default(), preallocated_files: 0 };
    for input in arguments.paths.inputs()? {
        let target = match input {
            Input::Files(target) => target,
            Input::Objects(place) => {
                printer.add_objects(&arguments.paths.objects(place)?)?;
                continue;
            }
        };
        let access = arguments.paths.keys.access(&target)?;
        printer.outcome.in_use |= access.is_in_use();
        let (verifier, findings) = Verifier::new(&target, &access);
        printer.outcome.faults += findings.len();
        printer.add_findings(&findings, false)?;
        for folder in target.folders() {
            printer.add_report(&verifier.verify(folder))?;
        }
    }
    match format {
        Format::Json => output::print_json(&printer.outcome)?,
        Format::Table => output::print(&printer.summary())?,
    }
    if printer.outcome.faults > 0 { Err(CommandError::Told) } else { Ok(()) }
}

/// Prints text partition by partition, and collects JSON for the end.
struct Printer {
    format: Format,
    outcome: Outcome,
    /// Text only counts these, because each partition of a running Kafka broker has two.
    preallocated_files: usize,
}

impl Printer {
    fn add_report(&mut self, report: &Report) -> Result<(), CommandError> {
        self.add_findings(&report.findings, report.is_metadata_log)?;
        let unlisted = report.faults.saturating_sub(MAX_FINDINGS);
        if unlisted > 0 && self.format == Format::Table {
            output::print(&format!("damage: {}: {unlisted} more errors are not listed", shown(&report.path)))?;
        }
        self.outcome.faults += report.faults;
        self.outcome.partitions.push(Partition {
            path: report.path.to_string_lossy().into_owned(),
            segments: report.segments,
            bytes: report.bytes,
            batches: report.batches,
            records: report.records,
            first_offset: report.offsets.as_ref().map(|offsets| offsets.start().0),
            last_offset: report.offsets.as_ref().map(|offsets| offsets.end().0),
            faults: report.faults,
        });
        Ok(())
    }

    fn add_findings(&mut self, findings: &[Finding], is_metadata_log: bool) -> Result<(), CommandError> {
        let is_counted =
            |it: &&Finding| self.format == Format::Table && matches!(it.problem, Problem::Preallocated { .. });
        let (preallocated, listed): (Vec<_>, Vec<_>) = findings.iter().partition(is_counted);
        self.preallocated_files += preallocated.len();
        self.add_found(listed.into_iter().map(|Finding { path, position, problem }| Found {
            damage: problem.is_damage(),
            path: path.to_string_lossy().into_owned(),
            position: *position,
            problem: problem.to_string(),
            next: remedy(problem, is_metadata_log),
        }))
    }

    fn add_found(&mut self, findings: impl Iterator<Item = Found>) -> Result<(), CommandError> {
        if self.format == Format::Json {
            self.outcome.findings.extend(findings);
            return Ok(());
        }
        let mut last_remedy = "";
        for Found { damage, path, position, problem, next } in findings {
            let severity = if damage { "damage" } else { "note" };
            let place = position.map_or_else(String::new, |position| format!(" at byte {position}"));
            output::print(&terminal::escaped(&format!("{severity}: {path}{place}: {problem}"), &[]))?;
            if std::mem::replace(&mut last_remedy, next) != next {
                output::print(&format!("  {next}"))?;
            }
        }
        Ok(())
    }

    fn summary(&self) -> String {
        let Outcome { faults, in_use, partitions, bucket, .. } = &self.outcome;
        let total = |count: fn(&Partition) -> u64| partitions.iter().map(count).sum::<u64>() as usize;
        let mut lines = Vec::new();
        if *in_use {
            lines.push(
                "note: a broker is running here; files and records that it wrote meanwhile were not checked".into(),
            );
        }
        if self.preallocated_files > 0 {
            lines.push(format!("note: preallocated zeros end {}", counted(self.preallocated_files, "file")));
        }
        let damaged = partitions.iter().filter(|partition| partition.faults > 0);
        // Several files of one partition may have been named.
        let paths = partitions.iter().map(|partition| &partition.path).into_set();
        let mut damaged: Vec<_> = damaged.map(|partition| terminal::escaped(&partition.path, &[])).collect();
        damaged.dedup();
        damaged.extend(bucket.iter().filter(|it| it.damaged > 0).map(|it| counted(it.damaged, "object")));
        let verdict = match (faults, damaged.len()) {
            (0, _) => "no damage".to_owned(),
            (_, 0) => counted(*faults, "error"),
            _ => format!("{} in {}", counted(*faults, "error"), some(&damaged)),
        };
        let (segments, records) =
            (counted(total(|it| it.segments), "segment"), counted(total(|it| it.records), "record"));
        let of_logs = format!("{}, {segments}, {records}", counted(paths.len(), "partition"));
        let of_bucket = bucket.as_ref().map(|it| {
            let counts =
                [(it.objects, "object"), (it.manifests, "manifest"), (it.parts, "part"), (it.records, "record")];
            counts.map(|(count, noun)| counted(count, noun)).join(", ")
        });
        let checked = match of_bucket {
            Some(of_bucket) if paths.is_empty() => of_bucket,
            Some(of_bucket) => format!("{of_logs}; {of_bucket}"),
            None => of_logs,
        };
        lines.push(format!("checked {checked}: {verdict}"));
        lines.join("\n")
    }
}
