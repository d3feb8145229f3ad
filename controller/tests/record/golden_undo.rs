//! Bytes of the records of changes that can be undone, which are Weir's own.

use weir_controller::record::{
    Loss, MetadataRecord, NoOpRecord, StaticRetentionRecord, UndoRecord, UndoableChange, VisibleStart,
    VisibleStartRecord,
};
use weir_controller::retention::Retention;
use weir_private::undo::{Actor, GroupOffset};
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId};

use crate::record::golden::{id, is};

const RETENTION: Retention = Retention { ms: 1, bytes: 2, deletes: true, compacts: false, undo_ms: 3, backups_ms: 4 };
const RETENTION_JSON: &str = r#"{"ms":1,"bytes":2,"deletes":true,"compacts":false,"undo_ms":3,"backups_ms":4}"#;

/// The compact bytes of a text of up to 16,382 bytes.
fn compact(json: &str) -> String {
    let length = json.len() + 1;
    let head = if length < 0x80 { vec![length as u8] } else { vec![length as u8 | 0x80, (length >> 7) as u8] };
    head.into_iter().chain(json.bytes()).map(|byte| format!("{byte:02x}")).collect()
}

fn change(loss: Loss, former: Vec<MetadataRecord>) -> MetadataRecord {
    let by = Actor { user: "ada".into(), client_id: "cli".into() };
    UndoableChange { id: 7, by, at_ms: 8, until_ms: 9, loss, former }.into()
}

#[test]
fn each_kind_of_change_and_its_end() {
    let topic = r#""topic_id":"01020304-0506-0708-0000-000000000001""#;
    let ranges = [(PartitionIndex(0), Offset(1)..Offset(5))].into();
    let offsets =
        vec![GroupOffset { topic: "t".into(), topic_id: id(1), partition: 0, offset: 4, metadata: String::new() }];
    let next_producer_id = ProducerId(3);
    let epochs = [(PartitionIndex(0), LeaderEpoch(2))].into();
    let losses = [
        (
            Loss::Topic { topic_id: id(1), name: "t".into(), next_producer_id },
            format!(r#"{{"Topic":{{{topic},"name":"t","next_producer_id":3}}}}"#),
        ),
        (
            Loss::Returned { topic_id: id(1), name: "t".into(), next_producer_id, epochs },
            format!(r#"{{"Returned":{{{topic},"name":"t","next_producer_id":3,"epochs":{{"0":2}}}}}}"#),
        ),
        (
            Loss::Outcome { producer_id: ProducerId(2), deletion: 6, committed: true },
            r#"{"Outcome":{"producer_id":2,"deletion":6,"committed":true}}"#.to_owned(),
        ),
        (
            Loss::Records { topic_id: id(1), ranges, removed: 2, part_of: Some(6) },
            format!(r#"{{"Records":{{{topic},"ranges":{{"0":{{"start":1,"end":5}}}},"removed":2,"part_of":6}}}}"#),
        ),
        (
            Loss::Retention { topic_id: None, before: RETENTION },
            format!(r#"{{"Retention":{{"topic_id":null,"before":{RETENTION_JSON}}}}}"#),
        ),
        (Loss::Time { skipped_ms: 5 }, r#"{"Time":{"skipped_ms":5}}"#.to_owned()),
        (
            Loss::Offsets { group: "g".into(), is_reset: true, offsets },
            format!(
                r#"{{"Offsets":{{"group":"g","is_reset":true,"offsets":[{{"topic":"t",{topic},"partition":0,"offset":4,"metadata":""}}]}}}}"#
            ),
        ),
        (Loss::Access, r#""Access""#.to_owned()),
    ];
    for (loss, json) in losses {
        let json =
            format!(r#"{{"id":7,"by":{{"user":"ada","client_id":"cli"}},"at_ms":8,"until_ms":9,"loss":{json}}}"#);
        is(
            &format!("01aa9c0100000000000000000701{}0701040114000000", compact(&json)),
            change(loss, vec![NoOpRecord.into()]),
        );
    }
    is("01aa9c010000000000000000070000", UndoRecord { id: 7, change: None }.into());
}

#[test]
fn a_change_inside_a_change_is_refused() {
    let nested = change(Loss::Access, vec![change(Loss::Access, Vec::new())]);
    assert!(MetadataRecord::decode(&nested.encode().unwrap()).is_err());
}

#[test]
fn a_visible_start_and_a_static_retention() {
    let start = VisibleStart { offset: Offset(5), epoch: LeaderEpoch(3) };
    let record = VisibleStartRecord { topic_id: id(1), partition: PartitionIndex(2), start };
    is("01ab9c0100010203040506070800000000000000010000000200000000000000050000000300", record.into());
    let record = StaticRetentionRecord { broker: BrokerId(1), retention: Some(RETENTION) };
    is(&format!("01ac9c010000000001{}00", compact(RETENTION_JSON)), record.into());
}
