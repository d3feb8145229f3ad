//! The credentials of requests. Temporary ones are fetched at the first request, and a task renews them at half their
//! lifetime. While their source is slow or fails, they serve until they expire. Keys in a file are read again at an interval.
//!
//! A request waits for a server only if there are no valid keys, and its timeout never cancels the call to that server.
//!
//! | file | owns |
//! |---|---|
//! | `aws`, `azure`, `google` | the sources of each cloud |
//! | `requests` | forms, tokens and errors of their services |

mod aws;
mod azure;
mod google;
mod requests;

use std::fmt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use object_store::CredentialProvider;
use parking_lot::Mutex;
use tokio::task::JoinSet;
use weir_client::http::{HttpClient, Limits, Proxies, Url};

use super::refusal::now_s;
use super::trust;
use crate::error::{BucketError, Fault, StoreError};

const LIMITS: Limits = Limits { max_body_bytes: 64 * 1024, timeout: Duration::from_secs(5) };
/// The pause after a failure, during which requests get its error, or the former keys, at once.
const RETRY_AFTER_S: i64 = 2;
/// The age at which keys from a lookup are read again.
const LOOKUP_INTERVAL_S: i64 = 2;
/// The longest sleep of the task that renews keys. Its timer does not run while the machine is suspended.
const MAX_SLEEP_S: i64 = 60;

/// The source of one cloud's credentials.
#[async_trait]
pub(super) trait CredentialIssuer: Send + Sync + 'static {
    type Credential: Send + Sync + 'static;

    /// Its name in messages.
    fn label(&self) -> &'static str;

    fn origin(&self) -> Origin<'_>;

    /// An error is a cause in words, and holds no token and no key.
    async fn ask(&self, client: &HttpClient) -> Result<Lease<Self::Credential>, String>;
}

/// The place from which a source gets its credentials.
pub(super) enum Origin<'a> {
    Fixed,
    /// A file or a setting, which another program may replace.
    Lookup {
        interval_s: i64,
    },
    /// A server that is reached through the node's proxies.
    Service(&'a Url),
    /// A server beside the node. A proxy would get its own machine's credentials from it.
    Agent(&'a Url),
}

/// A credential as a source gives it.
pub(super) struct Lease<C> {
    credential: Arc<C>,
    /// In seconds since 1970; `None` for keys that last.
    expires_s: Option<i64>,
}

pub(super) struct Credentials<S: CredentialIssuer> {
    shared: Arc<Shared<S>>,
    /// At most one task, which renews the keys. Dropping the set ends it.
    renewals: Mutex<JoinSet<()>>,
}

struct Shared<S: CredentialIssuer> {
    source: S,
    client: HttpClient,
    state: Mutex<State<S::Credential>>,
    /// Held while the source is asked.
    asking: tokio::sync::Mutex<()>,
}

/// Times are those of the wall clock, which also runs while the machine is suspended.
struct State<C> {
    current: Result<Arc<C>, StoreError>,
    expires_s: i64,
    ask_again_s: i64,
}

impl<S: CredentialIssuer> fmt::Debug for Credentials<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.shared.source.label())
    }
}

impl<S: CredentialIssuer> Credentials<S> {
    pub(super) fn new(source: S, ca_file: Option<&Path>, proxies: &Proxies) -> Result<Self, BucketError> {
        let (tls, proxies) = match source.origin() {
            Origin::Fixed | Origin::Lookup { .. } => (None, Proxies::default()),
            Origin::Service(url) => (trust(ca_file, url)?, proxies.clone()),
            Origin::Agent(url) => (trust(ca_file, url)?, Proxies::default()),
        };
        Ok(Self::asking(source, HttpClient::new(tls, proxies, LIMITS)))
    }

    /// The credentials of a source that asks no server.
    pub(super) fn fixed(source: S) -> Self {
        Self::asking(source, HttpClient::new(None, Proxies::default(), LIMITS))
    }

    fn asking(source: S, client: HttpClient) -> Self {
        let shared = Shared { source, client, state: Mutex::new(State::new()), asking: tokio::sync::Mutex::new(()) };
        Self { shared: Arc::new(shared), renewals: Mutex::new(JoinSet::new()) }
    }

    pub(super) async fn current(&self) -> Result<Arc<S::Credential>, StoreError> {
        let shared = &self.shared;
        if matches!(shared.source.origin(), Origin::Fixed | Origin::Lookup { .. }) {
            shared.renew_if_due().await;
        } else {
            if !shared.is_valid() {
                let shared = shared.clone();
                // The task fails only if its runtime ends.
                let _ = tokio::spawn(async move { shared.renew_if_due().await }).await;
            }
            self.start_renewals();
        }
        shared.state.lock().current.clone()
    }

    /// Starts the task unless it runs. It ends when the keys expire, and with the runtime of the request that has started it.
    fn start_renewals(&self) {
        let mut renewals = self.renewals.lock();
        let _ = renewals.try_join_next();
        if renewals.is_empty() {
            renewals.spawn(self.shared.clone().renew_while_valid());
        }
    }
}

impl<S: CredentialIssuer> Shared<S> {
    fn is_valid(&self) -> bool {
        now_s() < self.state.lock().expires_s
    }

    /// Seconds until the source is asked again.
    fn due_in_s(&self) -> i64 {
        self.state.lock().ask_again_s.saturating_sub(now_s())
    }

    async fn renew_while_valid(self: Arc<Self>) {
        while self.is_valid() {
            let sleep_s = self.due_in_s().clamp(1, MAX_SLEEP_S);
            tokio::time::sleep(Duration::from_secs(sleep_s.unsigned_abs())).await;
            self.renew_if_due().await;
        }
    }

    async fn renew_if_due(&self) {
        let _one_at_a_time = self.asking.lock().await;
        if self.due_in_s() > 0 {
            return;
        }
        let outcome = self.source.ask(&self.client).await.map_err(|cause| {
            let source = self.source.label();
            StoreError::Failed(Fault::NoCredentials, format!("the source {source} gives no credentials: {cause}"))
        });
        let mut state = self.state.lock();
        state.update(outcome, now_s());
        if let Origin::Lookup { interval_s } = self.source.origin() {
            state.ask_again_s = now_s() + if state.current.is_ok() { interval_s } else { RETRY_AFTER_S };
        }
    }
}

impl<C> State<C> {
    fn new() -> Self {
        let unasked = StoreError::Failed(Fault::NoCredentials, "the source of credentials has not answered".into());
        Self { current: Err(unasked), expires_s: i64::MIN, ask_again_s: i64::MIN }
    }

    fn update(&mut self, outcome: Result<Lease<C>, StoreError>, now_s: i64) {
        match outcome {
            Ok(Lease { credential, expires_s }) => {
                self.current = Ok(credential);
                self.expires_s = expires_s.unwrap_or(i64::MAX);
                self.ask_again_s = now_s.midpoint(self.expires_s);
            }
            Err(error) => {
                if now_s < self.expires_s {
                    let left_s = (self.expires_s < i64::MAX).then(|| self.expires_s - now_s);
                    tracing::warn!(%error, left_s, "the bucket's credentials are not renewed");
                    self.ask_again_s = (now_s + (self.expires_s - now_s) / 4).max(now_s + RETRY_AFTER_S);
                } else {
                    self.current = Err(error);
                    self.ask_again_s = now_s + RETRY_AFTER_S;
                }
            }
        }
    }
}

#[async_trait]
impl<S: CredentialIssuer> CredentialProvider for Credentials<S> {
    type Credential = S::Credential;

    async fn get_credential(&self) -> object_store::Result<Arc<S::Credential>> {
        self.current().await.map_err(|error| object_store::Error::Generic { store: "bucket", source: Box::new(error) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_renewed_at_half_their_lifetime_and_serve_to_their_end_while_the_source_fails() {
        let away = || Err(StoreError::Failed(Fault::NoCredentials, "away".into()));
        let mut state = State::new();
        state.update(Ok(Lease { credential: Arc::new("key"), expires_s: Some(4600) }), 1000);
        assert_eq!(state.ask_again_s, 2800);
        state.update(away(), 2800);
        assert!(state.current.is_ok() && (2801..4600).contains(&state.ask_again_s));
        state.update(away(), 4600);
        assert_eq!((state.current.err(), state.ask_again_s), (away().err(), 4600 + RETRY_AFTER_S));
    }
}
