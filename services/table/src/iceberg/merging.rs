//! Chooses the small files that are merged, and the files of a mirror that are rewritten without their deleted rows.
//!
//! While a partition receives files, only many files of similar size are merged. Each merge then puts a row into a file
//! that is several times as large, so the rewrites of a row grow with the logarithm of the number of commits. Once the
//! partition has settled, its remaining small files are merged too.

/// The fewest files of a merge in a partition that still receives files.
const MIN_INPUTS: usize = 10;
/// The most files of a merge.
const MAX_INPUTS: usize = 200;
/// The least factor by which such a merge enlarges its largest input.
const MIN_GROWTH: u64 = 5;
/// Rewriting this many bytes costs less than a request for one more file in each query.
const TRIVIAL_BYTES: u64 = 1 << 20;

/// The size of a data file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Its rows. They compare small files better than bytes, which are mostly the footer's.
    pub rows: u64,
    /// Its length.
    pub bytes: u64,
}

impl Size {
    /// Whether the file may be merged with another one.
    pub fn is_small(self, target_bytes: u64) -> bool {
        self.bytes <= target_bytes / 2
    }

    /// An estimate of the size without this many rows.
    pub fn without(self, removed_rows: u64) -> Self {
        let rows = self.rows.saturating_sub(removed_rows);
        Self { rows, bytes: (u128::from(self.bytes) * u128::from(rows) / u128::from(self.rows.max(1))) as u64 }
    }

    /// The size of both files. Other writers may state any number.
    pub fn plus(self, other: Self) -> Self {
        Self { rows: self.rows.saturating_add(other.rows), bytes: self.bytes.saturating_add(other.bytes) }
    }
}

/// Returns the ascending indexes of those `files` of one partition that are merged next: none, or at least two that
/// have at most `target_bytes` together.
pub fn choose(files: &[Size], target_bytes: u64, has_settled: bool) -> Vec<usize> {
    let mut order: Vec<usize> = (0..files.len()).filter(|&index| files[index].is_small(target_bytes)).collect();
    order.sort_by_key(|&index| files[index].rows);
    let (mut sum, mut chosen) = (Size::default(), 0);
    for (count, &index) in (1..=MAX_INPUTS).zip(&order) {
        let largest = files[index];
        sum = sum.plus(largest);
        if sum.bytes > target_bytes {
            // The files before this one make up a file that is no longer small.
            chosen = count - 1;
            break;
        }
        let is_worthwhile = if has_settled {
            count > 1 && (sum.bytes <= TRIVIAL_BYTES || sum.rows - largest.rows >= largest.rows / 4)
        } else {
            count >= MIN_INPUTS && sum.rows / MIN_GROWTH >= largest.rows
        };
        if is_worthwhile {
            chosen = count;
        }
    }
    order.truncate(chosen);
    order.sort_unstable();
    order
}

/// The state of a mirror's delivery. The busier it is, the more deleted rows may stay in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    /// It catches up. A file is rewritten when half of its rows are deleted, which costs one row for each update.
    Behind,
    /// It keeps up. A file is rewritten when a quarter is deleted.
    Current,
    /// No records arrive. A file is rewritten for any deleted row.
    Quiet,
}

/// Returns the ascending indexes of the files of a mirror that become one file next. Each has a size and its deleted rows.
pub fn choose_with_deletes(files: &[(Size, u64)], target_bytes: u64, activity: Activity) -> Vec<usize> {
    let live: Vec<_> = files.iter().map(|(size, deleted)| size.without(*deleted)).collect();
    let is_due = |(size, deleted): (Size, u64)| match activity {
        Activity::Behind => deleted >= size.rows.div_ceil(2),
        Activity::Current => deleted >= size.rows.div_ceil(4),
        Activity::Quiet => deleted > 0,
    };
    let mut chosen = Vec::new();
    let mut sum = Size::default();
    for index in (0..files.len()).filter(|index| is_due(files[*index])) {
        if chosen.is_empty() || chosen.len() < MAX_INPUTS && sum.plus(live[index]).bytes <= target_bytes {
            sum = sum.plus(live[index]);
            chosen.push(index);
        }
    }
    // Updates shrink every file. With the full target, each would be merged once more before it is due.
    if chosen.is_empty() { choose(&live, target_bytes / 4, activity == Activity::Quiet) } else { chosen }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TARGET_BYTES: u64 = 32 << 20;

    fn file(rows: u64) -> Size {
        Size { rows, bytes: 2000 + 20 * rows }
    }

    /// Merges until nothing is chosen, and returns the rows that were written.
    fn merge(files: &mut Vec<Size>, has_settled: bool) -> u64 {
        let chosen = choose(files, TARGET_BYTES, has_settled);
        if chosen.is_empty() {
            return 0;
        }
        let sum = chosen.iter().rev().map(|&index| files.remove(index)).fold(Size::default(), Size::plus);
        assert!(chosen.len() > 1 && sum.bytes <= TARGET_BYTES);
        files.push(file(sum.rows));
        sum.rows + merge(files, has_settled)
    }

    #[test]
    fn a_day_of_a_hundred_partitions_leaves_few_files_and_rewrites_each_row_few_times() {
        let mut random = fastrand::Rng::with_seed(1);
        for (nodes, interval_s, partition_s) in [(3, 60, 86_400), (3, 60, 3600), (20, 60, 3600), (1, 1, 86_400)] {
            let (mut settled, mut appended, mut rewritten) = (0, 0, 0);
            for _ in 0..86_400 / partition_s {
                let mut files = Vec::new();
                for _ in 0..nodes * partition_s / interval_s {
                    let rows = random.u64(1..=2 * 100 * interval_s / nodes);
                    files.push(file(rows));
                    appended += rows;
                    rewritten += merge(&mut files, false);
                    assert!(settled + files.len() <= 200);
                }
                rewritten += merge(&mut files, true);
                settled += files.len();
            }
            assert!(settled <= 50, "{settled} files");
            assert!(rewritten <= 6 * appended, "{rewritten} rewrites of {appended} rows");
        }
    }

    #[test]
    fn a_busier_mirror_keeps_more_deleted_rows() {
        let files = [0, 1, 250_000, 500_000, 1_000_000].map(|deleted| (file(1_000_000), deleted));
        let chosen = |activity| choose_with_deletes(&files, 2 * TARGET_BYTES, activity);
        assert_eq!(chosen(Activity::Behind), [3, 4]);
        assert_eq!(chosen(Activity::Current), [2, 3, 4]);
        assert_eq!(chosen(Activity::Quiet), [1, 2, 3, 4]);
        assert_eq!(choose_with_deletes(&files, 1000, Activity::Quiet), [1]);
    }

    #[test]
    fn a_late_record_does_not_rewrite_a_large_file() {
        assert!(choose(&[file(500_000), file(1)], TARGET_BYTES, true).is_empty());
        assert_eq!(choose(&[file(2), file(500_000), file(1)], TARGET_BYTES, true), [0, 2]);
    }
}
