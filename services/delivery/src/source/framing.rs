//! Finds the schemas that records name, before their payload or in a header.
//!
//! Any bytes may begin like a tag. They count as one only if the schema belongs to the topic and, for a key, the payload
//! fits. Eight bytes may be a long from 16,777,216 upwards, so they need a closer [`Tie`]: a schema that is registered
//! for something else then changes no key. A tag in a header is no accident, so a wrong id there makes the record bad.
//! In a keyed target, the [`KeyForms`] overrule the ties. A value in AWS Glue's format is no accident either: until the
//! record's schemas are imported, no filter or mask on its fields lets it out.

use std::sync::Arc;

use ahash::AHashMap;
use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use weir_protocol::records::Record;
use weir_schema::frame::{Content, Frame, KEY_HEADER, SchemaId, VALUE_HEADER, payload_at};
use weir_schema::{Format, Schema};
use weir_table::entry::{BadRecord, Entry, Framing, Part};
use weir_table::mask::{Mask, Rule, SchemaRule};

use crate::halt::Halt;
use crate::job::{Found, GLUE_KEYS, KeyForms, KeyTag, SchemaError, Tie};

/// Most schemas that are kept from one chunk to the next, and most rules for the messages of each.
const MAX_KEPT: usize = 64;
/// Most questions to the registry at once. Binary data may look like thousands of ids.
const MAX_LOOKUPS: usize = 256;
/// The highest id that a registry is expected to reach. Random keys mostly look like higher ones.
const MAX_LIKELY_ID: i32 = 1 << 24;

/// The registry's answer for an id.
pub(super) type Lookup<'a> = BoxFuture<'a, Result<Found, SchemaError>>;

/// A schema that the owner may read.
struct Known {
    schema: Arc<Schema>,
    tie: Tie,
    versions: Vec<Arc<Schema>>,
    /// The mask's rule for each message.
    rules: Mutex<AHashMap<Vec<u32>, Option<Arc<SchemaRule>>>>,
}

impl Known {
    fn rule(&self, mask: &Mask, part: Part, message: &[u32]) -> Option<Arc<SchemaRule>> {
        let mut rules = self.rules.lock();
        if let Some(rule) = rules.get(message) {
            return rule.clone();
        }
        if rules.len() == MAX_KEPT {
            rules.clear();
        }
        let rule = SchemaRule::new(mask, part, &self.schema, message, &self.versions).map(Arc::new);
        rules.insert(message.to_vec(), rule.clone());
        rule
    }
}

/// The schemas of one part of a topic's records. An unknown or foreign id is not remembered: it may be the next to be
/// registered for the topic.
pub(super) struct SchemaCache {
    part: Part,
    kept: Mutex<AHashMap<SchemaId, Arc<Known>>>,
}

impl SchemaCache {
    pub(super) fn new(part: Part) -> Self {
        Self { part, kept: Mutex::default() }
    }

    /// Gets every schema that `entries` name. The registry is not asked unless one of them has a new id.
    pub(super) async fn framer_for<'a>(
        &self,
        entries: &[Entry],
        look_up: impl Fn(SchemaId) -> Lookup<'a>,
    ) -> Result<Framer, Halt> {
        let mut schemas = self.kept.lock().clone();
        for ids in self.missing(entries, &schemas).chunks(MAX_LOOKUPS) {
            let lookups: Vec<_> = ids.iter().map(|(id, _)| look_up(*id)).collect();
            for (&(id, may_be_longs), answer) in ids.iter().zip(join_all(lookups).await) {
                let cause = match answer {
                    Ok(Found { schema, tie, versions, denial: None }) => {
                        let known = Arc::new(Known { schema, tie, versions, rules: Mutex::default() });
                        self.keep(id, &known);
                        schemas.insert(id, known);
                        continue;
                    }
                    Ok(Found { tie, .. }) if !is_used(tie, self.part, may_be_longs) => continue,
                    Err(SchemaError::Unknown(_)) => continue,
                    Ok(Found { denial: Some(cause), .. }) | Err(SchemaError::Denied(cause)) => cause,
                    Err(SchemaError::Away(cause)) => {
                        return Err(Halt::wait(
                            format!("the schema registry does not answer: {cause}"),
                            "see `weir health`",
                        ));
                    }
                };
                let cause = format!("the delivery's owner may not read the schema {id}: {cause}");
                return Err(Halt::wait(cause, "allow Read on the topic that has the name of the schema's subject"));
            }
        }
        let has_known_glue_key = |entry: &Entry| {
            let frame = entry.record.key.as_deref().and_then(|key| Frame::read(None, key)).filter(Frame::is_glue);
            frame.is_some_and(|it| header_tag(Part::Key, &entry.record).is_none() && schemas.contains_key(&it.id))
        };
        let knows_glue_key = self.part == Part::Key && entries.iter().any(has_known_glue_key);
        Ok(Framer { part: self.part, schemas, last: None, earlier_keys: None, knows_glue_key })
    }

    /// The ids that are not `kept`, each with whether all its records may be longs.
    fn missing(&self, entries: &[Entry], kept: &AHashMap<SchemaId, Arc<Known>>) -> Vec<(SchemaId, bool)> {
        let tags = entries.iter().filter_map(|entry| {
            let header = header_tag(self.part, &entry.record);
            let data = self.part.of(&entry.record)?;
            Some((Frame::read(header, data)?.id, may_be_long(header, data)))
        });
        let mut previous = None;
        let mut missing = AHashMap::new();
        for (id, may_be_long) in tags.filter(|tag| previous.replace(*tag) != Some(*tag)) {
            // Small numbers in eight bytes, which are common keys, look like the id 0. No registry gives that out.
            if !matches!(id, SchemaId::Number(..=0)) && !kept.contains_key(&id) {
                *missing.entry(id).or_insert(true) &= may_be_long;
            }
        }
        missing.into_iter().collect()
    }

    fn keep(&self, id: SchemaId, known: &Arc<Known>) {
        if known.tie == Tie::Foreign {
            return;
        }
        let mut kept = self.kept.lock();
        // A new version may have renamed a masked field, so the rules of the earlier ones are made again.
        kept.retain(|_, other| other.versions.len() >= known.versions.len());
        if kept.len() == MAX_KEPT {
            kept.clear();
        }
        kept.insert(id, known.clone());
    }
}

/// The schemas of one part in one chunk.
pub(super) struct Framer {
    pub(super) part: Part,
    schemas: AHashMap<SchemaId, Arc<Known>>,
    /// The last tag with its meaning. Most records repeat it.
    last: Option<(Bytes, Arc<Framing>, Tie)>,
    /// The forms that keys must keep.
    pub(super) earlier_keys: Option<Arc<KeyForms>>,
    /// Whether some key of the chunk is in Glue's format and has a schema. All such keys share one form, so none of the
    /// others may be delivered as bytes.
    knows_glue_key: bool,
}

impl Framer {
    /// Gives the part its schema. Returns whether it stays bytes only because that schema is not the topic's.
    pub(super) fn attach(&mut self, entry: &mut Entry, mask: &Mask) -> Result<bool, BadRecord> {
        let part = self.part;
        let Some(data) = part.of(&entry.record) else { return Ok(false) };
        let header = header_tag(part, &entry.record);
        let was_decoded = self.earlier_keys.as_ref().and_then(|forms| {
            let tag = key_tag(header, data)?;
            forms.decodes(tag).or((tag == GLUE_KEYS && self.knows_glue_key).then_some(true))
        });
        let Some((framing, tie)) = self.read(header, data, mask) else {
            if was_decoded == Some(true) {
                let cause = "earlier keys were decoded, but the schema of this key is unknown, deleted or not readable";
                return Err(BadRecord(format!("{cause}{}", Frame::read(header, data).map_or("", |it| it.remedy()))));
            }
            let of_glue = |data| Frame::read(header, data).filter(Frame::is_glue);
            if let Some(frame) = of_glue(data).filter(|_| entry.record.value.as_deref().and_then(of_glue).is_some()) {
                return self.without_glue_schema(frame, mask);
            }
            let unknown = || BadRecord(format!("the header of the {part}'s schema names none that the registry has"));
            return if header.is_some() { Err(unknown()) } else { Ok(false) };
        };
        let may_be_long = may_be_long(header, data);
        let is_used = is_used(tie, part, may_be_long);
        if is_used && was_decoded == Some(false) {
            return Ok(false);
        }
        if !is_used && was_decoded != Some(true) {
            let is_undecoded = !(may_be_long && tie == Tie::Foreign) && fits(&framing, data);
            if header.is_some() || is_undecoded && framing.rule.as_ref().is_some_and(|rule| !rule.is_keep()) {
                let id = framing.id;
                return Err(BadRecord(format!(
                    "the {part} names schema {id}, which is not registered for the topic: see --schema-subject"
                )));
            }
            return Ok(is_undecoded);
        }
        let must_fit = header.is_none() && (part == Part::Key || may_be_long && tie != Tie::Own);
        let framing = Some(framing).filter(|framing| !must_fit || fits(framing, data));
        match part {
            Part::Key => entry.key_schema = framing,
            Part::Value => entry.value_schema = framing,
        }
        Ok(false)
    }

    /// The outcome of [`Self::attach`] for a part in Glue's format that has got no schema.
    fn without_glue_schema(&self, frame: Frame<'_>, mask: &Mask) -> Result<bool, BadRecord> {
        let part = self.part;
        let id = frame.id;
        if let Some(cause) = self.schemas.get(&id).and_then(|known| frame.content(&known.schema).err()) {
            return Err(BadRecord(format!("the {part} does not fit schema {id}: {cause}")));
        }
        let needs_fields = match part.rule(mask) {
            Rule::Within(_) => true,
            // A guess alone holds back no bytes. But a key waits with its value, so that both are decoded later.
            Rule::Keep => part.may_be_masked(mask) && matches!(mask.value(), Rule::Within(_)),
            Rule::Omit | Rule::Hash => false,
        };
        if needs_fields {
            return Err(BadRecord(format!("the {part} cannot be masked without schema {id}{}", frame.remedy())));
        }
        Ok(true)
    }

    /// The tag of a key, and whether its schema decodes keys, unless the earlier keys have settled that.
    pub(super) fn new_reading(&self, record: &Record) -> Option<(KeyTag, bool)> {
        let earlier_keys = self.earlier_keys.as_ref()?;
        let key = record.key.as_ref()?;
        let tag @ (_, may_be_long) = key_tag(header_tag(Part::Key, record), key)?;
        let known = self.schemas.get(&Frame::read(None, key)?.id);
        let decodes = known.is_some_and(|known| is_used(known.tie, Part::Key, may_be_long));
        earlier_keys.decodes(tag).is_none().then_some((tag, decodes))
    }

    /// Whether the part fits a schema outside the topic's own subjects, and cannot be a long that fits by chance.
    pub(super) fn uses_other_subject(&mut self, record: &Record, mask: &Mask) -> bool {
        let header = header_tag(self.part, record);
        let data = self.part.of(record).filter(|data| !may_be_long(header, data));
        data.is_some_and(|data| {
            self.read(header, data, mask).is_some_and(|(it, tie)| tie != Tie::Own && fits(&it, data))
        })
    }

    fn read(&mut self, header: Option<&[u8]>, data: &[u8], mask: &Mask) -> Option<(Arc<Framing>, Tie)> {
        if let Some((tag, framing, tie)) = &self.last
            && header.is_some() == (framing.payload_start == 0)
            && header.unwrap_or(data).starts_with(tag)
        {
            return Some((framing.clone(), *tie));
        }
        let frame = Frame::read(header, data)?;
        let known = self.schemas.get(&frame.id)?;
        let Known { schema, tie, .. } = &**known;
        let framing_of = |Content { message, start, .. }: Content<'_>| Framing {
            id: frame.id,
            schema: schema.clone(),
            message,
            payload_start: start,
            rule: None,
        };
        // This decompresses the payload only to check it: an entry has no memory for it, and `Entry::payload` relies on the check.
        let framed = || frame.content(schema).ok().map(framing_of);
        let with_rule =
            |framing: Framing| Arc::new(Framing { rule: known.rule(mask, self.part, &framing.message), ..framing });
        let has_message =
            |it: &Framing| schema.format() != Format::Protobuf || schema.record_name(&it.message).is_some();
        let Some(framing) = framed().filter(has_message).map(with_rule) else {
            let pathless = || frame.without_path().map(framing_of);
            let framing = pathless().filter(|it| fits(it, data)).or_else(framed).or_else(pathless)?;
            return Some((with_rule(framing), *tie));
        };
        // The next compressed record may be corrupt, or be another message.
        if !frame.is_compressed() {
            let tag = Bytes::copy_from_slice(header.unwrap_or(&data[..framing.payload_start]));
            self.last = Some((tag, framing.clone(), *tie));
        }
        Some((framing, *tie))
    }
}

/// Whether a value probably names a schema, but has got none.
pub(super) fn lacks_schema(entry: &Entry) -> bool {
    if entry.framing(Part::Value).is_some() {
        return false;
    }
    let header = header_tag(Part::Value, &entry.record);
    let value = entry.record.value.as_deref().filter(|value| !may_be_long(header, value));
    let frame = value.and_then(|value| Frame::read(header, value));
    frame.is_some_and(|it| matches!(it.id, SchemaId::Number(1..=MAX_LIKELY_ID) | SchemaId::Guid(_)))
}

fn may_be_long(header: Option<&[u8]>, data: &[u8]) -> bool {
    header.is_none() && data.len() == size_of::<i64>()
}

/// `None` for a key that is always decoded, because its tag is a header or Confluent's GUID, and for one that never is.
fn key_tag(header: Option<&[u8]>, key: &[u8]) -> Option<KeyTag> {
    let frame = Frame::read(None, key).filter(|_| header.is_none())?;
    match frame.id {
        SchemaId::Number(id @ 1..=MAX_LIKELY_ID) => Some((id, may_be_long(None, key))),
        _ if frame.is_glue() => Some(GLUE_KEYS),
        _ => None,
    }
}

/// Whether a schema with this tie may decode the part.
fn is_used(tie: Tie, part: Part, may_be_long: bool) -> bool {
    tie >= match (may_be_long, part) {
        (false, _) => Tie::Shared,
        (true, Part::Value) => Tie::Topic,
        (true, Part::Key) => Tie::Accepted,
    }
}

fn fits(framing: &Framing, data: &[u8]) -> bool {
    payload_at(data, framing.payload_start)
        .and_then(|payload| framing.schema.validate(&framing.message, &payload))
        .is_ok()
}

fn header_tag(part: Part, record: &Record) -> Option<&[u8]> {
    let wanted = if part == Part::Key { KEY_HEADER } else { VALUE_HEADER };
    record.headers.iter().rfind(|(name, _)| name == wanted)?.1.as_deref()
}
