//! Cross-origin requests (CORS) of the pages that `web.cors.allowed.origins` lists.
//!
//! Such a page acts with its visitor's login, so origins are compared whole, and there is no wildcard.

use hyper::Method;
use hyper::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, HeaderValue, ORIGIN, VARY,
};
use hyper::http::request::Parts;

use super::response::{self, Response};

/// The time for which a browser keeps the answer to a preflight request.
const MAX_AGE_SECONDS: u32 = 600;

/// The origin of the request's page, if it is among the `allowed` ones.
pub(super) fn allowed_origin(head: &Parts, allowed: &[String]) -> Option<HeaderValue> {
    head.headers.get(ORIGIN).filter(|origin| allowed.iter().any(|name| **origin == **name)).cloned()
}

/// The answer to a preflight request, if this is one. A browser sends it without a login.
pub(super) fn preflight(head: &Parts) -> Option<Response> {
    if head.method != Method::OPTIONS || !head.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD) {
        return None;
    }
    let mut response = response::empty();
    let headers = response.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("GET, POST, PUT, DELETE"));
    headers.insert(ACCESS_CONTROL_MAX_AGE, MAX_AGE_SECONDS.into());
    if let Some(names) = head.headers.get(ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    Some(response)
}

/// Lets the page at `origin` read `response`.
pub(super) fn share(response: &mut Response, origin: HeaderValue) {
    let headers = response.headers_mut();
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("Weir-Next-Offset"));
    headers.append(VARY, HeaderValue::from_static("Origin"));
}
