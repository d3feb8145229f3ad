//! Decides from the statistics of a data file how a retention removes its old rows. Times are in microseconds.

use std::ops::RangeInclusive;

use weir_schema::avro::Cursor;

use super::avro::Datum;
use super::{DataFile, schemas};

/// The statistics of a file's time column, or of another with 64-bit values. A writer may leave out any of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    rows: u64,
    nulls: Option<u64>,
    oldest: Option<i64>,
    newest: Option<i64>,
}

/// The fate of a file at one cutoff.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileFate {
    /// The file stays as it is until the cutoff has passed this time.
    KeepUntil(i64),
    /// All its rows are older than the cutoff.
    Drop,
    /// Some rows are overdue, or the statistics do not tell.
    Rewrite,
}

impl Times {
    /// Reads the statistics of the column with this id.
    pub fn of(file: &DataFile, column: i32) -> Self {
        let details = Datum::read(&mut Cursor::of_file(&file.details), &schemas::FILE_DETAILS).unwrap_or(Datum::Null);
        let pair = |map: i32, key: i32| {
            let Datum::Array(pairs) = details.field(map) else { return None };
            pairs.iter().find(|pair| pair.number(key) == Ok(column))
        };
        let bound = |map: i32, key: i32| match pair(map, key)?.field(key + 1) {
            Datum::Bytes(bytes) => (*bytes).try_into().ok().map(i64::from_le_bytes),
            _ => None,
        };
        let nulls = pair(110, 121).and_then(|pair| pair.number(122).ok());
        Self { rows: file.size.rows, nulls, oldest: bound(125, 126), newest: bound(128, 129) }
    }

    /// A range, never empty, that includes all values. `None` if the file has none.
    pub fn bounds(self) -> Option<RangeInclusive<i64>> {
        let known = self.oldest.zip(self.newest).filter(|(oldest, newest)| oldest <= newest);
        (self.nulls != Some(self.rows)).then(|| known.map_or(i64::MIN..=i64::MAX, |(oldest, newest)| oldest..=newest))
    }

    /// Rows without a time stay. A file is rewritten only for a row that is overdue by `slack`, so that it is not
    /// rewritten for every row, and can mostly be dropped as a whole before that.
    pub fn judge(self, cutoff: i64, slack: i64) -> FileFate {
        let drop_after = self.newest.filter(|_| self.nulls == Some(0)).unwrap_or(i64::MAX);
        let rewrite_after = self.oldest.map_or(i64::MIN, |oldest| oldest.saturating_add(slack));
        if self.nulls == Some(self.rows) {
            FileFate::KeepUntil(i64::MAX)
        } else if drop_after < cutoff {
            FileFate::Drop
        } else if rewrite_after < cutoff {
            FileFate::Rewrite
        } else {
            FileFate::KeepUntil(drop_after.min(rewrite_after))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parquet::{ColumnStats, Written};

    fn verdict(nulls: Option<u64>, bounds: Option<[i64; 2]>) -> FileFate {
        Times { rows: 5, nulls, oldest: bounds.map(|it| it[0]), newest: bounds.map(|it| it[1]) }.judge(100, 10)
    }

    #[test]
    fn a_file_is_dropped_only_if_its_statistics_prove_that_every_row_is_old() {
        assert_eq!(verdict(Some(0), Some([95, 99])), FileFate::Drop);
        assert_eq!(verdict(Some(0), Some([95, 100])), FileFate::KeepUntil(100));
        assert_eq!(verdict(Some(1), Some([0, 1])), FileFate::Rewrite);
        assert_eq!(verdict(None, Some([0, 1])), FileFate::Rewrite);
        assert_eq!(verdict(Some(0), None), FileFate::Rewrite);
        assert_eq!(verdict(Some(5), None), FileFate::KeepUntil(i64::MAX));
    }

    #[test]
    fn a_file_is_rewritten_only_for_an_overdue_row() {
        assert_eq!(verdict(Some(0), Some([90, 500])), FileFate::KeepUntil(100));
        assert_eq!(verdict(Some(0), Some([89, 500])), FileFate::Rewrite);
    }

    #[test]
    fn the_statistics_are_those_of_the_column() {
        let stats = |nulls, lower: i64, upper: i64| ColumnStats {
            nulls,
            lower: Some(lower.to_le_bytes().into()),
            upper: Some(upper.to_le_bytes().into()),
            ..ColumnStats::default()
        };
        let columns = [(2, stats(0, 1, 2)), (3, stats(4, -5, 6))].into();
        let written = Written { bytes: Default::default(), rows: 9, columns, split_offsets: Vec::new() };
        let file = DataFile::new(String::new(), 0, Default::default(), &written);
        assert_eq!(Times::of(&file, 3), Times { rows: 9, nulls: Some(4), oldest: Some(-5), newest: Some(6) });
        assert_eq!(Times::of(&file, 4), Times { rows: 9, ..Times::default() });
    }
}
