//! Tests of `weir_admin::health::checks::quorum`.

use weir_admin::finding::{Finding, Outcome};
use weir_admin::health::checks::quorum::*;
use weir_admin::health::{NoAnswer, Survey};

use super::found;
use super::samples::*;

fn check(change: impl FnOnce(&mut Survey)) -> Finding {
    let mut survey = well();
    change(&mut survey);
    found(quorum(&survey))
}

#[test]
fn a_voter_that_is_away_tells_how_many_more_may_be_lost() {
    let finding = check(|survey| survey.quorum.as_mut().unwrap().members[2] = voter(3, 0, 60_000));
    assert_eq!(finding.headline(), "1 of 3 voters of the metadata quorum unreachable: node 3");
    assert!(finding.effect.contains("If one more is lost"), "{finding:?}");
    assert!(finding.next.contains("`weir cluster remove-voter 3`"), "{finding:?}");
}

#[test]
fn a_lost_majority_and_silent_controllers_are_problems() {
    let finding = check(|survey| survey.quorum.as_mut().unwrap().leader = None);
    assert!(finding.effect.ends_with("2 of the 3 voters must run and reach each other."), "{finding:?}");
    let finding = check(|survey| survey.quorum = Err(NoAnswer::Failed("no answer within 5s".into())));
    assert!(finding.effect.ends_with("The controllers do not answer: no answer within 5s."), "{finding:?}");
}

#[test]
fn a_voter_is_far_behind_only_beyond_what_is_usual() {
    let lag = |lag| {
        quorum(&{
            let mut survey = well();
            survey.quorum.as_mut().unwrap().members[1] = voter(2, lag, 0);
            survey
        })
    };
    assert_eq!(lag(1_000), Outcome::Well);
    assert!(matches!(lag(1_001), Outcome::Found(_)));
}

#[test]
fn a_cluster_without_such_a_quorum_is_not_blamed_for_it() {
    let mut survey = well();
    survey.quorum = Err(NoAnswer::NotOffered("it has none".into()));
    assert_eq!(quorum(&survey), Outcome::Unanswered("it has none".into()));
}
