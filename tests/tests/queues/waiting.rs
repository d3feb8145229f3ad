//! Fetches that wait: what wakes them, what they get, and what they leave behind.

use std::net::Shutdown;
use std::sync::mpsc;
use std::thread;

use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::share::AcknowledgeType::Accept;
use weir_wait::PATIENCE;

use super::JOBS;
use super::member::{Member, counts, deliveries, fetch_error};
use super::site::Site;

/// KAFKA-19227.
#[test]
fn a_fetch_gets_the_places_that_its_own_acknowledgements_free() {
    let site = Site::start(1, &["group.share.partition.max.record.locks=100"]);
    site.create_jobs(1, "");
    site.fill(0, 102);
    let mut member = Member::new(&site, "a");
    assert_eq!(counts(&member.call(|it| it.request(500))).len(), 100);
    assert_eq!(counts(&member.call(|it| it.request_with(500, 0..1, Accept))), [(100, 1)]);
}

/// KAFKA-20505. Each record but the first of its key is let go by a finished write.
#[test]
fn finished_writes_wake_many_waiting_members_and_each_record_comes_once_in_the_order_of_its_key() {
    const KEYS: [&str; 3] = ["a", "b", "c"];
    const RECORDS: usize = 300;
    let site = Site::start(1, &[]);
    site.weir("config set group jobs share.order.by.key=true");
    site.create_jobs(1, "");
    site.produce(JOBS, 0, Codec::None, KEYS.into_iter().cycle().take(RECORDS).map(|key| (key, Vec::new())));
    let (sender, receiver) = mpsc::channel();
    let workers = (0..8).map(|number| {
        let (mut member, sender) = (Member::new(&site, &number.to_string()), sender.clone());
        let socket = member.wire.stream().try_clone().unwrap();
        let work = move || {
            member.send(|it| it.request(1));
            while let Ok(answer) = member.try_receive() {
                let [(offset, count)] = counts(&answer)[..] else { panic!("{answer:?}") };
                sender.send((offset, count)).unwrap();
                member.send(|it| it.request_with(1, offset..offset + 1, Accept));
            }
        };
        (socket, thread::spawn(work))
    });
    let workers: Vec<_> = workers.collect();
    let mut taken: Vec<_> = (0..RECORDS).map(|_| receiver.recv_timeout(PATIENCE).unwrap()).collect();
    site.until_metric("weir_group_lag_records", 0.0);
    for (socket, worker) in workers {
        socket.shutdown(Shutdown::Read).unwrap();
        worker.join().unwrap();
    }
    // The sort is stable.
    let key = |(offset, _): &(i64, i16)| *offset as usize % KEYS.len();
    let mut expected: Vec<_> = (0..RECORDS as i64).map(|offset| (offset, 1)).collect();
    [&mut taken, &mut expected].into_iter().for_each(|records| records.sort_by_key(key));
    assert_eq!((taken, receiver.try_iter().count()), (expected, 0));
}

/// KAFKA-19823.
#[test]
fn a_fetch_of_one_byte_gets_a_batch_and_partitions_take_turns_although_acknowledgements_come_between() {
    let site = Site::start(1, &[]);
    site.create_jobs(2, "");
    (0..20).for_each(|batch| site.fill(batch % 2, 1));
    let mut member = Member { partitions: 2, ..Member::new(&site, "a") };
    let mut next_partition = || {
        let answer = member.call(|it| it.request(9).with_max_bytes(1));
        let [delivery] = deliveries(&answer)[..] else { panic!("{answer:?}") };
        assert_eq!(member.try_judge(delivery.partition, delivery.offset..delivery.offset + 1, Accept), ErrorCode::None);
        delivery.partition
    };
    let turns = [(); 10].map(|()| next_partition());
    // At first, one of the queues may still be loading.
    assert!(turns[8] != turns[9], "{turns:?}");
}

/// KAFKA-19389.
#[test]
fn a_fetch_that_waits_for_several_partitions_leaves_them_all_when_it_is_answered_or_its_client_is_gone() {
    let site = Site::start(1, &[]);
    site.create_jobs(3, "");
    let mut member = Member { partitions: 3, ..Member::new(&site, "a") };
    member.send(|it| it.request(9));
    site.until_metric("weir_purgatory_watched", 3.0);
    site.fill(1, 1);
    assert_eq!(deliveries(&member.receive())[0].partition, 1);
    site.until_metric("weir_purgatory_watched", 0.0);
    member.send(|it| it.request(9));
    site.until_metric("weir_purgatory_watched", 3.0);
    drop(member);
    site.until_metric("weir_purgatory_watched", 0.0);
    site.until_metric("weir_share_sessions", 0.0);
}

/// KAFKA-19567.
#[test]
fn waiting_fetches_are_sent_to_the_new_leader_at_once_and_their_stored_acknowledgements_are_confirmed() {
    let site = Site::start(3, &[]);
    site.create_jobs(1, "-r 3");
    site.lead_at(1);
    site.fill(0, 1);
    let [mut acknowledging, mut greedy] = ["a", "b"].map(|name| Member::new(&site, name));
    assert_eq!(acknowledging.take(1), [(0, 1)]);
    acknowledging.send(|it| it.request_with(9, 0..1, Accept));
    greedy.send(|it| it.request(9).with_min_bytes(1 << 20));
    site.until_metric("weir_share_sessions", 2.0);
    site.until_metric("weir_group_lag_records", 0.0);
    site.lead_at(2);
    for answer in [acknowledging.receive(), greedy.receive()] {
        let data = &answer.responses[0].partitions[0];
        assert_eq!((fetch_error(&answer), data.acknowledge_error_code), (ErrorCode::NotLeaderOrFollower, 0));
        assert_eq!((data.current_leader.leader_id, answer.node_endpoints[0].node_id.0), (2, 2));
    }
}

#[test]
fn the_first_fetch_after_a_reset_gets_records_from_the_new_offset() {
    let site = Site::start(1, &[]);
    site.create_jobs(1, "");
    site.fill(0, 3);
    let mut before = Member::new(&site, "a");
    before.take(3);
    before.judge(0..3, Accept);
    site.start_at(JOBS, JOBS, &[1]);
    assert_eq!(Member::new(&site, "b").take(2), [(1, 1), (2, 1)]);
}

#[test]
fn a_session_that_outlives_a_reset_gets_records_from_the_new_offset() {
    let site = Site::start(1, &[]);
    site.create_jobs(1, "");
    site.fill(0, 3);
    let mut member = Member::new(&site, "a");
    member.take(3);
    member.judge(0..3, Accept);
    site.start_at(JOBS, JOBS, &[1]);
    assert_eq!(member.take(2), [(1, 1), (2, 1)]);
}
