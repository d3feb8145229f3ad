//! The requests and answers that the sources of all clouds share. An error is a cause in words, and holds no secret.

use std::io::Read;
use std::path::Path;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use weir_client::http::header::{HeaderMap, HeaderValue};
use weir_client::http::{HttpClient, Method, Request, Url};
use weir_json::tree::Tree;

use super::super::refusal::{now_s, printable, quoted};

const MAX_TOKEN_BYTES: u64 = 64 * 1024;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-');
/// The fields in which OAuth and Google's APIs explain an error.
const ERROR_FIELDS: [&str; 3] = ["error", "error_description", "error/message"];

/// A bearer token that may stand in a header. `object_store` would panic at another.
pub(super) struct AccessToken {
    pub(super) bearer: String,
    /// In seconds since 1970.
    pub(super) expires_s: i64,
}

impl AccessToken {
    pub(super) fn new(bearer: String, expires_s: i64) -> Result<Self, String> {
        if !is_word(&bearer) {
            return Err("its token is empty, or holds blanks or letters outside of ASCII".into());
        }
        Ok(Self { bearer, expires_s })
    }

    /// Reads the answer of a token endpoint (RFC 6749, 5.1).
    pub(super) fn of_oauth(answer: &str) -> Result<Self, String> {
        let bearer = text_in_json(answer, "access_token").ok_or("its answer has no access_token")?;
        let seconds = |name: &str| text_in_json(answer, name)?.parse::<u32>().ok().map(i64::from);
        // Azure's metadata service caches tokens, and may count `expires_in` from their issue.
        let expires_s = seconds("expires_on").or_else(|| Some(now_s() + seconds("expires_in")?));
        Self::new(bearer, expires_s.ok_or("its answer has no expires_in")?)
    }
}

pub(super) fn is_word(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// The string or the number at `path`, whose names have slashes between them.
pub(super) fn text_in_json(json: &str, path: &str) -> Option<String> {
    let tree: Tree = serde_json::from_str(json).ok()?;
    let value = tree.pointer(&format!("/{path}"))?;
    value.as_str().map(str::to_owned).or_else(|| value.is_number().then(|| value.to_string()))
}

/// The POST of a form, whose answer should have the media type `accept`.
pub(super) fn form(url: &Url, fields: &[(&str, &str)], accept: &str) -> Result<Request, String> {
    let fields: Vec<_> =
        fields.iter().map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, ESCAPED))).collect();
    let headers = [("content-type", "application/x-www-form-urlencoded"), ("accept", accept)];
    Ok(Request { body: Some(fields.join("&").into()), ..request(Method::POST, url.clone(), &headers)? })
}

pub(super) fn request(method: Method, url: Url, pairs: &[(&'static str, &str)]) -> Result<Request, String> {
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        headers.insert(*name, HeaderValue::from_str(value).map_err(|_| "its token cannot stand in a header")?);
    }
    Ok(Request { method, url, headers, body: None })
}

/// The body of a good answer. A refusal may repeat `token`, which is not shown.
pub(super) async fn send(client: &HttpClient, request: &Request, token: &str) -> Result<String, String> {
    let address = request.url.origin().ascii_serialization();
    let answer = client.send(request).await.map_err(|error| format!("{address} does not answer ({error})"))?;
    let body = String::from_utf8_lossy(&answer.body).into_owned();
    if answer.status.is_success() {
        return Ok(body);
    }
    let hide = |text: &str| if token.is_empty() { text.to_owned() } else { text.replace(token, "[hidden]") };
    let mut words = vec![quoted(answer.status, &hide(&body))];
    words.extend(ERROR_FIELDS.iter().filter_map(|path| text_in_json(&body, path)).map(|text| printable(&hide(&text))));
    Err(format!("{address} rejects the request ({})", words.join(": ")))
}

/// The file is small and lies in memory, where the platform renews it.
pub(super) fn read_token(path: &Path) -> Result<String, String> {
    let mut token = String::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_TOKEN_BYTES).read_to_string(&mut token));
    read.map_err(|error| format!("the token in {} cannot be read ({error})", path.display()))?;
    if token.trim().is_empty() { Err(format!("{} is empty", path.display())) } else { Ok(token.trim().to_owned()) }
}
