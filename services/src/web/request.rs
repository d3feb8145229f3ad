//! The head of a request, before and after its client has logged in.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

use hyper::header::{ACCEPT, AUTHORIZATION, AsHeaderName, CONTENT_TYPE, COOKIE, HeaderValue};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;

use super::response::Refusal;
use crate::host::Caller;

/// A head with its sender.
pub struct Request {
    head: Head,
    /// The user who sent the request.
    pub caller: Arc<dyn Caller>,
}

impl Request {
    /// Joins a head and its sender.
    pub fn new(head: Head, caller: Arc<dyn Caller>) -> Self {
        Self { head, caller }
    }
}

impl Deref for Request {
    type Target = Head;

    fn deref(&self) -> &Head {
        &self.head
    }
}

/// A request without its body.
pub struct Head(pub(crate) Parts);

impl Head {
    /// The method. HEAD counts as GET, whose body the server then leaves out.
    pub fn method(&self) -> &Method {
        if self.0.method == Method::HEAD { &Method::GET } else { &self.0.method }
    }

    /// The decoded segments of the path, without empty ones.
    pub(crate) fn segments(&self) -> Result<Vec<Cow<'_, str>>, Refusal> {
        let segments = self.0.uri.path().split('/').filter(|segment| !segment.is_empty());
        let decoded: Result<_, _> = segments.map(|segment| percent_decode_str(segment).decode_utf8()).collect();
        decoded.map_err(|_| Refusal::new(StatusCode::BAD_REQUEST, "The path is not UTF-8"))
    }

    /// The query, as it was sent.
    pub fn query(&self) -> &str {
        self.0.uri.query().unwrap_or_default()
    }

    /// The values of a parameter of the query.
    pub(crate) fn parameters<'a>(&'a self, name: &'a str) -> impl Iterator<Item = Cow<'a, str>> {
        let pairs = form_urlencoded::parse(self.query().as_bytes());
        pairs.filter(move |(key, _)| key == name).map(|(_, value)| value)
    }

    /// The first value of a parameter of the query.
    pub fn parameter<'a>(&'a self, name: &'a str) -> Option<Cow<'a, str>> {
        self.parameters(name).next()
    }

    /// Whether a parameter is `true`, in any case.
    pub(crate) fn flag(&self, name: &str) -> bool {
        self.parameter(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The first value of a header, if it is ASCII.
    pub fn header(&self, name: impl AsHeaderName) -> Option<&str> {
        self.0.headers.get(name)?.to_str().ok()
    }

    /// The value of the header `Authorization`.
    pub fn authorization(&self) -> Option<&[u8]> {
        self.0.headers.get(AUTHORIZATION).map(HeaderValue::as_bytes)
    }

    /// The value of a cookie. The cookies of other programs on the same host need not be ASCII.
    pub fn cookie(&self, name: &str) -> Option<&str> {
        let lines = self.0.headers.get_all(COOKIE).into_iter();
        let mut pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        pairs.find_map(|pair| str::from_utf8(pair).ok()?.trim().strip_prefix(name)?.strip_prefix('='))
    }

    /// The media type of the body, without parameters.
    pub(crate) fn content_type(&self) -> Option<&str> {
        self.header(CONTENT_TYPE).map(media_type)
    }

    /// The media types of `Accept` in their order, without parameters.
    pub fn accepted(&self) -> impl Iterator<Item = &str> {
        let values = self.0.headers.get_all(ACCEPT).into_iter().filter_map(|value| value.to_str().ok());
        values.flat_map(|value| value.split(',')).map(media_type).filter(|name| !name.is_empty())
    }
}

fn media_type(value: &str) -> &str {
    value.split_once(';').map_or(value, |(name, _)| name).trim()
}
