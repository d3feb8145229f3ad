//! Tests of `weir_admin::health::checks::consumers`.

use std::time::Duration;

use weir_admin::finding::{Outcome, Severity};
use weir_admin::health::checks::consumers::*;
use weir_admin::health::{NoAnswer, Reader};

use super::found;
use super::samples::*;

fn check(readers: &[Reader]) -> Outcome {
    let mut survey = well();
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
    let expected = "1 consumer group with a stuck member: billing (app at 10.0.0.1, 7 records waiting)";
    assert_eq!((finding.severity, &*finding.headline()), (Severity::Problem, expected));
    assert!(finding.effect.ends_with("committed nothing for 30s."), "{finding:?}");
    assert!(finding.next.contains("`weir group describe billing`"), "{finding:?}");
}

#[test]
fn a_group_that_was_not_watched_is_told_only_if_it_is_far_behind() {
    assert_eq!(check(&[reader("billing", 599, 0)]), Outcome::Well);
    let finding = found(check(&[reader("billing", 600, 0), reader("billing", 7384, 0)]));
    let expected = "1 consumer group with high lag: billing (2h 3m)";
    assert_eq!((finding.severity, &*finding.headline()), (Severity::Note, expected));
    let finding = found(check(&[reader("my group", 600, 0)]));
    assert!(finding.next.contains("`weir group describe 'my group'`"), "{finding:?}");
}

#[test]
fn groups_that_cannot_be_asked_for_leave_the_check_open() {
    let mut survey = well();
    survey.readers = Err(NoAnswer::Failed("no answer within 5s".into()));
    assert_eq!(consumer_groups(&survey), Outcome::Unanswered("no answer within 5s".into()));
}
