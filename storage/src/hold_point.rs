//! Named points at which a test holds a thread, so that a narrow window between two steps becomes wide.
//!
//! Only a build with debug assertions has them. `WEIR_HOLD_POINTS` names a folder. A thread that reaches a point while that
//! folder has a file with the point's name creates `NAME.reached` beside it, and waits until the test removes the first
//! file. `git grep hold_point::reach` lists the points.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

/// The variable that names the folder.
pub const VARIABLE: &str = "WEIR_HOLD_POINTS";

/// A thread goes on after this time, also if the test has forgotten it.
const MAX_HOLD: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(2);

static FOLDER: LazyLock<Option<PathBuf>> = LazyLock::new(|| env::var_os(VARIABLE).map(PathBuf::from));

/// Blocks for as long as a test holds the point `name`.
#[inline]
pub fn reach(name: &str) {
    if cfg!(debug_assertions)
        && let Some(folder) = &*FOLDER
    {
        let (held, began) = (folder.join(name), Instant::now());
        if held.exists() && fs::write(folder.join(format!("{name}.reached")), []).is_ok() {
            while held.exists() && began.elapsed() < MAX_HOLD {
                thread::sleep(POLL_INTERVAL);
            }
        }
    }
}
