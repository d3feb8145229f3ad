//! The connections of each network thread, and the way in which another thread learns of them.
//!
//! A connection's state never leaves its thread. So the asker sends each thread one errand after the other, and the thread
//! describes a few of its connections between two turns of its clients.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use weir_client::host::{CONSOLE_CLIENT_ID, DELIVERY_CLIENT_ID, SQL_CLIENT_ID};
use weir_private::Refused;
use weir_private::clients::{Client, Identity, Kind};
use weir_protocol::api::ApiKey;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::request::RequestHeader;

use crate::api::connection_state::Connection;
use crate::api::limiting::is_client_id_of_broker;
use crate::broker::Broker;
use crate::metering::clients::{Errand, THROTTLE_SHOWN};
use crate::security::access::Access;
use crate::security::refusals::kept_name;
use crate::security::{Operation, Resource};

/// Connections that one errand describes.
const CONNECTIONS_PER_ERRAND: usize = 256;
/// The most errands that wait for a thread. A further asker waits for a place.
const MAX_QUEUED_ERRANDS: usize = 16;
/// Time for one errand. A disk that does not answer can hold a thread.
const ERRAND_TIMEOUT: Duration = Duration::from_secs(3);

thread_local! {
    /// The connections that have sent a request, by id. A thread serves one broker.
    static ROSTER: RefCell<Option<BTreeMap<u64, Rc<Connection>>>> = const { RefCell::new(None) };
}

/// Counts a request.
pub(in crate::api) fn on_request(broker: &Broker, connection: &Rc<Connection>, header: &RequestHeader, at: Instant) {
    connection.state.activity.borrow_mut().on_request(at);
    // A node logs in under its own client id, before the client for which it acts begins with ApiVersions.
    if header.api_key == ApiKey::ApiVersions || connection.state.client_id.borrow().is_none() {
        enter(broker, connection, header.client_id.as_deref().unwrap_or_default());
    }
}

#[cold]
fn enter(broker: &Broker, connection: &Rc<Connection>, client_id: &str) {
    connection.state.client_id.replace(Some(kept_name(client_id).into()));
    ROSTER.with_borrow_mut(|roster| {
        if roster.is_none() {
            let (sender, mut errands) = mpsc::channel::<Errand>(MAX_QUEUED_ERRANDS);
            broker.clients.threads.lock().insert(thread_name(), sender);
            tokio::task::spawn_local(async move {
                while let Some(errand) = errands.recv().await {
                    errand();
                    tokio::task::yield_now().await;
                }
            });
        }
        roster.get_or_insert_default().insert(connection.id, connection.clone());
    });
}

fn thread_name() -> String {
    std::thread::current().name().unwrap_or_default().to_owned()
}

/// Removes a connection that has ended.
pub(in crate::api) fn leave(broker: &Broker, connection: &Connection) {
    ROSTER.with_borrow_mut(|roster| roster.as_mut()?.remove(&connection.id));
    if connection.state.activity.borrow().has_moved_records() {
        connection.state.activity.borrow_mut().on_closed();
        let client = describe(broker, connection, (Instant::now(), now_ms()));
        broker.clients.departed.lock().add(Client { connections: 0, throttled_by: Vec::new(), ..client });
    }
}

/// The connections of this thread that `is_wanted` accepts.
pub(in crate::api) fn select(is_wanted: impl Fn(&Connection) -> bool) -> Vec<Rc<Connection>> {
    ROSTER.with_borrow(|roster| roster.iter().flat_map(BTreeMap::values).filter(|it| is_wanted(it)).cloned().collect())
}

/// Hands `take` every connection that has logged in, a few at a time.
pub async fn gather(broker: &Arc<Broker>, mut take: impl FnMut(Vec<Client>)) -> Result<(), Refused> {
    let threads = broker.clients.threads.lock().clone();
    for (name, thread) in threads {
        let mut next = Some(0);
        while let Some(first_id) = next {
            // An errand that waits for a held thread must not keep the broker from stopping.
            let ((done, described), broker) = (oneshot::channel(), Arc::downgrade(broker));
            let errand = move || drop(done.send(broker.upgrade().and_then(|it| describe_from(&it, first_id))));
            let exchange = async {
                thread.send(Box::new(errand)).await.ok()?;
                described.await.ok()?
            };
            let described = timeout(ERRAND_TIMEOUT, exchange).await.map_err(|_| Refused {
                code: ErrorCode::RequestTimedOut,
                message: format!("its thread {name} does not answer; `weir health` shows whether a disk blocks it"),
            })?;
            // A thread that has ended has no connections.
            let clients;
            (clients, next) = described.unwrap_or_default();
            take(clients);
        }
    }
    Ok(())
}

/// Describes some connections of this thread. Also returns the id of the next one.
fn describe_from(broker: &Broker, first_id: u64) -> Option<(Vec<Client>, Option<u64>)> {
    let now = (Instant::now(), now_ms());
    ROSTER.with_borrow(|roster| {
        let mut connections = roster.as_ref()?.range(first_id..).map(|(_, connection)| connection);
        let logged_in = connections.by_ref().take(CONNECTIONS_PER_ERRAND).filter(|it| !it.state.session.awaits_login());
        Some((logged_in.map(|it| describe(broker, it, now)).collect(), connections.next().map(|it| it.id)))
    })
}

fn describe(broker: &Broker, connection: &Connection, now: (Instant, i64)) -> Client {
    let (state, image) = (&connection.state, broker.image());
    let client_id = state.client_id.borrow().as_deref().unwrap_or_default().to_owned();
    // The library and the listener of a node say nothing about the client for which it acts.
    let is_direct = !state.session.acts_for_user();
    let identity = Identity {
        kind: kind(broker, connection, &client_id),
        client_id,
        user: state.session.principal().name().to_owned(),
        host: state.session.address(connection).ip().to_canonical(),
        library: state.client_software.get().filter(|_| is_direct).map(|it| [&*it.name, &it.version].join(" ")),
        listener: is_direct.then(|| connection.listener.clone()),
    };
    let mut client = state.activity.borrow_mut().describe(identity, now, |id| Some(image.topic(id)?.name.clone()));
    let limit = state.accounts.tenancy.get().and_then(|tenancy| tenancy.last_wait());
    let limit = limit.filter(|(_, end)| now.0 < *end + THROTTLE_SHOWN);
    client.throttled_by.extend(limit.map(|(bound, _)| bound.name().to_owned()));
    client
}

/// Any client can claim a client id, so that alone makes it neither a node nor the console.
pub(in crate::api) fn kind(broker: &Broker, connection: &Connection, client_id: &str) -> Kind {
    let session = &connection.state.session;
    let access = Access::new(&broker.administration.security, connection, &(), None);
    let may_be_node = || access.allows(|| Some(broker.image()), Operation::ClusterAction, Resource::Cluster);
    if connection.state.is_forwarded() {
        Kind::Kafka
    } else if session.acts_for_user() {
        match client_id {
            CONSOLE_CLIENT_ID => Kind::Console,
            DELIVERY_CLIENT_ID => Kind::Delivery,
            // A SQL query reads as a Kafka client does.
            SQL_CLIENT_ID => Kind::Kafka,
            _ => Kind::Http,
        }
    } else if session.is_node() || is_client_id_of_broker(client_id) && may_be_node() {
        Kind::Node
    } else {
        Kind::Kafka
    }
}
