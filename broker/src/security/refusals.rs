//! The last refusals of this node, in memory. A repeated one is counted, and allocates nothing.

use std::collections::VecDeque;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::net::IpAddr;

use parking_lot::Mutex;
use weir_private::refusals::{CUT_MARK, Cause, Denial, Refusal};
use weir_protocol::error_code::ErrorCode;

use super::{Operation, Resource};

/// The most refusals. A further one replaces the oldest.
const MAX_REFUSALS: usize = 256;
/// A user with this many in a full list replaces its own oldest, so that its flood hides few refusals of others.
const FAIR_SHARE: usize = 16;
/// The most bytes of a name that a client has chosen. The name of any topic fits.
const MAX_NAME_BYTES: usize = 250;
const MAX_REASON_BYTES: usize = 600;

/// The facts that two refusals must share to count as one.
#[derive(Clone, Copy, Hash)]
pub(crate) struct Incident<'a> {
    pub(crate) user: Option<&'a str>,
    pub(crate) client_id: Option<&'a str>,
    pub(crate) host: IpAddr,
    pub(crate) fault: Fault<'a>,
}

/// The borrowed form of a [`Cause`].
#[derive(Clone, Copy, Hash)]
pub(crate) enum Fault<'a> {
    Acl(Operation, Resource<'a>),
    Login { reason: &'a str },
    Schema { topic: &'a str, subject: &'a str, reason: &'a str },
    Produce { topic: &'a str, code: ErrorCode, reason: Wording<'a> },
}

/// A text that is hashed without its numbers, so that batches with other sizes, times or CRCs count as one refusal.
#[derive(Clone, Copy)]
pub(crate) struct Wording<'a>(pub(crate) &'a str);

impl Hash for Wording<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        for word in self.0.split(' ').filter(|word| !word.contains(char::is_numeric)) {
            word.hash(state);
        }
    }
}

#[derive(Debug, Default)]
pub struct RecentRefusals {
    hasher: ahash::RandomState,
    /// The latest first.
    entries: Mutex<VecDeque<Entry>>,
}

#[derive(Debug)]
struct Entry {
    incident_hash: u64,
    user_hash: u64,
    refusal: Box<Refusal>,
}

impl RecentRefusals {
    /// Notes a refusal. `via` is the API of the request, or the mechanism of the login.
    pub(crate) fn note(&self, incident: Incident<'_>, via: fmt::Arguments<'_>, now_ms: i64) {
        let (incident_hash, user_hash) = (self.hasher.hash_one(incident), self.hasher.hash_one(incident.user));
        let mut entries = self.entries.lock();
        let known = entries.iter().position(|it| it.incident_hash == incident_hash).and_then(|at| entries.remove(at));
        let mut refusal = known.map_or_else(|| Box::new(incident.uncounted(via, now_ms)), |entry| entry.refusal);
        (refusal.count, refusal.last_ms) = (refusal.count + 1, now_ms);
        if entries.len() == MAX_REFUSALS {
            let own = (0..MAX_REFUSALS).filter(|at| entries[*at].user_hash == user_hash);
            let replaced = own.skip(FAIR_SHARE - 1).last().unwrap_or(MAX_REFUSALS - 1);
            entries.remove(replaced);
        }
        entries.push_front(Entry { incident_hash, user_hash, refusal });
    }

    /// The refusals, the latest first.
    pub fn list(&self) -> Vec<Refusal> {
        self.entries.lock().iter().map(|entry| Refusal::clone(&entry.refusal)).collect()
    }
}

impl Incident<'_> {
    fn uncounted(self, via: fmt::Arguments<'_>, now_ms: i64) -> Refusal {
        let cause = match self.fault {
            Fault::Acl(operation, resource) => {
                let (resource_type, name) = (resource.resource_type(), resource.name().map(kept_name));
                Cause::Acl(Denial { operation, resource_type, name, is_hidden: false, standing: None })
            }
            Fault::Login { reason } => Cause::Login { reason: cut(reason, MAX_REASON_BYTES) },
            Fault::Schema { topic, subject, reason } => {
                let [subject, reason] = [subject, reason].map(|it| cut(it, MAX_REASON_BYTES));
                Cause::Schema { topic: topic.to_owned(), subject, reason }
            }
            Fault::Produce { topic, code, reason } => {
                let (error, reason) = (code.name().to_owned(), cut(reason.0, MAX_REASON_BYTES));
                Cause::Produce { topic: kept_name(topic), error, reason }
            }
        };
        // The user's name decides who sees the refusal, so it stays whole.
        let (user, client_id) = (self.user.map(str::to_owned), self.client_id.map(kept_name));
        let (host, via) = (self.host.to_canonical(), via.to_string());
        Refusal { user, client_id, host, via, cause, count: 0, first_ms: now_ms, last_ms: now_ms }
    }
}

/// The part of a client's name for something that is kept in memory.
pub(crate) fn kept_name(name: &str) -> String {
    cut(name, MAX_NAME_BYTES)
}

fn cut(text: &str, max_bytes: usize) -> String {
    let head = &text[..text.floor_char_boundary(max_bytes)];
    if head.len() < text.len() { format!("{head}{CUT_MARK}") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deny(refusals: &RecentRefusals, user: &str, group: &str, now_ms: i64) {
        let fault = Fault::Acl(Operation::Read, Resource::Group(group));
        let incident = Incident { user: Some(user), client_id: None, host: [127, 0, 0, 1].into(), fault };
        refusals.note(incident, format_args!("JoinGroup"), now_ms);
    }

    #[test]
    fn a_repeated_refusal_is_counted_and_becomes_the_latest() {
        let refusals = RecentRefusals::default();
        (1..).zip(["a", "b", "a"]).for_each(|(now_ms, group)| deny(&refusals, "alice", group, now_ms));
        let counts = Vec::from_iter(refusals.list().iter().map(|it| (it.count, it.first_ms, it.last_ms)));
        assert_eq!(counts, [(2, 1, 3), (1, 2, 2)]);
    }

    #[test]
    fn the_flood_of_one_user_is_bounded_and_hides_no_other() {
        let refusals = RecentRefusals::default();
        deny(&refusals, "alice", "a", 0);
        (0..1000).for_each(|number| deny(&refusals, "bob", &format!("{number:é<2000}"), 1));
        let list = refusals.list();
        assert_eq!((list.len(), list[MAX_REFUSALS - 1].user.as_deref()), (MAX_REFUSALS, Some("alice")));
        assert!(format!("{:?}", list[0]).len() < 1000);
    }
}
