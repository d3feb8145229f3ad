//! Directories for the real logs of a seed.

use tempfile::TempDir;

/// A directory in memory, if there is one and no other is asked for: the logs are small, and fsynced all the time.
pub(crate) fn directory() -> TempDir {
    let in_memory = std::env::var_os("TMPDIR").is_none().then(|| TempDir::new_in("/dev/shm").ok()).flatten();
    in_memory.unwrap_or_else(|| TempDir::new().expect("a temporary directory"))
}
