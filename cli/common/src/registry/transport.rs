//! One request to a registry.
//!
//! A request goes to the URL that answered last, then to the others. It is repeated while the registry says that it is busy,
//! and while one that has answered before is away. So every request must be safe to repeat. No redirection is followed.
//!
//! The first request locates the registry, so a command that needs none asks no broker. A URL that the user has not named for
//! the cluster must show the cluster's id before its first request, and again after each failure.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep};
use weir_client::http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use weir_client::http::{HttpClient, HttpError, Limits, Method, Proxies, ProxySettings, Request, StatusCode, Url};
use weir_protocol::backoff::Backoff;
use weir_services::LocalRegistry;

use super::RegistryError;
use crate::connection::{ExpectedCluster, RegistryAccess, RegistryChoice, RegistryLogin};
use crate::input::confirm::note_place;
use crate::output::remark;

const LIMITS: Limits = Limits { max_body_bytes: 64 << 20, timeout: Duration::from_secs(30) };
/// Time for which a request is repeated, unless the command has a `--timeout`.
const PATIENCE: Duration = Duration::from_secs(30);
/// The pause between two attempts doubles from the first to the longest.
const FIRST_PAUSE: Duration = Duration::from_millis(50);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// The client of one registry.
#[derive(Debug)]
pub struct Registry {
    /// `None` if `servers` is set from the start.
    choice: Option<RegistryChoice>,
    servers: OnceCell<Servers>,
    patience: Duration,
}

/// The servers of a registry that is located.
#[derive(Debug)]
struct Servers {
    channel: Channel,
    urls: Vec<Url>,
    login: RegistryLogin,
    cluster_id: Option<ExpectedCluster>,
    /// For each URL, whether it has shown `cluster_id`.
    is_confirmed: Vec<AtomicBool>,
    /// Index of the URL that is asked first.
    preferred: AtomicUsize,
    has_answered: AtomicBool,
}

#[derive(Debug)]
enum Channel {
    Http(Box<HttpClient>),
    Local(LocalRegistry),
}

/// A path below the registry's URL, with a query. Nothing in it is escaped yet.
#[derive(Clone, Debug)]
pub struct Route {
    segments: Vec<String>,
    query: Vec<(&'static str, String)>,
}

impl Route {
    pub fn to(segments: &[&str]) -> Self {
        Self { segments: segments.iter().map(|it| (*it).to_owned()).collect(), query: Vec::new() }
    }

    /// Adds a last segment, if there is one.
    pub fn and(mut self, segment: Option<impl ToString>) -> Self {
        self.segments.extend(segment.map(|it| it.to_string()));
        self
    }

    pub(crate) fn with(mut self, name: &'static str, value: &str) -> Self {
        self.query.push((name, value.to_owned()));
        self
    }

    pub fn flag(self, name: &'static str, is_set: bool) -> Self {
        if is_set { self.with(name, "true") } else { self }
    }

    fn below(&self, base: &Url) -> Result<Url, RegistryError> {
        // A URL drops these, and `config/.` would be the config of all subjects.
        let is_lost = |name: &&String| matches!(name.as_str(), "" | "." | "..") || name.contains(char::is_control);
        if let Some(name) = self.segments.iter().find(is_lost) {
            return Err(RegistryError::Impossible(format!("{name:?} is not a valid subject name")));
        }
        let mut url = base.clone();
        url.path_segments_mut().expect("a URL of HTTP has a path").pop_if_empty().extend(&self.segments);
        for (name, value) in &self.query {
            url.query_pairs_mut().append_pair(name, value);
        }
        Ok(url)
    }
}

#[derive(Deserialize)]
struct ErrorBody {
    error_code: u32,
    message: String,
}

/// The answer to `/v1/metadata/id`.
#[derive(Deserialize)]
struct MetadataId {
    scope: Scope,
}

#[derive(Deserialize)]
struct Scope {
    clusters: Clusters,
}

#[derive(Deserialize)]
struct Clusters {
    #[serde(rename = "kafka-cluster")]
    kafka: String,
}

impl Registry {
    /// Requests that a command has under way at the same time.
    pub const AT_ONCE: usize = 8;

    pub fn new(choice: RegistryChoice) -> Self {
        Self { choice: Some(choice), servers: OnceCell::new(), patience: PATIENCE }
    }

    /// The registry of the node in this process. Its `url` only appears in errors.
    pub fn local(registry: LocalRegistry, url: Url) -> Self {
        let servers = Servers::new(Channel::Local(registry), vec![url], RegistryLogin::None, None);
        Self { choice: None, servers: servers.into(), patience: PATIENCE }
    }

    /// Repeats each request for up to `patience`.
    pub fn waiting(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Locates the registry, so that a question names it, or its cluster.
    pub async fn name_in_questions(&self) -> Result<(), RegistryError> {
        let servers = self.servers.get_or_try_init(|| Box::pin(self.locate())).await?;
        let origins = Vec::from_iter(servers.urls.iter().map(|url| url.origin().ascii_serialization()));
        note_place(|| format!("the schema registry at {}", origins.join(", ")));
        Ok(())
    }

    pub async fn get<T: DeserializeOwned>(&self, route: Route) -> Result<T, RegistryError> {
        self.call(Method::GET, route, None).await
    }

    pub(crate) async fn delete<T: DeserializeOwned>(&self, route: Route) -> Result<T, RegistryError> {
        self.call(Method::DELETE, route, None).await
    }

    pub async fn post<T: DeserializeOwned>(&self, route: Route, body: &impl Serialize) -> Result<T, RegistryError> {
        self.call(Method::POST, route, Some(json(body))).await
    }

    pub async fn put(&self, route: Route, body: &impl Serialize) -> Result<(), RegistryError> {
        self.call::<serde::de::IgnoredAny>(Method::PUT, route, Some(json(body))).await.map(drop)
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        route: Route,
        body: Option<Bytes>,
    ) -> Result<T, RegistryError> {
        let servers = self.servers.get_or_try_init(|| Box::pin(self.locate())).await?;
        servers.call(method, route, body, self.patience).await
    }

    async fn locate(&self) -> Result<Servers, RegistryError> {
        let access = self.choice.as_ref().expect("a registry without servers has a choice").access().await;
        let RegistryAccess { urls, tls, login, cluster_id } =
            access.map_err(|error| RegistryError::Unlocated { cause: error.to_string(), hint: error.hint() })?;
        let http = HttpClient::new(tls, Proxies::new(ProxySettings::default()), LIMITS).keeping_idle(Self::AT_ONCE);
        Ok(Servers::new(Channel::Http(Box::new(http)), urls, login, cluster_id))
    }
}

impl Servers {
    fn new(channel: Channel, urls: Vec<Url>, login: RegistryLogin, cluster_id: Option<ExpectedCluster>) -> Self {
        let is_confirmed = urls.iter().map(|_| false.into()).collect();
        Self { channel, urls, login, cluster_id, is_confirmed, preferred: 0.into(), has_answered: false.into() }
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        route: Route,
        body: Option<Bytes>,
        patience: Duration,
    ) -> Result<T, RegistryError> {
        let began = Instant::now();
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        let mut is_told = false;
        let (mut index, mut untried) = (self.preferred.load(Relaxed), self.urls.len());
        loop {
            let (base, headers) = (&self.urls[index], self.headers(body.is_some())?);
            let request = Request { method: method.clone(), url: route.below(base)?, headers, body: body.clone() };
            let error = match self.confirm(index).await {
                // Whatever is at this address, another may be the cluster's.
                Err(error @ (RegistryError::OtherCluster { .. } | RegistryError::Foreign { .. })) => error,
                Err(error) if may_pass(&error) => error,
                Err(error) => return Err(error),
                Ok(()) => match self.attempt(base, &request).await {
                    Err(error) if may_pass(&error) => error,
                    outcome => {
                        self.has_answered.store(true, Relaxed);
                        self.preferred.store(index, Relaxed);
                        return outcome;
                    }
                },
            };
            self.is_confirmed[index].store(false, Relaxed);
            self.has_answered.fetch_or(error.status().is_some() && may_pass(&error), Relaxed);
            (index, untried) = ((index + 1) % self.urls.len(), untried.saturating_sub(1));
            if untried > 0 {
                continue;
            }
            if !self.has_answered.load(Relaxed) || began.elapsed() >= patience {
                return Err(error);
            }
            let pause = backoff.next_pause();
            if pause == LONGEST_PAUSE && !std::mem::replace(&mut is_told, true) {
                remark(&format!("waiting up to {} for the registry: {error}", humantime::format_duration(patience)));
            }
            sleep(pause).await;
        }
    }

    /// Checks that the server at a URL is of the expected cluster, if one is expected.
    async fn confirm(&self, index: usize) -> Result<(), RegistryError> {
        let expected = self.cluster_id.as_ref().filter(|_| !self.is_confirmed[index].load(Relaxed));
        let Some(expected) = expected else { return Ok(()) };
        let base = &self.urls[index];
        let url = Route::to(&["v1", "metadata", "id"]).below(base)?;
        let mut headers = self.headers(false)?;
        if expected.is_address_of_brokers {
            headers.remove(AUTHORIZATION);
        }
        let expected = &expected.id;
        let request = Request { method: Method::GET, url, headers, body: None };
        let answer: MetadataId = self.attempt(base, &request).await.map_err(|error| match error {
            // Its code must not be taken for the answer to the caller's request.
            RegistryError::Refused { status: status @ StatusCode::NOT_FOUND, .. } => {
                RegistryError::Foreign { url: shown(base), status }
            }
            other => other,
        })?;
        let found = answer.scope.clusters.kafka;
        if found != *expected {
            return Err(RegistryError::OtherCluster { url: shown(base), found, expected: expected.clone() });
        }
        self.is_confirmed[index].store(true, Relaxed);
        Ok(())
    }

    async fn attempt<T: DeserializeOwned>(&self, base: &Url, request: &Request) -> Result<T, RegistryError> {
        let url = || shown(base);
        let answer = match &self.channel {
            Channel::Http(http) => http.send(request).await,
            Channel::Local(registry) => registry.send(request).await.map_err(HttpError::Connect),
        };
        let answer = answer.map_err(|source| RegistryError::Unreachable { url: url(), source })?;
        let status = answer.status;
        let foreign = |_| RegistryError::Foreign { url: url(), status };
        if status.is_success() {
            return serde_json::from_slice(if answer.body.is_empty() { b"null" } else { &answer.body })
                .map_err(foreign);
        }
        if status == StatusCode::UNAUTHORIZED {
            let withheld = if let RegistryLogin::Withheld(reason) = self.login { Some(reason) } else { None };
            return Err(RegistryError::Login {
                url: url(),
                was_sent: request.headers.contains_key(AUTHORIZATION),
                withheld,
            });
        }
        let ErrorBody { error_code, message } = serde_json::from_slice(&answer.body).map_err(foreign)?;
        Err(RegistryError::Refused { status, code: error_code, message })
    }

    fn headers(&self, has_body: bool) -> Result<HeaderMap, RegistryError> {
        let unusable = |reason: String| RegistryError::Impossible(format!("the token cannot be read: {reason}"));
        let authorization = match &self.login {
            RegistryLogin::None | RegistryLogin::Withheld(_) => None,
            RegistryLogin::Own(header) => Some(header.clone()),
            RegistryLogin::Cluster(login) => login.http_authorization().map_err(|error| unusable(error.to_string()))?,
        };
        let mut headers = HeaderMap::new();
        if let Some(secret) = authorization {
            let mut value = HeaderValue::from_bytes(secret.expose())
                .map_err(|_| unusable("it is not one line of text".to_owned()))?;
            value.set_sensitive(true);
            headers.insert(AUTHORIZATION, value);
        }
        if has_body {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static(MEDIA_TYPE));
        }
        Ok(headers)
    }
}

fn shown(url: &Url) -> String {
    url.as_str().trim_end_matches('/').to_owned()
}

fn json(body: &impl Serialize) -> Bytes {
    serde_json::to_vec(body).expect("the keys of a request are texts").into()
}

/// Whether another URL or a later attempt may succeed. The statuses are those after which Confluent's clients retry.
fn may_pass(error: &RegistryError) -> bool {
    match error {
        RegistryError::Unreachable { source, .. } => !matches!(source, HttpError::TooLong(_)),
        _ => matches!(error.status(), Some(408 | 429 | 500 | 502..=504)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_one_segment_below_the_path_of_the_registry() {
        let url = |subject| Route::to(&["config", subject]).flag("a", true).below(&"http://r/v7/".parse().unwrap());
        assert_eq!(url("a/b c?%2e").unwrap().as_str(), "http://r/v7/config/a%2Fb%20c%3F%252e?a=true");
        assert!(["", ".", "..", "\n"].into_iter().all(|subject| url(subject).is_err()));
    }
}
