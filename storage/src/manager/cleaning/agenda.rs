//! When the logs are looked at again.
//!
//! Pure: times are arguments, of the monotonic clock. While nothing changes and no log has a date, there is no next
//! look.

/// The reasons for the cleaner's next look at the logs.
#[derive(Debug, Default)]
pub(super) struct Agenda {
    /// End of the last look. The next one comes `log.cleaner.backoff.ms` after it: a look may take longer than that, and
    /// would otherwise be followed by another one, and never by a pass.
    looked_ms: i64,
    /// Something has changed that may make a log due.
    has_changed: bool,
    /// The next look does not wait for `log.cleaner.backoff.ms`.
    is_asked: bool,
    /// The earliest time at which a log is due although nothing changes.
    due_ms: Option<i64>,
}

impl Agenda {
    /// Notes that something has changed.
    pub(super) fn note_change(&mut self) {
        self.has_changed = true;
    }

    /// Asks for a look at once.
    pub(super) fn ask(&mut self) {
        self.is_asked = true;
    }

    /// Notes that a look begins. What happens meanwhile leads to another one.
    pub(super) fn begin_look(&mut self) {
        *self = Self { looked_ms: self.looked_ms, ..Self::default() };
    }

    /// Notes the end of the look, and the time that it has found.
    pub(super) fn end_look(&mut self, now_ms: i64, due_ms: Option<i64>) {
        (self.looked_ms, self.due_ms) = (now_ms, due_ms);
    }

    /// The time of the next look, if there is a reason for one.
    pub(super) fn next_look_ms(&self, backoff_ms: i64) -> Option<i64> {
        if self.is_asked {
            return Some(i64::MIN);
        }
        let earliest_ms = self.looked_ms.saturating_add(backoff_ms);
        if self.has_changed { Some(earliest_ms) } else { self.due_ms.map(|due_ms| due_ms.max(earliest_ms)) }
    }

    /// Time since the last look, 0 if there was no reason for another one.
    pub(super) fn overdue_ms(&self, now_ms: i64) -> i64 {
        let has_reason = self.has_changed || self.is_asked || self.due_ms.is_some_and(|due_ms| due_ms <= now_ms);
        if has_reason { now_ms.saturating_sub(self.looked_ms) } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF_MS: i64 = 15;

    #[test]
    fn without_a_change_or_a_date_there_is_no_next_look() {
        let mut agenda = Agenda::default();
        agenda.begin_look();
        agenda.end_look(100, None);
        assert_eq!((agenda.next_look_ms(BACKOFF_MS), agenda.overdue_ms(1_000)), (None, 0));
        agenda.note_change();
        assert_eq!((agenda.next_look_ms(BACKOFF_MS), agenda.overdue_ms(1_000)), (Some(115), 900));
        agenda.ask();
        assert!(agenda.next_look_ms(BACKOFF_MS).is_some_and(|at| at <= 100));
    }

    #[test]
    fn logs_with_many_dates_are_looked_at_together() {
        let mut agenda = Agenda::default();
        for (due_ms, next_ms) in [(101, 115), (200, 200)] {
            agenda.begin_look();
            agenda.end_look(100, Some(due_ms));
            assert_eq!(agenda.next_look_ms(BACKOFF_MS), Some(next_ms));
        }
    }

    #[test]
    fn a_change_during_a_look_leads_to_another_one_that_leaves_time_for_passes() {
        let mut agenda = Agenda::default();
        agenda.ask();
        agenda.begin_look();
        agenda.note_change();
        let end_ms = 100 + 2 * BACKOFF_MS;
        agenda.end_look(end_ms, None);
        assert_eq!(agenda.next_look_ms(BACKOFF_MS), Some(end_ms + BACKOFF_MS));
    }
}
