//! Quotas, as a client meets them: throttle times, muted connections and refusals.

use std::io::Write;
use std::net::TcpStream;
use std::time::{Duration, Instant};

use bytes::Bytes;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    AlterClientQuotasRequest, ApiVersionsRequest, BrokerId, CreateTopicsRequest, DescribeClientQuotasRequest,
    FetchRequest, FetchResponse, MetadataRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::Cluster;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{FETCH, NewTopic, PRODUCE, Wire, decode, encode, fetch_request, produce_request};
use weir_wait::{PATIENCE, until};

const TOPIC: &str = "limited";
/// A burst of one second.
const SHORT_WINDOW: &str = "quota.window.num=2";
const BATCH_BYTES: usize = 100_000;
const THIS_CLIENT: Entity = &[("client-id", Some("weir-tests"))];
const ANY_USER: Entity = &[("user", None)];

type Entity = &'static [(&'static str, Option<&'static str>)];

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

fn batch(bytes: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(1_700_000_000_000, None, Some(&vec![7; bytes]), &[]).expect("it fits");
    builder.build().expect("a batch").freeze()
}

fn broker() -> (Weir, Wire, TempDir) {
    let dir = TempDir::new().unwrap();
    let weir = Weir::start_ready(WeirOptions::new(dir.path()).unwrap().with_setting(SHORT_WINDOW)).unwrap();
    let mut wire = Wire::connect(&weir.bootstrap()).unwrap();
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).unwrap();
    (weir, wire, dir)
}

/// Sets or removes a quota. A new cluster first has to finalize its features.
#[track_caller]
fn set(wire: &mut Wire, entity: Entity, key: &'static str, value: Option<f64>) {
    let parts = entity
        .iter()
        .map(|(kind, name)| EntityData::default().with_entity_type(text(kind)).with_entity_name(name.map(text)));
    let op = OpData::default().with_key(text(key)).with_value(value.unwrap_or(0.0)).with_remove(value.is_none());
    let entry = EntryData::default().with_entity(parts.collect()).with_ops(vec![op]);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    until("the quota is changed", || wire.call(&request, 1).unwrap().entries[0].error_code == 0);
}

/// The number of entities that a filter finds, or its error code.
fn described(wire: &mut Wire, filter: &[(&'static str, i8, Option<&'static str>)], strict: bool) -> Result<usize, i16> {
    let components = filter.iter().map(|(kind, match_type, name)| {
        ComponentData::default().with_entity_type(text(kind)).with_match_type(*match_type).with_match(name.map(text))
    });
    let request = DescribeClientQuotasRequest::default().with_components(components.collect()).with_strict(strict);
    let response = wire.call(&request, 1).unwrap();
    response.entries.map(|entries| entries.len()).ok_or(response.error_code)
}

fn record_bytes(response: &FetchResponse) -> usize {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.filter_map(|partition| partition.records.as_ref()).map(Bytes::len).sum()
}

#[test]
fn a_filter_finds_entities_by_type_name_and_default() {
    let (_weir, mut wire, _dir) = broker();
    for entity in [ANY_USER, THIS_CLIENT, &[("user", Some("alice")), ("client-id", None)]] {
        set(&mut wire, entity, "consumer_byte_rate", Some(1e9));
    }
    let (alice, default_user, any_user) = (("user", 0, Some("alice")), ("user", 1, None), ("user", 2, None));
    let cases: [(&[_], _, _); 11] = [
        (&[], false, Ok(3)),
        (&[], true, Ok(0)),
        (&[any_user], false, Ok(2)),
        (&[any_user], true, Ok(1)),
        (&[default_user], false, Ok(1)),
        (&[alice], true, Ok(0)),
        (&[alice, ("client-id", 1, None)], true, Ok(1)),
        (&[alice, any_user], false, Err(42)),
        (&[alice, ("ip", 2, None)], false, Err(42)),
        (&[("user", 0, None)], false, Err(42)),
        (&[("group", 2, None)], false, Err(35)),
    ];
    for (filter, strict, expected) in cases {
        assert_eq!(described(&mut wire, filter, strict), expected, "{filter:?} {strict}");
    }
}

#[test]
fn a_producer_is_told_to_wait_and_muted_from_the_moment_that_its_quota_is_set_until_it_is_removed() {
    let (weir, mut wire, _dir) = broker();
    let mut admin = Wire::connect(&weir.bootstrap()).unwrap();
    // The burst, and half a second more.
    let request = produce_request(TOPIC, 0, batch(3 * BATCH_BYTES / 2));
    assert_eq!(wire.call(&request, PRODUCE).unwrap().throttle_time_ms, 0);
    for (acks, version) in [(-1, PRODUCE), (1, 3), (0, PRODUCE)] {
        set(&mut admin, THIS_CLIENT, "producer_byte_rate", Some(BATCH_BYTES as f64));
        let (request, sent) = (request.clone().with_acks(acks), Instant::now());
        if acks == 0 {
            wire.send(&request, version).unwrap();
        } else {
            let response = wire.call(&request, version).unwrap();
            assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
            let least_ms = 500 - sent.elapsed().as_millis() as i32;
            assert!((least_ms..=510).contains(&response.throttle_time_ms), "{response:?}");
        }
        wire.api_versions().unwrap();
        assert!(sent.elapsed() >= Duration::from_millis(500), "acks={acks}");
        set(&mut admin, THIS_CLIENT, "producer_byte_rate", None);
    }
    assert_eq!(wire.call(&request, PRODUCE).unwrap().throttle_time_ms, 0);
    assert!(weir.metric("weir_quota_throttles_total").unwrap() >= 1.0);
}

#[test]
fn a_throttled_fetch_is_empty_and_its_session_goes_on() {
    let (weir, mut wire, _dir) = broker();
    // Each batch is larger than the burst.
    for _ in 0..2 {
        wire.produce(TOPIC, 0, batch(3 * BATCH_BYTES)).unwrap();
    }
    set(&mut wire, ANY_USER, "consumer_byte_rate", Some(BATCH_BYTES as f64));
    let mut other = Wire::connect(&weir.bootstrap()).unwrap();
    let from = |offset| fetch_request(TOPIC, 0, offset, 1 << 20).with_session_epoch(0);
    let first = wire.call(&from(0), FETCH).unwrap();
    assert_eq!((record_bytes(&first) / BATCH_BYTES, first.throttle_time_ms), (3, 0), "one batch of the two");
    let session = first.session_id;
    let throttled = wire.call(&from(1).with_session_id(session).with_session_epoch(1), FETCH).unwrap();
    assert_eq!((throttled.error_code, throttled.session_id, throttled.responses.len()), (0, session, 0));
    assert!(throttled.throttle_time_ms > 0);
    let full = other.call(&from(0), FETCH).unwrap();
    assert_eq!((full.session_id, full.responses.len(), full.throttle_time_ms > 0), (0, 0, true));
    let unchanged = from(1).with_topics(Vec::new()).with_session_id(session).with_session_epoch(2);
    let next = wire.call(&unchanged, FETCH).unwrap();
    assert_eq!((next.error_code, next.session_id, record_bytes(&next) / BATCH_BYTES), (0, session, 3));
    assert_eq!(weir.metric("weir_fetch_sessions").unwrap(), 1.0);
    assert!(weir.metric("weir_quota_account_throttle_seconds_total").unwrap() > 0.0);
}

#[test]
fn a_fetch_that_waits_is_charged_to_its_own_client_id() {
    let (weir, mut wire, _dir) = broker();
    set(&mut wire, THIS_CLIENT, "consumer_byte_rate", Some(100.0));
    let fetch = fetch_request(TOPIC, 0, 0, 1 << 20).with_min_bytes(1).with_max_wait_ms(60_000);
    wire.send(&fetch, FETCH).unwrap();
    // The client id follows the length, the API, its version, the correlation id and its own length.
    let mut of_another = encode(&produce_request(TOPIC, 0, batch(BATCH_BYTES)), PRODUCE, 0).unwrap();
    of_another[14..19].copy_from_slice(b"other");
    wire.stream().write_all(&of_another).unwrap();
    let (_, waited) = decode::<FetchRequest>(wire.read_answer().unwrap(), FETCH).unwrap();
    assert!(record_bytes(&waited) > BATCH_BYTES);
    let next = Wire::connect(&weir.bootstrap()).unwrap().call(&fetch, FETCH).unwrap();
    assert_eq!((record_bytes(&next), next.throttle_time_ms > 0), (0, true));
}

#[test]
fn the_time_of_requests_throttles_every_api_for_one_sample_at_most_but_no_follower() {
    let (weir, mut wire, _dir) = broker();
    set(&mut wire, ANY_USER, "request_percentage", Some(1e-6));
    let connect = || Wire::connect(&weir.bootstrap()).unwrap();
    until("requests are throttled", || {
        connect().call(&ApiVersionsRequest::default(), 2).unwrap().throttle_time_ms == 1000
    });
    assert_eq!(connect().call(&MetadataRequest::default(), 12).unwrap().throttle_time_ms, 1000);
    let fetch = fetch_request(TOPIC, 0, 0, 1000);
    assert_eq!(connect().call(&fetch, FETCH).unwrap().throttle_time_ms, 1000);
    assert_eq!(connect().call(&fetch.with_replica_id(BrokerId(2)), FETCH).unwrap().throttle_time_ms, 0);
    let (mut old, sent) = (connect(), Instant::now());
    for _ in 0..2 {
        old.call(&MetadataRequest::default(), 1).unwrap();
    }
    assert!(sent.elapsed() >= Duration::from_secs(1), "a version without the field is muted too");
}

#[test]
fn an_address_that_connects_too_often_is_turned_away_and_its_open_connections_stay() {
    let (weir, mut wire, _dir) = broker();
    let is_served = || Wire::connect(&weir.bootstrap()).unwrap().api_versions().is_ok();
    set(&mut wire, &[("ip", None)], "connection_creation_rate", Some(1e6));
    set(&mut wire, &[("ip", Some("127.0.0.1"))], "connection_creation_rate", Some(1.0));
    assert!(is_served());
    until("a connection is turned away", || {
        let _others = [(); 3].map(|()| TcpStream::connect(weir.bootstrap()).unwrap());
        !is_served()
    });
    set(&mut wire, &[("ip", Some("127.0.0.1"))], "connection_creation_rate", None);
    assert!((0..5).all(|_| is_served()));
}

#[test]
fn mutations_are_counted_for_the_whole_cluster_and_no_quota_holds_up_replication() {
    let dir = TempDir::new().unwrap();
    let cluster = Cluster::start(dir.path(), 3, &["controller.quota.window.num=100".to_owned()]).unwrap();
    let bootstrap = cluster.bootstrap();
    let connect = |node: usize| Wire::connect(bootstrap.split(',').nth(node).unwrap()).unwrap();
    let create = |node, name, replication_factor, version| {
        let topic = CreatableTopic::default().with_name(TopicName(text(name))).with_num_partitions(2);
        let topics = vec![topic.with_replication_factor(replication_factor)];
        let response = connect(node).call(&CreateTopicsRequest::default().with_topics(topics), version).unwrap();
        (response.topics[0].error_code, (response.throttle_time_ms + 50_000) / 100_000)
    };
    until("the topic is created", || create(0, TOPIC, 3, 7).0 == 0);
    cluster.watch().wait_until_whole(TOPIC, PATIENCE).unwrap();
    // One partition at once, and another every 100 s.
    set(&mut connect(0), THIS_CLIENT, "controller_mutation_rate", Some(0.01));
    set(&mut connect(0), ANY_USER, "consumer_byte_rate", Some(1.0));
    (0..3).for_each(|node| until("the node knows both quotas", || described(&mut connect(node), &[], false) == Ok(2)));
    assert_eq!(create(0, "first", 1, 7), (0, 0));
    assert_eq!([create(1, "second", 1, 7), create(2, "second", 1, 6)], [(89, 1); 2]);
    assert_eq!(create(2, "second", 1, 5), (0, 3), "an old client is only told to wait");
    let automatic = vec![MetadataRequestTopic::default().with_name(Some(TopicName(text("automatic"))))];
    let metadata = connect(1).call(&MetadataRequest::default().with_topics(Some(automatic)), 12).unwrap();
    assert_eq!(metadata.topics[0].error_code, 3);

    for _ in 0..3 {
        let is_written = |node| connect(node).produce(TOPIC, 0, batch(BATCH_BYTES)).unwrap().error_code == 0;
        until("a batch is written", || (0..3).any(is_written));
    }
    cluster.watch().wait_until_whole(TOPIC, PATIENCE).unwrap();
}
