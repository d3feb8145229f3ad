//! The keys of a token provider, from a file or a URL (RFC 7517; Kafka's `RefreshingHttpsJwks`).
//!
//! A login has the keys read again if they are old, or if none fits its token. No timer runs, and attempts are spaced
//! whatever clients send. While the source fails, the last keys stay in use.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use weir_client::http::{HttpClient, Limits, Proxies, Url};
use weir_client::{TlsConfig, one_thread_runtime};

use super::jwk::{Key, Keys, LeftOut, Reason};

/// The largest key set.
const MAX_BYTES: usize = 1 << 20;
/// The longest time for reading it, as in Kafka.
const READ_TIMEOUT: Duration = Duration::from_secs(20);
/// The longest time that a login waits for that.
const MAX_LOGIN_WAIT: Duration = Duration::from_secs(5);
/// Age at which a file is read again, so that a key that is removed from it soon ends.
const MAX_FILE_AGE: Duration = Duration::from_secs(1);

/// The place of the keys.
pub(crate) enum KeySource {
    File(PathBuf),
    Url(Url, Box<HttpClient>),
}

impl std::fmt::Debug for KeySource {
    /// Shows only the host of a URL, because the rest may hold a secret.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => f.debug_tuple("File").field(path).finish(),
            Self::Url(url, _) => f.debug_tuple("Url").field(&url.host_str()).finish(),
        }
    }
}

/// The `sasl.oauthbearer.jwks.endpoint.*` intervals.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Refresh {
    pub(crate) max_age: Duration,
    /// The least time between two attempts. It doubles while attempts bring nothing new.
    pub(crate) first_pause: Duration,
    pub(crate) longest_pause: Duration,
}

/// The keys, and the state of reading them.
#[derive(Debug)]
pub struct KeySet {
    source: KeySource,
    refresh: Refresh,
    keys: ArcSwap<Keys>,
    schedule: Mutex<Schedule>,
    is_reading: watch::Sender<bool>,
}

#[derive(Debug, Default)]
struct Schedule {
    read_at: Option<Instant>,
    attempted_at: Option<Instant>,
    pause: Duration,
}

impl KeySet {
    pub(crate) fn new(source: KeySource, mut refresh: Refresh) -> Self {
        if matches!(source, KeySource::File(_)) {
            refresh.max_age = refresh.max_age.min(MAX_FILE_AGE);
            refresh.longest_pause = refresh.longest_pause.min(MAX_FILE_AGE);
        }
        let (keys, schedule) = Default::default();
        Self { source, refresh, keys, schedule, is_reading: watch::Sender::new(false) }
    }

    /// Reads the keys before the first login needs them, on a thread that ends by itself.
    pub fn prefetch(self: Arc<Self>) -> std::io::Result<()> {
        let runtime = one_thread_runtime()?;
        let thread = std::thread::Builder::new().name("weir-token-keys".into());
        thread.spawn(move || runtime.block_on(self.renew(|_| false))).map(drop)
    }

    /// The keys for a login.
    pub(super) async fn keys(self: &Arc<Self>, suffice: impl Fn(&[Key]) -> bool) -> Arc<Keys> {
        // A slower reading goes on, for later logins.
        let _ = timeout(MAX_LOGIN_WAIT, self.renew(suffice)).await;
        self.keys.load_full()
    }

    /// Reads the keys again if they are old or do not `suffice`, unless that was tried a moment ago.
    async fn renew(self: &Arc<Self>, suffice: impl Fn(&[Key]) -> bool) {
        let lacks_key = !suffice(&self.keys.load().usable);
        let (begins, waits) = {
            let mut schedule = self.schedule.lock();
            let is_old = schedule.read_at.is_none_or(|at| at.elapsed() >= self.refresh.max_age);
            let has_paused = schedule.attempted_at.is_none_or(|at| at.elapsed() >= schedule.pause);
            let has_failed = schedule.attempted_at != schedule.read_at;
            let begins = (lacks_key || is_old) && has_paused && !self.is_reading.send_replace(true);
            if begins {
                schedule.pause =
                    schedule.pause.saturating_mul(2).max(self.refresh.first_pause).min(self.refresh.longest_pause);
            }
            // A source that is down holds up only the logins that the last keys cannot serve.
            (begins, lacks_key || (is_old && !has_failed))
        };
        if begins {
            // A task of its own, so that it goes on when the client hangs up.
            tokio::spawn(self.clone().read_again());
        }
        if waits {
            // The sender lives as long as `self`.
            let _ = self.is_reading.subscribe().wait_for(|is_reading| !is_reading).await;
        }
    }

    async fn read_again(self: Arc<Self>) {
        let read = self.source.read().await;
        let mut schedule = self.schedule.lock();
        schedule.attempted_at = Some(Instant::now());
        match read {
            Ok(keys) => {
                schedule.read_at = schedule.attempted_at;
                let before = self.keys.load_full();
                if keys.usable != before.usable {
                    schedule.pause = self.refresh.first_pause;
                }
                keys.left_out.iter().filter(|key| !before.left_out.contains(key)).for_each(explain);
                self.keys.store(Arc::new(keys));
            }
            Err(reason) => tracing::warn!(
                reason,
                keys_in_use = self.keys.load().usable.len(),
                "cannot read the token provider's keys from sasl.oauthbearer.jwks.endpoint.url"
            ),
        }
        self.is_reading.send_replace(false);
    }
}

impl KeySource {
    pub(crate) fn at_url(url: Url, tls: Option<TlsConfig>, proxies: Proxies) -> Self {
        let limits = Limits { max_body_bytes: MAX_BYTES, timeout: READ_TIMEOUT };
        Self::Url(url, Box::new(HttpClient::new(tls, proxies, limits)))
    }

    /// Checks that a file holds a key set. A URL is not tried: its server may start after this node.
    pub(crate) fn check(&self) -> Result<(), String> {
        match self {
            Self::File(path) => read_file(path).map(drop),
            Self::Url(..) => Ok(()),
        }
    }

    async fn read(&self) -> Result<Keys, String> {
        match self {
            Self::File(path) => {
                let path = path.clone();
                let read = timeout(READ_TIMEOUT, tokio::task::spawn_blocking(move || read_file(&path))).await;
                read.map_err(|_| format!("no answer within {READ_TIMEOUT:?}"))?.map_err(|error| error.to_string())?
            }
            Self::Url(url, client) => {
                let response = client.get(url).await.map_err(|error| error.to_string())?;
                if !response.status.is_success() {
                    return Err(format!("the server answers {}", response.status));
                }
                Keys::parse(&response.body, true)
            }
        }
    }
}

fn read_file(path: &Path) -> Result<Keys, String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_BYTES as u64).read_to_end(&mut bytes));
    read.map_err(|error| error.to_string())?;
    Keys::parse(&bytes, false)
}

fn explain(LeftOut { name, reason }: &LeftOut) {
    if matches!(reason, Reason::OtherPurpose(_)) {
        tracing::info!("the token provider's key {name:?} is skipped: {reason}");
    } else {
        tracing::warn!("the token provider's key {name:?} is skipped: {reason}");
    }
}
