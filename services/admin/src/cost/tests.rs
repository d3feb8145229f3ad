//! Reports from literal answers.

use weir_private::cost::{Party, Via};

use super::*;
use crate::brokers::Unanswered;

/// A broker that has moved this many GiB in a number of hours.
fn broker(hours: u64, gib: u64, cause: Cause, is_certain: bool) -> Measurement {
    Measurement {
        zone: Some("a".into()),
        zones: vec!["a".into(), "b".into(), "c".into()],
        window_ms: hours * 3_600_000,
        flows: vec![(Flow { cause, is_certain, topic: Some(cause.name().into()), client: None }, gib << 30)],
        relayed_topics: BTreeSet::new(),
        requests: Some(BucketRequests { writes: 1000 * hours, reads: 10_000 * hours }),
        prices: Prices {
            currency: "USD".into(),
            cross_zone_per_gib: 0.02,
            writes_per_million: 5.0,
            reads_per_million: 0.4,
        },
    }
}

fn report(answers: Vec<Measurement>) -> Report {
    let answers = (1..).map(BrokerId).zip(answers).collect();
    Report::new(&Answers { answers, missing: [(BrokerId(9), Unanswered::Closed)].into() }, 1).unwrap()
}

#[test]
fn each_broker_counts_by_its_own_window_and_an_unknown_zone_by_its_share() {
    let report = report(vec![broker(1, 100, Cause::Replication, true), broker(2, 30, Cause::Producers, false)]);
    assert_eq!(Vec::from_iter(report.causes.values().map(Amount::money)), ["1,460.00", "~146.00", "0.00", "0.00"]);
    assert_eq!(Vec::from_iter(report.bucket.iter().map(|it| money(it.per_month, false))), ["7.30", "5.84"]);
    assert_eq!(report.total().unwrap(), "~1,619.14");
    assert_eq!(report.window(), "1h to 2h");
    assert_eq!(Vec::from_iter(report.topics.iter().map(|it| &*it.topic)), ["replication"]);
    assert!(report.missing_brokers[&9].contains("closed the connection"));
}

#[test]
fn a_broker_without_a_zone_or_with_other_prices_is_named() {
    let first = broker(1, 1, Cause::Replication, true);
    let mut second = Measurement { zone: None, flows: Vec::new(), ..first.clone() };
    second.prices.cross_zone_per_gib = 0.01;
    let warnings = report(vec![first, second]).warnings;
    assert!(warnings[0].contains("not counted on broker 2") && warnings[1].contains("prices of broker 2"));
    assert!(warnings[1].contains("unset them for single brokers"));
}

#[test]
fn the_relay_is_advised_only_if_one_brokers_replication_costs_more_than_its_requests() {
    // The requests cost 60.97 a month, and each GiB an hour 14.60.
    for (gib, is_advised) in [(4, false), (5, true)] {
        let report = report(vec![broker(1, gib, Cause::Replication, true); 3]);
        assert_eq!(report.advice[0].remedy.contains("replication.path=bucket"), is_advised);
    }
}

#[test]
fn the_relay_is_not_advised_for_a_topic_that_has_it() {
    for cause in [Cause::Replication, Cause::Producers] {
        let mut answer = broker(1, 5, cause, true);
        answer.relayed_topics.insert(cause.name().into());
        let advice = report(vec![answer]).advice;
        assert_eq!(Vec::from_iter(advice.iter().map(|it| it.amount.money())), ["73.00"]);
        assert!(advice[0].remedy.contains("weir health"));
    }
}

#[test]
fn a_client_has_one_row_for_all_kinds_of_its_requests() {
    let answers = [Via::Produce, Via::Fetch].map(|via| {
        let client = Party { client_id: "copy".into(), user: "admin".into(), zone: Some("b".into()), via };
        let mut answer = broker(1, 1, Cause::Services, true);
        answer.flows[0].0.client = Some(Arc::new(client));
        answer
    });
    assert_eq!(report(answers.to_vec()).clients[0].amount.money(), "29.20");
}

#[test]
fn a_consumer_with_a_rack_is_told_of_its_client_id_only_for_a_relayed_topic() {
    let mut answer = broker(1, 1, Cause::Consumers, true);
    answer.flows[0].0.client = Some(
        Party { client_id: "copy".into(), user: "admin".into(), zone: Some("b".into()), via: Via::FetchWithRack }
            .into(),
    );
    let names_client_id = |answer: &Measurement| report(vec![answer.clone()]).advice[0].remedy.contains("client.id");
    assert!(!names_client_id(&answer));
    answer.relayed_topics.insert(Cause::Consumers.name().into());
    assert!(names_client_id(&answer));
}
