//! `--schema` and `--key-schema`: turns JSON into the bytes that Confluent's serializers write.
//!
//! The schemas are fetched once, before any input is read. A null key or value stays null.

use bytes::Bytes;
use clap::{Args, ValueHint};
use weir_admin::records::payload::{self, Part};
use weir_client::NewRecord;
use weir_schema::Schema;
use weir_schema::frame::FIRST_MESSAGE;

use super::Arguments;
use crate::error::{CommandError, Failure};
use crate::output::remark;
use crate::registry::{FileOptions, Registry, SchemaChoice, subject_candidates};

const HELP_HEADING: &str = "Schemas";

/// The options that choose schemas.
#[derive(Debug, Args)]
pub(super) struct SchemaOptions {
    /// Values are JSON: encode them with this schema. It is latest, a version, id:N, or a file, which is registered if it is
    /// new.
    #[arg(long, alias = "value-schema", help_heading = HELP_HEADING, value_hint = ValueHint::FilePath)]
    pub(super) schema: Option<SchemaChoice>,
    /// The subject of --schema [default: TOPIC-value].
    #[arg(long, help_heading = HELP_HEADING, requires = "schema", add = subject_candidates())]
    subject: Option<String>,
    /// The full name of the Protobuf message of values; the schema's first by default.
    #[arg(long, help_heading = HELP_HEADING, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// Keys are JSON: encode them with this schema.
    #[arg(long, help_heading = HELP_HEADING, value_name = "SCHEMA", requires = "keys", value_hint = ValueHint::FilePath)]
    key_schema: Option<SchemaChoice>,
    /// The subject of --key-schema [default: TOPIC-key].
    #[arg(long, help_heading = HELP_HEADING, value_name = "SUBJECT", requires = "key_schema", add = subject_candidates())]
    key_subject: Option<String>,
    /// The full name of the Protobuf message of keys.
    #[arg(long, help_heading = HELP_HEADING, value_name = "NAME", requires = "key_schema")]
    key_message: Option<String>,
}

impl SchemaOptions {
    /// The parts that get a schema.
    pub(super) fn parts(&self) -> Vec<Part> {
        let key = self.key_schema.as_ref().map(|_| Part::Key);
        key.into_iter().chain(self.schema.as_ref().map(|_| Part::Value)).collect()
    }
}

/// A key or a value that its schema does not allow.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the {part} does not fit schema {id}: {reason}")]
pub(super) struct Misfit {
    part: &'static str,
    id: i32,
    reason: String,
}

impl Failure for Misfit {
    fn hint(&self) -> Option<String> {
        let Self { part, id, .. } = self;
        Some(format!("each {part} must be one JSON value; `weir schema get --id {id}` shows the schema"))
    }
}

/// Encodes the parts of a record that have a schema.
#[derive(Debug, Default)]
pub(super) struct Encoder {
    key: Option<Encoding>,
    value: Option<Encoding>,
}

#[derive(Debug)]
struct Encoding {
    id: i32,
    schema: Schema,
    message: Vec<u32>,
}

impl Encoder {
    /// Asks the registry, if the options name a schema.
    pub(super) async fn new(arguments: &Arguments) -> Result<Self, CommandError> {
        let (options, mut encoder) = (&arguments.schemas, Self::default());
        if options.schema.is_none() && options.key_schema.is_none() {
            return Ok(encoder);
        }
        let registry = Registry::new(arguments.cluster.registry()?).waiting(arguments.patience.timeout());
        if let Some(choice) = &options.key_schema {
            let subject = options.key_subject.clone().unwrap_or_else(|| format!("{}-key", arguments.topic));
            encoder.key = Some(Encoding::new(&registry, &subject, choice, options.key_message.as_deref()).await?);
        }
        if let Some(choice) = &options.schema {
            let subject = options.subject.clone().unwrap_or_else(|| format!("{}-value", arguments.topic));
            encoder.value = Some(Encoding::new(&registry, &subject, choice, options.message.as_deref()).await?);
        }
        Ok(encoder)
    }

    /// Whether a line is blank where JSON is needed.
    pub(super) fn is_gap(&self, line: &[u8]) -> bool {
        self.value.is_some() && line.trim_ascii().is_empty()
    }

    pub(super) fn encode(&self, mut record: NewRecord) -> Result<NewRecord, Misfit> {
        for (part, encoding, data) in [("key", &self.key, &mut record.key), ("value", &self.value, &mut record.value)] {
            if let (Some(encoding), Some(data)) = (encoding, data) {
                *data = encoding.encode(data).map_err(|reason| Misfit { part, id: encoding.id, reason })?;
            }
        }
        Ok(record)
    }
}

impl Encoding {
    async fn new(
        registry: &Registry,
        subject: &str,
        choice: &SchemaChoice,
        name: Option<&str>,
    ) -> Result<Self, CommandError> {
        let mut stored = registry.chosen(subject, choice, &FileOptions::default()).await?;
        let id = match stored.id {
            Some(id) => id,
            None => {
                // A mistyped name must leave no new version behind.
                message(&registry.parsed(subject, &stored.definition).await?, name)?;
                let done = registry.register(subject, &stored.definition, false).await;
                let done = done.map_err(|error| error.at(format!("register the schema in {subject}")))?;
                if done.is_new {
                    remark(&format!("registered the schema in {subject} with id {}", done.id));
                }
                // Readers go by the registry's text, in which messages may stand in another order.
                stored = registry.chosen(subject, &SchemaChoice::Id(done.id), &FileOptions::default()).await?;
                done.id
            }
        };
        payload::check_writable(id, stored.definition.rule_set.as_ref())
            .map_err(|rules| CommandError::Usage(rules.to_string()))?;
        let schema = registry.parsed(stored.subject.as_deref().unwrap_or(subject), &stored.definition).await?;
        Ok(Self { id, message: message(&schema, name)?, schema })
    }

    fn encode(&self, json: &[u8]) -> Result<Bytes, String> {
        // JSON has no zero byte, and UTF-16 has many.
        let json = str::from_utf8(json).ok().filter(|json| !json.contains('\0'));
        let json = json.ok_or("it is not text in UTF-8: convert it with iconv")?;
        payload::encode(self.id, &self.schema, &self.message, json)
    }
}

/// The path of the message with this name.
fn message(schema: &Schema, name: Option<&str>) -> Result<Vec<u32>, CommandError> {
    let Some(name) = name else { return Ok(FIRST_MESSAGE.to_vec()) };
    schema.message_named(name).ok_or_else(|| {
        let example = schema.record_name(FIRST_MESSAGE).map_or_else(String::new, |first| format!(", such as {first}"));
        CommandError::Usage(format!("the schema has no message {name}: write a full name{example}"))
    })
}
