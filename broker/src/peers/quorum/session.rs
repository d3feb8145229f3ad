//! The sessions of a member without a controller listener: no other node can dial it, so it fetches its calls from
//! every controller it knows.
//!
//! It has sessions with all controllers and not only with the active one, so that the next active controller reaches it
//! at once. A session ends when neither the configuration nor the membership names the controller any more.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use weir_private::numbers::PrivateApi;
use weir_protocol::ordered::Ordered;
use weir_quorum::{Controller, ControllerEndpoint, PeerError, PeerService, RaftNodeId};

use super::links::{Lane, PeerLinks};
use super::session_calls::{TAKE_PATIENCE, TakeCall, TakenCall};

/// Number of open requests at one controller, so that a snapshot does not hold up a heartbeat.
const TAKERS: usize = 3;

/// Time without an answer after which the controller counts as gone.
const TAKE_TIMEOUT: Duration = TAKE_PATIENCE.saturating_add(Duration::from_secs(3));

/// Delay before a failed request to a controller is repeated.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Interval between checks for new controllers.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Sessions with controllers. All of them run on the controller's runtime, and end with it.
pub struct Sessions {
    member: RaftNodeId,
    links: Arc<PeerLinks>,
    service: PeerService,
    /// Addresses of the controllers with a session.
    open: Mutex<BTreeSet<(String, u16)>>,
}

impl Sessions {
    pub fn new(member: RaftNodeId, links: Arc<PeerLinks>, service: PeerService) -> Arc<Self> {
        Arc::new(Self { member, links, service, open: Mutex::default() })
    }

    /// Keeps sessions with the controllers at these endpoints, and no others. Must be called on the controller's
    /// runtime.
    pub fn keep(self: &Arc<Self>, endpoints: impl IntoIterator<Item = ControllerEndpoint>) {
        let wanted = endpoints.into_iter().map(|it| ((it.host.clone(), it.port), it)).into_map();
        let before = std::mem::replace(&mut *self.open.lock(), wanted.keys().cloned().into_set());
        wanted.into_iter().filter(|(at, _)| !before.contains(at)).for_each(|(_, endpoint)| self.begin(&endpoint));
    }

    /// Opens a session with the active controller that this node asks to join: that controller will call back, and the
    /// configuration need not name it. Must be called on the controller's runtime.
    pub(super) fn open(self: &Arc<Self>, endpoint: &ControllerEndpoint) {
        if self.open.lock().insert((endpoint.host.clone(), endpoint.port)) {
            self.begin(endpoint);
        }
    }

    fn begin(self: &Arc<Self>, endpoint: &ControllerEndpoint) {
        for _ in 0..TAKERS {
            let (sessions, endpoint) = (Arc::clone(self), endpoint.clone());
            tokio::spawn(async move { sessions.serve(&endpoint).await });
        }
    }

    /// Keeps sessions with the `configured` controllers and all current members, as they join, move and leave, while
    /// `controller` runs.
    pub async fn follow(self: Arc<Self>, configured: Vec<ControllerEndpoint>, controller: Weak<Controller>) {
        while let Some(controller) = controller.upgrade() {
            let quorum = controller.describe_quorum();
            drop(controller);
            let members = quorum.replicas.into_iter().filter_map(|replica| replica.endpoints.into_iter().next());
            self.keep(members.chain(configured.iter().cloned()));
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }

    fn is_wanted(&self, endpoint: &ControllerEndpoint) -> bool {
        self.open.lock().contains(&(endpoint.host.clone(), endpoint.port))
    }

    async fn serve(&self, endpoint: &ControllerEndpoint) {
        let mut answered = None;
        // If an endpoint is dropped and wanted again, both its old and new tasks may run for a while, which does no
        // harm.
        while self.is_wanted(endpoint) {
            match self.take(endpoint, answered.take()).await {
                Ok(Some(call)) => answered = Some((call.id, self.service.answer(call.kind, call.body).await)),
                Ok(None) => {}
                Err(error) => {
                    tracing::debug!(%endpoint, %error, "no session with a controller");
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }

    async fn take(
        &self,
        endpoint: &ControllerEndpoint,
        answered: Option<(i64, bytes::Bytes)>,
    ) -> Result<Option<TakenCall>, PeerError> {
        let request = TakeCall { member: self.member, answered }.encode();
        let taken = self.links.call(endpoint, Lane::Session, PrivateApi::TakeCall, &request, TAKE_TIMEOUT).await?;
        TakenCall::decode(taken).map_err(PeerError::Rejected)
    }
}
