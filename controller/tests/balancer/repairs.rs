//! Lost brokers and filling disks.

use std::time::{Duration, Instant};

use weir_controller::autoscale::DiskLoad;
use weir_controller::balancer::{Balancer, DiskSizes};
use weir_controller::decide::{ElectLeadersRequest, ElectionType, UnregisterBrokerRequest};
use weir_controller::image::ConfigResource;
use weir_controller::record::RegisterBrokerRecord;
use weir_protocol::ids::{BrokerEpoch, BrokerId};

use super::rig::{GB, Rig};
use crate::decide::cluster::{ORDERS, registration};

#[test]
fn a_broker_that_stays_down_has_its_replicas_rebuilt_in_its_zone() {
    let mut rig = Rig::with_zones("abcabc");
    rig.run(3);
    rig.fence(1);
    assert_eq!(rig.run(30), 0);
    rig.assert_says("paused: broker 1 is down, and counts as lost in 1 s");
    rig.run(1);
    assert_eq!([rig.counts()[0], rig.counts()[3]], [0, 24]);
    assert_eq!(rig.decisions.last().unwrap().reason, "broker 1 has been down for balancer.broker.lost.ms");
}

#[test]
fn nothing_is_rebuilt_in_the_outage_of_a_zone_or_without_a_time() {
    let mut rig = Rig::with_zones("abcabc");
    rig.run(3);
    rig.fence(1);
    rig.policy.lost_after_ms = None;
    assert_eq!(rig.run(40), 0);
    rig.fence(4);
    rig.policy.lost_after_ms = Some(0);
    assert_eq!(rig.run(5), 0);
    rig.assert_says("paused: 2 of 6 brokers are down");
}

#[test]
fn two_unregistered_replicas_of_a_partition_are_rebuilt_one_after_the_other() {
    let mut rig = Rig::of("aaaaaaa", &[&[1, 2, 3]]);
    for broker in [1, 2] {
        rig.cluster.decide(UnregisterBrokerRequest { broker: BrokerId(broker) });
    }
    assert_eq!(rig.run(35), 2);
    assert_eq!(rig.replicas(0), [4, 5, 3]);
}

#[test]
fn replicas_that_cannot_be_rebuilt_stay_and_are_explained() {
    let mut rig = Rig::of("aaa", &[&[1], &[1, 2, 3]]);
    rig.fence(1);
    assert_eq!(rig.run(35), 0);
    rig.assert_says("orders-0 cannot be rebuilt: there is no leader");
    rig.assert_says("orders-1 cannot be rebuilt: every other broker");
    assert_eq!(rig.balancer.trouble().unwrap().effect, "Replicas of the lost broker 1 cannot be rebuilt.");
}

#[test]
fn a_filling_disk_sheds_replicas_within_its_zone_and_does_not_get_them_back() {
    let mut rig = Rig::with_zones("abca");
    rig.run(3);
    rig.disks.extend([(1, 13 * GB), (2, 25 * GB)]);
    rig.run(2);
    assert_eq!(rig.counts(), [9, 24, 24, 15]);
    assert_eq!(rig.decisions.last().unwrap().reason, "the logs of broker 1 take 93 % of their space on a disk");
    rig.assert_says("a disk of broker 2 is above");
    let copied = rig.copied;
    rig.run(60);
    assert_eq!(rig.copied, copied);
}

#[test]
fn a_report_from_before_the_last_moves_sheds_no_further_replicas() {
    let mut rig = Rig::of("aa", &[&[1][..], &[2]].repeat(12));
    rig.policy.interval_ms = 1_000;
    rig.in_transit.resize_with(3, Default::default);
    rig.disks.insert(1, 13 * GB);
    rig.run(1);
    assert_eq!((rig.counts(), rig.copied), (vec![9, 15], 3));
}

#[test]
fn moves_to_a_broker_that_is_down_are_cancelled_by_any_controller_even_after_a_switch_off() {
    let mut rig = Rig::with_zones("aaaa");
    rig.copies = false;
    rig.run(2);
    assert!(!rig.moving().is_empty());
    rig.balancer = Balancer::default();
    rig.policy.is_on = false;
    rig.fence(4);
    rig.run(2);
    assert_eq!(rig.counts(), [24, 24, 24, 0]);
    assert_eq!(rig.decisions.last().unwrap().reason, "broker 4 is down");
}

#[test]
fn an_unclean_election_does_not_replace_the_only_replica_by_an_unfinished_copy() {
    let mut rig = Rig::of("aa", &[&[1][..]; 4]);
    rig.cluster = rig.cluster.with_config(ConfigResource::topic("orders"), "unclean.leader.election.enable", "true");
    rig.copies = false;
    rig.run(2);
    let moving = rig.moving();
    assert!(!moving.is_empty());
    rig.fence(1);
    rig.cluster.decide(ElectLeadersRequest::new(ElectionType::Unclean, None));
    rig.run(3);
    assert_eq!(rig.moving(), moving);
    assert!(moving.iter().all(|index| !rig.cluster.partition(ORDERS, *index).has_leader()));
}

#[test]
fn a_cancelled_rebuild_keeps_the_order_of_the_replicas() {
    let mut rig = Rig::of("aaaaaaa", &[&[1, 2, 3]]);
    rig.copies = false;
    rig.fence(1);
    rig.run(31);
    rig.fence(4);
    rig.policy.is_on = false;
    assert_eq!(rig.run(2), 1);
    assert_eq!(rig.replicas(0), [1, 2, 3]);
}

#[test]
fn a_broker_that_never_finishes_its_start_is_lost() {
    let mut rig = Rig::of("aaaa", &[&[1, 2, 3]]);
    rig.fence(1);
    for epoch in 1_000..1_005 {
        rig.run(10);
        rig.cluster
            .apply(RegisterBrokerRecord { broker_epoch: BrokerEpoch(epoch), ..registration(1, Some("a"), true) });
    }
    assert_eq!(rig.replicas(0), [4, 2, 3]);
}

#[test]
fn each_disk_of_a_broker_counts_for_itself() {
    let mut rig = Rig::with_zones("aaaaa");
    // Neither has room for a partition on every disk, and broker 1 has nothing on the full one.
    rig.second_disks.extend([(1, 0), (4, GB)]);
    rig.run(15);
    assert_eq!([rig.counts()[0], rig.counts()[3]], [24, 0]);
    assert!(rig.counts()[4] > 0);
}

#[test]
fn deleted_logs_count_as_free_until_their_files_are_due_unless_the_disk_is_full() {
    let mut sizes = DiskSizes::default();
    let start = Instant::now();
    let mut free = |seconds, used_bytes, free_bytes| {
        let mut disks = [DiskLoad { used_bytes, free_bytes, ..DiskLoad::default() }];
        sizes.count_deleted_as_free(start + Duration::from_secs(seconds), Duration::from_secs(60), &mut disks);
        disks[0].free_bytes
    };
    assert_eq!([free(0, 90, 10), free(1, 70, 10), free(2, 70, 0), free(60, 75, 5)], [10, 30, 0, 25]);
    assert_eq!(free(100, 75, 5), 5);
}
