//! Tests of Avro. JSON is written with single quotes here.

mod compatibility;
mod generator;
mod limits;
mod payloads;
mod properties;
mod texts;

use std::fmt::{Debug, Display};

use super::AvroSchema;
use crate::terms::{BadPayload, Import, InvalidSchema, JsonStyle, Origin};

fn quoted(text: &str) -> String {
    text.replace('\'', "\"")
}

fn parse(text: &str, origin: Origin) -> Result<AvroSchema, InvalidSchema> {
    AvroSchema::parse(&quoted(text), &[], origin)
}

#[track_caller]
fn schema(text: &str) -> AvroSchema {
    parse(text, Origin::New).unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn importing(import: &str, text: &str) -> Result<AvroSchema, InvalidSchema> {
    AvroSchema::parse(&quoted(text), &[Import { name: "other", text: &quoted(import), referrers: &[] }], Origin::New)
}

/// The text of a record. The type of a field may be followed by more members: `'int','default':1`.
fn record(name: &str, fields: &[(&str, &str)]) -> String {
    let fields: Vec<_> = fields.iter().map(|(name, rest)| format!("{{'name':'{name}','type':{rest}}}")).collect();
    format!("{{'type':'record','name':'{name}','fields':[{}]}}", fields.join(","))
}

fn encode(schema: &AvroSchema, json: &str) -> Result<Vec<u8>, BadPayload> {
    let mut payload = Vec::new();
    schema.encode(&quoted(json), JsonStyle::Tagged, &mut payload).map(|()| payload)
}

fn decode(schema: &AvroSchema, payload: &[u8], style: JsonStyle) -> Result<String, BadPayload> {
    let mut json = Vec::new();
    schema.decode(payload, style, &mut json).map(|()| String::from_utf8(json).unwrap())
}

#[track_caller]
fn assert_refused(result: Result<impl Debug, impl Display>, reason: &str) {
    let error = result.expect_err(reason).to_string();
    assert!(error.contains(reason), "{error:?} does not say {reason:?}");
}
