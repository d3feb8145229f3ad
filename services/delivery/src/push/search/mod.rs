//! An index of OpenSearch or Elasticsearch, written by `_bulk`. A document is a record's masked value.
//!
//! A repetition is harmless: the document of a record is only created, and that of a key has an external version.
//! Versions compare only while a key stays in its partition. So once the topic has gained partitions, documents are
//! written without them, in the order of the calls. A later delivery has higher versions, so a keyed index takes only one.
//!
//! | file | owns |
//! |---|---|
//! | `naming` | the index, the id and the version of a document |
//! | `answer` | the status of each document |

mod answer;
mod naming;

use std::sync::Arc;

use serde::Serialize;
use weir_client::http::{Request, Response, StatusCode};
use weir_client::{Isolation, Metadata, OffsetSpec};
use weir_json::{Json, Kind};
use weir_protocol::clock;
use weir_protocol::ids::TopicPartition;
use weir_table::change::comparable_key;
use weir_table::connect::is_null;
use weir_table::entry::{BadRecord, Entry, Part};
use weir_table::mask::Rule;

use super::endpoint::Endpoint;
use super::item::Batch;
use super::outcome::Outcome;
use crate::halt::Halt;
use crate::job::{Definition, Job, Node};
use crate::settings::{DocumentId, SearchSettings, Settings, Target, Template};
use answer::Answer;

#[derive(Serialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    Create(Place),
    Index(Place),
    Delete(Place),
}

#[derive(Serialize)]
struct Place {
    #[serde(rename = "_index")]
    index: String,
    #[serde(rename = "_id")]
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    version_type: Option<&'static str>,
}

pub(super) struct Search {
    job: Arc<Job>,
    index: Template,
    is_keyed: bool,
    have_keys_moved: bool,
}

impl Search {
    pub(super) fn new(job: &Arc<Job>, settings: &SearchSettings, metadata: &Metadata) -> Self {
        let is_keyed = settings.is_keyed();
        let have_keys_moved = is_keyed && has_grown(&job.definition, metadata);
        Self { job: job.clone(), index: settings.index.clone(), is_keyed, have_keys_moved }
    }

    /// Appends the lines of a record. A tombstone that has no document to delete has none.
    pub(super) fn write(&self, partition: i32, entry: &Entry, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        let Some(action) = self.action(partition, entry)? else { return Ok(()) };
        serde_json::to_writer(&mut *out, &action).expect("an action can be written to memory");
        out.push(b'\n');
        if !matches!(action, Action::Delete(_)) {
            let value = entry.text(Part::Value, &self.job.settings.mask)?.unwrap_or_default();
            let document = Json::parse(&value).filter(|json| json.kind() == Kind::Object);
            document
                .ok_or_else(|| BadRecord("the value is no JSON object, which a document must be".into()))?
                .write(out);
            out.push(b'\n');
        }
        Ok(())
    }

    pub(super) fn request(to: &Endpoint, batch: &Batch) -> Request {
        to.post("application/x-ndjson", batch.join("", "", ""))
    }

    /// An error ends the run, and the next one writes the batch again.
    pub(super) async fn outcome(&self, from: &Endpoint, batch: &Batch, response: &Response) -> Result<Outcome, Halt> {
        // No record can spoil a whole request: ids are bounded, and a document is one line.
        if response.status != StatusCode::OK {
            let error = Json::parse(&response.body).and_then(|json| json.get("error")?.get("type")?.as_str());
            return Ok(Outcome::of_status(&from.origin, response, error.as_deref(), clock::now_ms()));
        }
        let Some(mut answer) = Answer::read(&response.body, batch.offsets.len()) else {
            return Ok(Outcome::nonsense(&from.origin, "_bulk"));
        };
        if self.have_keys_moved {
            answer.keep_order();
        } else if !answer.conflicts.is_empty() {
            let Job { client, definition, .. } = &*self.job;
            if has_grown(definition, &*client.refresh(Some(&[&definition.topic]), false).await?) {
                return Err(Halt::wait("the topic has gained partitions", "wait a moment"));
            }
            let wanted = [(TopicPartition::new(&*definition.topic, batch.partition), OffsetSpec::Latest)];
            let ends = client.list_offsets(&wanted, Isolation::ReadUncommitted).await?;
            let end = ends.into_values().find_map(|listed| listed.offset);
            let end = end.ok_or_else(|| Halt::wait("the end of a partition is unknown", "see `weir health`"))?;
            let offsets_passed = end - definition.start_of(batch.partition).offset;
            answer.accept_repetitions(naming::version(definition.round_ms, offsets_passed));
        }
        Ok(Outcome::Each(answer.verdicts))
    }

    fn action(&self, partition: i32, entry: &Entry) -> Result<Option<Action>, BadRecord> {
        let (definition, record) = (&self.job.definition, &entry.record);
        let place = |id, version: Option<i64>| {
            let index = naming::index(&self.index, record.timestamp, definition.created_ms, clock::now_ms());
            Place { index, id, version, version_type: version.and(Some("external")) }
        };
        let key = if self.is_keyed { entry.text(Part::Key, &self.job.settings.mask)? } else { None };
        let Some(key) = key else {
            // The timestamp tells apart two records that had one offset, as after a restore.
            let id = format!("{}.{partition}.{}.{}", definition.topic_id, record.offset, record.timestamp);
            return Ok(record.value.is_some().then(|| Action::Create(place(id, None))));
        };
        if matches!(self.job.settings.mask.key(), Rule::Within(_)) && comparable_key(&key).as_ref() == b"{}" {
            return Err(BadRecord("the masked key has no field left, so all such records would share one id".into()));
        }
        let string = entry.framing(Part::Key).and_then(|_| Json::parse(&key)?.as_str());
        let id = naming::id_of_key(string.as_deref().map_or(&key, str::as_bytes));
        let version = naming::version(definition.round_ms, record.offset - definition.start_of(partition).offset);
        let place = place(id.into_owned(), (!self.have_keys_moved).then_some(version));
        // Kafka Connect writes a delete as the text `null`, with or without its wrapper.
        let may_be_json = entry.value_schema.is_none() && entry.format(Part::Value).may_be_object();
        let is_delete = record.value.as_ref().is_none_or(|value| may_be_json && is_null(value));
        Ok(Some(if is_delete { Action::Delete(place) } else { Action::Index(place) }))
    }
}

/// Refuses a mask that leaves no document or no id.
pub(super) fn check(settings: &Settings, search: &SearchSettings) -> Result<(), Halt> {
    if matches!(settings.mask.value(), Rule::Omit | Rule::Hash) {
        return Err(Halt::stop("the whole value is masked, which leaves no document", "name single fields"));
    }
    if matches!((search.id, settings.mask.key()), (Some(DocumentId::Key), Rule::Omit)) {
        return Err(Halt::stop("--id key needs the key, which is left out", "use --hash key, or --id offset"));
    }
    Ok(())
}

/// Refuses to become a further delivery that writes an index by key. One that already shares its index can still be altered.
pub(super) fn check_sole(node: &Node, definition: &Definition, search: &SearchSettings) -> Result<(), Halt> {
    let has_same_index = |other: &Definition| match other.settings(&*node.host).map(|settings| settings.target) {
        Ok(Target::Search(theirs)) => {
            theirs.is_keyed()
                && theirs.url.expose().eq_ignore_ascii_case(search.url.expose())
                && theirs.index.parts() == search.index.parts()
        }
        _ => false,
    };
    let mut writers = Definition::all(&node.state)?;
    writers.retain(|other| search.is_keyed() && has_same_index(other));
    match writers.first().filter(|_| writers.iter().all(|writer| writer.id != definition.id)) {
        Some(Definition { name, .. }) => Err(Halt::stop(
            format!("delivery {name} writes this index by key, and the index would then ignore its updates"),
            format!("give another --index, or send its dead letters again with `weir delivery redrive {name}`"),
        )),
        None => Ok(()),
    }
}

fn has_grown(definition: &Definition, metadata: &Metadata) -> bool {
    metadata.topics.get(&*definition.topic).is_some_and(|topic| topic.partitions.len() > definition.start.len())
}
