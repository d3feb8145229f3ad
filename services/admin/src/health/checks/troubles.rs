//! Problems that brokers report about themselves.

use weir_private::troubles::Trouble;

use crate::finding::{Finding, Outcome};
use crate::health::survey::Survey;

/// One outcome for each trouble, with the brokers that have it. Without any trouble there is a single outcome.
pub fn reported(survey: &Survey) -> Vec<Outcome> {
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
        let Trouble { severity, what, effect, next, .. } = trouble.clone();
        Outcome::Found(Finding { severity, what, objects, effect, next })
    };
    found.into_iter().map(finding).collect()
}
