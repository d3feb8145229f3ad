//! A server that takes and gives JSON, as the Docker engine, Kubernetes and a webhook do.
//!
//! Turns every failure into a sentence. Of an answer it shows only the status and the field `message`, shortened and
//! without the token.

use std::io::{self, Read};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use weir_client::TlsConfig;
use weir_client::http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use weir_client::http::{
    HttpClient, HttpError, Limits, Method, Request, StatusCode, Url, http_url, system_authorities,
};
use weir_config::http_client::proxies;
use weir_config::secrets::HIDDEN;
use weir_config::{ConfigError, Key, Settings, Text};

/// A list of a thousand pods fits. The time ends just before that of a provisioner's call, so the error names the server.
const LIMITS: Limits = Limits { max_body_bytes: 16 << 20, timeout: Duration::from_secs(29) };
/// The largest file with a token or a name.
const MAX_WORD_BYTES: usize = 16 << 10;
/// The longest part of a server's message that is shown.
const MAX_MESSAGE_CHARS: usize = 400;

/// A server, and the way to it.
pub(super) struct JsonApi {
    client: HttpClient,
    /// The URL that the path of a request follows.
    url: String,
    /// The server in a sentence, with its address.
    name: String,
    /// The key that sets the address.
    address_key: String,
    /// The key that names the file with the token, and that file.
    token_file: Option<(String, String)>,
}

/// A server's answer, of any status.
pub(super) struct Answer<'a> {
    pub(super) status: StatusCode,
    api: &'a JsonApi,
    body: Bytes,
    token: Option<String>,
}

impl JsonApi {
    /// The server on the Unix socket that `key` names.
    pub(super) fn on_socket(name: &str, settings: &Settings, key: Key<Text>) -> Result<Self, ConfigError> {
        let path = settings.text(key).strip_prefix("unix://").unwrap_or(settings.text(key));
        if path.is_empty() || path.contains("://") {
            return Err(wrong(settings, &key, "It must be the path of a Unix socket"));
        }
        let name = format!("{name} at {path}");
        let (client, url) = (HttpClient::on_socket(path.into(), LIMITS), "http://localhost".to_owned());
        Ok(Self { client, url, name, address_key: key.to_string(), token_file: None })
    }

    /// The server at `url`. The keys `url`, `ca.file` and `token.file` below `family` belong to it.
    pub(super) fn at_url(name: &str, url: &str, settings: &Settings, family: &str) -> Result<Self, ConfigError> {
        let [address_key, ca_key, token_key] = ["url", "ca.file", "token.file"].map(|key| format!("{family}.{key}"));
        if url.contains(['@', '?']) {
            let reason = format!("It is shown in logs, so it takes neither user nor query: use {token_key}");
            return Err(ConfigError { key: address_key, value: HIDDEN.to_owned(), reason });
        }
        let name = format!("{name} at {url}");
        let reason = "It must be of the form https://host:port, or with http";
        let mut url = http_url(url).ok_or_else(|| wrong(settings, &address_key, reason))?;
        url.set_fragment(None);
        let tls = (url.scheme() == "https").then(|| tls(settings, &ca_key)).transpose()?;
        let client = HttpClient::new(tls, proxies(settings)?, LIMITS);
        let token_file = match settings.value(&token_key).unwrap_or_default() {
            "" => None,
            file => {
                read_word(file.as_ref()).map_err(|reason| wrong(settings, &token_key, reason))?;
                Some((token_key, file.to_owned()))
            }
        };
        Ok(Self { client, url: url.into(), name, address_key, token_file })
    }

    /// Sends a request for `path`, which follows the path of the server's URL.
    pub(super) async fn send(&self, method: Method, path: &str, body: Option<Value>) -> Result<Answer<'_>, String> {
        let unsendable = |error: &dyn std::fmt::Display| format!("cannot make a request to {}: {error}", self.name);
        let base = if path.is_empty() { self.url.as_str() } else { self.url.trim_end_matches('/') };
        let url = Url::parse(&format!("{base}{path}")).map_err(|error| unsendable(&error))?;
        let (token, mut headers) = (self.token().await?, HeaderMap::new());
        if let Some(token) = &token {
            let mut bearer = HeaderValue::try_from(format!("Bearer {token}")).map_err(|error| unsendable(&error))?;
            bearer.set_sensitive(true);
            headers.insert(AUTHORIZATION, bearer);
        }
        if body.is_some() {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        let request = Request { method, url, headers, body: body.map(|body| body.to_string().into()) };
        let response = self.client.send(&request).await.map_err(|error| self.explain(&error))?;
        Ok(Answer { status: response.status, api: self, body: response.body, token })
    }

    /// The token as its file has it now: Kubernetes replaces it about every hour.
    async fn token(&self) -> Result<Option<String>, String> {
        let Some((key, file)) = &self.token_file else { return Ok(None) };
        let path = file.clone();
        let read = tokio::task::spawn_blocking(move || read_word(path.as_ref())).await;
        let token = read.unwrap_or_else(|error| Err(error.to_string()));
        token.map(Some).map_err(|reason| format!("{key} names {file}. {reason}"))
    }

    fn explain(&self, error: &HttpError) -> String {
        let Self { name, address_key, .. } = self;
        match (error, self.client.is_on_socket()) {
            (HttpError::Connect(error), true) if error.kind() == io::ErrorKind::PermissionDenied => format!(
                "user {} may not use {name}: add that user to the group that owns the socket; for a container, with \
                 --user and --group-add",
                rustix::process::geteuid().as_raw()
            ),
            (HttpError::Connect(error), true) => format!(
                "cannot reach {name}: {error}; start it, mount its socket if this node is in a container, or set \
                 {address_key}"
            ),
            (HttpError::Tls(error), _) => {
                let ca_key = address_key.replace(".url", ".ca.file");
                format!("no TLS connection to {name}: {error}; check {address_key} and {ca_key}")
            }
            (HttpError::Connect(error), _) => format!("cannot reach {name}: {error}; start it, or check {address_key}"),
            _ => format!("no usable answer from {name}: {error}; see its log, and check {address_key}"),
        }
    }
}

impl Answer<'_> {
    /// An error unless the request succeeded. `action` continues the words "asked to".
    pub(super) fn check(&self, action: &str) -> Result<(), String> {
        if self.status.is_success() {
            return Ok(());
        }
        let JsonApi { name, address_key, token_file, .. } = self.api;
        let remedy = match (self.status, token_file) {
            (StatusCode::UNAUTHORIZED, Some((key, _))) => format!("; check the token in the file of {key}"),
            (StatusCode::UNAUTHORIZED, None) => "; no token was sent".to_owned(),
            (status, _) if status.is_redirection() => format!("; redirections are not followed: set {address_key}"),
            _ => String::new(),
        };
        let message = self.message().map(|message| format!(" ({message})")).unwrap_or_default();
        Err(format!("on the request to {action}, {name} answers {}{message}{remedy}", self.status))
    }

    /// The body of a request that succeeded.
    pub(super) fn read<T: DeserializeOwned>(&self, action: &str) -> Result<T, String> {
        self.check(action)?;
        let JsonApi { name, address_key, .. } = self.api;
        // The parser's own text may quote the answer.
        serde_json::from_slice(&self.body).map_err(|error| {
            let (line, column) = (error.line(), error.column());
            format!(
                "on the request to {action}, {name} does not answer with the JSON of its protocol (line {line}, column \
                 {column}); check {address_key}"
            )
        })
    }

    fn message(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct Failure {
            message: String,
        }
        let Failure { mut message } = serde_json::from_slice(&self.body).ok()?;
        if let Some(token) = &self.token {
            message = message.replace(token, HIDDEN);
        }
        let printable = message.trim().chars().map(|letter| if letter.is_control() { ' ' } else { letter });
        Some(printable.take(MAX_MESSAGE_CHARS).collect())
    }
}

fn tls(settings: &Settings, key: &str) -> Result<TlsConfig, ConfigError> {
    let file = settings.value(key).map(str::to_owned).filter(|file| !file.is_empty()).or_else(system_authorities);
    let file =
        file.ok_or_else(|| wrong(settings, key, "This system has no trusted CA certificates: name a PEM file"))?;
    let pem = std::fs::read(&file).map_err(|error| wrong(settings, key, format!("Cannot read {file}: {error}")))?;
    TlsConfig::with_ca_pem(&pem).map_err(|error| wrong(settings, key, error.to_string()))
}

/// The one word in a file, such as a token. An error never shows the content.
pub(super) fn read_word(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_WORD_BYTES as u64 + 1).read_to_end(&mut bytes));
    read.map_err(|error| format!("The file cannot be read: {error}"))?;
    let word = bytes.trim_ascii();
    if bytes.len() <= MAX_WORD_BYTES && !word.is_empty() && word.iter().all(u8::is_ascii_graphic) {
        Ok(String::from_utf8_lossy(word).into_owned())
    } else {
        Err(format!("The file must hold one word of at most {MAX_WORD_BYTES} ASCII letters"))
    }
}

/// `text` as the value of a URL's query (RFC 3986, section 2.1).
pub(super) fn escaped(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

/// The refusal of the value of `key`.
pub(super) fn wrong(settings: &Settings, key: &str, reason: impl Into<String>) -> ConfigError {
    ConfigError {
        key: key.to_owned(),
        value: settings.value(key).unwrap_or_default().to_owned(),
        reason: reason.into(),
    }
}
