//! The metadata quorum: without a majority nothing of the cluster can be changed.

use crate::finding::{Finding, Outcome, Severity, counted};
use crate::health::survey::{NoAnswer, Survey};
use crate::quorum::{Member, Quorum};

/// Records that a voter may be behind. Every voter is a few behind the leader all the time.
const MAX_LAG: i64 = 1_000;

/// The effect of a missing active controller.
const NO_CHANGES: &str =
    "no topic or other metadata can be changed, and no partition gets a new leader when a broker fails";

/// The quorum has a leader, and every voter follows it.
pub fn quorum(survey: &Survey) -> Outcome {
    let quorum = match &survey.quorum {
        Ok(quorum) => quorum,
        Err(NoAnswer::NotOffered(reason)) => return Outcome::Unanswered(reason.clone()),
        Err(NoAnswer::Closed(reason)) => return shut_out(reason),
        Err(NoAnswer::Failed(reason)) => return without_leader(format!("The controllers do not answer: {reason}.")),
    };
    let majority = quorum.voters / 2 + 1;
    if quorum.leader.is_none() {
        return without_leader(format!("{majority} of the {} voters must run and reach each other.", quorum.voters));
    }
    let voters = || quorum.members.iter().take(quorum.voters);
    let away: Vec<_> = voters().filter(|voter| voter.is_away()).collect();
    if !away.is_empty() {
        return incomplete(quorum, majority, &away);
    }
    let lagging: Vec<_> = voters().filter(|voter| voter.lag.is_some_and(|lag| lag > MAX_LAG)).collect();
    if lagging.is_empty() {
        Outcome::Well
    } else {
        Outcome::Found(Finding {
            severity: Severity::Problem,
            what: format!("{} of the metadata quorum far behind", counted(lagging.len(), "voter")),
            objects: nodes(&lagging),
            effect:
                "Reads and writes continue. Until it has caught up, it cannot take over from the active controller."
                    .to_owned(),
            next: "see whether its disk and network keep up; `weir cluster quorum` shows its lag".to_owned(),
        })
    }
}

fn shut_out(reason: &str) -> Outcome {
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: "brokers close new connections".to_owned(),
        objects: Vec::new(),
        effect: format!("Other clients may be rejected too, and the quorum could not be checked: {reason}."),
        next: "a broker's log says why; in serverless mode, `weir cluster usage` names a limit that is reached"
            .to_owned(),
    })
}

fn without_leader(reason: String) -> Outcome {
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: "no active controller".to_owned(),
        objects: Vec::new(),
        effect: format!(
            "Reads continue where leaders run, and writes where enough replicas do, but {NO_CHANGES}. {reason}"
        ),
        next: "start the controllers that are down; `weir cluster quorum` shows when each was last seen. If most of \
               them are lost for good, `weir recover-quorum --help` explains how to recover with one that is left"
            .to_owned(),
    })
}

fn incomplete(quorum: &Quorum, majority: usize, away: &[&Member]) -> Outcome {
    let spare = (quorum.voters - away.len()).saturating_sub(majority);
    let effect = match spare {
        0 => format!("Nothing has stopped yet. If one more is lost, {NO_CHANGES}."),
        _ => format!("Nothing has stopped: {spare} more can be lost."),
    };
    let (first, again) = (away[0].node, if away.len() == 1 { "it" } else { "them" });
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} of {} voters of the metadata quorum unreachable", away.len(), quorum.voters),
        objects: nodes(away),
        effect,
        next: format!(
            "start {again} again, with an empty directory if the disk is lost; to do without node {first}, `weir \
             cluster remove-voter {first}` removes it as a voter"
        ),
    })
}

fn nodes(members: &[&Member]) -> Vec<String> {
    members.iter().map(|member| format!("node {}", member.node)).collect()
}
