//! Tests of `weir_admin::health::checks::compaction`.

use weir_admin::finding::{Outcome, Severity};
use weir_admin::health::Contact;
use weir_admin::health::checks::compaction::*;
use weir_client::ReplicaLog;
use weir_private::log_cleaning::{LogCleaning, NextPass};
use weir_protocol::ids::{BrokerId, Offset, PartitionEpoch, TopicId, TopicPartition};

use super::found;
use super::samples::*;

fn replica(partition: i32, next_pass: NextPass) -> ReplicaLog {
    let cleaning = LogCleaning {
        topic_id: TopicId::nil(),
        partition_epoch: PartitionEpoch(0),
        cleaned_to: Offset(0),
        clean_bytes: 0,
        dirty_bytes: 0,
        last_pass: None,
        next_pass,
        unreadable_segments: Vec::new(),
    };
    let partition = TopicPartition::new("state", partition);
    ReplicaLog { partition, size_bytes: 0, offset_lag: 0, is_future: false, cleaning: Some(cleaning) }
}

#[test]
fn a_log_that_waits_for_an_absent_replica_is_a_note() {
    let mut survey = well();
    assert_eq!(compaction(&survey), Outcome::Well);
    let blocked = || NextPass::Blocked { reason: "broker 3 does not answer".to_owned() };
    for broker in [1, 2] {
        let mut dir = directory("/data", Some((1 << 40, 1 << 39)));
        dir.replicas = vec![replica(0, NextPass::Due), replica(1, blocked())];
        survey.contacts.insert(BrokerId(broker), Contact::Reached(Ok(vec![dir])));
    }
    let finding = found(compaction(&survey));
    assert_eq!(finding.headline(), "1 partition not compacted: state-1");
    assert_eq!(finding.severity, Severity::Note);
    assert!(finding.effect.ends_with("For state-1 on broker 1: broker 3 does not answer."), "{finding:?}");
}
