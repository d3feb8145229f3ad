//! Paths: the repository, the cache of the tests, the binary under test.
//!
//! Environment variables change the last two, so that `tests/run`, a developer and another checkout can share one
//! harness:
//! `WEIR_BINARY` (the binary), `WEIR_TESTS_CACHE` (everything that `tests/run` installs, default `tests/.cache`).

use std::env;
use std::path::{Path, PathBuf};

/// The folder of this crate, `tests/` of the repository.
pub fn tests_dir() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// The root of the repository.
pub fn repository() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("this crate is a folder of the repository")
}

/// Directory in which `tests/run` installs Apache Kafka and the dependencies of the drivers.
pub fn cache_dir() -> PathBuf {
    env::var_os("WEIR_TESTS_CACHE").map_or_else(|| tests_dir().join(".cache"), PathBuf::from)
}

/// The `weir` binary under test: `WEIR_BINARY`, else the one beside the running test (same profile, same target folder).
///
/// # Panics
/// When there is none; a test without its subject cannot go on.
pub fn weir_binary() -> PathBuf {
    if let Some(binary) = env::var_os("WEIR_BINARY") {
        return PathBuf::from(binary);
    }
    let me = env::current_exe().expect("the running test has a path");
    // A binary sits in target/<profile>/, a test further below.
    let found = me.ancestors().skip(1).take(5).map(|dir| dir.join("weir")).find(|binary| is_file(binary));
    found.unwrap_or_else(|| {
        panic!("no weir binary beside {}: run `cargo build --bins` or set WEIR_BINARY", me.display())
    })
}

fn is_file(path: &Path) -> bool {
    path.metadata().is_ok_and(|metadata| metadata.is_file())
}
