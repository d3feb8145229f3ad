//! Which backups are kept. Pure.
//!
//! A backup stays for `bucket.backup.retention.ms` after a later one has replaced it. Within that time backups are thinned:
//! the distance between two is at most a quarter of their age, and a 24th of the retention. Thinning spares requested
//! backups, and the last one of each generation.

use weir_broker::durability::tiering::KEPT_BACKUPS;
use weir_controller::image::DeletionHold;

use super::head::HeadName;

/// No backup is thinned before it has this fraction of the retention as its age: a quarter of an hour by default.
const UNTHINNED_FRACTION: i64 = 96;

/// The most backups that are spared for being that young.
const MAX_UNTHINNED: usize = 256;

/// The distance between two backups is at most their age divided by this.
const BACKUPS_PER_AGE: i64 = 4;

/// The distance between two backups is at most the retention divided by this.
const MIN_BACKUPS_PER_RETENTION: i64 = 24;

/// The most requested backups that are spared. Beyond that, the oldest are thinned like any other.
pub(super) const MAX_REQUESTED: usize = 100;

/// The inputs of the rule.
#[derive(Clone, Copy)]
pub(super) struct History<'a> {
    /// All heads in the bucket, in their order. The cut of the last one is the present time.
    pub(super) heads: &'a [HeadName],
    pub(super) retention_ms: i64,
    pub(super) requested: &'a [HeadName],
    /// The backups that restored topics depend on.
    pub(super) borrowed: &'a [HeadName],
    /// While a hold is in force, no backup expires, and none from before it is thinned.
    pub(super) hold: Option<DeletionHold>,
}

impl History<'_> {
    /// Divides the heads into those that stay and those that go.
    pub(super) fn divide(self) -> (Vec<HeadName>, Vec<HeadName>) {
        let now_ms = self.heads.last().map_or(0, |newest| newest.cut_ms);
        let mut kept = Vec::new();
        let mut dropped = Vec::new();
        let mut last_regular = None::<HeadName>;
        for (index, &head) in self.heads.iter().enumerate() {
            let later = &self.heads[index + 1..];
            if later.len() < KEPT_BACKUPS || self.hold.is_some_and(|hold| head.cut_ms <= hold.since_ms) {
                kept.push(head);
                continue;
            }
            let replaced_ms = later[0].cut_ms.max(head.cut_ms);
            let has_expired = self.hold.is_none() && now_ms.saturating_sub(replaced_ms) >= self.retention_ms;
            let age_ms = now_ms.saturating_sub(head.cut_ms);
            let is_young = age_ms < self.retention_ms / UNTHINNED_FRACTION && later.len() < MAX_UNTHINNED;
            let distance_ms = self.distance_ms(age_ms);
            let slot = |head: HeadName| (head.generation, head.cut_ms.div_euclid(distance_ms));
            let is_regular = !has_expired && (is_young || last_regular.is_none_or(|last| slot(last) != slot(head)));
            let is_spared = later[0].generation != head.generation || self.requested.contains(&head);
            if is_regular {
                last_regular = Some(head);
            }
            if is_regular || (is_spared && !has_expired) || self.borrowed.contains(&head) {
                kept.push(head);
            } else {
                dropped.push(head);
            }
        }
        (kept, dropped)
    }

    /// The length of the slots in which the first backup of this age is kept. It is a power of two, so the first backup of a
    /// longer slot is still there when it reaches the age for that.
    fn distance_ms(self, age_ms: i64) -> i64 {
        let longest_ms = (age_ms / BACKUPS_PER_AGE).min(self.retention_ms / MIN_BACKUPS_PER_RETENTION);
        1 << longest_ms.max(1).ilog2()
    }
}

#[cfg(test)]
mod tests {
    use weir_controller::image::StepBack;

    use super::*;

    const MINUTE: i64 = 60_000;
    const HOUR: i64 = 60 * MINUTE;
    const DAY: i64 = 24 * HOUR;
    const PERIOD: i64 = 27_000;
    const NONE: History<'static> = History { heads: &[], retention_ms: DAY, requested: &[], borrowed: &[], hold: None };

    fn head(cut_ms: i64) -> HeadName {
        HeadName { generation: 1, number: (cut_ms / PERIOD) as u32, cut_ms }
    }

    /// The heads that are left after a backup in each period of `times`.
    fn run(mut heads: Vec<HeadName>, times: std::ops::Range<i64>, rule: History<'_>) -> Vec<HeadName> {
        for cut_ms in times.step_by(PERIOD as usize) {
            heads.push(head(cut_ms));
            heads = History { heads: &heads, ..rule }.divide().0;
        }
        heads
    }

    #[test]
    fn the_backups_reach_back_for_the_whole_retention_and_are_closer_the_younger_they_are() {
        let heads = run(Vec::new(), 0..3 * DAY, NONE);
        let now_ms = heads.last().unwrap().cut_ms;
        assert!((DAY..DAY + HOUR).contains(&(now_ms - heads[0].cut_ms)), "{heads:?}");
        assert!(heads.len() < 120, "{}", heads.len());
        for pair in heads.windows(2) {
            let age_ms = now_ms - pair[0].cut_ms;
            let longest_ms = if age_ms < 15 * MINUTE { PERIOD } else { (age_ms / 4).min(HOUR) + PERIOD };
            assert!(pair[1].cut_ms - pair[0].cut_ms <= longest_ms, "{pair:?}");
        }
    }

    #[test]
    fn without_a_retention_the_last_three_are_kept() {
        assert_eq!(run(Vec::new(), 0..HOUR, History { retention_ms: 0, ..NONE }).len(), KEPT_BACKUPS);
    }

    #[test]
    fn the_last_backup_before_an_outage_stays_for_the_retention_after_it() {
        let before = run(Vec::new(), 0..HOUR, NONE);
        let after = run(before.clone(), 9 * DAY..10 * DAY - HOUR, NONE);
        assert_eq!(after.first(), before.last());
        assert!(run(after, 10 * DAY - HOUR..10 * DAY + HOUR, NONE)[0].cut_ms >= 9 * DAY);
    }

    #[test]
    fn a_requested_backup_is_not_thinned_and_only_a_borrowed_one_does_not_expire() {
        let special = head(7 * PERIOD);
        let requested = History { requested: &[special], ..NONE };
        let stays = |rule, until_ms| run(Vec::new(), 0..until_ms, rule).contains(&special);
        assert_eq!([stays(NONE, DAY), stays(requested, DAY), stays(requested, DAY + HOUR)], [false, true, false]);
        assert!(stays(History { borrowed: &[special], ..NONE }, 2 * DAY));
    }

    #[test]
    fn the_last_backup_of_a_generation_is_not_thinned() {
        let former: Vec<_> = (0..9).map(|number| HeadName { generation: 0, ..head(number * PERIOD) }).collect();
        let left = run(former.clone(), HOUR..DAY, NONE);
        assert_eq!(left[..2], [former[0], former[8]]);
    }

    #[test]
    fn during_a_hold_no_earlier_backup_goes() {
        let before = run(Vec::new(), 0..2 * DAY, NONE);
        let hold = Some(DeletionHold { cause: StepBack::Restore, since_ms: 2 * DAY, until_ms: 4 * DAY });
        let during = run(before.clone(), 2 * DAY..4 * DAY, History { hold, ..NONE });
        assert!(during.starts_with(&before) && during.len() < 2 * before.len() + 50, "{}", during.len());
    }
}
