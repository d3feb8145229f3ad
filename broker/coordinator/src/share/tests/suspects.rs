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

/// A worker asks three leaders at once, and crashes if it gets the first record of the first. A supervisor starts it again.
#[test]
fn a_poison_record_takes_no_record_of_another_leader_along_however_long_its_worker_is_down() {
    for down_ms in [100, 1_300, 61_000] {
        let mut leaders = [0, 1, 2].map(|place| {
            let turn = Turn { place, places: 3 };
            Queue::new(Rules { turn, ..Rules::default() }, [plain(0..10)])
        });
        for _ in 0..500 {
            let polled = leaders.each_mut().map(|leader| leader.take(Demand::new(A, 500, false)));
            let crashes = polled[0].first().is_some_and(|it| it.offsets.start == Offset(0));
            for (leader, acquired) in leaders.iter_mut().zip(polled) {
                let offsets = acquired.iter().flat_map(|it| it.offsets.start.get()..it.offsets.end.get());
                leader.judge(A, offsets, if crashes { Release } else { Accept });
                leader.pass(if crashes { down_ms } else { 200 });
            }
        }
        let ends = leaders.map(|leader| leader.core.progress()).map(|it| (it.start.get(), it.given_up));
        assert_eq!(ends, [(10, 1), (10, 0), (10, 0)], "{down_ms}");
    }
}

#[test]
fn a_last_delivery_that_waits_for_its_turn_stops_no_other_and_an_exact_fetch_does_not_wait() {
    // The clock of the tests begins in the turn of place 0.
    let rules = Rules { delivery_limit: 3, turn: Turn { place: 1, places: 2 }, ..Rules::default() };
    let mut queue = Queue::new(rules, [plain(0..3)]);
    for _ in 0..2 {
        queue.fetch(A, 2);
        queue.judge(A, [0, 1], Release);
    }
    assert_eq!(queue.fetch(A, 1), [0]);
    assert_eq!(queue.take(Demand::new(A, 9, false)), [acquired(2..3, 1)]);
    queue.core.take_news();
    queue.pass(2_000);
    assert!(queue.core.take_news());
    assert_eq!(queue.take(Demand::new(A, 9, false)), [acquired(1..2, 3)]);
}
