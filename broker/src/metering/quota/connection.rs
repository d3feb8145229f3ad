//! The accounts that one connection uses. They are those of its last request's user and client id; a fetch that waits
//! keeps its own.

use std::cell::{Cell, OnceCell, Ref, RefCell};
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use weir_controller::quota::{Account, throttle_time_ms};
use weir_protocol::quota::QuotaKey;

use super::{NO_QUOTAS, Quotas};
use crate::metering::limits::Tenancy;

/// The quotas of users and client ids, in the order of their declaration.
const KEYS: [QuotaKey; 4] = [
    QuotaKey::ProducerByteRate,
    QuotaKey::ConsumerByteRate,
    QuotaKey::RequestPercentage,
    QuotaKey::ControllerMutationRate,
];

/// A connection's place for its accounts.
#[derive(Debug, Default)]
pub(crate) struct ConnectionAccounts {
    /// The generation of the quotas by which `client` was found.
    generation: Cell<u64>,
    client: RefCell<Option<Rc<ClientAccounts>>>,
    /// Set by a client's first request in serverless mode.
    pub(crate) tenancy: OnceCell<Box<Tenancy>>,
}

/// The accounts of a user and a client id.
#[derive(Debug)]
pub(crate) struct ClientAccounts {
    pub(crate) user: Box<str>,
    pub(crate) client_id: Box<str>,
    /// In the order of [`KEYS`].
    accounts: [Option<Account>; KEYS.len()],
    /// Whether the last request counts against `request_percentage`.
    is_timed: Cell<bool>,
    /// Whether the time of the connection's current turn does: if the last request before it or any in it does.
    is_turn_timed: Cell<bool>,
}

impl ConnectionAccounts {
    /// Whether the cluster has no quotas, and had none at the connection's last request.
    pub(crate) fn is_unused(&self, quotas: &Quotas) -> bool {
        (self.generation.get() | quotas.generation.load(Ordering::Relaxed)) == NO_QUOTAS
    }

    /// Makes the accounts those of this client, under the current quotas.
    pub(crate) fn update(&self, quotas: &Quotas, (user, client_id): (&str, &str), now: Instant) {
        let is_same = |it: Ref<'_, ClientAccounts>| *it.user == *user && *it.client_id == *client_id;
        if self.generation.get() == quotas.generation.load(Ordering::Relaxed) && self.get().is_some_and(is_same) {
            return;
        }
        let mut all = quotas.accounts.lock();
        self.generation.set(quotas.generation.load(Ordering::Relaxed));
        let accounts = all.of_client(KEYS, (user, client_id), quotas.nanos(now));
        drop(all);
        let is_turn_timed = Cell::new(self.get().is_some_and(|it| it.is_turn_timed.get()));
        let (user, client_id) = (user.into(), client_id.into());
        let client = ClientAccounts { user, client_id, accounts, is_timed: Cell::new(false), is_turn_timed };
        self.client.replace((self.generation.get() != NO_QUOTAS).then(|| Rc::new(client)));
    }

    /// Leaves the connection without accounts until its next request.
    pub(crate) fn clear(&self) {
        self.client.take();
    }

    /// The accounts; `None` in a cluster without quotas.
    pub(crate) fn get(&self) -> Option<Ref<'_, ClientAccounts>> {
        Ref::filter_map(self.client.borrow(), Option::as_deref).ok()
    }

    /// The same, for a request that is charged after later ones have begun.
    pub(crate) fn keep(&self) -> Option<Rc<ClientAccounts>> {
        self.client.borrow().clone()
    }
}

impl ClientAccounts {
    /// The account for a quota, if the client has that quota.
    pub(crate) fn account(&self, key: QuotaKey) -> Option<&Account> {
        self.accounts.get(key as usize)?.as_ref()
    }

    /// Notes whether the request that begins counts against `request_percentage`.
    pub(crate) fn begin_request(&self, is_timed: bool) {
        self.is_timed.set(is_timed);
        self.is_turn_timed.set(self.is_turn_timed.get() || is_timed);
    }

    /// Charges the time of a turn of the connection, which ends now.
    pub(crate) fn end_turn(&self, quotas: &Quotas, began: Instant) {
        if self.is_turn_timed.replace(self.is_timed.get()) && self.account(QuotaKey::RequestPercentage).is_some() {
            let now = Instant::now();
            self.charge(quotas, QuotaKey::RequestPercentage, (now - began).as_secs_f64(), now);
        }
    }

    /// Charges a use. Returns the debt, as a throttle time.
    pub(crate) fn charge(&self, quotas: &Quotas, key: QuotaKey, amount: f64, now: Instant) -> i32 {
        self.account(key).map_or(0, |account| throttle_time_ms(account.charge(amount, quotas.nanos(now))))
    }

    /// The time for which a quota makes the client wait. As in Kafka, that of `request_percentage` is one sample at most.
    pub(crate) fn throttle_time_ms(&self, quotas: &Quotas, key: QuotaKey, now: Instant) -> i32 {
        let Some(account) = self.account(key) else { return 0 };
        let debt = account.debt(quotas.nanos(now));
        match key {
            QuotaKey::RequestPercentage if !self.is_timed.get() => 0,
            QuotaKey::RequestPercentage => throttle_time_ms(debt.min(quotas.sample)),
            _ => throttle_time_ms(debt),
        }
    }

    /// The most bytes of records for a fetch: those that the quota has left, or else those of one sample.
    pub(crate) fn max_fetch_bytes(&self, quotas: &Quotas) -> Option<usize> {
        let account = self.account(QuotaKey::ConsumerByteRate)?;
        let of_sample = account.per_second() * quotas.sample.as_secs_f64();
        Some(account.allowance(quotas.nanos(Instant::now())).max(of_sample) as usize)
    }
}
