//! Log directories that are offline, nearly full, or about to be.

use weir_client::LogDir;
use weir_controller::balance::Resource;
use weir_protocol::ids::BrokerId;

use crate::commands::health::survey::{Contact, Survey};
use crate::output::finding::{Finding, Outcome, Severity, counted};
use weir_admin::text::quantity::rough_duration;

/// A disk is nearly full if less than this part of it is free, ...
const MIN_FREE_PERCENT: u64 = 10;
/// ... unless this much is free. Where that does not last for a day, the forecast tells it.
const ENOUGH_BYTES: u64 = 10 << 30;

/// Every log directory is in use.
pub(super) fn online(survey: &Survey) -> Outcome {
    let failed: Vec<_> = survey.log_dirs().filter(|(_, dir)| !dir.is_online).collect();
    let Some((broker, _)) = failed.first() else { return well_if_told(survey) };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} offline", counted(failed.len(), "disk")),
        objects: failed.iter().map(|(broker, dir)| format!("{} on broker {broker}", dir.path)).collect(),
        effect: "Replicas on other brokers serve its partitions; a partition without any has no leader.".to_owned(),
        next: format!(
            "the log of broker {broker} says what failed; replace the disk or remove it from `log.dirs`, and restart the broker"
        ),
    })
}

/// Every disk has room, and will have it tomorrow.
pub(super) fn space(survey: &Survey) -> Outcome {
    let full: Vec<_> = survey.log_dirs().filter(|(_, dir)| is_nearly_full(dir)).collect();
    let Some((broker, _)) = full.first() else { return well_if_told(survey) };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} nearly full", counted(full.len(), "disk")),
        objects: full.iter().map(|(broker, dir)| room(*broker, dir)).collect(),
        effect:
            "A broker refuses writes to a full disk. Replicas with room lead its partitions, where any are in sync."
                .to_owned(),
        next: format!(
            "`weir cluster dirs {broker} --replicas` shows what fills it; \
             `weir topic alter NAME --set retention.ms=3d` keeps only three days of a topic, \
             `weir cluster balance` uses the room on other brokers"
        ),
    })
}

fn is_nearly_full(dir: &LogDir) -> bool {
    let has_little = |(disk, free)| free < ENOUGH_BYTES && free < disk / 100 * MIN_FREE_PERCENT;
    dir.is_online && (dir.space.is_some_and(has_little) || dir.full_in.is_some())
}

fn room(broker: BrokerId, dir: &LogDir) -> String {
    let bytes = |bytes: u64| Resource::DiskBytes.figure(bytes as f64).to_string();
    let (disk, free) = dir.space.unwrap_or_default();
    let outlook = match dir.full_in {
        None => String::new(),
        Some(left) if left.is_zero() => ", writes are refused".to_owned(),
        Some(left) => format!(", full in {} at the present rate", rough_duration(left)),
    };
    format!("{} on broker {broker} ({} of {} free{outlook})", dir.path, bytes(free), bytes(disk))
}

/// The outcome if nothing was found: all is well only if every broker has reported its directories.
fn well_if_told(survey: &Survey) -> Outcome {
    let silence = survey.contacts().find_map(|(broker, contact)| match contact {
        Contact::Reached(Ok(_)) => None,
        Contact::Reached(Err(error)) => Some(format!("broker {broker}: {}", error.reason())),
        Contact::Unreachable(reason) => Some(format!("broker {broker}: {reason}")),
    });
    silence.map_or(Outcome::Well, Outcome::Unanswered)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::commands::health::survey::NoAnswer;
    use crate::commands::health::survey::samples::directory;
    use crate::output::finding::found;

    const GIB: u64 = 1 << 30;

    fn with(dir: LogDir) -> Survey {
        let mut survey = Survey::well();
        survey.contacts.insert(BrokerId(2), Contact::Reached(Ok(vec![dir])));
        survey
    }

    #[test]
    fn a_disk_is_nearly_full_below_a_tenth_unless_that_is_much() {
        let is_full = |disk, free| space(&with(directory("/data/2", Some((disk * GIB, free * GIB))))) != Outcome::Well;
        assert_eq!([is_full(100, 9), is_full(100, 11), is_full(10_000, 11)], [true, false, false]);
        let finding = found(space(&with(directory("/data/2", Some((100 * GIB, 9 * GIB))))));
        assert_eq!(finding.headline(), "1 disk nearly full: /data/2 on broker 2 (9.0 GiB of 100 GiB free)");
    }

    #[test]
    fn a_disk_that_will_soon_be_full_is_told_however_much_is_free() {
        let told = |full_in| {
            let dir = LogDir { full_in: Some(full_in), ..directory("/data/2", Some((1_000 * GIB, 500 * GIB))) };
            found(space(&with(dir))).headline()
        };
        let outlooks = [Duration::ZERO, Duration::from_secs(5 * 3_600 + 60)].map(told);
        let expected = ["writes are refused", "full in 5h 1m at the present rate"];
        assert_eq!(
            outlooks,
            expected.map(|it| format!("1 disk nearly full: /data/2 on broker 2 (500 GiB of 1000 GiB free, {it})"))
        );
    }

    #[test]
    fn a_failed_directory_is_told_with_its_broker() {
        let survey = with(directory("/data/2", None));
        assert_eq!(found(online(&survey)).headline(), "1 disk offline: /data/2 on broker 2");
        assert_eq!(space(&survey), Outcome::Well, "its room is not known");
    }

    #[test]
    fn a_broker_that_does_not_tell_its_directories_leaves_the_checks_open() {
        let mut survey = Survey::well();
        survey.contacts.insert(BrokerId(2), Contact::Reached(Err(NoAnswer::NotOffered("denied".into()))));
        assert_eq!([online(&survey), space(&survey)], [(); 2].map(|()| Outcome::Unanswered("broker 2: denied".into())));
    }
}
