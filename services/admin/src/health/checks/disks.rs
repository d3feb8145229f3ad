//! Log directories that are offline, nearly full, or about to be.

use weir_client::LogDir;
use weir_controller::balance::Resource;
use weir_protocol::ids::BrokerId;

use crate::finding::{Finding, Outcome, Severity, counted};
use crate::health::survey::{Contact, Survey};
use crate::text::quantity::rough_duration;

/// A disk is nearly full if less than this part of it is free, ...
const MIN_FREE_PERCENT: u64 = 10;
/// ... unless this much is free. Where that does not last for a day, the forecast tells it.
const ENOUGH_BYTES: u64 = 10 << 30;

/// Every log directory is in use.
pub fn online(survey: &Survey) -> Outcome {
    let failed: Vec<_> = survey.log_dirs().filter(|(_, dir)| !dir.is_online).collect();
    let Some((broker, _)) = failed.first() else { return well_if_told(survey) };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} offline", counted(failed.len(), "disk")),
        objects: failed.iter().map(|(broker, dir)| format!("{} on broker {broker}", dir.path)).collect(),
        effect: "Replicas on other brokers serve its partitions; a partition without any has no leader.".to_owned(),
        next: format!(
            "the log of broker {broker} says what failed; replace the disk or remove it from `log.dirs`, \
             and restart the broker"
        ),
    })
}

/// Every disk has room, and will have it tomorrow.
pub fn space(survey: &Survey) -> Outcome {
    let full: Vec<_> = survey.log_dirs().filter(|(_, dir)| is_nearly_full(dir)).collect();
    let Some((broker, _)) = full.first() else { return well_if_told(survey) };
    Outcome::Found(Finding {
        severity: Severity::Problem,
        what: format!("{} nearly full", counted(full.len(), "disk")),
        objects: full.iter().map(|(broker, dir)| room(*broker, dir)).collect(),
        effect:
            "A broker rejects writes to a full disk. Replicas with room lead its partitions, where any are in sync."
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
        Some(left) if left.is_zero() => ", writes are rejected".to_owned(),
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
