//! Puts TLS settings that were not taken, and those in use that nodes refuse, on the node's list of troubles.

use weir_private::troubles::{Facts, Kind, Severity, Trouble};

use super::in_use::InUse;
use crate::process::troubles::Troubles;

/// Brings the list up to date. `is_alone` says that the cluster has no other node.
pub(super) fn report(in_use: &[InUse], is_alone: bool, troubles: &Troubles) {
    for used in in_use {
        let key = format!("tls.not-taken.{}", used.listener);
        match shared(in_use, used, InUse::failure) {
            // The reload has logged it.
            Some((listeners, reason)) => troubles.raise_unlogged(&key, not_taken(&listeners, reason)),
            None => troubles.clear(&key),
        }
        let key = format!("tls.in-use.{}", used.listener);
        match shared(in_use, used, |used| used.flaw.as_deref()) {
            Some((listeners, flaw)) => troubles.raise(&key, flawed(&listeners, flaw, is_alone)),
            None => troubles.clear(&key),
        }
    }
}

/// The reason of `used` with all listeners that have the same, if `used` is the first of them.
fn shared<'a>(in_use: &'a [InUse], used: &'a InUse, of: fn(&InUse) -> Option<&str>) -> Option<(String, &'a str)> {
    let reason = of(used)?;
    let listeners: Vec<_> = in_use.iter().filter(|it| of(it) == Some(reason)).map(|it| &*it.listener).collect();
    (listeners[0] == used.listener).then(|| (listeners.join(", "), reason))
}

fn not_taken(listeners: &str, reason: &str) -> Trouble {
    Trouble {
        facts: Facts::of(Kind::Tls),
        severity: Severity::Problem,
        what: format!("TLS settings of {listeners} have changed and are not applied"),
        effect: format!(
            "The reason: {reason}. The old certificates and revocation lists stay in use, but a restart would lose them."
        ),
        next:
            "fix the files or settings, or put the old ones back, before this node restarts; it reloads them by itself"
                .to_owned(),
    }
}

fn flawed(listeners: &str, flaw: &str, is_alone: bool) -> Trouble {
    let (severity, effect) = if is_alone {
        (Severity::Note, "A node that is added could not work with this one.")
    } else {
        (Severity::Problem, "This node cannot work with the others over new connections.")
    };
    Trouble {
        facts: Facts::of(Kind::Tls),
        severity,
        what: format!("TLS settings of {listeners} do not let nodes connect"),
        effect: format!("The reason: {flaw}. {effect}"),
        next: "fix the files; the node reloads them without a restart".to_owned(),
    }
}
