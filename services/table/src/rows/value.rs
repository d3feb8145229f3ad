//! Chooses how a record's value is read: by its schema, as JSON, or as bytes.

use std::sync::Arc;

use weir_json::Json;
use weir_schema::shape::{Form, ROOT, Value};
use weir_schema::{Format, Schema};

use super::plan::WHOLE_VALUE;
use super::plans::Plans;
use super::row::Row;
use super::tree::{Kind, ROW, Tree};
use super::{json, typed};
use crate::entry::{BadRecord, Entry, Framing, Part, PartFormat};
use crate::mask::{Mask, Rewrite, Rule, SchemaRule};
use crate::types::{Primitive, names};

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

pub(super) struct ValueReader {
    mode: Mode,
    pub(super) plans: Plans,
    unescaped: String,
}

impl ValueReader {
    pub(super) fn new(mode: Mode, mask: &Mask, tree: &mut Tree) -> Self {
        let mode = if matches!(mask.value(), Rule::Omit | Rule::Hash) { Mode::Bytes } else { mode };
        if mode == Mode::Bytes && *mask.value() != Rule::Omit {
            bytes_column(tree);
        }
        Self { mode, plans: Plans::default(), unescaped: String::new() }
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
        match self.mode {
            Mode::Auto | Mode::Schema => self.plans.bound(schema, message, &[], tree, rule).map(drop),
            Mode::Json | Mode::Bytes => Ok(()),
        }
    }

    pub(super) fn read(&mut self, row: &mut Row<'_>, entry: &Entry, mask: &Mask) -> Result<(), BadRecord> {
        match (self.mode, entry.framing(Part::Value)) {
            _ if entry.record.value.is_none() => Ok(()),
            (Mode::Bytes, _) => entry.bytes(Part::Value, mask)?.map_or(Ok(()), |bytes| put_bytes(row, &bytes)),
            _ if entry.format(Part::Value) == PartFormat::Bytes => {
                entry.bytes(Part::Value, mask)?.map_or(Ok(()), |bytes| put_bytes(row, &bytes))
            }
            _ if entry.format(Part::Value).is_scalar() => {
                let mut text = Vec::new();
                entry.write_json(Part::Value, mask, &mut text)?;
                json::read(row, &text, Some(WHOLE_VALUE), &mut self.unescaped)
            }
            (Mode::Auto | Mode::Schema, Some(framing)) => self
                .by_schema(row, entry, framing, mask)
                .map_err(|cause| BadRecord(format!("with schema {}: {cause}", framing.id))),
            (Mode::Schema, None) => Err(BadRecord("the value names no schema of the registry".to_owned())),
            (Mode::Auto | Mode::Json, _) => {
                let text = entry.text(Part::Value, mask)?.unwrap_or_default();
                if self.mode == Mode::Auto && is_bytes(row.tree, &text) {
                    put_bytes(row, &text)
                } else if is_object(&text) {
                    json::read(row, &text, None, &mut self.unescaped)
                } else {
                    Err(BadRecord("the value is no JSON object; --columns bytes takes any value".to_owned()))
                }
            }
        }
    }

    fn by_schema(&mut self, row: &mut Row<'_>, entry: &Entry, framing: &Framing, mask: &Mask) -> Result<(), BadRecord> {
        let (Framing { schema, message, .. }, payload) = (framing, entry.payload(Part::Value).unwrap_or_default());
        let (walker, targets) = self.plans.bound(schema, message, payload, row.tree, entry.value_rule(mask))?;
        row.follow_tree();
        if schema.format() != Format::Json {
            entry.note_typed_matches(mask);
            return typed::read(row, walker, targets, Rewrite { mask, schema: Some(schema) }, payload);
        }
        let masked = if Part::Value.may_be_masked(mask) { entry.text(Part::Value, mask)? } else { None };
        let text = masked.as_deref().unwrap_or(payload);
        let field = match walker.shapes()[ROOT].form {
            Form::Record | Form::Json if is_object(text) => None,
            Form::Record if text.trim_ascii() != b"null" => {
                return Err(BadRecord("the value is no JSON object".to_owned()));
            }
            _ => Some(WHOLE_VALUE),
        };
        json::read(row, text, field, &mut self.unescaped)
    }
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

fn put_bytes(row: &mut Row<'_>, bytes: &[u8]) -> Result<(), BadRecord> {
    let node = bytes_column(row.tree);
    row.follow_tree();
    row.put(node, Value::Bytes(bytes))
}

fn bytes_column(tree: &mut Tree) -> usize {
    tree.child(ROW, names::VALUE).unwrap_or_else(|| tree.insert(ROW, names::VALUE, Kind::Primitive(Primitive::Binary)))
}
