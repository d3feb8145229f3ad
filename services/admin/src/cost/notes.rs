//! The sentences that say what a report rests on, and what it leaves out.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use weir_private::cost::{Cause, Flow, Measurement, Prices};
use weir_protocol::ids::BrokerId;

use super::Report;
use crate::text::quantity::rough_duration;

/// A shorter window is mostly a broker's start.
const SHORT_WINDOW_MS: u64 = 10 * 60_000;
/// The most misspelt zones that get a sentence.
const MAX_MISSPELT: usize = 5;

impl Report {
    /// The length of the measurement: `1h 5m`, or `3m to 1h 5m` if the brokers differ.
    pub fn window(&self) -> String {
        let [shortest, longest] = [self.window_ms.values().min(), self.window_ms.values().max()]
            .map(|ms| ms.copied().unwrap_or_default())
            .map(|ms| if ms < SHORT_WINDOW_MS { ms } else { ms - ms % 60_000 })
            .map(|ms| rough_duration(Duration::from_millis(ms)));
        if shortest == longest { shortest } else { format!("{shortest} to {longest}") }
    }

    /// The assumptions behind the figures.
    pub fn assumptions(&self) -> Vec<String> {
        let Prices { currency, cross_zone_per_gib, writes_per_million, reads_per_million } = &self.prices;
        let zones = self.zones.len();
        let estimate = self.traffic.filter(|it| it.is_estimate()).map(|_| {
            format!(
                "~ marks an estimate: clients of unknown zone count as spread evenly over the brokers' zones, so {} in \
                 {zones} of their bytes cross.",
                zones.saturating_sub(1)
            )
        });
        let prices = format!(
            "Prices in {currency}, from the settings cost.*: {cross_zone_per_gib} a GiB between zones, \
             {writes_per_million} a million bucket writes, {reads_per_million} a million reads."
        );
        let scope =
            "Not included: machines, storage, protocol overhead, and the bucket requests of deliveries and SQL.";
        estimate.into_iter().chain([prices, scope.to_owned()]).collect()
    }
}

pub(super) fn warnings(
    answers: &BTreeMap<BrokerId, Measurement>,
    zones: &BTreeSet<Arc<str>>,
    prices: &Prices,
) -> Vec<String> {
    let flows = || answers.values().flat_map(|it| &it.flows).map(|(flow, _)| flow);
    let mut warnings = misspelt(flows(), zones);
    if let Some(named) = brokers(answers, |it| it.zone.is_none()) {
        warnings.push(format!("Traffic between zones is not counted on {named}: set broker.rack there."));
    }
    let is_short = |it: &Measurement| it.window_ms < SHORT_WINDOW_MS && (it.zone.is_some() || it.requests.is_some());
    if let Some(named) = brokers(answers, is_short) {
        warnings.push(format!("The window is short, because {named} started recently. A month may differ widely."));
    }
    if let Some(named) = brokers(answers, |it| it.prices != *prices) {
        warnings.push(format!(
            "The other prices of {named} are not used: set cost.* for the whole cluster, and unset them for single brokers."
        ));
    }
    if flows().any(|flow| flow.topic.is_none()) {
        warnings.push("Some topics are only in the sums: you may not describe them, or there are too many.".to_owned());
    }
    if flows().any(|flow| flow.client.is_none() && flow.cause != Cause::Replication) {
        warnings.push("Some clients are only in the sums, because there are too many.".to_owned());
    }
    warnings
}

/// `broker 1` or `brokers 1, 2`, if any is meant.
fn brokers(answers: &BTreeMap<BrokerId, Measurement>, is_meant: impl Fn(&Measurement) -> bool) -> Option<String> {
    let ids = Vec::from_iter(answers.iter().filter(|(_, it)| is_meant(it)).map(|(id, _)| id.to_string()));
    (!ids.is_empty()).then(|| format!("broker{} {}", if ids.len() == 1 { "" } else { "s" }, ids.join(", ")))
}

fn misspelt<'a>(flows: impl Iterator<Item = &'a Flow>, zones: &BTreeSet<Arc<str>>) -> Vec<String> {
    let clients = flows.filter_map(|flow| flow.client.as_deref());
    let mut named = BTreeMap::from_iter(clients.filter_map(|it| Some((it.zone.as_deref()?, &it.client_id))));
    named.retain(|zone, _| !zones.contains(*zone));
    let known = Vec::from_iter(zones.iter().map(|zone| &**zone)).join(", ");
    let mut sentences = Vec::from_iter(named.iter().take(MAX_MISSPELT).map(|(zone, client)| {
        format!("No broker is in the zone \"{zone}\" of the client \"{client}\". The brokers are in {known}.")
    }));
    if named.len() > MAX_MISSPELT {
        sentences.push(format!("In all, clients name {} zones that have no broker.", named.len()));
    }
    sentences
}
