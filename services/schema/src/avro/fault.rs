//! The reasons why a value does not fit its type. A fault collects its path on the way out, so success costs nothing.

use super::cursor::{FREE_VALUES, MAX_VALUES_PER_BYTE};
use super::decimal::Decimal;
use super::types::Type;
use crate::limits::{MAX_JSON_BYTES, MAX_PAYLOAD_DEPTH};
use crate::terms::BadPayload;

/// The most fields that a path shows. They are the innermost.
const MAX_PATH_FIELDS: usize = 16;

#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum Problem<'a> {
    #[error("the payload ends before the value does")]
    Truncated,
    #[error("the value ends before the payload does (bytes left over: {0})")]
    LeftOver(usize),
    #[error("the bytes are not a valid {0}")]
    Malformed(&'static str),
    #[error("the value is nested more than {MAX_PAYLOAD_DEPTH} deep")]
    TooDeep,
    #[error("the payload claims more than {FREE_VALUES} values plus {MAX_VALUES_PER_BYTE} for each of its bytes")]
    TooManyValues,
    #[error("the result has more than {MAX_JSON_BYTES} bytes")]
    TooLarge,
    #[error("the value takes too long to encode: name the branches of unions, and give fields with large defaults")]
    TooMuchWork,
    #[error("expected a value of the type {0}")]
    Expected(&'a Type),
    #[error("expected one of the symbols of {0}")]
    UnknownSymbol(&'a Type),
    #[error("expected {0} bytes")]
    Size(usize),
    #[error("expected bytes, as a string of the characters U+0000 to U+00FF")]
    NotBytes,
    #[error("expected a decimal with at most {whole} digits before the point and {scale} after it")]
    Digits { whole: u16, scale: u16 },
    #[error("write a decimal without quotes, or its bytes as \\u00XX")]
    QuotedDecimal,
    #[error("a string stands for bytes, and these are no value of {0}: write the number without quotes")]
    BeyondPrecision(Decimal),
    #[error("the value fits no branch of the union")]
    NoBranch,
    #[error("the field is missing, and has no default")]
    MissingField,
    #[error("the field is missing, and its default does not fit its type")]
    BadDefault,
    #[error("the schema has no such field")]
    UnknownField,
    #[error("the field appears twice")]
    RepeatedField,
    #[error("the reader refuses the value")]
    Refused,
}

/// A problem with its place. The box keeps results small on the path of valid records.
#[derive(Debug)]
pub struct Fault<'a>(Box<Located<'a>>);

#[derive(Debug)]
struct Located<'a> {
    problem: Problem<'a>,
    /// From the innermost outwards.
    fields: Vec<&'a str>,
}

impl<'a> Fault<'a> {
    /// Notes that the fault lies inside `field`.
    #[cold]
    pub(super) fn within(mut self, field: &'a str) -> Self {
        self.0.fields.push(field);
        self
    }

    /// The part that breaks the rules of the binary encoding, if that is the problem.
    pub fn malformed_part(&self) -> Option<&'static str> {
        match self.0.problem {
            Problem::Truncated => Some("end"),
            Problem::Malformed("long") => Some("number"),
            Problem::Malformed(part) => Some(part),
            _ => None,
        }
    }

    /// The number of fields in its path.
    pub(super) fn depth(&self) -> usize {
        self.0.fields.len()
    }

    /// Whether a limit was reached, so that no other branch of a union should be tried.
    pub(super) fn is_limit(&self) -> bool {
        matches!(self.0.problem, Problem::TooDeep | Problem::TooLarge | Problem::TooMuchWork)
    }
}

impl<'a, 'p: 'a> From<Problem<'p>> for Fault<'a> {
    #[cold]
    fn from(problem: Problem<'p>) -> Self {
        Self(Box::new(Located { problem, fields: Vec::new() }))
    }
}

impl From<Fault<'_>> for BadPayload {
    fn from(fault: Fault<'_>) -> Self {
        let Located { problem, mut fields } = *fault.0;
        fields.reverse();
        Self(if fields.is_empty() { problem.to_string() } else { format!("field {}: {problem}", path_text(&fields)) })
    }
}

/// Joins the names of fields, from the outermost inwards: `/customer/name`.
pub(super) fn path_text(fields: &[&str]) -> String {
    let skipped = fields.len().saturating_sub(MAX_PATH_FIELDS);
    let shown: Vec<_> =
        fields[skipped..].iter().map(|name| format!("{name:.200}").escape_debug().to_string()).collect();
    format!("{}{}", if skipped > 0 { "/.../" } else { "/" }, shown.join("/"))
}

/// The depth of the values inside a record, array or map at `depth`.
pub(super) fn deeper<'a>(depth: usize) -> Result<usize, Fault<'a>> {
    if depth < MAX_PAYLOAD_DEPTH { Ok(depth + 1) } else { Err(Problem::TooDeep.into()) }
}
