//! Reads the answer to `_bulk`, which is HTTP 200 also if items fail. Pure.

use weir_json::Json;

use crate::halt::Halt;
use crate::push::outcome::{RecordOutcome, error_name, quote};

/// Errors with status 400 that concern the index, and would hit every document.
const ERRORS_OF_INDEX: [&str; 4] =
    ["index_closed_exception", "invalid_index_name_exception", "validation_exception", "index_creation_exception"];
/// The same among the reasons of `illegal_argument_exception`.
const REASONS_OF_INDEX: [&str; 5] =
    ["no write index", REASON_OF_DATA_STREAM, "pipeline with id", "Validation Failed", "Document ID is not supported"];
const REASON_OF_DATA_STREAM: &str = "only write ops";
/// An ingest pipeline refuses a document with this error, under the status 500.
const REFUSAL_OF_PIPELINE: &str = "fail_processor_exception";
const VERSION_CONFLICT: &str = "version_conflict_engine_exception";
const OUTRANKED: &str = "version conflict: another writer or partition has given this key a higher version in the index; \
                         stop that writer, then outrank it with `weir delivery alter --from`";
const UNEXPLAINED: &str =
    "the index answers 409 without its version of the document, which may or may not be this record";

pub(super) struct Answer {
    pub(super) verdicts: Vec<RecordOutcome>,
    /// The place in the batch of each key that has met a conflict, with the version that the index has named. These are
    /// refused, unless [`Self::accept_repetitions`] finds that the index has them.
    pub(super) conflicts: Vec<(usize, i64)>,
}

impl Answer {
    /// `None` unless `body` has a status for each of `records`.
    pub(super) fn read(body: &[u8], records: usize) -> Option<Self> {
        let mut answer = Self { verdicts: Vec::with_capacity(records), conflicts: Vec::new() };
        let mut waiting = None;
        for item in Json::parse(body)?.get("items")?.items().take(records + 1) {
            let (action, result) = item.members().next()?;
            let status = result.get("status")?.text().parse().ok()?;
            let action = action.as_str()?;
            let verdict = match status {
                409 if let Some(version) = current_version(result).filter(|_| action != "create") => {
                    answer.conflicts.push((answer.verdicts.len(), version));
                    RecordOutcome::Refused(OUTRANKED.to_owned())
                }
                _ => verdict(&action, status, result.get("error")),
            };
            if matches!(verdict, RecordOutcome::Later(_)) {
                waiting.get_or_insert_with(|| verdict.clone());
            }
            // An index forgets a delete after a minute. An older document that waits longer would come back without it.
            answer.verdicts.push(waiting.as_ref().filter(|_| action == "delete").cloned().unwrap_or(verdict));
        }
        (answer.verdicts.len() == records).then_some(answer)
    }

    /// Accepts the documents that lost to a version up to `own`, the highest that the delivery can have written.
    pub(super) fn accept_repetitions(&mut self, own: i64) {
        for &(index, _) in self.conflicts.iter().filter(|(_, version)| *version <= own) {
            if matches!(self.verdicts[index], RecordOutcome::Refused(_)) {
                self.verdicts[index] = RecordOutcome::Delivered;
            }
        }
    }

    /// Sends again every document after one that must wait. Without versions, the older one would win otherwise.
    pub(super) fn keep_order(&mut self) {
        let mut rest = self.verdicts.iter_mut().skip_while(|verdict| !matches!(verdict, RecordOutcome::Later(_)));
        if let Some(first) = rest.next() {
            rest.for_each(|verdict| verdict.clone_from(first));
        }
    }
}

/// Reads `[ID]: version conflict, current version [5] is higher or equal to the one provided [3]`.
fn current_version(result: Json<'_>) -> Option<i64> {
    let reason = result.get("error")?.get("reason")?.as_str()?;
    reason.rsplit_once("current version [")?.1.split_once(']')?.0.parse().ok()
}

fn verdict(action: &str, status: u16, error: Option<Json<'_>>) -> RecordOutcome {
    let text = |name| error.and_then(|error| error.get(name)?.as_str()).unwrap_or_default();
    let (kind, reason) = (text("type"), text("reason"));
    let of_index = REASONS_OF_INDEX.iter().find(|start| reason.starts_with(**start));
    let is_bad = matches!(status, 400 | 413) || kind == REFUSAL_OF_PIPELINE;
    match status {
        200..300 => RecordOutcome::Delivered,
        // Only this record has the id, so the document that exists is a repetition.
        409 if action == "create" && matches!(&*kind, "" | VERSION_CONFLICT) => RecordOutcome::Delivered,
        409 => RecordOutcome::Refused(format!("{UNEXPLAINED}{}", error_name(Some(&kind)))),
        404 if action == "delete" => RecordOutcome::Delivered,
        _ if is_bad && of_index.is_none() && !ERRORS_OF_INDEX.contains(&&*kind) => {
            RecordOutcome::Refused(format!("the index refuses the document: {}", quote(&format!("{kind}: {reason}"))))
        }
        _ => {
            let detail = of_index.map_or_else(|| error_name(Some(&kind)), |start| format!(" ({start} ...)"));
            let next = match of_index {
                Some(&REASON_OF_DATA_STREAM) => "a data stream needs a delivery with --id offset",
                _ => "check the index, the server's load and disks, and the rights of the login",
            };
            RecordOutcome::Later(Halt::wait(format!("the index answers {status}{detail}"), next))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &str = r#"{"items":[{"index":{"status":201}},{"create":{"status":409}},{"delete":{"status":404}},
        {"index":{"status":400,"error":{"type":"mapper_parsing_exception","reason":"value 'no write index'"}}},
        {"index":{"status":400,"error":{"type":"index_closed_exception"}}},
        {"index":{"status":400,"error":{"type":"illegal_argument_exception","reason":"no write index is defined"}}},
        {"index":{"status":404}},{"index":{"status":403}},{"index":{"status":429}},{"index":{"status":200}}]}"#;

    fn signs(answer: &Answer) -> String {
        let sign = |verdict: &RecordOutcome| match verdict {
            RecordOutcome::Delivered => '+',
            RecordOutcome::Later(_) => '.',
            RecordOutcome::Refused(_) | RecordOutcome::Failed(_) => '-',
        };
        answer.verdicts.iter().map(sign).collect()
    }

    #[test]
    fn a_bad_document_is_refused_and_a_bad_index_is_waited_for() {
        let mut answer = Answer::read(BODY.as_bytes(), 10).unwrap();
        assert_eq!(signs(&answer), "+++-.....+");
        answer.keep_order();
        assert_eq!(signs(&answer), "+++-......");
    }

    #[test]
    fn a_delete_is_repeated_with_an_earlier_document_that_waits() {
        let body = br#"{"items":[{"index":{"status":429}},{"index":{"status":201}},{"delete":{"status":404}}]}"#;
        assert_eq!(signs(&Answer::read(body, 3).unwrap()), ".+.");
    }

    #[test]
    fn a_conflict_is_a_repetition_only_with_a_version_of_the_delivery() {
        let item = |version| {
            let reason = format!("[current version [1]]: version conflict, current version [{version}] is higher");
            serde_json::json!({"index": {"status": 409, "error": {"reason": reason}}})
        };
        let body = serde_json::json!({ "items": ([6, 7, 8].map(item)) }).to_string();
        let mut answer = Answer::read(body.as_bytes(), 3).unwrap();
        answer.accept_repetitions(7);
        assert_eq!(signs(&answer), "++-");
    }

    #[test]
    fn a_conflict_that_names_no_version_is_no_proof_of_delivery() {
        let body = br#"{"items":[{"index":{"status":409}},{"delete":{"status":409,"error":{"reason":"conflict"}}},
            {"create":{"status":409,"error":{"type":"other_exception"}}},
            {"create":{"status":409,"error":{"type":"version_conflict_engine_exception"}}}]}"#;
        let mut answer = Answer::read(body, 4).unwrap();
        answer.accept_repetitions(i64::MAX);
        assert_eq!(signs(&answer), "---+");
    }

    #[test]
    fn a_pipelines_refusal_is_no_fault_of_the_server() {
        let body = br#"{"items":[{"index":{"status":500,"error":{"type":"fail_processor_exception"}}},{"index":{"status":500}}]}"#;
        assert_eq!(signs(&Answer::read(body, 2).unwrap()), "-.");
    }

    #[test]
    fn an_answer_counts_only_with_a_status_for_each_record() {
        assert!([9, 11].iter().all(|&records| Answer::read(BODY.as_bytes(), records).is_none()));
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..5000 {
            let mut body = BODY.as_bytes().to_vec();
            body[random.usize(..BODY.len())] = random.choice(BODY.bytes()).unwrap();
            assert!(Answer::read(&body, 10).is_none_or(|answer| answer.verdicts.len() == 10));
        }
    }
}
