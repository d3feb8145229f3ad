//! The options of `--http` and `--lambda`. The ranges follow those of Lambda's event source for MSK.

use std::time::Duration;

use super::values::{DAY_SECONDS, Values, count, seconds, word};
use super::{Address, Aws, Flag, Kind, Secret, Section, Takes, access};

const CALLS: &[Kind] = &[Kind::Http, Kind::Lambda];
const BATCHES: &[Kind] = &[Kind::Http, Kind::Lambda, Kind::Search];

pub(super) const SECTION: Section = Section {
    heading: "Calls",
    flags: &[
        Flag::new(
            "event",
            Takes::Choice(&["lambda", "json"]),
            CALLS,
            "The body: Lambda's event for MSK, or plain JSON",
        )
        .or("lambda"),
        Flag::new(
            "schema-format",
            Takes::Choice(&["raw", "json", "source"]),
            CALLS,
            "A record with a schema in Lambda's event: unchanged, as JSON, or without the id",
        )
        .or("raw"),
        Flag::new("signing-key-file", Takes::Secret, &[Kind::Http], "Sign each call with this key"),
        Flag::new("batch-records", Takes::One("N"), BATCHES, "Maximum number of records in a call").or("100"),
        Flag::new("window", Takes::One("DURATION"), BATCHES, "Wait this long for a batch to fill").or("0s"),
        Flag::new("call-timeout", Takes::One("DURATION"), BATCHES, "Longest wait for an answer").or("30s"),
        Flag::new("max-calls", Takes::One("N"), BATCHES, "Maximum number of concurrent calls of one node").or("16"),
        Flag::new("max-attempts", Takes::One("N"), CALLS, "Dead-letter a record after this many failed calls").or("10"),
        Flag::new("max-age", Takes::One("DURATION"), CALLS, "Dead-letter a record once it is this old"),
        Flag::new("bisect", Takes::Choice(&["true", "false"]), CALLS, "Halve a failed batch to find the bad record")
            .or("true"),
    ],
};

/// The settings of an HTTP endpoint.
#[derive(Clone)]
pub struct HttpSettings {
    /// The endpoint.
    pub url: Address,
    /// The bearer token.
    pub token: Option<Secret>,
    /// The key of the signatures.
    pub signing_key: Option<Secret>,
    /// Batches and retries.
    pub calls: CallSettings,
}

/// The settings of a function.
#[derive(Clone)]
pub struct LambdaSettings {
    /// Its name or ARN, perhaps with a version or an alias.
    pub function: String,
    /// The access to Lambda. An ARN gives the region.
    pub aws: Aws,
    /// Batches and retries.
    pub calls: CallSettings,
}

/// The batches and retries of a target that is called.
#[derive(Clone)]
pub struct CallSettings {
    /// The shape of the body.
    pub event: EventShape,
    /// The form of a record with a schema in Lambda's event.
    pub schema_format: SchemaFormat,
    /// Most records in a call.
    pub batch_records: usize,
    /// Longest wait for a batch to fill.
    pub window: Duration,
    /// Longest wait for an answer.
    pub call_timeout: Duration,
    /// Most calls of one node at once.
    pub max_calls: usize,
    /// The failed calls after which a record is set aside.
    pub max_attempts: u32,
    /// The age at which a record is set aside.
    pub max_age: Option<Duration>,
    /// Whether a failed batch is halved.
    pub bisect: bool,
}

/// The shape of a call's body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventShape {
    /// Lambda's event for MSK.
    Lambda,
    /// Plain JSON.
    Json,
}

/// The form of a key or value with a schema in Lambda's event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SchemaFormat {
    /// The record's bytes.
    Raw,
    /// JSON.
    Json,
    /// The bytes after the schema's id.
    Source,
}

impl HttpSettings {
    pub(super) fn read(values: &Values<'_>) -> Result<Self, String> {
        Ok(Self {
            url: values.get("http", Address::parse)?,
            token: values.secret("bearer-token-file")?,
            signing_key: values.secret("signing-key-file")?,
            calls: CallSettings::read(values)?,
        })
    }
}

impl LambdaSettings {
    pub(super) fn read(values: &Values<'_>) -> Result<Self, String> {
        let function = values.get("lambda", word(256, "-_.:$"))?;
        let mut aws = Aws::read(values)?;
        if let Some(region) = function.strip_prefix("arn:").and_then(|arn| arn.split(':').nth(2)) {
            if aws.region.is_some_and(|given| given != region) {
                return Err(format!("the function is in {region}: leave out --region"));
            }
            aws.region = Some(access::aws_name(region).map_err(|cause| format!("--lambda: the region: {cause}"))?);
        }
        Ok(Self { function, aws, calls: CallSettings::read(values)? })
    }
}

impl CallSettings {
    pub(super) fn read(values: &Values<'_>) -> Result<Self, String> {
        let event = values.choice("event", &[EventShape::Lambda, EventShape::Json])?;
        if event == EventShape::Json && values.0.has("schema-format") {
            return Err("--schema-format is for --event lambda: plain JSON always decodes a record".to_owned());
        }
        Ok(Self {
            event,
            schema_format: values
                .choice("schema-format", &[SchemaFormat::Raw, SchemaFormat::Json, SchemaFormat::Source])?,
            batch_records: values.get("batch-records", count(10_000))? as usize,
            window: values.get("window", seconds(0..=300))?,
            call_timeout: values.get("call-timeout", seconds(1..=900))?,
            max_calls: values.get("max-calls", count(1000))? as usize,
            max_attempts: values.get("max-attempts", count(10_000))?,
            max_age: values.optional("max-age", seconds(1..=365 * DAY_SECONDS))?,
            bisect: values.choice("bisect", &[true, false])?,
        })
    }
}
