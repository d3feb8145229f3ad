//! `--decode`: turns keys and values that name a schema into JSON.
//!
//! Any bytes may look like an id, so bytes that cannot be decoded stay as they are, with a remark. A registry that cannot be
//! asked ends the command instead: the records would be committed or accepted without having been readable.
//!
//! A decoder works on a [`schema_thread`](crate::process::schema_thread), and blocks it while the command's runtime fetches a
//! schema. So heartbeats and renewals of locks go on.

use std::collections::HashMap;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use serde::de::IgnoredAny;
use tokio::runtime::Handle;
use weir_admin::records::payload::{Decoded, Part};
use weir_protocol::ids::TopicPartition;
use weir_protocol::records::Record;
use weir_schema::frame::{Frame, SchemaId};
use weir_schema::{JsonStyle, Schema};

use crate::error::CommandError;
use crate::output::remark;
use crate::registry::{Registry, RegistryError, Route};

/// The most ids that are remembered. All are forgotten when one more comes.
const MAX_KNOWN_IDS: usize = 4096;
/// Time after which the registry is asked again about an id that gave no schema.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(10);
/// The most remarks about bytes that are not decoded.
const MAX_REMARKS: usize = 10;

#[derive(Debug)]
pub(super) struct Decoder {
    registry: Arc<Registry>,
    runtime: Handle,
    style: JsonStyle,
    decodes_keys: bool,
    /// By subject too, because each context of a registry has its own ids.
    known: HashMap<(String, SchemaId), Known>,
    remarks: usize,
}

#[derive(Debug)]
struct Known {
    /// The schema, or the reason why there is none.
    schema: Result<Schema, String>,
    asked_at: Instant,
}

impl Decoder {
    /// Fails at a wrong address or login, before any record is taken.
    pub(super) async fn start(registry: Registry, style: JsonStyle, decodes_keys: bool) -> Result<Self, CommandError> {
        match registry.get::<IgnoredAny>(Route::to(&["schemas", "types"])).await {
            Err(error) if !matches!(error.status(), Some(403 | 404)) => return Err(error.at("reach the registry")),
            _ => {}
        }
        let (registry, runtime) = (Arc::new(registry), Handle::current());
        Ok(Self { registry, runtime, style, decodes_keys, known: HashMap::new(), remarks: 0 })
    }

    /// Replaces the key and the value by their JSON.
    pub(super) fn decode(&mut self, partition: &TopicPartition, record: &mut Record) -> Result<Decoded, CommandError> {
        let mut decoded = Decoded::default();
        let (style, decodes_keys) = (self.style, self.decodes_keys);
        for part in Part::BOTH.into_iter().filter(|part| decodes_keys || *part == Part::Value) {
            let Some(Frame { id, .. }) = part.frame(record) else { continue };
            let schema = self.look_up(part.subject(&partition.topic), id)?.schema.as_ref().map_err(String::clone);
            match schema.and_then(|schema| part.decode(record, schema, style)) {
                Ok(json) => decoded.replace(record, part, id, json),
                Err(reason) => self.tell(&format!(
                    "the {part} at offset {} of {partition} is not decoded with schema {id}: {reason}",
                    record.offset
                )),
            }
        }
        Ok(decoded)
    }

    fn look_up(&mut self, subject: String, id: SchemaId) -> Result<&Known, CommandError> {
        let key = (subject, id);
        if self.known.get(&key).is_none_or(|it| it.schema.is_err() && it.asked_at.elapsed() > ASK_AGAIN_AFTER) {
            let schema = match self.fetch(key.0.clone(), id) {
                Err(error) if is_about_id(&error, id) => Err(error.to_string()),
                outcome => outcome.map_err(|error| error.at(format!("get schema {id}")))?,
            };
            if self.known.len() >= MAX_KNOWN_IDS {
                self.known.clear();
            }
            self.known.insert(key.clone(), Known { schema, asked_at: Instant::now() });
        }
        Ok(&self.known[&key])
    }

    fn fetch(&self, subject: String, id: SchemaId) -> Result<Result<Schema, String>, RegistryError> {
        let (registry, (sender, answer)) = (self.registry.clone(), mpsc::channel());
        let texts = async move {
            let stored = registry.by_id(id, Some(&subject)).await?;
            let subject = stored.subject.unwrap_or(subject);
            Ok((registry.references(&subject, &stored.definition).await?, subject, stored.definition))
        };
        self.runtime.spawn(async move { sender.send(texts.await).is_ok() });
        let ended = |_| Err(RegistryError::Impossible("the command is ending".to_owned()));
        let (references, subject, definition) = answer.recv().unwrap_or_else(ended)?;
        Ok(references.parse(&subject, &definition).map_err(|error| error.0))
    }

    fn tell(&mut self, text: &str) {
        if self.remarks < MAX_REMARKS {
            self.remarks += 1;
            remark(&format!(
                "{text}{}",
                if self.remarks == MAX_REMARKS { "\nfurther such records are not named" } else { "" }
            ));
        }
    }
}

/// Whether an error concerns this id alone. A registry may deny an id that it lacks, and may know no GUIDs at all.
fn is_about_id(error: &RegistryError, id: SchemaId) -> bool {
    match error.status() {
        Some(400 | 403 | 422) => error.code().is_some(),
        Some(404) => error.is_absence() || !matches!(id, SchemaId::Number(1..)),
        _ => false,
    }
}
