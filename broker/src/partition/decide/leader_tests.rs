//! Tests of the leader's rules, one rule a test.

use std::sync::Arc;

use uuid::Uuid;
use weir_controller::image::MetadataImage;
use weir_controller::record::{
    LeaderRecoveryState, MetadataRecord, PartitionChangeRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord,
};
use weir_protocol::ids::PartitionIndex;

use super::*;
use crate::partition::decide::{FollowerState, skips_records};

const MAX_LAG_MS: i64 = 3_000;
const TOPIC: Uuid = Uuid::from_u128(7_000);

fn registration(isr: &[i32], partition_epoch: i32) -> Arc<PartitionRegistration> {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
    let mut image = MetadataImage::default();
    let topic = TopicRecord { name: "topic".into(), topic_id: TOPIC };
    let partition = PartitionRecord {
        isr: ids(isr),
        leader_epoch: LeaderEpoch(5),
        partition_epoch: PartitionEpoch(partition_epoch),
        directories: vec![Uuid::from_u128(1_000); 3],
        ..PartitionRecord::new(TOPIC, PartitionIndex(0), ids(&[1, 2, 3]))
    };
    for record in [MetadataRecord::from(topic), partition.into()] {
        image.apply(&record).expect("a record that fits");
    }
    image.partition(TOPIC, PartitionIndex(0)).expect("the partition").clone()
}

/// Broker 1 leads, its log ends at 100, and its high watermark is 90.
fn leader(isr: &[i32]) -> LeaderState {
    let local = IsrMember { broker: BrokerId(1), broker_epoch: BrokerEpoch(11) };
    let log = LogAtElection { log_end: Offset(100), stored_end: Offset(100), high_watermark: Offset(90) };
    LeaderState::new(local, &registration(isr, 20), log, LeaderSettings { min_insync: 2, max_lag_ms: MAX_LAG_MS }, 0)
}

fn fetch(leader: &mut LeaderState, now_ms: i64, broker: i32, offset: i64) -> FetchEffects {
    let candidate = Candidate { is_active: true, broker_epoch: BrokerEpoch(10 + i64::from(broker)) };
    fetch_as(leader, now_ms, broker, offset, Some(candidate)).expect("a fetch of this life")
}

fn fetch_as(
    leader: &mut LeaderState,
    now_ms: i64,
    broker: i32,
    offset: i64,
    candidate: Option<Candidate>,
) -> Result<FetchEffects, FetchRefusal> {
    leader.on_fetch(now_ms, &fetch_of(broker, offset), Offset(0), some_epoch(4, 1_000), false, candidate)
}

/// A fetch in this leader's epoch, from a log whose last record is of the previous epoch.
fn fetch_of(broker: i32, offset: i64) -> FollowerFetch {
    FollowerFetch {
        broker: BrokerId(broker),
        broker_epoch: BrokerEpoch(10 + i64::from(broker)),
        current_leader_epoch: LeaderEpoch(5),
        fetch_offset: Offset(offset),
        last_fetched_epoch: LeaderEpoch(4),
        log_start_offset: Offset(0),
        takes_records: true,
        sent_after: RollCall::NONE,
    }
}

fn some_epoch(epoch: i32, end_offset: i64) -> Option<EpochEnd> {
    Some(EpochEnd { epoch: LeaderEpoch(epoch), end_offset: Offset(end_offset) })
}

fn members(proposal: &IsrProposal) -> Vec<(i32, i64)> {
    proposal.isr.iter().map(|member| (member.broker.get(), member.broker_epoch.get())).collect()
}

fn altered(isr: &[i32], partition_epoch: i32) -> AlteredPartition {
    AlteredPartition {
        eligible_leader_replicas: Vec::new(),
        leader: BrokerId(1),
        leader_epoch: LeaderEpoch(5),
        isr: isr.iter().copied().map(BrokerId).collect(),
        leader_recovery_state: LeaderRecoveryState::Recovered,
        partition_epoch: PartitionEpoch(partition_epoch),
    }
}

#[test]
fn a_leader_leads_in_the_epoch_of_its_registration() {
    assert_eq!(leader(&[1, 2, 3]).leader_epoch(), LeaderEpoch(5));
}

#[test]
fn the_high_watermark_is_what_every_member_of_the_isr_has() {
    let mut leader = leader(&[1, 2, 3]);
    assert_eq!(fetch(&mut leader, 1, 2, 100).high_watermark, None, "broker 3 has not been heard of");
    assert_eq!(fetch(&mut leader, 2, 3, 95).high_watermark, Some(Offset(95)));
    assert_eq!(fetch(&mut leader, 3, 3, 100).high_watermark, Some(Offset(100)));
}

#[test]
fn the_high_watermark_never_goes_back() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 1, 2, 100);
    fetch(&mut leader, 1, 3, 100);
    assert_eq!(fetch(&mut leader, 2, 3, 40).high_watermark, None);
    assert_eq!(leader.high_watermark(), Offset(100));
}

#[test]
fn an_earlier_end_of_the_log_takes_nothing_back() {
    let mut leader = leader(&[1, 2]);
    leader.on_append(Offset(110), 1);
    assert_eq!(fetch(&mut leader, 2, 2, 110).high_watermark, Some(Offset(110)));
    assert_eq!(leader.on_log(Offset(105), Offset(105), 3), None);
    assert_eq!([leader.log_end(), leader.high_watermark()], [Offset(110); 2]);
    leader.on_append(Offset(111), 4);
    assert_eq!(fetch(&mut leader, 5, 2, 111).high_watermark, Some(Offset(111)));
}

#[test]
fn a_new_leader_tells_no_high_watermark_before_it_covers_what_it_took_over() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 1, 2, 100);
    fetch(&mut leader, 2, 3, 99);
    assert_eq!(leader.visible_high_watermark(), None, "an earlier leader may have told 100");
    fetch(&mut leader, 3, 3, 100);
    assert_eq!(leader.visible_high_watermark(), Some(Offset(100)));
}

#[test]
fn a_leader_alone_in_the_isr_commits_as_it_appends_unless_that_is_too_few() {
    let mut leader = leader(&[1]);
    assert!(leader.is_under_min_isr());
    assert_eq!(leader.on_append(Offset(110), 1), None);
    assert_eq!(leader.set_min_insync(1, 1), Some(Offset(110)));
    assert_eq!(leader.on_append(Offset(120), 2), Some(Offset(120)));
}

#[test]
fn a_partition_needs_no_replica_that_a_reassignment_still_adds() {
    let mut leader = leader(&[1]);
    let mut moving = PartitionChangeRecord::new(TOPIC, PartitionIndex(0));
    moving.replicas = Some(vec![BrokerId(1), BrokerId(2)]);
    moving.adding_replicas = Some(vec![BrokerId(2)]);
    let moving = registration(&[1], 20).after(&moving);
    leader.on_metadata(&moving, 1);
    assert!(!leader.is_under_min_isr(), "the partition had one replica, and takes writes as before");
    let moved =
        PartitionChangeRecord { adding_replicas: Some(vec![]), ..PartitionChangeRecord::new(TOPIC, PartitionIndex(0)) };
    leader.on_metadata(&moving.after(&moved), 2);
    assert!(leader.is_under_min_isr());
}

#[test]
fn a_leader_commits_nothing_while_there_are_eligible_leaders_whatever_it_takes_the_minimum_to_be() {
    let mut leader = leader(&[1, 2]);
    leader.set_min_insync(1, 0);
    fetch(&mut leader, 1, 2, 100);
    leader.on_append(Offset(105), 2);
    let shrunk = AlteredPartition { eligible_leader_replicas: vec![BrokerId(2)], ..altered(&[1], 21) };
    let proposal = leader.on_lag_check(MAX_LAG_MS * 2).expect("a proposal without the one that lags");
    leader.on_answer(proposal.partition_epoch, Ok(&shrunk), MAX_LAG_MS * 2);
    assert!(leader.is_under_min_isr());
    assert_eq!(leader.on_append(Offset(110), MAX_LAG_MS * 2), None);
    assert_eq!(leader.on_metadata(&registration(&[1], 22), MAX_LAG_MS * 2), Some(Offset(110)), "they are forgotten");
}

#[test]
fn followers_may_be_ahead_of_what_the_leader_has_flushed_and_the_high_watermark_may_not() {
    let mut leader = leader(&[1, 2, 3]);
    assert_eq!(leader.on_log(Offset(120), Offset(100), 1), None);
    fetch(&mut leader, 2, 2, 120);
    assert_eq!(fetch(&mut leader, 3, 3, 120).high_watermark, Some(Offset(100)));
    assert_eq!(leader.on_log(Offset(120), Offset(110), 4), Some(Offset(110)));
}

#[test]
fn records_are_deleted_for_good_once_every_follower_that_lives_has_deleted_them() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 1, 2, 100);
    assert_eq!(leader.low_watermark(Offset(40), |_| true), Offset::NONE, "broker 3 has not said");
    assert_eq!(leader.low_watermark(Offset(40), |broker| broker == BrokerId(2)), Offset(0));
    let moved = FollowerFetch { log_start_offset: Offset(40), ..fetch_of(2, 100) };
    leader.on_fetch(2, &moved, Offset(40), some_epoch(4, 1_000), false, None).unwrap();
    assert_eq!(leader.low_watermark(Offset(40), |broker| broker == BrokerId(2)), Offset(40));
}

#[test]
fn a_member_that_lags_is_proposed_out_and_counts_until_that_is_committed() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 2_000, 2, 100);
    assert_eq!(leader.on_lag_check(3_000), None, "a new leader gives every follower the allowed lag");
    let proposal = leader.on_lag_check(3_001).expect("broker 3 never came");
    assert_eq!(members(&proposal), [(1, 11), (2, 12)]);
    assert_eq!(proposal.partition_epoch, PartitionEpoch(20));
    assert_eq!(leader.on_lag_check(9_000), None, "one proposal at a time");
    assert_eq!(leader.high_watermark(), Offset(90), "it may still be refused");

    let (outcome, moved) = leader.on_answer(PartitionEpoch(20), Ok(&altered(&[1, 2], 21)), 3_100);
    assert_eq!((outcome, moved), (ProposalOutcome::Committed, Some(Offset(100))));
}

#[test]
fn a_follower_that_always_reaches_what_it_could_have_seen_is_in_sync_under_load() {
    let mut leader = leader(&[1, 2, 3]);
    for step in 0..50 {
        let now_ms = step * 1_000;
        fetch(&mut leader, now_ms, 2, 100 + step * 10);
        fetch(&mut leader, now_ms, 3, 100 + step * 10);
        leader.on_append(Offset(110 + step * 10), now_ms);
        // Both fetch again only after the next append: neither ever sees the end.
        leader.on_append(Offset(115 + step * 10), now_ms);
        assert_eq!(leader.on_lag_check(now_ms + 500), None, "step {step}");
    }
}

#[test]
fn a_follower_that_fetches_but_falls_behind_is_proposed_out() {
    let mut leader = leader(&[1, 2, 3]);
    for step in 1..=10 {
        let now_ms = step * 1_000;
        leader.on_append(Offset(100 + step * 100), now_ms);
        fetch(&mut leader, now_ms, 2, 100 + step * 100);
        fetch(&mut leader, now_ms, 3, 100 + step);
    }
    let proposal = leader.on_lag_check(10_000).expect("broker 3 is behind");
    assert_eq!(members(&proposal), [(1, 11), (2, 12)]);
}

/// A fetch of a follower whose disk is full.
fn fetch_without_room(leader: &mut LeaderState, now_ms: i64, broker: i32, offset: i64) -> FetchEffects {
    let candidate = Candidate { is_active: true, broker_epoch: BrokerEpoch(10 + i64::from(broker)) };
    let fetch = FollowerFetch { takes_records: false, ..fetch_of(broker, offset) };
    leader
        .on_fetch(now_ms, &fetch, Offset(0), some_epoch(4, 1_000), false, Some(candidate))
        .expect("a fetch of this life")
}

#[test]
fn a_follower_without_room_is_proposed_out_once_it_lacks_a_record_and_counts_until_that_is_committed() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 1, 2, 100);
    assert_eq!(fetch_without_room(&mut leader, 2, 3, 100).proposal, None, "it has the whole log");
    assert_eq!(leader.on_lag_check(60_000), None, "and stays in sync as long as there is nothing new");
    leader.on_append(Offset(110), 60_001);
    fetch(&mut leader, 60_002, 2, 110);
    let proposal = fetch_without_room(&mut leader, 60_003, 3, 100).proposal.expect("nothing waits for the allowed lag");
    assert_eq!(members(&proposal), [(1, 11), (2, 12)]);
    assert_eq!(leader.high_watermark(), Offset(100), "it may still be refused");
    let (_, moved) = leader.on_answer(PartitionEpoch(20), Ok(&altered(&[1, 2], 21)), 60_004);
    assert_eq!(moved, Some(Offset(110)));
}

#[test]
fn a_follower_without_room_joins_only_if_it_lacks_nothing_at_all() {
    // Nothing is committed, as too few replicas are in sync: the high watermark stays at 90.
    let mut leader = leader(&[1]);
    leader.on_append(Offset(110), 1);
    assert_eq!(fetch_without_room(&mut leader, 2, 3, 100).proposal, None, "it would be proposed out again at once");
    let proposal = fetch_without_room(&mut leader, 3, 3, 110).proposal.expect("it has everything");
    assert_eq!(members(&proposal), [(1, 11), (3, 13)]);
}

#[test]
fn a_follower_joins_with_everything_committed_and_everything_from_before_this_epoch() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 1, 2, 95);
    assert_eq!(leader.high_watermark(), Offset(95));
    assert_eq!(fetch(&mut leader, 2, 3, 94).proposal, None, "below the high watermark");
    assert_eq!(fetch(&mut leader, 3, 3, 99).proposal, None, "the epoch began at 100");
    let proposal = fetch(&mut leader, 4, 3, 100).proposal.expect("it has everything");
    assert_eq!(members(&proposal), [(1, 11), (2, 12), (3, 13)]);
}

#[test]
fn who_is_asked_into_the_isr_counts_at_once() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 1, 3, 100).proposal.expect("it has everything");
    leader.on_append(Offset(120), 2);
    assert_eq!(fetch(&mut leader, 3, 2, 120).high_watermark, Some(Offset(100)), "broker 3 may be in the ISR already");
    assert_eq!(fetch(&mut leader, 4, 3, 120).high_watermark, Some(Offset(120)));
    assert_eq!(leader.in_sync().certain_count(), 2, "but it does not count for min.insync.replicas");
}

#[test]
fn who_is_fenced_or_restarted_does_not_join() {
    let mut leader = leader(&[1, 2]);
    let fenced = Candidate { is_active: false, broker_epoch: BrokerEpoch(13) };
    assert_eq!(fetch_as(&mut leader, 1, 3, 100, Some(fenced)).unwrap().proposal, None);
    let restarted = Candidate { is_active: true, broker_epoch: BrokerEpoch(14) };
    assert_eq!(fetch_as(&mut leader, 2, 3, 100, Some(restarted)).unwrap().proposal, None);
    assert_eq!(fetch_as(&mut leader, 3, 3, 100, None).unwrap().proposal, None);
}

#[test]
fn a_follower_that_keeps_up_outside_the_isr_is_waited_for_until_it_is_fenced() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 1, 2, 100);
    // The follower has everything and is proposed; the controller refuses it.
    fetch(&mut leader, 1, 3, 100).proposal.expect("it has everything");
    leader.on_answer(PartitionEpoch(20), Err(ErrorCode::IneligibleReplica), 2);
    leader.on_append(Offset(150), 3);
    assert_eq!(fetch(&mut leader, 4, 2, 150).high_watermark, None, "broker 3 is about to join");
    let fenced = Candidate { is_active: false, broker_epoch: BrokerEpoch(13) };
    assert_eq!(leader.on_broker(BrokerId(3), Some(fenced), 5), Some(Offset(150)));
}

#[test]
fn a_fetch_of_an_earlier_life_is_refused() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 1, 2, 100);
    let late = FollowerFetch { broker_epoch: BrokerEpoch(4), ..fetch_of(2, 100) };
    let refused = leader.on_fetch(2, &late, Offset(0), some_epoch(4, 1_000), false, None);
    let stale = StaleFetch { broker: BrokerId(2), fetched: BrokerEpoch(4), known: BrokerEpoch(12) };
    assert_eq!(refused, Err(FetchRefusal::Stale(stale)));
}

#[test]
fn a_fetch_of_another_leader_epoch_promises_nothing() {
    let mut leader = leader(&[1, 2, 3]);
    let before = leader.clone();
    for (epoch, refusal) in [(4, FetchRefusal::FencedLeaderEpoch), (6, FetchRefusal::UnknownLeaderEpoch)] {
        let fetch = FollowerFetch { current_leader_epoch: LeaderEpoch(epoch), ..fetch_of(2, 100) };
        assert_eq!(leader.on_fetch(1, &fetch, Offset(0), some_epoch(4, 100), false, None), Err(refusal));
    }
    assert_eq!(leader, before);
}

#[test]
fn a_fetch_of_a_log_that_parts_from_this_one_promises_nothing() {
    let mut leader = leader(&[1, 2, 3]);
    let before = leader.clone();
    let told = leader.on_fetch(1, &fetch_of(2, 100), Offset(0), some_epoch(3, 80), false, None).unwrap();
    assert_eq!(told, FetchEffects { diverging: some_epoch(3, 80), ..FetchEffects::default() });
    assert_eq!(leader, before);
}

#[test]
fn an_empty_follower_skips_records_if_it_starts_above_the_leaders_disk() {
    let skips = |fetch: &FollowerFetch, local_start, has_epoch| {
        skips_records(fetch, Offset(local_start), None, |_| Ok::<_, ()>(has_epoch)).unwrap()
    };
    let without_epoch = FollowerFetch { last_fetched_epoch: LeaderEpoch::NONE, ..fetch_of(3, 100) };
    assert!(skips(&without_epoch, 99, true));
    assert!(!skips(&without_epoch, 100, true), "the leader has no earlier record");
    assert!(!skips(&without_epoch, 0, false), "the copied records have no epoch");
    assert!(skips(&FollowerFetch { log_start_offset: Offset(100), ..without_epoch }, 0, false));
    assert!(!skips(&fetch_of(3, 100), 0, true));
}

#[test]
fn a_leader_vouches_for_a_follower_that_may_be_elected_up_to_what_it_can_have_deleted() {
    let mut in_sync = leader(&[1, 2, 3]);
    in_sync.on_append(Offset(120), 0);
    assert_eq!([100, 101].map(|offset| in_sync.vouches_for(&fetch_of(3, offset))), [true, false]);
    for follower in [2, 3] {
        fetch(&mut in_sync, 1, follower, 110);
    }
    assert_eq!([110, 111].map(|offset| in_sync.vouches_for(&fetch_of(3, offset))), [true, false]);
    assert!(!leader(&[1, 2]).vouches_for(&fetch_of(3, 100)));

    let mut alone = leader(&[1, 3]);
    let proposal = alone.on_lag_check(MAX_LAG_MS * 2).expect("a proposal without the one that lags");
    let shrunk = AlteredPartition { eligible_leader_replicas: vec![BrokerId(3)], ..altered(&[1], 21) };
    alone.on_answer(proposal.partition_epoch, Ok(&shrunk), MAX_LAG_MS * 2);
    assert!(alone.vouches_for(&fetch_of(3, 100)));
}

#[test]
fn a_fetch_outside_of_the_log_is_refused() {
    let mut leader = leader(&[1, 2, 3]);
    let mut fetch = |offset| leader.on_fetch(1, &fetch_of(2, offset), Offset(10), some_epoch(4, 1_000), false, None);
    for offset in [9, 101] {
        assert_eq!(fetch(offset), Err(FetchRefusal::OffsetOutOfRange(Offset(offset))));
    }
    assert!(fetch(10).is_ok() && fetch(100).is_ok());
}

#[test]
fn a_proposal_without_an_answer_stays_and_is_sent_again() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 4_000, 2, 100);
    let proposal = leader.on_lag_check(4_000).expect("broker 3 never came");
    let (outcome, _) = leader.on_answer(PartitionEpoch(20), Err(ErrorCode::NotController), 4_100);
    assert_eq!(outcome, ProposalOutcome::SendAgain);
    assert_eq!(leader.proposal(), Some(proposal));
    assert_eq!(leader.high_watermark(), Offset(90));
}

#[test]
fn an_answer_that_comes_after_the_metadata_changes_nothing() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 4_000, 2, 100);
    leader.on_lag_check(4_000).expect("broker 3 never came");
    assert_eq!(leader.on_metadata(&registration(&[1, 2], 21), 4_100), Some(Offset(100)));
    let (outcome, moved) = leader.on_answer(PartitionEpoch(20), Ok(&altered(&[1, 2], 21)), 4_200);
    assert_eq!((outcome, moved), (ProposalOutcome::Superseded, None));
    assert!(!leader.in_sync().is_pending());
}

#[test]
fn old_metadata_does_not_undo_what_is_committed() {
    let mut leader = leader(&[1, 2]);
    fetch(&mut leader, 1, 3, 100).proposal.expect("it has everything");
    leader.on_answer(PartitionEpoch(20), Ok(&altered(&[1, 2, 3], 21)), 2);
    assert_eq!(leader.on_metadata(&registration(&[1, 2], 20), 3), None);
    assert_eq!(leader.in_sync().committed(), [BrokerId(1), BrokerId(2), BrokerId(3)]);
}

#[test]
fn an_answer_of_another_leaders_time_commits_nothing() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 4_000, 2, 100);
    leader.on_lag_check(4_000).expect("broker 3 never came");
    let other = AlteredPartition { leader: BrokerId(2), leader_epoch: LeaderEpoch(6), ..altered(&[2], 22) };
    // A replica was removed: the same broker leads, in another epoch.
    let again = AlteredPartition { leader_epoch: LeaderEpoch(6), ..altered(&[1, 2], 22) };
    for later in [other, again] {
        let (outcome, moved) = leader.on_answer(PartitionEpoch(20), Ok(&later), 4_100);
        assert_eq!((outcome, moved), (ProposalOutcome::Superseded, None), "{later:?}");
    }
    assert!(leader.in_sync().is_pending(), "until the metadata tells, it counts with the larger ISR");
}

#[test]
fn a_fetch_of_who_is_no_replica_changes_nothing() {
    let mut leader = leader(&[1, 2]);
    let before = leader.clone();
    assert_eq!(fetch_as(&mut leader, 1, 9, 100, None), Err(FetchRefusal::NotAReplica(BrokerId(9))));
    assert_eq!(leader, before);
}

#[test]
fn a_leader_is_followed_while_anybody_in_sync_with_it_fetches() {
    let mut leader = leader(&[1, 2]);
    assert!(
        leader.is_followed_since(0) && !leader.is_followed_since(1),
        "its followers had to learn of the new leader first"
    );
    fetch(&mut leader, 700, 2, 40);
    assert!(leader.is_followed_since(700) && !leader.is_followed_since(701));
    fetch(&mut leader, 900, 3, 40);
    assert!(!leader.is_followed_since(701), "broker 3 is not in sync, and may not lead");
}

#[test]
fn a_leader_that_nobody_else_is_in_sync_with_needs_no_followers() {
    assert!(leader(&[1]).is_followed_since(i64::MAX));
}

#[test]
fn one_that_is_alone_in_sync_needs_those_that_are_eligible_or_asked_to_be_taken_in() {
    let mut shrinking = leader(&[1, 2]);
    let lagging = MAX_LAG_MS * 2;
    let proposal = shrinking.on_lag_check(lagging).expect("a proposal without the one that lags");
    let shrunk = AlteredPartition { eligible_leader_replicas: vec![BrokerId(2)], ..altered(&[1], 21) };
    shrinking.on_answer(proposal.partition_epoch, Ok(&shrunk), lagging);
    assert!(!shrinking.is_followed_since(1), "broker 2 is eligible");

    let mut growing = leader(&[1]);
    fetch(&mut growing, 5, 2, 100);
    assert!(growing.in_sync().is_pending(), "broker 2 is proposed");
    assert!(growing.is_followed_since(5) && !growing.is_followed_since(6), "it may be in sync by now");
}

#[test]
fn other_replicas_take_nothing_from_what_is_known_of_those_that_stay() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 1, 2, 95);
    let mut change = PartitionChangeRecord::new(TOPIC, PartitionIndex(0));
    change.replicas = Some([1, 2, 4].map(BrokerId).to_vec());
    change.isr = Some([1, 2].map(BrokerId).to_vec());
    assert_eq!(leader.on_metadata(&registration(&[1, 2, 3], 20).after(&change), 2), Some(Offset(95)));
    let known = leader.followers().iter().map(|follower| (follower.broker(), follower.log_end_offset()));
    assert_eq!(known.collect::<Vec<_>>(), [(BrokerId(2), Some(Offset(95))), (BrokerId(4), None)]);
}

#[test]
fn a_candidate_serves_and_has_its_directory_online() {
    let (online, offline) = (Uuid::from_u128(1_000), Uuid::from_u128(1_001));
    let candidate = |fenced, log_dirs: &[Uuid]| {
        let mut image = MetadataImage::default();
        let broker = RegisterBrokerRecord {
            broker: BrokerId(2),
            is_migrating_zk_broker: false,
            incarnation_id: Uuid::from_u128(1),
            broker_epoch: BrokerEpoch(12),
            endpoints: Vec::new(),
            features: Vec::new(),
            rack: None,
            fenced,
            in_controlled_shutdown: false,
            log_dirs: log_dirs.to_vec(),
            cordoned_log_dirs: None,
        };
        image.apply(&broker.into()).expect("a record that fits");
        Candidate::of(&image, &registration(&[1], 20), BrokerId(2)).expect("a broker")
    };
    let serves = Candidate { is_active: true, broker_epoch: BrokerEpoch(12) };
    assert_eq!(candidate(false, &[online, offline]), serves);
    let waits = Candidate { is_active: false, ..serves };
    assert_eq!([candidate(true, &[online, offline]), candidate(false, &[offline])], [waits; 2]);
    assert_eq!(Candidate::of(&MetadataImage::default(), &registration(&[1], 20), BrokerId(2)), None);
}

#[test]
fn a_follower_fetches_at_once_where_there_is_a_leader_and_never_where_there_is_none() {
    let led = registration(&[1, 2], 20);
    let follower = FollowerState::new(&led);
    assert_eq!((follower.leader(), follower.leader_epoch()), (BrokerId(1), LeaderEpoch(5)));
    assert!(follower.next_deadline().is_some_and(|due_ms| due_ms <= 0));
    let gone =
        PartitionChangeRecord { leader: Some(BrokerId::NONE), ..PartitionChangeRecord::new(TOPIC, PartitionIndex(0)) };
    assert_eq!(FollowerState::new(&led.after(&gone)).next_deadline(), None);
}

fn answer_roll_call(leader: &mut LeaderState, now_ms: i64, broker: i32, call: u64) {
    let fetch = FollowerFetch { sent_after: RollCall(call), ..fetch_of(broker, 100) };
    leader.on_fetch(now_ms, &fetch, Offset(0), some_epoch(4, 1_000), false, None).expect("a fetch of this life");
}

#[test]
fn a_roll_call_is_confirmed_once_the_silent_followers_are_too_few_to_commit() {
    let mut leader = leader(&[1, 2, 3]);
    leader.on_roll_call(RollCall(7), 0);
    answer_roll_call(&mut leader, 1, 2, 6);
    answer_roll_call(&mut leader, 1, 3, 6);
    assert!(!leader.is_confirmed(RollCall(7)), "these fetches may have been on their way");
    answer_roll_call(&mut leader, 2, 2, 7);
    assert!(leader.is_confirmed(RollCall(7)) && !leader.is_confirmed(RollCall(8)));
    leader.set_min_insync(1, 3);
    assert!(!leader.is_confirmed(RollCall(7)), "broker 3 could commit alone");
    answer_roll_call(&mut leader, 4, 3, 9);
    answer_roll_call(&mut leader, 5, 3, 0);
    assert!(leader.is_confirmed(RollCall(7)));
}

#[test]
fn a_roll_call_waits_for_no_follower_that_is_out_of_sync() {
    assert!(leader(&[1]).is_confirmed(RollCall(1)));
    assert!(!leader(&[1, 3]).is_confirmed(RollCall(1)));
}

#[test]
fn a_follower_with_the_whole_log_leaves_the_isr_only_if_it_holds_up_a_roll_call() {
    let mut leader = leader(&[1, 2, 3]);
    fetch(&mut leader, 0, 3, 100);
    leader.on_roll_call(RollCall(1), 0);
    answer_roll_call(&mut leader, 0, 2, 1);
    assert_eq!(leader.on_lag_check(10_000), None, "the call is confirmed without broker 3");
    leader.on_roll_call(RollCall(2), 10_000);
    leader.on_roll_call(RollCall(3), 11_000);
    leader.set_min_insync(1, 11_000);
    answer_roll_call(&mut leader, 11_000, 2, 3);
    assert_eq!(leader.on_lag_check(10_000 + MAX_LAG_MS), None);
    assert_eq!(members(&leader.on_lag_check(10_001 + MAX_LAG_MS).expect("a proposal")), [(1, 11), (2, 12)]);
}

/// Both followers have fetched at `offset` at time 1, in sessions with this pulse.
fn in_session(offset: i64) -> (LeaderState, Pulse) {
    let (mut leader, pulse) = (leader(&[1, 2, 3]), Pulse::default());
    for broker in [2, 3] {
        fetch(&mut leader, 1, broker, offset);
        leader.on_session(BrokerId(broker), &pulse);
    }
    (leader, pulse)
}

#[test]
fn a_pulse_counts_as_a_fetch_until_the_log_grows() {
    let (mut leader, pulse) = in_session(100);
    pulse.beat(20_000);
    assert!(leader.is_followed_since(20_000) && !leader.is_followed_since(20_001));
    leader.on_append(Offset(101), 20_100);
    pulse.beat(22_000);
    assert!(!pulse.is_stopped() && !leader.is_followed_since(20_001));
    assert_eq!(leader.on_lag_check(20_000 + MAX_LAG_MS), None);
    assert!(leader.on_lag_check(20_001 + MAX_LAG_MS).is_some());
    assert_eq!(leader.high_watermark(), Offset(100));
}

#[test]
fn a_pulse_confirms_no_follower_that_is_behind_and_answers_no_roll_call() {
    let (mut behind, pulse) = in_session(99);
    pulse.beat(20_000);
    assert!(behind.on_lag_check(20_000).is_some());

    let (mut called, pulse) = in_session(100);
    called.on_roll_call(RollCall(1), 2);
    pulse.beat(3);
    assert!(!called.is_confirmed(RollCall(1)));
}

#[test]
fn new_metadata_and_a_fetch_of_another_session_stop_a_pulse() {
    let (mut leader, pulse) = in_session(100);
    leader.refresh(&registration(&[1, 2], 21), &MetadataImage::default(), 2, 2);
    assert!(pulse.is_stopped());

    let (mut leader, pulse) = in_session(100);
    leader.on_session(BrokerId(2), &pulse);
    assert!(!pulse.is_stopped());
    leader.on_session(BrokerId(2), &Pulse::default());
    pulse.beat(20_000);
    assert!(pulse.is_stopped() && !leader.is_followed_since(2));
}

#[test]
fn a_partition_rests_only_for_a_follower_in_sync_that_has_its_pulse_and_owes_no_answer() {
    let (mut leader, pulse) = (leader(&[1, 2]), Pulse::default());
    assert!(!leader.may_rest(BrokerId(2), &pulse), "a new leader state has heard nobody");
    for broker in [2, 3] {
        fetch(&mut leader, 1, broker, 100);
        leader.on_session(BrokerId(broker), &pulse);
    }
    assert_eq!([2, 3].map(|broker| leader.may_rest(BrokerId(broker), &pulse)), [true, false]);
    assert!(!leader.may_rest(BrokerId(2), &Pulse::default()));
    leader.on_roll_call(RollCall(1), 2);
    assert!(!leader.may_rest(BrokerId(2), &pulse));
}
