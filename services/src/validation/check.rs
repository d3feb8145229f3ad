//! Checks the records of one batch, one after the other, with the schemas that are at hand.
//!
//! The records of a batch mostly share a few schemas. Each is looked up once; a further record costs a comparison of ids.

use std::borrow::Cow;
use std::sync::Arc;

use weir_client::naming::Naming;
use weir_client::validator::{Field, NameStrategy, Rule};
use weir_protocol::records::RecordView;
use weir_schema::frame::bare::{NoVersion, Versions};
use weir_schema::frame::{Content, Frame, KEY_HEADER, SchemaId, VALUE_HEADER};
use weir_schema::{BadPayload, Format, Schema};

use crate::threads::contain;

/// The most bytes of one batch that a network thread decodes.
const MAX_QUICK_BYTES: usize = 2 << 20;
/// The most approvals that one batch remembers.
const MAX_APPROVALS: usize = 32;

/// A subject, or a context alone, and an id in it. A subject may be an alias of one in another context.
pub(super) type Key = (String, SchemaId);

/// The part of a registry that a check needs. No method waits.
pub(super) trait Schemas {
    /// Whether `subject` has a version with `id`.
    fn has(&self, subject: &str, id: SchemaId) -> bool;

    /// The schema with this key.
    fn parsed(&self, key: &Key) -> Result<Arc<Schema>, Fault>;

    /// The versions of a rule's subject for records without an id.
    fn versions(&self, bare_subject: &str) -> Result<Arc<Versions>, Fault>;
}

/// The reason why a key or a value has not passed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// It names no schema.
    NoId,
    /// Its subject does not have this schema.
    NotRegistered(SchemaId),
    /// It may be valid: the schema is not at hand, or the work is too much for a quick check.
    Unchecked(SchemaId),
    /// It does not fit this schema.
    Payload(SchemaId, BadPayload),
    /// It must have no id, and a header gives it one.
    IdInHeader,
    /// It needs no id, and the rule's subject has no usable version.
    NoVersion(NoVersion),
    /// It needs no id, and fits no version of that subject.
    Misfit(BadPayload),
    /// It needs no id, and is left to the thorough check.
    Deferred,
}

/// A schema that the subject of a field has.
struct Approval {
    field: Field,
    id: SchemaId,
    /// Set if the rule needs more than the id.
    schema: Option<Arc<Schema>>,
    /// Set if the subject depends on the message.
    message: Option<Cow<'static, [u32]>>,
}

impl Approval {
    #[inline]
    fn covers(&self, field: Field, frame: &Frame<'_>) -> bool {
        let names = |(approved, schema): (&Cow<'static, [u32]>, &Arc<Schema>)| {
            frame.content(schema).is_ok_and(|content| content.message == *approved)
        };
        self.field == field && self.id == frame.id && self.message.as_ref().zip(self.schema.as_ref()).is_none_or(names)
    }
}

/// The check of one batch.
pub(super) struct Check<'a, S> {
    schemas: &'a S,
    topic: &'a str,
    approvals: Vec<Approval>,
    /// The versions for keys and for values without an id.
    versions: [Option<Arc<Versions>>; 2],
    /// The bytes that a quick check may still decode.
    quick_bytes: Option<usize>,
}

impl<'a, S: Schemas> Check<'a, S> {
    /// A check for the threads of services.
    pub(super) fn thorough(schemas: &'a S, topic: &'a str) -> Self {
        Self { schemas, topic, approvals: Vec::new(), versions: [None, None], quick_bytes: None }
    }

    /// A check for a network thread. It leaves out the payloads of JSON Schema, which may need much time and stack, and
    /// decompresses none.
    pub(super) fn quick(schemas: &'a S, topic: &'a str) -> Self {
        Self { quick_bytes: Some(MAX_QUICK_BYTES), ..Self::thorough(schemas, topic) }
    }

    /// Checks the field of `record` that `rule` is about.
    #[inline]
    pub(super) fn record(&mut self, rule: &Rule, record: &RecordView<'_>) -> Result<(), Fault> {
        let (data, header) = match rule.field {
            Field::Key => (record.key, KEY_HEADER),
            Field::Value => (record.value, VALUE_HEADER),
        };
        let Some(data) = data else { return Ok(()) };
        let tag = if record.headers_count() == 0 { None } else { last_header(record, header) };
        let frame = Frame::read(tag, data);
        if let Some(subject) = &rule.bare_subject {
            if frame.is_some_and(|it| it.is_in_header()) {
                return Err(Fault::IdInHeader);
            }
            return self.check_unframed(rule.field, subject, data);
        }
        let Some(frame) = frame else { return Err(Fault::NoId) };
        if frame.is_compressed() && self.quick_bytes.is_some() && (rule.decodes || rule.strategy != NameStrategy::Topic)
        {
            return Err(Fault::Unchecked(frame.id));
        }
        let place = match self.approvals.iter().position(|approval| approval.covers(rule.field, &frame)) {
            Some(place) => place,
            None => self.approve(rule, frame)?,
        };
        match &self.approvals[place].schema {
            Some(schema) if rule.decodes => decode(schema, frame, &mut self.quick_bytes),
            _ => Ok(()),
        }
    }

    /// Checks a payload without a schema id against the versions of its subject.
    fn check_unframed(&mut self, field: Field, subject: &str, payload: &[u8]) -> Result<(), Fault> {
        let versions = match &mut self.versions[field as usize] {
            Some(versions) => versions,
            none => none.insert(self.schemas.versions(subject)?),
        };
        if !versions.formats().all(|format| has_time(&mut self.quick_bytes, format, payload)) {
            return Err(Fault::Deferred);
        }
        let failed = || Err(BadPayload("cannot be checked; see the broker's log".to_owned()));
        contain(|| versions.validate(payload)).unwrap_or_else(failed).map_err(Fault::Misfit)
    }

    /// Adds an approval, and returns its place.
    #[cold]
    fn approve(&mut self, rule: &Rule, frame: Frame<'_>) -> Result<usize, Fault> {
        let approval = contained(frame.id, || self.look_up(rule, frame))?;
        self.approvals.truncate(MAX_APPROVALS - 1);
        self.approvals.push(approval);
        Ok(self.approvals.len() - 1)
    }

    fn look_up(&self, rule: &Rule, frame: Frame<'_>) -> Result<Approval, Fault> {
        let (field, id) = (rule.field, frame.id);
        let parsed = || self.schemas.parsed(&key(self.topic, rule, id));
        let find =
            |name| self.schemas.has(&subject(self.topic, rule, name), id).then_some(()).ok_or(Fault::NotRegistered(id));
        if rule.strategy == NameStrategy::Topic {
            find("")?;
            return Ok(Approval { field, id, schema: rule.decodes.then(parsed).transpose()?, message: None });
        }
        let schema = parsed()?;
        let message = frame.content(&schema).map_err(|_| Fault::NoId)?.message;
        // The title of a JSON schema is any text, and must not lead into another context.
        let name =
            schema.record_name(&message).filter(|name| !name.starts_with(':')).ok_or(Fault::NotRegistered(id))?;
        find(&name)?;
        let message = (schema.format() == Format::Protobuf).then_some(message);
        Ok(Approval { field, id, schema: Some(schema), message })
    }
}

fn last_header<'a>(record: &RecordView<'a>, name: &str) -> Option<&'a [u8]> {
    record.headers().filter(|header| header.0 == name.as_bytes()).last()?.1
}

fn decode(schema: &Schema, frame: Frame<'_>, quick_bytes: &mut Option<usize>) -> Result<(), Fault> {
    let bad = |reason| Fault::Payload(frame.id, reason);
    let Content { message, payload, .. } = frame.content(schema).map_err(bad)?;
    if !has_time(quick_bytes, schema.format(), &payload) {
        return Err(Fault::Unchecked(frame.id));
    }
    contained(frame.id, || schema.validate(&message, &payload).map_err(bad))
}

/// Whether the check may decode `payload`. A quick check is charged for it.
fn has_time(quick_bytes: &mut Option<usize>, format: Format, payload: &[u8]) -> bool {
    let Some(left) = quick_bytes else { return true };
    if format == Format::Json || payload.len() > *left {
        return false;
    }
    *left -= payload.len();
    true
}

/// Turns a panic of `work` into a fault of the record.
fn contained<T>(id: SchemaId, work: impl FnOnce() -> Result<T, Fault>) -> Result<T, Fault> {
    let failed = || BadPayload("its check has failed; see the broker's log".to_owned());
    contain(work).unwrap_or_else(|| Err(Fault::Payload(id, failed())))
}

/// The subject in which `rule` looks for a schema with `record_name`.
pub(super) fn subject(topic: &str, rule: &Rule, record_name: &str) -> String {
    naming(rule).subject(topic, Some(record_name))
}

/// The key of a schema. Only the schema itself tells a subject that depends on the record's name.
pub(super) fn key(topic: &str, rule: &Rule, id: SchemaId) -> Key {
    match rule.strategy {
        NameStrategy::Topic => (subject(topic, rule, ""), id),
        NameStrategy::Record | NameStrategy::TopicRecord => (naming(rule).in_context(String::new()), id),
    }
}

fn naming(rule: &Rule) -> Naming {
    Naming { field: rule.field, strategy: rule.strategy, context: rule.context.clone(), bare_subject: None }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use weir_protocol::compression::Codec;
    use weir_protocol::records::{BatchBuilder, BatchHeader, RecordViews};
    use weir_schema::Origin;
    use weir_schema::frame::bare::{Choice, Version};

    use super::*;

    const AVRO: u8 = 1;
    const JSON: u8 = 2;
    const PANICS: u8 = 3;

    /// Has every id, and counts the questions.
    #[derive(Default)]
    struct Everything(Cell<usize>);

    impl Schemas for Everything {
        fn has(&self, _: &str, _: SchemaId) -> bool {
            self.0.set(self.0.get() + 1);
            true
        }

        fn parsed(&self, &(_, asked): &Key) -> Result<Arc<Schema>, Fault> {
            assert_ne!(asked, id(PANICS));
            let (format, text) = if asked == id(JSON) { (Format::Json, "{}") } else { (Format::Avro, r#""int""#) };
            Ok(Arc::new(Schema::parse(format, text, &[], Origin::New).unwrap()))
        }

        /// The subject's name is the id of its one version.
        fn versions(&self, subject: &str) -> Result<Arc<Versions>, Fault> {
            let schema = self.parsed(&(String::new(), id(subject.parse().unwrap())))?;
            Ok(Versions::new(&Choice::parse(subject), vec![Version { number: 1, id: 1, schema }]).unwrap().into())
        }
    }

    fn id(number: u8) -> SchemaId {
        SchemaId::Number(number.into())
    }

    /// Checks a value of one byte that fits both schemas.
    fn value(check: &mut Check<'_, Everything>, id: u8) -> Result<(), Fault> {
        data(check, None, &[0, 0, 0, 0, id, b'2'])
    }

    fn data(check: &mut Check<'_, Everything>, bare_subject: Option<u8>, data: &[u8]) -> Result<(), Fault> {
        let bare_subject = bare_subject.map(|id| id.to_string());
        let mut builder = BatchBuilder::new(Codec::None);
        builder.append(0, None, Some(data), &[]).unwrap();
        let batch = builder.build().unwrap();
        let mut records = RecordViews::new(&BatchHeader::parse(&batch).unwrap(), &batch[BatchHeader::LEN..]);
        let rule = Rule {
            field: Field::Value,
            strategy: NameStrategy::Topic,
            context: String::new(),
            decodes: true,
            bare_subject,
        };
        check.record(&rule, &records.next().unwrap().unwrap())
    }

    #[test]
    fn a_batch_asks_once_for_each_schema_and_remembers_a_bounded_number() {
        let schemas = Everything::default();
        let mut check = Check::thorough(&schemas, "t");
        [AVRO, JSON, AVRO, AVRO, JSON].into_iter().try_for_each(|id| value(&mut check, id)).unwrap();
        assert_eq!(schemas.0.get(), 2);
        (10..100).try_for_each(|id| value(&mut check, id)).unwrap();
        assert_eq!(check.approvals.len(), MAX_APPROVALS);
    }

    #[test]
    fn a_value_without_an_id_is_checked_by_the_rules_subject_and_costly_ones_leave_the_network_thread() {
        let schemas = Everything::default();
        let thorough = |subject, value: &[u8]| data(&mut Check::thorough(&schemas, "t"), subject, value);
        let quick = |subject, value: &[u8]| data(&mut Check::quick(&schemas, "t"), subject, value);
        assert_eq!([thorough(Some(JSON), b"{}"), quick(Some(AVRO), b"2")], [Ok(()), Ok(())]);
        assert!(matches!(thorough(Some(JSON), &[0, 0, 0, 0, JSON, b'2']), Err(Fault::Misfit(_))));
        assert_eq!(quick(Some(JSON), b"{}"), Err(Fault::Deferred));
        let compressed = b"\x03\x05k.....@.\x80.......\x78\x9c\x33\x02\0\0\x33\0\x33";
        assert_eq!(thorough(None, compressed), Ok(()));
        assert!(matches!(quick(None, compressed), Err(Fault::Unchecked(_))));
    }

    #[test]
    fn a_network_thread_decodes_no_json_and_a_bounded_number_of_bytes_and_outlives_a_panic() {
        let schemas = Everything::default();
        let mut check = Check { quick_bytes: Some(1), ..Check::quick(&schemas, "t") };
        assert!(matches!(value(&mut check, PANICS), Err(Fault::Payload(..))));
        assert_eq!(value(&mut check, JSON), Err(Fault::Unchecked(id(JSON))));
        assert_eq!(value(&mut check, AVRO), Ok(()));
        assert_eq!(value(&mut check, AVRO), Err(Fault::Unchecked(id(AVRO))));
    }
}
