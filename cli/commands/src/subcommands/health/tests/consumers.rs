//! Tests of `weir_admin::health::checks::consumers`.

use std::time::Duration;

use weir_admin::finding::{Outcome, Severity};
use weir_admin::groups::verdict::Level;
use weir_admin::health::checks::consumers::*;
use weir_admin::health::{NoAnswer, Reader};

use super::found;
use super::samples::*;

fn check(readers: &[Reader]) -> Outcome {
    let mut survey = well();
    survey.readers = Ok(readers.to_vec());
    consumer_groups(&survey)
}

#[test]
fn a_stuck_group_is_a_problem_only_if_it_was_watched() {
    let stuck = reader("billing", Level::Stuck, 30);
    assert_eq!(found(check(std::slice::from_ref(&stuck))).severity, Severity::Note);
    let watched = Reader { watched: Some(Duration::from_secs(30)), ..stuck };
    let finding = found(check(&[reader("audit", Level::Slow, 3600), watched]));
    let expected = "1 consumer group with a stuck member: billing (orders-0 at offset 20 for 30s)";
    assert_eq!((finding.severity, &*finding.headline()), (Severity::Problem, expected));
    assert!(finding.effect.ends_with("Also 1 consumer group with high lag: audit (1h)."), "{finding:?}");
    assert!(finding.next.contains("`weir group describe billing`"), "{finding:?}");
}

#[test]
fn a_group_that_has_missed_records_is_a_problem_beside_one_that_is_stuck() {
    let finding = found(check(&[reader("audit", Level::Stuck, 30), reader("billing", Level::MissedRecords, 0)]));
    assert_eq!(finding.severity, Severity::Problem);
    assert!(
        finding.headline().starts_with("1 consumer group whose unread records were deleted: billing"),
        "{finding:?}"
    );
    assert!(finding.next.contains("`weir group reset billing --all-topics --to current --execute`"), "{finding:?}");
}

#[test]
fn a_slow_group_is_told_only_if_it_is_far_behind() {
    assert_eq!(check(&[reader("billing", Level::Slow, 599)]), Outcome::Well);
    let finding = found(check(&[reader("billing", Level::Slow, 7384)]));
    let expected = "1 consumer group with high lag: billing (2h 3m)";
    assert_eq!((finding.severity, &*finding.headline()), (Severity::Note, expected));
    let finding = found(check(&[reader("my group", Level::Behind, 600)]));
    assert!(finding.next.contains("`weir group describe 'my group'`"), "{finding:?}");
}

#[test]
fn groups_that_cannot_be_asked_for_leave_the_check_open() {
    let mut survey = well();
    survey.readers = Err(NoAnswer::Failed("no answer within 5s".into()));
    assert_eq!(consumer_groups(&survey), Outcome::Unanswered("no answer within 5s".into()));
}
