//! Finds the schema that a request names for a key or a value, or registers it. The registry checks the caller's rights.

use std::sync::Arc;

use serde::Deserialize;
use weir_schema::frame::{FIRST_MESSAGE, SchemaId};
use weir_schema::{Format, Origin, Schema};

use crate::host::Caller;
use crate::registry::{Registered, Registry};
use crate::threads::compute;
use crate::web::Refusal;

/// Confluent's code for a text that is no schema.
const INVALID_SCHEMA: u32 = 42205;

/// The source of a subject's name.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Deserialize)]
pub(super) enum Strategy {
    #[serde(rename = "TOPIC_NAME")]
    Topic,
    #[serde(rename = "RECORD_NAME")]
    Record,
    #[serde(rename = "TOPIC_RECORD_NAME")]
    TopicAndRecord,
}

/// All that a request says about a schema. By default, it is the latest of the topic's subject.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Choice {
    pub(super) format: Option<Format>,
    pub(super) subject: Option<String>,
    pub(super) strategy: Option<Strategy>,
    pub(super) id: Option<i32>,
    pub(super) version: Option<i32>,
    pub(super) text: Option<String>,
}

/// The registry, as one writer to a topic sees it.
pub(super) struct Schemas<'a> {
    pub(super) registry: &'a Arc<Registry>,
    pub(super) caller: &'a dyn Caller,
    pub(super) topic: &'a str,
}

impl Schemas<'_> {
    /// Returns the subject and a schema that Weir may write with. `part` is `key` or `value`.
    pub(super) async fn find(&self, part: &str, choice: &Choice) -> Result<(String, Registered), Refusal> {
        let usual = format!("{}-{part}", self.topic);
        let subject = match (&choice.subject, choice.strategy) {
            (Some(subject), _) => subject.clone(),
            (None, None | Some(Strategy::Topic)) => usual,
            (None, Some(Strategy::Record)) => self.record_name(choice, &usual).await?,
            (None, Some(Strategy::TopicAndRecord)) => {
                format!("{}-{}", self.topic, self.record_name(choice, &usual).await?)
            }
        };
        let found = match (choice.id, &choice.text) {
            (Some(id), _) => self.registry.by_id(self.caller, SchemaId::Number(id), &subject).await,
            (None, Some(text)) => self.registry.register(self.caller, &subject, language(choice)?, text).await,
            (None, None) => self.registry.by_version(self.caller, &subject, choice.version).await,
        };
        let found = found.map_err(|refusal| {
            // The registry's longer codes mean other things on these routes.
            let status = refusal.status().as_u16().into();
            let code = if status == 422 { INVALID_SCHEMA } else { status };
            Refusal::coded(code, format!("The schema of the {part}: {}", refusal.message))
        })?;
        found.writable.map_err(|rules| Refusal::coded(422, format!("The {part}'s {rules}")))?;
        let format = found.schema.format();
        if let Some(named) = choice.format.filter(|named| *named != format) {
            return Err(Refusal::coded(422, format!("Schema {} is {}, not {}", found.id, format.name(), named.name())));
        }
        Ok((subject, found))
    }

    async fn record_name(&self, choice: &Choice, subject: &str) -> Result<String, Refusal> {
        let name = match (choice.id, choice.text.clone()) {
            (Some(id), _) => {
                self.registry.by_id(self.caller, SchemaId::Number(id), subject).await?.schema.record_name(FIRST_MESSAGE)
            }
            (None, Some(text)) => {
                let format = language(choice)?;
                let parsed = compute(move || Schema::parse(format, &text, &[], Origin::New)).await;
                let invalid = |error| Refusal::coded(INVALID_SCHEMA, format!("Invalid schema: {error}"));
                parsed.map_err(invalid)?.record_name(FIRST_MESSAGE)
            }
            (None, None) => None,
        };
        name.ok_or_else(|| {
            Refusal::coded(422, "This subject_name_strategy needs the text or id of a schema with a name")
        })
    }
}

fn language(choice: &Choice) -> Result<Format, Refusal> {
    let message = "The text of a schema needs its language: in Content-Type for v2, or as type for v3";
    choice.format.ok_or_else(|| Refusal::coded(422, message))
}
