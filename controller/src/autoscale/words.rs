//! Times in explanations.

/// A time in the largest unit of which it has two, rounded up: `90 s`, `10 min`, `4 h`.
pub(crate) fn span(ms: i64) -> String {
    match ms.max(0).unsigned_abs().div_ceil(1_000) {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds.div_ceil(60)),
        seconds => format!("{} h", seconds.div_ceil(3_600)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_told_in_a_unit_that_keeps_its_number_small() {
        let told = [-5, 500, 119_000, 120_000, 5_400_000, 12_589_000].map(span);
        assert_eq!(told, ["0 s", "1 s", "119 s", "2 min", "90 min", "4 h"]);
    }
}
