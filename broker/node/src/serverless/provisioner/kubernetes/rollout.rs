//! The order in which outdated pods are replaced. Pure.
//!
//! A broken pod goes first, because the new template may be its remedy. A healthy pod goes only while no other is down,
//! and only if its node says that the cluster can spare it.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Time without readiness after which an outdated pod counts as broken.
const BROKEN_AFTER: Duration = Duration::from_secs(10);
/// The same for a pod that runs while another is down too. It may only be overloaded, or lack its quorum, and still serve. It
/// cannot be left for good: the other pod may be waiting for it.
const RUNNING_BROKEN_AFTER: Duration = Duration::from_secs(300);

/// A pod that a set should have.
#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub(super) name: String,
    /// `None` while the pod is missing, or ending.
    pub(super) uid: Option<String>,
    pub(super) ip: Option<IpAddr>,
    pub(super) is_running: bool,
    pub(super) is_ready: bool,
    pub(super) is_outdated: bool,
    /// Whether the active controller restarts it while it is healthy.
    pub(super) is_added: bool,
    /// The restarts of its containers.
    pub(super) crashes: u64,
}

/// The next step of a rollout.
pub(super) enum Step<'a> {
    /// Every pod is up to date and available.
    Done,
    /// Nothing may be replaced now, for this reason.
    Wait(String),
    /// These pods are broken, and all go now.
    Replace(Vec<&'a Member>),
    /// These pods are healthy, and the first that the cluster can spare goes. That may be a later one, whose replicas are out of
    /// sync until it is restarted.
    ReplaceOneOf(Vec<&'a Member>),
}

/// The memory between two looks at the pods.
#[derive(Default)]
pub(super) struct Rollout {
    /// For the uid of each outdated pod that is not ready, the first look that found it so.
    unready_since: BTreeMap<String, Instant>,
}

impl Rollout {
    /// Takes the members in the order of their restarts. `is_available` says whether all have been ready for `minReadySeconds`.
    pub(super) fn next_step<'a>(&mut self, now: Instant, members: &'a [Member], is_available: bool) -> Step<'a> {
        let down: Vec<_> = members.iter().filter(|it| !it.is_ready).collect();
        let broken = self.broken(now, &down);
        if !broken.is_empty() {
            // All at once: a pod becomes ready only with a majority of the voters.
            return Step::Replace(broken);
        }
        if !down.is_empty() {
            let names: Vec<_> = down.iter().map(|it| it.name.as_str()).collect();
            return Step::Wait(format!("these pods are not ready: {}", names.join(", ")));
        }
        if !is_available {
            return Step::Wait("the last pod has only just become ready".to_owned());
        }
        let outdated = members.iter().filter(|it| it.is_outdated);
        let mut candidates: Vec<_> = outdated.clone().filter(|it| !it.is_added).collect();
        // A pod in a crash loop is ready now and then.
        candidates.sort_by_key(|it| Reverse(it.crashes));
        if !candidates.is_empty() {
            Step::ReplaceOneOf(candidates)
        } else if outdated.count() > 0 {
            Step::Wait("the cluster restarts its added brokers".to_owned())
        } else {
            Step::Done
        }
    }

    fn broken<'a>(&mut self, now: Instant, down: &[&'a Member]) -> Vec<&'a Member> {
        let earlier = std::mem::take(&mut self.unready_since);
        let mut broken = Vec::new();
        for member in down.iter().copied().filter(|it| it.is_outdated) {
            let Some(uid) = &member.uid else { continue };
            let since = earlier.get(uid).copied().unwrap_or(now);
            self.unready_since.insert(uid.clone(), since);
            let patience = if member.is_running && down.len() > 1 { RUNNING_BROKEN_AFTER } else { BROKEN_AFTER };
            if now - since >= patience {
                broken.push(member);
            }
        }
        broken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One member for each word, named by its position. A pod that is `slow` runs and is not ready; one that is `down` does not run.
    fn members(words: &str) -> Vec<Member> {
        let member = |(index, word): (usize, &str)| Member {
            name: index.to_string(),
            uid: (word != "gone").then(|| index.to_string()),
            ip: None,
            is_running: word != "gone" && !word.contains("down"),
            is_ready: word != "gone" && !word.contains("down") && !word.contains("slow"),
            is_outdated: word.contains("old"),
            is_added: word.contains("added"),
            crashes: u64::from(word.contains("crashed")),
        };
        words.split(' ').enumerate().map(member).collect()
    }

    /// Each look has its second, its members, and the expected step: `done`, `wait`, the members to replace, or a choice of them.
    #[track_caller]
    fn check(looks: &[(u64, &str, &str)]) {
        let mut rollout = Rollout::default();
        let start = Instant::now();
        for (second, words, expected) in looks {
            let step = match rollout.next_step(start + Duration::from_secs(*second), &members(words), true) {
                Step::Done => "done".to_owned(),
                Step::Wait(_) => "wait".to_owned(),
                Step::Replace(pods) => pods.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(" "),
                Step::ReplaceOneOf(pods) => pods.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(" or "),
            };
            assert_eq!(step, *expected, "at second {second}");
        }
    }

    #[test]
    fn healthy_pods_go_one_at_a_time() {
        check(&[(0, "old old", "0 or 1"), (1, "gone old", "wait"), (999, "down old", "wait"), (1000, "new old", "1")]);
        check(&[(0, "new new", "done")]);
    }

    #[test]
    fn no_healthy_pod_goes_before_the_last_is_available() {
        assert!(matches!(Rollout::default().next_step(Instant::now(), &members("new old"), false), Step::Wait(_)));
    }

    #[test]
    fn broken_pods_go_first_and_together() {
        check(&[(0, "old old-down old-down-added", "wait"), (10, "old old-down old-down-added", "1 2")]);
        check(&[(0, "old old-crashed old", "1 or 0 or 2")]);
    }

    #[test]
    fn a_pod_that_recovers_is_not_broken() {
        check(&[(0, "gone old-down", "wait"), (5, "gone old", "wait"), (10, "gone old-down", "wait")]);
    }

    #[test]
    fn a_running_pod_gets_long_to_recover_while_another_is_down() {
        check(&[(0, "down old-slow", "wait"), (299, "down old-slow", "wait"), (300, "down old-slow", "1")]);
        check(&[(0, "old-slow old-down", "wait"), (10, "old-slow old-down", "1")]);
        check(&[(0, "old old-slow", "wait"), (10, "old old-slow", "1")]);
    }

    #[test]
    fn healthy_added_brokers_are_left_to_the_cluster() {
        check(&[(0, "old old-added-crashed", "0"), (1, "new old-added", "wait")]);
    }
}
