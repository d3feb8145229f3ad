//! The shell around [`weir_controller::balancer`].
//!
//! It works only while this node is the active controller. Its requests are never forwarded, so a node that has been replaced
//! changes nothing. `node/serverless/sensor.rs` measures the loads, and `partition/throttles.rs` limits the copies.

use std::sync::Arc;
use std::time::{Duration, Instant};

use weir_config::balancer::{has_work, policy};
use weir_controller::autoscale::{Now, SAMPLE_INTERVAL_MS};
use weir_controller::balancer::Balancer;
use weir_private::balancer::{State, Status};
use weir_protocol::clock::now_ms;

use super::administration::Administration;
use crate::peers::other_metadata_than;

const ROUND: Duration = Duration::from_millis(SAMPLE_INTERVAL_MS.unsigned_abs());
/// The key of the balancer's problems among the node's troubles.
const TROUBLE: &str = "balancer";

/// Balances whenever the balancer is on and this node is the active controller.
pub async fn run(node: Arc<Administration>) {
    let controller = &node.controller;
    loop {
        let image = node.image();
        let active = controller.active_controller();
        if !has_work(&node.settings, &image) {
            other_metadata_than(controller, &image).await;
        } else if active == Some(controller.node_id()) {
            tokio::select! {
                () = controller.active_controller_other_than(active) => {}
                () = balance(&node) => {}
            }
            node.controller_client.exchange().set_balancer_status(None);
            node.troubles.clear(TROUBLE);
        } else {
            tokio::time::sleep(ROUND).await;
        }
    }
}

/// Balances until the balancer is switched off, and its moves have ended.
async fn balance(node: &Administration) {
    let exchange = node.controller_client.exchange();
    let start = Instant::now();
    let mut balancer = Balancer::default();
    let mut status = Status::default();
    while has_work(&node.settings, &node.image()) {
        let image = node.image();
        let now = Now { monotonic_ms: start.elapsed().as_millis() as i64, wall_ms: now_ms() };
        for request in balancer.next(now, &policy(&node.settings, &image), &image, exchange.reports(Instant::now())) {
            match node.controller.submit(request).await {
                Ok(response) => {
                    for decision in balancer.on_response(&response) {
                        tracing::info!("balancer: {}: {}", decision.change, decision.reason);
                    }
                }
                Err(error) => tracing::info!(%error, "balancer: a request has failed, and is decided again"),
            }
        }
        let before = std::mem::replace(&mut status, balancer.status());
        if status.state == State::Paused && before.state != State::Paused {
            tracing::info!("balancer: paused: {}", status.reason);
        }
        for problem in status.problems.iter().filter(|it| !before.problems.contains(it)) {
            tracing::warn!("balancer: {problem}");
        }
        match balancer.trouble() {
            Some(trouble) => node.troubles.raise_unlogged(TROUBLE, trouble),
            None => node.troubles.clear(TROUBLE),
        }
        exchange.set_balancer_status(Some(status.clone()));
        tokio::time::sleep(ROUND).await;
    }
}
