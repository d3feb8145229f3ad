//! A JSON value that is to be encoded. Unlike `serde_json`'s values, it keeps every digit of a number, which decimals need.

use std::borrow::Cow;

use serde::de::IgnoredAny;
use weir_json::{tokens, unquote};

use super::fault::Problem;
use crate::limits::MAX_PAYLOAD_DEPTH;
use crate::ordered_json::Json;
use crate::terms::{BadPayload, LONE_SURROGATE};

/// The deepest JSON. The tag of a union can wrap each level of a value, and the scalar at the bottom.
const MAX_DEPTH: usize = 2 * MAX_PAYLOAD_DEPTH + 1;

pub(super) type Member<'a> = (Cow<'a, str>, Literal<'a>);

#[derive(Debug)]
pub(super) enum Literal<'a> {
    Null,
    Bool(bool),
    Number(Cow<'a, str>),
    /// Borrowed if it comes from a caller's text and has no escape.
    String(Cow<'a, str>),
    Array(Box<[Literal<'a>]>),
    Object(Box<[Member<'a>]>),
}

impl<'a> Literal<'a> {
    pub(super) fn parse(text: &'a str) -> Result<Self, BadPayload> {
        serde_json::from_str::<IgnoredAny>(text).map_err(not_json)?;
        let mut tokens = tokens(text).filter(|token| !matches!(*token, "," | ":"));
        Self::read(tokens.next().unwrap_or_default(), &mut tokens, 0)
    }

    /// Reads the value that begins with the token `first`.
    fn read(first: &'a str, rest: &mut impl Iterator<Item = &'a str>, depth: usize) -> Result<Self, BadPayload> {
        if depth > MAX_DEPTH {
            return Err(BadPayload(Problem::TooDeep.to_string()));
        }
        Ok(match first {
            "[" => {
                let mut items = Vec::new();
                while let Some(first) = rest.next().filter(|token| *token != "]") {
                    items.push(Self::read(first, rest, depth + 1)?);
                }
                Self::Array(items.into())
            }
            "{" => {
                let mut members = Vec::new();
                while let Some(name) = rest.next().filter(|token| *token != "}") {
                    let name = unquote(name).map_err(not_utf8)?;
                    members.push((name, Self::read(rest.next().unwrap_or_default(), rest, depth + 1)?));
                }
                Self::Object(members.into())
            }
            "null" => Self::Null,
            "true" => Self::Bool(true),
            "false" => Self::Bool(false),
            string if string.starts_with('"') => Self::String(unquote(string).map_err(not_utf8)?),
            number => Self::Number(number.into()),
        })
    }
}

impl From<&Json> for Literal<'static> {
    fn from(json: &Json) -> Self {
        match json {
            Json::Null => Self::Null,
            Json::Bool(value) => Self::Bool(*value),
            Json::Number(number) => Self::Number(number.to_string().into()),
            Json::String(text) => Self::String(text.clone().into()),
            Json::Array(items) => Self::Array(items.iter().map(Self::from).collect()),
            Json::Object(members) => {
                Self::Object(members.iter().map(|(key, value)| (key.clone().into(), value.into())).collect())
            }
        }
    }
}

fn not_json(error: serde_json::Error) -> BadPayload {
    BadPayload(format!("the value is not JSON: {error}"))
}

/// The only way in which a string of valid JSON can fail.
fn not_utf8(_: serde_json::Error) -> BadPayload {
    BadPayload(LONE_SURROGATE.to_owned())
}
