//! Weir's own API about this broker's traffic between zones and its requests to the bucket.
//!
//! A topic that the asker may not describe loses its name, and its bytes still count.

use std::collections::{BTreeMap, BTreeSet};

use weir_broker::api::private_call::{PrivateCall, refuse_private};
use weir_broker::api::zones::zones;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_config::effective::Layers;
use weir_config::in_metadata::layers;
use weir_config::{Key, Text, key};
use weir_private::Refused;
use weir_private::cost::{DescribeCost, Flow, Measurement, Prices};

pub(in crate::api) fn handle(call: PrivateCall) -> Dispatch {
    let Some(DescribeCost {}) = call.question() else { return refuse_private(&call.connection) };
    let outcome = call.authorise(Operation::Describe).map(|()| measurement(&call)).map_err(Refused::from);
    Dispatch::Ready(call.answer::<DescribeCost>(outcome))
}

fn measurement(call: &PrivateCall) -> Measurement {
    let broker = &call.broker;
    let image = broker.image();
    let window = broker.zones.window(broker.bucket_requests());
    let mut flows = BTreeMap::<Flow, u64>::new();
    for (mut flow, bytes) in window.flows {
        flow.topic = flow.topic.filter(|topic| call.allows(Operation::Describe, Resource::Topic(topic)));
        *flows.entry(flow).or_default() += bytes;
    }
    let topics = flows.keys().filter_map(|flow| flow.topic.clone());
    let relayed_topics = topics.filter(|topic| image.is_relayed(topic)).collect();
    let scheme = broker.settings().text(key!("bucket.url")).split_once("://");
    Measurement {
        zone: broker.zones.own.clone(),
        zones: BTreeSet::from_iter(zones(&image).cloned()).into_iter().collect(),
        window_ms: window.length.as_millis() as u64,
        flows: flows.into_iter().collect(),
        relayed_topics,
        requests: scheme.is_some_and(|(scheme, _)| scheme != "file").then_some(window.requests),
        prices: prices(&layers(broker.id(), broker.settings(), &image)),
    }
}

fn prices(layers: &Layers<'_>) -> Prices {
    let price = |key: Key<Text>| layers.text(key).trim().parse::<f64>().unwrap_or_default();
    Prices {
        currency: layers.text(key!("cost.currency")),
        cross_zone_per_gib: price(key!("cost.cross.zone.per.gib")),
        writes_per_million: price(key!("cost.bucket.writes.per.million")),
        reads_per_million: price(key!("cost.bucket.reads.per.million")),
    }
}
