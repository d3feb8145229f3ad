//! Tests of `weir_admin::health::checks::troubles`.

use weir_admin::finding::{Outcome, Severity};
use weir_admin::health::NoAnswer;
use weir_admin::health::checks::troubles::*;
use weir_private::troubles::{Facts, Trouble};
use weir_protocol::ids::BrokerId;

use super::found;
use super::samples::*;

#[test]
fn a_trouble_that_several_brokers_have_is_told_once() {
    let trouble = |severity, what: &str| Trouble {
        facts: Facts::default(),
        severity,
        what: what.into(),
        effect: "It hurts.".into(),
        next: "mend it".into(),
    };
    let (shared, own) = (trouble(Severity::Note, "a key is unset"), trouble(Severity::Problem, "a file is refused"));
    let mut survey = well();
    assert_eq!(reported(&survey), [Outcome::Well]);
    survey.troubles.insert(BrokerId(3), Err(NoAnswer::NotOffered("denied".into())));
    assert_eq!(reported(&survey), [Outcome::Unanswered("broker 3: denied".into())]);
    survey.troubles.extend([(BrokerId(1), Ok(vec![shared.clone()])), (BrokerId(2), Ok(vec![shared, own]))]);
    let told: Vec<_> = reported(&survey).into_iter().map(found).map(|it| (it.severity, it.headline())).collect();
    let expected =
        [(Severity::Note, "a key is unset: broker 1, broker 2"), (Severity::Problem, "a file is refused: broker 2")];
    assert_eq!(told, expected.map(|(severity, headline)| (severity, headline.to_owned())));
}
