//! The two things for which a broker waits on others when a client changes its route: their metadata, and their batches.
//!
//! Routes change within a leader epoch, so a client cannot tell a new answer from an old one. And if librdkafka is given
//! the leaders A, B and A in quick succession, it moves to B and stays there. So brokers agree before they answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout_at};
use weir_controller::image::MetadataImage;
use weir_private::numbers::PrivateApi;
use weir_private::{Outcome, Question};
use weir_protocol::ids::{BrokerId, Offset};

use super::Relay;
use crate::partition::PartitionKey;
use crate::peers::{Purpose, other_metadata_than};

/// The longest wait for a broker that does not answer, or whose metadata lags.
pub(crate) const MAX_SILENCE: Duration = Duration::from_secs(1);
/// The longest wait for a broker that is draining: half of the clients' default `request.timeout.ms`.
pub(crate) const MAX_DRAIN: Duration = Duration::from_secs(15);
/// Time for the last answers with the old routes to reach their clients.
const HEAD_START: Duration = Duration::from_millis(20);

/// Asks a broker to answer once it has taken a step.
#[derive(Serialize, Deserialize)]
pub(crate) struct RouteChange {
    pub(crate) step: Step,
    /// That of the broker that is asked. No API tells it to clients.
    pub(crate) incarnation_id: u128,
}

impl Question for RouteChange {
    const API: PrivateApi = PrivateApi::RouteChange;
    type Answer = Progress;
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Step {
    /// Apply the metadata up to this offset, and run the relay.
    CatchUp(Offset),
    /// Finish the batches that have arrived.
    Drain(Writes),
}

/// The batches of all producers with one user and client id. Their addresses may differ from broker to broker.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Writes {
    pub(crate) user: String,
    pub(crate) client_id: Option<Box<str>>,
    pub(crate) partitions: Vec<PartitionKey>,
    /// Whether connections that have not written these partitions yet are read too. Their first batch may be unread.
    pub(crate) includes_unread: bool,
}

/// The outcome of a step, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Progress {
    /// The client has not used the route.
    Needless,
    Done,
    /// The broker is unreachable, or the time is over.
    GivenUp,
}

/// The metadata that the other brokers have, or have had their time for.
#[derive(Default)]
pub(super) struct Agreement {
    offset: AtomicI64,
    /// Held by the one request that asks them.
    turn: tokio::sync::Mutex<()>,
}

/// The offset of the last record in `image`.
pub(crate) fn offset_of(image: &MetadataImage) -> Offset {
    image.applied().map_or(Offset(0), |applied| applied.offset)
}

impl Relay {
    /// Whether clients may be given the routes of `image`.
    fn is_agreed(&self, image: &MetadataImage) -> bool {
        offset_of(image).get() <= self.agreement.offset.load(Ordering::Relaxed)
    }

    /// The present metadata, once the other brokers have it too.
    pub(crate) async fn agreed_image(&self) -> Arc<MetadataImage> {
        let deadline = Instant::now() + MAX_SILENCE;
        let _turn = timeout_at(deadline, self.agreement.turn.lock()).await;
        loop {
            let image = self.parts.node.image();
            if self.is_agreed(&image) || deadline <= Instant::now() {
                return image;
            }
            let offset = offset_of(&image);
            let others = image.brokers().filter(|it| !it.fenced && it.id != self.parts.local.id());
            // A silent broker delays the answers once for each change, until it is fenced.
            let _ = timeout_at(deadline, join_all(others.map(|it| self.ask_for(it.id, Step::CatchUp(offset))))).await;
            sleep(HEAD_START).await;
            self.agreement.offset.fetch_max(offset.get(), Ordering::Relaxed);
        }
    }

    /// Waits until `broker` has finished the `writes` that it has received, is fenced or is unreachable. Slow answers
    /// are no sign of a failure: a broker is slowest when it has the most batches left.
    pub(crate) async fn drain(&self, broker: BrokerId, writes: Writes, limit: Duration) -> Progress {
        let node = &self.parts.node;
        let fenced = async {
            let mut image = node.image();
            while image.broker(broker).is_some_and(|it| !it.fenced) {
                other_metadata_than(&node.controller, &image).await;
                image = node.image();
            }
        };
        tokio::select! {
            biased;
            progress = self.ask_for(broker, Step::Drain(writes)) => progress.unwrap_or(Progress::GivenUp),
            () = fenced => Progress::GivenUp,
            () = self.until_silent(broker, || true) => Progress::GivenUp,
            () = sleep(limit) => Progress::GivenUp,
        }
    }

    async fn ask_for(&self, broker: BrokerId, step: Step) -> Option<Progress> {
        let incarnation_id = self.parts.node.image().broker(broker)?.incarnation_id.as_u128();
        let purpose = match step {
            Step::CatchUp(_) => Purpose::Relay,
            Step::Drain(_) => Purpose::Drain,
        };
        let body = serde_json::to_vec(&RouteChange { step, incarnation_id }).ok()?;
        let ask = || self.parts.peers.ask_private(broker, purpose, RouteChange::API, RouteChange::VERSION, &body);
        let answer = match ask().await {
            Ok(answer) => answer,
            // The broker may have closed an idle connection.
            Err(_) => ask().await.ok()?,
        };
        serde_json::from_slice::<Outcome<RouteChange>>(&answer).ok()?.ok()
    }
}
