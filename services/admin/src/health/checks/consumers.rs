//! Consumer groups that have missed records, are stuck, or are far behind.
//!
//! An application's bug is no problem of the cluster, and must not fail a rolling restart that waits for `weir health`. So a stuck
//! group is a note, unless the user has asked to watch groups. Missed records are a loss, and so a problem.

use std::time::Duration;

use crate::finding::{Finding, Outcome, Severity, counted};
use crate::groups::verdict::{Level, Place};
use crate::health::survey::{Reader, Survey};
use crate::text::quantity::rough_duration;
use crate::text::shell::quoted;

/// Lag in time from which a group is far behind.
const FAR_BEHIND_MS: u64 = 600_000;

/// No group has missed records, every group with members makes progress, and none is far behind.
pub fn consumer_groups(survey: &Survey) -> Outcome {
    let readers = match &survey.readers {
        Ok(readers) => readers,
        Err(error) => return Outcome::Unanswered(error.reason().to_owned()),
    };
    let mut findings =
        [missed(readers), stuck(readers), maybe_stuck(readers), far_behind(readers)].into_iter().flatten();
    let Some(mut first) = findings.next() else { return Outcome::Well };
    for other in findings {
        first.effect.push_str(&format!(" Also {}.", other.headline()));
    }
    Outcome::Found(first)
}

fn missed(readers: &[Reader]) -> Option<Finding> {
    let missed: Vec<_> = readers.iter().filter(|it| it.verdict.level == Level::MissedRecords).collect();
    let first = missed.first()?;
    let name = quoted(&first.group);
    Some(Finding {
        severity: Severity::Problem,
        what: format!("{} whose unread records were deleted", counted(missed.len(), "consumer group")),
        objects: missed.iter().copied().map(with_place).collect(),
        effect: first.verdict.reason.clone(),
        next: format!(
            "if a mistake has deleted them, `weir undo` lists it and takes it back. To go on without them, stop the group's \
             members and run `weir group reset {name} --all-topics --to current --execute`, or `weir group delete {name}` if \
             the group is no longer used"
        ),
    })
}

fn stuck(readers: &[Reader]) -> Option<Finding> {
    let stuck: Vec<_> = readers.iter().filter(|it| it.verdict.level == Level::Stuck).collect();
    let first = stuck.first()?;
    let mut next = format!("read the member's own log; {} names it", describe(first));
    if let Some(watched) = first.watched.map(humantime::format_duration) {
        next.push_str(&format!(". If it commits less often than every {watched}, watch it for longer"));
    }
    Some(Finding {
        severity: if first.watched.is_some() { Severity::Problem } else { Severity::Note },
        what: format!("{} with a stuck member", counted(stuck.len(), "consumer group")),
        objects: stuck.iter().copied().map(with_place).collect(),
        effect: "Records wait for it, and its committed offset does not move.".to_owned(),
        next,
    })
}

fn maybe_stuck(readers: &[Reader]) -> Option<Finding> {
    let doubtful: Vec<_> = readers.iter().filter(|it| it.verdict.level == Level::MaybeStuck).collect();
    let first = doubtful.first()?;
    Some(Finding {
        severity: Severity::Note,
        what: format!("{} that may be stuck", counted(doubtful.len(), "consumer group")),
        objects: doubtful.iter().copied().map(with_place).collect(),
        effect: first.verdict.reason.clone(),
        next: format!("{} names the member of that partition", describe(first)),
    })
}

fn far_behind(readers: &[Reader]) -> Option<Finding> {
    let is_late = |it: &&Reader| it.verdict.level < Level::MaybeStuck && it.verdict.duration_ms >= Some(FAR_BEHIND_MS);
    let late: Vec<_> = readers.iter().filter(is_late).collect();
    let first = late.first()?;
    Some(Finding {
        severity: Severity::Note,
        what: format!("{} with high lag", counted(late.len(), "consumer group")),
        objects: late.iter().map(|it| format!("{} ({})", it.group, duration(it).unwrap_or_default())).collect(),
        effect: "New records wait until the older ones are read.".to_owned(),
        next: format!("{} shows where its members are, and whether they make progress", describe(first)),
    })
}

fn duration(reader: &Reader) -> Option<String> {
    reader.verdict.duration_ms.map(|ms| rough_duration(Duration::from_millis(ms)))
}

/// `billing (orders-0 at offset 20 for 7m)`.
fn with_place(reader: &Reader) -> String {
    let Some(Place { topic, partition, offset }) = &reader.verdict.place else { return reader.group.clone() };
    let offset = offset.map_or_else(|| "without an offset".to_owned(), |offset| format!("at offset {offset}"));
    let duration = duration(reader).map(|it| format!(" for {it}")).unwrap_or_default();
    format!("{} ({topic}-{partition} {offset}{duration})", reader.group)
}

/// The command that describes a group, whose name may have blanks.
fn describe(reader: &Reader) -> String {
    format!("`weir group describe {}`", quoted(&reader.group))
}
