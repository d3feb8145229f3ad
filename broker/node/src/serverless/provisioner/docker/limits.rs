//! The limits of an added container: memory, processor time and the size of its log.

use serde_json::{Value, json};
use weir_config::{Key, Settings, key};

pub(super) const MEMORY: Key<i64> = key!("serverless.docker.memory.bytes");
pub(super) const CPU: Key<i64> = key!("serverless.docker.cpu.percent");
const LOG: Key<i64> = key!("serverless.docker.log.bytes");
/// The engine counts processor time in billionths of a core.
const NANO_CPUS_PER_PERCENT: i64 = 10_000_000;
/// The log drivers that write files on the engine's machine. The others refuse a size, and with it the container.
const DRIVERS_WITH_FILES: [&str; 2] = ["json-file", "local"];
/// Files of a log. The engine deletes the oldest when the newest is full, so with one file no line would be left.
const LOG_FILES: i64 = 2;

/// Each limit is 0 if there is none.
pub(super) struct Limits {
    memory_bytes: i64,
    cpu_percent: i64,
    log_bytes: i64,
}

impl Limits {
    pub(super) fn of(settings: &Settings) -> Self {
        Self {
            memory_bytes: settings.number(MEMORY),
            cpu_percent: settings.number(CPU),
            log_bytes: settings.number(LOG),
        }
    }

    /// Adds the limits to a container's `HostConfig`. `log_driver` is the engine's default, which stays in use.
    pub(super) fn add_to(&self, host_config: &mut Value, log_driver: Option<&str>) {
        if self.memory_bytes > 0 {
            host_config["Memory"] = json!(self.memory_bytes);
            // This is the sum of memory and swap. Without it, the container may swap as much again.
            host_config["MemorySwap"] = json!(self.memory_bytes);
        }
        if self.cpu_percent > 0 {
            host_config["NanoCpus"] = json!(self.cpu_percent * NANO_CPUS_PER_PERCENT);
        }
        if self.log_bytes > 0 && log_driver.is_some_and(|driver| DRIVERS_WITH_FILES.contains(&driver)) {
            let file_bytes = (self.log_bytes / LOG_FILES).max(1);
            let options = json!({ "max-size": file_bytes.to_string(), "max-file": LOG_FILES.to_string() });
            host_config["LogConfig"] = json!({ "Type": log_driver, "Config": options });
        }
    }
}
