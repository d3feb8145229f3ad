//! `POST /topics/T[/partitions/P]`, of Confluent's REST Proxy v2 with the additions of Strimzi's bridge.
//!
//! Nothing is written unless all records can be encoded.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use weir_admin::records::payload::Part;
use weir_client::NewRecord;
use weir_protocol::acl::Operation;
use weir_protocol::ids::PartitionIndex;
use weir_schema::JsonStyle;

use super::MAX_RECORDS;
use super::encode::{Draft, Encoder, Encoding, slice};
use super::schemas::{Choice, Schemas};
use super::write::{Outcome, write};
use crate::pool::{Identity, Lease, Purpose};
use crate::rest::formats::{self, Embedded, Formats};
use crate::rest::input::{self, List};
use crate::rest::topics::Topic;
use crate::rest::{Call, refusals};
use crate::threads::compute;
use crate::web::{self, Body, MAX_BODY_BYTES, Refusal, Response, number};

const EXAMPLE: &str = r#"{"records":[{"value":"hello"}]}"#;
/// Confluent's codes for a request that lacks a schema.
const NO_KEY_SCHEMA: u32 = 42201;
const NO_VALUE_SCHEMA: u32 = 42202;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Sent<'a> {
    #[serde(borrow)]
    records: List<SentRecord<'a>, MAX_RECORDS>,
    key_schema: Option<String>,
    #[serde(default, deserialize_with = "number::optional")]
    key_schema_id: Option<i32>,
    value_schema: Option<String>,
    #[serde(default, deserialize_with = "number::optional")]
    value_schema_id: Option<i32>,
}

/// Unknown fields are refused: a misspelt `value` would write a tombstone.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct SentRecord<'a> {
    #[serde(borrow)]
    key: Option<&'a RawValue>,
    value: Option<&'a RawValue>,
    headers: Option<&'a RawValue>,
    #[serde(default, deserialize_with = "number::optional")]
    partition: Option<i32>,
    timestamp: Option<i64>,
}

#[derive(Serialize)]
struct Answer<'a> {
    offsets: Vec<Report<'a>>,
    key_schema_id: Option<i32>,
    value_schema_id: Option<i32>,
}

#[derive(Serialize)]
struct Report<'a> {
    partition: Option<i32>,
    offset: Option<i64>,
    error_code: Option<u32>,
    error: Option<&'a str>,
    /// Strimzi's name of `error`.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
}

pub(in crate::rest) async fn answer(call: &Call<'_>, body: Body) -> Result<Response, Refusal> {
    let formats = Formats::sent(call.request)?;
    refusals::authorise(&*call.request.caller, Operation::Write, call.names.topic)?;
    let (drafts, [key, value]) = parse(&body.read(MAX_BODY_BYTES).await?, call.names.partition)?;
    let (has_keys, has_values) = (drafts.iter().any(|it| it.key.is_some()), drafts.iter().any(|it| it.value.is_some()));
    let encodings = [
        encoding(call, (Part::Key, NO_KEY_SCHEMA), has_keys.then_some(formats.key), key).await?,
        encoding(call, (Part::Value, NO_VALUE_SCHEMA), has_values.then_some(formats.value), value).await?,
    ];
    let [key_schema_id, value_schema_id] = encodings.each_ref().map(|it| Some(it.schema()?.id));
    let mut encoder = Encoder::new(&call.memory)?;
    let work = move || encode(&mut encoder, drafts, &encodings).map(|records| (records, encoder));
    let (records, encoder) = if key_schema_id.or(value_schema_id).is_some() { compute(work).await? } else { work()? };
    if call.request.parameter("async").is_some_and(|value| value.is_empty()) || call.request.flag("async") {
        return write_later(call, records, encoder).await.map(|()| web::empty());
    }
    let outcomes = write(lease(call).await?, call.names.topic, records).await?;
    let answer = Answer { offsets: outcomes.iter().map(report).collect(), key_schema_id, value_schema_id };
    Ok(web::json(formats::answer_type(call.request), &answer))
}

/// Returns the records, and what the body says about the schemas of keys and values.
fn parse(body: &Bytes, partition: Option<PartitionIndex>) -> Result<(Vec<Draft>, [Choice; 2]), Refusal> {
    let sent: Sent<'_> = input::parse(body, EXAMPLE)?;
    if sent.records.0.is_empty() {
        return Err(Refusal::coded(422, format!("The body has no record: send JSON such as {EXAMPLE}")));
    }
    let drafts = sent.records.0.iter().map(|record| Draft {
        partition: partition.map(PartitionIndex::get).or(record.partition),
        timestamp: record.timestamp,
        key: slice(body, record.key),
        value: slice(body, record.value),
        headers: slice(body, record.headers),
    });
    let schemas = [(sent.key_schema_id, sent.key_schema), (sent.value_schema_id, sent.value_schema)];
    Ok((drafts.collect(), schemas.map(|(id, text)| Choice { id, text, ..Choice::default() })))
}

/// The encoding of keys or values. They have no format if all are null.
async fn encoding(
    call: &Call<'_>,
    (part, code_if_missing): (Part, u32),
    embedded: Option<Embedded>,
    choice: Choice,
) -> Result<Encoding, Refusal> {
    let parameter = |name| call.request.parameter(&format!("{part}_{name}")).map(String::from);
    let choice = Choice { subject: parameter("subject"), message: parameter("message"), ..choice };
    if matches!(embedded, Some(Embedded::Binary | Embedded::Text))
        && (choice.subject.is_some() || choice.message.is_some())
    {
        return Err(Refusal::coded(
            400,
            format!("{part}_subject and {part}_message need the format schema for the {part}"),
        ));
    }
    let names_schema = choice != Choice::default();
    let format = match embedded {
        Some(Embedded::Schema(Some(_))) if !names_schema => {
            let message = format!("The records have {part}s, so the body needs {part}_schema or {part}_schema_id");
            return Err(Refusal::coded(code_if_missing, message));
        }
        Some(Embedded::Schema(format)) => format,
        Some(Embedded::Json) if names_schema => None,
        Some(Embedded::Json) | None => return Ok(Encoding::Json),
        Some(Embedded::Binary) => return Ok(Encoding::Binary),
        Some(Embedded::Text) => return Ok(Encoding::Text),
    };
    let schemas = Schemas { registry: &call.rest.registry, caller: &*call.request.caller, topic: call.names.topic };
    let style = if format.is_some() { JsonStyle::Tagged } else { JsonStyle::Plain };
    Ok(schemas.find(part, &Choice { format, ..choice }, style).await?.1)
}

fn encode(encoder: &mut Encoder, drafts: Vec<Draft>, encodings: &[Encoding; 2]) -> Result<Vec<NewRecord>, Refusal> {
    let records = drafts.into_iter().enumerate().map(|(index, draft)| {
        encoder
            .record(draft, encodings)
            .map_err(|it| Refusal { message: format!("records[{index}]: {}", it.message), ..it })
    });
    records.collect()
}

/// A client, once the topic and the partition of the path are known to exist.
async fn lease(call: &Call<'_>) -> Result<Lease, Refusal> {
    let lease = call.rest.pool.lease(&*call.request.caller, Purpose::Brief).await?;
    let topic = Topic::for_writing(lease.client(), call.names.topic, call.names.partition).await?;
    call.names.partition.map(|index| topic.partition(index)).transpose()?;
    Ok(lease)
}

/// Begins a write that outlasts the request.
async fn write_later(call: &Call<'_>, records: Vec<NewRecord>, encoder: Encoder) -> Result<(), Refusal> {
    let topic = call.names.topic.to_owned();
    let lane = call.rest.lanes.enter(Identity::of(&*call.request.caller), &topic).await;
    let lease = lease(call).await?;
    tokio::spawn(async move {
        let written = write(lease, &topic, records).await;
        if let Err(refusal) = written.and_then(|outcomes| outcomes.into_iter().try_for_each(|it| it.map(drop))) {
            tracing::debug!(topic, reason = refusal.message, "records that were sent with async=true are lost");
        }
        drop((lane, encoder));
    });
    Ok(())
}

fn report(outcome: &Outcome) -> Report<'_> {
    let (delivery, refusal) = (outcome.as_ref().ok(), outcome.as_ref().err());
    let error = refusal.map(|it| it.message.as_str());
    Report {
        partition: delivery.map(|it| it.partition.get()),
        offset: delivery.map(|it| it.offset.unwrap_or(-1)),
        error_code: refusal.map(|it| it.error_code),
        error,
        message: error,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::rest::fuzz::variants;
    use crate::web::Memory;

    fn records(body: &Bytes, memory_bytes: usize) -> Result<Vec<NewRecord>, Refusal> {
        encode(
            &mut Encoder::new(&Memory::new(memory_bytes))?,
            parse(body, None)?.0,
            &[Encoding::Binary, Encoding::Text],
        )
    }

    #[test]
    fn a_damaged_body_is_refused_or_gives_the_values_that_a_json_tree_has() {
        let sample = br#"{"records":[{"key":"YQ==","value":"a \"b\" \u00e9","timestamp":17,"partition":1},
            {"value":"plain words","headers":[{"key":"h","value":"Yg=="}]}]}"#;
        let mut accepted = 0;
        for body in variants(sample).map(Bytes::from) {
            let records = records(&body, 1 << 20).inspect_err(|refusal| assert!(refusal.status().is_client_error()));
            for (index, record) in records.iter().flatten().enumerate() {
                let tree: Value = serde_json::from_slice(&body).unwrap();
                assert_eq!(record.value.as_deref(), tree["records"][index]["value"].as_str().map(str::as_bytes));
                accepted += 1;
            }
        }
        assert!(accepted > 100);
    }

    #[test]
    fn tiny_records_are_bounded_in_number_and_charged_for_their_memory() {
        let body = |count| Bytes::from(format!(r#"{{"records":[{}]}}"#, vec!["{}"; count].join(",")));
        assert_eq!(records(&body(MAX_RECORDS), 1 << 30).unwrap().len(), MAX_RECORDS);
        assert_eq!(records(&body(MAX_RECORDS + 1), 1 << 30).unwrap_err().error_code, 422);
        assert_eq!(records(&body(MAX_RECORDS), 100_000).unwrap_err().error_code, 503);
    }
}
