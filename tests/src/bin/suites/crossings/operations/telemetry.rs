//! Subscriptions to the metrics of clients (KIP-714).

use std::io;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;

use weir_protocol::messages::GetTelemetrySubscriptionsRequest;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, try_until};

use super::{Effect, Outcome, linger};
use crate::crossings::site::Site;
use crate::crossings::stage::{Stage, require};

const ANSWER_PATIENCE: Duration = Duration::from_secs(5);

/// Makes a subscription, changes it and deletes it. After each step a node must ask new clients for just its metrics, whatever
/// other subscriptions there are.
pub(super) fn subscribe(stage: &Stage, random: &mut StdRng) -> Outcome {
    let name = format!("subscription-{}.", random.random::<u32>());
    for metrics in [Some(format!("{name}first")), Some(format!("{name}second")), None] {
        stage.journal.note(format!("{name} gets the metrics {metrics:?}"));
        let witness = stage.any_site(random);
        // A change that has timed out may still arrive after a later one, so each attempt begins with the change.
        try_until(PATIENCE, || {
            connect(stage.any_site(random))?.set_subscription(&name, "metrics", metrics.as_deref())?;
            let asked = requested_metrics(witness, &name)?;
            require(asked == metrics.as_slice(), || format!("node {} asks for {asked:?}, not {metrics:?}", witness.id))
        })?;
        linger(random, 500);
    }
    Ok(Effect::Taken)
}

/// The metrics with this prefix that a node asks a new client for.
fn requested_metrics(site: &Site, prefix: &str) -> io::Result<Vec<String>> {
    let answer = connect(site)?.call(&GetTelemetrySubscriptionsRequest::default(), 0)?;
    require(answer.error_code == 0, || format!("node {} answers {answer:?}", site.id))?;
    Ok(answer.requested_metrics.iter().filter(|name| name.starts_with(prefix)).map(ToString::to_string).collect())
}

fn connect(site: &Site) -> io::Result<Wire> {
    Wire::connect_within(&site.address, ANSWER_PATIENCE)
}
