//! Tells `weir health` and the log which limits hold clients back on this broker.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use weir_broker::metering::limits::{Bound, Limits};
use weir_broker::process::troubles::Troubles;
use weir_private::troubles::{Facts, Severity, Trouble};

/// Time for which a limit is named after it last held a client back. It is longer than a client's longest wait.
const REMEMBERED: Duration = Duration::from_secs(30);

/// By [`Bound`]: the number of waits and refusals so far, and the time at which it last rose.
#[derive(Default)]
pub(super) struct BindingLimits([(u64, Option<Instant>); Bound::ALL.len()]);

impl BindingLimits {
    /// Raises a note for each limit that has lately held a client back, and clears the others.
    pub(super) fn report(&mut self, limits: &Limits, troubles: &Troubles, now: Instant) {
        for (bound, (seen, rose)) in Bound::ALL.into_iter().zip(&mut self.0) {
            let count = limits.throttles(bound).count.load(Ordering::Relaxed);
            if std::mem::replace(seen, count) != count {
                *rose = Some(now);
                troubles.raise(bound.name(), note(bound, limits.value(bound)));
            } else if rose.take_if(|rose| now.duration_since(*rose) >= REMEMBERED).is_some() {
                troubles.clear(bound.name());
            }
        }
    }
}

fn note(bound: Bound, value: Option<u64>) -> Trouble {
    let name = bound.name();
    let raise = format!("raise it with `weir config set brokers {name}=VALUE` (-1 lifts it)");
    let next = match bound {
        Bound::PartitionIn | Bound::PartitionOut => format!("use more partitions, or {raise}"),
        _ if bound as usize >= Bound::OF_CLUSTER => {
            format!("raise it with `weir quota set --for-user USER {name}=VALUE`")
        }
        _ => raise,
    };
    Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("the limit {name}{} throttles clients", value.map_or(String::new(), |it| format!("={it}"))),
        effect: "They are throttled or rejected; `weir cluster usage` shows which.".to_owned(),
        next,
    }
}
