//! The deliveries of a standby. A link copies them from its source, and they stay paused until a user resumes them.
//!
//! | file | owns |
//! |---|---|
//! | `export` | at the source: definitions and progress, for the link |
//! | `import` | at the standby: the copies, which follow the source |
//! | `take_over` | the `resume` of a copy |
//!
//! # Invariants
//!
//! - A copy has the id of its original and a later round. So it continues a table in an outside catalog where that ends,
//!   and its first commit stops the original.
//! - A copy touches no target. It is not resumed before its topic is promoted, nor while the source is seen to run it.
//! - Its start never passes a record that the target lacks. A resume says so if the target may get records again.
//! - Secrets stay encrypted with the source's key.

mod export;
mod import;
mod take_over;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub(super) use self::import::import;
use super::patterns::Pattern;
use crate::halt::Halt;
use crate::job::{Definition, KeyForms};
use crate::position::Positions;
use crate::settings::Options;
use crate::state::State;

const BODY_VERSION: u32 = 1;
const COPY_KEY: &str = "copy";

/// A delivery or a pattern on its way.
#[derive(Serialize, Deserialize)]
struct Body {
    version: u32,
    definition: Definition,
    /// The ends of the records in the target; `None` in the middle of a commit.
    positions: Option<Positions>,
    takes_any_subject: Option<bool>,
    pattern: Option<Pattern>,
    keys: Option<TargetKeys>,
    /// Whether an erasure of its table is unfinished.
    is_erasing: bool,
}

impl Body {
    fn new(definition: Definition, positions: Option<Positions>) -> Self {
        Self {
            version: BODY_VERSION,
            definition,
            positions,
            takes_any_subject: None,
            pattern: None,
            keys: None,
            is_erasing: false,
        }
    }
}

/// The forms of the keys in a target that both clusters write. An erasure and a replacement by key need them.
#[derive(Serialize, Deserialize)]
struct TargetKeys {
    table: Option<Uuid>,
    forms: KeyForms,
}

/// Marks a delivery or a pattern as a copy, under `job/ID/copy`, until it is resumed.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Copied {
    link: String,
    /// The source's options and sealed values. Those that were altered here stay until these change.
    options: (Options, Options),
    /// The source's round, and its start.
    round: u32,
    first: Positions,
    /// The time at which the source was last seen to run it, or to pause it.
    active_ms: i64,
    /// The time for which the copy's start was the source's progress.
    progress_ms: i64,
    /// Whether the source has paused it, and the copy has its last progress.
    is_settled: bool,
    /// Whether the source had paused it, or it had stopped there.
    is_resting: bool,
    /// Whether an erasure was unfinished at the source. The copy does not continue it.
    is_erasing: bool,
}

impl Copied {
    fn load(state: &State, definition: &Definition) -> Result<Option<Self>, Halt> {
        state.get(&definition.key(COPY_KEY))
    }
}

/// Whether a link has copied the delivery or pattern, and no user has resumed it here.
pub(super) fn is_copy(state: &State, definition: &Definition) -> Result<bool, Halt> {
    Ok(Copied::load(state, definition)?.is_some())
}
