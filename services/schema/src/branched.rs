//! The JSON of an Avro payload, with the branch of each union. The JSON alone may not tell a date from a timestamp.

/// A payload in the style [`Shown`](crate::JsonStyle::Shown).
pub struct Branched {
    pub(crate) json: Vec<u8>,
    /// For each value of a union without a tag: its start in `json`, ascending, and the index of its branch.
    pub(crate) branches: Vec<(usize, usize)>,
}

impl Branched {
    /// Its JSON.
    pub fn json(&self) -> &[u8] {
        &self.json
    }

    /// The index of the branch of `value`, which is a slice of [`Self::json`]. `None` for null, and if a tag names it.
    pub fn branch_of(&self, value: &str) -> Option<usize> {
        let start = value.as_ptr().addr().checked_sub(self.json.as_ptr().addr())?;
        let place = self.branches.binary_search_by_key(&start, |branch| branch.0).ok()?;
        Some(self.branches[place].1)
    }
}
