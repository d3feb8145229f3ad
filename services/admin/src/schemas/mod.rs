//! Schemas for people. Pure.
//!
//! | file | owns |
//! |---|---|
//! | `layout` | JSON with about one field a line |
//! | `line_diff` | the lines that differ between two texts |
//! | `difference` | two schemas line by line, and whether each reads the records of the other |
//! | `context` | `:.CONTEXT:SUBJECT` |
//! | `reference` | `NAME=SUBJECT:VERSION` |

pub mod context;
mod difference;
mod layout;
mod line_diff;
pub mod reference;

pub use difference::{Difference, Side};
pub use layout::readable;
