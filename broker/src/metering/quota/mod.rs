//! Enforces client quotas on a node (KIP-13, KIP-124, KIP-219, KIP-612).
//!
//! The shell of `weir_controller::quota`: it has the clock, the lock and the counters. Each connection keeps its
//! accounts (`connection`), so a request takes the lock only after the quotas, its user or its client id have changed.
//! Mutations are counted by the active controller. The limits of serverless mode are in `crate::metering::limits`.

mod connection;

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use weir_config::{Key, Settings, key};
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_controller::quota::{Account, Accounts, QuotaWindow, throttle_time_ms};
use weir_protocol::ids::BrokerId;
use weir_protocol::quota::QuotaKey;
use weir_quorum::{Controller, MetadataPublisher};

use crate::metering::limits::Limits;
use crate::net::AddressRate;
pub(crate) use connection::{ClientAccounts, ConnectionAccounts};

/// The generation of a cluster without quotas that is not in serverless mode.
const NO_QUOTAS: u64 = 0;

/// The quotas of a node's clients.
#[derive(Debug)]
pub struct Quotas {
    /// Names the current quotas, or is [`NO_QUOTAS`]. It changes only under the lock of `accounts`.
    generation: AtomicU64,
    /// Number of changes, from which generations are taken.
    changes: AtomicU64,
    accounts: Mutex<Accounts>,
    /// `quota.window.size.seconds`.
    sample: Duration,
    epoch: Instant,
    /// By key.
    throttles: [Throttles; QuotaKey::ALL.len()],
    /// The limits, in serverless mode.
    pub limits: Option<Arc<Limits>>,
}

/// The waits that one kind of quota has caused.
#[derive(Debug, Default)]
pub struct Throttles {
    pub count: AtomicU64,
    pub time_ms: AtomicU64,
}

/// The window with this number of samples, of so many seconds each.
pub fn window(settings: &Settings, samples: Key<u32>, seconds: Key<u64>) -> QuotaWindow {
    QuotaWindow { samples: settings.get(samples), sample: Duration::from_secs(settings.get(seconds)) }
}

impl Quotas {
    /// Quotas that follow the metadata of `controller`.
    pub fn follow(controller: &Controller, id: BrokerId, settings: &Settings) -> Arc<Self> {
        let window = window(settings, key!("quota.window.num"), key!("quota.window.size.seconds"));
        let limits = Limits::of(id, settings).inspect(|limits| limits.configure(&controller.image()));
        let first_generation = if limits.is_some() { NO_QUOTAS + 1 } else { NO_QUOTAS };
        let quotas = Arc::new(Self {
            generation: AtomicU64::new(first_generation),
            changes: AtomicU64::new(first_generation),
            accounts: Mutex::new(Accounts::new(window)),
            sample: window.sample,
            epoch: Instant::now(),
            throttles: Default::default(),
            limits,
        });
        controller.subscribe(Box::new(Publisher(quotas.clone())));
        quotas
    }

    /// The waits that quotas with this key have caused.
    pub fn throttles(&self, key: QuotaKey) -> &Throttles {
        &self.throttles[key as usize]
    }

    /// Reads the accounts, under their lock.
    pub fn inspect<R>(&self, read: impl FnOnce(&Accounts) -> R) -> R {
        read(&self.accounts.lock())
    }

    /// Counts a wait, if there is one.
    pub(crate) fn note_throttle(&self, key: QuotaKey, account: Option<&Account>, throttle_time_ms: i32) {
        let Ok(time_ms @ 1..) = u32::try_from(throttle_time_ms) else { return };
        self.throttles(key).count.fetch_add(1, Ordering::Relaxed);
        self.throttles(key).time_ms.fetch_add(time_ms.into(), Ordering::Relaxed);
        if let Some(account) = account {
            account.note_throttle(time_ms);
        }
    }

    /// A moment on the clock of the accounts.
    fn nanos(&self, at: Instant) -> u64 {
        at.saturating_duration_since(self.epoch).as_nanos() as u64
    }
}

impl AddressRate for Quotas {
    fn admit(&self, address: IpAddr) -> Result<(), Duration> {
        if self.generation.load(Ordering::Relaxed) == NO_QUOTAS {
            return Ok(());
        }
        let now_ns = self.nanos(Instant::now());
        let Some(account) = self.accounts.lock().of_address(address, now_ns) else { return Ok(()) };
        // A refused connection is not counted, as in Kafka.
        let wait = account.debt(now_ns).min(self.sample);
        if wait.is_zero() {
            account.charge(1.0, now_ns);
            return Ok(());
        }
        self.note_throttle(QuotaKey::ConnectionCreationRate, Some(&account), throttle_time_ms(wait));
        Err(wait)
    }
}

struct Publisher(Arc<Quotas>);

impl MetadataPublisher for Publisher {
    fn on_delta(&self, delta: &MetadataDelta, image: &Arc<MetadataImage>) {
        if let Some(limits) = &self.0.limits {
            limits.on_delta(delta, image);
        }
        if !delta.quotas_changed {
            return;
        }
        let (quotas, current) = (&self.0, image.client_quotas());
        let mut accounts = quotas.accounts.lock();
        accounts.set_quotas(current, quotas.nanos(Instant::now()));
        let changes = quotas.changes.fetch_add(1, Ordering::Relaxed) + 1;
        let is_unused = current.is_empty() && quotas.limits.is_none();
        quotas.generation.store(if is_unused { NO_QUOTAS } else { changes }, Ordering::Relaxed);
    }
}
