//! Finds the spans in which an answer has no rows, so that no line is drawn across them. Pure.

/// Among irregular times, a distance of so many usual ones is a step.
const IRREGULAR_DISTANCES: i64 = 10;

/// The distance at which rows are expected. `times` are distinct and in order. Whole seconds are taken for buckets.
pub(super) fn step_ms(times: &[i64]) -> i64 {
    let mut distances = Vec::from_iter(times.windows(2).map(|pair| pair[1].saturating_sub(pair[0])));
    distances.sort_unstable();
    let Some(&least) = distances.first() else { return i64::MAX };
    if distances.iter().all(|it| it % 1000 == 0 || it % least == 0) && least > 1 {
        least
    } else {
        distances[distances.len() / 2].saturating_mul(IRREGULAR_DISTANCES)
    }
}

/// A time in the middle of each pause. Half a step more is no pause, because months differ in length.
pub(super) fn middles(times: &[i64], step_ms: i64) -> Vec<i64> {
    let middle = |pair: &[i64]| {
        let steps = pair[1].saturating_sub(pair[0]).saturating_add(step_ms / 2) / step_ms;
        (steps > 1).then(|| pair[0] + steps / 2 * step_ms)
    };
    times.windows(2).filter_map(middle).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_bucket_is_a_pause_and_a_longer_month_is_none() {
        let pauses = |times: &[i64]| middles(times, step_ms(times));
        assert_eq!(pauses(&[0, 1000, 3000, 13_000]), [2000, 8000]);
        assert!(pauses(&[0, 31, 59, 90].map(|day| day * 86_400_000)).is_empty());
        assert!(pauses(&[0, 7, 30, 41]).is_empty() && pauses(&[5]).is_empty());
    }
}
