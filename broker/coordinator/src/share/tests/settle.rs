//! Purges, marks on single records, and shipments.

use weir_private::settlement::Settlement::{Begin, Discard, End, Finish, Purge};
use weir_private::settlement::{FIRST_SHIPMENT_ID, Parcel, Settled, Settlement, Shipment};
use weir_protocol::ids::TopicPartition;

use super::*;

fn settle(queue: &mut Queue, settlement: Settlement) -> Settled {
    let settlement = Settlement::decode(&settlement.encode()).unwrap();
    Settled::decode(&queue.core.settle(queue.now, settlement).0.encode()).unwrap()
}

fn shipment(number: i64, letters: &[i64]) -> Shipment {
    let parcel = Parcel { target: TopicPartition::new("jobs", 1), from: 5, letters: letters.to_vec() };
    Shipment { id: FIRST_SHIPMENT_ID + number, parcels: vec![parcel] }
}

#[test]
fn a_purge_leaves_later_records_as_they_are() {
    let mut queue = Queue::of(0..9);
    queue.fetch(A, 7);
    queue.judge(A, [5], Accept);
    assert_eq!(settle(&mut queue, Purge(4)), Settled::Done);
    queue.send(A, &[(0, 4, &[Accept as i8]), (6, 6, &[Accept as i8])]).unwrap();
    queue.write();
    queue.fail_over();
    assert_eq!(queue.fetch(A, 9), [7, 8]);
}

#[test]
fn a_shipment_outlives_its_leader_and_keeps_others_from_its_letters() {
    let mut queue = Queue::of(0..3000);
    let first = shipment(1, &[2000, 2001]);
    let second = shipment(2, &[7, 2000, 2001]);
    assert_eq!(settle(&mut queue, Begin(first.clone())), Settled::Done);
    assert_eq!(settle(&mut queue, Discard(7)), Settled::Done);
    queue.write();
    queue.fail_over();
    queue.pass(LOCK_MS);
    assert_eq!(settle(&mut queue, Begin(first.clone())), Settled::Done);
    settle(&mut queue, Finish(second.id, vec![2001]));
    settle(&mut queue, End(second.id));
    for settlement in [Begin(second.clone()), Discard(2001)] {
        assert_eq!(settle(&mut queue, settlement), Settled::Busy(first.clone()));
    }
    settle(&mut queue, Finish(first.id, vec![2000]));
    settle(&mut queue, End(first.id));
    assert_eq!(settle(&mut queue, Begin(second)), Settled::Finished(vec![7, 2000]));
    assert_eq!(settle(&mut queue, Begin(shipment(3, &[2001]))), Settled::Done);
    queue.write();
    assert_eq!(queue.store.ask(&open_request(9)).unwrap().finished().unwrap().0, [7..8, 2000..2001]);
}

#[test]
fn only_a_purge_of_all_its_letters_ends_a_shipment() {
    let mut queue = Queue::of(0..9);
    settle(&mut queue, Begin(shipment(1, &[2, 4])));
    for (end, outcome) in [(4, Settled::Busy(shipment(1, &[2, 4]))), (5, Settled::Done)] {
        settle(&mut queue, Purge(end));
        queue.write();
        queue.fail_over();
        assert_eq!(settle(&mut queue, Begin(shipment(2, &[8]))), outcome);
    }
}

#[test]
fn a_letter_behind_too_many_others_is_refused() {
    for settlement in [Discard(5_000_000), Begin(shipment(1, &[5_000_000]))] {
        assert_eq!(settle(&mut Queue::of(0..1), settlement), Settled::TooFar);
    }
}

#[test]
fn the_unfinished_letters_of_a_shipment_count_as_held() {
    let mut queue = Queue::of(0..9);
    let id = FIRST_SHIPMENT_ID + 1;
    for (settlement, held) in [(Begin(shipment(1, &[2, 4])), 2), (Finish(id, vec![2]), 1), (End(id), 0)] {
        settle(&mut queue, settlement);
        assert_eq!(queue.core.progress().held, held);
    }
}
