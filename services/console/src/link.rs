//! The addresses of the console.
//!
//! A name in a path is escaped with `~XX`, not `%XX`. Browsers and proxies decode or refuse `%2F` and `%2E%2E`, and a group
//! may be called `a/b` or `..`.
//!
//! A group or a transactional id may have 32 KB. A long one is written as `~~` and its digest, and `long_names` finds it again.

use std::fmt::{self, Display};

use aws_lc_rs::digest::{SHA256, digest};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use hyper::StatusCode;
use hyper::header::{HeaderValue, LOCATION};
use maud::{Output, ToHtml};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use weir_services::web::{self, Response};

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');
/// The segment of an empty name.
const EMPTY: &str = "~";
/// Begins the segment of a long name. No escaped name begins so.
const DIGEST_MARK: &str = "~~";
/// The paths below which a long name is replaced by its digest.
const LISTS_OF_LONG_NAMES: [&str; 3] = ["/console/groups", "/console/queues", "/console/transactions"];
const MAX_SPELLED_BYTES: usize = 256;

/// A path with a query.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Link {
    path: String,
    query: Vec<(String, String)>,
}

impl Link {
    /// The overview. `prefix` is empty, or a proxy's path such as `/kafka`.
    pub(super) fn home(prefix: &str) -> Self {
        Self { path: format!("{prefix}/console"), query: Vec::new() }
    }

    /// Adds a segment, which may be any name.
    pub(super) fn join(mut self, name: impl Display) -> Self {
        let name = name.to_string();
        let is_long =
            name.len() > MAX_SPELLED_BYTES && LISTS_OF_LONG_NAMES.iter().any(|list| self.path.ends_with(list));
        self.path.extend(["/", &if is_long { digest_of(&name) } else { segment_of(&name) }]);
        self
    }

    /// Adds a segment of a request's path.
    pub(super) fn join_segment(mut self, segment: &str) -> Self {
        if !is_digest(segment) {
            return self.join(name_of(segment));
        }
        self.path.extend(["/", segment]);
        self
    }

    /// Sets a parameter.
    pub(super) fn with(self, name: &str, value: impl Display) -> Self {
        self.without(name).and(name, value)
    }

    /// Adds one more value of a parameter.
    pub(super) fn and(mut self, name: &str, value: impl Display) -> Self {
        self.query.push((name.to_owned(), value.to_string()));
        self
    }

    /// Removes a parameter.
    pub(super) fn without(mut self, name: &str) -> Self {
        self.query.retain(|(key, _)| key != name);
        self
    }

    pub(super) fn path(&self) -> &str {
        &self.path
    }

    pub(super) fn query(&self) -> &[(String, String)] {
        &self.query
    }

    /// Sends the browser here.
    pub(super) fn redirect(&self) -> Response {
        redirect(&self.to_string())
    }
}

/// Sends the browser to any address.
pub(super) fn redirect(address: &str) -> Response {
    let mut response = web::empty();
    *response.status_mut() = StatusCode::SEE_OTHER;
    response.headers_mut().extend(HeaderValue::try_from(address).map(|it| (LOCATION, it)));
    response
}

impl Display for Link {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.query).finish();
        write!(to, "{}{}{query}", self.path, if query.is_empty() { "" } else { "?" })
    }
}

impl ToHtml for Link {
    fn append_html_to(&self, html: &mut Output) {
        self.to_string().append_html_to(html);
    }
}

/// The segment that stands for a long name.
pub(super) fn digest_of(name: &str) -> String {
    format!("{DIGEST_MARK}{}", BASE64.encode(digest(&SHA256, name.as_bytes())))
}

pub(super) fn is_digest(segment: &str) -> bool {
    segment.strip_prefix(DIGEST_MARK).is_some_and(|digest| BASE64.decode(digest).is_ok())
}

fn segment_of(name: &str) -> String {
    let escaped = if matches!(name, "." | "..") { NON_ALPHANUMERIC } else { ESCAPED };
    if name.is_empty() { EMPTY.to_owned() } else { utf8_percent_encode(name, escaped).to_string().replace('%', "~") }
}

/// Undoes [`segment_of`].
pub(super) fn name_of(segment: &str) -> String {
    if segment == EMPTY {
        return String::new();
    }
    percent_decode_str(&segment.replace('%', "%25").replace('~', "%")).decode_utf8_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_is_one_segment_that_no_proxy_changes() {
        for name in ["orders.v1", "", "~", ".", "..", "a/b", "a%2Fb", "~41", "?#&", "größe", "\n\u{202e}"] {
            let link = Link::home("").join(name);
            let segment = link.path().strip_prefix("/console/").unwrap();
            assert!(!segment.contains(['/', '%', '?', '#']) && !["", ".", ".."].contains(&segment), "{segment}");
            assert_eq!(name_of(segment), name);
        }
    }

    #[test]
    fn a_parameter_replaces_its_earlier_value() {
        let link = Link::home("/kafka").join("topics").with("q", "a").with("page", 2).with("q", "b&c");
        assert_eq!(link.to_string(), "/kafka/console/topics?page=2&q=b%26c");
    }
}
