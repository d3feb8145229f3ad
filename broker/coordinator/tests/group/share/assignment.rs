//! The partitions that members get.

use std::collections::BTreeSet;

use weir_coordinator::group::GroupTiming;

use super::client::*;

fn sizes(clients: &[Client]) -> (usize, usize) {
    let sizes = clients.iter().map(|client| client.owned.len());
    (sizes.clone().min().unwrap(), sizes.max().unwrap())
}

fn covered(clients: &[Client]) -> usize {
    clients.iter().flat_map(|client| &client.owned).collect::<BTreeSet<_>>().len()
}

#[test]
fn every_member_has_every_partition() {
    for partitions in 1..=9 {
        let (mut bench, mut clients) = (bench(partitions), Vec::new());
        // The group grows to 20 members, and shrinks again in another order.
        for step in 0..39 {
            if step < 20 {
                clients.push(Client::joined(&mut bench, &format!("m{}", step * 7 % 20), &[TOPIC]));
            } else {
                clients.remove(step % clients.len()).leave(&mut bench);
            }
            beat_all(&mut bench, &mut clients);
            assert_eq!(sizes(&clients), (partitions as usize, partitions as usize), "{clients:?}");
        }
        bench.check_compacted();
    }
}

#[test]
fn a_new_member_gets_every_partition_and_nothing_moves() {
    let mut bench = bench(12);
    let mut clients = ["b", "c", "d"].map(|id| Client::joined(&mut bench, id, &[TOPIC]));
    beat_all(&mut bench, &mut clients);
    assert_eq!(Client::joined(&mut bench, "a", &[TOPIC]).owned.len(), 12);
    assert!(clients.iter_mut().all(|client| client.beat(&mut bench).assignment.is_none()));
}

#[test]
fn a_group_with_too_many_pairs_is_divided_from_the_first_answers_on() {
    let mut bench = bench(640);
    bench.cluster.set_timing(GroupTiming::default());
    let mut clients: Vec<_> =
        (0..40).map(|number| Client::joined(&mut bench, &format!("m{number}"), &[TOPIC])).collect();
    assert_eq!((sizes(&clients[32..]), covered(&clients[32..])), ((320, 320), 640));
    bench.advance(1_000);
    beat_all(&mut bench, &mut clients);
    assert_eq!((sizes(&clients), covered(&clients)), ((320, 320), 640));
}

#[test]
fn members_get_only_their_own_topics() {
    let mut bench = bench(2);
    bench.cluster.grow("u", 3);
    let mut clients =
        [("a", &[TOPIC][..]), ("b", &[TOPIC, "u", "missing"])].map(|(id, it)| Client::joined(&mut bench, id, it));
    beat_all(&mut bench, &mut clients);
    assert_eq!((sizes(&clients), covered(&clients)), ((2, 5), 5));
    assert!(clients[0].owned.iter().all(|(topic, _)| *topic == bench.cluster.id(TOPIC)));
}

#[test]
fn members_that_join_at_once_get_partitions_in_their_first_answers_for_a_few_records_each() {
    let mut bench = bench(4);
    bench.cluster.set_timing(GroupTiming::default());
    let mut clients: Vec<_> =
        (0..300).map(|number| Client::joined(&mut bench, &format!("m{number}"), &[TOPIC])).collect();
    assert!(clients.iter().all(|client| client.owned.len() == 4 && client.request.member_epoch > 0));
    assert!(bench.log.len() <= 5 * 300, "{} records", bench.log.len());

    bench.advance(1_000);
    beat_all(&mut bench, &mut clients);
    assert_eq!((sizes(&clients), covered(&clients)), ((4, 4), 4));
    assert!(bench.log.len() <= 6 * 300, "{} records", bench.log.len());
}

#[test]
fn the_first_member_of_another_topic_gets_all_of_it_within_the_interval() {
    let mut bench = bench(1);
    bench.cluster.set_timing(GroupTiming::default());
    bench.cluster.grow("u", 3);
    Client::joined(&mut bench, "a", &[TOPIC]);
    assert_eq!(Client::joined(&mut bench, "b", &["u"]).owned.len(), 3);
}
