//! One topic of a pattern as users see it.

use serde::{Deserialize, Serialize};

use super::{Counts, Status};

/// A topic that a pattern matches, or for which it has a child delivery.
#[derive(Serialize, Deserialize)]
pub struct PatternTopic {
    /// Its name.
    pub topic: String,
    /// The child delivery, once there is one.
    pub delivery: Option<String>,
    /// The child's state. Without a child it is `Starting`, or `Waiting` if the pattern cannot create one.
    pub status: Status,
    /// The child's lag, if it is known.
    pub lag: Option<u64>,
    /// The child's totals.
    pub counts: Counts,
    /// Whether the pattern no longer matches it.
    pub is_excluded: bool,
    /// The options in which the child differs from the pattern, without dashes in front.
    pub own_options: Vec<String>,
    /// The paths of the masks that have matched any of its records.
    pub matched_masks: Vec<String>,
}

impl PatternTopic {
    /// The facts that set it apart from the other topics, in one line.
    pub fn remarks(&self) -> String {
        let mut remarks = Vec::new();
        if self.is_excluded {
            remarks.push("excluded".to_owned());
        }
        if !self.own_options.is_empty() {
            remarks.push(format!("has its own --{}", self.own_options.join(", --")));
        }
        if !self.matched_masks.is_empty() {
            remarks.push(format!("masks {}", self.matched_masks.join(", ")));
        }
        remarks.join("; ")
    }
}
