//! The rules of the relay's cores.

use weir_protocol::ids::{BrokerId, Offset};

use super::*;
use crate::relay::pieces::Piece;

#[test]
fn a_trickle_waits_for_no_upload() {
    let mut rounds = Rounds::new(250, 100);
    assert_eq!([0, 250, 500].map(|now_ms| rounds.admit(now_ms, 60)), [Err(Direct::Small); 3]);
    assert_eq!(rounds.admit(510, 60), Ok(()));
    assert_eq!([rounds.close(759), rounds.close(760)], [None, Some(Err(Direct::Small))]);
}

/// Runs a producer that keeps `in_flight` bytes in flight in batches of 10, for a minute. A direct write takes 1 ms. Returns the
/// milliseconds in which no round held it, and its uploads.
fn free_ms_and_uploads(in_flight: usize) -> (usize, usize) {
    let mut rounds = Rounds::new(250, 100);
    let mut held = 0;
    let mut free_ms = 0;
    let mut uploads = 0;
    for now_ms in 0..60_000 {
        if let Some(verdict) = rounds.close(now_ms) {
            held = 0;
            verdict.iter().for_each(|bytes| rounds.on_upload_ended(*bytes));
            uploads += usize::from(verdict.is_ok());
        }
        held += (held..in_flight).step_by(10).filter(|_| rounds.admit(now_ms, 10).is_ok()).count() * 10;
        free_ms += usize::from(held == 0);
    }
    (free_ms, uploads)
}

#[test]
fn a_producer_is_either_relayed_or_hardly_held() {
    assert!(matches!(free_ms_and_uploads(50), (58_000.., 0)));
    assert!(matches!(free_ms_and_uploads(100), (_, 239..)));
}

#[test]
fn a_batch_that_pays_for_an_upload_ends_the_backoff() {
    let mut rounds = Rounds::new(250, 100);
    assert_eq!([0, 1].map(|now_ms| rounds.admit(now_ms, 60)), [Err(Direct::Small), Ok(())]);
    assert_eq!(rounds.close(251), Some(Err(Direct::Small)));
    assert_eq!([260, 261].map(|now_ms| rounds.admit(now_ms, 60)), [Err(Direct::Small); 2]);
    assert_eq!([100, 1].map(|bytes| rounds.admit(270, bytes)), [Ok(()); 2]);
    assert_eq!(rounds.close(290), Some(Ok(101)));
    assert_eq!(rounds.admit(300, 60), Ok(()));
}

#[test]
fn uploads_are_an_interval_apart_unless_an_object_is_full() {
    let mut rounds = Rounds::new(250, 100);
    rounds.admit(0, 100).unwrap();
    assert_eq!(rounds.close(20), Some(Ok(100)));
    rounds.admit(30, 100).unwrap();
    assert_eq!(rounds.next_deadline(), Some(270));
    rounds.admit(40, 15 * OBJECT_BYTES).unwrap();
    let bytes = rounds.close(40).unwrap().unwrap();
    assert_eq!(rounds.admit(50, OBJECT_BYTES), Err(Direct::Late));
    rounds.on_upload_ended(bytes);
    assert_eq!(rounds.admit(50, OBJECT_BYTES), Ok(()));
}

fn piece(text: &'static str) -> Piece {
    Piece { literal: text.into(), extent: None }
}

/// Offsets 0 to 20 and 30 to 40 are stored, and 40 to 50 wait for their upload.
fn ledger() -> Ledger<Location> {
    let mut ledger = Ledger::new(1_000);
    let stored = |text| Location::Stored(piece(text));
    for (start, place) in [(0, stored("aa")), (10, stored("bb")), (30, stored("cc")), (40, Location::Uploading)] {
        ledger.insert(0, Offset(start)..Offset(start + 10), || place);
    }
    ledger
}

fn plan(ledger: &Ledger<Location>, now_ms: i64, from: i64, max_bytes: usize) -> Plan {
    ledger.plan(now_ms, Wanted { from: Offset(from), max_bytes, min_one: true }, Location::clone)
}

#[test]
fn pieces_end_at_a_gap_at_an_upload_and_at_the_size_limit() {
    assert_eq!(plan(&ledger(), 10, 0, 99), Plan::Pieces(vec![piece("aa"), piece("bb")]));
    assert_eq!(plan(&ledger(), 10, 30, 99), Plan::Pieces(vec![piece("cc")]));
    assert_eq!(plan(&ledger(), 10, 0, 1), Plan::Pieces(vec![piece("aa")]));
}

#[test]
fn a_follower_that_falls_behind_catches_up_directly() {
    assert_eq!(plan(&ledger(), 1_499, 30, 99), Plan::Pieces(vec![piece("cc")]));
    assert_eq!(plan(&ledger(), 1_500, 30, 99), Plan::Direct { until: None, reason: Direct::Late });
}

#[test]
fn the_log_serves_late_partial_and_forgotten_runs_and_no_more() {
    let direct = |until, reason| Plan::Direct { until: Some(Offset(until)), reason };
    let mut ledger = ledger();
    assert_eq!(plan(&ledger, 999, 40, 99), Plan::Wait);
    assert_eq!(plan(&ledger, 1_000, 40, 99), direct(50, Direct::Late));
    assert_eq!(plan(&ledger, 10, 5, 99), direct(10, Direct::Behind));
    ledger.on_committed(Offset(15));
    assert_eq!(plan(&ledger, 10, 0, 99), direct(10, Direct::Behind));
}

#[test]
fn no_offset_is_uploaded_twice() {
    let mut ledger = ledger();
    assert_eq!(ledger.next_gap(Offset(0)..Offset(60)), Some(Offset(20)..Offset(30)));
    ledger.insert(0, Offset(20)..Offset(31), || unreachable!("it overlaps"));
    ledger.insert(0, Offset(20)..Offset(30), || Location::Uploading);
    assert_eq!(ledger.next_gap(Offset(0)..Offset(50)), None);
}

#[test]
fn only_a_probe_ends_a_pause_and_repeated_failures_lengthen_it() {
    let mut breaker = Breaker::default();
    breaker.on_failure(0);
    breaker.on_failure(100);
    assert_eq!(breaker.next_deadline(), Some(500));
    breaker.on_probe(500, false);
    assert_eq!(breaker.next_deadline(), Some(1_500));
    breaker.on_probe(1_500, true);
    assert!(!breaker.is_tripped());
    breaker.on_failure(60_000);
    assert_eq!(breaker.next_deadline(), Some(60_500));
}

#[test]
fn an_object_is_deleted_from_its_second_listing_on() {
    let mut sweep = Sweep::default();
    assert!(sweep.on_listing(vec![2, 1]).is_empty());
    assert_eq!(sweep.on_listing(vec![3, 2, 1]), [1, 2]);
    assert_eq!(sweep.on_listing(vec![2, 3, 4]), [2, 3]);
}

#[test]
fn only_an_in_sync_follower_stands_in_and_only_for_a_leader_in_another_zone() {
    let chosen =
        |leader, near: &[i32]| stand_in(BrokerId(leader), &[1, 3, 2].map(BrokerId), |it| near.contains(&it.get()));
    assert_eq!(chosen(1, &[2, 3]), Some(BrokerId(2)));
    assert_eq!([chosen(1, &[1, 2]), chosen(1, &[4]), chosen(-1, &[2])], [None; 3]);
}

fn batch(first: i32) -> Option<Sequence> {
    Some(Sequence { producer: (7, 0), first })
}

#[test]
fn no_batch_overtakes_one_that_is_in_flight_or_has_failed() {
    for [first, second] in [[0, 10], [i32::MAX, 9]] {
        let mut order = Order::default();
        assert!(order.admit(0, 1, batch(first)));
        assert!(!order.admit(0, 2, batch(second)));
        order.on_answer(1, batch(first), true);
        assert!(!order.admit(2, 2, batch(second)));
        assert!(order.admit(3, 2, batch(first)));
        assert!(order.admit(3, 2, batch(second)));
    }
}

#[test]
fn a_failed_batch_is_not_awaited_once_it_has_taken_another_route() {
    let is_admitted = |last_stored: Option<i32>| {
        let mut order = Order::default();
        assert!(order.admit(0, 1, batch(0)));
        order.on_answer(0, batch(0), true);
        order.forget_stored(Sequence { producer: (7, 0), first: 20 }, || last_stored);
        order.admit(1, 1, batch(20))
    };
    assert_eq!([None, Some(9), Some(19)].map(is_admitted), [false, false, true]);
}

#[test]
fn a_failed_batch_delays_only_its_producer_and_not_for_ever() {
    let mut order = Order::default();
    assert!(order.admit(0, 1, batch(0)));
    order.on_answer(0, batch(0), true);
    assert!(order.admit(1, 2, Some(Sequence { producer: (7, 1), first: 5 })));
    assert_eq!([4_999, 5_000].map(|now_ms| order.admit(now_ms, 2, batch(10))), [false, true]);
}
