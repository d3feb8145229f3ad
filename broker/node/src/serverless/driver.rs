//! The loop that scales a cluster: asks the [`Autoscaler`] for the next steps, takes them, and reports back.
//!
//! It runs only while this node is the active controller. Its requests go to this node's own controller and are never
//! forwarded, so a node that has been replaced changes nothing. A call of the provisioner runs beside the loop.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;
use tokio::time::{sleep, sleep_until, timeout};
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::published_ports;
use weir_config::in_metadata::layers;
use weir_config::{BrokerConfig, serverless};
use weir_controller::autoscale::{Autoscaler, Fleet, Now, Outcome, Policy, ProvisionerCall, Reports, Status, Steps};
use weir_controller::decide::ControllerResponse::NoteFleet;
use weir_controller::image::MetadataImage;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{BrokerId, Offset};
use weir_protocol::ordered::Ordered;

use super::earlier_topics::tiering_request;
use super::orders::order;
use super::provisioner::{Provisioner, Roster};
use super::troubles::ScalingTroubles;

/// Time limit of a call of the provisioner.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Interval between searches for topics that should be tiered.
const TIERING_INTERVAL: Duration = Duration::from_secs(1);
/// Least pause between two steps, however often the metadata change.
const MIN_PAUSE: Duration = Duration::from_millis(20);
/// Least pause as a multiple of the last step's time: a large cluster takes a fifth of a core at most.
const PAUSE_PER_WORK: u32 = 4;

/// The parts of a node that scaling uses.
pub(super) struct Driver {
    pub(super) config: BrokerConfig,
    pub(super) node: Arc<Administration>,
    pub(super) provisioner: Arc<dyn Provisioner>,
}

impl Driver {
    pub(super) async fn run(self) {
        let controller = &self.node.controller;
        loop {
            let active = controller.active_controller();
            let replaced = controller.active_controller_other_than(active);
            if active != Some(controller.node_id()) {
                // The wait does not end if this node's disk has room again and it still leads.
                let _ = timeout(Duration::from_secs(5), replaced).await;
                continue;
            }
            tokio::select! {
                () = replaced => {}
                () = self.scale() => {}
            }
            self.node.controller_client.exchange().set_status(None);
        }
    }

    /// Scales for as long as it is polled.
    async fn scale(&self) {
        let (controller, exchange) = (&self.node.controller, self.node.controller_client.exchange());
        let start = Instant::now();
        let elapsed_ms = || start.elapsed().as_millis() as i64;
        let mut autoscaler = Autoscaler::new(0);
        let mut calls = JoinSet::new();
        let mut troubles = ScalingTroubles::new(self.node.troubles.clone());
        // The broker that the call under way starts, if it has replicas.
        let mut awaited = None;
        let (mut is_listing, mut next_tiering) = (false, start);
        loop {
            let (began, image) = (Instant::now(), controller.image());
            let mut policy = self.policy(&image);
            let limited = published_ports::limit(&mut policy, &self.node.client_addresses, &self.node.troubles);
            let mut steps = autoscaler.next(
                Now { monotonic_ms: elapsed_ms(), wall_ms: now_ms() },
                &policy,
                &image,
                self.reports(began),
            );
            if began >= next_tiering {
                next_tiering = began + TIERING_INTERVAL;
                steps.requests.extend(tiering_request(&image, layers(BrokerId::NONE, &self.config.settings, &image)));
            }
            let pause = MIN_PAUSE.max(began.elapsed() * PAUSE_PER_WORK);
            let mut status = autoscaler.status().clone();
            log(&steps, &status, exchange.status().as_ref());
            status.problems.extend(limited);
            troubles.clear(|id| !status.brokers.iter().any(|it| it.broker == id && !it.in_service && it.replicas > 0));
            exchange.set_status(Some(status));
            if let Some(call) = steps.call {
                let is_permitted = match steps.permit {
                    Some(permit) => matches!(controller.submit(permit.into()).await, Ok(NoteFleet(Ok(())))),
                    None => true,
                };
                is_listing = call == ProvisionerCall::List;
                awaited = match call {
                    ProvisionerCall::Start(broker, _) => has_replicas(&image, broker).then_some(broker),
                    ProvisionerCall::List | ProvisionerCall::Remove(_) | ProvisionerCall::Restart(_) => None,
                };
                if is_permitted {
                    self.provisioner.follow(roster(&image));
                    calls.spawn(self.call(call, awaited.is_some()));
                } else {
                    calls.spawn(async { Err("the quorum has not confirmed that it is retired".to_owned()) });
                }
            }
            for request in steps.requests {
                match controller.submit(request).await {
                    Ok(response) => tracing::debug!(?response, "a step of scaling was decided"),
                    Err(error) => tracing::warn!(%error, "a step of scaling failed; it is decided again"),
                }
            }
            let applied = image.applied().map_or(-1, |applied| applied.offset.get());
            let deadline = start + Duration::from_millis(autoscaler.next_deadline_ms().unsigned_abs());
            tokio::select! {
                Some(outcome) = calls.join_next() => {
                    let outcome = outcome.unwrap_or_else(|error| Err(error.to_string()));
                    troubles.on_warning(self.provisioner.warning());
                    match (awaited, &outcome) {
                        (_, Ok(instances)) if is_listing => troubles.on_list(instances),
                        (Some(broker), Err(error)) => troubles.on_failed_start(broker, error),
                        _ => troubles.clear(|broker| awaited == Some(broker)),
                    }
                    autoscaler.on_outcome(elapsed_ms(), &policy, outcome);
                }
                Ok(()) = controller.until_applied(Offset(applied + 1)) => sleep(pause).await,
                () = sleep_until(deadline.into()) => {}
            }
        }
    }

    /// The brokers' reports, without the stray logs that a removal would keep anyway.
    fn reports(&self, now: Instant) -> Reports {
        let mut reports = self.node.controller_client.exchange().reports(now);
        for load in reports.values_mut().filter(|load| load.stray_logs > 0 && self.provisioner.keeps_strays()) {
            Arc::make_mut(load).stray_logs = 0;
        }
        reports
    }

    /// The settings of all brokers apply: those of this one alone would change with the active controller.
    fn policy(&self, image: &MetadataImage) -> Policy {
        let policy =
            serverless::policy(layers(BrokerId::NONE, &self.config.settings, image), self.provisioner.adds_disks());
        // The other voters are taken to have the roles of this one.
        let quorum = self.node.controller.describe_quorum();
        Policy {
            nodes: quorum.voters().filter(|_| self.config.roles.broker).map(|it| it.id.node_id).collect(),
            ..policy
        }
    }

    fn call(&self, call: ProvisionerCall, has_replicas: bool) -> impl Future<Output = Outcome> + use<> {
        let (provisioner, config) = (self.provisioner.clone(), self.config.clone());
        let outcome = async move {
            match call {
                ProvisionerCall::List => return provisioner.list().await,
                ProvisionerCall::Start(broker, zone) => {
                    provisioner.start(&order(&config, broker, zone, has_replicas)?).await?
                }
                ProvisionerCall::Remove(instance) => {
                    provisioner.remove(&instance).await?;
                    tracing::info!(broker = %instance.broker, "an empty broker was removed");
                }
                ProvisionerCall::Restart(instance) => provisioner.restart(&instance).await?,
            }
            Ok(Vec::new())
        };
        let late = || Err(format!("it has not answered within {} s", CALL_TIMEOUT.as_secs()));
        async move { timeout(CALL_TIMEOUT, outcome).await.unwrap_or_else(|_| late()) }
    }
}

fn has_replicas(image: &MetadataImage, broker: BrokerId) -> bool {
    image.topics().flat_map(|topic| topic.partitions()).any(|(_, partition)| partition.replicas.contains(&broker))
}

fn roster(image: &MetadataImage) -> Roster {
    let added = Fleet::of(image).0.into_keys().into_set();
    let those = |is_one: &dyn Fn(BrokerId) -> bool| added.iter().copied().filter(|id| is_one(*id)).into_set();
    Roster {
        registered: those(&|id| image.broker(id).is_some()),
        in_service: those(&|id| image.is_active(id)),
        with_replicas: those(&|id| has_replicas(image, id)),
        added,
    }
}

/// Logs decisions, and each problem when it appears.
fn log(steps: &Steps, status: &Status, before: Option<&Status>) {
    for decision in &steps.decisions {
        tracing::info!("{}: {}", decision.change, decision.reason);
    }
    for problem in status.problems.iter().filter(|it| before.is_none_or(|before| !before.problems.contains(it))) {
        tracing::warn!("{problem}");
    }
}
