//! The JSON of v3: a record, and the report on it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use weir_client::timestamp;
use weir_schema::Format;

use crate::rest::formats::Embedded;
use crate::rest::input;
use crate::rest::produce::encode::{Draft, Encoding, slice};
use crate::rest::produce::schemas::{Choice, Strategy};
use crate::web::{Refusal, number};

/// The last time that RFC 3339 can write.
const MAX_TIMESTAMP_MS: i64 = 253_402_300_799_999;

const TYPES: [(&str, Embedded); 6] = [
    ("BINARY", Embedded::Binary),
    ("JSON", Embedded::Json),
    ("STRING", Embedded::Text),
    ("AVRO", Embedded::Schema(Some(Format::Avro))),
    ("JSONSCHEMA", Embedded::Schema(Some(Format::Json))),
    ("PROTOBUF", Embedded::Schema(Some(Format::Protobuf))),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SentRecord<'a> {
    #[serde(default, deserialize_with = "number::optional")]
    partition_id: Option<i32>,
    #[serde(borrow)]
    headers: Option<&'a RawValue>,
    timestamp: Option<&'a RawValue>,
    key: Option<SentData<'a>>,
    value: Option<SentData<'a>>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with type and data")]
struct SentData<'a> {
    r#type: Option<String>,
    #[serde(borrow)]
    data: Option<&'a RawValue>,
    subject: Option<String>,
    subject_name_strategy: Option<Strategy>,
    #[serde(default, deserialize_with = "number::optional")]
    schema_id: Option<i32>,
    #[serde(default, deserialize_with = "number::optional")]
    schema_version: Option<i32>,
    message: Option<String>,
    schema: Option<String>,
}

/// The encoding that a record asks for.
pub(super) enum Wish {
    Plain(Encoding),
    Schema(Choice),
}

impl SentData<'_> {
    fn wish(self) -> Result<Wish, Refusal> {
        let unknown = || Refusal::coded(400, format!("type must be one of {}", TYPES.map(|it| it.0).join(", ")));
        let embedded = match &self.r#type {
            Some(name) => TYPES.iter().find(|it| it.0.eq_ignore_ascii_case(name)).ok_or_else(unknown)?.1,
            None => Embedded::Schema(None),
        };
        let Self { subject, subject_name_strategy: strategy, schema_id: id, schema_version: version, .. } = self;
        let choice = Choice { format: None, subject, strategy, id, version, text: self.schema, message: self.message };
        if [id.is_some(), version.is_some(), choice.text.is_some()].into_iter().filter(|is_given| *is_given).count() > 1
        {
            return Err(Refusal::coded(400, "Give only one of schema, schema_id and schema_version"));
        }
        match embedded {
            _ if self.data.is_none() => Ok(Wish::Plain(Encoding::Binary)),
            Embedded::Schema(format) => Ok(Wish::Schema(Choice { format, ..choice })),
            _ if choice != Choice::default() => Err(Refusal::coded(400, "BINARY, JSON and STRING take no schema")),
            Embedded::Binary => Ok(Wish::Plain(Encoding::Binary)),
            Embedded::Json => Ok(Wish::Plain(Encoding::Json)),
            Embedded::Text => Ok(Wish::Plain(Encoding::Text)),
        }
    }
}

/// Returns a record, and the encodings of its key and its value.
pub(super) fn parse(object: &Bytes, now_ms: i64) -> Result<(Draft, [Wish; 2]), Refusal> {
    let sent: SentRecord<'_> = input::parse(object, r#"{"value":{"type":"JSON","data":"hello"}}"#)?;
    let (key, value) = (sent.key.unwrap_or_default(), sent.value.unwrap_or_default());
    let bad_time = || Refusal::coded(400, "timestamp must be a time from 1970 on, such as 2027-01-31T08:00:00Z");
    let timestamp = sent.timestamp.map_or(Some(now_ms), |json| timestamp_ms(json.get()));
    let draft = Draft {
        partition: sent.partition_id,
        timestamp: Some(timestamp.filter(|ms| (0..=MAX_TIMESTAMP_MS).contains(ms)).ok_or_else(bad_time)?),
        key: slice(object, key.data),
        value: slice(object, value.data),
        headers: slice(object, sent.headers),
    };
    Ok((draft, [key.wish()?, value.wish()?]))
}

/// Reads a number of milliseconds, or a string of RFC 3339.
fn timestamp_ms(json: &str) -> Option<i64> {
    serde_json::from_str::<String>(json).map_or_else(|_| json.parse().ok(), |text| timestamp::parse(&text))
}

/// The report on a record that was written.
#[derive(Serialize)]
pub(super) struct Report<'a> {
    pub(super) error_code: u32,
    pub(super) cluster_id: &'a str,
    pub(super) topic_name: &'a str,
    pub(super) partition_id: i32,
    pub(super) offset: i64,
    #[serde(flatten)]
    pub(super) content: Content,
}

/// The part of a report that is known before the write.
#[derive(Serialize)]
pub(super) struct Content {
    pub(super) timestamp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) key: Option<Data>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) value: Option<Data>,
}

#[derive(Serialize)]
pub(super) struct Data {
    r#type: Option<&'static str>,
    size: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    schema_version: Option<i32>,
}

impl Data {
    pub(super) fn new(encoding: &Encoding, subject: Option<String>, size: usize) -> Self {
        let embedded = match encoding {
            Encoding::Binary => Embedded::Binary,
            Encoding::Json => Embedded::Json,
            Encoding::Text => Embedded::Text,
            Encoding::Schema { registered, .. } => Embedded::Schema(Some(registered.schema.format())),
        };
        let (r#type, schema) = (TYPES.iter().find(|it| it.1 == embedded).map(|it| it.0), encoding.schema());
        Self {
            r#type,
            size,
            subject,
            schema_id: schema.map(|it| it.id),
            schema_version: schema.and_then(|it| it.version),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rest::fuzz::variants;

    #[test]
    fn a_time_is_a_string_or_a_number() {
        for json in [
            "7200500",
            r#""1970-01-01T02:00:00.5Z""#,
            r#""1970-01-01T03:30:00.500+01:30""#,
            r#""1970-01-01T01:00:00.5-01:00""#,
        ] {
            assert_eq!(timestamp_ms(json), Some(7_200_500), "{json}");
        }
        assert_eq!([r#""today""#, r#""""#, "1.5"].map(timestamp_ms), [None; 3]);
    }

    #[test]
    fn a_damaged_record_is_refused_or_has_a_time_that_can_be_reported() {
        let record =
            br#"{"timestamp":253402300799999,"key":{"type":"STRING","data":"k"},"value":{"schema_id":1,"data":[1]}}"#;
        for object in variants(record).chain(variants(br#"{"timestamp":"9999-12-31T22:59:59.999-01:00"}"#)) {
            match parse(&object.into(), 0).map(|(draft, _)| draft.timestamp.unwrap()) {
                Ok(time) => assert_eq!(timestamp_ms(&format!("{:?}", timestamp::format(time))), Some(time)),
                Err(refusal) => assert!(refusal.status().is_client_error()),
            }
        }
    }
}
