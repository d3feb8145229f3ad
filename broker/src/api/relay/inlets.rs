//! The partitions that a client connection writes, and its wait for the client's old routes: the shell around [`Inlet`].

use std::cell::RefMut;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::oneshot::{self, error::TryRecvError};
use tokio::time::Instant;
use weir_protocol::ids::BrokerId;

use crate::api::call::Call;
use crate::api::connection_state::{Connection, ConnectionState};
use crate::partition::{Partition, PartitionKey};
use crate::relay::Relay;
use crate::relay::decide::Inlet;
use crate::relay::route_change::{MAX_DRAIN, Progress, Writes};

/// Time for which a connection skips a broker that has not drained. Otherwise it would wait again for each partition.
const SKIP_TIME: Duration = Duration::from_secs(10);

/// The state of one client connection.
#[derive(Debug, Default)]
pub(in crate::api) struct Inlets {
    pub(super) by_partition: BTreeMap<PartitionKey, Written>,
    /// Set if it has written before the relay started, and has not been drained since.
    pub(super) has_unknown_writes: bool,
    /// The start of its present wait for other routes.
    pub(super) waiting_since: Option<Instant>,
    skipped_until: BTreeMap<BrokerId, Instant>,
    /// Closed once its last staged request is appended.
    last_staged: Option<oneshot::Receiver<()>>,
}

/// Its writes to one partition.
#[derive(Debug, Default)]
pub(super) struct Written {
    pub(super) inlet: Inlet,
    pub(super) last_at: Option<Instant>,
    pub(super) last_forwarded: Weak<Unanswered>,
}

/// Exists until the leader has answered a forwarded batch, or its channel has failed; or until a staged one is appended.
#[derive(Debug)]
pub(super) struct Unanswered;

/// The brokers that a request waits for, each with its partitions.
pub(super) struct OldRoutes {
    relay: Arc<Relay>,
    brokers: BTreeMap<BrokerId, Vec<Arc<Partition>>>,
}

impl ConnectionState {
    pub(super) fn has_produced(&self) -> bool {
        self.activity.borrow().acks.is_some()
    }

    pub(super) fn inlets(&self) -> RefMut<'_, Inlets> {
        let new = || Box::new(Inlets { has_unknown_writes: self.has_produced(), ..Inlets::default() }.into());
        self.inlets.get_or_init(new).borrow_mut()
    }
}

impl Call {
    /// Notes a batch for each partition, before the request counts as activity. `None` if it need not wait.
    pub(super) fn note_batches<'p>(
        &self,
        relay: &Arc<Relay>,
        partitions: impl Iterator<Item = &'p Arc<Partition>>,
    ) -> Option<OldRoutes> {
        let image = self.image();
        let routes = self.zone_routes(&image)?;
        let mut inlets = self.connection.state.inlets();
        let mut brokers = BTreeMap::<BrokerId, Vec<Arc<Partition>>>::new();
        let now = Instant::now();
        for partition in partitions {
            if partition.is_relayed() {
                relay.note_write(&image, partition.key(), &routes.zone);
            }
            let known = &mut inlets.by_partition;
            // Deleted topics are dropped whenever the map has doubled.
            if known.len().is_power_of_two() && !known.contains_key(&partition.key()) {
                known.retain(|(topic, _), _| image.topic(*topic).is_some());
            }
            let written = known.entry(partition.key()).or_default();
            written.last_at = Some(now);
            if written.inlet.on_batch(routes.version_if_named(partition)) {
                for broker in routes.others(partition) {
                    brokers.entry(broker).or_default().push(partition.clone());
                }
            }
        }
        (!brokers.is_empty()).then(|| OldRoutes { relay: relay.clone(), brokers })
    }

    /// Notes that a batch is forwarded or staged. The caller keeps the result until it has the answer.
    pub(super) fn note_forwarded(&self, partition: &Partition) -> Rc<Unanswered> {
        let unanswered = Rc::new(Unanswered);
        let mut inlets = self.connection.state.inlets();
        inlets.by_partition.entry(partition.key()).or_default().last_forwarded = Rc::downgrade(&unanswered);
        unanswered
    }

    /// The last staged request, unless it is appended. The caller waits for it, and calls [`Self::note_staged`] at once.
    pub(super) fn take_last_staged(&self) -> Option<oneshot::Receiver<()>> {
        let mut last = self.connection.state.inlets.get()?.borrow_mut().last_staged.take()?;
        matches!(last.try_recv(), Err(TryRecvError::Empty)).then_some(last)
    }

    /// Notes that this request is staged. The caller drops the result after its appends.
    pub(super) fn note_staged(&self) -> oneshot::Sender<()> {
        let (sender, receiver) = oneshot::channel();
        let previous = self.connection.state.inlets().last_staged.replace(receiver);
        debug_assert!(previous.is_none(), "a staged request waits for the one before it");
        sender
    }
}

impl OldRoutes {
    /// Waits for all of them, but ends well before the client gives its request up. For an idempotent producer the
    /// wait only saves retries, so it is short.
    pub(super) async fn drained(self, connection: &Connection, request_timeout: Duration, is_idempotent: bool) {
        let state = &connection.state;
        let now = Instant::now();
        state.inlets().skipped_until.retain(|_, until| now < *until);
        state.inlets().waiting_since = Some(now);
        let limit = if is_idempotent { self.relay.longest_trip() } else { MAX_DRAIN };
        let drains = self.brokers.iter().map(|(broker, partitions)| {
            let writes = Writes {
                user: state.session.principal().name().to_owned(),
                client_id: state.client_id.borrow().clone(),
                partitions: partitions.iter().map(|partition| partition.key()).collect(),
                includes_unread: !is_idempotent && partitions.iter().any(|partition| partition.reroutes() > 0),
            };
            self.drain(state, *broker, writes, limit.min(request_timeout / 2))
        });
        for (progress, partitions) in join_all(drains).await.into_iter().zip(self.brokers.values()) {
            if progress != Progress::Needless {
                partitions.iter().for_each(|partition| partition.expect_retries());
            }
        }
        state.inlets().waiting_since = None;
    }

    async fn drain(&self, state: &ConnectionState, broker: BrokerId, writes: Writes, limit: Duration) -> Progress {
        if state.inlets().skipped_until.contains_key(&broker) {
            return Progress::GivenUp;
        }
        let progress = self.relay.drain(broker, writes, limit).await;
        if progress == Progress::GivenUp {
            tracing::info!(%broker, "a producer's other route has not drained; only idempotence keeps its order");
            state.inlets().skipped_until.insert(broker, Instant::now() + SKIP_TIME);
        }
        progress
    }
}
