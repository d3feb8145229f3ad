//! The last report of each connection.
//!
//! A report goes with its connection, or when its client has missed three pushes. While the table is full, the clients in it
//! stay, and the series of others are dropped and counted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::Report;

/// Most clients that have a report.
pub(super) const MAX_REPORTS: usize = 4_096;
/// Most series of all reports.
pub(super) const MAX_ALL_SERIES: usize = 50_000;
/// A report is shown for this many intervals of its client, and at least for [`MIN_LIFE`].
const LIFE_INTERVALS: u32 = 3;
const MIN_LIFE: Duration = Duration::from_secs(60);

/// The reports of a broker's clients.
#[derive(Default)]
pub struct Reports {
    table: Mutex<Table>,
    /// Series that were pushed and are not shown, counted at each push.
    pub dropped_series: AtomicU64,
}

#[derive(Default)]
struct Table {
    /// By connection, with the time at which each expires.
    reports: BTreeMap<u64, (Arc<Report>, Instant)>,
    series: usize,
}

impl Reports {
    /// Replaces the report of a connection.
    pub fn insert(&self, connection: u64, report: Report, now: Instant) {
        let mut table = self.table.lock();
        table.remove(connection);
        if !table.has_room_for(&report) {
            table.expire(now);
        }
        let mut dropped = report.dropped;
        if table.has_room_for(&report) {
            let expires = now + MIN_LIFE.max(report.interval * LIFE_INTERVALS);
            table.series += report.series.len();
            table.reports.insert(connection, (Arc::new(report), expires));
        } else {
            dropped += report.series.len();
        }
        self.dropped_series.fetch_add(dropped as u64, Ordering::Relaxed);
    }

    /// Forgets the report of a connection.
    pub(crate) fn remove(&self, connection: u64) {
        self.table.lock().remove(connection);
    }

    /// The report of each client. Of one that has pushed over several connections, that of the newest counts.
    pub fn current(&self, now: Instant) -> Vec<Arc<Report>> {
        let mut table = self.table.lock();
        table.expire(now);
        let mut by_instance = BTreeMap::new();
        by_instance.extend(table.reports.values().map(|(report, _)| (report.instance_id, report.clone())));
        by_instance.into_values().collect()
    }
}

impl Table {
    fn has_room_for(&self, report: &Report) -> bool {
        self.reports.len() < MAX_REPORTS && self.series + report.series.len() <= MAX_ALL_SERIES
    }

    fn remove(&mut self, connection: u64) {
        self.series -= self.reports.remove(&connection).map_or(0, |(report, _)| report.series.len());
    }

    fn expire(&mut self, now: Instant) {
        self.reports.retain(|_, (_, expires)| now < *expires);
        self.series = self.reports.values().map(|(report, _)| report.series.len()).sum();
    }
}
