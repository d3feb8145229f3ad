//! Eligible leader replicas (KIP-966): replicas that may lead without being in the ISR, and the effect of an unclean
//! start on them.

use weir_controller::decide::{
    ElectLeaderlessRequest, ElectLeadersRequest, ElectionType, FeatureUpdate, FeatureUpdateType, LogState,
    RegisterBrokerRequest, UnregisterBrokerRequest, UpdateFeaturesRequest, awaits_reports,
};
use weir_controller::image::{ConfigResource, DIRECTORY_LOST};
use weir_controller::record::{FeatureLevelRecord, LeaderRecoveryState, MetadataRecord};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId};

use crate::decide::cluster::{Cluster, ORDERS, decided, directory, error};
use crate::decide::outage::{
    FEATURE, MIN_ISR, alter_isr, cluster, cluster_of, fence, heartbeat, register, request, set, state, unfence,
};

#[test]
fn whoever_leaves_an_isr_that_is_too_small_stays_eligible_until_it_is_large_enough() {
    let mut cluster = cluster();
    alter_isr(&mut cluster, &[1, 2]);
    assert_eq!(state(&cluster), (1, vec![1, 2], vec![], vec![]), "two in-sync replicas are enough");
    alter_isr(&mut cluster, &[1]);
    assert_eq!(state(&cluster), (1, vec![1], vec![2], vec![]));
    alter_isr(&mut cluster, &[1, 3]);
    assert_eq!(state(&cluster), (1, vec![1, 3], vec![], vec![]));
}

#[test]
fn a_topic_cannot_need_more_replicas_than_it_has() {
    let mut cluster = cluster_of(&[1, 2], 3);
    alter_isr(&mut cluster, &[1]);
    assert_eq!(state(&cluster), (1, vec![1], vec![2], vec![]));
    alter_isr(&mut cluster, &[1, 2]);
    assert_eq!(state(&cluster), (1, vec![1, 2], vec![], vec![]));
}

#[test]
fn the_last_replica_in_sync_leaves_the_isr_and_others_that_have_everything_lead() {
    let mut cluster = cluster();
    fence(&mut cluster, 3);
    fence(&mut cluster, 2);
    assert_eq!(state(&cluster), (1, vec![1], vec![2], vec![]));
    fence(&mut cluster, 1);
    assert_eq!(state(&cluster), (-1, vec![], vec![1, 2], vec![1]));
    // Replica 3 left the ISR while the two others were in sync, so it lacks the records that they committed.
    unfence(&mut cluster, 3);
    assert_eq!(state(&cluster).0, -1);
    unfence(&mut cluster, 2);
    assert_eq!(state(&cluster), (2, vec![2], vec![1], vec![]));
    assert_eq!(cluster.partition(ORDERS, 0).leader_recovery_state, LeaderRecoveryState::Recovered);
}

#[test]
fn nobody_eligible_leads_while_somebody_in_sync_does() {
    let mut cluster = cluster_of(&[2, 1, 3], 2);
    fence(&mut cluster, 3);
    fence(&mut cluster, 2);
    unfence(&mut cluster, 2);
    let request = ElectLeadersRequest::new(ElectionType::Preferred, None);
    let (_, response) = decided!(cluster, ElectLeaders(request));
    assert_eq!(response.partitions[0].outcome, Err(ErrorCode::PreferredLeaderNotAvailable.into()));
    assert_eq!(state(&cluster), (1, vec![1], vec![2], vec![]));
}

#[test]
fn an_unclean_start_leaves_isr_and_eligible_leaders() {
    let mut cluster = cluster();
    fence(&mut cluster, 3);
    fence(&mut cluster, 2);
    register(&mut cluster, 2, LogState::TailsMayBeLost);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![2]));
    unfence(&mut cluster, 2);
    fence(&mut cluster, 1);
    // Records that 2 has lost may only be left on 1.
    assert_eq!(state(&cluster), (-1, vec![], vec![1], vec![1, 2]));
    register(&mut cluster, 1, LogState::Intact);
    unfence(&mut cluster, 1);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![2]));
}

#[test]
fn an_unclean_start_leaves_even_as_the_last_member_and_the_last_known_leader_leads_again() {
    let mut cluster = cluster_of(&[1], 1);
    register(&mut cluster, 1, LogState::TailsMayBeLost);
    assert_eq!(state(&cluster), (-1, vec![], vec![], vec![1]));
    assert!(!awaits_reports(cluster.partition(ORDERS, 0)), "there is no other log to compare it with");
    unfence(&mut cluster, 1);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
    assert_eq!(cluster.partition(ORDERS, 0).leader_recovery_state, LeaderRecoveryState::Recovering);
}

#[test]
fn logs_that_were_closed_by_an_earlier_life_than_the_last_are_not_trusted() {
    for (closed_by, expected) in [(10, (2, vec![2, 3])), (9, (2, vec![2, 3]))] {
        let mut cluster = cluster();
        let previous_broker_epoch = Some(BrokerEpoch(closed_by));
        let request = RegisterBrokerRequest { previous_broker_epoch, ..request(1, LogState::Intact) };
        decided!(cluster, RegisterBroker(request)).1.unwrap();
        let (leader, isr, ..) = state(&cluster);
        assert_eq!((leader, isr), expected);
    }
    let restarted = |closed_by| {
        let mut cluster = cluster_of(&[1], 1);
        let previous_broker_epoch = Some(BrokerEpoch(closed_by));
        let request = RegisterBrokerRequest { previous_broker_epoch, ..request(1, LogState::Intact) };
        decided!(cluster, RegisterBroker(request)).1.unwrap();
        state(&cluster)
    };
    assert_eq!(restarted(10), (1, vec![1], vec![], vec![]));
    assert_eq!(restarted(9), (-1, vec![], vec![], vec![1]));
}

#[test]
fn a_partition_whose_directory_a_broker_does_not_bring_back_counts_on_it_no_more() {
    let mut cluster = cluster_of(&[1, 2], 2);
    fence(&mut cluster, 2);
    fence(&mut cluster, 1);
    assert_eq!(state(&cluster), (-1, vec![], vec![1, 2], vec![1]));
    let elsewhere =
        RegisterBrokerRequest { log_dirs: vec![directory(1), directory(9)], ..request(1, LogState::Intact) };
    decided!(cluster, RegisterBroker(elsewhere)).1.unwrap();
    assert_eq!(state(&cluster).2, [1, 2], "the broker still has the directory, beside another one");
    let blank = RegisterBrokerRequest { log_dirs: vec![directory(9)], ..request(1, LogState::Intact) };
    decided!(cluster, RegisterBroker(blank)).1.unwrap();
    assert_eq!(state(&cluster), (-1, vec![], vec![2], vec![1]));
    // 2 has everything, and 1 copies it when it is back.
    assert_ne!(cluster.partition(ORDERS, 0).directory_of(BrokerId(1)), Some(DIRECTORY_LOST));
    unfence(&mut cluster, 1);
    assert_eq!(state(&cluster).0, -1);
    unfence(&mut cluster, 2);
    assert_eq!(state(&cluster).0, 2);
}

#[test]
fn who_is_unregistered_is_not_waited_for() {
    let mut cluster = cluster();
    alter_isr(&mut cluster, &[1, 2]);
    alter_isr(&mut cluster, &[1]);
    decided!(cluster, UnregisterBroker(UnregisterBrokerRequest { broker: BrokerId(2) })).1.unwrap();
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![2]));
}

#[test]
fn a_planned_stop_hands_over_to_an_eligible_leader_where_nobody_is_in_sync() {
    let mut cluster = cluster();
    alter_isr(&mut cluster, &[1, 2]);
    alter_isr(&mut cluster, &[1]);
    heartbeat(&mut cluster, 1, true);
    assert_eq!(state(&cluster), (2, vec![2], vec![1], vec![]));
}

#[test]
fn what_nobody_else_can_lead_stays_with_a_broker_that_stops() {
    let mut cluster = cluster_of(&[1], 1);
    heartbeat(&mut cluster, 1, true);
    register(&mut cluster, 1, LogState::Intact);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
    assert_eq!(cluster.leadership(ORDERS, 0).3, 0, "nothing was written");
}

#[test]
fn an_operator_has_an_unclean_leader_elected_over_those_that_are_gone() {
    let mut cluster = cluster();
    for broker in [3, 2, 1] {
        fence(&mut cluster, broker);
    }
    unfence(&mut cluster, 3);
    let request = ElectLeadersRequest::new(ElectionType::Unclean, None);
    let (_, response) = decided!(cluster, ElectLeaders(request));
    assert_eq!(response.partitions[0].outcome, Ok(()));
    assert_eq!(state(&cluster), (3, vec![3], vec![], vec![]));
    assert_eq!(cluster.partition(ORDERS, 0).leader_recovery_state, LeaderRecoveryState::Recovering);
}

#[test]
fn allowing_unclean_elections_elects_at_once() {
    let mut cluster = cluster();
    for broker in [3, 2, 1] {
        fence(&mut cluster, broker);
    }
    unfence(&mut cluster, 3);
    set(&mut cluster, ConfigResource::topic("orders"), "unclean.leader.election.enable", "true").unwrap();
    assert_eq!(state(&cluster), (3, vec![3], vec![], vec![]));
}

#[test]
fn a_smaller_minimum_forgets_the_eligible_only_where_enough_are_in_sync() {
    let mut cluster = cluster();
    alter_isr(&mut cluster, &[1, 2]);
    alter_isr(&mut cluster, &[1]);
    set(&mut cluster, ConfigResource::default_broker(), MIN_ISR, "3").unwrap();
    assert_eq!(state(&cluster), (1, vec![1], vec![2], vec![]));
    set(&mut cluster, ConfigResource::default_broker(), MIN_ISR, "1").unwrap();
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
    fence(&mut cluster, 1);
    set(&mut cluster, ConfigResource::default_broker(), MIN_ISR, "2").unwrap();
    assert_eq!(state(&cluster), (-1, vec![], vec![1], vec![1]), "no replica is in sync, but 1 still has everything");
}

#[test]
fn an_eligible_leader_that_is_enough_by_itself_needs_no_others() {
    let mut cluster = cluster();
    for broker in [3, 2, 1] {
        fence(&mut cluster, broker);
    }
    set(&mut cluster, ConfigResource::default_broker(), MIN_ISR, "1").unwrap();
    assert_eq!(state(&cluster), (-1, vec![], vec![1, 2], vec![1]), "either may return first");
    unfence(&mut cluster, 1);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
}

#[test]
fn a_minimum_that_was_lowered_in_the_configuration_file_counts_for_the_next_active_controller() {
    let mut cluster = cluster();
    alter_isr(&mut cluster, &[1, 2]);
    alter_isr(&mut cluster, &[1]);
    let mut cluster = cluster.with_config(ConfigResource::default_broker(), MIN_ISR, "1");
    let request = ElectLeaderlessRequest { limit: 10 };
    assert_eq!(decided!(cluster, ElectLeaderless(request)).1, 1);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
    assert_eq!(decided!(cluster, ElectLeaderless(request)).1, 0, "no leaderless partition is left");
}

/// A partition on 1 and 2, of which 2 is behind and fenced, and 1 has stopped cleanly as the leader.
fn stopped_alone_in_sync() -> Cluster {
    let mut cluster = cluster_of(&[1, 2], 1);
    alter_isr(&mut cluster, &[1]);
    fence(&mut cluster, 2);
    heartbeat(&mut cluster, 1, true);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]), "1 returns with everything");
    cluster
}

#[test]
fn a_partition_that_its_stopped_leader_keeps_goes_to_a_replica_that_is_behind_only_where_that_is_allowed() {
    const UNCLEAN: &str = "unclean.leader.election.enable";
    let mut allowed = stopped_alone_in_sync().with_config(ConfigResource::default_broker(), UNCLEAN, "true");
    unfence(&mut allowed, 2);
    assert_eq!(state(&allowed), (2, vec![2], vec![], vec![]));

    let mut cluster = stopped_alone_in_sync();
    unfence(&mut cluster, 2);
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
    assert_eq!(cluster.leadership(ORDERS, 0).2, 0, "the leader epoch does not change either");
    set(&mut cluster, ConfigResource::topic("orders"), UNCLEAN, "true").unwrap();
    assert_eq!(state(&cluster), (2, vec![2], vec![], vec![]));
}

#[test]
fn a_broker_has_no_minimum_of_its_own() {
    let mut cluster = cluster();
    assert_eq!(set(&mut cluster, ConfigResource::broker(BrokerId(1)), MIN_ISR, "1"), Err(ErrorCode::InvalidConfig));
}

fn finalize(cluster: &mut Cluster, level: i16) -> (Vec<MetadataRecord>, Result<(), weir_controller::decide::ApiError>) {
    let update_type = if level == 0 { FeatureUpdateType::SafeDowngrade } else { FeatureUpdateType::Upgrade };
    let updates = vec![FeatureUpdate { name: FEATURE.into(), level, update_type }];
    decided!(cluster, UpdateFeatures(UpdateFeaturesRequest { updates, ..UpdateFeaturesRequest::default() }))
}

#[test]
fn without_the_feature_an_isr_keeps_its_last_member_and_with_it_brokers_lose_their_own_minimum() {
    let mut cluster = cluster();
    for broker in [3, 2, 1] {
        fence(&mut cluster, broker);
    }
    finalize(&mut cluster, 0).1.unwrap();
    assert_eq!(state(&cluster), (-1, vec![1, 2], vec![], vec![]));
    unfence(&mut cluster, 1);
    assert_eq!(state(&cluster).0, 1);
    set(&mut cluster, ConfigResource::broker(BrokerId(1)), MIN_ISR, "1").unwrap();
    for broker in [1, 2, 3] {
        let supports = RegisterBrokerRequest { fenced: false, ..request(broker, LogState::Intact) };
        decided!(cluster, RegisterBroker(supports)).1.unwrap();
    }
    finalize(&mut cluster, 1).1.unwrap();
    assert_eq!(cluster.image.configs(&ConfigResource::broker(BrokerId(1))), None);
    assert_eq!(&*cluster.image.configs(&ConfigResource::default_broker()).unwrap()[MIN_ISR], "2");
}

#[test]
fn the_feature_needs_metadata_that_know_of_it() {
    let mut cluster = cluster();
    finalize(&mut cluster, 0).1.unwrap();
    for broker in [1, 2, 3] {
        register(&mut cluster, broker, LogState::Intact);
    }
    cluster.apply(FeatureLevelRecord { name: "metadata.version".into(), level: 22 });
    let message = "Invalid update version 1 for feature eligible.leader.replicas.version. eligible.leader.replicas.version \
                   could not be set to 1 because it depends on metadata.version=23";
    let (records, outcome) = finalize(&mut cluster, 1);
    assert_eq!((records, outcome), (vec![], Err(error(ErrorCode::InvalidUpdateVersion, message))));
}

#[test]
fn an_operator_takes_a_partition_from_a_leader_that_has_stopped() {
    let mut cluster = stopped_alone_in_sync();
    unfence(&mut cluster, 2);
    let request = ElectLeadersRequest::new(ElectionType::Unclean, None);
    assert_eq!(decided!(cluster, ElectLeaders(request.clone())).1.partitions[0].outcome, Ok(()));
    assert_eq!(state(&cluster), (2, vec![2], vec![], vec![]));
    assert!(decided!(cluster, ElectLeaders(request)).1.partitions.is_empty(), "it has a leader that serves");
}

#[test]
fn a_partition_that_its_stopped_leader_keeps_stays_its_own_when_others_come_and_go() {
    let mut cluster = stopped_alone_in_sync();
    unfence(&mut cluster, 2);
    fence(&mut cluster, 2);
    register(&mut cluster, 2, LogState::TailsMayBeLost);
    unfence(&mut cluster, 2);
    assert_eq!((state(&cluster), cluster.leadership(ORDERS, 0).2), ((1, vec![1], vec![], vec![]), 0));
}

#[test]
fn enough_replicas_in_sync_need_neither_the_eligible_nor_the_last_known() {
    let mut cluster = cluster_of(&[1, 2, 3], 3);
    alter_isr(&mut cluster, &[1]);
    register(&mut cluster, 3, LogState::TailsMayBeLost);
    assert_eq!(state(&cluster), (1, vec![1], vec![2], vec![3]));
    set(&mut cluster, ConfigResource::default_broker(), MIN_ISR, "1").unwrap();
    assert_eq!(state(&cluster), (1, vec![1], vec![], vec![]));
}
