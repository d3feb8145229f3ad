//! The partitions that a connection's fetches watch, from one request to the next.
//!
//! A fetcher asks for the same partitions again and again, and most of them have not changed. So they stay in the
//! purgatory while the connection lasts, and only those that were notified are read again. A request of a session leaves
//! the others out from the start: they *rest*. Some changes notify nobody, such as a new log start or a lost right. So
//! all partitions are read again after [`Terms::max_rest`].
//!
//! A leader knows of its followers only by their fetches. It hears of resting replicas through the session's [`Pulse`], and
//! they rest longer while that beats.

use std::sync::Arc;

use ahash::AHashSet;
use tokio::time::Instant;

use super::decide::Terms;
use crate::partition::PartitionKey;
use crate::partition::decide::Pulse;
use crate::partition::fetch_session::SessionRequest;
use crate::partition::purgatory::{Purgatory, Wake, Watch};

/// A watch of partitions that tells which of them were notified.
#[derive(Debug)]
pub(in crate::api) struct Watched {
    watch: Watch<PartitionKey>,
    keys: AHashSet<PartitionKey>,
    /// The id and epoch of the request that continues the session whose partitions these are.
    next_request: Option<(i32, i32)>,
    /// The arrival of the last request that read all partitions.
    all_read_at: Instant,
    /// For a follower: the pulse since that request.
    pulse: Option<Pulse>,
}

impl Watched {
    /// Continues `kept`, if it is in this purgatory.
    pub(super) fn resume(kept: Option<Box<Self>>, purgatory: &Arc<Purgatory<PartitionKey>>, now: Instant) -> Box<Self> {
        kept.filter(|kept| kept.watch.is_in(purgatory)).unwrap_or_else(|| {
            Box::new(Self {
                watch: purgatory.watch_each(),
                keys: AHashSet::new(),
                next_request: None,
                all_read_at: now,
                pulse: None,
            })
        })
    }

    /// Notes a request. Returns the time until which its session's partitions rest; `None` if all are to be read now.
    pub(super) fn on_request(&mut self, request: &SessionRequest, terms: &Terms) -> Option<Instant> {
        let continues = self.next_request.take() == Some((request.session_id, request.epoch)) && request.uses_topic_ids;
        // The follower may fetch a forgotten partition from another leader by now.
        if let Some(pulse) = self.pulse.as_ref().filter(|_| !request.forgotten.is_empty()) {
            pulse.stop();
        }
        let until = self.rest_ends(terms);
        if continues && terms.arrived_at < until {
            return Some(until);
        }
        self.all_read_at = terms.arrived_at;
        self.pulse = terms.is_follower.then(Pulse::default);
        None
    }

    /// The time from which a request reads all partitions again.
    pub(super) fn rest_ends(&self, terms: &Terms) -> Instant {
        let confirmed = if self.pulse.as_ref().is_none_or(Pulse::is_stopped) { 0 } else { self.keys.len() };
        self.all_read_at + terms.max_rest(confirmed)
    }

    /// The pulse of a follower's session.
    pub(super) fn pulse(&self) -> Option<&Pulse> {
        self.pulse.as_ref()
    }

    /// Notes that the request of this epoch was answered in a session. Returns `None` if the watch may not be kept.
    pub(super) fn after(mut self: Box<Self>, session: Option<(i32, i32)>) -> Option<Box<Self>> {
        self.next_request = session.map(|(id, epoch)| (id, epoch.wrapping_add(1)));
        self.watch.may_be_kept().then_some(self)
    }

    /// Watches these partitions too. A new one counts as notified: it may have changed since it was read.
    pub(super) fn add(&mut self, keys: impl Iterator<Item = PartitionKey>) {
        self.watch.add(keys.filter(|key| self.keys.insert(*key)));
    }

    /// Watches these partitions and no others.
    pub(super) fn set(&mut self, keys: impl Iterator<Item = PartitionKey> + Clone) {
        self.add(keys.clone());
        if self.keys.len() > keys.clone().count() {
            self.keys = keys.collect();
            self.watch.retain(|key| self.keys.contains(key));
        }
    }

    /// The partitions that were notified since the last call. Read them after it, never before.
    pub(super) fn take_notified(&mut self) -> AHashSet<PartitionKey> {
        self.watch.take_notified()
    }

    /// Sleeps until a partition is notified, or until `deadline`.
    pub(super) async fn wake(&mut self, deadline: Instant) -> Wake {
        self.watch.set_deadline(deadline);
        self.watch.wake().await
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::{PartitionIndex, TopicId};

    use super::*;
    use crate::api::records::fetch::decide::MAX_REST;
    use crate::security::Principal;

    fn request(session_id: i32, epoch: i32, uses_topic_ids: bool) -> SessionRequest {
        let (owner, partitions, forgotten) = (Principal::user("alice"), Vec::new(), Vec::new());
        SessionRequest { owner, session_id, epoch, uses_topic_ids, partitions, forgotten, woken: None }
    }

    fn terms(is_follower: bool, arrived_at: Instant) -> Terms {
        Terms { is_follower, min_bytes: 1, max_wait: MAX_REST, arrived_at }
    }

    #[test]
    fn a_follower_rests_long_until_it_forgets_a_partition_or_its_pulse_stops() {
        let (purgatory, start) = (Arc::new(Purgatory::new()), Instant::now());
        let rests = |is_follower, change: fn(&Watched, &mut SessionRequest)| {
            let mut watched = Watched::resume(None, &purgatory, start);
            watched.on_request(&request(7, 1, true), &terms(is_follower, start));
            watched.set((0..1_000).map(|index| (TopicId::nil(), PartitionIndex(index))));
            let (mut watched, mut next) = (watched.after(Some((7, 1))).unwrap(), request(7, 2, true));
            let pulse = watched.pulse.clone();
            change(&watched, &mut next);
            let rests = watched.on_request(&next, &terms(is_follower, start + MAX_REST * 10)).is_some();
            assert_eq!(rests, is_follower && pulse == watched.pulse);
            rests
        };
        assert!(rests(true, |_, _| ()));
        assert!(!rests(false, |_, _| ()));
        assert!(!rests(true, |watched, _| watched.pulse().unwrap().stop()));
        assert!(!rests(true, |_, next| next.forgotten.push(("".into(), TopicId::nil(), PartitionIndex(0)))));
    }

    #[test]
    fn partitions_rest_only_for_the_next_request_of_their_session_and_not_for_long() {
        let (purgatory, start) = (Arc::new(Purgatory::new()), Instant::now());
        let rest_ends = |request, at| {
            let answered = Watched::resume(None, &purgatory, start).after(Some((7, 1)));
            Watched::resume(answered, &purgatory, at).on_request(&request, &terms(false, at))
        };
        assert_eq!(rest_ends(request(7, 2, true), start + MAX_REST / 2), Some(start + MAX_REST));
        assert_eq!(rest_ends(request(7, 2, true), start + MAX_REST), None);
        for other in [request(8, 2, true), request(7, 3, true), request(7, 2, false)] {
            assert_eq!(rest_ends(other, start), None);
        }
    }
}
