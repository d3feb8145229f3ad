//! The requests by which each source of AWS gives keys.

use std::sync::Arc;

use async_trait::async_trait;
use object_store::aws::AwsCredential;
use weir_client::http::{HttpClient, Method, Url};
use weir_json::tree::Tree;

use super::super::refusal::element;
use super::requests::{form, is_word, read_token, request, send};
use super::{CredentialIssuer, LOOKUP_INTERVAL_S, Lease, Origin};
use crate::config::{Authorization, CredentialSource, Keys};

const ROLES_PATH: &str = "/latest/meta-data/iam/security-credentials/";

#[async_trait]
impl CredentialIssuer for CredentialSource {
    type Credential = AwsCredential;

    fn label(&self) -> &'static str {
        self.name()
    }

    fn origin(&self) -> Origin<'_> {
        match self {
            Self::Keys(_) => Origin::Fixed,
            Self::Lookup(_) => Origin::Lookup { interval_s: LOOKUP_INTERVAL_S },
            Self::WebIdentity { sts, .. } => Origin::Service(sts),
            Self::Container { url, .. } | Self::InstanceRole { endpoint: url } => Origin::Agent(url),
        }
    }

    async fn ask(&self, client: &HttpClient) -> Result<Lease<AwsCredential>, String> {
        match self {
            Self::Keys(keys) => checked(keys.clone(), None),
            Self::Lookup(lookup) => checked((lookup.0)()?, None),
            Self::WebIdentity { sts, token_file, role_arn, session_name } => {
                assume_role(client, sts, &read_token(token_file)?, role_arn, session_name).await
            }
            Self::Container { url, authorization } => of_container(client, url, authorization.as_ref()).await,
            Self::InstanceRole { endpoint } => of_instance(client, endpoint).await,
        }
    }
}

/// The id and the token go into headers.
fn checked(Keys { id, secret, token }: Keys, expires_s: Option<i64>) -> Result<Lease<AwsCredential>, String> {
    if is_word(&id) && !secret.is_empty() && token.as_deref().is_none_or(is_word) {
        Ok(Lease { credential: Arc::new(AwsCredential { key_id: id, secret_key: secret, token }), expires_s })
    } else {
        Err("a key is empty, or holds blanks or letters outside of ASCII".into())
    }
}

async fn assume_role(
    client: &HttpClient,
    sts: &Url,
    token: &str,
    role: &str,
    session: &str,
) -> Result<Lease<AwsCredential>, String> {
    let fields = [
        ("Action", "AssumeRoleWithWebIdentity"),
        ("Version", "2011-06-15"),
        ("RoleArn", role),
        ("RoleSessionName", session),
        ("WebIdentityToken", token),
    ];
    let answer = send(client, &form(sts, &fields, "text/xml")?, token).await?;
    lease(|name| element(&answer, if name == "Token" { "SessionToken" } else { name }))
}

async fn of_container(
    client: &HttpClient,
    url: &Url,
    authorization: Option<&Authorization>,
) -> Result<Lease<AwsCredential>, String> {
    let token = match authorization {
        Some(Authorization::Token(token)) => Some(token.clone()),
        Some(Authorization::File(path)) => Some(read_token(path)?),
        None => None,
    };
    let header = token.as_deref().map(|token| ("authorization", token));
    let request = request(Method::GET, url.clone(), header.as_slice())?;
    lease_in_json(&send(client, &request, token.as_deref().unwrap_or_default()).await?)
}

async fn of_instance(client: &HttpClient, endpoint: &Url) -> Result<Lease<AwsCredential>, String> {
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

fn lease_in_json(answer: &str) -> Result<Lease<AwsCredential>, String> {
    let fields: Tree = serde_json::from_str(answer).map_err(|_| "its answer is not JSON")?;
    lease(|name| fields.get(name)?.as_str())
}

fn lease<'a>(field: impl Fn(&str) -> Option<&'a str>) -> Result<Lease<AwsCredential>, String> {
    let required = |name| field(name).map(str::to_owned).ok_or_else(|| format!("its answer has no {name}"));
    let token = field("Token").filter(|token| !token.is_empty()).map(str::to_owned);
    let keys = Keys { id: required("AccessKeyId")?, secret: required("SecretAccessKey")?, token };
    let expiration = field("Expiration").map(chrono::DateTime::parse_from_rfc3339).transpose();
    let expiration = expiration.map_err(|_| "the Expiration in its answer is no time")?;
    checked(keys, expiration.map(|time| time.timestamp()))
}
