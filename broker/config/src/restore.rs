//! The keys `restore` and `restore.*`, for which `weir serve` also has flags.

use weir_client::timestamp;

use super::{ConfigError, Settings, key};

/// The keys that only the nodes of a restore need.
pub const FIRST_START_KEYS: [&str; 4] = ["restore", "restore.at", "restore.brokers", "restore.take.over"];

/// The folder in the metadata directory that takes the objects which a read-only restore writes.
pub(super) const OVERLAY_FOLDER: &str = ".weir-restored-objects";

/// The options of a restore from the bucket.
#[derive(Clone, Copy, Debug)]
pub struct RestoreOptions {
    /// The number of brokers to wait for before replicas are placed.
    pub brokers: Option<usize>,
    /// The latest cut of the backup, in milliseconds since 1970.
    pub at_ms: Option<i64>,
    /// Whether a cluster that still makes backups loses its bucket.
    pub takes_over: bool,
}

impl RestoreOptions {
    /// The options by these settings; `None` unless `restore` is true.
    pub(super) fn new(settings: &Settings) -> Result<Option<Self>, ConfigError> {
        let wrong = |key: &str, value: &str, reason: &str| ConfigError {
            key: key.to_owned(),
            value: value.to_owned(),
            reason: reason.to_owned(),
        };
        let given = |name: &str| settings.value(name).map(str::trim).filter(|value| !value.is_empty());
        let takes_over = settings.flag(key!("restore.take.over"));
        if takes_over && settings.flag(key!("restore.read.only")) {
            return Err(wrong(
                "restore.take.over",
                "true",
                "A restore with restore.read.only does not take over the bucket",
            ));
        }
        let time_ms = |text| {
            let example =
                "It must be a time such as 2026-01-02T03:04:05Z; an age would mean another time at each start";
            let time_ms = timestamp::parse(text).ok_or_else(|| wrong("restore.at", text, example))?;
            timestamp::check_past(time_ms)
                .map_err(|reason| wrong("restore.at", text, &format!("No backup has that time, as {reason}")))
        };
        let at_ms = given("restore.at").map(time_ms).transpose()?;
        if !settings.flag(key!("restore")) {
            // The node would form an empty cluster instead.
            let without_effect = |text| Err(wrong("restore.at", text, "Add restore=true, or remove this key"));
            return given("restore.at").map_or(Ok(None), without_effect);
        }
        Ok(Some(Self { brokers: given("restore.brokers").and_then(|count| count.parse().ok()), at_ms, takes_over }))
    }
}
