//! The settings of the log cleaner (`log.cleaner.*`), all but one of which may change while it runs.
//!
//! Some bound each other, which the table of keys cannot express. The checks are Kafka's (`KafkaConfig.validateValues`,
//! `LogConfig.validateValues`, `LogCleaner.validateReconfiguration`).

use std::str::FromStr;

use weir_storage::manager::CleanerConfig;

use super::definition::ConfigError;
use super::effective::Layers;
use super::{Key, Text, key};

/// The prefix of the cleaner's keys.
pub const PREFIX: &str = "log.cleaner.";

const THREADS_KEY: Key<Text> = key!("log.cleaner.threads");
const DEDUPE_BUFFER_SIZE_KEY: Key<Text> = key!("log.cleaner.dedupe.buffer.size");
const MIN_LAG_KEY: Key<Text> = key!("log.cleaner.min.compaction.lag.ms");
const MAX_LAG_KEY: Key<Text> = key!("log.cleaner.max.compaction.lag.ms");
/// Least memory for keys that each thread needs.
const MIN_DEDUPE_BYTES_PER_THREAD: u64 = 1 << 20;

/// The settings that the layers set.
pub fn cleaner_config(layers: Layers<'_>) -> Result<CleanerConfig, ConfigError> {
    let threads: usize = value(layers, THREADS_KEY)?;
    let dedupe_buffer_size: i64 = value(layers, DEDUPE_BUFFER_SIZE_KEY)?;
    let wrong = |key: Key<Text>, reason: String| ConfigError { key: key.to_string(), value: layers.text(key), reason };
    let needed = MIN_DEDUPE_BYTES_PER_THREAD.saturating_mul(threads as u64);
    let enough = u64::try_from(dedupe_buffer_size).ok().filter(|size| *size >= needed);
    let Some(dedupe_buffer_size) = enough else {
        let reason = format!("Each of the {threads} cleaner threads needs at least 1 MiB, {needed} in all");
        return Err(wrong(DEDUPE_BUFFER_SIZE_KEY, reason));
    };
    let (min_lag_ms, max_lag_ms): (i64, i64) = (value(layers, MIN_LAG_KEY)?, value(layers, MAX_LAG_KEY)?);
    if min_lag_ms > max_lag_ms {
        return Err(wrong(MIN_LAG_KEY, format!("It is larger than {MAX_LAG_KEY}, {max_lag_ms}")));
    }
    Ok(CleanerConfig {
        enable: layers.text(key!("log.cleaner.enable")).eq_ignore_ascii_case("true"),
        threads,
        dedupe_buffer_size,
        io_max_bytes_per_second: value(layers, key!("log.cleaner.io.max.bytes.per.second"))?,
        backoff_ms: value(layers, key!("log.cleaner.backoff.ms"))?,
    })
}

/// Checks the settings that a running cleaner would get. The number of threads may change by a factor of two at most.
pub fn check_change(current: Layers<'_>, new: Layers<'_>) -> Result<(), ConfigError> {
    // If the current settings are invalid already, that is no reason to refuse another one.
    let Ok(CleanerConfig { threads: current, .. }) = cleaner_config(current) else { return Ok(()) };
    let threads = cleaner_config(new)?.threads;
    let reason = match threads {
        _ if threads == current => return Ok(()),
        0 => "Log cleaner threads should be at least 1".to_owned(),
        _ if threads < current / 2 => {
            format!("Log cleaner threads cannot be reduced to less than half the current value {current}")
        }
        _ if current > 0 && threads > current * 2 => {
            format!("Log cleaner threads cannot be increased to more than double the current value {current}")
        }
        _ => return Ok(()),
    };
    Err(ConfigError { key: THREADS_KEY.to_string(), value: threads.to_string(), reason })
}

/// A number. It was checked when it was set, but perhaps by another release.
fn value<T: FromStr>(layers: Layers<'_>, key: Key<Text>) -> Result<T, ConfigError> {
    let value = layers.text(key);
    value.parse().map_err(|_| ConfigError { key: key.to_string(), value, reason: "Not a valid number".to_owned() })
}

#[cfg(test)]
mod tests {
    use super::super::Settings;
    use super::*;

    /// The outcome of `check` with the settings of a file.
    fn with<T>(pairs: &[&str], check: impl FnOnce(Layers<'_>) -> T) -> T {
        let pairs: Vec<_> = pairs.iter().map(|pair| (*pair).to_owned()).collect();
        let (settings, _) = Settings::load(None, std::iter::empty(), &pairs).expect("valid settings");
        check(Layers::of_settings(&settings))
    }

    #[test]
    fn without_settings_the_cleaner_has_its_defaults() {
        assert_eq!(with(&[], cleaner_config), Ok(CleanerConfig::default()));
    }

    #[test]
    fn settings_that_contradict_each_other_are_refused() {
        let reason = |pairs: &[&str]| with(pairs, cleaner_config).map_err(|error| error.to_string()).unwrap_err();
        let memory = reason(&["log.cleaner.threads=4", "log.cleaner.dedupe.buffer.size=4194303"]);
        assert!(memory.contains("at least 1 MiB, 4194304 in all"), "{memory}");
        let lags = reason(&["log.cleaner.min.compaction.lag.ms=2", "log.cleaner.max.compaction.lag.ms=1"]);
        assert!(lags.contains("larger than log.cleaner.max.compaction.lag.ms"), "{lags}");
    }

    #[test]
    fn the_threads_of_a_running_cleaner_are_at_most_halved_or_doubled() {
        let is_allowed = |before: usize, after: usize| {
            let threads = |count: usize| format!("log.cleaner.threads={count}");
            with(&[&threads(before)], |before| with(&[&threads(after)], |after| check_change(before, after).is_ok()))
        };
        assert_eq!(
            [(4, 2), (4, 8), (4, 4), (0, 0), (0, 3)].map(|(before, after)| is_allowed(before, after)),
            [true; 5]
        );
        assert_eq!([(4, 1), (4, 9), (1, 0)].map(|(before, after)| is_allowed(before, after)), [false; 3]);
    }
}
