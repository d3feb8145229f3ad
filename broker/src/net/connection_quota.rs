//! Limits the number and the rate of connections: in all, of a listener, and from an address (Kafka's `ConnectionQuotas`).
//!
//! At `max.connections` or `max.connection.creation.rate` the acceptors wait, as in Kafka; beyond
//! `max.connections.per.ip` a connection is closed at once. The listener for traffic between brokers waits for neither,
//! if clients have another listener. If it exceeds `max.connections`, the least recently used connections of the other
//! listeners are closed. The limits may change while connections run; those that exceed a lowered limit are closed in
//! the same way.
//!
//! A listener's own limits (KIP-402, KIP-612) hold in addition, also for the listener of brokers. They only make its
//! acceptor wait, and close no connection.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use slab::Slab;
use tokio::sync::Notify;
use tokio::time::Instant;
use weir_config::connection_limits::ConnectionLimits;

use super::address_rate::AddressRate;
use super::connection_use::ConnectionUse;
use super::creation_rate::{CreationRate, Next};

/// Counts of open connections, and their limits.
#[derive(Debug)]
pub struct ConnectionQuota {
    open: Mutex<Open>,
    /// Notified when there is room after there was none, and when the limits change.
    freed: Notify,
    /// Start of the clock for connections' last use.
    epoch: Instant,
    address_rate: OnceLock<Arc<dyn AddressRate>>,
}

#[derive(Debug, Default)]
struct Open {
    limits: ConnectionLimits,
    all: Count,
    by_listener: HashMap<Arc<str>, Count>,
    by_ip: HashMap<IpAddr, usize>,
    /// Connections that may have to make way for others.
    unprotected: Slab<Arc<ConnectionUse>>,
    /// Number of them that were told to end and have not ended yet.
    making_way: usize,
}

/// The connections of all listeners, or of one.
#[derive(Debug, Default)]
struct Count {
    open: usize,
    created: CreationRate,
}

/// One connection's share of the quota, given back when dropped.
#[derive(Debug)]
pub(super) struct ConnectionSlot {
    quota: Arc<ConnectionQuota>,
    listener: Arc<str>,
    ip: IpAddr,
    usage: Arc<ConnectionUse>,
    /// The connection's key in `unprotected`, if it may have to make way.
    unprotected: Option<usize>,
}

impl ConnectionSlot {
    /// The record of the connection's last use.
    pub(super) fn usage(&self) -> &Arc<ConnectionUse> {
        &self.usage
    }
}

/// The address has reached its limit of connections.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("too many connections from {ip} (max.connections.per.ip: {limit})")]
pub(super) struct TooManyFromAddress {
    ip: IpAddr,
    limit: usize,
}

impl Open {
    fn room(&self, listener: &str, is_protected: bool, now: Instant) -> Next {
        let next = |count: &Count, max, rate| {
            if count.open < max { count.created.next(rate, self.limits.creation_burst, now) } else { Next::Never }
        };
        let own = self.limits.of_listener(listener);
        let by_own = next(self.by_listener.get(listener).unwrap_or(&Count::default()), own.max, own.creation_rate);
        if is_protected { by_own } else { by_own.max(next(&self.all, self.limits.max, self.limits.creation_rate)) }
    }

    /// Ends the least recently used connections, as many as exceed the limit.
    fn close_excess(&mut self) {
        let excess = self.all.open.saturating_sub(self.making_way).saturating_sub(self.limits.max);
        if excess == 0 {
            return;
        }
        let staying = self.unprotected.iter().map(|(_, usage)| usage).filter(|usage| !usage.makes_way());
        let mut staying: Vec<_> = staying.collect();
        // The times change meanwhile, and a sort may panic if its keys change, so each time is read once.
        staying.sort_by_cached_key(|usage| usage.last_used());
        staying.truncate(excess);
        staying.iter().for_each(|usage| usage.make_way());
        self.making_way += staying.len();
    }
}

impl ConnectionQuota {
    pub(super) fn new(limits: ConnectionLimits) -> ConnectionQuota {
        let open = Mutex::new(Open { limits, ..Open::default() });
        ConnectionQuota { open, freed: Notify::new(), epoch: Instant::now(), address_rate: OnceLock::new() }
    }

    /// Limits the rate of connections by address too. Only the first call has an effect.
    pub fn limit_addresses(&self, rate: Arc<dyn AddressRate>) {
        let _ = self.address_rate.set(rate);
    }

    /// Counts a new connection against the rate of its address, unless it is protected. See [`AddressRate::admit`].
    pub(super) fn admit(&self, ip: IpAddr, is_protected: bool) -> Result<(), Duration> {
        self.address_rate.get().filter(|_| !is_protected).map_or(Ok(()), |rate| rate.admit(ip))
    }

    /// Applies new limits.
    pub fn set_limits(&self, limits: ConnectionLimits) {
        let mut open = self.open.lock();
        open.limits = limits;
        open.close_excess();
        drop(open);
        self.freed.notify_waiters();
    }

    /// Counts a new connection, once the limits allow one more. A protected connection waits only for the limits of its
    /// listener: others make way for it.
    pub(super) async fn enter(
        self: &Arc<Self>,
        listener: &Arc<str>,
        ip: IpAddr,
        is_protected: bool,
    ) -> Result<ConnectionSlot, TooManyFromAddress> {
        loop {
            let freed = self.freed.notified();
            let until = {
                let mut open = self.open.lock();
                match open.room(listener, is_protected, Instant::now()) {
                    Next::At(at) => Some(at),
                    Next::Never => None,
                    Next::Now => return self.count(&mut open, listener, ip.to_canonical(), is_protected),
                }
            };
            match until {
                // The loop checks again after a notification and after a timeout.
                Some(at) => {
                    let _ = tokio::time::timeout_at(at, freed).await;
                }
                None => freed.await,
            }
        }
    }

    fn count(
        self: &Arc<Self>,
        open: &mut Open,
        listener: &Arc<str>,
        ip: IpAddr,
        is_protected: bool,
    ) -> Result<ConnectionSlot, TooManyFromAddress> {
        let now = Instant::now();
        let Open { limits, all, by_listener, by_ip, unprotected, .. } = open;
        let of_listener = by_listener.entry(Arc::clone(listener)).or_default();
        of_listener.created.count(limits.of_listener(listener).creation_rate, now);
        if !is_protected {
            all.created.count(limits.creation_rate, now);
        }
        let limit = limits.overrides.get(&ip).copied().unwrap_or(limits.max_per_ip);
        let from_address = by_ip.entry(ip).or_default();
        if *from_address >= limit {
            if *from_address == 0 {
                by_ip.remove(&ip);
            }
            return Err(TooManyFromAddress { ip, limit });
        }
        *from_address += 1;
        all.open += 1;
        of_listener.open += 1;
        let usage = Arc::new(ConnectionUse::new(self.epoch, now));
        let unprotected = (!is_protected).then(|| unprotected.insert(Arc::clone(&usage)));
        open.close_excess();
        Ok(ConnectionSlot { quota: Arc::clone(self), listener: Arc::clone(listener), ip, usage, unprotected })
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        let mut open = self.quota.open.lock();
        let mut exhausted = open.all.open >= open.limits.max;
        open.all.open -= 1;
        let own_max = open.limits.of_listener(&self.listener).max;
        if let Some(of_listener) = open.by_listener.get_mut(&self.listener) {
            exhausted |= of_listener.open >= own_max;
            of_listener.open -= 1;
        }
        if let Some(from_address) = open.by_ip.get_mut(&self.ip) {
            *from_address -= 1;
            if *from_address == 0 {
                open.by_ip.remove(&self.ip);
            }
        }
        if let Some(key) = self.unprotected {
            open.unprotected.remove(key);
            open.making_way -= usize::from(self.usage.makes_way());
        }
        drop(open);
        if exhausted {
            // Wakes every waiting listener: a single one might have no connection left to accept.
            self.quota.freed.notify_waiters();
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_config::connection_limits::ListenerLimits;

    use super::*;

    fn ip(last: u8) -> IpAddr {
        IpAddr::from([10, 0, 0, last])
    }

    async fn enter(quota: &Arc<ConnectionQuota>, last: u8) -> Result<ConnectionSlot, TooManyFromAddress> {
        quota.enter(&"CLIENTS".into(), ip(last), false).await
    }

    fn limited(max: usize) -> ConnectionLimits {
        ConnectionLimits { max, ..ConnectionLimits::default() }
    }

    #[tokio::test]
    async fn each_address_has_its_limit_and_its_override() {
        let quota = Arc::new(ConnectionQuota::new(ConnectionLimits {
            max_per_ip: 2,
            overrides: HashMap::from([(ip(9), 0), (ip(8), 3)]),
            ..ConnectionLimits::default()
        }));
        let slots = [enter(&quota, 1).await.unwrap(), enter(&quota, 1).await.unwrap()];
        assert_eq!(enter(&quota, 1).await.unwrap_err(), TooManyFromAddress { ip: ip(1), limit: 2 });
        assert!(enter(&quota, 2).await.is_ok());
        assert!(enter(&quota, 9).await.is_err());
        drop(slots);
        assert!(enter(&quota, 1).await.is_ok());
        assert!(quota.open.lock().by_ip.is_empty());
    }

    #[tokio::test]
    async fn a_listener_waits_for_its_own_limits_even_if_it_is_protected() {
        let own = |max, creation_rate| vec![("clients".to_owned(), ListenerLimits { max, creation_rate })];
        let quota = Arc::new(ConnectionQuota::new(ConnectionLimits { listeners: own(1, 1000), ..limited(9) }));
        let room = |listener, is_protected| quota.open.lock().room(listener, is_protected, Instant::now());
        let first = enter(&quota, 1).await.unwrap();
        assert_eq!([room("CLIENTS", false), room("CLIENTS", true)], [Next::Never; 2]);
        assert_eq!(room("OTHER", false), Next::Now);
        let waiting = tokio::spawn({
            let quota = Arc::clone(&quota);
            async move { drop(enter(&quota, 2).await.unwrap()) }
        });
        tokio::task::yield_now().await;
        drop(first);
        waiting.await.unwrap();

        quota.set_limits(ConnectionLimits { listeners: own(9, 1), ..limited(9) });
        let began = Instant::now();
        for _ in 0..10 {
            enter(&quota, 1).await.unwrap();
        }
        let room = |listener, is_protected| quota.open.lock().room(listener, is_protected, began);
        assert!(matches!([room("CLIENTS", false), room("CLIENTS", true)], [Next::At(_), Next::At(_)]));
        assert_eq!(room("OTHER", true), Next::Now);
    }

    #[tokio::test]
    async fn raised_limits_let_in_who_waits() {
        let quota = Arc::new(ConnectionQuota::new(limited(0)));
        let waiting = tokio::spawn({
            let quota = Arc::clone(&quota);
            async move { enter(&quota, 1).await }
        });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        quota.set_limits(limited(1));
        waiting.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn everybody_who_waits_looks_when_there_is_room_again() {
        let quota = Arc::new(ConnectionQuota::new(limited(1)));
        let first = enter(&quota, 1).await.unwrap();
        let [one, other] = [2, 3].map(|last| {
            let quota = Arc::clone(&quota);
            tokio::spawn(async move { drop(enter(&quota, last).await.unwrap()) })
        });
        tokio::task::yield_now().await;
        drop(first);
        // The second enters when the first has left.
        one.await.unwrap();
        other.await.unwrap();
    }

    #[tokio::test]
    async fn the_least_recently_used_make_way_for_protected_ones_and_lowered_limits() {
        let quota = Arc::new(ConnectionQuota::new(limited(4)));
        let mut clients = Vec::new();
        for last in 1..=4 {
            clients.push(enter(&quota, last).await.unwrap());
        }
        let later = Instant::now() + Duration::from_secs(1);
        clients[0].usage().note(later);
        clients[2].usage().note(later);
        let made_way = |clients: &[ConnectionSlot]| clients.iter().map(|it| it.usage().makes_way()).collect::<Vec<_>>();
        let broker = quota.enter(&"BROKERS".into(), ip(9), true).await.unwrap();
        assert_eq!(made_way(&clients).iter().filter(|it| **it).count(), 1);
        assert!(!clients[0].usage().makes_way() && !clients[2].usage().makes_way());
        quota.set_limits(limited(3));
        assert_eq!(made_way(&clients), [false, true, false, true]);
        clients.retain(|client| !client.usage().makes_way());
        quota.set_limits(limited(1));
        assert_eq!(made_way(&clients), [true, true]);
        assert!(!broker.usage().makes_way());
        drop((clients, broker));
        let open = quota.open.lock();
        assert_eq!((open.all.open, open.making_way, open.unprotected.len()), (0, 0, 0));
    }
}
