//! Reads a [line](super::line) of JSON back into a record.
//!
//! A line needs only `value`. A key or a value that is neither null, a string nor `{"base64": "..."}` stands for its own text.

use std::str::FromStr;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;
use weir_client::NewRecord;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::records::Header;

use super::hex;
use super::payload::Part;

/// The record of a line.
#[derive(Debug)]
pub struct Imported {
    /// The record, with the partition and the timestamp that it had.
    pub record: NewRecord,
    /// The parts that a schema has turned into JSON. They must be encoded again.
    pub decoded: Vec<Part>,
}

/// A misspelt field is refused, and so is a missing value: it would delete its key.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Line<'a> {
    #[serde(rename = "topic")]
    _topic: Option<IgnoredAny>,
    partition: Option<&'a RawValue>,
    #[serde(rename = "offset")]
    _offset: Option<IgnoredAny>,
    timestamp: Option<&'a RawValue>,
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    value: &'a RawValue,
    headers: Option<Vec<LineHeader<'a>>>,
    key_schema: Option<IgnoredAny>,
    value_schema: Option<IgnoredAny>,
    key_as: Option<String>,
    value_as: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = r#"a header such as {"key":"a","value":"b"}"#)]
struct LineHeader<'a> {
    key: String,
    #[serde(borrow)]
    value: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Binary {
    base64: String,
}

/// The record of `line`, or the reason why it is none.
pub fn record(line: &[u8]) -> Result<Imported, String> {
    let line = str::from_utf8(line).map_err(|_| "it is not UTF-8: convert the input with iconv")?;
    if line.starts_with(super::line::BROKEN_OFF) {
        return Err("the export was interrupted here, so it lacks records".to_owned());
    }
    if line.starts_with(super::line::WARNING) {
        return Err(
            "the export ends here, and warns that it lacks records which its filter could not decode".to_owned()
        );
    }
    if line.trim_start().starts_with('[') {
        return Err("it begins a list: `jq -c '.[]'` gives each record a line".to_owned());
    }
    if !line.trim_start().starts_with('{') {
        return Err("it is not a JSON object".to_owned());
    }
    let line: Line<'_> = serde_json::from_str(line).map_err(reason)?;
    let mut headers = bytes_of_headers(line.headers.unwrap_or_default())?;
    let mut decoded = Vec::new();
    let mut read = |part: Part, json: &RawValue, schema: Option<IgnoredAny>, form: Option<String>| {
        if let Some(form) = form {
            let refusal = || format!("its {part} cannot be encoded as {form:.20} again: export without decoding");
            return encoded(json, &form).map(|bytes| Some(Bytes::from(bytes))).ok_or_else(refusal);
        }
        if schema.is_none() {
            return bytes(json).map_err(|reason| format!("its {part} {reason}"));
        }
        part.remove_header(&mut headers);
        decoded.push(part);
        Ok(Some(json.get().to_owned().into()))
    };
    let key = read(Part::Key, line.key.unwrap_or(RawValue::NULL), line.key_schema, line.key_as)?;
    let value = read(Part::Value, line.value, line.value_schema, line.value_as)?;
    let partition = integer("partition", line.partition)?.filter(|&index: &i32| index >= 0).map(PartitionIndex);
    let timestamp = integer("timestamp", line.timestamp)?.filter(|&time_ms: &i64| time_ms >= 0);
    Ok(Imported { record: NewRecord { partition, timestamp, key, value, headers }, decoded })
}

/// Reads the list of headers alone.
pub fn headers(json: &str) -> Result<Vec<Header>, String> {
    bytes_of_headers(serde_json::from_str(json).map_err(reason)?)
}

/// Tools for tables write an integer back as `7.0` or `"7"`.
fn integer<T: FromStr>(field: &str, json: Option<&RawValue>) -> Result<Option<T>, String> {
    let Some(text) = json.map(|json| json.get().trim_matches('"')) else { return Ok(None) };
    let number = text.strip_suffix(".0").unwrap_or(text).parse();
    number.map(Some).map_err(|_| format!("its {field} must be an integer, not {text:.40}"))
}

fn bytes_of_headers(headers: Vec<LineHeader<'_>>) -> Result<Vec<Header>, String> {
    let header = |LineHeader { key, value }| {
        Ok((key.into(), bytes(value.unwrap_or(RawValue::NULL)).map_err(|reason| format!("a header {reason}"))?))
    };
    headers.into_iter().map(header).collect()
}

fn bytes(json: &RawValue) -> Result<Option<Bytes>, &'static str> {
    let json = json.get();
    Ok(Some(match json.as_bytes() {
        b"null" => return Ok(None),
        [b'"', ..] => serde_json::from_str::<String>(json).map_err(|_| "has half of a surrogate pair")?.into(),
        [b'{', ..] if let Ok(Binary { base64 }) = serde_json::from_str(json) => {
            BASE64_STANDARD.decode(base64).map_err(|_| "is not valid base64")?.into()
        }
        _ => json.to_owned().into(),
    }))
}

/// The bytes from which a decoder has made `json`, if they can be known.
fn encoded(json: &RawValue, form: &str) -> Option<Vec<u8>> {
    let text = json.get().trim_matches('"');
    Some(match form {
        "int8" => text.parse::<i8>().ok()?.to_be_bytes().to_vec(),
        "int16" => text.parse::<i16>().ok()?.to_be_bytes().to_vec(),
        "int32" => text.parse::<i32>().ok()?.to_be_bytes().to_vec(),
        "int64" => text.parse::<i64>().ok()?.to_be_bytes().to_vec(),
        "hex" | "uuid" => hex::literal(text)?,
        _ => return None,
    })
}

/// The caller knows the number of the line.
fn reason(error: serde_json::Error) -> String {
    if error.is_eof() {
        return "it ends in the middle of its JSON".to_owned();
    }
    error.to_string().replace(" at line 1 column ", " at column ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_that_is_no_string_keeps_its_text() {
        for json in ["9007199254740993", "1.10", r#"["YQ=="]"#, r#"{"base64":"YQ==","more":1}"#] {
            assert_eq!(record(format!(r#"{{"value":{json}}}"#).as_bytes()).unwrap().record.value.unwrap(), json);
        }
    }

    #[test]
    fn a_decoded_null_is_no_tombstone_and_loses_its_stale_tag() {
        let line = br#"{"value":null,"value_schema":7,"headers":[{"key":"__value_schema_id","value":"x"}]}"#;
        let Imported { record, decoded } = record(line).unwrap();
        assert_eq!((record.value, record.headers, decoded), (Some("null".into()), vec![], vec![Part::Value]));
    }

    #[test]
    fn a_line_that_would_lose_something_is_refused() {
        for (line, expected) in [
            (r#"{"key":"k"}"#, "missing field `value`"),
            (r#"{"value":"v","header":[]}"#, "unknown field `header`"),
            (r#"{"value":{"base64":"!"}}"#, "base64"),
            (r#"{"value":"v"}{"value":"w"}"#, "trailing"),
            (r#"{"value":"v"#, "in the middle"),
            (r#"[{"value":"v"}]"#, "a list"),
            (r#"{"value":"v","partition":"1.0","timestamp":1.5}"#, "timestamp must be an integer, not 1.5"),
            (crate::records::line::BROKEN_OFF, "was interrupted"),
        ] {
            assert!(record(line.as_bytes()).unwrap_err().contains(expected), "{line}");
        }
    }
}
