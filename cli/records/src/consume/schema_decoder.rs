//! `--decode`: turns keys and values that name a schema, or that a subject describes, into JSON.
//!
//! Any bytes may look like an id, so bytes that cannot be decoded stay as they are, with a remark. A registry that cannot be
//! asked ends the command instead: the records would be committed or accepted without having been readable.
//!
//! A decoder works on a [`schema_thread`](crate::process::schema_thread), and blocks it while a schema is fetched.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde::de::IgnoredAny;
use weir_admin::records::payload::Part;
use weir_client::Admin;
use weir_delivery::filter::query::default_remark;
use weir_protocol::records::Record;
use weir_schema::frame::SchemaId;
use weir_schema::{JsonStyle, Schema};

use super::requests::Requests;
use super::subjects::{SubjectOptions, Subjects};
use crate::error::CommandError;
use crate::output::remark;
use crate::registry::{Registry, RegistryError, Route};

/// The most ids that are remembered. All are forgotten when one more comes.
const MAX_KNOWN_IDS: usize = 4096;
/// Time after which the registry is asked again about an id that gave no schema.
const ASK_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The schema and the JSON of a part, or the end of a sentence which says why it stays as it is.
pub(super) type Outcome = Result<(SchemaId, Bytes), String>;

#[derive(Debug)]
pub(super) struct SchemaDecoder {
    requests: Requests,
    subjects: Subjects,
    style: JsonStyle,
    /// By subject too, because each context of a registry has its own ids.
    known: HashMap<(String, SchemaId), Known>,
    /// The fields that a search compares, until the user is told that one has a default.
    compared: Vec<String>,
    /// Whether the subjects of keys and of values were checked for such a default.
    is_subject_checked: [bool; 2],
}

#[derive(Debug)]
struct Known {
    /// The schema, or the reason why there is none.
    schema: Result<Schema, String>,
    asked_at: Instant,
}

impl SchemaDecoder {
    /// Fails at a wrong address or login, before any record is taken.
    pub(super) async fn start(
        registry: Registry,
        admin: Admin,
        options: &SubjectOptions,
        first_topic: Option<&str>,
        style: JsonStyle,
        compared: Vec<String>,
    ) -> Result<Self, CommandError> {
        match registry.get::<IgnoredAny>(Route::to(&["schemas", "types"])).await {
            Err(error) if !matches!(error.status(), Some(403 | 404)) => return Err(error.at("reach the registry")),
            _ => {}
        }
        options.check(&registry, &admin, first_topic).await?;
        let subjects = Subjects::new(options.clone(), admin);
        Ok(Self {
            requests: Requests::new(registry),
            subjects,
            style,
            known: HashMap::new(),
            compared,
            is_subject_checked: [false; 2],
        })
    }

    /// `None` if the part is null, or names no schema.
    pub(super) fn decode(&mut self, topic: &str, record: &Record, part: Part) -> Result<Option<Outcome>, CommandError> {
        Ok(match self.by_subject(topic, record, part)? {
            Some(Ok(json)) => Some(Ok(json)),
            // The topic may have records with an id too.
            misfit => self.by_id(topic, record, part)?.filter(|it| it.is_ok() || misfit.is_none()).or(misfit),
        })
    }

    fn by_subject(&mut self, topic: &str, record: &Record, part: Part) -> Result<Option<Outcome>, CommandError> {
        if part.of(record).is_none() {
            return Ok(None);
        }
        let versions = self.subjects.versions(&self.requests, topic, part)?;
        if let Some(Ok(versions)) = &versions
            && !std::mem::replace(&mut self.is_subject_checked[part as usize], true)
        {
            for (version, _) in versions.all() {
                remark_on_defaults(&mut self.compared, &version.schema);
            }
        }
        Ok(match versions {
            Some(Ok(versions)) => part.decode_bare(record, versions, self.style).map(|decoded| {
                decoded.map(|(version, json)| (SchemaId::Number(version.id), json)).map_err(|cause| cause.0)
            }),
            Some(Err(reason)) => Some(Err(format!("is not decoded by its subject: {reason}"))),
            None => None,
        })
    }

    fn by_id(&mut self, topic: &str, record: &Record, part: Part) -> Result<Option<Outcome>, CommandError> {
        let Some(frame) = part.frame(record) else { return Ok(None) };
        let id = frame.id;
        let style = self.style;
        let subject = self.subjects.naming(&self.requests, topic, part)?.subject(topic, None);
        let schema = self.look_up(subject, id)?.schema.as_ref();
        let json = schema.map_err(|it| format!("{it}{}", frame.remedy())).and_then(|it| part.decode(record, it, style));
        Ok(Some(json.map(|json| (id, json)).map_err(|reason| format!("is not decoded with schema {id}: {reason}"))))
    }

    fn look_up(&mut self, subject: String, id: SchemaId) -> Result<&Known, CommandError> {
        let key = (subject, id);
        if self.known.get(&key).is_none_or(|it| it.schema.is_err() && it.asked_at.elapsed() > ASK_AGAIN_AFTER) {
            let schema = self.fetch(key.0.clone(), id)?;
            if let Ok(schema) = &schema {
                remark_on_defaults(&mut self.compared, schema);
            }
            if self.known.len() >= MAX_KNOWN_IDS {
                self.known.clear();
            }
            self.known.insert(key.clone(), Known { schema, asked_at: Instant::now() });
        }
        Ok(&self.known[&key])
    }

    fn fetch(&self, subject: String, id: SchemaId) -> Result<Result<Schema, String>, CommandError> {
        let registry = self.requests.registry.clone();
        let texts = async move {
            let stored = registry.by_id(id, Some(&subject)).await?;
            let subject = stored.subject.unwrap_or(subject);
            let references = registry.references(&subject, &stored.definition).await?;
            Ok::<_, RegistryError>((references, subject, stored.definition))
        };
        match self.requests.wait(texts)? {
            Ok((references, subject, definition)) => {
                Ok(references.parse(&subject, &definition).map_err(|error| error.0))
            }
            Err(error) if is_about_id(&error, id) => Ok(Err(error.to_string())),
            Err(error) => Err(error.at(format!("get schema {id}"))),
        }
    }
}

fn remark_on_defaults(compared: &mut Vec<String>, schema: &Schema) {
    if let Some(sentence) = default_remark(compared, schema) {
        remark(&sentence);
        compared.clear();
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
