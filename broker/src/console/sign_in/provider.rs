//! Exchanges an authorization code for an access token (RFC 6749, section 4.1.3; RFC 7636).
//!
//! The listener then checks that token like a Kafka client's, so both get the same principal. An ID token is never read.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Deserialize;
use tokio::sync::Semaphore;
use weir_client::host::SignInError;
use weir_client::http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use weir_client::http::{HttpClient, Limits, Method, Request};
use weir_config::console::{CLIENT_ID, OAuthConfig, wrong};
use weir_config::http_client::proxies;
use weir_config::{ConfigError, ListenerConfig, Settings};

use crate::security::settings::provider_tls;

const LIMITS: Limits = Limits { max_body_bytes: 256 << 10, timeout: Duration::from_secs(10) };
/// The most exchanges in progress, which need no login. A further one is refused.
const MAX_EXCHANGES: usize = 32;

pub struct Provider {
    config: OAuthConfig,
    http: HttpClient,
    exchanges: Semaphore,
}

#[derive(Default, Deserialize)]
struct Answer {
    access_token: Option<String>,
    error: Option<String>,
}

impl Provider {
    pub fn new(settings: &Settings, listener: &ListenerConfig, config: OAuthConfig) -> Result<Self, ConfigError> {
        let name = &listener.name;
        let Some(tls) = provider_tls(settings, name).filter(|_| listener.protocol.uses_sasl()) else {
            let reason = format!(
                "The listener {name} checks the console's tokens, so it needs SASL with OAUTHBEARER and \
                 sasl.oauthbearer.jwks.endpoint.url; web.security.listener.name names another"
            );
            return Err(wrong(settings, CLIENT_ID, &reason));
        };
        let tls = (config.token_url.scheme() == "https").then_some(tls).transpose()?;
        let http = HttpClient::new(tls, proxies(settings)?, LIMITS);
        Ok(Self { config, http, exchanges: Semaphore::new(MAX_EXCHANGES) })
    }

    pub async fn token(&self, code: &str, verifier: &str, redirect_uri: &str) -> Result<String, SignInError> {
        let unavailable = |cause: String| {
            SignInError::Unavailable(format!(
                "The provider gave no token: {cause}. Try again, or check console.oauth.token.endpoint.url."
            ))
        };
        let _turn = self.exchanges.try_acquire().map_err(|_| unavailable("many users wait for it".to_owned()))?;
        let response = self.http.send(&self.request(code, verifier, redirect_uri)).await;
        let response = response.map_err(|error| unavailable(error.to_string()))?;
        match serde_json::from_slice(&response.body).unwrap_or_default() {
            Answer { access_token: Some(token), .. } if response.status.is_success() => Ok(token),
            Answer { error: Some(error), .. } => Err(SignInError::Refused(format!(
                "The provider rejected the code: {error:.64}. Try again, or check console.oauth.client.id and its secret."
            ))),
            _ => Err(unavailable(format!("it answers with status {}", response.status))),
        }
    }

    fn request(&self, code: &str, verifier: &str, redirect_uri: &str) -> Request {
        let OAuthConfig { client_id, client_secret, token_url, .. } = &self.config;
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "authorization_code");
        form.extend_pairs([("code", code), ("code_verifier", verifier), ("redirect_uri", redirect_uri)]);
        if let Some(secret) = client_secret {
            let pair =
                [client_id.as_bytes(), secret.expose()].map(form_urlencoded::byte_serialize).map(String::from_iter);
            let basic = HeaderValue::try_from(format!("Basic {}", BASE64_STANDARD.encode(pair.join(":"))));
            headers.extend(basic.map(|basic| (AUTHORIZATION, basic)));
        } else {
            form.append_pair("client_id", client_id);
        }
        Request { method: Method::POST, url: token_url.clone(), headers, body: Some(form.finish().into()) }
    }
}
