//! Finds the schemas that records name, before their payload or in a header.
//!
//! Any bytes may begin like a tag. They count as one only if the registry knows the id and, for a key, the payload fits.
//! A tag in a header is no accident, so an unknown id there makes the record bad.

use std::sync::Arc;

use ahash::{AHashMap, AHashSet};
use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use weir_protocol::records::Record;
use weir_schema::frame::{Frame, KEY_HEADER, SchemaId, VALUE_HEADER};
use weir_schema::{Format, Schema};
use weir_table::entry::{BadRecord, Entry, Framing, Part};

use crate::halt::Halt;
use crate::job::SchemaError;

/// Most schemas that are kept from one chunk to the next.
const MAX_KEPT_SCHEMAS: usize = 64;
/// Most questions to the registry at once. Binary data may look like thousands of ids.
const MAX_LOOKUPS: usize = 256;

/// The registry's answer for an id under a subject.
pub(super) type Lookup<'a> = BoxFuture<'a, Result<Arc<Schema>, SchemaError>>;

/// The schemas of one part of a topic's records. An unknown id is not remembered: it may be the next to be registered.
pub(super) struct SchemaCache {
    part: Part,
    subject: String,
    kept: Mutex<AHashMap<SchemaId, Arc<Schema>>>,
}

impl SchemaCache {
    pub(super) fn new(topic: &str, part: Part) -> Self {
        Self { part, subject: format!("{topic}-{part}"), kept: Mutex::default() }
    }

    /// Gets every schema that `entries` name. The registry is not asked unless one of them has a new id.
    pub(super) async fn framer_for<'a>(
        &'a self,
        entries: &[Entry],
        look_up: impl Fn(SchemaId, &'a str) -> Lookup<'a>,
    ) -> Result<Framer, Halt> {
        let (mut schemas, missing) = self.kept_and_missing(entries);
        for ids in missing.chunks(MAX_LOOKUPS) {
            let lookups: Vec<_> = ids.iter().map(|id| look_up(*id, &self.subject)).collect();
            for (id, answer) in ids.iter().zip(join_all(lookups).await) {
                match answer {
                    Ok(schema) => {
                        self.keep(*id, &schema);
                        schemas.insert(*id, schema);
                    }
                    Err(SchemaError::Unknown(_)) => {}
                    Err(SchemaError::Denied(cause)) => {
                        let cause = format!("the delivery's owner may not read the schema {id}: {cause}");
                        return Err(Halt::wait(
                            cause,
                            "allow Read on the topic that has the name of the schema's subject",
                        ));
                    }
                    Err(SchemaError::Away(cause)) => {
                        return Err(Halt::wait(
                            format!("the schema registry does not answer: {cause}"),
                            "see `weir health`",
                        ));
                    }
                }
            }
        }
        Ok(Framer { part: self.part, schemas, last: None })
    }

    fn kept_and_missing(&self, entries: &[Entry]) -> (AHashMap<SchemaId, Arc<Schema>>, Vec<SchemaId>) {
        let (kept, mut previous) = (self.kept.lock().clone(), None);
        let ids = entries
            .iter()
            .filter_map(|entry| Frame::read(header_tag(self.part, &entry.record), self.part.of(&entry.record)?));
        let ids = ids.map(|frame| frame.id).filter(|id| previous.replace(*id) != Some(*id));
        // Small numbers in eight bytes, which are common keys, look like the id 0. No registry gives that out.
        let missing: AHashSet<_> =
            ids.filter(|id| !matches!(id, SchemaId::Number(..=0)) && !kept.contains_key(id)).collect();
        (kept, missing.into_iter().collect())
    }

    fn keep(&self, id: SchemaId, schema: &Arc<Schema>) {
        let mut kept = self.kept.lock();
        if kept.len() == MAX_KEPT_SCHEMAS {
            kept.clear();
        }
        kept.insert(id, schema.clone());
    }
}

/// The schemas of one part in one chunk.
pub(super) struct Framer {
    part: Part,
    schemas: AHashMap<SchemaId, Arc<Schema>>,
    /// The last tag with its meaning. Most records repeat it.
    last: Option<(Bytes, Arc<Framing>)>,
}

impl Framer {
    pub(super) fn attach(&mut self, entry: &mut Entry) -> Result<(), BadRecord> {
        let Some(data) = self.part.of(&entry.record) else { return Ok(()) };
        let header = header_tag(self.part, &entry.record);
        match (self.read(header, data), self.part) {
            (None, part) if header.is_some() => {
                return Err(BadRecord(format!("the header of the {part}'s schema names none that the registry has")));
            }
            (framing, Part::Key) => entry.key_schema = framing.filter(|it| header.is_some() || fits(it, data)),
            (framing, Part::Value) => entry.value_schema = framing,
        }
        Ok(())
    }

    fn read(&mut self, header: Option<&[u8]>, data: &[u8]) -> Option<Arc<Framing>> {
        if let Some((tag, framing)) = &self.last
            && header.is_some() == (framing.payload_start == 0)
            && header.unwrap_or(data).starts_with(tag)
        {
            return Some(framing.clone());
        }
        let frame = Frame::read(header, data)?;
        let schema = self.schemas.get(&frame.id)?;
        let framed_as = |format| {
            let (message, payload) = frame.content(format).ok()?;
            Some(Arc::new(Framing {
                id: frame.id,
                schema: schema.clone(),
                message,
                payload_start: data.len() - payload.len(),
            }))
        };
        let has_message =
            |it: &Arc<Framing>| schema.format() != Format::Protobuf || schema.record_name(&it.message).is_some();
        let Some(framing) = framed_as(schema.format()).filter(has_message) else {
            // The client of kafkajs writes no path of a message.
            let bare = framed_as(Format::Avro).filter(|_| header.is_none());
            return bare.clone().filter(|it| fits(it, data)).or_else(|| framed_as(schema.format())).or(bare);
        };
        self.last = Some((Bytes::copy_from_slice(header.unwrap_or(&data[..framing.payload_start])), framing.clone()));
        Some(framing)
    }
}

fn fits(framing: &Framing, data: &[u8]) -> bool {
    framing.schema.validate(&framing.message, &data[framing.payload_start..]).is_ok()
}

fn header_tag(part: Part, record: &Record) -> Option<&[u8]> {
    let wanted = if part == Part::Key { KEY_HEADER } else { VALUE_HEADER };
    record.headers.iter().rfind(|(name, _)| name == wanted)?.1.as_deref()
}
