//! Reports the queues that have lost unfinished records to retention or a trim.
//!
//! The count is stored with the group, so its coordinator reports it, also after a restart.

use std::time::{Duration, Instant};

use weir_coordinator::group::GroupCoordinator;
use weir_private::groups::BOOKMARK_SUFFIX;
use weir_private::troubles::{Facts, Severity, Trouble};

/// Longest wait for the shards of the coordinator.
const PATIENCE: Duration = Duration::from_millis(200);
/// Most queues that are named.
const MAX_NAMED: usize = 5;

/// The report on the queues that this broker coordinates, the greatest loss first.
pub(super) fn trouble(groups: &GroupCoordinator) -> Option<Trouble> {
    let mut losses = Vec::new();
    for (group, partitions) in groups.all_share_progress(Instant::now() + PATIENCE) {
        let missed = partitions.iter().map(|(_, progress)| progress.missed).fold(0, i64::saturating_add);
        if missed > 0 && !group.ends_with(BOOKMARK_SUFFIX) {
            losses.push((missed, group));
        }
    }
    losses.sort_unstable_by(|one, other| other.cmp(one));
    let mut named: Vec<_> =
        losses.iter().take(MAX_NAMED).map(|(missed, group)| format!("{missed} of queue {:?}", &**group)).collect();
    named.extend((losses.len() > MAX_NAMED).then(|| format!("some of {} more", losses.len() - MAX_NAMED)));
    (!named.is_empty()).then(|| Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("Unfinished records were lost to retention or a trim: {}", named.join(", ")),
        effect: "No consumer will get them. They are counted since the queue was created, purged or reset.".to_owned(),
        next: "add consumers; retention waits for a queue without `--expire`, until the disk is nearly full".to_owned(),
    })
}
