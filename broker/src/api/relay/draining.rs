//! The old route's side of a change of routes: waits until the batches that a client has sent here are appended or have failed.
//!
//! Another producer with the same client id may go on writing. So the wait covers only what has arrived when its socket is
//! found empty. The waits poll, because they are rare and must add no work to other requests.

use std::rc::{Rc, Weak};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::inlets::{Unanswered, Written};
use crate::api::cluster::roster;
use crate::api::connection_state::Connection;
use crate::broker::Broker;
use crate::metering::clients::Errand;
use crate::partition::PartitionKey;
use crate::relay::route_change::{MAX_DRAIN, MAX_SILENCE, Progress, Writes};

const POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Time in which a client's send buffer refills a socket that was read empty.
const REFILL_TIME: Duration = Duration::from_millis(20);

/// The batches that one connection had received for one partition when its socket was empty.
struct Arrived<'c> {
    connection: &'c Connection,
    partition: PartitionKey,
    count: u64,
    last_forwarded: Weak<Unanswered>,
}

/// Has every network thread drain its connections.
pub(super) async fn drain(broker: &Broker, writes: Writes) -> Progress {
    let threads = broker.clients.threads.lock().clone();
    let drains = join_all(threads.values().map(|thread| send_errand(thread, writes.clone())));
    // The other broker may stop waiting, and forward a later batch.
    let expect_retries = async {
        loop {
            sleep(REFILL_TIME).await;
            let partitions =
                writes.partitions.iter().filter_map(|(topic, index)| broker.partitions.get(*topic, *index));
            partitions.for_each(|partition| partition.expect_retries());
        }
    };
    tokio::select! {
        biased;
        outcomes = drains => outcomes.into_iter().flatten().max().unwrap_or(Progress::Needless),
        _ = timeout(MAX_DRAIN, expect_retries) => Progress::GivenUp,
    }
}

/// `None` if the thread has ended.
async fn send_errand(thread: &mpsc::Sender<Errand>, writes: Writes) -> Option<Progress> {
    let (done, progress) = oneshot::channel();
    let errand = move || {
        tokio::task::spawn_local(async move {
            if writes.includes_unread {
                // Gives the connections a turn for bytes that have just arrived.
                sleep(POLL_INTERVAL).await;
            }
            let connections = roster::select(|connection| carries(connection, &writes));
            // The other broker may have given up.
            let _ = done.send(drain_connections(&connections, &writes.partitions).await);
        });
    };
    thread.send(Box::new(errand)).await.ok()?;
    progress.await.ok()
}

fn carries(connection: &Connection, writes: &Writes) -> bool {
    let state = &connection.state;
    // A connection that waits for another route may be waiting for the one that asks.
    let has_unread = || !connection.backlog.is_empty() && state.inlets().waiting_since.is_none();
    *state.client_id.borrow() == writes.client_id
        && state.has_produced()
        && !state.session.acts_for_user()
        && state.session.principal().name() == writes.user
        && (state.inlets().has_unknown_writes
            || any(connection, &writes.partitions, |it| it.inlet.is_in_use())
            || (writes.includes_unread && has_unread()))
}

fn any(connection: &Connection, partitions: &[PartitionKey], holds: impl Fn(&Written) -> bool) -> bool {
    let inlets = connection.state.inlets();
    partitions.iter().filter_map(|key| inlets.by_partition.get(key)).any(holds)
}

async fn drain_connections(connections: &[Rc<Connection>], partitions: &[PartitionKey]) -> Progress {
    if connections.is_empty() {
        return Progress::Needless;
    }
    let drained = async {
        let arrivals = join_all(connections.iter().map(|connection| read_batches(connection, partitions))).await;
        // One after the other, so that a drain has one timer, however many producers and partitions it covers.
        for arrived in arrivals.into_iter().flatten() {
            await_answers(arrived).await;
        }
    };
    let progress = timeout(MAX_DRAIN, drained).await.map_or(Progress::GivenUp, |()| Progress::Done);
    for connection in connections {
        connection.backlog.set_urgent(false);
        connection.state.inlets().has_unknown_writes = false;
    }
    progress
}

async fn read_batches<'c>(connection: &'c Connection, partitions: &[PartitionKey]) -> Vec<Arrived<'c>> {
    read_backlog(connection).await;
    if any(connection, partitions, |it| it.last_at.is_some_and(|at| at.elapsed() < REFILL_TIME)) {
        sleep(REFILL_TIME).await;
        read_backlog(connection).await;
    }
    let arrived = |partition: PartitionKey| {
        let inlets = connection.state.inlets();
        let Written { inlet, last_forwarded, .. } = inlets.by_partition.get(&partition)?;
        Some(Arrived { connection, partition, count: inlet.received(), last_forwarded: last_forwarded.clone() })
    };
    partitions.iter().copied().filter_map(arrived).collect()
}

async fn read_backlog(connection: &Connection) {
    // If two partitions move in opposite directions, each connection waits for the other. The batch that holds this one
    // was sent after the client's move, so the older batches have been read.
    let is_blocked = || connection.state.inlets().waiting_since.is_some_and(|since| since.elapsed() > MAX_SILENCE);
    loop {
        connection.backlog.set_urgent(true);
        // The sleep comes first, so that the connection has a turn for bytes that have just arrived.
        sleep(POLL_INTERVAL).await;
        if connection.backlog.is_empty() || is_blocked() {
            return;
        }
    }
}

async fn await_answers(arrived: Arrived<'_>) {
    let Arrived { connection, partition, count, last_forwarded } = arrived;
    while last_forwarded.strong_count() > 0 {
        sleep(POLL_INTERVAL).await;
    }
    if let Some(written) = connection.state.inlets().by_partition.get_mut(&partition) {
        written.inlet.on_drained(count);
    }
}

/// Waits until `holds`, for as long as the other broker waits for the answer.
pub(super) async fn until(holds: impl Fn() -> bool) -> Progress {
    let reached = async {
        while !holds() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(MAX_SILENCE, reached).await.map_or(Progress::GivenUp, |()| Progress::Done)
}
