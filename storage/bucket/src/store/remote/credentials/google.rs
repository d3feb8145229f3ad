//! The ways in which each source of Google gives an access token.

use std::sync::Arc;

use async_trait::async_trait;
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::RSA_PKCS1_SHA256;
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use object_store::gcp::GcpCredential;
use serde_json::json;
use weir_client::http::{HttpClient, Method, Request, Url};

use super::super::refusal::now_s;
use super::requests::{AccessToken, form, read_token, request, send, text_in_json};
use super::{CredentialIssuer, Lease, Origin};
use crate::config::{Federation, GoogleKey, GoogleSource};

const SCOPE: &str = "https://www.googleapis.com/auth/cloud-platform";
/// The longest lifetime that Google accepts.
const SIGNED_LIFETIME_S: i64 = 3600;
/// A token is dated back, because Google rejects one from the future.
const BACKDATED_S: i64 = 300;
/// Each lookup of a key costs an RSA signature.
const KEY_INTERVAL_S: i64 = 60;

#[async_trait]
impl CredentialIssuer for GoogleSource {
    type Credential = GcpCredential;

    fn label(&self) -> &'static str {
        self.name()
    }

    fn origin(&self) -> Origin<'_> {
        match self {
            Self::Key(_) => Origin::Lookup { interval_s: KEY_INTERVAL_S },
            Self::Federation(federation) => Origin::Service(&federation.token_url),
            Self::Machine { endpoint } => Origin::Agent(endpoint),
        }
    }

    async fn ask(&self, client: &HttpClient) -> Result<Lease<GcpCredential>, String> {
        let AccessToken { bearer, expires_s } = match self {
            Self::Key(lookup) => self_signed(&(lookup.0)()?)?,
            Self::Federation(federation) => federated(client, federation).await?,
            Self::Machine { endpoint } => of_machine(client, endpoint).await?,
        };
        Ok(Lease { credential: Arc::new(GcpCredential { bearer }), expires_s: Some(expires_s) })
    }
}

/// A JWT that the store accepts as it is. So no address in a key file is ever dialled.
fn self_signed(key: &GoogleKey) -> Result<AccessToken, String> {
    let issued_s = now_s() - BACKDATED_S;
    let expires_s = issued_s + SIGNED_LIFETIME_S;
    let header = json!({ "alg": "RS256", "typ": "JWT", "kid": key.id });
    let claims = json!({ "iss": key.email, "sub": key.email, "scope": SCOPE, "iat": issued_s, "exp": expires_s });
    let message = [header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let mut signature = vec![0; key.pair.public_modulus_len()];
    let signed = key.pair.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message.as_bytes(), &mut signature);
    signed.map_err(|_| "its key cannot sign")?;
    AccessToken::new(format!("{message}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)), expires_s)
}

async fn federated(client: &HttpClient, federation: &Federation) -> Result<AccessToken, String> {
    let Federation { token_url, audience, token_type, token_file, token_field, impersonation_url } = federation;
    let mut subject = read_token(token_file)?;
    if let Some(name) = token_field {
        subject =
            text_in_json(&subject, name).ok_or_else(|| format!("{} has no field {name}", token_file.display()))?;
    }
    let fields = [
        ("grant_type", "urn:ietf:params:oauth:grant-type:token-exchange"),
        ("requested_token_type", "urn:ietf:params:oauth:token-type:access_token"),
        ("scope", SCOPE),
        ("audience", audience.as_str()),
        ("subject_token_type", token_type.as_str()),
        ("subject_token", subject.as_str()),
    ];
    let token = AccessToken::of_oauth(&send(client, &form(token_url, &fields, "application/json")?, &subject).await?)?;
    match impersonation_url {
        Some(url) => impersonate(client, url, &token.bearer).await,
        None => Ok(token),
    }
}

async fn impersonate(client: &HttpClient, url: &Url, bearer: &str) -> Result<AccessToken, String> {
    let authorization = format!("Bearer {bearer}");
    let headers = [("authorization", authorization.as_str()), ("content-type", "application/json")];
    let body = json!({ "scope": [SCOPE] }).to_string();
    let request = Request { body: Some(body.into()), ..request(Method::POST, url.clone(), &headers)? };
    let answer = send(client, &request, bearer).await?;
    let end = text_in_json(&answer, "expireTime").and_then(|time| chrono::DateTime::parse_from_rfc3339(&time).ok());
    let expires_s = end.ok_or("its answer has no expireTime")?.timestamp();
    AccessToken::new(text_in_json(&answer, "accessToken").ok_or("its answer has no accessToken")?, expires_s)
}

async fn of_machine(client: &HttpClient, endpoint: &Url) -> Result<AccessToken, String> {
    let mut url = endpoint.clone();
    url.set_path("/computeMetadata/v1/instance/service-accounts/default/token");
    AccessToken::of_oauth(&send(client, &request(Method::GET, url, &[("metadata-flavor", "Google")])?, "").await?)
}
