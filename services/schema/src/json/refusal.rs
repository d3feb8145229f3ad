//! The reason why a value does not fit. It is cheap to make, since most belong to alternatives and are never shown.

use std::ptr;

use serde_json::Value;

use super::assertions::Assertion;
use super::text::{clipped, quoted, segment};
use super::types::Types;
use crate::terms::BadPayload;

/// A rule, and the value that breaks it.
#[derive(Clone, Copy)]
pub(super) struct Refusal<'a> {
    pub(super) rule: Rule<'a>,
    /// The address of the value in the payload's tree. It is only compared.
    pub(super) at: *const Value,
}

/// A rule of a schema.
#[derive(Clone, Copy)]
pub(super) enum Rule<'a> {
    Type(Types),
    Assertion(&'a Assertion),
    Pattern(&'a str),
    Required(&'a str),
    Dependency(&'a str),
    /// The keyword whose subschema for this property or item is `false`.
    Forbidden(&'static str),
    PropertyNames,
    Contains,
    UniqueItems,
    /// The keyword of a union without a fitting alternative.
    NoAlternative(&'static str),
    SeveralAlternatives,
    Not,
    /// The validation has reached a limit, and ends without a verdict.
    TooComplex,
}

impl<'a> Rule<'a> {
    pub(super) fn at(self, value: &Value) -> Refusal<'a> {
        Refusal { rule: self, at: value }
    }
}

impl Refusal<'_> {
    /// Names the place in `payload` and the rule, and no value of the payload.
    pub(super) fn explain(self, payload: &Value) -> BadPayload {
        let (path, value) = locate(payload, self.at).unwrap_or((String::new(), payload));
        let reason = match self.rule {
            Rule::Type(Types::NONE) => "is not allowed: its schema accepts no value".to_owned(),
            Rule::Type(types) => format!("must be of type {types}, not {}", Types::of(value)),
            Rule::Assertion(Assertion { keyword: "enum", .. }) => "is none of the values of enum or const".to_owned(),
            Rule::Assertion(Assertion { keyword, argument, .. }) => format!("breaks {keyword}: {argument}"),
            Rule::Pattern(source) => format!("does not match the pattern {}", quoted(source)),
            Rule::Required(name) => format!("lacks the required property {}", quoted(name)),
            Rule::Dependency(name) => format!("lacks the property {}, which another one depends on", quoted(name)),
            Rule::Forbidden(keyword) => format!("is not allowed by {keyword}"),
            Rule::PropertyNames => "has a property whose name breaks propertyNames".to_owned(),
            Rule::UniqueItems => "breaks uniqueItems: two items are equal".to_owned(),
            Rule::Contains => "has too few or too many items that fit contains".to_owned(),
            Rule::NoAlternative(keyword) => format!("fits no alternative of {keyword}"),
            Rule::SeveralAlternatives => "fits more than one alternative of oneOf".to_owned(),
            Rule::Not => "fits the schema under not".to_owned(),
            Rule::TooComplex => {
                "takes too much work to check: simplify the schema's references, unions or patterns".to_owned()
            }
        };
        BadPayload(format!("{} {reason}", if path.is_empty() { "the payload".to_owned() } else { clipped(&path) }))
    }
}

/// Returns the value at `address` in `tree`, with its JSON pointer.
fn locate(tree: &Value, address: *const Value) -> Option<(String, &Value)> {
    match tree {
        _ if ptr::eq(tree, address) => Some((String::new(), tree)),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| locate(item, address).map(|(path, value)| (format!("/{index}{path}"), value))),
        Value::Object(members) => members
            .iter()
            .find_map(|(name, member)| locate(member, address).map(|(path, value)| (segment(name) + &path, value))),
        _ => None,
    }
}
