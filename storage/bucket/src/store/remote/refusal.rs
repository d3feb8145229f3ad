//! The meaning of a store's errors. Of an error's body only code and message are shown: the rest may repeat the request,
//! with its session token.

use std::time::{SystemTime, UNIX_EPOCH};

use weir_client::http::StatusCode;
use weir_client::http::header::{DATE, HeaderMap};

use crate::error::{Fault, StoreError};

/// S3 and Azure refuse a signature whose time differs by more than this from their own.
const MAX_CLOCK_DIFFERENCE_S: i64 = 15 * 60;
const MAX_SHOWN_CHARS: usize = 200;

/// An answer that refuses a request.
pub(super) struct Refusal<'a> {
    pub(super) status: StatusCode,
    pub(super) headers: &'a HeaderMap,
    pub(super) body: &'a str,
    /// The region for which the request was signed.
    pub(super) region: &'a str,
    pub(super) clock_ahead_s: Option<i64>,
}

impl Refusal<'_> {
    pub(super) fn explain(&self) -> StoreError {
        let (status, code) = (self.status.as_u16(), element(self.body, "Code").unwrap_or_default());
        let named = self.headers.get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
        let other_region = named.or_else(|| element(self.body, "Region")).filter(|region| *region != self.region);
        let wrong_clock_s = self.clock_ahead_s.filter(|ahead_s| ahead_s.abs() > MAX_CLOCK_DIFFERENCE_S);
        let (fault, meaning) = match (code, status) {
            // A 404 without this code may be a proxy's, and proves nothing about the object.
            ("NoSuchKey" | "BlobNotFound", _) => return StoreError::Missing,
            (_, 416) => return StoreError::BeyondEnd,
            ("NoSuchBucket" | "InvalidBucketName" | "ContainerNotFound" | "ContainerBeingDeleted", _) => {
                (Fault::NoBucket, "the bucket does not exist".into())
            }
            ("InvalidObjectState" | "BlobArchived" | "BlobBeingRehydrated", _) => {
                (Fault::Archived, "an object is archived".into())
            }
            ("RequestTimeTooSkewed", _) => (Fault::Clock, clocks(wrong_clock_s)),
            (_, 401 | 403) if wrong_clock_s.is_some() => (Fault::Clock, clocks(wrong_clock_s)),
            ("PermanentRedirect" | "IllegalLocationConstraintException" | "InvalidRegion", _) => {
                self.regions(other_region)
            }
            ("AuthorizationHeaderMalformed", _) if self.body.contains("region") => self.regions(other_region),
            (_, 301 | 307 | 400) if other_region.is_some() => self.regions(other_region),
            ("InvalidAccessKeyId" | "SignatureDoesNotMatch" | "InvalidToken" | "ExpiredToken", _)
            | ("AuthenticationFailed" | "InvalidAuthenticationInfo", _)
            | (_, 401) => (Fault::WrongCredentials, "the store does not accept the credentials".into()),
            ("AccessDenied" | "BlobImmutableDueToPolicy" | "BlobImmutableDueToLegalHold", _) | (_, 403) => {
                (Fault::Denied, "the store denies access".into())
            }
            ("BadDigest" | "IncompleteBody" | "RequestTimeout" | "XAmzContentSHA256Mismatch", _) | (_, 408) => {
                (Fault::CutBody, "an upload did not arrive as it was sent".into())
            }
            ("InvalidRequest" | "MissingContentMD5", _) if self.names_checksum() => {
                (Fault::NeedsChecksum, "the store demands a checksum".into())
            }
            ("SlowDown" | "InternalError" | "OperationAborted", _) | (_, 429 | 500 | 502..) => {
                (Fault::Busy, "the store is overloaded or failing".into())
            }
            _ => (Fault::Unexpected, "the store rejects a request".into()),
        };
        StoreError::Failed(fault, format!("{meaning} ({})", quoted(self.status, self.body)))
    }

    fn names_checksum(&self) -> bool {
        let message = element(self.body, "Message").unwrap_or_default().to_ascii_lowercase();
        ["content-md5", "x-amz-checksum"].iter().any(|header| message.contains(header))
    }

    fn regions(&self, other: Option<&str>) -> (Fault, String) {
        let other = other.map_or_else(|| "another region".to_owned(), printable);
        (Fault::WrongRegion, format!("the bucket is in {other}, not in {}", self.region))
    }
}

fn clocks(ahead_s: Option<i64>) -> String {
    match ahead_s {
        Some(ahead_s) if ahead_s > 0 => format!("this machine's clock is {ahead_s} s behind the store's"),
        Some(ahead_s) => format!("this machine's clock is {} s ahead of the store's", -ahead_s),
        None => "this machine's clock differs from the store's".to_owned(),
    }
}

/// Status, code and message of an error in XML.
pub(super) fn quoted(status: StatusCode, body: &str) -> String {
    let words = ["Code", "Message"].into_iter().filter_map(|name| element(body, name));
    // Azure appends an id and the time, which would make each repetition look like a new error.
    let words = words.map(|text| printable(text.split_once("\nRequestId:").map_or(text, |(message, _)| message)));
    std::iter::once(status.as_str().to_owned()).chain(words).collect::<Vec<_>>().join(": ")
}

/// The text of the first element of this name. The elements that we read have no attributes and no children.
pub(super) fn element<'a>(document: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = document.split_once(&format!("<{name}>"))?;
    Some(rest.split_once('<')?.0.trim()).filter(|text| !text.is_empty())
}

/// Text from outside, as it may stand in a line of the log.
pub(super) fn printable(text: &str) -> String {
    text.chars().map(|letter| if letter.is_control() { ' ' } else { letter }).take(MAX_SHOWN_CHARS).collect()
}

/// Seconds by which the `Date` of an answer is ahead of this machine's clock.
pub(super) fn clock_ahead_s(headers: &HeaderMap) -> Option<i64> {
    let theirs = chrono::DateTime::parse_from_rfc2822(headers.get(DATE)?.to_str().ok()?).ok()?;
    Some(theirs.timestamp() - now_s())
}

pub(super) fn now_s() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs() as i64)
}
