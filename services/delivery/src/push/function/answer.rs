//! Reads a handler's answer. Pure.
//!
//! A failed function is HTTP 200. Lambda marks it with a header, and AWS's emulator only by the body.

use weir_client::http::Response;
use weir_client::http::header::RETRY_AFTER;
use weir_json::{Json, Kind};

use crate::push::outcome::{Outcome, RecordOutcome, quote};

const FAILURES: &str = "batchItemFailures";

/// The call that is answered.
pub(super) struct Call<'a> {
    pub(super) origin: &'a str,
    /// Whether it went to Lambda's Invoke API, whose statuses are never the handler's.
    pub(super) is_invoke: bool,
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) offsets: &'a [i64],
}

impl Call<'_> {
    pub(super) fn outcome(&self, response: &Response, now_ms: i64) -> Outcome {
        let error = response.headers.get("x-amzn-errortype").and_then(|value| value.to_str().ok()?.split(':').next());
        match (response.status.as_u16(), self.is_invoke) {
            (200, _) | (201..300, false) => self.of_success(response),
            (400 | 409 | 422 | 500, false) if !response.headers.contains_key(RETRY_AFTER) => {
                // The body is not quoted: a framework's page for errors may show the request with its token.
                Outcome::Failed(format!("the handler answers {}", response.status))
            }
            (400, true) if error == Some("InvalidRequestContentException") => {
                Outcome::Failed("Lambda cannot parse the event".into())
            }
            _ => Outcome::of_status(self.origin, response, error, now_ms),
        }
    }

    fn of_success(&self, Response { headers, body, .. }: &Response) -> Outcome {
        let json = Json::parse(body);
        let text = |name| json?.get(name)?.as_str().filter(|text| !text.is_empty());
        match (text("errorType"), text("errorMessage")) {
            (Some(kind), message) if json.and_then(|json| json.get("errorMessage")).is_some() => {
                return function_error(&format!("{kind}: {}", message.unwrap_or_default()));
            }
            (_, message) if headers.contains_key("x-amz-function-error") => {
                return function_error(message.as_deref().unwrap_or("no message"));
            }
            _ => {}
        }
        if json.is_none() && !body.is_empty() {
            let text = String::from_utf8_lossy(body);
            if text.contains(FAILURES) {
                return Outcome::Failed(format!("the answer with {FAILURES} is no valid JSON"));
            }
            if text.starts_with("Task timed out") {
                return function_error(&text);
            }
            if self.is_invoke && !headers.contains_key("x-amz-executed-version") {
                return Outcome::nonsense(self.origin, "Lambda");
            }
        }
        let verdicts = self.verdicts(json.and_then(|json| json.get(FAILURES)));
        verdicts.map_or_else(|| Outcome::Failed(format!("{FAILURES} names no records of the event")), Outcome::Each)
    }

    fn verdicts(&self, failures: Option<Json<'_>>) -> Option<Vec<RecordOutcome>> {
        if failures.is_some_and(|list| !matches!(list.kind(), Kind::Array | Kind::Null)) {
            return None;
        }
        let mut verdicts = vec![RecordOutcome::Delivered; self.offsets.len()];
        for failure in failures.into_iter().flat_map(Json::items) {
            verdicts[self.index_of(failure.get("itemIdentifier")?)?] =
                RecordOutcome::Failed(format!("the handler names the record in {FAILURES}"));
        }
        Some(verdicts)
    }

    /// The partition is the key of `records` in Lambda's event, or the number that plain JSON has.
    fn index_of(&self, identifier: Json<'_>) -> Option<usize> {
        let partition = identifier.get("partition")?;
        let is_ours = match partition.as_str() {
            Some(key) => key == format!("{}-{}", self.topic, self.partition),
            None => partition.text().parse() == Ok(self.partition),
        };
        let offset = identifier.get("offset")?.text().trim_matches('"').parse().ok()?;
        self.offsets.binary_search(&offset).ok().filter(|_| is_ours)
    }
}

fn function_error(message: &str) -> Outcome {
    Outcome::Failed(format!("the function has failed: {}", quote(message)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARTIAL: &str = r#"{"batchItemFailures":[{"itemIdentifier":{"partition":"t-3","offset":9}}]}"#;

    fn read(is_invoke: bool, status: u16, header: Option<&str>, body: impl Into<Vec<u8>>) -> String {
        let headers = header.iter().map(|name| (name.parse().unwrap(), 1.into())).collect();
        let response = Response { status: status.try_into().unwrap(), headers, body: body.into().into() };
        match (Call { origin: "", is_invoke, topic: "t", partition: 3, offsets: &[7, 9] }).outcome(&response, 0) {
            Outcome::Each(all) => {
                all.iter().map(|it| if *it == RecordOutcome::Delivered { '+' } else { '-' }).collect()
            }
            Outcome::Failed(_) => "failed".into(),
            Outcome::TooLarge => "large".into(),
            Outcome::Away { .. } | Outcome::Overwhelmed(_) => "away".into(),
        }
    }

    #[test]
    fn only_a_handlers_own_status_blames_the_records() {
        for status in [301, 401, 403, 404, 408, 415, 429, 502, 503, 504] {
            assert_eq!([false, true].map(|is_invoke| read(is_invoke, status, None, "")), ["away"; 2]);
        }
        assert_eq!(
            [204, 400, 413, 500].map(|status| read(false, status, None, "")),
            ["++", "failed", "large", "failed"]
        );
        assert_eq!([204, 400, 413, 500].map(|status| read(true, status, None, "")), ["away", "away", "large", "away"]);
        assert_eq!(read(false, 500, Some("retry-after"), ""), "away");
    }

    #[test]
    fn a_failed_function_is_known_by_its_header_or_its_body() {
        assert_eq!(read(true, 200, Some("x-amz-function-error"), "{}"), "failed");
        assert_eq!(read(true, 200, None, r#"{"errorType":"E","errorMessage":""}"#), "failed");
        assert_eq!(read(true, 200, None, "Task timed out after 3.00 seconds"), "failed");
        assert_eq!(read(true, 200, None, r#"{"errorType":"","errorMessage":null}"#), "++");
        assert_eq!([None, Some("x-amz-executed-version")].map(|header| read(true, 200, header, "ok")), ["away", "++"]);
    }

    #[test]
    fn a_partial_answer_names_records_of_the_event_or_fails_it_whole() {
        for body in ["", "ok", "null", "{}", r#"{"batchItemFailures":null}"#, r#"{"batchItemFailures":[]}"#] {
            assert_eq!(read(false, 200, None, body), "++");
        }
        let changed = |(old, new): (&str, &str)| read(false, 200, None, PARTIAL.replace(old, new));
        assert_eq!([("9", "9"), ("9", r#""7""#), (r#""t-3""#, "3")].map(changed), ["+-", "-+", "+-"]);
        assert_eq!([("9", "8"), ("t-3", "t-2"), ("itemI", "i"), ("]}", "")].map(changed), ["failed"; 4]);
        assert_eq!(read(false, 200, None, r#"{"batchItemFailures":true}"#), "failed");
    }

    #[test]
    fn no_damage_to_a_list_of_failures_makes_a_success() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..5000 {
            let mut body = PARTIAL.as_bytes().to_vec();
            body[random.usize(FAILURES.len() + 3..PARTIAL.len())] = random.u8(..);
            assert_ne!(read(false, 200, None, body), "++");
        }
    }
}
