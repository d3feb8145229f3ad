//! `/metrics` of three nodes after real traffic, and everything in `docker/` that reads it.

mod harness;
mod queries;
mod scrape;

use std::collections::BTreeMap;
use std::time::Duration;

use rdkafka::Offset;
use rdkafka::consumer::{CommitMode, Consumer};
use serde::Deserialize;
use serde_json::{Value, json};
use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_wait::{matching, until};

use harness::Harness;
use queries::Vocabulary;
use scrape::Sample;

const POLL: Duration = Duration::from_millis(20);
const TOPIC: &str = "orders";
const PARTITIONS: i32 = 6;
/// Records in each partition.
const RECORDS: i64 = 10;
/// Age of the records when they are produced, in seconds.
const AGE: f64 = 600.0;
/// The names of the groups, with letters that need care in a label.
const GROUPS: [&str; 7] = ["billing", "a \"b\" \\ c", "über\nuns", "g3", "g4", "g5", "g6"];

/// A cluster with records, and groups that have read one record of each partition less than the group after them.
fn busy_cluster() -> Harness {
    let cluster = Harness::start();
    cluster.weir(&format!("topic create {TOPIC} -p {PARTITIONS}"), "");
    let written = harness::now_ms() - (AGE * 1e3) as i64;
    for partition in 0..PARTITIONS {
        let lines: String = (0..RECORDS).map(|number| format!("{number}\n")).collect();
        cluster.weir(&format!("produce {TOPIC} --partition {partition} --timestamp {written}"), &lines);
    }
    for (read, group) in GROUPS.iter().enumerate() {
        cluster.commit(group, TOPIC, PARTITIONS, read as i64);
    }
    cluster
}

/// The lag in each group of the topic, over all nodes. Fails if two nodes report a group.
fn lags(samples: &[Sample], metric: &str) -> BTreeMap<String, f64> {
    let mut lags = BTreeMap::new();
    for sample in samples.iter().filter(|sample| sample.metric == metric && sample.labels["topic"] == TOPIC) {
        let group = sample.labels["group"].clone();
        assert_eq!(lags.insert(group, sample.value), None, "two nodes report {:?}", sample.labels);
    }
    lags
}

/// Scrapes every node until the samples satisfy `is_complete`.
#[track_caller]
fn scrape_until(cluster: &Harness, is_complete: impl Fn(&[Sample]) -> bool) -> Vec<Sample> {
    until("the samples", || matching(cluster.scrape(), |samples| is_complete(samples)))
}

#[test]
fn the_lag_of_each_group_is_told_once_and_right_wherever_its_partitions_are_led() {
    let cluster = busy_cluster();
    let expected: BTreeMap<_, _> = (GROUPS.iter().enumerate())
        .map(|(read, group)| ((*group).to_owned(), (f64::from(PARTITIONS)) * (RECORDS - read as i64) as f64))
        .collect();
    let samples = scrape_until(&cluster, |samples| lags(samples, "weir_group_lag_records") == expected);
    let ages = lags(&samples, "weir_group_lag_seconds");
    assert_eq!(ages.len(), GROUPS.len());
    assert!(ages.values().all(|age| (AGE..2.0 * AGE).contains(age)), "{ages:?}");

    cluster.commit("billing", TOPIC, PARTITIONS, RECORDS);
    let is_read = |lags: BTreeMap<String, f64>| lags.get("billing") == Some(&0.0);
    let samples = scrape_until(&cluster, |samples| is_read(lags(samples, "weir_group_lag_records")));
    assert!(is_read(lags(&samples, "weir_group_lag_seconds")));
}

#[test]
fn the_lag_follows_the_commits_of_members_of_both_protocols() {
    let cluster = busy_cluster();
    let members = ["classic", "consumer"].map(|protocol| (protocol, cluster.member(protocol, TOPIC)));
    for (group, member) in &members {
        until(&format!("{group} has all partitions"), || {
            let error = member.poll(POLL).and_then(Result::err);
            matching((member.assignment().unwrap().count(), error), |(count, _)| *count >= PARTITIONS as usize)
        });
        for (read, ages) in [(3, AGE..2.0 * AGE), (RECORDS, 0.0..1.0)] {
            let mut offsets = member.assignment().unwrap();
            offsets.set_all_offsets(Offset::Offset(read)).unwrap();
            member.commit(&offsets, CommitMode::Sync).unwrap();
            let lag = f64::from(PARTITIONS) * (RECORDS - read) as f64;
            let samples = scrape_until(&cluster, |it| lags(it, "weir_group_lag_records").get(*group) == Some(&lag));
            let age = lags(&samples, "weir_group_lag_seconds")[*group];
            assert!(ages.contains(&age), "{group} is {age} s behind at offset {read}");
        }
        let described: Value =
            serde_json::from_str(&cluster.weir(&format!("group describe {group} -o json"), "")).unwrap();
        assert_eq!((&described[0]["type"], &described[0]["state"]), (&json!(group), &json!("Stable")));
    }
}

#[test]
fn traffic_and_requests_are_counted_and_the_level_of_detail_can_be_changed() {
    let cluster = busy_cluster();
    let read = cluster.weir(&format!("consume {TOPIC} --from earliest --exit-at-end"), "");
    let samples = cluster.scrape();
    let sum = |metric: &str, label: &str, value: &str| {
        let is_asked = |it: &&Sample| it.metric == metric && it.labels.get(label).is_some_and(|it| it == value);
        samples.iter().filter(is_asked).map(|sample| sample.value).sum::<f64>()
    };
    let records = f64::from(PARTITIONS) * RECORDS as f64;
    assert_eq!(read.lines().count() as f64, records);
    assert_eq!(sum("weir_topic_produced_records_total", "topic", TOPIC), records);
    assert_eq!(sum("weir_topic_consumed_records_total", "topic", TOPIC), records);
    let produced = sum("weir_topic_produced_bytes_total", "topic", TOPIC);
    assert_eq!(sum("weir_topic_consumed_bytes_total", "topic", TOPIC), produced);
    for metric in ["weir_requests_total", "weir_request_seconds_count", "weir_request_work_seconds_count"] {
        assert!(sum(metric, "api", "Produce") >= f64::from(PARTITIONS), "{metric}");
    }
    assert!(
        sum("weir_request_seconds_sum", "api", "Produce") >= sum("weir_request_work_seconds_sum", "api", "Produce")
    );

    for (detail, gone) in [("topic", "weir_group_lag_records"), ("broker", "weir_topic_produced_bytes_total")] {
        cluster.with_client(async |client| {
            let change = ("metrics.detail".to_owned(), ConfigChange::Set(detail.to_owned()));
            Admin::new(client).alter_configs(&ConfigResource::ClusterDefault, &[change], false).await.unwrap();
        });
        scrape_until(&cluster, |samples| samples.iter().all(|sample| sample.metric != gone));
    }
}

/// The samples of a node in serverless mode, once it has a load, a backup and a tiered, relayed topic.
fn serverless_samples(cluster: &Harness) -> Vec<Sample> {
    const LATE: [&str; 4] = [
        "weir_scaling_broker_load_ratio",
        "weir_backup_age_seconds",
        "weir_topic_bucket_pending_bytes",
        "weir_relay_fallback",
    ];
    cluster.weir(&format!("topic create {TOPIC} -c remote.storage.enable=true -c replication.path=bucket"), "");
    cluster.weir(&format!("produce {TOPIC}"), "one\n");
    scrape_until(cluster, |samples| LATE.iter().all(|metric| samples.iter().any(|it| it.metric == *metric)))
}

#[test]
fn dashboard_and_alerts_ask_for_metrics_and_labels_that_exist() {
    #[derive(Deserialize)]
    struct Rules {
        groups: Vec<Group>,
    }
    #[derive(Deserialize)]
    struct Group {
        rules: Vec<Rule>,
    }
    #[derive(Deserialize)]
    struct Rule {
        alert: String,
        expr: String,
        annotations: BTreeMap<String, String>,
    }

    let cluster = busy_cluster();
    cluster.weir("queue create jobs", "");
    // It starts at the end of a quiet topic, so it makes no call.
    cluster.weir("delivery create jobs --http http://127.0.0.1:1 --wait 0s", "");
    let source = Harness::start_serverless();
    cluster.weir(&format!("link create old --from {}", source.bootstrap()), "");
    let mut samples = scrape_until(&cluster, |samples| {
        let has = |metric: &str| samples.iter().any(|sample| sample.metric == metric);
        has("weir_queue_held_records")
            && has("weir_delivery_lag")
            && has("weir_link_problems")
            && has("weir_broker_clock_ahead_seconds")
            && !lags(samples, "weir_group_lag_seconds").is_empty()
    });
    let is_of_the_mode = |it: &&Sample| it.metric.starts_with("weir_scaling") || it.metric.starts_with("weir_limit");
    let misplaced = samples.iter().find(is_of_the_mode);
    assert!(misplaced.is_none(), "alerts of serverless mode could fire in a fixed cluster: {misplaced:?}");
    samples.extend(serverless_samples(&source));
    let vocabulary = Vocabulary::of(&samples);
    let mut wrong = Vec::new();

    let rules: Rules = serde_saphyr::from_str(include_str!("../../../docker/prometheus/alerts.yaml")).unwrap();
    for rule in rules.groups.iter().flat_map(|group| &group.rules) {
        let sentences: Vec<&str> = rule.annotations.values().map(String::as_str).collect();
        wrong.extend(vocabulary.check(&rule.expr, "$labels.", &sentences).err().map(|why| (rule.alert.clone(), why)));
    }

    let dashboard: Value = serde_json::from_str(include_str!("../../../docker/grafana/weir.json")).unwrap();
    let panels = dashboard["panels"].as_array().unwrap();
    let targets = panels.iter().flat_map(|panel| panel["targets"].as_array().into_iter().flatten());
    let mut queries = 0;
    for target in targets {
        let (query, legend) = (target["expr"].as_str().unwrap(), target["legendFormat"].as_str().unwrap());
        queries += 1;
        wrong.extend(vocabulary.check(query, "", &[legend]).err().map(|why| (query.to_owned(), why)));
    }
    assert!(queries > 0 && wrong.is_empty(), "{wrong:#?}");

    assert!(vocabulary.check("sum by (topic) (weir_group_lag_records)", "", &["{{topic}}"]).is_ok());
    for mistaken in ["weir_group_lag", "weir_topics{topic=\"a\"}", "sum by (dir) (weir_group_lag_records)", "sum("] {
        assert!(vocabulary.check(mistaken, "", &[]).is_err(), "{mistaken}");
    }
    assert!(vocabulary.check("sum(weir_group_lag_records)", "", &["{{topic}}"]).is_err());
}
