//! The figures of a queue in words, as `list` and `describe` show them.

use std::time::Duration;

use weir_admin::queues::description::{Counts, QueueDescription};
use weir_admin::text::quantity::rough_duration;

use crate::output;

/// The note on the figures of a queue that [may count early](QueueDescription::may_count_early).
pub(super) const EARLY_COUNT: &str = "a record that is not due yet counts as waiting until a consumer reaches it";

/// Says so if the queue's total omits partitions, such as an offline one.
pub(super) fn remark_on_omitted(queue: &QueueDescription, name: &str) {
    let all = queue.partitions.len();
    let omitted = queue.partitions.iter().filter(|it| it.counts.waiting.is_none()).count();
    if (1..all).contains(&omitted) {
        output::remark(&format!("queue {name}: the sums omit {omitted} of {all} partitions, whose lag is unknown"));
    }
}

/// The cells WAITING, HELD, DELAYED and OLDEST.
pub(super) fn cells(counts: &Counts) -> [String; 4] {
    let oldest = counts.oldest_age_ms.map(|ms| rough_duration(Duration::from_millis(ms.unsigned_abs())));
    let [waiting, held, delayed] = [counts.waiting, counts.held, counts.delayed].map(output::or_dash);
    [waiting, held, delayed, output::or_dash(oldest)]
}

#[cfg(test)]
mod tests {
    use weir_client::ShareProgress;
    use weir_private::share::Backlog;

    use super::*;

    #[test]
    fn the_lag_is_divided_where_the_broker_tells_its_parts() {
        let cells = |lag, backlog| cells(&Counts::new(&ShareProgress { start_offset: None, lag, backlog }, None));
        let backlog = Backlog { held: 3, delayed: 2, dying: 1, given_up: 50, ..Backlog::default() };
        assert_eq!(cells(Some(10), Some(backlog)), ["4", "3", "2", "-"]);
        assert_eq!(cells(Some(5), Some(backlog)), ["0", "3", "2", "-"], "the parts are a little older than the lag");
        assert_eq!(cells(Some(10), None), ["10", "-", "-", "-"]);
        assert_eq!(cells(None, None), ["-"; 4]);
    }
}
