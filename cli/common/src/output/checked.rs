//! The outcome of one check, as a paragraph for people and as JSON for programs.

use serde::Serialize;
use weir_admin::finding::{Finding, Outcome, Severity};

use crate::output::{self, words};
use crate::terminal;

#[derive(Debug, Serialize)]
pub struct Checked {
    check: &'static str,
    /// `well`, `problem`, `note` (all works, but it is good to know) or `unanswered`.
    pub verdict: &'static str,
    /// The problem, or the reason why there is no answer.
    what: Option<String>,
    /// The brokers, partitions, topics, directories or groups that are concerned.
    objects: Vec<String>,
    effect: Option<String>,
    next: Option<String>,
    /// `what` and `objects` in one line, for people.
    #[serde(skip)]
    headline: String,
}

impl Checked {
    pub fn new(check: &'static str, outcome: Outcome) -> Self {
        let plain = |verdict, what: Option<String>| {
            let headline = what.clone().unwrap_or_default();
            Self { check, verdict, what, objects: Vec::new(), effect: None, next: None, headline }
        };
        match outcome {
            Outcome::Well => plain("well", None),
            Outcome::Unanswered(reason) => plain("unanswered", Some(reason)),
            Outcome::Found(finding) => {
                let verdict = match finding.severity {
                    Severity::Problem => "problem",
                    Severity::Note => "note",
                };
                let headline = finding.headline();
                let Finding { what, objects, effect, next, .. } = finding;
                Self { check, verdict, what: Some(what), objects, effect: Some(effect), next: Some(next), headline }
            }
        }
    }

    /// The paragraph of a finding. A note beside problems is a line, which does not draw attention from them.
    pub fn block(&self, is_all_well: bool) -> Option<String> {
        // Line feeds are escaped, because the name of a group may contain them.
        let in_line = |text: &String| terminal::escaped(text, &[]);
        let (effect, next) = (self.effect.as_ref().map(in_line)?, self.next.as_ref().map(in_line)?);
        let headline = in_line(&self.headline);
        if self.verdict == "note" && !is_all_well {
            Some(format!("\n\nAlso: {headline}"))
        } else {
            Some(format!("\n\n{headline}\n  {effect}\n  Next: {next}."))
        }
    }

    /// A row for each check.
    pub fn table(checks: &[Self]) -> String {
        let row = |it: &Self| [it.check.to_owned(), it.verdict.to_owned(), it.headline.clone()];
        output::table([words("CHECK"), words("VERDICT"), words("")], checks.iter().map(row))
    }
}
