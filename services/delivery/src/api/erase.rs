//! An erasure as users see it, and the limits of its keys.

use std::fmt;

use serde::{Deserialize, Serialize};
use weir_admin::finding::counted;

/// The most keys of one erasure.
pub const MAX_ERASED_KEYS: usize = 1000;
/// The most bytes in those keys.
pub const MAX_ERASED_KEY_BYTES: usize = 400_000;

/// Refuses an empty key, and keys beyond the limits.
pub fn check_erased_keys(keys: &[String]) -> Result<(), String> {
    if keys.iter().any(String::is_empty) {
        return Err("a key is empty, as when a variable of the shell is not set".to_owned());
    }
    if (1..=MAX_ERASED_KEYS).contains(&keys.len())
        && keys.iter().map(String::len).sum::<usize>() <= MAX_ERASED_KEY_BYTES
    {
        return Ok(());
    }
    Err(format!(
        "give 1 to {MAX_ERASED_KEYS} keys with at most {MAX_ERASED_KEY_BYTES} bytes, and erase others afterwards"
    ))
}

/// The answer to the command.
#[derive(Debug, Serialize, Deserialize)]
pub struct EraseAnswer {
    /// The erasure that was begun, or that was running with these keys.
    pub erasure: ErasureStatus,
    /// The copies that it does not reach, in whole sentences.
    pub notes: Vec<String>,
}

/// A delivery's latest erasure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureStatus {
    /// Its number, from 1.
    pub number: u32,
    /// The time of its start, in milliseconds since 1970.
    pub started_ms: i64,
    /// Its state.
    pub state: ErasureState,
    /// The number of its keys.
    pub keys: usize,
    /// The rows that have left the current snapshot, once it has ended.
    pub rows: u64,
    /// The indexes of the keys that have matched no row of the current snapshot so far.
    pub unmatched: Vec<usize>,
    /// The reasons why files of the table may still hold the rows, in whole sentences.
    pub remains: Vec<String>,
}

/// The state of an erasure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ErasureState {
    /// It has work left.
    Running,
    /// No file of the table has the rows.
    Done,
    /// It has ended, and files may still hold the rows.
    Incomplete,
}

/// The state and the outcome in one line.
impl fmt::Display for ErasureStatus {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = counted(self.rows as usize, "row");
        write!(to, "erasure {} ({}) is ", self.number, counted(self.keys, "key"))?;
        match self.state {
            ErasureState::Running => write!(to, "running"),
            ErasureState::Done => write!(to, "done: {rows} removed from all files of the table"),
            ErasureState::Incomplete => write!(to, "incomplete: {rows} removed, and files may still hold the keys"),
        }
    }
}
