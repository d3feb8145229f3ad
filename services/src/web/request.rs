//! The head of a request whose client has logged in.

use std::borrow::Cow;
use std::sync::Arc;

use hyper::header::{ACCEPT, AsHeaderName, CONTENT_TYPE};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;

use super::response::Refusal;
use crate::host::Caller;

/// A request without its body.
pub(crate) struct Request {
    head: Parts,
    pub(crate) caller: Arc<dyn Caller>,
}

impl Request {
    pub(crate) fn new(head: Parts, caller: Arc<dyn Caller>) -> Self {
        Self { head, caller }
    }

    /// The method. HEAD counts as GET, whose body the server then leaves out.
    pub(crate) fn method(&self) -> &Method {
        if self.head.method == Method::HEAD { &Method::GET } else { &self.head.method }
    }

    /// The decoded segments of the path, without empty ones.
    pub(crate) fn segments(&self) -> Result<Vec<Cow<'_, str>>, Refusal> {
        let segments = self.head.uri.path().split('/').filter(|segment| !segment.is_empty());
        let decoded: Result<_, _> = segments.map(|segment| percent_decode_str(segment).decode_utf8()).collect();
        decoded.map_err(|_| Refusal::new(StatusCode::BAD_REQUEST, "The path is not UTF-8"))
    }

    /// The query, as it was sent.
    pub(crate) fn query(&self) -> &str {
        self.head.uri.query().unwrap_or_default()
    }

    /// The values of a parameter of the query.
    pub(crate) fn parameters<'a>(&'a self, name: &'a str) -> impl Iterator<Item = Cow<'a, str>> {
        let pairs = form_urlencoded::parse(self.query().as_bytes());
        pairs.filter(move |(key, _)| key == name).map(|(_, value)| value)
    }

    /// The first of them.
    pub(crate) fn parameter<'a>(&'a self, name: &'a str) -> Option<Cow<'a, str>> {
        self.parameters(name).next()
    }

    /// Whether a parameter is `true`, in any case.
    pub(crate) fn flag(&self, name: &str) -> bool {
        self.parameter(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The first value of a header, if it is ASCII.
    pub(crate) fn header(&self, name: impl AsHeaderName) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    /// The media type of the body, without parameters.
    pub(crate) fn content_type(&self) -> Option<&str> {
        self.header(CONTENT_TYPE).map(media_type)
    }

    /// The media types of `Accept` in their order, without parameters.
    pub(crate) fn accepted(&self) -> impl Iterator<Item = &str> {
        let values = self.head.headers.get_all(ACCEPT).into_iter().filter_map(|value| value.to_str().ok());
        values.flat_map(|value| value.split(',')).map(media_type).filter(|name| !name.is_empty())
    }
}

fn media_type(value: &str) -> &str {
    value.split_once(';').map_or(value, |(name, _)| name).trim()
}
