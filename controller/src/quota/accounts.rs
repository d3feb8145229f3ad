//! Finds the quota that applies to a client, and the account that it shares with other clients.
//!
//! For each key the first entity of [`PRECEDENCE`] that has a quota applies, as in Kafka. Clients share an account if
//! they agree in the entity's types: a default user's quota gives each user an account, for all its client ids.
//!
//! Clients choose their ids, so the accounts that defaults open are bounded. Beyond [`MAX_ACCOUNTS`], the new client ids
//! of a user share one account. Beyond [`MAX_ACCOUNTS_OF_USERS`], all new clients of a quota do.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use weir_protocol::quota::{CLIENT_ID, IP, QuotaEntity, QuotaKey, USER, entity_address};

use super::{Ledger, Limit, Meter};
use crate::image::ClientQuotas;

/// The most accounts with which a default opens one for another client id or address.
const MAX_ACCOUNTS: usize = 50_000;
/// The most accounts with which a default opens one for another user.
const MAX_ACCOUNTS_OF_USERS: usize = 60_000;
/// The most bytes of a name that an account keeps.
const MAX_NAME_BYTES: usize = 128;
/// The most debt that many requests pile up. Only clients that connect again instead of waiting reach it.
const MAX_DEBT: Duration = Duration::from_secs(300);

/// The part that a type has in an entity.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Named,
    Default,
    Absent,
}

/// The entities that can apply to a client, as user and client id, the most specific first.
const PRECEDENCE: [(Part, Part); 8] = [
    (Part::Named, Part::Named),
    (Part::Named, Part::Default),
    (Part::Named, Part::Absent),
    (Part::Default, Part::Named),
    (Part::Default, Part::Default),
    (Part::Default, Part::Absent),
    (Part::Absent, Part::Named),
    (Part::Absent, Part::Default),
];

/// `quota.window.num` and `quota.window.size.seconds`, or their counterparts for mutations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuotaWindow {
    /// Number of samples.
    pub samples: u32,
    /// Length of a sample.
    pub sample: Duration,
}

impl Default for QuotaWindow {
    fn default() -> Self {
        Self { samples: 11, sample: Duration::from_secs(1) }
    }
}

impl QuotaWindow {
    /// The limit for a quota. The bursts are those that Kafka's samples and its token bucket allow.
    fn limit(self, key: QuotaKey, value: f64) -> Limit {
        let burst = self.sample.saturating_mul(self.samples.saturating_sub(1).max(1));
        match key {
            QuotaKey::ControllerMutationRate => Limit::new(value, self.sample.saturating_mul(self.samples), MAX_DEBT),
            // Its clients wait for one sample at most, so they would never pay a larger debt off.
            QuotaKey::RequestPercentage => Limit::new(value / 100.0, burst, burst),
            _ => Limit::new(value, burst, MAX_DEBT),
        }
    }
}

/// The quota and the clients of an account.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AccountKey {
    /// The quota's key.
    pub quota: QuotaKey,
    entity: Arc<QuotaEntity>,
    /// The clients' user; `None` if they need not agree in it.
    pub user: Option<Box<str>>,
    /// Their client id or, for connections, their address; `None` if they need not agree in it.
    pub client: Option<Box<str>>,
}

#[derive(Debug, Default)]
struct Usage {
    meter: Meter,
    throttled_ms: AtomicU64,
}

impl AsRef<Meter> for Usage {
    fn as_ref(&self) -> &Meter {
        &self.meter
    }
}

/// A client's access to an account. It is out of date once the quotas change.
///
/// Amounts are bytes, seconds of a thread's time, mutations or connections.
#[derive(Clone, Debug)]
pub struct Account {
    usage: Arc<Usage>,
    limit: Limit,
}

impl Account {
    /// See [`Meter::charge`].
    pub fn charge(&self, amount: f64, now_ns: u64) -> Duration {
        self.usage.meter.charge(&self.limit, amount, now_ns)
    }

    /// See [`Meter::debt`].
    pub fn debt(&self, now_ns: u64) -> Duration {
        self.usage.meter.debt(&self.limit, now_ns)
    }

    /// See [`Meter::allowance`].
    pub fn allowance(&self, now_ns: u64) -> f64 {
        self.usage.meter.allowance(&self.limit, now_ns)
    }

    /// The amount per second.
    pub fn per_second(&self) -> f64 {
        self.limit.per_second()
    }

    /// Notes that a client was told to wait.
    pub fn note_throttle(&self, throttle_time_ms: u32) {
        self.usage.throttled_ms.fetch_add(throttle_time_ms.into(), Ordering::Relaxed);
    }
}

/// A debt as `throttle_time_ms`. It is rounded up, so that the debt is paid when the time is over.
pub fn throttle_time_ms(debt: Duration) -> i32 {
    i32::try_from(debt.as_nanos().div_ceil(1_000_000)).unwrap_or(i32::MAX)
}

/// The accounts of all clients of a node.
#[derive(Debug, Default)]
pub struct Accounts {
    window: QuotaWindow,
    quotas: ClientQuotas,
    /// The entities that name an address, which has many spellings.
    addresses: HashMap<IpAddr, Arc<QuotaEntity>>,
    ledger: Ledger<AccountKey, Usage>,
    overflows: u64,
}

impl Accounts {
    /// Accounts without any quota.
    pub fn new(window: QuotaWindow) -> Self {
        Self { window, ..Self::default() }
    }

    /// Applies the current quotas. The accounts of removed ones are closed, with their debts.
    pub fn set_quotas(&mut self, quotas: &ClientQuotas, now_ns: u64) {
        if self.quotas == *quotas {
            return;
        }
        let (before, window) = (std::mem::replace(&mut self.quotas, quotas.clone()), self.window);
        self.ledger.retain(|key, usage| {
            let limit = |quotas: &ClientQuotas| {
                quotas.get(&key.entity, key.quota.name()).map(|(_, value)| window.limit(key.quota, value.get()))
            };
            let Some((before, after)) = limit(&before).zip(limit(quotas)) else { return false };
            usage.meter.change_limit(&before, &after, now_ns);
            true
        });
        let address = |entity: &Arc<QuotaEntity>| Some((entity_address(entity.name_of(IP)??)?, entity.clone()));
        self.addresses = quotas.iter().filter_map(|(entity, _)| address(entity)).collect();
    }

    /// A client's accounts for these quotas; `None` for each that does not limit it.
    pub fn of_client<const N: usize>(
        &mut self,
        quotas: [QuotaKey; N],
        (user, client_id): (&str, &str),
        now_ns: u64,
    ) -> [Option<Account>; N] {
        let candidates = PRECEDENCE.map(|(of_user, of_client)| {
            let parts = [(USER, of_user, user), (CLIENT_ID, of_client, client_id)].into_iter();
            let parts = parts.filter(|(_, part, _)| *part != Part::Absent);
            parts.map(|(kind, part, name)| (kind, (part == Part::Named).then_some(name))).collect::<QuotaEntity>()
        });
        quotas.map(|quota| {
            let (entity, value) = candidates.iter().find_map(|entity| self.quotas.get(entity, quota.name()))?;
            let user = entity.name_of(USER).map(|_| bounded(user));
            let client = entity.name_of(CLIENT_ID).map(|_| bounded(client_id));
            let key = AccountKey { quota, entity: entity.clone(), user, client };
            self.open(key, value.get(), now_ns)
        })
    }

    /// The account for the connections from an address, if a quota limits them.
    pub fn of_address(&mut self, address: IpAddr, now_ns: u64) -> Option<Account> {
        let (quota, address) = (QuotaKey::ConnectionCreationRate, address.to_canonical());
        let named = self.addresses.get(&address).and_then(|entity| self.quotas.get(entity, quota.name()));
        let (entity, value) = named.or_else(|| self.quotas.get(&QuotaEntity::from_iter([(IP, None)]), quota.name()))?;
        let key = AccountKey { quota, entity: entity.clone(), user: None, client: Some(address.to_string().into()) };
        self.open(key, value.get(), now_ns)
    }

    /// Every account, with the time in milliseconds that its clients were told to wait.
    pub fn throttle_times(&self) -> impl ExactSizeIterator<Item = (&AccountKey, u64)> {
        self.ledger.entries().map(|(key, usage)| (key, usage.throttled_ms.load(Ordering::Relaxed)))
    }

    /// Number of times that a client got a shared account for lack of room.
    pub fn overflows(&self) -> u64 {
        self.overflows
    }

    fn open(&mut self, key: AccountKey, value: f64, now_ns: u64) -> Option<Account> {
        let limit = self.window.limit(key.quota, value);
        let is_default = |kind| key.entity.name_of(kind) == Some(None);
        let max_of_users = if is_default(USER) { MAX_ACCOUNTS_OF_USERS } else { usize::MAX };
        let is_default_client = is_default(CLIENT_ID) || is_default(IP);
        let max = if is_default_client { MAX_ACCOUNTS } else { max_of_users };
        let usage = self.ledger.open(key.clone(), max, now_ns).or_else(|| {
            self.overflows += 1;
            let of_user = AccountKey { client: key.client.filter(|_| !is_default_client), ..key };
            let shared = AccountKey { user: None, ..of_user.clone() };
            self.ledger.open(of_user, max_of_users, now_ns).or_else(|| self.ledger.open(shared, usize::MAX, now_ns))
        })?;
        Some(Account { usage, limit })
    }
}

/// A name, or the beginning of a long one and a hash of all of it.
fn bounded(name: &str) -> Box<str> {
    if name.len() <= MAX_NAME_BYTES {
        return name.into();
    }
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    let end = (0..=MAX_NAME_BYTES).rfind(|end| name.is_char_boundary(*end)).unwrap_or(0);
    format!("{}...{:016x}", &name[..end], hasher.finish()).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::MetadataImage;
    use crate::record::ClientQuotaRecord;

    const PRODUCE: QuotaKey = QuotaKey::ProducerByteRate;
    const SECOND_NS: u64 = 1_000_000_000;

    #[derive(Default)]
    struct Node {
        image: MetadataImage,
        accounts: Accounts,
    }

    impl Node {
        fn set(&mut self, entity: &[(&str, Option<&str>)], key: QuotaKey, value: Option<f64>) {
            let (entity, value) = (entity.iter().copied().collect(), value.map(Into::into));
            self.image.apply(&ClientQuotaRecord { entity, key: key.name().into(), value }.into()).unwrap();
            self.accounts.set_quotas(self.image.client_quotas(), 0);
        }

        fn account(&mut self, user: &str, client_id: &str, now_ns: u64) -> Option<Account> {
            let [account] = self.accounts.of_client([PRODUCE], (user, client_id), now_ns);
            account
        }

        fn share(&mut self, one: (&str, &str), other: (&str, &str)) -> bool {
            let [one, other] = [one, other].map(|(user, client_id)| self.account(user, client_id, 0).unwrap());
            Arc::ptr_eq(&one.usage, &other.usage)
        }
    }

    #[test]
    fn the_most_specific_entity_applies_and_decides_who_shares_the_account() {
        let (alice, any_user) = ((USER, Some("alice")), (USER, None));
        let (app, any_id) = ((CLIENT_ID, Some("app")), (CLIENT_ID, None));
        let entities: [&[_]; 8] = [
            &[alice, app],
            &[alice, any_id],
            &[alice],
            &[any_user, app],
            &[any_user, any_id],
            &[any_user],
            &[app],
            &[any_id],
        ];
        let mut node = Node::default();
        for (rank, entity) in entities.iter().enumerate() {
            node.set(entity, PRODUCE, Some(rank as f64 + 1.0));
        }
        node.set(&[alice, app], QuotaKey::ConsumerByteRate, Some(99.0));
        for (rank, entity) in entities.iter().enumerate() {
            assert_eq!(node.account("alice", "app", 0).unwrap().per_second(), rank as f64 + 1.0);
            assert_eq!(node.share(("alice", "app"), ("alice", "other")), [2, 5].contains(&rank), "{entity:?}");
            assert_eq!(node.share(("alice", "app"), ("bob", "app")), rank >= 6, "{entity:?}");
            node.set(entity, PRODUCE, None);
        }
        assert!(node.account("alice", "app", 0).is_none());
    }

    #[test]
    fn a_debt_outlives_its_connection_and_other_changes_but_not_its_quota() {
        let mut node = Node::default();
        node.set(&[(CLIENT_ID, None)], PRODUCE, Some(10.0));
        node.account("alice", "", 0).unwrap().charge(400.0, 0);
        node.set(&[(USER, Some("bob"))], PRODUCE, Some(1.0));
        assert_eq!(node.account("alice", "", 0).unwrap().debt(0), Duration::from_secs(30));
        node.set(&[(CLIENT_ID, None)], PRODUCE, Some(20.0));
        assert_eq!(node.account("alice", "", 0).unwrap().debt(0), Duration::from_secs(10));
        node.set(&[(CLIENT_ID, None)], PRODUCE, None);
        node.set(&[(CLIENT_ID, None)], PRODUCE, Some(20.0));
        assert_eq!(node.account("alice", "", 0).unwrap().debt(0), Duration::ZERO);
    }

    #[test]
    fn invented_client_ids_end_in_one_account_of_their_user_and_are_forgotten_when_idle() {
        let mut node = Node::default();
        node.set(&[(USER, None), (CLIENT_ID, None)], PRODUCE, Some(1.0));
        let held = node.account("alice", "held", 0).unwrap();
        node.account("alice", "in debt", 0).unwrap().charge(100.0, 0);
        for id in 0..MAX_ACCOUNTS + 100 {
            node.account("mallory", &id.to_string(), 0).unwrap().charge(1.0, 0);
        }
        assert_eq!((node.accounts.throttle_times().len(), node.accounts.overflows()), (MAX_ACCOUNTS + 1, 102));
        assert!(node.share(("mallory", "a"), ("mallory", "b")) && !node.share(("mallory", "a"), ("bob", "a")));
        node.account("bob", "later", 2 * SECOND_NS);
        assert_eq!(node.accounts.throttle_times().len(), 4, "one held, two in debt and a new one");
        assert!(Arc::ptr_eq(&held.usage, &node.account("alice", "held", 2 * SECOND_NS).unwrap().usage));
    }

    #[test]
    fn idle_accounts_are_forgotten_although_other_quotas_keep_changing() {
        let mut node = Node::default();
        node.set(&[(CLIENT_ID, None)], PRODUCE, Some(1000.0));
        for client in 1..=2_000 {
            node.account("alice", &client.to_string(), client * SECOND_NS);
            node.set(&[(USER, Some("bob"))], PRODUCE, Some(client as f64));
        }
        assert!(node.accounts.throttle_times().len() < 1_000);
    }

    #[test]
    fn long_names_stay_apart_in_little_memory() {
        let [one, other] = ["a", "b"].map(|end| bounded(&format!("x{}{end}", "é".repeat(16_000))));
        assert!(one != other && one.len() < 2 * MAX_NAME_BYTES);
    }

    #[test]
    fn an_address_has_its_own_quota_in_any_spelling_or_else_the_default() {
        let mut node = Node::default();
        node.set(&[(IP, Some("[0:0:0:0:0:0:0:1]"))], QuotaKey::ConnectionCreationRate, Some(1.0));
        node.set(&[(IP, Some("127.0.0.2"))], QuotaKey::ConnectionCreationRate, Some(2.0));
        let rates = |node: &mut Node| {
            ["::1", "::ffff:127.0.0.2", "127.0.0.3"]
                .map(|address| node.accounts.of_address(address.parse().unwrap(), 0).map(|it| it.per_second()))
        };
        assert_eq!(rates(&mut node), [Some(1.0), Some(2.0), None]);
        node.set(&[(IP, None)], QuotaKey::ConnectionCreationRate, Some(3.0));
        assert_eq!(rates(&mut node), [Some(1.0), Some(2.0), Some(3.0)]);
    }

    #[test]
    fn the_window_sets_the_burst() {
        let burst = |samples, key| {
            Meter::default().allowance(&QuotaWindow { samples, sample: Duration::from_secs(2) }.limit(key, 50.0), 0)
        };
        assert_eq!([burst(4, PRODUCE), burst(1, PRODUCE)], [300.0, 100.0]);
        assert_eq!([burst(4, QuotaKey::ControllerMutationRate), burst(4, QuotaKey::RequestPercentage)], [400.0, 3.0]);
    }
}
