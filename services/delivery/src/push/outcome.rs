//! The meaning of an answer. It keeps apart a handler that fails on records and a service that takes none.

use std::time::Duration;

use weir_client::http::Response;
use weir_client::http::header::RETRY_AFTER;
use weir_client::timestamp;

use crate::halt::Halt;
use crate::outbound::Unanswered;

/// Longest quotation from an answer in a dead letter.
const MAX_QUOTED_CHARS: usize = 300;
const MAX_ERROR_NAME_BYTES: usize = 64;
const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// The end of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// One verdict for each record of the batch.
    Each(Vec<RecordOutcome>),
    /// The handler has failed, and names no record. The cause may quote one, so it goes only into letters.
    Failed(String),
    /// The target takes no request of this size.
    TooLarge,
    /// The answer was late or too long. No record is blamed, but a smaller batch may pass.
    Overwhelmed(Halt),
    /// The target is away, throttles, refuses the login or answers nonsense.
    Away { halt: Halt, retry_after: Option<Duration> },
}

/// The fate of one record in a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RecordOutcome {
    Delivered,
    /// The handler has failed on it, which uses up an attempt.
    Failed(String),
    /// The target will never take it.
    Refused(String),
    /// The target cannot take it now.
    Later(Halt),
}

impl Outcome {
    /// The outcome of a status that says nothing about the content of the records. `error` is the server's name for it.
    pub(super) fn of_status(origin: &str, response: &Response, error: Option<&str>, now_ms: i64) -> Self {
        let next = match response.status.as_u16() {
            413 => return Self::TooLarge,
            300..=399 => "no redirection is followed, so give the final address with `weir delivery alter`",
            401 | 403 | 407 => "check the login and its rights, and give a new one with `weir delivery alter`",
            404 | 405 | 410 => "deploy it, or correct the address with `weir delivery alter`",
            429 => "raise its limits, or lower --max-calls",
            _ => "see its log",
        };
        let halt = Halt::wait(format!("{origin} answers {}{}", response.status, error_name(error)), next);
        let asked = response.headers.get(RETRY_AFTER).and_then(|value| retry_after(value.to_str().ok()?, now_ms));
        match (response.status.as_u16(), asked) {
            (408 | 504, None) => Self::Overwhelmed(halt),
            (_, retry_after) => Self::Away { halt, retry_after },
        }
    }

    /// The outcome of an answer that `api` would never give.
    pub(super) fn nonsense(origin: &str, api: &str) -> Self {
        let halt = Halt::wait(format!("{origin} does not answer as {api} does"), "check the address");
        Self::Away { halt, retry_after: None }
    }
}

impl From<Unanswered> for Outcome {
    fn from(Unanswered { halt, exceeds_limit }: Unanswered) -> Self {
        if exceeds_limit { Self::Overwhelmed(halt) } else { Self::Away { halt, retry_after: None } }
    }
}

/// A server's name of an error in brackets, if it is one plain word. Free text may repeat a record or a secret.
pub(super) fn error_name(name: Option<&str>) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    let name = name.filter(|name| (1..=MAX_ERROR_NAME_BYTES).contains(&name.len()) && name.bytes().all(is_plain));
    name.map(|name| format!(" ({name})")).unwrap_or_default()
}

/// The start of a server's text, as one line for a dead letter.
pub(super) fn quote(text: &str) -> String {
    text.chars().take(MAX_QUOTED_CHARS).map(|letter| if letter.is_control() { ' ' } else { letter }).collect()
}

/// Reads seconds, or a date like `Sun, 06 Nov 1994 08:49:37 GMT`.
fn retry_after(text: &str, now_ms: i64) -> Option<Duration> {
    let [_, day, month, year, time, "GMT"] = text.split(' ').collect::<Vec<_>>()[..] else {
        return text.parse().ok().map(Duration::from_secs);
    };
    let month = MONTHS.iter().position(|name| *name == month)? + 1;
    let at_ms = timestamp::parse(&format!("{year}-{month:02}-{day}T{time}"))?;
    Some(Duration::from_millis((at_ms - now_ms).try_into().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let seconds = |text| retry_after(text, 60_000).map(|pause| pause.as_secs());
        let dates = ["Thu, 01 Jan 1970 00:01:30 GMT", "Thu, 01 Jan 1970 00:00:30 GMT"];
        assert_eq!((seconds("7"), dates.map(seconds)), (Some(7), [Some(30), Some(0)]));
        assert_eq!(["", "-1", "soon", "a b Jan d e GMT", "99999999999999999999"].map(seconds), [None; 5]);
    }
}
