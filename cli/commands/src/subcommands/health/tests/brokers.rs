//! Tests of `weir_admin::health::checks::brokers`.

use std::sync::Arc;

use weir_admin::finding::Outcome;
use weir_admin::health::Contact;
use weir_admin::health::checks::brokers::*;
use weir_protocol::ids::BrokerId;

use super::found;
use super::samples::*;

#[test]
fn a_fenced_broker_is_told_with_its_address_and_what_it_holds() {
    let mut survey = well();
    assert_eq!(in_service(&survey), Outcome::Well);
    survey.fence(3);
    let finding = found(in_service(&survey));
    assert_eq!(finding.headline(), "1 broker out of service: 3 (host-3:9092)");
    assert_eq!(finding.effect, "2 partitions have fewer replicas until it is back.");
    let drain = "start it again, or read its log if it runs; if it is gone for good, `weir cluster drain 3` moves its replicas to others";
    assert_eq!(finding.next, format!("{drain}, and `weir cluster unregister 3` unregisters it"));
    assert_eq!(reachable(&survey), Outcome::Well, "it need not answer");

    survey.fenced.clear();
    Arc::make_mut(&mut survey.metadata).brokers.remove(&BrokerId(3));
    assert_eq!(found(in_service(&survey)).next, drain, "it is unregistered");
}

#[test]
fn a_fenced_broker_without_replicas_need_not_be_drained() {
    let mut survey = well();
    survey.set("orders", vec![partition(1, &[1], &[1])]);
    survey.fence(3);
    let finding = found(in_service(&survey));
    assert_eq!(finding.effect, "No partition has a replica there.");
    assert!(
        finding.next.ends_with("if it is gone for good, `weir cluster unregister 3` unregisters it"),
        "{finding:?}"
    );
    survey.fence(2);
    assert!(
        found(in_service(&survey))
            .next
            .starts_with("start them again, or read the logs of those that run; if broker 2 is gone for good, ")
    );
}

#[test]
fn an_added_broker_is_neither_to_be_drained_nor_unregistered() {
    let mut survey = well();
    survey.added.insert(BrokerId(3));
    survey.fence(3);
    let added = "the cluster starts added broker 3 itself if its nodes run with --mode serverless, and \
                 `weir cluster autoscale` shows what prevents that";
    assert_eq!(found(in_service(&survey)).next, added);
    survey.fence(2);
    assert_eq!(found(in_service(&survey)).next, format!("start broker 2 again; {added}"));
}

#[test]
fn a_broker_that_only_replicas_tell_of_is_away_too() {
    let mut survey = well();
    survey.set("old", vec![partition(1, &[1, 9], &[1])]);
    let finding = found(in_service(&survey));
    assert_eq!(finding.headline(), "1 broker out of service: 9");
    assert_eq!(finding.effect, "1 partition has fewer replicas until it is back.");
}

#[test]
fn an_address_that_does_not_answer_is_told_with_the_reason() {
    let mut survey = well();
    assert_eq!(reachable(&survey), Outcome::Well);
    survey.contacts.insert(BrokerId(2), Contact::Unreachable("no such host".into()));
    let finding = found(reachable(&survey));
    assert_eq!(finding.headline(), "1 broker in service, but unreachable from here: 2 (host-2:9092)");
    assert!(finding.effect.contains("the 1 partition led there: no such host."), "{finding:?}");
}
