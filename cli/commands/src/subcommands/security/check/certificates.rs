//! The check of what brokers report about their certificates.

use weir_admin::finding::Outcome;
use weir_private::troubles::{Kind, Severity};

use super::found;
use super::survey::Survey;

/// Certificates, trust stores and revocation lists that were not taken, or that nodes refuse. The gravest is explained.
pub(super) fn refused(survey: &Survey) -> Outcome {
    let all = survey.troubles.iter().flat_map(|(id, answer)| answer.iter().flatten().map(move |trouble| (id, trouble)));
    let all: Vec<_> = all.filter(|(_, trouble)| trouble.facts.kind == Kind::Tls).collect();
    let Some((_, gravest)) = all.iter().min_by_key(|(_, trouble)| trouble.severity != Severity::Problem) else {
        let silence = survey.troubles.iter().find_map(|(id, it)| Some(format!("broker {id}: {}", it.as_ref().err()?)));
        return silence.map_or(Outcome::Well, Outcome::Unanswered);
    };
    let objects = all.iter().map(|(id, trouble)| format!("{} (broker {id})", trouble.what)).collect();
    found(gravest.severity, "certificates are rejected", objects, &gravest.effect, &gravest.next)
}
