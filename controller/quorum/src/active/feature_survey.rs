//! Survey of the feature levels that the other controllers support, made when a cluster forms or a level is to be finalized.
//!
//! Brokers report their levels when they register. Controllers do not register in Weir; they know each other only from
//! the membership. So the active controller asks them when a level is to be finalized, and stores no answer. Kafka has
//! `ControllerRegistration` records (KIP-919), which also give the levels of a controller that is away. Here the levels
//! of such a voter are unknown, and it prevents the finalization.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use weir_controller::decide::{ControllerFeatures, SupportedFeatures, UpdateFeaturesRequest};

use crate::peers::client::{CallError, PeerClient};
use crate::peers::rpc::Features;
use crate::peers::transport::PeerAddress;
use crate::raft::RaftNode;
use crate::raft::types::{ControllerNode, Membership, RaftNodeId};

/// Time limit for a controller's answer. After a restart its answers do not count for half of that time, because its
/// former process is still taken to be alive (`incarnations`).
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// Pause between tries.
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Asks the other controllers.
#[derive(Clone)]
pub(crate) struct FeatureSurvey {
    pub(crate) raft: RaftNode,
    pub(crate) client: PeerClient,
}

impl FeatureSurvey {
    /// Asks all of them at once and returns their answers; an empty list if this node does not lead.
    pub(crate) async fn run(self) -> Vec<ControllerFeatures> {
        self.ask_all(|controller, error| {
            tracing::warn!(%controller, %error, "a controller does not report which features it supports");
        })
        .await
    }

    /// Like [`Self::run`], for a survey that is repeated: it does not warn of a controller that is silent.
    pub(crate) async fn run_quietly(self) -> Vec<ControllerFeatures> {
        self.ask_all(|_, _| {}).await
    }

    async fn ask_all(self, on_silence: fn(RaftNodeId, &CallError)) -> Vec<ControllerFeatures> {
        let others = {
            let server = self.raft.server_metrics();
            let server = server.borrow_watched();
            match server.state {
                ServerState::Leader => others(server.membership_config.membership(), server.id),
                _ => Vec::new(),
            }
        };
        let answers = others.into_iter().map(async |(id, node)| {
            let supported = self.ask(&node.address(id)).await.inspect_err(|error| on_silence(id, error)).ok();
            ControllerFeatures { controller: id.node_id, directory_id: id.directory_id, supported }
        });
        join_all(answers).await
    }

    async fn ask(&self, peer: &PeerAddress) -> Result<SupportedFeatures, CallError> {
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.client.call(peer.clone(), &Features, left).await {
                Ok((_, supported)) => return Ok(supported),
                Err(error) if Instant::now() + RETRY_INTERVAL >= deadline => return Err(error),
                Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
            }
        }
    }
}

/// The other members that may be controllers: voters, and members with controller listeners.
fn others(membership: &Membership, own: RaftNodeId) -> Vec<(RaftNodeId, ControllerNode)> {
    let votes = |id| membership.voter_ids().any(|voter| voter == id);
    let nodes = membership.nodes().filter(|(id, node)| **id != own && (votes(**id) || !node.endpoints.is_empty()));
    nodes.map(|(id, node)| (*id, node.clone())).collect()
}

/// Reduces the answers in `request` to those that count for the decision. Each other voter gets an entry, with no
/// levels if it did not answer. A controller without a vote gets one only if it answered: while it is away it prevents
/// no level, and it does not start with a build that cannot read the level.
pub(super) fn keep_relevant_answers(request: &mut UpdateFeaturesRequest, membership: &Membership, own: RaftNodeId) {
    let mut answered = std::mem::take(&mut request.controllers);
    for (id, _) in others(membership, own) {
        let of_it =
            |known: &ControllerFeatures| (known.controller, known.directory_id) == (id.node_id, id.directory_id);
        let supported = answered.iter().position(of_it).and_then(|at| answered.swap_remove(at).supported);
        if supported.is_some() || membership.voter_ids().any(|voter| voter == id) {
            let directory_id = id.directory_id;
            request.controllers.push(ControllerFeatures { controller: id.node_id, directory_id, supported });
        }
    }
    let is_listed = |voter: RaftNodeId| {
        request.controllers.iter().any(|it| (it.controller, it.directory_id) == (voter.node_id, voter.directory_id))
    };
    assert!(membership.voter_ids().all(|voter| voter == own || is_listed(voter)), "every voter has a say in a level");
}
