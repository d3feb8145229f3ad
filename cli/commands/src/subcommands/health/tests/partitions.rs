//! Tests of `weir_admin::health::checks::partitions`.

use std::time::Duration;

use weir_admin::finding::Outcome;
use weir_admin::health::Contact;
use weir_admin::health::checks::partitions::*;
use weir_client::Reassignment;
use weir_protocol::ids::{BrokerId, TopicPartition};

use super::found;
use super::samples::*;

#[test]
fn a_partition_without_a_leader_names_the_brokers_that_have_it() {
    let mut survey = well();
    assert_eq!(leaders(&survey), Outcome::Well);
    survey.set("orders", vec![partition(-1, &[3], &[3]), partition(1, &[1, 3], &[1])]);
    survey.fence(3);
    let finding = found(leaders(&survey));
    assert_eq!(finding.headline(), "1 partition without a leader: orders-0");
    assert!(finding.next.starts_with("start broker 3 again,"), "{finding:?}");
    let anew = "`weir partition move orders-0=1`, then `weir partition elect --unclean orders-0`";
    assert!(finding.next.ends_with(anew), "{finding:?}");
    assert_eq!(replicas_in_sync(&survey), Outcome::Well, "the broker that is away explains it");

    survey.set("orders", vec![partition(-1, &[2, 3], &[3])]);
    let finding = found(leaders(&survey));
    assert!(finding.next.ends_with(" records: `weir partition elect --unclean orders-0`"), "{finding:?}");
}

#[test]
fn a_restore_is_advised_before_records_are_given_up_if_there_is_a_backup() {
    let mut survey = well();
    survey.set("orders", vec![partition(-1, &[2], &[2])]);
    assert!(!found(leaders(&survey)).next.contains("restore"));
    survey.backup_age = Some(Duration::from_secs(12));
    let next = found(leaders(&survey)).next;
    let (before, _) = next.split_once("--unclean").unwrap();
    assert!(before.contains("`weir topic restore orders --as orders-restored`"), "{next}");
}

#[test]
fn a_partition_whose_leader_is_out_of_service_has_none() {
    let mut survey = well();
    survey.set("orders", vec![partition(3, &[3], &[3]), partition(3, &[3, 1], &[3])]);
    survey.fence(3);
    assert_eq!(found(leaders(&survey)).headline(), "2 partitions without a leader: orders-0, orders-1");
    assert_eq!([min_insync_replicas(&survey), replicas_in_sync(&survey)], [Outcome::Well, Outcome::Well]);
}

#[test]
fn the_records_of_an_added_broker_are_never_to_be_given_up() {
    let mut survey = well();
    survey.added.insert(BrokerId(3));
    survey.set("orders", vec![partition(-1, &[3], &[3])]);
    let next = found(leaders(&survey)).next;
    assert!(next.contains("folder or volume of added broker 3") && !next.contains("--unclean"), "{next}");
    survey.fence(3);
    let next = found(leaders(&survey)).next;
    assert!(next.contains("--mode serverless") && !next.contains("--unclean"), "{next}");
}

#[test]
fn a_partition_whose_disk_is_not_there_comes_with_the_way_to_do_without_it() {
    let mut survey = well();
    survey.set("orders", vec![partition(-1, &[2], &[2]), partition(1, &[1, 2, 3], &[1, 3])]);
    survey.contacts.insert(BrokerId(2), Contact::Reached(Ok(vec![directory("/data", Some((1 << 40, 1 << 39)))])));
    let finding = found(leaders(&survey));
    assert!(finding.next.starts_with("if a disk of broker 2 is not mounted, stop the broker,"), "{finding:?}");
    let anew = "`weir partition move orders-0=1`, then `weir partition elect --unclean orders-0`";
    assert!(finding.next.ends_with(anew), "{finding:?}");

    let finding = found(replicas_in_sync(&survey));
    let away_and_back = ["`weir partition move orders-1=1,3`", "`weir partition move orders-1=1,2,3`"];
    assert!(away_and_back.iter().all(|it| finding.next.contains(it)), "{finding:?}");
}

#[test]
fn too_few_replicas_in_sync_stop_writes() {
    let mut survey = well();
    assert_eq!(min_insync_replicas(&survey), Outcome::Well);
    survey.set("orders", vec![partition(1, &[1, 2, 3], &[1]), partition(1, &[1, 2, 3], &[1, 2])]);
    let finding = found(min_insync_replicas(&survey));
    assert_eq!(finding.headline(), "1 partition with too few replicas in sync: orders-0");
    let alter = "`weir topic alter orders --set min.insync.replicas=1`";
    assert!(finding.next.starts_with("wait for brokers 2, 3 to catch up; if writes cannot wait, "), "{finding:?}");
    assert!(finding.next.contains(alter), "{finding:?}");
    survey.fence(3);
    assert!(found(min_insync_replicas(&survey)).next.starts_with("start broker 3 again; "));
}

#[test]
fn a_partition_with_fewer_replicas_than_asked_for_takes_writes_with_all_of_them() {
    let mut survey = well();
    survey.set("orders", vec![partition(1, &[1], &[1])]);
    assert_eq!(min_insync_replicas(&survey), Outcome::Well);
    survey.set("orders", vec![partition(1, &[1, 2], &[1])]);
    assert_eq!(found(min_insync_replicas(&survey)).objects, ["orders-0"]);

    let moved = TopicPartition::new("orders", 0);
    let (replicas, adding, removing) = (ids(&[1, 2]), ids(&[2]), Vec::new());
    let reassignment = Reassignment { partition: moved.clone(), replicas, adding, removing };
    survey.moves = Ok([(moved, reassignment)].into());
    assert_eq!(min_insync_replicas(&survey), Outcome::Well, "the second is still being made");
}

#[test]
fn a_replica_that_lags_is_told_unless_something_explains_it() {
    let mut survey = well();
    assert_eq!(replicas_in_sync(&survey), Outcome::Well);
    survey.set("orders", vec![partition(1, &[1, 2, 3], &[1, 2])]);
    let finding = found(replicas_in_sync(&survey));
    assert_eq!(finding.headline(), "1 partition with a replica out of sync on broker 3: orders-0");
    assert!(finding.next.starts_with("wait: "), "{finding:?}");

    let moved = TopicPartition::new("orders", 0);
    let (adding, removing) = (ids(&[3]), Vec::new());
    let reassignment = Reassignment { partition: moved.clone(), replicas: ids(&[1, 2, 3]), adding, removing };
    survey.moves = Ok([(moved, reassignment)].into());
    assert_eq!(replicas_in_sync(&survey), Outcome::Well, "a move is making it");

    survey.moves = Ok([].into());
    survey.contacts.insert(BrokerId(3), Contact::Reached(Ok(vec![directory("/data", None)])));
    assert_eq!(replicas_in_sync(&survey), Outcome::Well, "its disk has failed");

    survey.contacts.insert(BrokerId(3), Contact::Unreachable("connection refused".into()));
    assert_eq!(replicas_in_sync(&survey), Outcome::Well, "it has died, and is not fenced yet");
}
