//! The outcomes of the checks of `weir health`, each with its next step.

use maud::{Html, html};
use weir_admin::finding::{Finding, Outcome, Severity};
use weir_admin::health::{Survey, checks};

use crate::ui::{Tone, figures, parts, text};

/// Problems come first and in full. Notes and the list of all checks are folded.
pub(super) fn section(survey: &Survey, sees_cluster: bool) -> Html {
    let outcomes = checks::run(survey);
    let found =
        outcomes.iter().filter_map(|(_, it)| if let Outcome::Found(finding) = it { Some(finding) } else { None });
    let (problems, notes): (Vec<_>, Vec<_>) = found.partition(|it| it.severity == Severity::Problem);
    let unanswered = outcomes.iter().filter(|(_, it)| matches!(it, Outcome::Unanswered(_))).count();
    let has_problem = !problems.is_empty();
    let stuck = survey.stuck_groups();
    let (tone, verdict) = match problems.len() {
        0 if stuck > 0 => (Tone::Warning, figures::counted(stuck, "stuck consumer group")),
        // A note may tell of a failure that is too recent to count as a problem.
        0 if !notes.is_empty() => (Tone::Plain, format!("{} to read", figures::counted(notes.len(), "note"))),
        0 if !sees_cluster => (Tone::Good, "No problem was found in your topics".to_owned()),
        0 if unanswered > 0 => (Tone::Plain, "No problem was found".to_owned()),
        0 => (Tone::Good, "The cluster is well".to_owned()),
        count => (Tone::Bad, figures::counted(count, "problem")),
    };
    let line = |name: &str, outcome: &Outcome| {
        // The replicas of a dead broker are out of sync, and that broker's finding tells of them.
        let is_partial = name == "replicas-in-sync" && *outcome == Outcome::Well && has_problem;
        html! { (in_short(outcome)) @if is_partial { " on the brokers and disks that work" } }
    };
    html! {
        div #health .stack {
            div.notice.(tone) {
                details {
                    summary {
                        strong { (verdict) }
                        span.muted {
                            (figures::counted(outcomes.len(), "check"))
                            @if unanswered > 0 { ", " (unanswered) " without an answer" }
                            @if let Some(age) = survey.backup_age {
                                ", newest backup " (figures::span(age.as_millis() as i64)) " old"
                            }
                        }
                    }
                    div.stack {
                        dl.facts { @for (name, outcome) in &outcomes { (parts::fact(name, line(name, outcome))) } }
                        (parts::command("weir health --verbose"))
                    }
                }
                @for problem in problems {
                    div.finding.stack { p { strong { (headline(problem)) } } (advice(problem)) }
                }
            }
            @for note in notes {
                div.notice.plain { details { summary { (headline(note)) } div.stack { (advice(note)) } } }
            }
        }
    }
}

fn in_short(outcome: &Outcome) -> Html {
    match outcome {
        Outcome::Well => parts::badge(Tone::Good, "well"),
        Outcome::Found(finding) if finding.severity == Severity::Problem => parts::badge(Tone::Bad, "problem"),
        Outcome::Found(_) => parts::badge(Tone::Plain, "note"),
        Outcome::Unanswered(reason) => html! { (parts::badge(Tone::Plain, "no answer")) " " (text::sentence(reason)) },
    }
}

fn headline(finding: &Finding) -> String {
    text::sentence(&finding.headline())
}

fn advice(finding: &Finding) -> Html {
    // The backticks in the name of a group must not make its text look like a command of ours.
    let is_plain = finding.objects.iter().any(|name| name.contains('`'));
    let next = text::sentence(&finding.next);
    html! {
        p.muted { (text::sentence(&finding.effect)) }
        p {
            "Next: "
            @if is_plain {
                (next)
            } @else {
                @for (index, piece) in next.split('`').enumerate() {
                    @if index % 2 == 1 { code { (piece) } } @else { (piece) }
                }
            }
            "."
        }
    }
}
