//! Turns records with a schema into JSON for the broker's search, on the broker's thread.
//!
//! A schema counts only under a subject that a serializer would choose for the topic, and that the user may read.
//! Otherwise a user could write the id of another schema into a record, and learn that schema from the searches that match.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use ahash::HashMap;
use weir_admin::records::payload::write_json;
use weir_private::search::{self, Decoding, Part, TopicRights};
use weir_protocol::records::RecordView;
use weir_schema::frame::{Frame, KEY_HEADER, SchemaId, VALUE_HEADER};
use weir_schema::limits::STACK_BYTES;
use weir_schema::{JsonStyle, Schema};

use crate::registry::{Registry, may_read};
use crate::threads::{Threads, contain};

/// The longest wait for the registry. All searches of the broker wait meanwhile.
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(2);
/// The most ids that one step looks for beyond the topic's own subjects. Any bytes may look like an id.
const MAX_IDS: usize = 256;

/// The registry of one node, for searches.
#[derive(Clone)]
pub(crate) struct Schemas {
    pub(crate) registry: Arc<Registry>,
    pub(crate) threads: Threads,
}

impl search::Schemas for Schemas {
    fn stack_bytes(&self) -> usize {
        STACK_BYTES
    }

    fn decoder(&self, topic: &str, rights: TopicRights) -> Box<dyn search::Decoder> {
        Box::new(Decoder {
            schemas: self.clone(),
            topic: topic.to_owned(),
            rights,
            known: HashMap::default(),
            has_caught_up: false,
        })
    }
}

impl Schemas {
    /// Runs `work` on the threads of services, and blocks until it is done or its time is up.
    fn wait_for<T: Send + 'static>(&self, work: impl Future<Output = Option<T>> + Send + 'static) -> Option<T> {
        let (answer, answered) = mpsc::channel();
        self.threads.runtime().ok()?.spawn(async move { drop(answer.send(work.await)) });
        answered.recv_timeout(REGISTRY_TIMEOUT).ok()?
    }
}

struct Decoder {
    schemas: Schemas,
    topic: String,
    rights: TopicRights,
    known: HashMap<(Part, SchemaId), Option<Arc<Schema>>>,
    has_caught_up: bool,
}

impl search::Decoder for Decoder {
    fn decode(&mut self, record: &RecordView<'_>, part: Part, json: &mut Vec<u8>) -> Decoding {
        let (data, header) = match part {
            Part::Key => (record.key, KEY_HEADER),
            Part::Value => (record.value, VALUE_HEADER),
        };
        let Some(data) = data else { return Decoding::Plain };
        let tag = record.headers().filter(|(name, _)| *name == header.as_bytes()).last().and_then(|(_, tag)| tag);
        // No schema has the id 0, which each small number of eight bytes would name.
        let frame = Frame::read(tag, data).filter(|frame| frame.id != SchemaId::Number(0));
        let Some(frame) = frame else { return Decoding::Plain };
        let decode = || write_json(frame, tag.is_none(), self.schema(part, frame)?, JsonStyle::Plain, json).ok();
        contain(decode).flatten().map_or(Decoding::Failed, |()| Decoding::Json)
    }
}

impl Decoder {
    fn schema(&mut self, part: Part, frame: Frame<'_>) -> Option<&Schema> {
        if !self.known.contains_key(&(part, frame.id)) {
            let subject = format!("{}-{}", self.topic, if part == Part::Key { "key" } else { "value" });
            if self.known.len() >= MAX_IDS && !self.schemas.registry.has(&subject, frame.id) {
                return None;
            }
            let schema =
                self.load(&subject, frame).or_else(|| self.catch_up().and_then(|()| self.load(&subject, frame)));
            self.known.insert((part, frame.id), schema);
        }
        self.known.get(&(part, frame.id))?.as_deref()
    }

    /// Learns of the schemas that other nodes have registered, once in a step.
    fn catch_up(&mut self) -> Option<()> {
        if std::mem::replace(&mut self.has_caught_up, true) {
            return None;
        }
        let registry = self.schemas.registry.clone();
        self.schemas.wait_for(async move { registry.catch_up().await.ok() })
    }

    fn load(&self, subject: &str, frame: Frame<'_>) -> Option<Arc<Schema>> {
        let (registry, id, in_subject) = (self.schemas.registry.clone(), frame.id, subject.to_owned());
        let schema = self.schemas.wait_for(async move { registry.parsed(id, &in_subject).await.ok() })?;
        let has = |subject: &str| self.schemas.registry.has(subject, id) && may_read(subject, &self.rights);
        let record_name = frame.content(schema.format()).ok().and_then(|(message, _)| schema.record_name(&message));
        let is_of_topic =
            has(subject) || record_name.is_some_and(|name| has(&name) || has(&format!("{}-{name}", self.topic)));
        is_of_topic.then_some(schema)
    }
}
