//! Problems that brokers report about themselves.

use weir_protocol::troubles::Trouble;

use crate::commands::health::survey::Survey;
use crate::output::finding::{Finding, Outcome};

/// One outcome for each trouble, with the brokers that have it. Without any trouble there is a single outcome.
pub(in super::super) fn reported(survey: &Survey) -> Vec<Outcome> {
    let answers = || survey.troubles.iter().filter(|(broker, _)| survey.is_in_service(**broker));
    let mut found: Vec<(&Trouble, Vec<String>)> = Vec::new();
    for (broker, answer) in answers() {
        for trouble in answer.iter().flatten() {
            let broker = format!("broker {broker}");
            match found.iter_mut().find(|(known, _)| *known == trouble) {
                Some((_, brokers)) => brokers.push(broker),
                None => found.push((trouble, vec![broker])),
            }
        }
    }
    if found.is_empty() {
        let silence = answers().find_map(|(broker, answer)| Some((broker, answer.as_ref().err()?.reason())));
        return vec![
            silence.map_or(Outcome::Well, |(broker, why)| Outcome::Unanswered(format!("broker {broker}: {why}"))),
        ];
    }
    let finding = |(trouble, objects): (&Trouble, _)| {
        let Trouble { severity, what, effect, next } = trouble.clone();
        Outcome::Found(Finding { severity, what, objects, effect, next })
    };
    found.into_iter().map(finding).collect()
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::BrokerId;

    use super::*;
    use crate::commands::health::survey::NoAnswer;
    use crate::output::finding::{Severity, found};

    #[test]
    fn a_trouble_that_several_brokers_have_is_told_once() {
        let trouble = |severity, what: &str| Trouble {
            severity,
            what: what.into(),
            effect: "It hurts.".into(),
            next: "mend it".into(),
        };
        let (shared, own) =
            (trouble(Severity::Note, "a key is unset"), trouble(Severity::Problem, "a file is refused"));
        let mut survey = Survey::well();
        assert_eq!(reported(&survey), [Outcome::Well]);
        survey.troubles.insert(BrokerId(3), Err(NoAnswer::NotOffered("denied".into())));
        assert_eq!(reported(&survey), [Outcome::Unanswered("broker 3: denied".into())]);
        survey.troubles.extend([(BrokerId(1), Ok(vec![shared.clone()])), (BrokerId(2), Ok(vec![shared, own]))]);
        let told: Vec<_> = reported(&survey).into_iter().map(found).map(|it| (it.severity, it.headline())).collect();
        let expected = [
            (Severity::Note, "a key is unset: broker 1, broker 2"),
            (Severity::Problem, "a file is refused: broker 2"),
        ];
        assert_eq!(told, expected.map(|(severity, headline)| (severity, headline.to_owned())));
    }
}
