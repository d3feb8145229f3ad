//! Client telemetry (KIP-714) at a real node: Kafka's errors, and librdkafka's metrics in `/metrics`.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use rdkafka::producer::BaseProducer;
use tempfile::TempDir;
use weir_client::{Address, Admin, Client, ClientConfig, ConfigChange, ConfigResource};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, PushTelemetryRequest,
};
use weir_tests::cluster::Cluster;
use weir_tests::load;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

/// Half the time after which the series of a client expire without its last push.
const BEFORE_EXPIRY: Duration = Duration::from_secs(30);

fn subscribe(cluster: &Cluster, metrics: &str, interval_ms: &str) {
    let set = |(key, value): (&str, &str)| (key.to_owned(), ConfigChange::Set(value.to_owned()));
    let changes = [("metrics", metrics), ("interval.ms", interval_ms)].map(set);
    let config = ClientConfig::new(Address::parse_list(&cluster.bootstrap()).expect("addresses"));
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let admin = Admin::new(Client::connect(config).await.expect("connected"));
        admin.alter_configs(&ConfigResource::ClientMetrics("all".to_owned()), &changes, false).await.expect("set");
    });
}

/// The push of a client that has just got this subscription.
fn push_for(subscription: &GetTelemetrySubscriptionsResponse) -> PushTelemetryRequest {
    PushTelemetryRequest::default()
        .with_client_instance_id(subscription.client_instance_id)
        .with_subscription_id(subscription.subscription_id)
}

#[test]
fn the_series_of_a_client_come_with_its_pushes_and_go_with_it() {
    let dir = TempDir::new().expect("a directory");
    let cluster = Cluster::start(dir.path(), 1, &[]).expect("the node starts");
    subscribe(&cluster, "org.apache.kafka.producer.connection.", "100");
    let until_shown = |is_shown: bool| {
        let scrape = || {
            let text = cluster.nodes()[0].http("/metrics")?;
            let is_there =
                text.contains("\nweir_client_producer_connection_creation_total{client_id=\"a \\\"till\\\"\",");
            if is_there == is_shown { Ok(text) } else { Err(io::Error::other(text)) }
        };
        try_until(if is_shown { PATIENCE } else { BEFORE_EXPIRY }, scrape).expect("the scrape changes")
    };
    let mut config = load::client(&cluster.bootstrap());
    config.set("client.id", "a \"till\"").set("enable.metrics.push", "true");
    let producer: BaseProducer = config.create().expect("a producer");
    assert!(until_shown(true).contains("software_name=\"librdkafka\""));
    drop(producer);
    assert!(!until_shown(false).contains("weir_client_"));
}

#[test]
fn bad_pushes_get_kafkas_errors() {
    let dir = TempDir::new().expect("a directory");
    let cluster = Cluster::start(dir.path(), 1, &["telemetry.max.bytes=100".to_owned()]).expect("the node starts");
    let mut wire = Wire::connect(&cluster.bootstrap()).expect("connected");
    let ask = |wire: &mut Wire| wire.call(&GetTelemetrySubscriptionsRequest::default(), 0).expect("an answer");
    let push = |wire: &mut Wire, push| {
        ErrorCode::from_code(wire.call::<PushTelemetryRequest>(&push, 0).expect("an answer").error_code)
    };

    let before = ask(&mut wire);
    assert!(before.requested_metrics.is_empty() && !before.client_instance_id.is_nil());
    subscribe(&cluster, "*", "300000");
    assert_eq!(push(&mut wire, push_for(&before)), ErrorCode::UnknownSubscriptionId);
    assert_eq!(push(&mut wire, PushTelemetryRequest::default()), ErrorCode::InvalidRequest);
    let cases = [
        (0, Bytes::from(vec![0; 101]), ErrorCode::TelemetryTooLarge),
        (0, Bytes::from_static(b"no protobuf"), ErrorCode::InvalidRecord),
        (9, Bytes::new(), ErrorCode::UnsupportedCompressionType),
        (0, Bytes::new(), ErrorCode::None),
    ];
    for (codec, metrics, code) in cases {
        let request = push_for(&ask(&mut wire)).with_compression_type(codec).with_metrics(metrics);
        assert_eq!(push(&mut wire, request.clone()), code);
        assert_eq!(push(&mut wire, request), ErrorCode::ThrottlingQuotaExceeded);
    }
}
