//! Members of consumer groups that do not read what waits for them, or are far behind.

use std::collections::BTreeMap;
use std::time::Duration;

use weir_protocol::ordered::Ordered;

use crate::finding::{Finding, Outcome, Severity, counted};
use crate::health::survey::{Reader, Survey};
use crate::text::quantity::rough_duration;
use crate::text::shell::quoted;

/// Lag in time from which a group is far behind.
const FAR_BEHIND: Duration = Duration::from_secs(600);

/// Every member that was watched reads on, and no group is far behind.
pub fn consumer_groups(survey: &Survey) -> Outcome {
    let readers = match &survey.readers {
        Ok(readers) => readers,
        Err(error) => return Outcome::Unanswered(error.reason().to_owned()),
    };
    let idle: Vec<&Reader> = readers.iter().filter(|it| !it.idle.is_zero()).collect();
    match idle.first() {
        Some(first) => at_a_standstill(&idle, first),
        None => far_behind(readers),
    }
}

fn at_a_standstill(idle: &[&Reader], first: &Reader) -> Outcome {
    let groups = idle.iter().map(|it| &*it.group).into_set();
    let records = |it: &Reader| counted(usize::try_from(it.lag).unwrap_or(0), "record");
    let watched = humantime::format_duration(first.idle);
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} with a stuck member", counted(groups.len(), "consumer group")),
        objects: idle.iter().map(|it| format!("{} ({}, {} waiting)", it.group, it.member, records(it))).collect(),
        effect: format!("Records wait for it, and it has committed nothing for {watched}."),
        next: format!(
            "look into its own log; {} shows its partitions. If it commits less often than every {watched}, watch it \
             for longer",
            describe(&first.group)
        ),
    })
}

fn far_behind(readers: &[Reader]) -> Outcome {
    let mut late: BTreeMap<&str, Duration> = BTreeMap::new();
    for it in readers.iter().filter(|it| it.behind >= FAR_BEHIND) {
        let behind = late.entry(&it.group).or_default();
        *behind = it.behind.max(*behind);
    }
    let Some((first, _)) = late.first_key_value() else { return Outcome::Well };
    Outcome::Found(Finding {
        severity: Severity::Note,
        what: format!("{} with high lag", counted(late.len(), "consumer group")),
        objects: late.iter().map(|(group, behind)| format!("{group} ({})", rough_duration(*behind))).collect(),
        effect: "New records wait until the older ones are read.".to_owned(),
        next: format!(
            "`weir health --watch-groups 1m` shows whether its members make progress, {} where they are",
            describe(first)
        ),
    })
}

/// The command that describes a group, whose name may have blanks.
fn describe(group: &str) -> String {
    format!("`weir group describe {}`", quoted(group))
}
