//! The requests that change a link, and their errors.

use weir_admin::brokers::Unanswered;
use weir_admin::links;
use weir_admin::moves::throttle::parse_rate;
use weir_client::{Access, Client};
use weir_private::MAX_QUESTION_BYTES;
use weir_private::links::{LinkAnswer, LinkRequest};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::Secret;

use crate::error::CommandError;

/// The word for an empty list, and for no limit.
pub const NONE: &str = "none";

pub fn parse_throttle(text: &str) -> Result<u64, String> {
    if text == NONE { Ok(0) } else { parse_rate(text) }
}

/// Splits a list at its commas, except those that are escaped or belong to a repetition such as `{2,3}`.
pub fn split_patterns(list: &str) -> Vec<String> {
    let mut is_escaped = false;
    let mut is_in_braces = false;
    let is_separator = |next: char| {
        if std::mem::take(&mut is_escaped) {
            return false;
        }
        is_escaped = next == '\\';
        is_in_braces = next == '{' || is_in_braces && next != '}';
        next == ',' && !is_in_braces
    };
    list.split(is_separator).map(str::trim).filter(|it| !it.is_empty()).map(str::to_owned).collect()
}

pub fn encoded(access: &Access) -> Result<Secret, CommandError> {
    /// A secret takes up to four bytes of JSON for each of its own, and the patterns need room too.
    const MAX_BYTES: usize = MAX_QUESTION_BYTES / 5;
    let json = serde_json::to_vec(access).ok().filter(|json| json.len() <= MAX_BYTES);
    json.map(Secret::new).ok_or_else(|| {
        CommandError::Usage(
            "the source's TLS stores have over 150 kB: name a trust store with only its CA, or none".to_owned(),
        )
    })
}

/// Makes a change. Returns the topics or partitions that it concerned.
pub async fn change(client: &Client, request: &LinkRequest) -> Result<Vec<String>, Unanswered> {
    match links::ask(client, request).await? {
        LinkAnswer::Done(names) => Ok(names),
        _ => Err(links::other_answer()),
    }
}

fn hint(source: &Unanswered) -> Option<&'static str> {
    let hint = match source {
        Unanswered::Closed => "--bootstrap or --context must name the cluster of Weir that gets the copy",
        Unanswered::Refused(it) if it.code == ErrorCode::ClusterAuthorizationFailed => {
            "a description needs DescribeConfigs on the cluster, and a change needs Alter"
        }
        Unanswered::Refused(_) => return None,
        _ => "a change may have been made: see `weir link list` and `weir health`",
    };
    Some(hint)
}

/// Makes the error for `doing`, which follows "cannot".
pub fn failed(doing: impl Into<String>) -> impl FnOnce(Unanswered) -> CommandError {
    |source| CommandError::unanswered(doing, source, hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comma_separates_patterns_unless_it_belongs_to_one() {
        assert_eq!(split_patterns(r"a-[a-z]{2,3}, b\,c,,d\{,e"), ["a-[a-z]{2,3}", r"b\,c", r"d\{", "e"]);
    }
}
