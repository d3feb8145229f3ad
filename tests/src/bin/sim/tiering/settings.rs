//! The settings of all topics in one seed.

use std::sync::Arc;

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use weir_storage::config::{LocalRetention, LogConfig};

use crate::planted::Bug;

pub(super) const MINUTE_MS: i64 = 60_000;

#[derive(Clone, Copy, Debug)]
pub(super) struct Settings {
    pub(super) retention_ms: i64,
    pub(super) retention_bytes: i64,
    pub(super) segment_bytes: u32,
    local: LocalRetention,
    bug: Option<Bug>,
}

impl Settings {
    pub(super) fn new(random: &mut SmallRng, bug: Option<Bug>) -> Self {
        let segment_bytes = random.random_range(300..900);
        let mut one_of = |values: &[i64]| *values.choose(random).expect("some values");
        Self {
            retention_ms: one_of(&[-1, 2 * MINUTE_MS, 10 * MINUTE_MS]),
            retention_bytes: one_of(&[-1, -1, 1_500, 4_000]),
            segment_bytes,
            local: LocalRetention { ms: one_of(&[0, MINUTE_MS / 3, MINUTE_MS]), bytes: one_of(&[-1, 0, 1_000]) },
            bug,
        }
    }

    pub(super) fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    pub(super) fn log_config(&self, is_tiered: bool) -> Arc<LogConfig> {
        let keeps_all = is_tiered && self.has(Bug::KeepUntilUploaded);
        Arc::new(LogConfig {
            segment_bytes: self.segment_bytes,
            index_interval_bytes: 200,
            retention_ms: if keeps_all { -1 } else { self.retention_ms },
            retention_bytes: if keeps_all { -1 } else { self.retention_bytes },
            local_retention: is_tiered.then_some(self.local),
            ..LogConfig::default()
        })
    }
}
