//! Chooses how a record's value is read: by its schema, as JSON, or as bytes.

use std::sync::Arc;

use weir_json::{Json, Kind as JsonKind, surrogates};
use weir_schema::shape::{Form, ROOT, Value};
use weir_schema::{Format, Schema, Walker};

use super::payload::Payload;
use super::plan::{self, WHOLE_VALUE};
use super::plans::Plans;
use super::row::{Bypass, Row};
use super::tree::{Kind, ROW, Tree};
use super::wrappers::{ConnectSchema, Wrappers};
use super::{json, typed};
use crate::entry::{BadRecord, Entry, Framing, Part, PartFormat, without_mark};
use crate::mask::{Mask, Rewrite, Rule, SchemaRule};
use crate::types::{self, Primitive, Type, names};
use crate::{connect, debezium};

/// The two fields of Kafka Connect's wrapper.
const SCHEMA: &str = "schema";
const PAYLOAD: &str = "payload";

/// The source of a table's columns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// The schema of a value that names one, the fields of a JSON object, and else the bytes.
    #[default]
    Auto,
    /// The fields of JSON objects. A value with a schema is turned into JSON first.
    Json,
    /// The schemas of the registry. A value that names none is bad.
    Schema,
    /// No fields: each value goes into `_value`.
    Bytes,
}

/// The meaning of a value that was read.
#[derive(PartialEq)]
pub(super) enum Meaning {
    Data,
    /// It is null in its own format, as Kafka Connect writes a delete.
    Delete,
}

pub(super) struct ValueReader {
    mode: Mode,
    /// Whether the user wants values unparsed, so that the text `null` is no delete. A mask can change `mode` too.
    takes_bytes: bool,
    /// Whether the table has the columns `schema` and `payload`, which version 1 of the mapping gave Connect's wrapper.
    keeps_wrapper: bool,
    plans: Plans,
    wrappers: Wrappers,
    unescaped: String,
}

impl ValueReader {
    pub(super) fn new(table: &types::Schema, mode: Mode, mask: &Mask, tree: &mut Tree) -> Self {
        let takes_bytes = mode == Mode::Bytes;
        let mode = if matches!(mask.value(), Rule::Omit | Rule::Hash) { Mode::Bytes } else { mode };
        if mode == Mode::Bytes && *mask.value() != Rule::Omit && tree.child(ROW, names::VALUE).is_none() {
            tree.insert(ROW, names::VALUE, Kind::Primitive(Primitive::Binary));
        }
        let column = |source: &str| table.fields.iter().find(|field| field.source() == source);
        let has_wrapper =
            column(PAYLOAD).is_some_and(|it| matches!(it.kind, Type::Struct(_)) || column(SCHEMA).is_some());
        Self {
            mode,
            takes_bytes,
            keeps_wrapper: table.has_first_mapping() && has_wrapper,
            plans: Plans::default(),
            wrappers: Wrappers::default(),
            unescaped: String::new(),
        }
    }

    /// Notes whether the changes to the tree since the last call were kept.
    #[inline]
    pub(super) fn settle(&mut self, are_kept: bool) {
        self.plans.settle(are_kept);
        if !are_kept {
            self.wrappers.unbind();
        }
    }

    /// Forgets the columns of all schemas, after columns were taken back.
    pub(super) fn unbind(&mut self) {
        self.plans.unbind();
        self.wrappers.unbind();
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.plans.size_bytes() + self.wrappers.size_bytes()
    }

    pub(super) fn declare(
        &mut self,
        schema: &Arc<Schema>,
        message: &[u32],
        tree: &mut Tree,
        mask: &Mask,
    ) -> Result<(), BadRecord> {
        let bound = SchemaRule::new(mask, Part::Value, schema, message, &[]);
        let rule = bound.as_ref().map_or(mask.value(), |bound| &bound.rule);
        let walker = Walker::new(schema, message, Walker::reading(schema, message, &[]));
        let is_event = tree.is_mirror && walker.is_ok_and(|walker| debezium::is_envelope(walker.shapes()));
        match self.mode {
            Mode::Auto | Mode::Schema => self.plans.bound(schema, message, &[], is_event, tree, rule).map(drop),
            Mode::Json | Mode::Bytes => Ok(()),
        }
    }

    pub(super) fn read(&mut self, row: &mut Row<'_>, entry: &Entry, mask: &Mask) -> Result<Meaning, BadRecord> {
        let mode = if entry.format(Part::Value) == PartFormat::Bytes { Mode::Bytes } else { self.mode };
        match (mode, entry.framing(Part::Value)) {
            _ if entry.record.value.is_none() => Ok(Meaning::Data),
            _ if !self.takes_bytes && is_delete(entry) => Ok(Meaning::Delete),
            (Mode::Bytes, _) => {
                entry.bytes(Part::Value, mask)?.map_or(Ok(Meaning::Data), |bytes| put_bytes(row, &bytes))
            }
            _ if entry.format(Part::Value).is_scalar() => {
                let mut text = Vec::new();
                entry.write_json(Part::Value, mask, &mut text)?;
                json::read_field(row, ROW, WHOLE_VALUE, &text).map(|()| Meaning::Data)
            }
            _ if row.bypass == Bypass::Everything => {
                keep_all(row, &surrogates::replaced(without_mark(&entry.text(Part::Value, mask)?.unwrap_or_default())))
            }
            (Mode::Auto | Mode::Schema, Some(framing)) => self
                .by_schema(row, entry, framing, mask)
                .map_err(|cause| BadRecord(format!("with schema {}: {cause}", framing.id))),
            (Mode::Schema, None) => Err(BadRecord("the value names no schema of the registry".to_owned())),
            (Mode::Auto | Mode::Json, _) => {
                let written = entry.text(Part::Value, mask)?.unwrap_or_default();
                let text = &*surrogates::replaced(without_mark(&written));
                if self.mode == Mode::Auto && is_bytes(row.tree, text) {
                    return put_bytes(row, &written);
                }
                match self.wrappers.open(text) {
                    None => self.plain(row, entry, text),
                    Some(_) if self.keeps_wrapper => read_with_wrapper(row, text, &mut self.unescaped),
                    Some((schema, payload)) if schema.shapes.is_empty() => {
                        self.plain(row, entry, payload.text().as_bytes())
                    }
                    Some((schema, payload)) => read_payload(row, schema, payload, entry.is_event),
                }
            }
        }
    }

    /// Reads masked JSON whose columns are inferred, or were made from a JSON schema.
    #[inline]
    fn plain(&mut self, row: &mut Row<'_>, entry: &Entry, mut text: &[u8]) -> Result<Meaning, BadRecord> {
        if entry.is_event {
            let after = connect::unwrapped(text).and_then(|event| event.get(debezium::AFTER));
            text = after.map_or("null", Json::text).as_bytes();
        }
        if !is_object(text) {
            return if connect::is_null(text) { Ok(Meaning::Data) } else { keep_all(row, text) };
        }
        json::read_object(row, text, &mut self.unescaped).map(|()| Meaning::Data)
    }

    fn by_schema(
        &mut self,
        row: &mut Row<'_>,
        entry: &Entry,
        framing: &Framing,
        mask: &Mask,
    ) -> Result<Meaning, BadRecord> {
        let Framing { schema, message, .. } = framing;
        let payload = &*entry.payload(Part::Value).unwrap_or_default();
        let (walker, targets) =
            self.plans.bound(schema, message, payload, entry.is_event, row.tree, entry.value_rule(mask))?;
        row.follow_tree();
        if schema.format() != Format::Json {
            entry.note_typed_matches(mask);
            return typed::read(row, walker, targets, Rewrite { mask, schema: Some(schema) }, payload)
                .map(|()| Meaning::Data);
        }
        let masked = if Part::Value.may_be_masked(mask) { entry.text(Part::Value, mask)? } else { None };
        let text = &*surrogates::replaced(masked.as_deref().unwrap_or(payload));
        match walker.shapes()[ROOT].form {
            Form::Record => self.plain(row, entry, text),
            Form::Json if is_object(text) => self.plain(row, entry, text),
            _ => json::read_field(row, ROW, WHOLE_VALUE, text).map(|()| Meaning::Data),
        }
    }
}

/// Whether a value is JSON's null, with which Kafka Connect's converters write a tombstone.
#[inline]
fn is_delete(entry: &Entry) -> bool {
    entry.format(Part::Value).may_be_object()
        && entry.framing(Part::Value).is_none_or(|framing| framing.schema.format() == Format::Json)
        && entry.payload(Part::Value).is_some_and(|payload| connect::is_null(without_mark(&payload)))
}

/// Reads the payload of a wrapper that is masked already, with its schema.
fn read_payload(
    row: &mut Row<'_>,
    schema: &mut ConnectSchema,
    payload: Json<'_>,
    is_event: bool,
) -> Result<Meaning, BadRecord> {
    let ConnectSchema { shapes, defaults, targets, content, .. } = schema;
    let value = if is_event { payload.get(debezium::AFTER) } else { Some(payload) };
    let Some(value) = value.filter(|value| value.kind() != JsonKind::Null) else { return Ok(Meaning::Data) };
    let Some(shape) = plan::content(shapes, is_event) else { return keep_all(row, value.text().as_bytes()) };
    if std::mem::replace(content, shape) != shape {
        *targets = None;
    }
    let targets = targets.get_or_insert_with(|| plan::bind(row.tree, shapes, shape, &Rule::Keep, false));
    row.follow_tree();
    match targets[shape].node() {
        Some(node) if node != ROW || value.kind() == JsonKind::Object => {
            Payload { row, shapes, targets, defaults }.value(shape, node, value)?;
        }
        _ => row.keep_all(value.text())?,
    }
    Ok(Meaning::Data)
}

/// Reads a wrapper like any object. Its schema lists defaults of all types under one name, and so stays text.
fn read_with_wrapper(row: &mut Row<'_>, text: &[u8], unescaped: &mut String) -> Result<Meaning, BadRecord> {
    if let Some(node) = row.tree.child(ROW, SCHEMA).or_else(|| row.tree.add(ROW, SCHEMA, Kind::Text))
        && row.tree[node].kind == Kind::Primitive(Primitive::String)
    {
        row.tree.widen(node, Kind::Text);
    }
    row.follow_tree();
    json::read_object(row, text, unescaped).map(|()| Meaning::Data)
}

fn keep_all(row: &mut Row<'_>, text: &[u8]) -> Result<Meaning, BadRecord> {
    let json = Json::parse(text)
        .ok_or_else(|| BadRecord("the value is not JSON; --columns bytes takes any value".to_owned()))?;
    row.keep_all(json.text()).map(|()| Meaning::Data)
}

/// Tells a value of a topic of bytes from a broken record among JSON, by the columns that earlier records have made.
fn is_bytes(tree: &Tree, value: &[u8]) -> bool {
    let has_fields = tree[ROW].children.iter().rev().any(|child| !names::OURS.contains(&tree[*child].source.as_str()));
    let has_bytes = || tree.child(ROW, names::VALUE).is_some();
    match value.trim_ascii().strip_prefix(b"{").map(<[u8]>::trim_ascii) {
        Some([b'"', ..]) => !has_fields && has_bytes() && Json::parse(value).is_none(),
        Some(b"}") => has_bytes(),
        _ => !has_fields || has_bytes(),
    }
}

fn is_object(json: &[u8]) -> bool {
    json.trim_ascii_start().starts_with(b"{")
}

fn put_bytes(row: &mut Row<'_>, bytes: &[u8]) -> Result<Meaning, BadRecord> {
    let node = row.own_column(names::VALUE, Primitive::Binary);
    row.put(node, Value::Bytes(bytes)).map(|()| Meaning::Data)
}
