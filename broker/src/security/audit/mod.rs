//! The audit log: who did what from where, and whether it was allowed, as one JSON object for each event.
//!
//! Never makes a request wait. Changes are all kept: while a destination is too far behind, they are refused instead
//! (`queue.rs`). Each other kind of event has a rate of its own, so that a flood of failed logins cannot hide a denial. An event
//! beyond that rate or beyond a queue is dropped and counted, and the next event of its kind says how many were.

mod file;
mod queue;
mod topic;

use std::cell::RefCell;
use std::hash::{BuildHasher, Hash};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use ahash::AHashSet;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;
use weir_protocol::ids::BrokerId;

use super::Operation;
use crate::process::troubles::Troubles;
pub use queue::Backlog;
use queue::Queue;
pub use topic::AuditTopic;

/// The most bytes of one text in an event. Clients choose these texts.
const MAX_TEXT_BYTES: usize = 512;
/// The most events that a connection remembers. At that number all are forgotten.
const MAX_SEEN: usize = 1024;

/// The kinds of event, as `audit.log.events` names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A login with SASL or a certificate, successful or not.
    Login,
    /// An operation that was denied; once for each connection, operation and resource.
    Denied,
    /// An allowed operation that changes the cluster, a topic or a group.
    Change,
    /// Any other allowed operation; once for each connection, operation and resource.
    Access,
    /// An action in the console, or a read of records there.
    Console,
}

impl Kind {
    /// Every kind, with its name.
    pub(crate) const ALL: [(Self, &str); 5] = [
        (Self::Login, "login"),
        (Self::Denied, "denied"),
        (Self::Change, "change"),
        (Self::Access, "access"),
        (Self::Console, "console"),
    ];

    /// The kind of a decision about `operation`.
    pub(crate) fn of(operation: Operation, is_allowed: bool) -> Self {
        use Operation::{Alter, AlterConfigs, Create, CreateTokens, Delete};
        match operation {
            _ if !is_allowed => Self::Denied,
            Create | Delete | Alter | AlterConfigs | CreateTokens => Self::Change,
            _ => Self::Access,
        }
    }
}

/// One event. Fields that are `None` are left out.
#[derive(Debug, Default)]
pub struct Event<'a> {
    pub is_allowed: bool,
    pub principal: Option<&'a str>,
    pub client: Option<SocketAddr>,
    pub listener: Option<&'a str>,
    pub client_id: Option<&'a str>,
    /// The API of the request, or the mechanism of the login.
    pub via: Option<&'a str>,
    pub operation: Option<&'a str>,
    pub resource_type: Option<&'a str>,
    pub resource: Option<&'a str>,
    /// The content of a change, or the cause of a failed login.
    pub detail: Option<&'a str>,
}

/// The audit log of one node. The default records nothing.
#[derive(Debug, Default)]
pub struct Audit {
    node: BrokerId,
    /// By the number of the kind; `None` for a kind that is not recorded.
    rates: [Option<Mutex<Rate>>; Kind::ALL.len()],
    max_events_per_second: u32,
    /// One for each destination.
    queues: Vec<Queue>,
    /// `audit.log.topic`.
    topic: Option<String>,
    /// Events that did not reach a destination.
    pub dropped: AtomicU64,
}

#[derive(Debug)]
struct Rate {
    second_began: Instant,
    events: u32,
    /// Events that were dropped since the last that was not.
    unreported: u64,
}

/// The settings of an audit log.
#[derive(Debug)]
pub(crate) struct AuditSettings {
    pub(crate) node: BrokerId,
    pub(crate) kinds: Vec<Kind>,
    pub(crate) max_events_per_second: u32,
    /// The file, and its largest size in bytes.
    pub(crate) file: Option<(std::path::PathBuf, u64)>,
    pub(crate) topic: Option<String>,
    /// False on a node that is only a controller: it guards the topic, and has no way to its partitions.
    pub(crate) writes_topic: bool,
}

impl Audit {
    /// Opens the file. Also returns the events for the topic, which the broker writes.
    pub(crate) fn open(settings: AuditSettings, troubles: &Troubles) -> std::io::Result<(Self, Option<Backlog>)> {
        let AuditSettings { node, kinds, max_events_per_second, file, topic, writes_topic } = settings;
        let (of_topic, events) =
            (topic.is_some() && writes_topic).then(|| Queue::new("audit.log.topic", troubles)).unzip();
        let mut queues = Vec::from_iter(of_topic);
        if let Some((path, max_bytes)) = file {
            let (queue, backlog) = Queue::new("audit.log.file", troubles);
            file::start(path, max_bytes, backlog)?;
            queues.push(queue);
        }
        let rate = || Mutex::new(Rate { second_began: Instant::now(), events: 0, unreported: 0 });
        let rates = Kind::ALL.map(|(kind, _)| (!queues.is_empty() && kinds.contains(&kind)).then(rate));
        Ok((Self { node, rates, max_events_per_second, queues, topic, dropped: AtomicU64::new(0) }, events))
    }

    /// Whether a change that is made now would be recorded, if changes are recorded at all.
    pub(crate) fn admits_changes(&self, is_super_user: impl Fn() -> bool) -> bool {
        !self.records(Kind::Change) || self.queues.iter().all(|queue| queue.has_room_for_changes(&is_super_user))
    }

    /// Whether events of this kind are recorded.
    pub(crate) fn records(&self, kind: Kind) -> bool {
        self.rates[kind as usize].is_some()
    }

    /// The topic of the events, which only nodes may change.
    pub fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    /// Records an event, or counts it as dropped.
    pub fn record(&self, kind: Kind, event: &Event<'_>) {
        let Some(rate) = &self.rates[kind as usize] else { return };
        let is_change = kind == Kind::Change;
        let per_second = if is_change { u32::MAX } else { self.max_events_per_second };
        let Some(unreported) = rate.lock().admit(per_second, Instant::now()) else {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        };
        let line = self.line(kind, event, unreported);
        let queued = self.queues.iter().filter(|queue| queue.push(line.clone(), is_change)).count();
        if queued < self.queues.len() {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            rate.lock().unreported += unreported + 1;
        }
    }

    /// Waits a moment for the destinations to store the events that are queued.
    pub fn flush(&self) {
        self.queues.iter().for_each(Queue::drain);
    }

    fn line(&self, kind: Kind, event: &Event<'_>, dropped_before: u64) -> Bytes {
        let (time, client) = (humantime::format_rfc3339_millis(SystemTime::now()), event.client);
        let address = client.map(|it| SocketAddr::new(it.ip().to_canonical(), it.port()).to_string());
        let texts = [
            ("principal", event.principal),
            ("client", address.as_deref()),
            ("listener", event.listener),
            ("client_id", event.client_id),
            ("via", event.via),
            ("operation", event.operation),
            ("resource_type", event.resource_type),
            ("resource", event.resource),
            ("detail", event.detail),
        ];
        let (kind, allowed) = (Kind::ALL[kind as usize].1, event.is_allowed);
        let mut line = format!(r#"{{"time":"{time}","node":{},"event":"{kind}","allowed":{allowed}"#, self.node);
        for (name, text) in texts.into_iter().filter_map(|(name, text)| Some((name, text?))) {
            let text = serde_json::Value::from(&text[..text.floor_char_boundary(MAX_TEXT_BYTES)]);
            line += &format!(r#","{name}":{text}"#);
        }
        if dropped_before > 0 {
            line += &format!(r#","dropped_before":{dropped_before}"#);
        }
        (line + "}").into()
    }
}

impl Rate {
    /// Counts an event. Returns the number of those dropped before it, or `None` if it is dropped itself.
    fn admit(&mut self, per_second: u32, now: Instant) -> Option<u64> {
        if now.duration_since(self.second_began) >= Duration::from_secs(1) {
            (self.second_began, self.events) = (now, 0);
        }
        if self.events >= per_second {
            self.unreported += 1;
            return None;
        }
        self.events += 1;
        Some(std::mem::take(&mut self.unreported))
    }
}

/// The events of one connection that are recorded only once.
#[derive(Debug, Default)]
pub(crate) struct Seen(RefCell<Option<Box<AHashSet<u64>>>>);

impl Seen {
    /// Forgets every event, because the connection has another principal now.
    pub(super) fn clear(&self) {
        self.0.take();
    }

    /// Notes an event. Returns whether it is new.
    pub(crate) fn is_new(&self, event: impl Hash) -> bool {
        let mut seen = self.0.borrow_mut();
        let seen = seen.get_or_insert_default();
        if seen.len() >= MAX_SEEN {
            seen.clear();
        }
        let hash = BuildHasher::hash_one(seen.hasher(), event);
        seen.insert(hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_one_kind_is_counted_and_no_change_is_dropped() {
        let (kinds, topic) = (vec![Kind::Login, Kind::Change], Some("audit".to_owned()));
        let settings =
            AuditSettings { node: BrokerId(3), kinds, max_events_per_second: 2, file: None, topic, writes_topic: true };
        let (audit, events) = Audit::open(settings, &Troubles::default()).unwrap();
        let name = format!("a\"\n{}", "é".repeat(1 << 20));
        for kind in [[Kind::Login; 4], [Kind::Access, Kind::Change, Kind::Change, Kind::Change]].concat() {
            audit.record(kind, &Event { resource: Some(&name), ..Event::default() });
        }
        audit.rates[Kind::Login as usize].as_ref().unwrap().lock().events = 0;
        audit.record(Kind::Login, &Event::default());
        let mut events = events.unwrap();
        let lines: Vec<Bytes> = std::iter::from_fn(|| events.lines.try_recv().ok()).collect();
        assert!(lines.iter().all(|line| line.len() < 1024 && !line.contains(&b'\n')));
        let events: Vec<serde_json::Value> = lines.iter().map(|line| serde_json::from_slice(line).unwrap()).collect();
        assert_eq!(
            events.iter().map(|it| &it["event"]).collect::<Vec<_>>(),
            ["login", "login", "change", "change", "change", "login"]
        );
        assert_eq!((&events[5]["dropped_before"], &events[5]["node"]), (&2.into(), &3.into()));
    }
}
