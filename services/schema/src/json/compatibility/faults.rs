//! The incompatibilities of a pair of subschemas, with paths from that pair.

use crate::json::text::clipped;
use crate::limits::MAX_INCOMPATIBILITIES;
use crate::terms::Incompatibility;

/// The first [`MAX_INCOMPATIBILITIES`], each rule once for each path.
#[derive(Clone, Default)]
pub(super) struct Faults(Vec<Incompatibility>);

impl Faults {
    pub(super) fn one(rule: &'static str, path: &str, description: impl Into<String>) -> Self {
        let mut faults = Self::default();
        faults.add(rule, path, description);
        faults
    }

    pub(super) fn add(&mut self, rule: &'static str, path: &str, description: impl Into<String>) {
        if self.0.len() < MAX_INCOMPATIBILITIES && !self.0.iter().any(|it| it.rule == rule && it.path == path) {
            self.0.push(Incompatibility { rule, path: clipped(path), description: description.into() });
        }
    }

    /// Adds the faults of the subschema at `path`.
    pub(super) fn append(&mut self, path: &str, inner: Self) {
        if path.is_empty() && self.is_empty() {
            *self = inner;
        } else {
            inner.0.into_iter().for_each(|it| self.add(it.rule, &format!("{path}{}", it.path), it.description));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The steps for a copy: one for each word of memory.
    pub(super) fn weight(&self) -> usize {
        1 + self.0.iter().map(|it| size_of_val(it) + it.path.len() + it.description.len()).sum::<usize>()
            / size_of::<u64>()
    }

    /// Returns the faults of two roots.
    pub(super) fn finish(mut self) -> Vec<Incompatibility> {
        self.0.iter_mut().for_each(|it| it.path.insert_str(0, if it.path.is_empty() { "#/" } else { "#" }));
        self.0
    }
}
