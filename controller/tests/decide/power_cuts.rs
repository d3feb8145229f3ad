//! Several machines lose power and return one after the other. None leads before every replica that may have more has
//! reported.

use weir_controller::decide::{
    BrokerHeartbeatRequest, ElectLeadersRequest, ElectionType, LogReport, LogState, RegisterBrokerRequest,
    ReportLogsRequest, UnregisterBrokerRequest,
};
use weir_controller::image::{DIRECTORY_LOST, DIRECTORY_UNASSIGNED};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicPartition};

use crate::decide::cluster::{Cluster, ORDERS, decided, directory};
use crate::decide::outage::{alter_isr, cluster, cluster_of, epoch, fence, register, request, state, unfence};

/// Registers a broker that has just started after its machine lost power.
fn start_after_power_cut(cluster: &mut Cluster, broker: i32) {
    register(cluster, broker, LogState::TailsMayBeLost);
}

/// Like [`start_after_power_cut`], and brings the broker into service.
fn return_after_power_cut(cluster: &mut Cluster, broker: i32) {
    start_after_power_cut(cluster, broker);
    unfence(cluster, broker);
}

/// Brings a broker back with empty disks.
fn return_on_empty_disk(cluster: &mut Cluster, broker: i32) {
    let log_dirs = vec![directory(90 + broker)];
    let blank = RegisterBrokerRequest { log_dirs, ..request(broker, LogState::TailsMayBeLost) };
    decided!(cluster, RegisterBroker(blank)).1.unwrap();
    unfence(cluster, broker);
}

/// Has each broker report a log of the given length, one after the other.
fn report(cluster: &mut Cluster, lengths: &[(i32, i64)]) {
    let report = |cluster: &Cluster, log_end| LogReport {
        topic_id: ORDERS,
        partition: PartitionIndex(0),
        leader_epoch: cluster.partition(ORDERS, 0).leader_epoch,
        last_epoch: LeaderEpoch(if log_end == 0 { -1 } else { 0 }),
        log_end: Offset(log_end),
        epochs: if log_end == 0 { vec![] } else { vec![(LeaderEpoch(0), Offset(0))] },
    };
    for (at, (broker, log_end)) in lengths.iter().enumerate() {
        let others = lengths[..at].iter();
        let others = others.map(|(id, log_end)| (BrokerId(*id), epoch(cluster, *id), report(cluster, *log_end)));
        let request = ReportLogsRequest {
            broker: BrokerId(*broker),
            broker_epoch: epoch(cluster, *broker),
            logs: vec![report(cluster, *log_end)],
            others: others.collect(),
        };
        decided!(cluster, ReportLogs(request)).1.unwrap();
    }
}

#[test]
fn the_first_to_return_does_not_lead_with_less_than_the_last_to_return_has() {
    let mut cluster = cluster_of(&[1, 2], 2);
    fence(&mut cluster, 2);
    fence(&mut cluster, 1);
    return_after_power_cut(&mut cluster, 1);
    assert_eq!(state(&cluster), (-1, vec![], vec![2], vec![1]), "2 may come back with everything");
    start_after_power_cut(&mut cluster, 2);
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![1, 2]));
    unfence(&mut cluster, 2);
    report(&mut cluster, &[(1, 5), (2, 9)]);
    assert_eq!(state(&cluster), (2, vec![2], vec![], vec![]));
}

#[test]
fn an_empty_disk_does_not_lead_over_one_that_lost_a_tail() {
    let mut cluster = cluster_of(&[1, 2], 2);
    fence(&mut cluster, 2);
    fence(&mut cluster, 1);
    return_on_empty_disk(&mut cluster, 1);
    return_after_power_cut(&mut cluster, 2);
    assert_eq!(state(&cluster).0, -1);
    report(&mut cluster, &[(1, 0), (2, 9)]);
    assert_eq!(state(&cluster).0, 2);
}

#[test]
fn a_cluster_that_loses_power_as_a_whole_compares_all_its_logs() {
    let mut cluster = cluster();
    return_after_power_cut(&mut cluster, 1);
    return_after_power_cut(&mut cluster, 2);
    start_after_power_cut(&mut cluster, 3);
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![3, 2]));
    unfence(&mut cluster, 3);
    report(&mut cluster, &[(1, 9), (2, 6), (3, 7)]);
    assert_eq!(state(&cluster).0, 1);
}

#[test]
fn a_directory_that_answers_again_is_compared_with_the_copy_that_was_being_made_of_it() {
    let mut cluster = cluster();
    let two_disks = |answers: bool| RegisterBrokerRequest {
        log_dirs: if answers { vec![directory(3), directory(30)] } else { vec![directory(30)] },
        ..request(3, LogState::Intact)
    };
    let of_3 = two_disks(true);
    decided!(cluster, RegisterBroker(of_3.clone())).1.unwrap();
    unfence(&mut cluster, 3);
    alter_isr(&mut cluster, &[1, 2, 3]);
    fence(&mut cluster, 1);
    return_after_power_cut(&mut cluster, 2);
    assert_eq!(state(&cluster), (3, vec![3], vec![], vec![2]));
    let stalled = BrokerHeartbeatRequest {
        broker: BrokerId(3),
        broker_epoch: epoch(&cluster, 3),
        current_metadata_offset: Offset(i64::MAX),
        want_fence: false,
        want_shut_down: false,
        offline_log_dirs: vec![directory(3)],
        cordoned_log_dirs: None,
        full_log_dirs: vec![],
    };
    decided!(cluster, BrokerHeartbeat(stalled)).1.unwrap();
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![3, 2]));
    report(&mut cluster, &[(2, 4)]);
    assert_eq!(state(&cluster).0, -1, "the directory of 3 has more");
    decided!(cluster, RegisterBroker(of_3)).1.unwrap();
    unfence(&mut cluster, 1);
    report(&mut cluster, &[(1, 2), (2, 4), (3, 9)]);
    assert_eq!(state(&cluster).0, 3);
}

#[test]
fn a_leader_that_was_alone_in_sync_is_compared_with_the_followers_that_had_fallen_out() {
    let mut cluster = cluster_of(&[1, 2], 1);
    fence(&mut cluster, 2);
    return_after_power_cut(&mut cluster, 1);
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![1]));
    report(&mut cluster, &[(1, 3)]);
    assert_eq!(state(&cluster).0, -1, "2 is registered and may have more");
    return_after_power_cut(&mut cluster, 2);
    report(&mut cluster, &[(1, 3), (2, 8)]);
    assert_eq!(state(&cluster).0, 2);
}

#[test]
fn replicas_that_were_behind_before_do_not_replace_the_only_log_that_was_whole() {
    let mut cluster = cluster_of(&[1, 2], 1);
    alter_isr(&mut cluster, &[1]);
    return_on_empty_disk(&mut cluster, 1);
    assert_eq!(cluster.partition(ORDERS, 0).directory_of(BrokerId(1)), Some(DIRECTORY_LOST));
    report(&mut cluster, &[(2, 8), (1, 0)]);
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![1]), "that is for an operator to decide");
}

#[test]
fn two_empty_disks_in_a_row_leave_the_decision_to_an_operator() {
    let mut cluster = cluster();
    fence(&mut cluster, 3);
    fence(&mut cluster, 2);
    fence(&mut cluster, 1);
    return_on_empty_disk(&mut cluster, 1);
    return_on_empty_disk(&mut cluster, 2);
    unfence(&mut cluster, 3);
    report(&mut cluster, &[(1, 0), (2, 0), (3, 4)]);
    assert_eq!(state(&cluster).0, -1, "3 misses what 1 and 2 committed after it had fallen out");
}

#[test]
fn a_broker_that_is_gone_for_good_is_not_awaited() {
    let mut cluster = cluster();
    fence(&mut cluster, 3);
    return_after_power_cut(&mut cluster, 1);
    return_after_power_cut(&mut cluster, 2);
    fence(&mut cluster, 3);
    assert_eq!(state(&cluster).0, -1);
    decided!(cluster, UnregisterBroker(UnregisterBrokerRequest { broker: BrokerId(3) })).1.unwrap();
    report(&mut cluster, &[(1, 7), (2, 9)]);
    assert_eq!(state(&cluster).0, 2);
}

#[test]
fn a_replica_that_never_had_everything_does_not_follow_the_only_one_that_is_gone_for_good() {
    let mut cluster = cluster_of(&[1, 2], 1);
    alter_isr(&mut cluster, &[1]);
    decided!(cluster, UnregisterBroker(UnregisterBrokerRequest { broker: BrokerId(1) })).1.unwrap();
    report(&mut cluster, &[(2, 8)]);
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![1]));
}

/// Asks for an unclean election, as an operator does.
fn elect_uncleanly(cluster: &mut Cluster) -> Result<(), ErrorCode> {
    let partitions = Some(vec![TopicPartition::new("orders", 0)]);
    let request = ElectLeadersRequest::new(ElectionType::Unclean, partitions);
    let (_, response) = decided!(cluster, ElectLeaders(request));
    response.partitions[0].outcome.clone().map_err(|error| error.code)
}

#[test]
fn an_operator_has_an_empty_log_lead_where_all_disks_are_lost() {
    let mut cluster = cluster_of(&[1], 1);
    return_on_empty_disk(&mut cluster, 1);
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![1]));
    // The disk may only be missing for now, and a request for every partition does not say that this one is lost.
    decided!(cluster, ElectLeaders(ElectLeadersRequest::new(ElectionType::Unclean, None)));
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![1]));
    assert_eq!(elect_uncleanly(&mut cluster), Ok(()));
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
    // If the directory were marked as lost, the leader would be deposed as soon as any broker came back.
    assert_eq!(cluster.partition(ORDERS, 0).directory_of(BrokerId(1)), Some(DIRECTORY_UNASSIGNED));
    fence(&mut cluster, 2);
    unfence(&mut cluster, 2);
    assert_eq!(state(&cluster).0, 1);
}

#[test]
fn an_operator_has_no_empty_log_lead_while_another_replica_may_have_records() {
    let mut cluster = cluster_of(&[1, 2], 1);
    alter_isr(&mut cluster, &[1]);
    return_on_empty_disk(&mut cluster, 1);
    assert_eq!(cluster.partition(ORDERS, 0).directory_of(BrokerId(1)), Some(DIRECTORY_LOST));
    let mut served = cluster.clone();
    assert_eq!(elect_uncleanly(&mut served), Ok(()));
    assert_eq!(state(&served).0, 2, "it misses the last records, but has others");
    fence(&mut cluster, 2);
    assert_eq!(elect_uncleanly(&mut cluster), Err(ErrorCode::EligibleLeadersNotAvailable));
    decided!(cluster, UnregisterBroker(UnregisterBrokerRequest { broker: BrokerId(2) })).1.unwrap();
    assert_eq!(elect_uncleanly(&mut cluster), Ok(()));
    assert_eq!(state(&cluster).0, 1);
}
