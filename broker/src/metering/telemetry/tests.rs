//! Tests of client telemetry without a network.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use uuid::Uuid;
use weir_controller::image::MetadataImage;
use weir_controller::record::{ConfigRecord, ConfigResourceType};
use weir_protocol::compression::compress;

use super::report::MAX_SERIES;
use super::reports::{MAX_ALL_SERIES, MAX_REPORTS};
use super::*;

const INTERVAL: Duration = Duration::from_secs(30);

fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let (mut bytes, mut length) = (vec![number << 3 | 2], content.len());
    while length >= 0x80 {
        bytes.push(length as u8 | 0x80);
        length >>= 7;
    }
    [&bytes[..], &[length as u8], content].concat()
}

fn attributes(number: u8, pairs: &[(&str, &str)]) -> Vec<u8> {
    let pair = |(key, value): &(&str, &str)| [field(1, key.as_bytes()), field(2, &field(1, value.as_bytes()))].concat();
    pairs.iter().flat_map(|it| field(number, &pair(it))).collect()
}

fn gauge(name: &str, value: f64, labels: &[(&str, &str)]) -> Vec<u8> {
    let point = [&[4 << 3 | 1][..], &value.to_le_bytes(), &attributes(7, labels)].concat();
    [field(1, name.as_bytes()), field(5, &field(1, &point))].concat()
}

/// A monotonic sum. Its `temporality` is 1 for deltas, and 2 for totals.
fn sum(name: &str, value: i64, temporality: u8) -> Vec<u8> {
    let point = [&[6 << 3 | 1][..], &value.to_le_bytes()].concat();
    [field(1, name.as_bytes()), field(7, &[field(1, &point), vec![2 << 3, temporality, 3 << 3, 1]].concat())].concat()
}

fn metrics_data(metrics: &[Vec<u8>]) -> Vec<u8> {
    let scope: Vec<u8> = metrics.iter().flat_map(|metric| field(2, metric)).collect();
    field(1, &[field(1, &attributes(1, &[("group.id", "billing")])), field(2, &scope)].concat())
}

fn client(instance: u128) -> Client {
    Client {
        instance_id: Uuid::from_u128(instance),
        client_id: Some("till".into()),
        software_name: "librdkafka".into(),
        software_version: "2.15.0".into(),
        address: ([127, 0, 0, 1], 4000).into(),
        user: "ann".into(),
    }
}

fn wanted(prefix: &str) -> Wanted {
    Wanted { subscription_id: 7, prefixes: [prefix.to_owned()].into(), interval: INTERVAL }
}

fn report(instance: u128, metrics: &[Vec<u8>]) -> Report {
    Report::read(&client(instance), &wanted("*"), &metrics_data(metrics)).unwrap()
}

fn lines(report: &Report) -> Vec<String> {
    let line = |(series, value): (&Series, &f64)| {
        let labels: Vec<_> = series.labels.iter().map(|(name, value)| format!("{name}={value}")).collect();
        format!("{}{{{}}} {value}", series.name, labels.join(","))
    };
    report.series.iter().map(line).collect()
}

fn push(codec: Codec, data: &[u8]) -> Push {
    Push { client: client(2), wanted: wanted("*"), codec, payload: compress(codec, data).unwrap().into() }
}

#[test]
fn a_client_gets_the_sum_of_the_subscriptions_whose_patterns_all_match_whole_values() {
    let (subscriptions, mut image) = (Subscriptions::default(), MetadataImage::default());
    let mut set = |name: &str, pairs: &[(&str, &str)]| {
        for (key, value) in pairs {
            let (resource_type, value) = (ConfigResourceType::ClientMetrics, Some((*value).into()));
            let record = ConfigRecord { resource_type, resource_name: name.into(), name: (*key).into(), value };
            image.apply(&record.into()).unwrap();
        }
        let wanted = subscriptions.wanted(&image, &client(2));
        (Vec::from_iter(wanted.prefixes).join(" "), wanted.interval.as_secs(), wanted.subscription_id)
    };
    let none = set("none", &[]);
    assert_eq!((&*none.0, none.1), ("", 300));
    assert_eq!(set("part", &[("metrics", "x"), ("match", "client_id=til")]), none);
    assert_eq!(set("one of two", &[("metrics", "x"), ("match", "client_id=till,client_source_port=1")]), none);
    let patterns = "client_software_version=2\\..*, client_source_address=127.0.0.1";
    let one = set("one", &[("metrics", "b, a"), ("interval.ms", "9000"), ("match", patterns)]);
    let two = set("two", &[("metrics", "c,a"), ("interval.ms", "20000")]);
    assert_eq!([(&*one.0, one.1), (&*two.0, two.1)], [("a b", 9), ("a b c", 9)]);
    assert!(none.2 != one.2 && one.2 != two.2);
    assert_eq!(set("two", &[("metrics", "*")]).0, "*");
}

#[test]
fn requests_before_their_interval_are_throttled_except_the_first_push_and_the_last() {
    let (mut instance, now) = (Instance::new(Uuid::max(), &wanted("*")), Instant::now());
    assert_eq!(instance.on_get(now), Ok(()));
    assert_eq!(instance.on_get(now), Err(ErrorCode::ThrottlingQuotaExceeded));
    assert_eq!(instance.on_push(now, 7, 4, false), Ok(Codec::Zstd));
    assert_eq!(instance.on_push(now + INTERVAL / 2, 7, 0, false), Err(ErrorCode::ThrottlingQuotaExceeded));
    assert_eq!(instance.on_push(now + INTERVAL, 7, 0, false), Ok(Codec::None));
    assert_eq!(instance.on_push(now + INTERVAL, 7, 0, true), Ok(Codec::None));
    assert_eq!(instance.on_push(now + INTERVAL * 9, 7, 0, false), Err(ErrorCode::InvalidRequest));
}

#[test]
fn a_client_with_the_wrong_subscription_or_codec_may_ask_again_at_once() {
    let (mut instance, now) = (Instance::new(Uuid::max(), &wanted("*")), Instant::now());
    for (id, codec, code) in [(8, 0, ErrorCode::UnknownSubscriptionId), (7, -1, ErrorCode::UnsupportedCompressionType)]
    {
        assert_eq!(instance.on_push(now, id, codec, false), Err(code));
        assert_eq!(instance.on_get(now), Ok(()));
    }
}

#[test]
fn points_become_series_with_plain_names_and_no_label_of_the_broker() {
    let labels = [("node.id", "1"), ("client_id", "other"), ("__name__", "up"), ("empty", ""), ("text", "a\0b")];
    let metrics = [
        gauge("org.apache.kafka.producer.latency.avg", 1.5, &labels),
        gauge("no samples", f64::NAN, &[]),
        sum("sent.total", 3, 2),
        sum("bytes} 1\n", -4, 2),
        sum("delta", 5, 1),
    ];
    let report = report(2, &metrics);
    let expected =
        ["bytes__1__total{} -4", "delta{} 5", "producer_latency_avg{node_id=1,text=a b} 1.5", "sent_total{} 3"];
    assert_eq!(lines(&report), expected);
    assert_eq!((&report.description[0], report.dropped), (&("group_id".into(), "billing".into()), 0));
}

#[test]
fn only_subscribed_metrics_are_kept() {
    let data = metrics_data(&[gauge("a.b", 1.0, &[]), gauge("b.a", 2.0, &[])]);
    assert_eq!(lines(&Report::read(&client(2), &wanted("a."), &data).unwrap()), ["a_b{} 1"]);
}

#[test]
fn points_beyond_a_limit_and_repeated_ones_are_dropped_and_counted() {
    let long = "x".repeat(600);
    let many = ["a", "b", "c", "d", "e", "f", "g", "h", "i"].map(|key| (key, "1"));
    let mut metrics = vec![gauge(&long, 1.0, &[]), gauge("", 1.0, &[]), field(9, &[])];
    metrics.extend([gauge("long", 1.0, &[("key", &long)]), gauge("many", 1.0, &many), gauge("m.0", 1.0, &[])]);
    metrics.extend((0..MAX_SERIES + 3).map(|number| gauge(&format!("m_{number}"), 1.0, &[])));
    let report = report(2, &metrics);
    assert_eq!((report.series.len(), report.dropped), (MAX_SERIES, 6 + 3));
}

#[test]
fn each_codec_is_read_up_to_the_limit() {
    let data = metrics_data(&vec![gauge("a", 1.0, &[]); 100]);
    for codec in Codec::ALL {
        assert_eq!(lines(&push(codec, &data).read(data.len()).unwrap()), ["a{} 1"], "{codec}");
        assert_eq!(push(codec, &data).read(data.len() - 1).unwrap_err(), ErrorCode::TelemetryTooLarge, "{codec}");
        assert_eq!(push(codec, b"no protobuf").read(100).unwrap_err(), ErrorCode::InvalidRecord, "{codec}");
        assert!(Push { payload: Bytes::new(), ..push(codec, &[]) }.read(100).unwrap().series.is_empty(), "{codec}");
    }
    let mislabelled = Push { codec: Codec::Gzip, ..push(Codec::None, &data) };
    assert_eq!(mislabelled.read(data.len()).unwrap_err(), ErrorCode::InvalidRecord);
}

#[test]
fn damaged_pushes_are_refused_or_give_plain_names() {
    let sound = metrics_data(&[gauge("a.b", 1.0, &[("key", "välue"), ("k2", "v")]), sum("c", 2, 2), field(9, &[])]);
    let (client, wanted, mut refused) = (client(2), wanted("*"), 0);
    for seed in 0..20_000 {
        let (mut random, mut data) = (fastrand::Rng::with_seed(seed), sound.clone());
        for _ in 0..random.usize(1..4) {
            let at = random.usize(..data.len());
            match random.u8(..8) {
                0 => data.truncate(at + 1),
                1 => drop(data.splice(at..at, [0xff; 9])),
                _ => data[at] = random.u8(..),
            }
        }
        let Ok(report) = Report::read(&client, &wanted, &data) else {
            refused += 1;
            continue;
        };
        let labels = report.series.keys().flat_map(|it| &it.labels).chain(&report.description).map(|(name, _)| name);
        for name in report.series.keys().map(|it| &it.name).chain(labels) {
            let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
            assert!(is_plain && !name.is_empty(), "seed {seed}: {name:?}");
        }
    }
    assert!((1..20_000).contains(&refused), "{refused}");
}

#[test]
fn a_report_goes_with_its_connection_or_after_three_intervals_and_a_client_has_one() {
    let (reports, now) = (Reports::default(), Instant::now());
    let shown = |now| reports.current(now).iter().flat_map(|it| lines(it)).collect::<Vec<_>>();
    for (connection, instance) in [(1, 10), (2, 20), (3, 10)] {
        reports.insert(connection, report(instance, &[gauge("a", connection as f64, &[])]), now);
    }
    assert_eq!(shown(now), ["a{} 3", "a{} 2"]);
    reports.remove(2);
    assert_eq!(shown(now + INTERVAL * 2), ["a{} 3"]);
    assert!(shown(now + INTERVAL * 3).is_empty());
}

#[test]
fn a_full_table_keeps_its_clients_and_counts_the_series_of_others() {
    for (series, fitting) in [(1, MAX_REPORTS), (MAX_SERIES, MAX_ALL_SERIES / MAX_SERIES)] {
        let (reports, now) = (Reports::default(), Instant::now());
        let metrics: Vec<_> = (0..series).map(|number| gauge(&format!("m{number}"), 1.0, &[])).collect();
        for connection in (0..=fitting as u64).chain([0]) {
            reports.insert(connection, report(connection.into(), &metrics), now);
        }
        assert_eq!(reports.current(now).len(), fitting);
        reports.insert(u64::MAX, report(u128::MAX, &metrics), now + INTERVAL * 3);
        assert_eq!(reports.dropped_series.load(Ordering::Relaxed), series as u64, "expired reports make room");
    }
}
