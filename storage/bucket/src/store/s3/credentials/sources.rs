//! The requests by which each source gives keys. An error is a cause in words, and holds no token and no key.

use std::io::Read;
use std::path::Path;

use bytes::Bytes;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use weir_client::http::header::{HeaderMap, HeaderValue};
use weir_client::http::{HttpClient, Method, Request, Url};
use weir_json::tree::Tree;

use super::super::refusal::{element, quoted};
use super::Lease;
use crate::config::{Authorization, CredentialSource, Keys};

const MAX_TOKEN_BYTES: u64 = 64 * 1024;
const ROLES_PATH: &str = "/latest/meta-data/iam/security-credentials/";

pub(super) async fn ask(source: &CredentialSource, client: &HttpClient) -> Result<Lease, String> {
    let lease = match source {
        CredentialSource::Keys(keys) => Lease { keys: keys.clone(), expires_s: None },
        CredentialSource::Lookup(lookup) => Lease { keys: (lookup.0)()?, expires_s: None },
        CredentialSource::WebIdentity { sts, token_file, role_arn, session_name } => {
            assume_role(client, sts, &read_token(token_file)?, role_arn, session_name).await?
        }
        CredentialSource::Container { url, authorization } => of_container(client, url, authorization.as_ref()).await?,
        CredentialSource::InstanceRole { endpoint } => of_instance(client, endpoint).await?,
    };
    // They go into headers.
    let Keys { id, secret, token } = &lease.keys;
    let is_word = |text: &String| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
    if is_word(id) && !secret.is_empty() && token.iter().all(is_word) {
        Ok(lease)
    } else {
        Err("a key is empty, or holds blanks or letters outside of ASCII".into())
    }
}

async fn assume_role(client: &HttpClient, sts: &Url, token: &str, role: &str, session: &str) -> Result<Lease, String> {
    let fields = [("RoleArn", role), ("RoleSessionName", session), ("WebIdentityToken", token)];
    let fields = fields.map(|(name, value)| format!("&{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
    let form = format!("Action=AssumeRoleWithWebIdentity&Version=2011-06-15{}", fields.concat());
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("accept", "text/xml")];
    let request = Request { body: Some(Bytes::from(form)), ..request(Method::POST, sts.clone(), &headers)? };
    let answer = send(client, &request, token).await?;
    lease(|name| element(&answer, if name == "Token" { "SessionToken" } else { name }))
}

async fn of_container(client: &HttpClient, url: &Url, authorization: Option<&Authorization>) -> Result<Lease, String> {
    let token = match authorization {
        Some(Authorization::Token(token)) => Some(token.clone()),
        Some(Authorization::File(path)) => Some(read_token(path)?),
        None => None,
    };
    let header = token.as_deref().map(|token| ("authorization", token));
    let request = request(Method::GET, url.clone(), header.as_slice())?;
    lease_in_json(&send(client, &request, token.as_deref().unwrap_or_default()).await?)
}

async fn of_instance(client: &HttpClient, endpoint: &Url) -> Result<Lease, String> {
    let url = |path: &str| {
        let mut url = endpoint.clone();
        url.set_path(path);
        url
    };
    let session = request(Method::PUT, url("/latest/api/token"), &[("x-aws-ec2-metadata-token-ttl-seconds", "60")])?;
    let token = send(client, &session, "").await?;
    let headers = [("x-aws-ec2-metadata-token", token.trim()), ("accept", "*/*")];
    let roles = send(client, &request(Method::GET, url(ROLES_PATH), &headers)?, token.trim()).await?;
    let role = roles.split_whitespace().next().ok_or("the instance has no role")?;
    let keys = request(Method::GET, url(&format!("{ROLES_PATH}{role}")), &headers)?;
    lease_in_json(&send(client, &keys, token.trim()).await?)
}

fn request(method: Method, url: Url, pairs: &[(&'static str, &str)]) -> Result<Request, String> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        headers.insert(*name, HeaderValue::from_str(value).map_err(|_| "its token cannot stand in a header")?);
    }
    Ok(Request { method, url, headers, body: None })
}

/// The body of a good answer. A refusal may repeat `token`, which is not shown.
async fn send(client: &HttpClient, request: &Request, token: &str) -> Result<String, String> {
    let address = request.url.origin().ascii_serialization();
    let answer = client.send(request).await.map_err(|error| format!("{address} does not answer ({error})"))?;
    let body = String::from_utf8_lossy(&answer.body).into_owned();
    if answer.status.is_success() {
        return Ok(body);
    }
    let body = if token.is_empty() { body } else { body.replace(token, "[hidden]") };
    Err(format!("{address} rejects the request ({})", quoted(answer.status, &body)))
}

fn lease_in_json(answer: &str) -> Result<Lease, String> {
    let fields: Tree = serde_json::from_str(answer).map_err(|_| "its answer is not JSON")?;
    lease(|name| fields.get(name)?.as_str())
}

fn lease<'a>(field: impl Fn(&str) -> Option<&'a str>) -> Result<Lease, String> {
    let required = |name| field(name).map(str::to_owned).ok_or_else(|| format!("its answer has no {name}"));
    let token = field("Token").filter(|token| !token.is_empty()).map(str::to_owned);
    let keys = Keys { id: required("AccessKeyId")?, secret: required("SecretAccessKey")?, token };
    let expiration = field("Expiration").map(chrono::DateTime::parse_from_rfc3339).transpose();
    let expiration = expiration.map_err(|_| "the Expiration in its answer is no time")?;
    Ok(Lease { keys, expires_s: expiration.map(|time| time.timestamp()) })
}

/// The file is small and lies in memory, where the platform renews it.
fn read_token(path: &Path) -> Result<String, String> {
    let mut token = String::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_TOKEN_BYTES).read_to_string(&mut token));
    read.map_err(|error| format!("the token in {} cannot be read ({error})", path.display()))?;
    if token.trim().is_empty() { Err(format!("{} is empty", path.display())) } else { Ok(token.trim().to_owned()) }
}
