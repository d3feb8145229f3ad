//! The schemas that some records name, fetched beforehand with the user's rights. Another thread can then decode them all.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::timeout;
use weir_admin::records::payload::Part;
use weir_client::host::Caller;
use weir_delivery::filter::query::default_remark;
use weir_protocol::records::Record;
use weir_schema::JsonStyle;
use weir_schema::frame::SchemaId;
use weir_schema::frame::bare::{Version, Versions};
use weir_services::registry::{Registered, Registry};
use weir_services::web::Refusal;

use crate::problem::Problem;
use crate::visit::Visit;

/// The most ids that are remembered from one load to the next.
const MAX_KNOWN_IDS: usize = 256;
/// The longest wait for the registry, whose topic may have no leader.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) struct Schemas {
    registry: Arc<Registry>,
    caller: Arc<dyn Caller>,
    topic: String,
    /// Each schema, or the reason why the user gets none.
    known: HashMap<(Part, SchemaId), Result<Registered, String>>,
    /// The same for keys and for values, if the topic names a subject for those without an id.
    bare: [Option<Result<Versions, String>>; 2],
}

impl Schemas {
    pub(super) fn new(visit: &Visit, topic: &str) -> Self {
        let (registry, caller) = (visit.node.registry.clone(), visit.caller.clone());
        Self { registry, caller, topic: topic.to_owned(), known: HashMap::new(), bare: [None, None] }
    }

    /// The schemas for a page, which can do without them.
    pub(super) async fn for_page(visit: &Visit, topic: &str, records: Vec<&Record>) -> Self {
        let mut schemas = Self::new(visit, topic);
        visit.optional("schemas", schemas.load(records).await);
        schemas
    }

    /// Fetches the schemas of `records`. Fails if the registry cannot tell now.
    pub(super) async fn load(&mut self, records: Vec<&Record>) -> Result<(), Problem> {
        if self.known.len() > MAX_KNOWN_IDS {
            self.known.clear();
        }
        for part in Part::BOTH.into_iter().filter(|part| records.iter().any(|record| part.of(record).is_some())) {
            if self.bare[part as usize].is_none()
                && let Some(choice) = self.registry.bare_subject(&self.topic, part)
            {
                self.bare[part as usize] = Some(answer(self.registry.bare_versions(&*self.caller, &choice)).await?);
            }
        }
        for record in records {
            for part in Part::BOTH {
                let Some(id) = id_in(record, part).filter(|id| !self.known.contains_key(&(part, *id))) else {
                    continue;
                };
                let found = answer(self.registry.by_id(&*self.caller, id, &self.subject(part))).await?;
                self.known.insert((part, id), found);
            }
        }
        Ok(())
    }

    /// Whether a loaded schema may decode a part.
    pub(super) fn may_describe(&self, record: &Record, part: Part) -> bool {
        self.bare[part as usize].is_some()
            || id_in(record, part).and_then(|id| self.known.get(&(part, id))).is_some_and(Result::is_ok)
    }

    /// A remark if a loaded schema gives a default to one of the `compared` fields.
    pub(super) fn default_remark(&self, compared: &[String]) -> Option<String> {
        let bare = self.bare.iter().flatten().flatten().flat_map(Versions::all).map(|(it, _)| &it.schema);
        self.known.values().flatten().map(|it| &it.schema).chain(bare).find_map(|it| default_remark(compared, it))
    }

    /// The usual subject of a part, in the topic's context.
    pub(super) fn subject(&self, part: Part) -> String {
        self.registry.naming(&self.topic, part).subject(&self.topic, None)
    }

    /// The latest schema of a part of the topic's records, if it has one and they have ids.
    pub(super) async fn latest(&self, part: Part) -> Result<Option<Registered>, Problem> {
        if self.registry.bare_subject(&self.topic, part).is_some() {
            return Ok(None);
        }
        Ok(answer(self.registry.by_version(&*self.caller, &self.subject(part), None)).await?.ok())
    }

    /// The schema and the JSON of a part, or the reason why it is not decoded. `None` if it names no schema.
    pub(super) fn decode(
        &self,
        record: &Record,
        part: Part,
        style: JsonStyle,
    ) -> Option<Result<(&Registered, Bytes), String>> {
        let id = id_in(record, part)?;
        let registered = self.known.get(&(part, id))?.as_ref().map_err(String::clone);
        let decoded = registered.and_then(|it| Ok((it, part.decode(record, &it.schema, style)?)));
        let remedy = part.frame(record).filter(|_| self.known[&(part, id)].is_err()).map_or("", |it| it.remedy());
        Some(decoded.map_err(|reason| format!("It seems to name schema {id}, but is not decoded: {reason}{remedy}")))
    }

    /// The same by the topic's subject for parts without an id. `None` if it has no such subject.
    pub(super) fn decode_bare(
        &self,
        record: &Record,
        part: Part,
        style: JsonStyle,
    ) -> Option<Result<(&Version, Bytes), String>> {
        match self.bare[part as usize].as_ref()? {
            Ok(versions) => Some(part.decode_bare(record, versions, style)?.map_err(|it| format!("It {it}"))),
            Err(reason) => Some(Err(format!("It is not decoded by the topic's schema.{part}.subject: {reason}"))),
        }
    }

    /// The path of the message in a version that has decoded a part without an id.
    pub(super) fn bare_message(&self, part: Part, version: &Version) -> Vec<u32> {
        let mut all = self.bare[part as usize].iter().flatten().flat_map(Versions::all);
        all.find(|(it, _)| it.number == version.number).map(|(_, message)| message.clone()).unwrap_or_default()
    }

    /// The JSON of a part and the id of its schema, if it is decoded in either way.
    pub(super) fn json(&self, record: &Record, part: Part) -> Option<(SchemaId, Bytes)> {
        match self.decode_bare(record, part, JsonStyle::Plain) {
            Some(Ok((version, json))) => Some((SchemaId::Number(version.id), json)),
            _ => Some((id_in(record, part)?, self.decode(record, part, JsonStyle::Plain)?.ok()?.1)),
        }
    }
}

/// A small integer of eight bytes looks like the id 0.
fn id_in(record: &Record, part: Part) -> Option<SchemaId> {
    Some(part.frame(record)?.id).filter(|id| !matches!(id, SchemaId::Number(..=0)))
}

async fn answer<T>(question: impl Future<Output = Result<T, Refusal>>) -> Result<Result<T, String>, Problem> {
    match timeout(PATIENCE, question).await {
        Err(_) => Err(Problem::coded(None, "The schema registry does not answer.")),
        Ok(Err(refusal)) if refusal.status().is_server_error() => Err(refusal.into()),
        Ok(found) => Ok(found.map_err(|refusal| refusal.message)),
    }
}
