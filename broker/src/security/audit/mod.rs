//! The audit log: who did what from where, and whether it was allowed, as one JSON object for each event.
//!
//! Never makes a request wait. Each kind of event has a rate of its own, so that a flood of failed logins cannot hide a
//! change, and each destination has a queue of its own. An event beyond either is dropped and counted, and the next event
//! of its kind says how many were.

mod file;

use std::cell::RefCell;
use std::hash::{BuildHasher, Hash};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use ahash::AHashSet;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::time::Instant;
use weir_protocol::ids::BrokerId;

use super::Operation;
pub(crate) use file::AuditFile;

/// The most events that wait for one destination.
pub(crate) const MAX_QUEUED_EVENTS: usize = 16_384;
/// The most bytes of one text in an event. Clients choose these texts.
const MAX_TEXT_BYTES: usize = 512;
/// The most events that a connection remembers. At that number all are forgotten.
const MAX_SEEN: usize = 1024;

/// The kinds of event, as `audit.log.events` names them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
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
pub(crate) struct Event<'a> {
    pub(crate) is_allowed: bool,
    pub(crate) principal: Option<&'a str>,
    pub(crate) client: Option<SocketAddr>,
    pub(crate) listener: Option<&'a str>,
    pub(crate) client_id: Option<&'a str>,
    /// The API of the request, or the mechanism of the login.
    pub(crate) via: Option<&'a str>,
    pub(crate) operation: Option<&'a str>,
    pub(crate) resource_type: Option<&'a str>,
    pub(crate) resource: Option<&'a str>,
    /// The content of a change, or the cause of a failed login.
    pub(crate) detail: Option<&'a str>,
}

/// The audit log of one node. The default records nothing.
#[derive(Debug, Default)]
pub(crate) struct Audit {
    node: BrokerId,
    /// By the number of the kind; `None` for a kind that is not recorded.
    rates: [Option<Mutex<Rate>>; Kind::ALL.len()],
    max_events_per_second: u32,
    file: Option<AuditFile>,
    /// `audit.log.topic`.
    topic: Option<String>,
    topic_queue: Option<mpsc::Sender<Bytes>>,
    /// Events that did not reach a destination.
    pub(crate) dropped: Arc<AtomicU64>,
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
    pub(crate) fn open(settings: AuditSettings) -> std::io::Result<(Self, Option<mpsc::Receiver<Bytes>>)> {
        let AuditSettings { node, kinds, max_events_per_second, file, topic, writes_topic } = settings;
        let (topic_queue, events) = (topic.is_some() && writes_topic).then(|| mpsc::channel(MAX_QUEUED_EVENTS)).unzip();
        let has_destination = file.is_some() || topic_queue.is_some();
        let rate = || Mutex::new(Rate { second_began: Instant::now(), events: 0, unreported: 0 });
        let rates = Kind::ALL.map(|(kind, _)| (has_destination && kinds.contains(&kind)).then(rate));
        let dropped = Arc::new(AtomicU64::new(0));
        let file = file.map(|(path, max_bytes)| AuditFile::open(path, max_bytes, dropped.clone())).transpose()?;
        Ok((Self { node, rates, max_events_per_second, file, topic, topic_queue, dropped }, events))
    }

    /// Whether events of this kind are recorded.
    pub(crate) fn records(&self, kind: Kind) -> bool {
        self.rates[kind as usize].is_some()
    }

    /// The topic of the events, which only nodes may change.
    pub(crate) fn topic(&self) -> Option<&str> {
        self.topic.as_deref()
    }

    /// Records an event, or counts it as dropped.
    pub(crate) fn record(&self, kind: Kind, event: &Event<'_>) {
        let Some(rate) = &self.rates[kind as usize] else { return };
        // The controller limits the changes that are really made, and no flood of requests may hide one.
        let is_made = kind == Kind::Change && event.detail.is_some();
        let per_second = if is_made { u32::MAX } else { self.max_events_per_second };
        let Some(unreported) = rate.lock().admit(per_second, Instant::now()) else {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            return;
        };
        let line = self.line(kind, event, unreported);
        let in_file = self.file.as_ref().is_none_or(|file| file.append(line.clone()));
        let in_topic = self.topic_queue.as_ref().is_none_or(|queue| queue.try_send(line).is_ok());
        if !(in_file && in_topic) {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            rate.lock().unreported += unreported + 1;
        }
    }

    /// Waits a moment for the file to take the events that are queued.
    pub(crate) fn flush(&self) {
        self.file.iter().for_each(AuditFile::flush);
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
    fn a_flood_of_one_kind_is_counted_and_hides_no_other_kind() {
        let (kinds, topic) = (vec![Kind::Login, Kind::Change], Some("audit".to_owned()));
        let settings =
            AuditSettings { node: BrokerId(3), kinds, max_events_per_second: 2, file: None, topic, writes_topic: true };
        let (audit, events) = Audit::open(settings).unwrap();
        let name = format!("a\"\n{}", "é".repeat(1 << 20));
        for kind in [Kind::Login, Kind::Login, Kind::Login, Kind::Login, Kind::Access, Kind::Change] {
            audit.record(kind, &Event { resource: Some(&name), ..Event::default() });
        }
        audit.rates[Kind::Login as usize].as_ref().unwrap().lock().events = 0;
        audit.record(Kind::Login, &Event::default());
        let mut events = events.unwrap();
        let lines: Vec<Bytes> = std::iter::from_fn(|| events.try_recv().ok()).collect();
        assert!(lines.iter().all(|line| line.len() < 1024 && !line.contains(&b'\n')));
        let events: Vec<serde_json::Value> = lines.iter().map(|line| serde_json::from_slice(line).unwrap()).collect();
        assert_eq!(events.iter().map(|it| &it["event"]).collect::<Vec<_>>(), ["login", "login", "change", "login"]);
        assert_eq!((&events[3]["dropped_before"], &events[3]["node"]), (&2.into(), &3.into()));
    }
}
