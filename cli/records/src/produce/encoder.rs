//! `--schema` and `--key-schema`: turns JSON into the bytes that Confluent's serializers write.
//!
//! The schemas are fetched once, before any input is read. A null key or value stays null.

use bytes::Bytes;
use clap::{Args, ValueHint};
use weir_admin::records::payload::{self, Part};
use weir_client::naming::Naming;
use weir_client::{Admin, Client, NewRecord};
use weir_schema::frame::bare;
use weir_schema::{JsonStyle, Schema};

use super::{Arguments, meaning};
use crate::error::{CommandError, Failure};
use crate::output::remark;
use crate::registry::warnings;
use crate::registry::{FileOptions, Registry, SchemaChoice, Stored, TopicSettings, Version, subject_candidates};

const HELP_HEADING: &str = "Schemas";
const NEEDS_NAME: &str =
    "the topic's subjects are named after its records: give the record's full name with --message or --key-message";

/// The options that choose schemas.
#[derive(Debug, Args)]
pub(super) struct SchemaOptions {
    /// Values are JSON: encode them with this schema. It is latest, a version, id:N, or a file, which is registered if it is
    /// new.
    #[arg(long, alias = "value-schema", help_heading = HELP_HEADING, value_hint = ValueHint::FilePath)]
    pub(super) schema: Option<SchemaChoice>,
    /// The subject of --schema [default: TOPIC-value, or as the topic's schema.validation.* keys say].
    #[arg(long, help_heading = HELP_HEADING, requires = "schema", add = subject_candidates())]
    subject: Option<String>,
    /// The full name of the Protobuf message of values; the schema's first by default.
    #[arg(long, help_heading = HELP_HEADING, value_name = "NAME", requires = "schema")]
    message: Option<String>,
    /// Keys are JSON: encode them with this schema.
    #[arg(long, help_heading = HELP_HEADING, value_name = "SCHEMA", requires = "keys", value_hint = ValueHint::FilePath)]
    key_schema: Option<SchemaChoice>,
    /// The subject of --key-schema [default: TOPIC-key, or as those keys say].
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
    part: Part,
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
    /// Whether the bytes begin with the id.
    has_id: bool,
    schema: Schema,
    message: Vec<u32>,
}

impl Encoder {
    /// Reads the topic's settings and asks the registry, if the options name a schema.
    pub(super) async fn new(client: &Client, arguments: &Arguments) -> Result<Self, CommandError> {
        let (options, mut encoder) = (&arguments.schemas, Self::default());
        if options.schema.is_none() && options.key_schema.is_none() {
            return Ok(encoder);
        }
        let registry = Registry::new(arguments.cluster.registry()?).waiting(arguments.patience.timeout());
        let settings = TopicSettings::fetch(&Admin::new(client.clone()), &registry, &arguments.topic).await;
        for (part, choice, subject, message, encoding) in [
            (Part::Key, &options.key_schema, &options.key_subject, &options.key_message, &mut encoder.key),
            (Part::Value, &options.schema, &options.subject, &options.message, &mut encoder.value),
        ] {
            let Some(choice) = choice else { continue };
            let wish = Wish {
                choice,
                subject: subject.as_deref(),
                message: message.as_deref(),
                is_context_unknown: settings.is_context_unknown,
            };
            *encoding = Some(wish.encoding(&registry, &settings.naming(part), &arguments.topic).await?);
        }
        Ok(encoder)
    }

    /// Whether a line is blank where JSON is needed.
    pub(super) fn is_gap(&self, line: &[u8]) -> bool {
        self.value.is_some() && line.trim_ascii().is_empty()
    }

    pub(super) fn encode(&self, mut record: NewRecord) -> Result<NewRecord, Misfit> {
        for (part, encoding, data) in
            [(Part::Key, &self.key, &mut record.key), (Part::Value, &self.value, &mut record.value)]
        {
            if let (Some(encoding), Some(data)) = (encoding, data) {
                *data = encoding.encode(data).map_err(|reason| Misfit { part, id: encoding.id, reason })?;
                part.remove_header(&mut record.headers);
            }
        }
        Ok(record)
    }
}

/// The options for the keys or for the values.
struct Wish<'a> {
    choice: &'a SchemaChoice,
    subject: Option<&'a str>,
    message: Option<&'a str>,
    is_context_unknown: bool,
}

impl Wish<'_> {
    /// If the topic names a subject for records without an id, and the options name no other schema, the bytes get no id.
    async fn encoding(&self, registry: &Registry, naming: &Naming, topic: &str) -> Result<Encoding, CommandError> {
        let (Some(bare), SchemaChoice::Version(version), None, None) =
            (&naming.bare_subject, self.choice, self.subject, self.message)
        else {
            return self.with_id(registry, naming, topic).await;
        };
        let bare = bare::Choice::parse(bare);
        let pinned = bare.version.filter(|_| *version == Version::Latest).map(Version::Number);
        let stored = registry.chosen_version(&bare.subject, pinned.unwrap_or(*version)).await?;
        let encoding = Encoding::new(registry, &bare.subject, stored, bare.message.as_deref()).await?;
        Ok(Encoding { has_id: false, ..encoding })
    }

    async fn with_id(&self, registry: &Registry, naming: &Naming, topic: &str) -> Result<Encoding, CommandError> {
        let mut subject = match self.subject {
            Some(subject) => naming.named(subject).map_err(usage)?,
            None => naming.subject(topic, self.message),
        };
        let lacks_name = naming.needs_name() && self.subject.is_none() && self.message.is_none();
        let mut stored = registry.chosen(&subject, self.choice, &FileOptions::default()).await.map_err(|error| {
            let is_version = matches!(self.choice, SchemaChoice::Version(_));
            if lacks_name && is_version { error.with_hint(Some(NEEDS_NAME.to_owned())) } else { error }
        })?;
        if stored.id.is_none() {
            let schema = registry.parsed(&subject, &stored.definition).await?;
            // A mistyped name must leave no new version behind.
            let message = payload::message(&schema, self.message).map_err(usage)?;
            if lacks_name {
                subject = naming.subject(topic, schema.record_name(&message).as_deref());
            }
            let done = registry.register(&subject, &stored.definition, false).await;
            let done = done.map_err(|error| error.at(format!("register the schema in {subject}")))?;
            if done.is_new {
                remark(&format!("registered the schema in {subject} with id {}", done.id));
                warnings::show(&schema.warnings(None));
            }
            // Readers go by the registry's text, in which messages may stand in another order.
            stored = registry.chosen(&subject, &SchemaChoice::Id(done.id), &FileOptions::default()).await?;
        }
        let usual_subject = naming.subject(topic, None);
        // A version of the topic's own subject is the first place in which readers look.
        if subject != usual_subject || matches!(self.choice, SchemaChoice::Id(_)) {
            meaning::check_id(registry, &subject, &stored, &usual_subject).await?;
        }
        if self.is_context_unknown {
            meaning::check_only_context(registry, [&subject, &usual_subject], topic).await?;
        }
        Encoding::new(registry, &subject, stored, self.message).await
    }
}

impl Encoding {
    async fn new(
        registry: &Registry,
        subject: &str,
        stored: Stored,
        message: Option<&str>,
    ) -> Result<Self, CommandError> {
        let id =
            stored.id.ok_or_else(|| usage(format_args!("the registry has told no id for the schema of {subject}")))?;
        payload::check_writable(id, stored.definition.rule_set.as_ref()).map_err(usage)?;
        let schema = registry.parsed(stored.subject.as_deref().unwrap_or(subject), &stored.definition).await?;
        Ok(Self { id, has_id: true, message: payload::message(&schema, message).map_err(usage)?, schema })
    }

    fn encode(&self, json: &[u8]) -> Result<Bytes, String> {
        // JSON has no zero byte, and UTF-16 has many.
        let json = str::from_utf8(json).ok().filter(|json| !json.contains('\0'));
        let json = json.ok_or("it is not text in UTF-8: convert it with iconv")?;
        payload::encode(self.has_id.then_some(self.id), &self.schema, &self.message, json, JsonStyle::Plain)
    }
}

fn usage(error: impl ToString) -> CommandError {
    CommandError::Usage(error.to_string())
}
