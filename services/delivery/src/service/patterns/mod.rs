//! Patterns of topics. A pattern reads no record: it creates an ordinary child delivery `NAME.TOPIC` for each topic.
//!
//! | file | owns |
//! |---|---|
//! | `stored` | a pattern as it is stored, and the topics that it selects |
//! | `discovery` | the task that creates the children of new topics |
//! | `commands` | the rights, `pause`, `resume` and `delete` |
//! | `define` | `create` and `alter` |
//! | `summary` | a pattern in `list`, `describe` and `weir health` |
//!
//! # Invariants
//!
//! - Each selected topic gets a child, or a stored reason why it has none. So the child of such a topic cannot be deleted.
//! - A child is created as by a command of the pattern's owner, with the same checks of the rights and of the target.
//! - A child enters the state in one update with its pattern, and only if the pattern's revision is unchanged.
//! - A command changes a pattern and its children in one update. Only `delete` has further steps, and can be repeated.

mod commands;
mod define;
mod discovery;
mod stored;
mod summary;

pub(super) use discovery::discover;
pub(super) use stored::{Pattern, eligible_topics};
pub(super) use summary::{troubles, without_shared_masks};
