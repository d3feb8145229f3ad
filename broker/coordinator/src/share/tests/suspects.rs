//! Records that have failed often (KAFKA-17541).

use super::*;

#[test]
fn one_poison_record_in_a_batch_of_500_takes_no_other_along() {
    for poison in [0, 257, 499] {
        let mut queue = Queue::new(Rules { has_dead_letters: true, ..Rules::default() }, [plain(0..500)]);
        loop {
            let offsets = queue.fetch(A, 500);
            if offsets.is_empty() {
                break;
            }
            let verdict = if offsets.contains(&poison) { Release } else { Accept };
            queue.judge(A, offsets, verdict);
        }
        queue.write();
        let dying = DyingRecord { offset: Offset(poison), deliveries: 5, cause: Cause::DeliveryLimit };
        assert_eq!((queue.core.dying(500), queue.core.progress().unfinished), (vec![dying], 1));
    }
}

#[test]
fn from_half_the_limit_on_half_as_many_come_each_time_and_one_the_last_time() {
    let mut queue = Queue::new(Rules { delivery_limit: 8, ..Rules::default() }, [plain(0..64)]);
    let fail = |_| {
        let taken = queue.take(Demand::new(A, 64, false)).remove(0).offsets;
        queue.judge(A, taken.start.get()..taken.end.get(), Release);
        taken.end - taken.start
    };
    assert_eq!((0..8).map(fail).collect::<Vec<_>>(), [64, 64, 64, 64, 32, 16, 8, 1]);
}

#[test]
fn a_suspect_does_not_travel_with_other_records() {
    let mut queue = Queue::new(Rules { delivery_limit: 3, ..Rules::default() }, [plain(0..5)]);
    queue.fetch(A, 2);
    queue.judge(A, [1], Release);
    assert_eq!(queue.fetch(A, 1), [1]);
    queue.judge(A, [0, 1], Release);
    assert_eq!([(); 3].map(|()| queue.fetch(A, 9)), [vec![0], vec![1], vec![2, 3, 4]]);
}
