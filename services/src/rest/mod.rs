//! Records over HTTP. Each request is served by a Kafka client that acts for the caller, and leaves no state that another
//! node would lack.
//!
//! | file | owns |
//! |---|---|
//! | `routes`, `openapi.json` | the paths, and their description |
//! | `input`, `formats`, `refusals` | parameters and JSON bodies; the formats of keys and values; errors |
//! | `topics` | the look-up of a topic, and the lists |
//! | `produce` | writes as Confluent's REST Proxy v2 and v3 and Strimzi's bridge take them |
//! | `unpack`, `page` | from fetched bytes to records, and from those to JSON, in bounded memory |
//! | `read` | reads without state, whole or as server-sent events |
//! | `queue` | receives and acknowledges over a share group |

mod formats;
#[cfg(test)]
mod fuzz;
mod input;
mod page;
mod produce;
mod queue;
mod read;
mod refusals;
mod routes;
mod topics;
mod unpack;

use std::sync::Arc;

use crate::host::Host;
use crate::pool::Pool;
use crate::registry::Registry;
use crate::web::{self, Body, Memory, Refusal, Request, Response};
use formats::JSON;
pub use produce::write::write;
pub use read::fetch::batch_at;
use routes::{Action, Names};
pub use topics::Topic;

const OPENAPI: &str = include_str!("openapi.json");

/// The service.
pub(crate) struct Rest {
    host: Arc<dyn Host>,
    registry: Arc<Registry>,
    pool: Arc<Pool>,
    lanes: produce::Lanes,
    subscriptions: queue::Subscriptions,
}

/// A request that has found its route.
struct Call<'a> {
    rest: &'a Arc<Rest>,
    request: &'a Request,
    names: Names<'a>,
    memory: Memory,
}

impl Rest {
    /// Starts nothing.
    pub(crate) fn new(host: Arc<dyn Host>, registry: Arc<Registry>) -> Arc<Self> {
        let (lanes, subscriptions) = Default::default();
        Arc::new(Self { host, registry, pool: Pool::new(), lanes, subscriptions })
    }

    /// Whether the paths that begin with `segment` are this service's.
    pub(crate) fn serves(segment: &str) -> bool {
        matches!(segment, "topics" | "v3" | "queues" | "openapi.json")
    }

    /// Answers a request for one of those paths.
    pub(crate) async fn answer(self: &Arc<Self>, request: &Request, path: &[&str], body: Body) -> Response {
        let Some((action, names)) = routes::find(request.method(), path) else { return routes::refuse(path) };
        let call = Call { rest: self, request, names, memory: body.memory().clone() };
        call.run(action, body).await.unwrap_or_else(|refusal| refusal.response(formats::answer_type(request)))
    }
}

impl Call<'_> {
    async fn run(&self, action: Action, body: Body) -> Result<Response, Refusal> {
        if self.names.cluster.is_some_and(|id| *id != *self.rest.host.cluster_id()) {
            return Err(Refusal::coded(404, "This cluster has another id: GET /v3/clusters tells it"));
        }
        match action {
            Action::Describe => Ok(web::whole(JSON, OPENAPI)),
            Action::ListClusters | Action::GetCluster => Ok(topics::clusters(self)),
            Action::ListTopics => topics::list(self).await,
            Action::GetTopic => topics::describe(self).await,
            Action::ListPartitions | Action::GetPartition => topics::partitions(self).await,
            Action::GetOffsets => topics::offsets(self).await,
            Action::Produce | Action::ProduceToPartition => produce::v2::answer(self, body).await,
            Action::ProduceStream => produce::v3::answer(self, body).await,
            Action::Read => read::answer(self).await,
            Action::FollowTopic | Action::FollowPartition => read::events::answer(self).await,
            Action::Receive => queue::receive::answer(self, body).await,
            Action::Acknowledge => queue::acknowledge::answer(self, body).await,
        }
    }
}
