//! Rows of one data file by their position, as a bit for each.

/// A set of positions. Its memory grows with the highest one.
#[derive(Clone, Debug, Default)]
pub struct RowSet {
    bits: Vec<u8>,
    len: u64,
}

impl RowSet {
    /// Adds a row.
    pub fn insert(&mut self, row: u64) {
        if !self.contains(row) {
            let byte = (row / 8) as usize;
            self.bits.resize(self.bits.len().max(byte + 1), 0);
            self.bits[byte] |= 1 << (row % 8);
            self.len += 1;
        }
    }

    /// Whether it has this row.
    #[inline]
    pub fn contains(&self, row: u64) -> bool {
        self.bits.get((row / 8) as usize).is_some_and(|byte| byte & 1 << (row % 8) != 0)
    }

    /// Adds the rows of `other`.
    pub fn unite(&mut self, other: &Self) {
        other.iter().for_each(|row| self.insert(row));
    }

    /// The number of its rows.
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether it has no row.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Its rows in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = u64> {
        let bytes = (0_u64..).zip(&self.bits).filter(|(_, byte)| **byte != 0);
        bytes.flat_map(|(index, byte)| {
            (0..8_u64).filter(move |bit| byte & 1 << bit != 0).map(move |bit| index * 8 + bit)
        })
    }

    pub(crate) fn as_bits(&self) -> &[u8] {
        &self.bits
    }

    pub(crate) fn from_bits(bits: Vec<u8>) -> Self {
        Self { len: bits.iter().map(|byte| u64::from(byte.count_ones())).sum(), bits }
    }
}

impl FromIterator<u64> for RowSet {
    fn from_iter<I: IntoIterator<Item = u64>>(rows: I) -> Self {
        let mut set = Self::default();
        rows.into_iter().for_each(|row| set.insert(row));
        set
    }
}
