//! Questions about many groups, against the fake broker.

use weir_client::{Admin, Client, CommittedOffsets, Membership};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::ApiKey;

use crate::fake_broker::FakeBroker;
use std::collections::{BTreeSet, VecDeque};

fn committed() -> CommittedOffsets {
    CommittedOffsets::from([(TopicPartition::new("orders", 0), 7)])
}

fn orders<const N: usize>(indexes: [i32; N]) -> BTreeSet<TopicPartition> {
    indexes.into_iter().map(|index| TopicPartition::new("orders", index)).collect()
}

#[tokio::test]
async fn many_groups_share_requests_and_only_those_that_moved_are_asked_for_again() {
    let broker = FakeBroker::start().await;
    let moved = [ErrorCode::NotCoordinator, ErrorCode::CoordinatorLoadInProgress];
    let errors = [("group-3", moved.to_vec()), ("group-4", vec![ErrorCode::GroupAuthorizationFailed])];
    let errors = errors.map(|(group, errors)| (group.to_owned(), VecDeque::from(errors)));
    broker.state().group_errors.extend(errors);
    let admin = Admin::new(Client::connect(broker.config()).await.unwrap());
    let names: Vec<String> = (0..2500).map(|index| format!("group-{index}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut offsets = admin.committed_offsets(&names).await;
    assert_eq!(offsets.len(), 2500);
    let refused = offsets.remove("group-4").unwrap().unwrap_err();
    assert_eq!(refused.code(), Some(ErrorCode::GroupAuthorizationFailed));
    assert!(offsets.into_values().all(|offsets| offsets.unwrap() == committed()));
    // Three requests for all groups, and two for the one that moved.
    let asked = |api| broker.state().asked[&api];
    assert_eq!([asked(ApiKey::FindCoordinator), asked(ApiKey::OffsetFetch)], [5, 5]);
}

#[tokio::test]
async fn older_brokers_are_asked_for_one_group_after_the_other() {
    let broker = FakeBroker::start().await;
    broker.state().max_versions.extend([(ApiKey::FindCoordinator, 3), (ApiKey::OffsetFetch, 7)]);
    let admin = Admin::new(Client::connect(broker.config()).await.unwrap());
    let offsets = admin.committed_offsets(&["a", "b"]).await;
    assert_eq!(offsets.into_values().map(Result::unwrap).collect::<Vec<_>>(), [committed(), committed()]);
    assert_eq!(broker.state().asked[&ApiKey::OffsetFetch], 2);
}

#[tokio::test]
async fn a_member_gets_the_offsets_of_its_partitions_from_any_broker() {
    for version in [6, 7, 9] {
        let broker = FakeBroker::start().await;
        broker.state().max_versions.insert(ApiKey::OffsetFetch, version);
        let client = Client::connect(broker.config()).await.unwrap();
        let member = Membership::new(&client, "a", BTreeSet::new());
        assert_eq!(member.committed(&orders([0, 2])).await.unwrap(), committed());
        assert_eq!(member.committed(&BTreeSet::new()).await.unwrap(), CommittedOffsets::new());
    }
}

#[tokio::test]
async fn a_member_waits_for_transactions_in_its_own_partitions_alone() {
    for version in [7, 9] {
        let broker = FakeBroker::start().await;
        broker.state().max_versions.insert(ApiKey::OffsetFetch, version);
        let mut config = broker.config();
        config.max_attempts = 2;
        let member = Membership::new(&Client::connect(config).await.unwrap(), "a", BTreeSet::new());
        assert_eq!(member.committed(&orders([0])).await.unwrap(), committed());
        let unstable = member.committed(&orders([0, 1])).await.unwrap_err();
        assert_eq!(unstable.code(), Some(ErrorCode::UnstableOffsetCommit));
    }
}

#[tokio::test]
async fn a_group_whose_coordinator_never_answers_fails_after_some_attempts() {
    let broker = FakeBroker::start().await;
    let errors = VecDeque::from(vec![ErrorCode::CoordinatorNotAvailable; 20]);
    broker.state().group_errors.insert("a".to_owned(), errors);
    let mut config = broker.config();
    config.max_attempts = 3;
    let offsets = Admin::new(Client::connect(config).await.unwrap()).committed_offsets(&["a"]).await;
    assert_eq!(offsets["a"].as_ref().unwrap_err().code(), Some(ErrorCode::CoordinatorNotAvailable));
    assert_eq!(broker.state().asked[&ApiKey::OffsetFetch], 3);
}

#[tokio::test]
async fn a_coordinator_that_is_back_at_another_address_is_found() {
    let broker = FakeBroker::start().await;
    let former = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    broker.state().former_addresses.push_back(former.into());
    let client = Client::connect(broker.config()).await.unwrap();
    let member = Membership::new(&client.dedicated(), "a", BTreeSet::new());
    assert_eq!(member.committed(&orders([0])).await.unwrap(), committed());
    let offsets = Admin::new(client).committed_offsets(&["a"]).await;
    assert_eq!(offsets["a"].as_ref().unwrap(), &committed());
}

#[tokio::test]
async fn a_deletion_whose_answer_was_lost_succeeds_when_its_repetition_finds_no_group() {
    let broker = FakeBroker::start().await;
    broker.state().groups.insert("a".to_owned());
    broker.state().lost_answers.insert(ApiKey::DeleteGroups, 1);
    let admin = Admin::new(Client::connect(broker.config()).await.unwrap());
    let deleted = admin.delete_groups(&["a"]).await;
    assert!(deleted["a"].is_ok(), "{deleted:?}");
    let again = admin.delete_groups(&["a"]).await;
    assert_eq!(again["a"].as_ref().unwrap_err().code(), Some(ErrorCode::GroupIdNotFound));
}
