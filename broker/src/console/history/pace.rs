//! Spaces out the surveys of lag on a broker with many committed offsets.
//!
//! A survey costs time for each offset, and a read for each that lags and has moved. The history pays that while nobody looks.

use ahash::AHashMap;
use weir_coordinator::group::GroupId;
use weir_private::history::Lag;

/// A survey serves one reading for every so many offsets in it.
const OFFSETS_PER_READING: usize = 5_000;
/// The most readings that one survey serves: by default a minute, as between two scrapes of Prometheus.
const MAX_READINGS: usize = 6;

/// The outcome of the last survey, while it serves.
#[derive(Default)]
pub(super) struct PacedLags {
    lags: AHashMap<GroupId, Lag>,
    readings_left: usize,
}

impl PacedLags {
    pub(super) fn new(lags: AHashMap<GroupId, Lag>, offsets: usize) -> Self {
        Self { lags, readings_left: offsets.div_ceil(OFFSETS_PER_READING).min(MAX_READINGS) }
    }

    pub(super) fn is_used_up(&self) -> bool {
        self.readings_left == 0
    }

    pub(super) fn read(&mut self) -> AHashMap<GroupId, Lag> {
        self.readings_left = self.readings_left.saturating_sub(1);
        if self.is_used_up() { std::mem::take(&mut self.lags) } else { self.lags.clone() }
    }
}
