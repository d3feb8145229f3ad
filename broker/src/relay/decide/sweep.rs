//! An object is deleted once two listings in a row have had it. The rule compares no clocks and needs no word from the
//! writer, so it also covers dead brokers, deleted topics, and uploads that succeeded after their timeout.

/// The objects of the last listing, sorted.
#[derive(Clone, Debug, Default)]
pub struct Sweep(Vec<u128>);

impl Sweep {
    /// Takes a listing, and returns the objects to delete.
    pub fn on_listing(&mut self, mut listed: Vec<u128>) -> Vec<u128> {
        listed.sort_unstable();
        let mut old = std::mem::replace(&mut self.0, listed);
        old.retain(|object| self.0.binary_search(object).is_ok());
        old
    }
}
