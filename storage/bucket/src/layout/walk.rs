//! The search for parts in a manifest, in the order of their offsets. The caller reads the pages that it asks for.

use super::Entry;

/// The entries that are still to be looked at.
#[derive(Clone, Debug, Default)]
pub struct Walk {
    /// The next one is the last.
    ahead: Vec<Entry>,
}

/// The next thing that a walk has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// A part that is wanted.
    Part(Entry),
    /// A page that may name such a part. The caller passes its entries to [`Walk::enter`].
    Page(Entry),
    /// Nothing more.
    End,
}

impl Walk {
    /// A walk over the entries of a manifest.
    pub fn new(entries: Vec<Entry>) -> Self {
        let mut walk = Self::default();
        walk.enter(entries);
        walk
    }

    /// Goes on with the entries of a page.
    pub fn enter(&mut self, entries: Vec<Entry>) {
        self.ahead.extend(entries.into_iter().rev());
    }

    /// Passes over entries until one `is_wanted`. A page must be wanted if any of its parts is.
    pub fn step(&mut self, mut is_wanted: impl FnMut(&Entry) -> bool) -> Step {
        while let Some(entry) = self.ahead.pop() {
            if is_wanted(&entry) {
                return if entry.level == 0 { Step::Part(entry) } else { Step::Page(entry) };
            }
        }
        Step::End
    }
}
