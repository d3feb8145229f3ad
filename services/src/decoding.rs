//! Gives the broker's search its matcher, and that matcher its schemas, on the broker's thread.
//!
//! A schema counts only under a subject that a serializer would choose for the topic, and that the user may read.
//! Otherwise a user could write the id of another schema into a record, and learn that schema from the searches that match.
//! A schema of AWS Glue may have any name, so only the right to read it counts. So it is for records without an id.

use std::sync::{Arc, mpsc};
use std::time::Duration;

use ahash::HashMap;
use tokio::time::timeout;
use weir_admin::records::payload::Part;
use weir_client::naming::Naming;
use weir_delivery::filter::query::{Matcher, SchemaSource};
use weir_private::Refused;
use weir_private::search::{self, Filter, MatchOutcome, TopicRights};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::RecordView;
use weir_schema::Schema;
use weir_schema::frame::bare::{Choice, Versions};
use weir_schema::frame::{Frame, SchemaId};
use weir_schema::limits::STACK_BYTES;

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

    fn matcher(&self, topic: &str, filter: &Filter, rights: TopicRights) -> Result<Box<dyn search::Matcher>, Refused> {
        let namings = Part::BOTH.map(|part| self.registry.naming(topic, part));
        let bare = std::array::from_fn(|index| {
            let given = filter.bare_subjects[index].clone().map(|subject| namings[index].in_context(subject));
            let subject = given.or_else(|| namings[index].bare_subject.clone())?;
            Some(Bare { choice: Choice::parse(&subject), versions: None })
        });
        let source = TopicSchemas {
            schemas: self.clone(),
            topic: topic.to_owned(),
            rights,
            known: HashMap::default(),
            last: [None, None],
            namings,
            bare,
            has_caught_up: false,
        };
        let matcher = Matcher::new(filter, Box::new(source));
        Ok(Box::new(Contained(matcher.map_err(|error| Refused::new(ErrorCode::InvalidRequest, error))?)))
    }
}

/// A matcher whose panic costs one record, and not the broker.
struct Contained(Matcher);

impl search::Matcher for Contained {
    fn begin_batch(&mut self, records: &[u8]) {
        contain(|| self.0.begin_batch(records));
    }

    fn judge(&mut self, record: &RecordView<'_>, timestamp_ms: i64) -> MatchOutcome {
        contain(|| self.0.judge(record, timestamp_ms)).unwrap_or(MatchOutcome::Undecoded)
    }

    fn unseen_fields(&self) -> Option<Vec<String>> {
        self.0.unseen_fields()
    }

    fn incomparable(&self) -> Vec<String> {
        self.0.incomparable()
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

struct TopicSchemas {
    schemas: Schemas,
    topic: String,
    rights: TopicRights,
    known: HashMap<(Part, SchemaId), Option<Arc<Schema>>>,
    /// For keys and for values, the entry of `known` that the last record has used. Mostly the next one has the same id.
    last: [Option<(SchemaId, Arc<Schema>)>; 2],
    namings: [Naming; 2],
    /// For keys and for values, if they have no id.
    bare: [Option<Bare>; 2],
    has_caught_up: bool,
}

struct Bare {
    choice: Choice,
    /// Set at the first record. The inner `None` means that the user gets no version.
    versions: Option<Option<Versions>>,
}

impl SchemaSource for TopicSchemas {
    fn has_subject(&self, part: Part) -> bool {
        self.bare[part as usize].is_some()
    }

    fn versions(&mut self, part: Part) -> Option<&Versions> {
        let Bare { choice, versions } = self.bare[part as usize].as_mut()?;
        let load = || {
            let registry = self.schemas.registry.clone();
            let choice = choice.clone();
            let versions = self.schemas.wait_for(async move {
                // The versions that this node has are better than none.
                let _ = timeout(REGISTRY_TIMEOUT / 2, registry.catch_up()).await;
                registry.applied_bare_versions(&choice).await.ok()
            });
            versions.filter(|versions| may_read(versions.subject(), &self.rights))
        };
        versions.get_or_insert_with(load).as_ref()
    }

    fn schema(&mut self, part: Part, frame: Frame<'_>) -> Option<&Arc<Schema>> {
        if self.last[part as usize].as_ref().is_none_or(|(id, _)| *id != frame.id) {
            self.last[part as usize] = Some((frame.id, self.look_up(part, frame)?));
        }
        self.last[part as usize].as_ref().map(|(_, schema)| schema)
    }
}

impl TopicSchemas {
    fn look_up(&mut self, part: Part, frame: Frame<'_>) -> Option<Arc<Schema>> {
        if !self.known.contains_key(&(part, frame.id)) {
            let subject = self.namings[part as usize].subject(&self.topic, None);
            if self.known.len() >= MAX_IDS && !self.schemas.registry.has(&subject, frame.id) {
                return None;
            }
            let schema = self
                .load(part, &subject, frame)
                .or_else(|| self.catch_up().and_then(|()| self.load(part, &subject, frame)));
            self.known.insert((part, frame.id), schema);
        }
        self.known.get(&(part, frame.id))?.clone()
    }

    /// Learns of the schemas that other nodes have registered, once in a step.
    fn catch_up(&mut self) -> Option<()> {
        if std::mem::replace(&mut self.has_caught_up, true) {
            return None;
        }
        let registry = self.schemas.registry.clone();
        self.schemas.wait_for(async move { registry.catch_up().await.ok() })
    }

    fn load(&self, part: Part, subject: &str, frame: Frame<'_>) -> Option<Arc<Schema>> {
        let id = frame.id;
        if frame.is_glue() {
            return self.parsed(id, &self.schemas.registry.subject_with(id, |it| may_read(it, &self.rights))?);
        }
        let schema = self.parsed(id, subject)?;
        let has = |subject: &str| self.schemas.registry.has(subject, id) && may_read(subject, &self.rights);
        let record_name = frame.content(&schema).ok().and_then(|content| schema.record_name(&content.message));
        let is_of_topic = has(subject)
            || record_name.is_some_and(|name| {
                let names = [format!("{}-{name}", self.topic), name];
                names.into_iter().any(|name| has(&self.namings[part as usize].in_context(name)))
            });
        is_of_topic.then_some(schema)
    }

    fn parsed(&self, id: SchemaId, subject: &str) -> Option<Arc<Schema>> {
        let registry = self.schemas.registry.clone();
        let subject = subject.to_owned();
        self.schemas.wait_for(async move { registry.parsed(id, &subject).await.ok() })
    }
}
