//! The keys that sign requests. Temporary ones are fetched at the first request and renewed at half their lifetime. While
//! their source fails, they serve until they expire. Keys in a file are read again every few seconds.

mod sources;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use tokio::sync::Mutex;
use weir_client::http::{HttpClient, Limits, Proxies};

use super::refusal::now_s;
use super::trust;
use crate::config::{CredentialSource, Keys, S3Config};
use crate::error::{BucketError, Fault, StoreError};

const LIMITS: Limits = Limits { max_body_bytes: 64 * 1024, timeout: Duration::from_secs(5) };
/// The pause after a failure, during which requests get its error, or the former keys, at once.
const RETRY_AFTER_S: i64 = 2;
/// The age at which keys from a lookup are read again.
const LOOKUP_INTERVAL_S: i64 = 2;

/// Keys as a source gives them.
struct Lease {
    keys: Keys,
    /// In seconds since 1970; `None` for keys that last.
    expires_s: Option<i64>,
}

pub(super) struct Credentials {
    source: CredentialSource,
    client: HttpClient,
    state: Mutex<State>,
}

/// Times are those of the wall clock, which also runs while the machine is suspended.
struct State {
    current: Result<Arc<AwsCredential>, StoreError>,
    expires_s: i64,
    ask_again_s: i64,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.source.name())
    }
}

impl Credentials {
    pub(super) fn new(config: &S3Config) -> Result<Self, BucketError> {
        let (tls, proxies) = match &config.credentials {
            CredentialSource::Keys(_) | CredentialSource::Lookup(_) => (None, Proxies::default()),
            CredentialSource::WebIdentity { sts, .. } => (trust(config, sts)?, config.proxies.clone()),
            // These run beside the node, and a proxy would get its own machine's keys from them.
            CredentialSource::Container { url, .. } | CredentialSource::InstanceRole { endpoint: url } => {
                (trust(config, url)?, Proxies::default())
            }
        };
        Ok(Self::asking(config.credentials.clone(), HttpClient::new(tls, proxies, LIMITS)))
    }

    pub(super) fn fixed(keys: Keys) -> Self {
        Self::asking(CredentialSource::Keys(keys), HttpClient::new(None, Proxies::default(), LIMITS))
    }

    fn asking(source: CredentialSource, client: HttpClient) -> Self {
        let state = State { current: Err(StoreError::Missing), expires_s: i64::MIN, ask_again_s: i64::MIN };
        Self { source, client, state: state.into() }
    }

    pub(super) async fn current(&self) -> Result<Arc<AwsCredential>, StoreError> {
        let mut state = self.state.lock().await;
        if now_s() >= state.ask_again_s {
            let outcome = sources::ask(&self.source, &self.client).await.map_err(|cause| {
                let source = self.source.name();
                StoreError::Failed(Fault::NoCredentials, format!("the source {source} gives no credentials: {cause}"))
            });
            state.update(outcome, now_s());
            if matches!(self.source, CredentialSource::Lookup(_)) {
                state.ask_again_s = now_s() + LOOKUP_INTERVAL_S;
            }
        }
        state.current.clone()
    }
}

impl State {
    fn update(&mut self, outcome: Result<Lease, StoreError>, now_s: i64) {
        match outcome {
            Ok(Lease { keys: Keys { id, secret, token }, expires_s }) => {
                self.current = Ok(Arc::new(AwsCredential { key_id: id, secret_key: secret, token }));
                self.expires_s = expires_s.unwrap_or(i64::MAX);
                self.ask_again_s = now_s.midpoint(self.expires_s);
            }
            Err(error) => {
                if now_s < self.expires_s {
                    let left_s = (self.expires_s < i64::MAX).then(|| self.expires_s - now_s);
                    tracing::warn!(%error, left_s, "the bucket's credentials are not renewed");
                    // Requests wait while the source is asked, so a source that hangs is asked seldom.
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
impl CredentialProvider for Credentials {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        self.current().await.map_err(|error| object_store::Error::Generic { store: "S3", source: Box::new(error) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_renewed_at_half_their_lifetime_and_serve_to_their_end_while_the_source_fails() {
        let keys = Keys { id: "id".into(), secret: "secret".into(), token: None };
        let away = || Err(StoreError::Failed(Fault::NoCredentials, "away".into()));
        let mut state = State { current: Err(StoreError::Missing), expires_s: i64::MIN, ask_again_s: i64::MIN };
        state.update(Ok(Lease { keys, expires_s: Some(4600) }), 1000);
        assert_eq!(state.ask_again_s, 2800);
        state.update(away(), 2800);
        assert!(state.current.is_ok() && (2801..4600).contains(&state.ask_again_s));
        state.update(away(), 4600);
        assert_eq!((state.current.err(), state.ask_again_s), (away().err(), 4600 + RETRY_AFTER_S));
    }
}
