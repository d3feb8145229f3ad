//! A JSON value that is to be encoded. Unlike `serde_json`'s values, it keeps every digit of a number, which decimals need.
//! `serde_json` checks the syntax first, so this file only splits a text that is known to be valid.

use std::borrow::Cow;

use serde::de::IgnoredAny;

use super::fault::Problem;
use crate::limits::MAX_PAYLOAD_DEPTH;
use crate::ordered_json::Json;
use crate::terms::BadPayload;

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
        Splitter { rest: text }.value(0)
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

struct Splitter<'a> {
    rest: &'a str,
}

impl<'a> Splitter<'a> {
    fn value(&mut self, depth: usize) -> Result<Literal<'a>, BadPayload> {
        if depth > MAX_DEPTH {
            return Err(BadPayload(Problem::TooDeep.to_string()));
        }
        Ok(match self.peek() {
            Some(b'"') => Literal::String(self.string()?),
            Some(b'[') => Literal::Array(self.list(|this| this.value(depth + 1))?),
            Some(b'{') => Literal::Object(self.list(|this| Ok((this.string()?, this.value(depth + 1)?)))?),
            _ => match self.take(self.rest.find([',', ']', '}']).unwrap_or(self.rest.len())).trim_ascii_end() {
                "null" => Literal::Null,
                "true" => Literal::Bool(true),
                "false" => Literal::Bool(false),
                number => Literal::Number(number.into()),
            },
        })
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> Result<T, BadPayload>) -> Result<Box<[T]>, BadPayload> {
        let mut items = Vec::new();
        self.take(1);
        while !matches!(self.peek(), Some(b']' | b'}') | None) {
            items.push(item(self)?);
        }
        self.take(1);
        Ok(items.into())
    }

    fn string(&mut self) -> Result<Cow<'a, str>, BadPayload> {
        let quoted = self.take(string_length(self.rest));
        if quoted.contains('\\') {
            return serde_json::from_str(quoted).map(Cow::Owned).map_err(not_json);
        }
        Ok(quoted.trim_matches('"').into())
    }

    /// Skips blanks and separators, and returns the next byte.
    fn peek(&mut self) -> Option<u8> {
        self.rest = self.rest.trim_start_matches([',', ':', ' ', '\t', '\n', '\r']);
        self.rest.bytes().next()
    }

    fn take(&mut self, length: usize) -> &'a str {
        let (token, rest) = self.rest.split_at(length);
        self.rest = rest;
        token
    }
}

/// The length of the JSON string that `text` starts with, quotes included. A string without an end takes the whole text.
pub(super) fn string_length(text: &str) -> usize {
    let mut place = 1;
    while let Some(byte) = text.as_bytes().get(place) {
        match byte {
            b'"' => return place + 1,
            b'\\' => place += 2,
            _ => place += 1,
        }
    }
    text.len()
}

fn not_json(error: serde_json::Error) -> BadPayload {
    BadPayload(format!("the value is not JSON: {error}"))
}
