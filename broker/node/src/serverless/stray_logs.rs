//! Counts the logs that this broker has set aside because the metadata do not know them. The count goes to the active
//! controller, which then releases no disk of this broker, and `weir health` names the folders.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use weir_broker::broker::Broker;
use weir_private::troubles::{Facts, Severity, Trouble};

const TROUBLE: &str = "serverless.strays";
/// Interval between listings of the log directories.
const INTERVAL: Duration = Duration::from_secs(5);

/// The last count, with its time.
#[derive(Default)]
pub(super) struct StrayLogs(Option<(u64, Instant)>);

impl StrayLogs {
    /// Their number; `None` until the logs are compared with the metadata, and while a directory cannot be listed.
    pub(super) fn count(&mut self, broker: &Broker, now: Instant) -> Option<u64> {
        if broker.loaded.load(Ordering::Acquire) && self.0.is_none_or(|(_, time)| now >= time + INTERVAL) {
            let folders = broker.logs.stray_folders().ok();
            let troubles = &broker.administration.troubles;
            match folders.as_deref() {
                Some([]) => troubles.clear(TROUBLE),
                Some([first, others @ ..]) => troubles.raise(TROUBLE, trouble(first, others)),
                None => {}
            }
            self.0 = folders.map(|folders| (folders.len() as u64, now));
        }
        self.0.map(|(count, _)| count)
    }
}

fn trouble(first: &Path, others: &[PathBuf]) -> Trouble {
    let more = if others.is_empty() { String::new() } else { format!(" and {} more folders", others.len()) };
    Trouble {
        facts: Facts::default(),
        severity: Severity::Note,
        what: format!("{}{more} may hold records that the metadata do not know", first.display()),
        effect:
            "No client can read them, and after a restore of the controllers they may be the only copy. The cluster \
                 does not delete them."
                .to_owned(),
        next:
            "copy this broker's folders whose names end in -stray to a safe place; then delete them here, so that the \
               cluster can release the disk"
                .to_owned(),
    }
}
