//! Members of consumer groups that do not read what waits for them, or are far behind.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::commands::health::survey::{Reader, Survey};
use crate::output::finding::{Finding, Outcome, Severity, counted};
use weir_admin::text::quantity::rough_duration;
use weir_admin::text::shell::quoted;

/// Lag in time from which a group is far behind.
const FAR_BEHIND: Duration = Duration::from_secs(600);

/// Every member that was watched reads on, and no group is far behind.
pub(super) fn consumer_groups(survey: &Survey) -> Outcome {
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
    let groups: BTreeSet<&str> = idle.iter().map(|it| &*it.group).collect();
    let records = |it: &Reader| counted(usize::try_from(it.lag).unwrap_or(0), "record");
    let watched = humantime::format_duration(first.idle);
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} with a member at a standstill", counted(groups.len(), "consumer group")),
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
        what: format!("{} far behind", counted(late.len(), "consumer group")),
        objects: late.iter().map(|(group, behind)| format!("{group} ({})", rough_duration(*behind))).collect(),
        effect: "New records wait until the older ones are read.".to_owned(),
        next: format!(
            "`weir health --watch-groups 1m` tells whether its members read on, {} where they are",
            describe(first)
        ),
    })
}

/// The command that describes a group, whose name may have blanks.
fn describe(group: &str) -> String {
    format!("`weir group describe {}`", quoted(group))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::health::survey::NoAnswer;
    use crate::output::finding::found;

    fn check(readers: &[Reader]) -> Outcome {
        let mut survey = Survey::well();
        survey.readers = Ok(readers.to_vec());
        consumer_groups(&survey)
    }

    fn reader(group: &str, behind_s: u64, idle_s: u64) -> Reader {
        Reader {
            group: group.to_owned(),
            member: "app at 10.0.0.1".to_owned(),
            lag: 7,
            behind: Duration::from_secs(behind_s),
            idle: Duration::from_secs(idle_s),
        }
    }

    #[test]
    fn a_member_that_commits_nothing_while_it_is_watched_is_a_problem() {
        let finding = found(check(&[reader("audit", 9999, 0), reader("billing", 1, 30)]));
        let expected = "1 consumer group with a member at a standstill: billing (app at 10.0.0.1, 7 records waiting)";
        assert_eq!((finding.severity, &*finding.headline()), (Severity::Problem, expected));
        assert!(finding.effect.ends_with("committed nothing for 30s."), "{finding:?}");
        assert!(finding.next.contains("`weir group describe billing`"), "{finding:?}");
    }

    #[test]
    fn a_group_that_was_not_watched_is_told_only_if_it_is_far_behind() {
        assert_eq!(check(&[reader("billing", 599, 0)]), Outcome::Well);
        let finding = found(check(&[reader("billing", 600, 0), reader("billing", 7384, 0)]));
        let expected = "1 consumer group far behind: billing (2h 3m)";
        assert_eq!((finding.severity, &*finding.headline()), (Severity::Note, expected));
        let finding = found(check(&[reader("my group", 600, 0)]));
        assert!(finding.next.contains("`weir group describe 'my group'`"), "{finding:?}");
    }

    #[test]
    fn groups_that_cannot_be_asked_for_leave_the_check_open() {
        let mut survey = Survey::well();
        survey.readers = Err(NoAnswer::Failed("no answer within 5s".into()));
        assert_eq!(consumer_groups(&survey), Outcome::Unanswered("no answer within 5s".into()));
    }
}
