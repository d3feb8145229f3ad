//! The requests to a user's catalog: their login, their limits, and the words for a refusal.

use std::time::Duration;

use parking_lot::Mutex;
use serde::Deserialize;
use tokio::time::Instant;
use weir_client::http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use weir_client::http::{Limits, Method, Request, Response, StatusCode, Url};

use super::MAX_METADATA_BYTES;
use crate::halt::Halt;
use crate::job::Node;
use crate::outbound::{self, Login, Outbound, origin};
use crate::settings::{Aws, CatalogLogin, CatalogSettings, OAuth};

const LIMITS: Limits = Limits { max_body_bytes: MAX_METADATA_BYTES, timeout: Duration::from_secs(30) };
/// The most characters of a catalog's text that are shown.
const MAX_QUOTED: usize = 300;
/// The life of a token that comes without one, in seconds.
const DEFAULT_TOKEN_LIFE_S: u32 = 3600;

pub(super) struct Session {
    outbound: Outbound,
    base: Url,
    login: Option<CatalogLogin>,
    /// OAuth's token, and the time to ask for the next.
    token: Mutex<Option<(String, Instant)>>,
}

#[derive(Deserialize)]
struct Grant {
    access_token: String,
    expires_in: Option<u32>,
}

#[derive(Deserialize)]
struct ErrorAnswer {
    error: Fault,
}

#[derive(Deserialize)]
struct Fault {
    message: String,
}

impl Session {
    pub(super) fn open(node: &Node, catalog: &CatalogSettings, aws: &Aws, ca_pem: Option<&str>) -> Result<Self, Halt> {
        let base = outbound::url(catalog.url.expose())?;
        let login = match &catalog.login {
            Some(CatalogLogin::Token(token)) => Login::bearer(token.expose())?,
            Some(CatalogLogin::SigV4(service)) => Login::aws(node, &base, service, aws)?,
            None if let Some(service) = outbound::aws_catalog(&base) => Login::aws(node, &base, service, aws)?,
            Some(CatalogLogin::OAuth(_)) | None => Login::None,
        };
        let outbound = Outbound::new(node, ca_pem, login, LIMITS)?;
        Ok(Self { outbound, base, login: catalog.login.clone(), token: Mutex::default() })
    }

    /// The address of a route. No `path` leads to another host.
    pub(super) fn url(&self, path: &str) -> Url {
        let mut url = self.base.clone();
        url.set_path(&format!("{}/v1/{path}", self.base.path().trim_end_matches('/')));
        url
    }

    /// Makes one attempt, and returns an answer of any status.
    pub(super) async fn send(&self, method: Method, url: Url, json: Option<Vec<u8>>) -> Result<Response, Halt> {
        let mut request = request(method, url, "application/json", json);
        if let Some(CatalogLogin::OAuth(oauth)) = &self.login {
            let header = HeaderValue::try_from(format!("Bearer {}", self.token(oauth).await?));
            request.headers.extend(header.ok().map(|header| (AUTHORIZATION, header)));
        }
        let answer = self.outbound.send(request).await?;
        if refuses_login(&answer)
            && let Some((_, renewal)) = &mut *self.token.lock()
        {
            *renewal = Instant::now();
        }
        Ok(answer)
    }

    /// Fails unless the catalog has done `task`.
    pub(super) fn check(&self, task: &str, answer: &Response) -> Result<(), Halt> {
        let next = match answer.status.as_u16() {
            200..300 => return Ok(()),
            _ if refuses_login(answer) => "give the delivery a login with that right: see `weir delivery alter --help`",
            300..400 | 404 => "check --warehouse and --catalog, which is the address without /v1",
            _ => "see the catalog's log",
        };
        let reason = fault(answer).map(|it| format!(" ({})", self.quote(&it.message))).unwrap_or_default();
        Err(Halt::wait(format!("{}: it answers {}{reason}", self.failure(task), answer.status), next))
    }

    /// The same, and decodes the answer.
    pub(super) fn read<'a, T: Deserialize<'a>>(&self, task: &str, answer: &'a Response) -> Result<T, Halt> {
        self.check(task, answer)?;
        serde_json::from_slice(&answer.body).map_err(|_| {
            Halt::wait(format!("{}: its answer is not that of a REST catalog", self.failure(task)), "check --catalog")
        })
    }

    /// A catalog's text as a short line. It may repeat the token.
    pub(super) fn quote(&self, text: &str) -> String {
        let text = match (&self.login, &*self.token.lock()) {
            (Some(CatalogLogin::Token(token)), _) => text.replace(token.expose(), "***"),
            (_, Some((token, _))) => text.replace(token, "***"),
            _ => text.to_owned(),
        };
        // AWS repeats the signed headers in later lines.
        text.chars().take_while(|sign| !sign.is_control()).take(MAX_QUOTED).collect()
    }

    fn failure(&self, task: &str) -> String {
        format!("the catalog at {} does not {task}", origin(&self.base))
    }

    async fn token(&self, oauth: &OAuth) -> Result<String, Halt> {
        if let Some((token, _)) = self.token.lock().clone().filter(|(_, renewal)| Instant::now() < *renewal) {
            return Ok(token);
        }
        let url = oauth.url.as_ref().map_or_else(|| Ok(self.url("oauth/tokens")), |it| outbound::url(it.expose()))?;
        let form = form_urlencoded::Serializer::new(String::new())
            .append_pair("grant_type", "client_credentials")
            .append_pair("client_id", &oauth.client)
            .append_pair("client_secret", oauth.secret.expose())
            .append_pair("scope", &oauth.scope)
            .finish();
        let request = request(Method::POST, url.clone(), "application/x-www-form-urlencoded", Some(form.into()));
        let answer = self.outbound.send(request).await?;
        let Some(grant) = serde_json::from_slice::<Grant>(&answer.body).ok().filter(|_| answer.status.is_success())
        else {
            let cause = format!("{} gives no token for the catalog: it answers {}", origin(&url), answer.status);
            return Err(Halt::wait(cause, "check --oauth-client, --oauth-secret-file, --oauth-scope and --oauth-url"));
        };
        let life = Duration::from_secs(grant.expires_in.unwrap_or(DEFAULT_TOKEN_LIFE_S).into());
        *self.token.lock() = Some((grant.access_token.clone(), Instant::now() + life / 2));
        Ok(grant.access_token)
    }
}

/// Whether the catalog itself says that the table does not exist. A proxy in front of an absent catalog answers 404 too.
pub(super) fn is_missing(answer: &Response) -> bool {
    answer.status == StatusCode::NOT_FOUND && fault(answer).is_some()
}

/// The protocol has 419 for a token that has expired.
fn refuses_login(answer: &Response) -> bool {
    matches!(answer.status.as_u16(), 401 | 403 | 419)
}

fn fault(answer: &Response) -> Option<Fault> {
    serde_json::from_slice(&answer.body).ok().map(|ErrorAnswer { error }| error)
}

fn request(method: Method, url: Url, content_type: &'static str, body: Option<Vec<u8>>) -> Request {
    let headers = HeaderMap::from_iter(body.is_some().then(|| (CONTENT_TYPE, HeaderValue::from_static(content_type))));
    Request { method, url, headers, body: body.map(Into::into) }
}
