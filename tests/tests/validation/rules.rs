//! The records that each mode and each strategy takes.

use uuid::Uuid;
use weir_schema::frame::{KEY_HEADER, VALUE_HEADER};
use weir_schema::limits::MAX_PAYLOAD_DEPTH;
use weir_schema::{Format, JsonStyle, Origin, Schema};
use weir_wait::{matching, until};

use super::*;

fn encoded(format: Format, sample: &Sample<'_>, id: i32, json: &str) -> Vec<u8> {
    let mut value = tagged(id, &[]);
    Schema::parse(format, sample.text, &[], Origin::New)
        .unwrap()
        .encode(&[0], json, JsonStyle::Plain, &mut value)
        .unwrap();
    value
}

#[test]
fn each_bad_record_is_named_with_its_reason_in_every_format_and_codec_and_its_batch_leaves_no_trace() {
    let mut world = World::start();
    let foreign = world.register("other-value", &Sample { text: r#""string""#, ..AVRO });
    for sample in [AVRO, PROTOBUF, JSON] {
        let (strict, lax) = (sample.format, &format!("{}-ids", sample.format));
        let id = world.prepare(strict, "payload", &sample);
        assert_eq!(world.prepare(lax, "id", &sample), id);
        let (good, bad) = (tagged(id, sample.good), tagged(id, sample.bad));
        let mixed: [&[u8]; 7] = [&good, b"tea", &tagged(foreign, AVRO.good), &bad, &tagged(999, b""), b"", &good];
        for (offset, codec) in (0..).zip(Codec::ALL) {
            let mut produce = |topic, values: &[&[u8]]| world.produce(topic, &built(BatchBuilder::new(codec), values));
            assert_eq!(refused(&produce(lax.as_str(), &mixed)), [1, 2, 4, 5]);
            let answer = produce(strict, &mixed);
            assert_eq!(refused(&answer), [1, 2, 3, 4, 5]);
            for (record, words) in answer.record_errors.iter().zip(["no schema id", &format!("{strict}-value"), "item"])
            {
                let reason = record.batch_index_error_message.as_ref().unwrap();
                assert!(
                    reason.contains(words) && !reason.split(|c: char| !c.is_alphabetic()).any(|it| it == "tea"),
                    "{reason}"
                );
            }
            assert_eq!(produce(strict, &[&good]).base_offset, offset);
            assert_eq!(produce(lax, &[&bad]).base_offset, offset);
        }
    }
    let count = (3 * Codec::ALL.len() * (4 + 5)) as f64;
    assert_eq!(world.weir.metric("weir_validation_refused_records_total").unwrap(), count);
}

#[test]
fn a_topic_refuses_before_any_schema_exists_and_takes_one_until_it_is_deleted_for_good() {
    let mut world = World::start();
    world.create("t", &[("confluent.value.schema.validation", "true")]);
    assert!(!world.takes("t", &tagged(1, AVRO.good)));
    assert_eq!(world.wire.metadata().unwrap().topics.len(), 1, "a check creates no topic");
    let value = tagged(world.register("t-value", &AVRO), AVRO.good);
    assert!(world.takes("t", &value));
    for (path, is_taken) in [("/subjects/t-value", true), ("/subjects/t-value?permanent=true", false)] {
        assert_eq!(world.weir.web().send("DELETE", path, "").unwrap().status, 200);
        assert_eq!(world.takes("t", &value), is_taken);
    }
    world.wire.set_topic_config("_schemas", VALUE, "id").unwrap();
    world.wire.set_topic_config("t", VALUE, "off").unwrap();
    until("the validation is off", || world.takes("t", &value));
    assert_ne!(tagged(world.register("t-value", &JSON), AVRO.good), value, "the registry still writes");
}

#[test]
fn keys_and_values_have_their_own_subjects_nulls_pass_and_a_header_comes_before_the_prefix() {
    let mut world = World::start();
    world.create("t", &[("schema.validation.key", "payload"), (VALUE, "payload")]);
    let (key_id, value_id) = (world.register("t-key", &AVRO), world.register("t-value", &PROTOBUF));
    let version = world.weir.web().get("/subjects/t-value/versions/1").unwrap().json();
    let guid = Uuid::parse_str(version["guid"].as_str().unwrap()).unwrap();
    let by_guid = [&[1][..], guid.as_bytes(), &[0]].concat();
    let (key, value, bare) = (tagged(key_id, AVRO.good), tagged(value_id, PROTOBUF.good), &PROTOBUF.good[1..]);
    let mut takes = |key: Option<&[u8]>, value: Option<&[u8]>, headers: &[(&'static str, &[u8])]| {
        let headers: Vec<_> =
            headers.iter().map(|it| (Bytes::from(it.0), Some(Bytes::copy_from_slice(it.1)))).collect();
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(NO_TIMESTAMP, key, value, &headers).unwrap();
        refused(&world.produce("t", &builder.build().unwrap().freeze())).is_empty()
    };
    assert!(takes(None, None, &[]) && takes(Some(&key), None, &[]));
    assert!(takes(Some(&key), Some(&value), &[("trace", b"1")]));
    assert!(!takes(Some(&key), Some(&key), &[]) && !takes(Some(&value), Some(&value), &[]));
    assert!(takes(Some(AVRO.good), Some(bare), &[(KEY_HEADER, &key[..5]), (VALUE_HEADER, &by_guid)]));
    assert!(takes(None, Some(&[&by_guid, bare].concat()), &[]));
    assert!(takes(None, Some(bare), &[(VALUE_HEADER, b"earlier"), (VALUE_HEADER, &by_guid)]));
    assert!(!takes(None, Some(&value), &[(VALUE_HEADER, &[1; 18])]));
}

#[test]
fn the_subject_follows_the_strategy_the_message_and_the_context() {
    let mut world = World::start();
    let strategy = "schema.validation.value.strategy";
    world.create("names", &[(VALUE, "id"), (strategy, "RecordNameStrategy")]);
    world.create("both", &[(VALUE, "payload"), (strategy, "TopicRecordNameStrategy")]);
    let order = tagged(world.register("shop.Order", &AVRO), AVRO.good);
    let offer = tagged(world.register("both-Offer", &JSON), JSON.good);
    let sale = tagged(world.register("shop.Sale", &PROTOBUF), PROTOBUF.good);
    let refund = tagged(world.register("both-shop.Refund", &PROTOBUF), &[2, 2]);
    let all: [&[u8]; 6] = [&order, &offer, &sale, &refund, &sale, &tagged(999, b"")];
    assert_eq!(world.refused("names", &all), [1, 3, 5]);
    assert_eq!(world.refused("both", &all), [0, 2, 4, 5]);

    world.create("t", &[(VALUE, "payload"), ("schema.validation.context", ".eu")]);
    world.register("t-value", &AVRO);
    let in_context = tagged(world.register(":.eu:t-value", &JSON), JSON.good);
    assert_eq!(world.refused("t", &[&in_context, &order]), [1]);

    world.create("alias", &[(VALUE, "payload")]);
    assert_eq!(world.weir.web().send("PUT", "/config/alias-value", r#"{"alias":":.eu:t-value"}"#).unwrap().status, 200);
    assert_eq!(world.refused("alias", &[&in_context, &order]), [1]);

    let unknown: Vec<_> = (1000..3000).map(|id| tagged(id, b"")).collect();
    let answer = world.produce("names", &batch(&unknown.iter().map(Vec::as_slice).collect::<Vec<_>>()));
    assert_eq!(refused(&answer).len(), 1000);
    assert!(answer.error_message.unwrap().contains("2000 record errors"));
}

#[test]
fn long_and_deep_records_are_checked_to_their_ends() {
    let mut world = World::start();
    let id = world.prepare("long", "payload", &AVRO);
    for bytes in [100_000, 3_000_000] {
        let value = encoded(Format::Avro, &AVRO, id, &json!({"item": "x".repeat(bytes)}).to_string());
        let mut produce =
            |value: &[u8]| refused(&world.produce("long", &built(BatchBuilder::new(Codec::Zstd), &[value])));
        assert!(produce(&value).is_empty());
        assert_eq!(produce(&value[..value.len() - 1]), [0]);
    }

    let text = r#"{"type":"record","name":"List","fields":[{"name":"next","type":["null","List"]}]}"#;
    let id = world.prepare("lists", "payload", &Sample { text, good: &[0], ..AVRO });
    let list = |depth| tagged(id, &[vec![2; depth], vec![0]].concat());
    assert_eq!(world.refused("lists", &[&list(MAX_PAYLOAD_DEPTH / 4), &list(100_000)]), [1]);

    let text = r#"syntax = "proto3"; message Tree { Tree next = 1; }"#;
    let id = world.prepare("trees", "payload", &Sample { text, good: &[0], ..PROTOBUF });
    let tree = |depth: usize| {
        let levels = (0..depth).rev().flat_map(|below| [0x0a, (3 * below) as u8 | 0x80, ((3 * below) >> 7) as u8]);
        tagged(id, &[0].into_iter().chain(levels).collect::<Vec<_>>())
    };
    assert_eq!(world.refused("trees", &[&tree(MAX_PAYLOAD_DEPTH / 4), &tree(5000)]), [1]);
}

#[test]
fn counting_refuses_nothing_and_tells_bad_ids_from_bad_payloads() {
    let mut world = World::start();
    world.prepare("strict", "id", &AVRO);
    let id = world.prepare("t", "count", &AVRO);
    assert!(world.refused("t", &[b"tea", &tagged(id, AVRO.good), b"", &tagged(id, AVRO.bad)]).is_empty());
    until("the records are counted", || world.weir.metric("weir_validation_counted_records_total").unwrap() == 3.0);
    for (fault, count) in [("id", 2.0), ("payload", 1.0)] {
        let name = format!(r#"weir_topic_invalid_records_total{{topic="t",outcome="written",fault="{fault}"}}"#);
        until(&name, || matching(world.weir.metric(&name)?, |found| *found == count));
    }
}
