//! A table in the node's folder. It is followed by its `version-hint.text`, which costs the node nothing.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use serde::Deserialize;
use weir_table::iceberg::metadata::Metadata;

use super::{PATIENCE, TOPIC, command};

const POLL: Duration = Duration::from_millis(10);

pub(super) struct Table {
    bootstrap: String,
    metadata_dir: PathBuf,
    hint: String,
    totals: Totals,
    /// The most live files that a look has found.
    pub(super) max_files: u64,
}

/// The contents of a snapshot.
#[derive(Clone, Copy, Default)]
pub(super) struct Totals {
    /// The sum of its offsets.
    pub(super) records: u64,
    /// With the rows that delete files name.
    pub(super) rows: u64,
    pub(super) files: u64,
    pub(super) bytes: u64,
}

#[derive(Deserialize)]
struct Ledger {
    positions: Vec<(i32, u64, Option<i32>)>,
}

impl Table {
    /// Creates the delivery, and does not wait for its first commit.
    pub(super) fn create(bootstrap: &str, data_dir: &Path, interval_s: u64) -> io::Result<Table> {
        Table::create_with(bootstrap, data_dir, &format!("--interval {interval_s}s"))
    }

    pub(super) fn create_mirror(bootstrap: &str, data_dir: &Path, interval_s: u64) -> io::Result<Table> {
        Table::create_with(bootstrap, data_dir, &format!("--interval {interval_s}s --upsert"))
    }

    fn create_with(bootstrap: &str, data_dir: &Path, options: &str) -> io::Result<Table> {
        command(bootstrap, &format!("create {TOPIC} --table {options} --wait 0s"))?;
        let metadata_dir = data_dir.join(format!("deliveries/tables/{TOPIC}/metadata"));
        Ok(Table {
            bootstrap: bootstrap.to_owned(),
            metadata_dir,
            hint: String::new(),
            totals: Totals::default(),
            max_files: 0,
        })
    }

    /// Waits until `is_reached` holds for the current snapshot.
    pub(super) fn wait_until(&mut self, is_reached: impl Fn(Totals) -> bool) -> io::Result<Totals> {
        let mut advanced = Instant::now();
        loop {
            let (before, totals) = (self.totals, self.look()?);
            if is_reached(totals) {
                return Ok(totals);
            } else if totals.rows != before.rows {
                advanced = Instant::now();
            } else if advanced.elapsed() > PATIENCE {
                return Err(io::Error::other(format!("the table stays at {} rows", totals.rows)));
            }
            thread::sleep(POLL);
        }
    }

    pub(super) fn look(&mut self) -> io::Result<Totals> {
        let hint = fs::read_to_string(self.metadata_dir.join("version-hint.text")).unwrap_or_default();
        if hint != self.hint {
            let json = fs::read(self.metadata_dir.join(format!("{hint}.metadata.json")))?;
            let metadata = Metadata::parse(&json).map_err(io::Error::other)?;
            let total = |key: &str| metadata.current_snapshot()?.summary.get(key)?.parse().ok();
            let [rows, files, bytes] =
                ["total-records", "total-data-files", "total-files-size"].map(|key| total(key).unwrap_or(0));
            let ledger: Ledger = serde_json::from_str(&metadata.properties["weir.ledger"])?;
            let records = ledger.positions.iter().map(|(_partition, offset, _epoch)| offset).sum();
            self.hint = hint;
            self.totals = Totals { records, rows, files, bytes };
            self.max_files = self.max_files.max(files);
        }
        Ok(self.totals)
    }

    pub(super) fn pause(&self) -> io::Result<()> {
        command(&self.bootstrap, &format!("pause {TOPIC}"))
    }

    pub(super) fn resume(&self) -> io::Result<()> {
        command(&self.bootstrap, &format!("resume {TOPIC}"))
    }

    pub(super) fn purge(self) -> io::Result<()> {
        command(&self.bootstrap, &format!("delete {TOPIC} --purge --yes"))
    }
}
