//! The names of subjects, contexts and scopes.
//!
//! Inside the registry every name is *qualified*: `S` in the default context, and `:.c:S` in the context `.c`. A *scope* has
//! a config and a mode. It is a subject, a context (`:.c:`) or the whole registry (the empty name).

use std::borrow::Cow;

pub(super) use weir_admin::schemas::context::{DEFAULT_CONTEXT, context_of, qualify, split};

use super::errors;
use crate::web::Refusal;

/// The scope of the whole registry.
pub(super) const GLOBAL: &str = "";
/// A context of Confluent's that has no subjects, and whose settings apply where no other scope has any.
const FALLBACK: &str = ":.__GLOBAL:";
/// The start of a prefix that applies in every context.
pub(super) const ANY_CONTEXT: &str = ":*:";
/// The longest qualified name that is written.
const MAX_NAME_BYTES: usize = 1024;

/// Whether a scope is a context or the whole registry.
pub(super) fn is_wide(scope: &str) -> bool {
    split(scope).1.is_empty()
}

/// The context that a segment of a path names, with or without its dot and colons.
pub(super) fn context_named(segment: &str) -> Cow<'_, str> {
    let name = segment.trim_matches(':');
    if name.starts_with('.') { name.into() } else { format!(".{name}").into() }
}

/// The scopes whose settings apply to `scope`, the narrowest first.
pub(super) fn scopes_around(scope: &str) -> impl Iterator<Item = &str> {
    let context = &scope[..scope.len() - split(scope).1.len()];
    [scope, context, GLOBAL, FALLBACK].into_iter()
}

/// Whether the settings of `scope` apply to `subject`.
pub(super) fn covers(scope: &str, subject: &str) -> bool {
    scopes_around(subject).any(|around| around == scope)
}

/// Whether a `subjectPrefix` selects `subject`.
pub(super) fn has_prefix(subject: &str, prefix: &str) -> bool {
    match prefix.strip_prefix(ANY_CONTEXT) {
        Some(start) => split(subject).1.starts_with(start),
        None => subject.starts_with(prefix) && context_of(subject) == context_of(prefix),
    }
}

/// Checks a name that is about to get a config or a mode.
pub(super) fn check_scope(scope: &str) -> Result<(), Refusal> {
    if scope.len() > MAX_NAME_BYTES {
        Err(errors::invalid_subject(scope, format_args!("it has more than {MAX_NAME_BYTES} bytes")))
    } else if scope.chars().any(char::is_control) {
        Err(errors::invalid_subject(scope, "it has a control character"))
    } else if scope.starts_with(ANY_CONTEXT) || matches!(split(scope).1, "__GLOBAL" | "__EMPTY") {
        Err(errors::invalid_subject(scope, "the name is reserved"))
    } else {
        Ok(())
    }
}

/// Checks a name that is about to get a version.
pub(super) fn check_subject(subject: &str) -> Result<(), Refusal> {
    if is_wide(subject) || subject.starts_with(FALLBACK) {
        return Err(errors::invalid_subject(subject, "it can have settings, but no schemas"));
    }
    check_scope(subject)
}
