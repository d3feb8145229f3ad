//! The registry's refusals. Codes and first words are those of Confluent's API, because clients match on both.
//!
//! | code | meaning |
//! |---|---|
//! | 40301 | an ACL is missing |
//! | 40401, 40402, 40403 | no such subject, version, schema |
//! | 40404, 40406; 40405, 40407 | the subject or version is soft-deleted already; is not soft-deleted yet |
//! | 40408, 40409 | the subject has no config, no mode of its own |
//! | 40901 | incompatible |
//! | 42201, 42202, 42203, 42204, 42208, 42210 | invalid schema, version, level, mode, subject, rule set |
//! | 42205, 42207 | the mode or a foreign topic forbids it, or the id or version is taken; the version has another id |
//! | 42206, 42209, 42211 | still referenced; beyond a limit; the context is not empty |
//! | 50001; 50002, 50004 | `_schemas` needs an operator; a timeout or no leader, and the change may have been made |

use std::fmt::Display;

use crate::web::Refusal;

pub(super) fn denied(need: impl Display) -> Refusal {
    Refusal::coded(40301, format!("User is denied this operation: it needs {need}"))
}

pub(super) fn no_subject(subject: &str) -> Refusal {
    Refusal::coded(40401, format!("Subject '{subject}' not found."))
}

pub(super) fn no_version(version: i32) -> Refusal {
    Refusal::coded(40402, format!("Version {version} not found."))
}

pub(super) fn no_schema() -> Refusal {
    Refusal::coded(40403, "Schema not found")
}

pub(super) fn no_id(id: impl Display) -> Refusal {
    Refusal::coded(40403, format!("Schema {id} not found"))
}

pub(super) fn subject_is_deleted(subject: &str) -> Refusal {
    Refusal::coded(40404, format!("Subject '{subject}' was soft deleted. Set permanent=true to delete permanently"))
}

pub(super) fn subject_is_live(subject: &str) -> Refusal {
    Refusal::coded(40405, format!("Subject '{subject}' was not deleted first before being permanently deleted"))
}

pub(super) fn version_is_deleted(subject: &str, version: i32) -> Refusal {
    let next = "Set permanent=true to delete permanently";
    Refusal::coded(40406, format!("Subject '{subject}' Version {version} was soft deleted. {next}"))
}

pub(super) fn version_is_live(subject: &str, version: i32) -> Refusal {
    let fault = "was not deleted first before being permanently deleted";
    Refusal::coded(40407, format!("Subject '{subject}' Version {version} {fault}"))
}

pub(super) fn no_config(subject: &str) -> Refusal {
    Refusal::coded(40408, format!("Subject '{subject}' does not have subject-level compatibility configured"))
}

pub(super) fn no_mode(subject: &str) -> Refusal {
    Refusal::coded(40409, format!("Subject '{subject}' does not have subject-level mode configured"))
}

pub(super) fn incompatible(subject: &str, reasons: &[String]) -> Refusal {
    let fault = "Schema being registered is incompatible with an earlier schema";
    Refusal::coded(40901, format!("{fault} for subject \"{subject}\", details: [{}]", reasons.join(", ")))
}

pub(super) fn invalid_schema(reason: impl Display) -> Refusal {
    Refusal::coded(42201, format!("Invalid schema: {reason}"))
}

pub(super) fn invalid_version(version: &str) -> Refusal {
    let allowed = "Allowed values are between [1, 2^31-1] and the string \"latest\"";
    Refusal::coded(42202, format!("The specified version '{version}' is not a valid version id. {allowed}"))
}

pub(super) fn invalid_level() -> Refusal {
    let valid = "none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive";
    Refusal::coded(42203, format!("Invalid compatibility level. Valid values are {valid}"))
}

pub(super) fn invalid_policy() -> Refusal {
    Refusal::coded(42203, "Invalid compatibility policy. Valid values are strict and lenient")
}

pub(super) fn invalid_mode() -> Refusal {
    Refusal::coded(42204, "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE, IMPORT and FORWARD.")
}

pub(super) fn not_permitted(message: impl Into<String>) -> Refusal {
    Refusal::coded(42205, message)
}

pub(super) fn still_referenced(subject: &str, version: i32) -> Refusal {
    let key = format!("{{magic=1,keytype=SCHEMA,subject={subject},version={version}}}");
    Refusal::coded(42206, format!("One or more references exist to the schema {key}."))
}

pub(super) fn other_id(stored: i32, wanted: i32) -> Refusal {
    Refusal::coded(42207, format!("Schema already registered with id {stored} instead of input id {wanted}"))
}

pub(super) fn invalid_subject(subject: &str, reason: impl Display) -> Refusal {
    Refusal::coded(42208, format!("The specified subject '{}' is not valid: {reason}", subject.escape_debug()))
}

pub(super) fn too_large(reason: impl Display) -> Refusal {
    Refusal::coded(42209, format!("The schema or change is too large: {reason}"))
}

pub(super) fn invalid_rule_set(reason: impl Display) -> Refusal {
    Refusal::coded(42210, format!("Invalid rule set: {reason}"))
}

pub(super) fn context_not_empty(context: &str) -> Refusal {
    Refusal::coded(42211, format!("The specified context '{context}' is not empty: delete its subjects permanently"))
}

pub(super) fn store(reason: impl Display) -> Refusal {
    Refusal::coded(50001, format!("Error in the backend data store: {reason}"))
}

pub(super) fn timed_out(reason: impl Display) -> Refusal {
    Refusal::coded(50002, format!("Operation timed out, try again: {reason}"))
}

pub(super) fn no_leader(reason: impl Display) -> Refusal {
    Refusal::coded(50004, format!("The leader of _schemas cannot be reached, try again: {reason}"))
}
