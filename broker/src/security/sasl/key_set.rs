//! The public keys of a token provider, from a file or a URL (RFC 7517; Kafka's `RefreshingHttpsJwks`).
//!
//! A login has the keys read again if they are old, or if none fits its token. No timer runs, and attempts are spaced
//! whatever clients send. While the source fails, the last keys stay in use.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use axum::body::Body;
use hyper::header::ACCEPT;
use hyper::{Request, Uri};
use parking_lot::Mutex;
use serde::Deserialize;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use weir_protocol::client::TlsConfig;

use super::jwt::Key;
use crate::http_client::Peer;

/// The largest key set.
const MAX_BYTES: usize = 1 << 20;
/// The longest time for reading it. A login may wait that long.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Age at which a file is read again, so that a key that is removed from it soon ends.
const MAX_FILE_AGE: Duration = Duration::from_secs(1);

/// The place of the keys.
#[derive(Debug)]
pub(crate) enum KeySource {
    File(PathBuf),
    /// A URL with a host; with TLS for `https`.
    Url(Uri, Option<TlsConfig>),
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
pub(crate) struct KeySet {
    source: KeySource,
    refresh: Refresh,
    keys: ArcSwap<Vec<Key>>,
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
    pub(crate) fn prefetch(self: Arc<Self>) -> std::io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let thread = std::thread::Builder::new().name("weir-token-keys".into());
        thread.spawn(move || drop(runtime.block_on(self.keys(|_| false)))).map(drop)
    }

    /// The keys. They are read again first if they are old or do not `suffice`, unless that was tried a moment ago.
    pub(super) async fn keys(self: &Arc<Self>, suffice: impl Fn(&[Key]) -> bool) -> Arc<Vec<Key>> {
        let keys = self.keys.load_full();
        let lacks_key = !suffice(&keys);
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
        if !waits {
            return keys;
        }
        // The sender lives as long as `self`.
        let _ = self.is_reading.subscribe().wait_for(|is_reading| !is_reading).await;
        self.keys.load_full()
    }

    async fn read_again(self: Arc<Self>) {
        let read = timeout(READ_TIMEOUT, self.source.read()).await;
        let read = read.unwrap_or_else(|_| Err(format!("no answer within {READ_TIMEOUT:?}")));
        let mut schedule = self.schedule.lock();
        schedule.attempted_at = Some(Instant::now());
        match read {
            Ok(keys) => {
                schedule.read_at = schedule.attempted_at;
                if *self.keys.swap(Arc::new(keys)) != **self.keys.load() {
                    schedule.pause = self.refresh.first_pause;
                }
            }
            Err(reason) => tracing::warn!(
                reason,
                keys_in_use = self.keys.load().len(),
                "cannot read the token provider's keys from sasl.oauthbearer.jwks.endpoint.url"
            ),
        }
        self.is_reading.send_replace(false);
    }
}

impl KeySource {
    /// Checks that a file holds a key set. A URL is not tried: its server may start after this node.
    pub(crate) fn check(&self) -> Result<(), String> {
        match self {
            Self::File(path) => parse(&read_file(path)?).map(drop),
            Self::Url(..) => Ok(()),
        }
    }

    async fn read(&self) -> Result<Vec<Key>, String> {
        let bytes = match self {
            Self::File(path) => {
                let path = path.clone();
                tokio::task::spawn_blocking(move || read_file(&path)).await.map_err(|error| error.to_string())??
            }
            Self::Url(url, tls) => get(url, tls.as_ref()).await.map_err(|error| error.to_string())?,
        };
        parse(&bytes)
    }
}

fn parse(bytes: &[u8]) -> Result<Vec<Key>, String> {
    #[derive(Deserialize)]
    struct Keys {
        keys: Vec<serde_json::Value>,
    }
    let bytes = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes);
    let Keys { keys } = serde_json::from_slice(bytes)
        .map_err(|error| format!("it is not a JSON object with the field \"keys\" (line {})", error.line()))?;
    // A key that is not understood is passed over (RFC 7517, section 5).
    Ok(keys.into_iter().filter_map(|key| serde_json::from_value(key).ok()).collect())
}

fn read_file(path: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_BYTES as u64).read_to_end(&mut bytes));
    read.map(|_| bytes).map_err(|error| error.to_string())
}

/// The body at `url`. A redirection is an error.
async fn get(url: &Uri, tls: Option<&TlsConfig>) -> Result<Vec<u8>, Box<dyn std::error::Error + Send + Sync>> {
    let path = url.path_and_query().map_or("/", |it| it.as_str());
    let request = Request::get(path).header(ACCEPT, "application/json").body(Body::empty())?;
    let response = Peer::Url(url.clone(), tls.cloned()).send(request, MAX_BYTES).await?;
    match response.status().is_success() {
        true => Ok(response.into_body().into()),
        false => Err(format!("the server answers {}", response.status()).into()),
    }
}
