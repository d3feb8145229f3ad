//! ReportLogs: the longest log leads where no replica is known to have everything.

use uuid::Uuid;
use weir_controller::decide::{ElectLeadersRequest, ElectionType, LogReport, ReportLogsRequest};
use weir_controller::image::ConfigResource;
use weir_controller::record::{FeatureLevelRecord, LeaderRecoveryState, PartitionChangeRecord};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};

use crate::decide::cluster::{Cluster, ORDERS, brokers, decided};

/// A partition on 1, 2 and 3 with a minimum ISR of two. 3 was the last leader, and 2 and 3 restarted uncleanly.
fn leaderless() -> Cluster {
    let mut cluster = Cluster::of(&[1, 2, 3]);
    cluster.apply(FeatureLevelRecord { name: "eligible.leader.replicas.version".into(), level: 1 });
    let min_isr = (ConfigResource::default_broker(), "min.insync.replicas");
    let mut cluster = cluster.with_config(min_isr.0, min_isr.1, "2").with_topic("orders", ORDERS, &[&[1, 2, 3]]);
    cluster.apply(PartitionChangeRecord {
        leader: Some(BrokerId::NONE),
        isr: Some(vec![]),
        last_known_elr: Some(brokers(&[3, 2])),
        ..PartitionChangeRecord::new(ORDERS, PartitionIndex(0))
    });
    cluster
}

/// A report in the partition's present leader epoch. `epochs` holds the leader epochs in the log with their start
/// offsets.
fn log_of(epochs: &[(i32, i64)], log_end: i64) -> LogReport {
    let epochs: Vec<_> = epochs.iter().map(|(epoch, start)| (LeaderEpoch(*epoch), Offset(*start))).collect();
    LogReport {
        topic_id: ORDERS,
        partition: PartitionIndex(0),
        leader_epoch: LeaderEpoch(1),
        last_epoch: epochs.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch),
        log_end: Offset(log_end),
        epochs,
    }
}

/// A log whose last record is of `last_epoch`, which is 0 or 1. Epoch 1 starts at offset 5.
fn log(last_epoch: i32, log_end: i64) -> LogReport {
    log_of(&[(0, 0), (1, 5)][..=last_epoch as usize], log_end)
}

fn epoch(broker: i32) -> BrokerEpoch {
    BrokerEpoch(10 * i64::from(broker))
}

/// Has a broker report after the others. Returns the number of partitions that got a leader.
fn report(cluster: &mut Cluster, broker: i32, own: LogReport, others: &[(i32, LogReport)]) -> usize {
    let others = others.iter().map(|(id, log)| (BrokerId(*id), epoch(*id), log.clone())).collect();
    let request = ReportLogsRequest { broker: BrokerId(broker), broker_epoch: epoch(broker), logs: vec![own], others };
    decided!(cluster, ReportLogs(request)).1.unwrap()
}

#[test]
fn the_longest_log_of_the_newest_epoch_leads() {
    let mut cluster = leaderless();
    assert_eq!(report(&mut cluster, 1, log(0, 9), &[(2, log(1, 7)), (3, log(1, 6))]), 1);
    assert_eq!(cluster.leadership(ORDERS, 0), (2, vec![2], 2, 2));
    let partition = cluster.partition(ORDERS, 0);
    assert_eq!(partition.leader_recovery_state, LeaderRecoveryState::Recovering);
    assert!(partition.last_known_elr().is_empty());
}

#[test]
fn among_equals_the_last_leader_leads() {
    let mut cluster = leaderless();
    report(&mut cluster, 1, log(1, 7), &[(2, log(1, 7)), (3, log(1, 7))]);
    assert_eq!(cluster.leadership(ORDERS, 0).0, 3);
}

#[test]
fn a_log_with_a_newer_epoch_does_not_lead_over_what_was_committed_without_one() {
    // 1 led in epoch 1 and wrote records that no other replica fetched. The next leader wrote nothing, and committed
    // what it had.
    for log_end in [6, 9, 20] {
        let mut cluster = leaderless();
        assert_eq!(report(&mut cluster, 1, log(1, log_end), &[(2, log(0, 8)), (3, log(0, 9))]), 1);
        assert_eq!(cluster.leadership(ORDERS, 0).0, 3);
    }
}

#[test]
fn a_replica_that_fell_out_of_sync_earlier_leads_if_it_kept_more_of_the_same_log() {
    let last_known = [(2, log(0, 4)), (3, log(0, 5))];
    for longer in [log(0, 6), log(1, 6), LogReport { epochs: vec![], ..log(1, 6) }, log_of(&[(1, 5), (2, 6)], 7)] {
        let mut cluster = leaderless();
        assert_eq!(report(&mut cluster, 1, longer, &last_known), 1);
        assert_eq!(cluster.leadership(ORDERS, 0).0, 1);
    }
    let mut cluster = leaderless();
    assert_eq!(report(&mut cluster, 1, log(0, 5), &last_known), 1);
    assert_eq!(cluster.leadership(ORDERS, 0).0, 3, "1 has no more than 3");
}

#[test]
fn nobody_leads_before_all_replicas_have_reported() {
    let mut cluster = leaderless();
    assert_eq!(report(&mut cluster, 2, log(1, 7), &[(3, log(1, 6))]), 0);
    assert_eq!(cluster.leadership(ORDERS, 0).0, -1);
    for away in [1, 3] {
        let mut cluster = leaderless().fence(away);
        assert_eq!(report(&mut cluster, 2, log(1, 7), &[(1, log(1, 6)), (3, log(1, 6))]), 0, "{away} may have more");
    }
}

#[test]
fn what_was_said_in_an_earlier_life_or_of_an_earlier_epoch_does_not_count() {
    let old = LogReport { leader_epoch: LeaderEpoch(0), ..log(1, 6) };
    assert_eq!(report(&mut leaderless(), 1, log(1, 7), &[(2, log(1, 7)), (3, old)]), 0);
    let others = vec![(BrokerId(2), epoch(2), log(1, 7)), (BrokerId(3), BrokerEpoch(29), log(1, 9))];
    let request = ReportLogsRequest { broker: BrokerId(1), broker_epoch: epoch(1), logs: vec![log(1, 7)], others };
    assert_eq!(decided!(leaderless(), ReportLogs(request.clone())).1, Ok(0));
    let stale = ReportLogsRequest { broker_epoch: BrokerEpoch(9), ..request };
    assert_eq!(decided!(leaderless(), ReportLogs(stale)).1.unwrap_err().code, ErrorCode::StaleBrokerEpoch);
}

#[test]
fn a_partition_that_somebody_may_lead_cleanly_waits_for_no_report() {
    let mut led = leaderless();
    led.apply(PartitionChangeRecord {
        eligible_leader_replicas: Some(brokers(&[1])),
        ..PartitionChangeRecord::new(ORDERS, PartitionIndex(0))
    });
    assert_eq!(report(&mut led, 1, log(1, 9), &[(2, log(1, 7)), (3, log(1, 6))]), 0);
    let unknown = LogReport { topic_id: Uuid::from_u128(5), ..log(1, 1) };
    assert_eq!(report(&mut leaderless(), 1, unknown, &[]), 0);
}

#[test]
fn an_operator_who_gives_up_what_is_away_gets_the_longest_log_of_the_others() {
    let mut cluster = leaderless().fence(3);
    let reports = vec![
        (BrokerId(1), epoch(1), log(1, 7)),
        (BrokerId(2), epoch(2), log(1, 6)),
        (BrokerId(3), epoch(3), log(1, 9)),
    ];
    let request = ElectLeadersRequest { reports, ..ElectLeadersRequest::new(ElectionType::Unclean, None) };
    assert_eq!(decided!(cluster, ElectLeaders(request)).1.partitions[0].outcome, Ok(()));
    assert_eq!(cluster.leadership(ORDERS, 0).0, 1);
}

#[test]
fn any_log_that_reaches_further_continues_one_whose_records_were_all_deleted() {
    let mut cluster = leaderless();
    assert_eq!(report(&mut cluster, 1, log(1, 7), &[(2, log_of(&[], 6)), (3, log_of(&[], 6))]), 1);
    assert_eq!(cluster.leadership(ORDERS, 0).0, 1);
}
