//! One request to the API of AWS Glue. It is signed with the keys in the environment: no profile, role or metadata service
//! is looked up.

use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use weir_bucket::{Keys, Signer};
use weir_client::TlsConfig;
use weir_client::http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use weir_client::http::{
    HttpClient, HttpError, Limits, Method, Proxies, ProxySettings, Request, Response, Url, http_url, system_authorities,
};
use weir_delivery::aws_host;
use weir_protocol::backoff::Backoff;
use weir_protocol::sasl::Secret;

use crate::connection::{aws_keys, aws_region, variable};
use crate::error::{CommandError, Failure};

const SERVICE: &str = "glue";
/// A schema in Glue has at most 170 KB.
const LIMITS: Limits = Limits { max_body_bytes: 4 << 20, timeout: Duration::from_secs(30) };
/// Time for which a request is repeated while Glue throttles it or fails.
const PATIENCE: Duration = Duration::from_secs(60);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

pub(super) struct Api {
    http: HttpClient,
    url: Url,
    region: String,
    signer: Signer,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum GlueError {
    #[error("cannot sign a request to Glue: {0}")]
    Unsigned(String),
    #[error("cannot reach Glue: {0}")]
    Unreachable(HttpError),
    #[error("Glue rejects {action} with {kind}: {message}")]
    Rejected { action: &'static str, kind: String, message: String },
    #[error("the answer to {action} is not Glue's: {cause}")]
    Malformed { action: &'static str, cause: String },
}

impl GlueError {
    pub(super) fn is_absence(&self) -> bool {
        matches!(self, Self::Rejected { kind, .. } if kind == "EntityNotFoundException")
    }
}

impl Failure for GlueError {
    fn hint(&self) -> Option<String> {
        let hint = match self {
            _ if self.is_absence() => {
                "check the registry's name and --region; serializers use default-registry by default"
            }
            Self::Rejected { .. } | Self::Unsigned(_) => {
                "the keys in the environment need glue:ListSchemas, glue:GetSchema and glue:GetSchemaVersion"
            }
            Self::Unreachable(_) | Self::Malformed { .. } => {
                "check --region, AWS_ENDPOINT_URL_GLUE and AWS_ENDPOINT_URL"
            }
        };
        Some(hint.to_owned())
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ErrorBody {
    #[serde(rename = "__type")]
    kind: Option<String>,
    #[serde(alias = "Message")]
    message: String,
}

impl Api {
    /// Fails before any request if the keys or the region are missing.
    pub(super) fn new(region: Option<&str>) -> Result<Self, CommandError> {
        let usage = |text: &str| CommandError::Usage(text.to_owned());
        let keys = aws_keys().ok_or_else(|| {
            usage("Glue needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: `aws configure export-credentials --format env` prints them")
        })?;
        let is_name =
            |name: &String| !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
        let region = region.map(str::to_owned).or_else(aws_region).filter(is_name);
        let region =
            region.ok_or_else(|| usage("name Glue's region with --region or AWS_REGION, such as eu-west-1"))?;
        let endpoint = variable("AWS_ENDPOINT_URL_GLUE").or_else(|| variable("AWS_ENDPOINT_URL"));
        let url = http_url(&endpoint.unwrap_or_else(|| format!("https://{}", aws_host(SERVICE, &region))));
        let url =
            url.ok_or_else(|| usage("AWS_ENDPOINT_URL_GLUE or AWS_ENDPOINT_URL is not a URL of http or https"))?;
        let text = |secret: &Secret| String::from_utf8_lossy(secret.expose()).into_owned();
        let keys = Keys { id: keys.id, secret: text(&keys.secret), token: keys.token.as_ref().map(text) };
        // Without authorities, only `http` can be reached.
        let pem = system_authorities().and_then(|file| std::fs::read(file).ok());
        let tls = pem.and_then(|pem| TlsConfig::with_ca_pem(&pem).ok());
        let http = HttpClient::new(tls, Proxies::new(ProxySettings::default()), LIMITS);
        Ok(Self { http, url, region, signer: Signer::with_keys(keys) })
    }

    pub(super) async fn call<T: DeserializeOwned>(&self, action: &'static str, body: &Value) -> Result<T, GlueError> {
        let deadline = Instant::now() + PATIENCE;
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        loop {
            let response = self.send(action, body).await?;
            if response.status.is_success() {
                let answer = serde_json::from_slice(&response.body);
                return answer.map_err(|error| GlueError::Malformed { action, cause: error.to_string() });
            }
            let (kind, message) = rejection(&response);
            let is_passing = matches!(response.status.as_u16(), 429 | 500..) || kind == "ThrottlingException";
            if !is_passing || Instant::now() >= deadline {
                return Err(GlueError::Rejected { action, kind, message });
            }
            sleep(backoff.next_pause()).await;
        }
    }

    async fn send(&self, action: &str, body: &Value) -> Result<Response, GlueError> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-amz-json-1.1"));
        headers.insert("x-amz-target", format!("AWSGlue.{action}").try_into().expect("an action is ASCII"));
        let body = Some(body.to_string().into());
        let mut request = Request { method: Method::POST, url: self.url.clone(), headers, body };
        self.signer.sign(&mut request, SERVICE, &self.region).await.map_err(GlueError::Unsigned)?;
        self.http.send(&request).await.map_err(GlueError::Unreachable)
    }
}

/// The kind of an error and its message. AWS may put a namespace before the kind.
fn rejection(response: &Response) -> (String, String) {
    let ErrorBody { kind, message } = serde_json::from_slice(&response.body).unwrap_or_default();
    let kind = kind.as_deref().and_then(|kind| kind.rsplit('#').next()).map(str::to_owned);
    // The rest of a message about a wrong signature repeats the request, with its session token.
    let first_line = message.lines().next().unwrap_or_default().to_owned();
    (kind.unwrap_or_else(|| format!("status {}", response.status.as_u16())), first_line)
}
