//! The troubles for `weir health`, and the figures for metrics. Time is an argument.

use std::time::Duration;

use weir_admin::finding::counted;
use weir_admin::text::quantity::{duration, rough_duration};
use weir_client::host::{DeliveryFigures, DeliveryState};
use weir_private::troubles::{Facts, Severity, Trouble};

use super::board::{Board, Slot};
use crate::api::Obstacle;
use crate::job::{Definition, Fates, NamedCounts, Progress, matching};

/// A shorter wait is only a note: a target that restarts is no reason for an alarm.
const MAX_WAIT: Duration = Duration::from_secs(60);
/// The age of a record, beyond the delivery's interval, from which the delivery lags.
const MAX_DELAY: Duration = Duration::from_secs(600);
/// Time for which a dead letter or a gap is mentioned.
const RECENT: Duration = Duration::from_secs(3600);
/// Time after its last dead letter for which a delivery that rejects most records is a problem.
const REJECTING: Duration = Duration::from_secs(24 * 3600);
const RECORDS_WAIT: &str = "Its undelivered records wait, and so does retention, until a disk is nearly full.";

pub(super) fn troubles(board: &Board, now_ms: i64) -> Vec<Trouble> {
    let mut troubles = board.shared_troubles.lock().clone();
    troubles.extend(board.obstacle.lock().iter().map(|obstacle| Trouble {
        effect: "This node accepts no commands for deliveries, and stores no progress.".to_owned(),
        ..held_up("deliveries wait", obstacle, now_ms)
    }));
    troubles.extend(board.slots.lock().values().filter_map(|slot| of_share(slot, now_ms)));
    troubles
}

/// The troubles of a delivery that every node knows.
pub(super) fn of_state(definition: &Definition, progress: &Progress, now_ms: i64) -> impl Iterator<Item = Trouble> {
    let Definition { name, topic, stop, .. } = definition;
    let is_recent = |time_ms: Option<i64>| time_ms.is_some_and(|time_ms| age(time_ms, now_ms) < RECENT);
    let stop = stop.as_ref().map(|stop| held_up(&format!("delivery {name} has stopped"), stop, now_ms));
    let gap = is_recent(progress.gap_ms).then(|| Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("delivery {name} has skipped records that were deleted before it read them"),
        effect: format!(
            "The target has a gap. Skipped offsets, including any skipped again after a table rollback: {}.",
            progress.counts.skipped
        ),
        next: format!("retention of {topic} waits for a delivery, but not on a disk that is nearly full, nor beyond delivery.retention.hold.ms"),
    });
    [stop, gap].into_iter().flatten()
}

/// A problem while most records become dead letters, and otherwise a note on recent ones.
pub(super) fn of_letters(definition: &Definition, progress: &Progress, fates: &Fates, now_ms: i64) -> Option<Trouble> {
    let Definition { name, topic, dead_letters, .. } = definition;
    let age = age(progress.letter_ms?, now_ms);
    let (severity, what) = if age < REJECTING && fates.rejects_most(progress.counts) {
        (Severity::Problem, "rejects most of its recent records")
    } else if age < RECENT {
        (Severity::Note, "has written dead letters in the last hour")
    } else {
        return None;
    };
    let to_target = format!("`weir delivery redrive {name}`");
    let to_topic = format!("`weir topic redrive {dead_letters} --to {topic}`");
    let redrive = match (fates.signed, fates.unusable(definition, progress.counts)) {
        (_, 0) => to_target,
        (0, _) => to_topic,
        _ => format!("{to_target}, which skips the unsigned ones, or else {to_topic}"),
    };
    Some(Trouble {
        facts: Facts::default(),
        severity,
        what: format!("delivery {name} {what}"),
        effect: format!(
            "They wait for a redrive in topic {dead_letters}. Dead letters in all: {}.",
            progress.counts.dead_letters
        ),
        next: format!("`weir dead-letter list --delivery {name}` shows their causes; fix those, and run {redrive}"),
    })
}

/// A problem if a restore has lost dead letters that no redrive has reported yet.
pub(super) fn of_lost_letters(definition: &Definition, count: u64) -> Option<Trouble> {
    let Definition { name, topic, .. } = definition;
    (count > 0).then(|| Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("delivery {name} lacks {} after a restore", counted(count as usize, "dead letter")),
        effect: format!(
            "They were not in the backup, or have expired. Its target may lack those records of topic {topic}."
        ),
        next: if definition.appends_rows() {
            format!("`weir delivery redrive {name} --from-topic beginning` delivers those that the topic still has")
        } else {
            format!(
                "write the records again, as a new snapshot of Debezium does, or deliver the topic to a new target; \
                 `weir delivery redrive {name}` ends this report"
            )
        },
    })
}

/// The masks that have never matched, and the schemas that were not used. They are notes: a field may be rare.
pub(super) fn of_matches(definition: &Definition, counts: &NamedCounts) -> Vec<Trouble> {
    let matching = matching(&definition.options, counts);
    let troubles = matching.warnings().map(|warning| Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("delivery {}: {}", definition.name, warning.what),
        effect: warning.effect.to_owned(),
        next: warning.next,
    });
    troubles.collect()
}

fn of_share(slot: &Slot, now_ms: i64) -> Option<Trouble> {
    let view = slot.view.lock();
    let Definition { name, options, .. } = &view.definition;
    if let Some(oldest) = slot.tally.lock().obstacles().iter().min_by_key(|obstacle| obstacle.since_ms) {
        return Some(held_up(&format!("delivery {name} waits"), oldest, now_ms));
    }
    let interval = options.get("interval").and_then(|text| duration(text).ok()).unwrap_or_default();
    let delay = age(view.behind_since_ms?, now_ms);
    (delay > interval + MAX_DELAY).then(|| Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("delivery {name} lags by more than {}", rough_duration(delay)),
        effect: RECORDS_WAIT.to_owned(),
        next: format!("if the lag in `weir delivery describe {name}` grows, speed up the target or add partitions"),
    })
}

pub(super) fn held_up(subject: &str, Obstacle { halt, since_ms, .. }: &Obstacle, now_ms: i64) -> Trouble {
    Trouble {
        facts: Facts::default(),
        severity: if halt.is_final || age(*since_ms, now_ms) >= MAX_WAIT { Severity::Problem } else { Severity::Note },
        what: format!("{subject}: {}", halt.cause),
        effect: RECORDS_WAIT.to_owned(),
        next: halt.next.clone(),
    }
}

fn age(time_ms: i64, now_ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(now_ms - time_ms).unwrap_or(0))
}

pub(super) fn figures(board: &Board) -> Vec<DeliveryFigures> {
    let mut figures: Vec<_> = board.slots.lock().values().map(|slot| figures_of(slot)).collect();
    // A deleted delivery may still be ending beside a new one of its name.
    figures.sort_by(|one, other| one.name.cmp(&other.name));
    figures.dedup_by(|one, other| one.name == other.name);
    figures
}

fn figures_of(slot: &Slot) -> DeliveryFigures {
    let view = slot.view.lock();
    let lag = view.recreated_lag.unwrap_or_else(|| slot.lag(&view.ends));
    let tally = slot.tally.lock();
    DeliveryFigures {
        name: view.definition.name.clone(),
        topic: view.definition.topic.clone(),
        state: match view.definition {
            Definition { stop: Some(_), .. } => DeliveryState::Stopped,
            Definition { is_paused: true, .. } => DeliveryState::Paused,
            _ if tally.obstacles().is_empty() => DeliveryState::Running,
            _ => DeliveryState::Waiting,
        },
        lag,
        records: tally.totals.records,
        bytes: tally.totals.bytes,
        letters: tally.totals.dead_letters,
        gaps: tally.totals.skipped,
        errors: tally.errors,
        last_commit_ms: tally.progress.advanced_ms,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::halt::Halt;
    use crate::service::board::View;

    const MINUTE_MS: i64 = 60_000;

    #[test]
    fn a_lag_counts_beyond_the_interval_and_a_wait_becomes_a_problem() {
        let mut view = View { behind_since_ms: Some(0), ..View::idle(Definition::sample("a", "b")) };
        view.definition.options.0.insert("interval".to_owned(), vec!["30m".to_owned()]);
        let slot = Slot { view: view.into(), tally: Default::default() };
        let severity = |minutes: i64| of_share(&slot, minutes * MINUTE_MS).map(|trouble| trouble.severity);
        assert_eq!([39, 41].map(severity), [None, Some(Severity::Note)]);
        slot.tally.lock().fail(0, Some(3), Halt::wait("away", "wait"));
        assert_eq!([0, 1].map(severity), [Some(Severity::Note), Some(Severity::Problem)]);
    }

    #[test]
    fn gaps_and_letters_are_mentioned_for_an_hour() {
        let progress = Progress { gap_ms: Some(0), letter_ms: Some(10 * MINUTE_MS), ..Progress::default() };
        let definition = Definition::sample("a", "b");
        let count = |minutes: i64| {
            let letters = of_letters(&definition, &progress, &Fates::default(), minutes * MINUTE_MS);
            of_state(&definition, &progress, minutes * MINUTE_MS).chain(letters).count()
        };
        assert_eq!([59, 61, 71].map(count), [2, 1, 0]);
    }
}
